//! Logs in to a running POP3 server, and reads its mailboxes without removing anything.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::Context as _;
use cassmail_config::Settings;
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver, Resolver as _};
use cassmail_mail::Secret;
use cassmail_net::{
    Authorities, Budget, Connector, DriverContext, ProcessClock, Shutdown, Timeouts, TlsClient,
};
use cassmail_pop3::client::{
    Failure as SessionFailure, FailureKind, Login, Options, ServerUrl, Session, TlsUse,
};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_server::wiring::outbound;
use cassmail_server::wiring::pop3_client::run_session;
use cassmail_wire::Handler;

use super::selection::{MovingAccount, filled};
use crate::cli::{Fingerprint, OldServerArgs};
use crate::commands::import::PasswordTable;
use crate::commands::password::PasswordSource;

/// Maximum time to wait for each reply of the old server.
const REPLY_TIMEOUT: Duration = Duration::from_mins(5);

/// Time between two attempts to open a mailbox that is in use.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Maximum number of attempts to open a mailbox that is in use: for about ten minutes.
const MAX_OPEN_ATTEMPTS: usize = 20;

/// An old server, with the logins there.
pub(super) struct OldServer {
    connector: Connector,
    /// Dropping this would stop the sessions.
    _shutdown: Shutdown,
    addresses: Vec<IpAddr>,
    /// The IP address of `--at`, for a host name that already points elsewhere.
    at: Option<IpAddr>,
    url: ServerUrl,
    user: Option<String>,
    logins: Logins,
}

/// The passwords for the old server.
enum Logins {
    Master {
        name: String,
        password: Secret,
    },
    /// The password of the only selected account.
    Own(Secret),
    Table(PasswordTable),
}

/// Why a mailbox could not be read.
#[derive(Debug)]
pub(super) struct MailboxFailure {
    pub(super) text: String,
    /// Whether the login was refused. Many such failures in a row would make the old server block
    /// all logins.
    pub(super) is_wrong_login: bool,
}

impl OldServer {
    /// Finds the server, and asks for the password if one is needed. `is_one` is true if the
    /// command is about a single account.
    pub(super) async fn find(
        url: &ServerUrl,
        args: &OldServerArgs,
        settings: &Settings,
        is_one: bool,
    ) -> Outcome<Self> {
        let logins = logins(args, is_one)?;
        let shutdown = Shutdown::default();
        let clock = ProcessClock::system();
        let tls = tls(args, settings, &clock)?;
        let context = DriverContext {
            clock,
            timeouts: Timeouts::default(),
            shutdown: shutdown.signal(),
            budget: Budget::unlimited(),
        };
        let addresses = match args.at {
            Some(address) => vec![address],
            None => look_up(&url.host).await?,
        };
        Ok(Self {
            connector: Connector::new(context, tls),
            _shutdown: shutdown,
            addresses,
            at: args.at,
            url: url.clone(),
            user: args.user.clone(),
            logins,
        })
    }

