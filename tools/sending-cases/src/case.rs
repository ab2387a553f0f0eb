//! One case: a message, its recipients, and the servers of their domain.

use crate::host::Host;
use crate::message::Message;
use crate::zone::OTHER_DOMAIN;

/// The domain that the sender under test serves, and its name in EHLO.
pub const DOMAIN: &str = "here.example";

/// The account that gets the mail for the postmaster of [`DOMAIN`].
pub const POSTMASTER: &str = "admin@here.example";

/// A message for a domain that no other case uses.
#[derive(Debug, Clone)]
pub struct Case {
    /// The name in the table of verdicts and in the reasons for differences.
    pub name: String,
    /// Who hands the message to the sender under test.
    pub origin: Origin,
    /// The addresses of the servers.
    pub hosts: Vec<Host>,
    /// Makes the domain and the sender unique.
    pub(crate) number: usize,
    pub(crate) route: Route,
    pub(crate) message: Message,
    /// Addresses in which the domain of the case is left out: `ann@` or `ann@sub.`.
    pub(crate) recipient_prefixes: Vec<String>,
}

/// Who hands a message to the sender under test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A user with an account.
    User,
    /// Another server, for an alias that forwards to the recipients.
    Forward,
}

/// How a sender finds the hosts of a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Route {
    /// By MX records.
    Mx,
    /// By its configuration, which names the first host, with a login and verified TLS.
    Smarthost,
    /// The domain has addresses and no MX record (RFC 5321 5).
    ImplicitMx,
    /// The domain is an alias of a name with MX records.
    DomainIsAlias,
    /// The MX records name aliases.
    MxIsAlias,
    /// The MX records have IP addresses in place of names.
    MxIsAddress,
    /// The domain says that it accepts no mail (RFC 7505 3).
    NullMx,
    /// The domain has neither MX records nor addresses.
    NoRecords,
    /// The domain does not exist.
    NoDomain,
    /// The name server fails for the domain.
    LookupFails,
}

impl Case {
    /// A plain message of a user for one recipient, with these mail hosts.
    pub(crate) fn new(name: String, hosts: impl Into<Vec<Host>>) -> Self {
        Self {
            name,
            origin: Origin::User,
            hosts: hosts.into(),
            number: 0,
            route: Route::Mx,
            message: Message::PLAIN,
            recipient_prefixes: vec!["ann@".to_owned()],
        }
    }

    pub(crate) fn origin(self, origin: Origin) -> Self {
        Self { origin, ..self }
    }

    pub(crate) fn route(self, route: Route) -> Self {
        Self { route, ..self }
    }

    pub(crate) fn message(self, message: Message) -> Self {
        Self { message, ..self }
    }

    pub(crate) fn to(self, prefixes: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            recipient_prefixes: prefixes.into_iter().map(Into::into).collect(),
            ..self
        }
    }

    /// The domain of the recipients, or the one above theirs.
    pub fn domain(&self) -> String {
        format!("case{}.example", self.number)
    }

    /// The recipients at other servers.
    pub fn recipients(&self) -> Vec<String> {
        let prefixes = self.recipient_prefixes.iter();
        prefixes
            .map(|to| format!("{to}{}", self.domain()))
            .collect()
    }

    /// The author. Each case has its own, so that no limit of an account connects two cases.
    pub fn sender(&self) -> String {
        match self.origin {
            Origin::User => format!("user{}@{DOMAIN}", self.number),
            Origin::Forward => format!("stranger{}@{OTHER_DOMAIN}", self.number),
        }
    }

    /// The alias that has to forward to the recipients; none for the message of a user.
    pub fn alias(&self) -> Option<String> {
        (self.origin == Origin::Forward).then(|| format!("alias{}@{DOMAIN}", self.number))
    }

    /// The name and port of the server that the sender has to be configured with for the domain;
    /// none if the DNS decides.
    pub fn smarthost(&self) -> Option<(String, u16)> {
        let host = self
            .hosts
            .first()
            .filter(|_| self.route == Route::Smarthost)?;
        Some((self.host_name(host), host.port))
    }

    /// The full name of one of the hosts.
    pub fn host_name(&self, host: &Host) -> String {
        format!("{}.{}", host.name, self.domain())
    }

    /// What follows `MAIL FROM:` when the message is handed to the sender under test.
    pub fn mail_argument(&self) -> String {
        format!("<{}>{}", self.sender(), self.message.parameters)
    }

    /// What follows each `RCPT TO:` when the message is handed to the sender under test.
    pub fn rcpt_arguments(&self) -> Vec<String> {
        let recipients = self
            .alias()
            .map_or_else(|| self.recipients(), |to| vec![to]);
        recipients.iter().map(|to| format!("<{to}>")).collect()
    }

    /// The text of the message, with all fields that a server would add.
    pub fn text(&self) -> Vec<u8> {
        let fields = format!(
            "From: {}\r\nTo: list@{}\r\nDate: Tue, 14 Nov 2023 22:13:20 +0000\r\n\
             Message-ID: {}\r\n",
            self.sender(),
            self.domain(),
            self.message_id()
        );
        [fields.into_bytes(), (self.message.rest)()].concat()
    }

    pub(crate) fn message_id(&self) -> String {
        format!("<case{}@{OTHER_DOMAIN}>", self.number)
    }
}

/// The local part of an address and its last two labels. They identify a recipient among those of
/// all cases, whether or not a sender has converted the labels in between to ASCII.
pub fn recipient_key(address: &str) -> String {
    let (local, domain) = address.rsplit_once('@').unwrap_or((address, ""));
    let dot = domain.rmatch_indices('.').nth(1);
    format!("{local}@{}", &domain[dot.map_or(0, |(at, _)| at + 1)..])
}
