//! The requests of a check and of an import.

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use cassmail_mail::{Address, Secret};
use cassmail_service::{
    LdapAnswer, LdapError, LdapFuture, LdapResult, LdapServer, LdapUser, WRONG_PASSWORD,
};
use futures_util::FutureExt as _;
use ldap3::adapters::{Adapter, EntriesOnly, PagedResults};
use ldap3::{Ldap, Scope, SearchEntry};

use crate::connection::{Connection, LdapUrl, Transport};
use crate::results::{failed, lost, of_user_bind, printable, succeeded};
use crate::service_login::ServiceLogin;
use crate::users::{FLAGS, User, UserSearch, users_to_import};

/// Maximum time for a whole check, and for the login of an import.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time for listing all users.
const LIST_TIMEOUT: Duration = Duration::from_mins(5);

/// Entries that are asked for at once (RFC 2696). Active Directory sends at most 1,000.
const PAGE_SIZE: i32 = 500;

/// The client of one server.
pub struct LdapClient {
    /// The server.
    pub url: LdapUrl,
    /// None for anonymous searches.
    pub login: Option<ServiceLogin>,
    /// Where its users are.
    pub search: UserSearch,
    /// How it is reached.
    pub transport: Transport,
}

impl LdapServer for LdapClient {
    fn url(&self) -> &str {
        &self.url.text
    }

    fn check<'a>(
        &'a self,
        address: &'a Address,
        password: Option<&'a Secret>,
    ) -> LdapFuture<'a, LdapAnswer> {
        Box::pin(async move {
            let mut is_password_sent = false;
            let requests = Box::pin(self.check_user(address, password, &mut is_password_sent));
            let answer = self.guarded(CHECK_TIMEOUT, requests).await;
            match answer {
                Err(LdapError::Server(text)) if is_password_sent => {
                    Err(LdapError::Unanswered(text))
                }
                answer => answer,
            }
        })
    }

    fn users(&self) -> LdapFuture<'_, Vec<LdapUser>> {
        self.guarded(
            LIST_TIMEOUT,
            Box::pin(async {
                let mut connection = self.guarded(CHECK_TIMEOUT, Box::pin(self.log_in())).await?;
                let users = self.find(&mut connection.ldap, None).await?;
                match users.iter().find(|user| user.hides_flags) {
                    Some(user) => Err(unreadable(FLAGS, user)),
                    None => Ok(users_to_import(users)),
                }
            }),
        )
    }
}

impl LdapClient {
    /// Limits the time of requests, and catches the panics of `ldap3` at malformed answers.
    fn guarded<'a, T: Send + 'a>(
        &'a self,
        timeout: Duration,
        requests: LdapFuture<'a, T>,
    ) -> LdapFuture<'a, T> {
        Box::pin(self.transport.within(timeout, async {
            let caught = AssertUnwindSafe(requests).catch_unwind().await;
            caught.unwrap_or_else(|_| Err(failed("the answer of the server is malformed")))
        }))
    }

    async fn log_in(&self) -> LdapResult<Connection> {
        let mut connection = self.transport.open(&self.url).await?;
        if let Some(login) = &self.login {
            login
                .bind(&mut connection.ldap, &*self.transport.clock)
                .await?;
        }
        Ok(connection)
    }

    async fn check_user(
        &self,
        address: &Address,
        password: Option<&Secret>,
        is_password_sent: &mut bool,
    ) -> LdapResult<LdapAnswer> {
        let mut connection = self.log_in().await?;
        let mut users = self.find(&mut connection.ldap, Some(address)).await?;
        users.retain(|user| user.has(address));
        match (&users[..], password.map(Secret::expose)) {
            ([], _) => Ok(LdapAnswer::Refused("not found in LDAP")),
            (
                [
                    User {
                        refusal: Some(reason),
                        ..
                    },
                ],
                _,
            ) => Ok(LdapAnswer::Refused(reason)),
            ([user], None) if user.hides_flags => Err(unreadable(FLAGS, user)),
            ([user], None) => Ok(LdapAnswer::Found(user.into())),
            // RFC 4513 5.1.2: this would be an anonymous bind, which may succeed.
            ([_], Some("")) => Ok(LdapAnswer::Refused(WRONG_PASSWORD)),
            ([user], Some(password)) => {
                *is_password_sent = true;
                let reply = connection.ldap.simple_bind(&user.dn, password).await;
                of_user_bind(user.into(), &reply.map_err(lost)?)
            }
            // A disabled one counts, too: the mailbox and the app passwords may be a leaver's.
            ([one, other, ..], _) => {
                let text = format!(
                    "several entries have this address: {}; {}",
                    one.dn, other.dn
                );
                Err(LdapError::Entry(printable(text)))
            }
        }
    }

    /// The entries with an address, or all. A partial answer is an error.
    async fn find(&self, ldap: &mut Ldap, address: Option<&Address>) -> LdapResult<Vec<User>> {
        let UserSearch {
            base,
            address_attribute,
            ..
        } = &self.search;
        let mut adapters: Vec<Box<dyn Adapter<'static, String, Vec<String>>>> =
            vec![Box::new(EntriesOnly::new())];
        if address.is_none() {
            adapters.push(Box::new(PagedResults::new(PAGE_SIZE)));
        }
        let (filter, attributes) = (self.search.filter(address), self.search.attributes());
        let begun = ldap.streaming_search_with(adapters, base, Scope::Subtree, &filter, attributes);
        let (mut entries, mut users) = (begun.await.map_err(lost)?, Vec::new());
        while let Some(entry) = entries.next().await.map_err(lost)? {
            let user = User::of(SearchEntry::construct(entry), self.transport.clock.wall());
            if user.addresses.is_empty() {
                return Err(unreadable(address_attribute, &user));
            }
            users.push(user);
        }
        succeeded(&format!("the search below {base}"), &entries.finish().await)?;
        Ok(users)
    }
}

fn unreadable(attribute: &str, user: &User) -> LdapError {
    LdapError::Entry(printable(format!(
        "bind_dn may not read {attribute} of {}",
        user.dn
    )))
}

impl fmt::Debug for LdapClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.url())
    }
}
