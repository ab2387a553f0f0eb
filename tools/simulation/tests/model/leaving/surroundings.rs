//! An LDAP directory in memory, and a clock that can skip the lifetimes of caches.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::{Address, Clock, Moment, UnixTime};
use cassmail_service::{
    LdapAnswer, LdapFuture, LdapQuery, LdapServer, LdapUser, LdapUserState, WRONG_PASSWORD,
};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use crate::time::VirtualClock;

/// A human being, whatever their address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Person(pub(super) usize);

impl Person {
    pub(super) fn password(self) -> String {
        format!("the password of person {}", self.0)
    }

    pub(super) fn entry_id(self) -> String {
        format!("{:04x}", self.0)
    }

    fn entry(self, address: &Address) -> LdapUser {
        LdapUser {
            dn: format!("cn={}", self.0),
            id: Some(self.entry_id()),
            addresses: vec![address.to_string()],
            state: LdapUserState::Active,
        }
    }
}

/// Who has each address in LDAP.
#[derive(Debug, Default)]
pub(super) struct LdapDirectory(pub(super) Mutex<BTreeMap<Address, Person>>);

impl LdapServer for LdapDirectory {
    fn url(&self) -> &'static str {
        "ldaps://dc1"
    }

    fn check<'a>(&'a self, query: LdapQuery<'a>) -> LdapFuture<'a, LdapAnswer> {
        let answer = match (self.0.lock().get(query.address), query.password) {
            (None, _) => LdapAnswer::Refused("not found"),
            (Some(person), Some(sent)) if sent.expose() != person.password() => {
                LdapAnswer::Refused(WRONG_PASSWORD)
            }
            (Some(person), _) => LdapAnswer::Found(person.entry(query.address)),
        };
        Box::pin(async { Ok(answer) })
    }

    fn users(&self) -> LdapFuture<'_, Vec<LdapUser>> {
        let users = self
            .0
            .lock()
            .iter()
            .map(|(address, person)| person.entry(address))
            .collect();
        Box::pin(async { Ok(users) })
    }
}

/// The clock of the services. That of the store does not skip, so it need not beat for days.
pub(super) struct SkippingClock {
    pub(super) clock: VirtualClock,
    pub(super) skipped: Mutex<Duration>,
}

impl Clock for SkippingClock {
    fn now(&self) -> Moment {
        self.clock.now().after(*self.skipped.lock())
    }

    fn wall(&self) -> UnixTime {
        self.clock.wall()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        self.clock.sleep(duration)
    }
}