    /// Opens the mailbox of an account; `handler` creates what answers the session, for each try.
    /// A mailbox that is in use is tried again, up to ten minutes.
    pub(super) async fn open<H>(
        &self,
        account: &MovingAccount,
        handler: impl Fn() -> H,
    ) -> Result<H, MailboxFailure>
    where
        H: Handler<Session = Session>,
    {
        let login = self.login(account)?;
        for _ in 1..MAX_OPEN_ATTEMPTS {
            match self.try_to_open(&login, handler()).await {
                Err(failure) if failure.kind == FailureKind::TryLater => {
                    print::remark(format!(
                        "{}: {}; next attempt in {} seconds",
                        account.address,
                        failure.text,
                        RETRY_DELAY.as_secs()
                    ));
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                opened => return opened.map_err(MailboxFailure::from),
            }
        }
        let opened = self.try_to_open(&login, handler()).await;
        opened.map_err(MailboxFailure::from)
    }

    /// The name under which the mailbox of an account is recorded as the source of its messages.
    pub(super) fn source(&self, account: &MovingAccount) -> String {
        cassmail_service::server_source(&self.url, &self.user_of(account))
    }

    fn user_of(&self, account: &MovingAccount) -> String {
        filled(self.user.as_deref().unwrap_or("%u"), &account.old_address)
    }

    fn login(&self, account: &MovingAccount) -> Result<Login, MailboxFailure> {
        let user = self.user_of(account);
        let (master, password) = match &self.logins {
            Logins::Master { name, password } => (Some(name.clone()), Some(password)),
            Logins::Own(password) => (None, Some(password)),
            Logins::Table(passwords) => {
                // A table that is used with `--user` may have the new address.
                let of_new = || passwords.get(&account.address);
                (None, passwords.get(&account.old_address).or_else(of_new))
            }
        };
        let password = password.ok_or_else(|| MailboxFailure {
            text: "no password in the table of --passwords".to_owned(),
            is_wrong_login: false,
        })?;
        Ok(Login {
            user,
            master,
            password: password.clone(),
        })
    }

    async fn try_to_open<H>(&self, login: &Login, handler: H) -> Result<H, SessionFailure>
    where
        H: Handler<Session = Session>,
    {
        let options = Options {
            tls: self.url.tls,
            login: login.clone(),
            timeout: REPLY_TIMEOUT,
        };
        let session = run_session(
            &self.connector,
            &self.url,
            &self.addresses,
            &options,
            handler,
        );
        match session.await {
            (handler, Ok(())) => Ok(handler),
            (_, Err(failure)) if failure.kind == FailureKind::TlsFailed => {
                let text = format!(
                    "{}; to accept its certificate nevertheless, use --fingerprint with what this \
                     prints: {}",
                    failure.text,
                    fingerprint_command(&self.url, self.at)
                );
                Err(SessionFailure { text, ..failure })
            }
            (_, Err(failure)) => Err(failure),
        }
    }
}

impl From<SessionFailure> for MailboxFailure {
    fn from(failure: SessionFailure) -> Self {
        Self {
            is_wrong_login: matches!(
                failure.kind,
                FailureKind::WrongLogin | FailureKind::LoginRefused
            ),
            text: failure.text,
        }
    }
}

/// TLS that accepts the certificate of `--fingerprint`, or else those that the server accepts.
fn tls(args: &OldServerArgs, settings: &Settings, clock: &ProcessClock) -> Outcome<TlsClient> {
    let trusting =
        |authorities| TlsClient::new(&authorities, clock).map_err(Failure::configuration);
    if let Some(Fingerprint(digest)) = args.fingerprint {
        return trusting(Authorities::Fingerprint(digest));
    }
    // Perhaps only the service may read that file, and the old server does not need it.
    outbound::tls(settings, clock).or_else(|failure| {
        print::remark(format!(
            "warning: tls.ca_certificates is ignored: {}",
            failure.reason()
        ));
        trusting(Authorities::System)
    })
}

/// A command that prints the fingerprint of the certificate, from the same address as the import.
fn fingerprint_command(url: &ServerUrl, at: Option<IpAddr>) -> String {
    let ServerUrl { host, port, tls } = url;
    let place = match at {
        Some(address) => format!("{} -servername {host}", SocketAddr::new(address, *port)),
        None => format!("{host}:{port}"),
    };
    let upgrade = match tls {
        TlsUse::Stls => " -starttls pop3",
        TlsUse::Immediate | TlsUse::Never => "",
    };
    format!(
        "openssl s_client -connect {place}{upgrade} < /dev/null | openssl x509 -noout -fingerprint \
         -sha256"
    )
}

async fn look_up(host: &str) -> Outcome<Vec<IpAddr>> {
    let allowed = AllowedNetworks::default();
    let resolver = DnsResolver::new(Vec::new(), allowed, DnsLimits::default());
    let found = resolver.configured_host(host, 0).await;
    let found = found
        .result
        .with_context(|| format!("failed to find {host}"));
    found.map_err(Failure::unavailable)
}

fn logins(args: &OldServerArgs, is_one: bool) -> Outcome<Logins> {
    if let Some(file) = &args.passwords {
        return PasswordTable::read(file).map(Logins::Table);
    }
    let source = PasswordSource::of(args.password_stdin);
    match &args.master {
        Some(name) => Ok(Logins::Master {
            name: name.clone(),
            password: source.ask(&format!("password of {name} on the old server: "))?,
        }),
        None if is_one => Ok(Logins::Own(
            source.ask("password of the account on the old server: ")?,
        )),
        None => Err(Failure::usage(
            "with --domain, use --master USER, or --passwords FILE with the passwords of the users",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fingerprint_is_that_of_the_server_to_which_the_import_connects() {
        let command = |url: &str, at: Option<&str>| {
            let at = at.map(|address| address.parse().unwrap());
            let command = fingerprint_command(&url.parse().unwrap(), at);
            let rest = " < /dev/null | openssl x509 -noout -fingerprint -sha256";
            command.strip_suffix(rest).unwrap().to_owned()
        };
        assert_eq!(
            command("pop3s://mail.example", None),
            "openssl s_client -connect mail.example:995"
        );
        assert_eq!(
            command("pop3://mail.example", Some("2001:db8::7")),
            "openssl s_client -connect [2001:db8::7]:110 -servername mail.example -starttls pop3"
        );
    }
}
