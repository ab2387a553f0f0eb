//! The options and limits of an SMTP listener.

use std::time::Duration;

use cassmail_mail::Domain;
use cassmail_wire::BareLf;
use cassmail_wire::sasl::Offer;

/// The options of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The name in the greeting and in the reply to EHLO.
    pub hostname: Domain,
    /// The purpose of the listener.
    pub role: Role,
    /// Whether a connection in clear may start TLS.
    pub starttls: StartTlsOffer,
    /// When clients may log in.
    pub auth: AuthOffer,
    /// The ports that refusals name to users who cannot log in on this listener.
    pub submission_ports: Vec<u16>,
    /// The mechanisms besides passwords.
    pub sasl: Offer,
    /// What happens to a bare LF in a message.
    pub bare_lf: BareLf,
    /// Whether a bare LF is converted after a login, whatever `bare_lf` says.
    pub converts_after_login: bool,
    /// The limits of the session.
    pub limits: Limits,
}

impl Options {
    /// For port 25: mail from any server, no logins, bare LF refused.
    pub fn mx(hostname: Domain) -> Self {
        Self {
            hostname,
            role: Role::Mx,
            starttls: StartTlsOffer::Offered,
            auth: AuthOffer::Never,
            submission_ports: Vec::new(),
            sasl: Offer::default(),
            bare_lf: BareLf::Refuse,
            converts_after_login: false,
            limits: Limits::default(),
        }
    }

    /// For ports 587 (starts in clear) and 465 (starts with TLS): mail from users who log in under
    /// TLS, bare LF converted.
    pub fn submission(hostname: Domain) -> Self {
        Self {
            role: Role::Submission,
            auth: AuthOffer::UnderTls,
            bare_lf: BareLf::Convert,
            ..Self::mx(hostname)
        }
    }

    /// For a socket where another server delivers mail: no logins, and bare LF converted, since
    /// that server has accepted the message already and a refusal would only return it.
    pub fn lmtp(hostname: Domain) -> Self {
        Self {
            role: Role::Lmtp,
            bare_lf: BareLf::Convert,
            ..Self::mx(hostname)
        }
    }
}

/// The purpose of a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Role {
    /// Mail from other servers (RFC 5321).
    Mx,
    /// Mail from users (RFC 6409 3.1, 3.3): nothing is accepted before a login.
    Submission,
    /// Mail from a server that keeps refused mail (RFC 2033): every recipient has its own reply to
    /// the end of a message, and the client says LHLO.
    Lmtp,
}

impl Role {
    /// The protocol's name, for the greeting.
    pub(crate) fn protocol(self) -> &'static str {
        match self {
            Self::Mx | Self::Submission => "ESMTP",
            Self::Lmtp => "LMTP",
        }
    }
}

/// Whether STARTTLS is offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum StartTlsOffer {
    /// Yes: there is a certificate.
    Offered,
    /// Yes, and no mail is accepted before it (RFC 3207 4).
    Required,
    /// No.
    NotOffered,
}

/// When AUTH is offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AuthOffer {
    /// Never.
    Never,
    /// Under TLS only (RFC 4954 4).
    UnderTls,
    /// Also in clear: for development and closed networks.
    Always,
}

/// The limits of a session. Each names its reply, and the minimum if an RFC requires one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Octets of a message, without stuffed dots (RFC 1870 5): 552 5.3.4. At least 64 KiB (RFC 5321
    /// 4.5.3.1.7).
    pub message_octets: u64,
    /// Octets behind `message_octets` that are still read and discarded before the connection is
    /// closed.
    pub overrun_octets: u64,
    /// Accepted recipients of a message: 452 4.5.3 (RFC 5321 4.5.3.1.10). At least 100 (RFC 5321
    /// 4.5.3.1.8).
    pub recipients: usize,
    /// Octets of a command line without its CRLF: 500. At least 510 (RFC 5321 4.5.3.1.4), and 26
    /// for SIZE, 17 for BODY, 10 for SMTPUTF8, 500 for AUTH, 9 for RET, 107 for ENVID, 17 for BY,
    /// 15 for MT-PRIORITY and 34 for HOLDUNTIL in MAIL (their RFCs). RCPT with the longest NOTIFY
    /// and ORCPT is shorter.
    pub command_line: usize,
    /// Octets of AUTH and of responses without their CRLF: 500 5.5.6. At least 12286 (RFC 4954 4).
    pub auth_line: usize,
    /// Commands refused permanently since the last message, after which the connection is closed
    /// with 421 (RFC 5321 7.8). A refused recipient counts only while most recipients of its
    /// transaction are refused: lists have stale members.
    pub errors: u32,
    /// Junk commands (NOOP, RSET, EHLO and the like) since the last message. Each further one
    /// counts as an error.
    pub junk_commands: u32,
    /// Refused logins after which the connection is closed: more than there are mechanisms, since
    /// some clients try the same password with each of them.
    pub refused_logins: u32,
    /// How long the client may be silent: 421 4.4.2. RFC 5321 4.5.3.2.7 requires 5 minutes.
    pub idle: Duration,
    /// How long the client may take for a whole command, or for 64 KiB of a message, even if it
    /// keeps sending single octets: 421 4.4.2.
    pub stall: Duration,
    /// Replaces `idle` while the process is under load.
    pub idle_under_load: Duration,
    /// Replaces `stall` while the process is under load.
    pub stall_under_load: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        const MIB: u64 = 1024 * 1024;
        Self {
            message_octets: 50 * MIB,
            overrun_octets: 64 * MIB,
            recipients: 1000,
            command_line: 510 + 26 + 17 + 10 + 500 + 9 + 107 + 17 + 15 + 34,
            auth_line: 12_288 - 2,
            errors: 20,
            junk_commands: 100,
            refused_logins: 6,
            idle: Duration::from_mins(5),
            stall: Duration::from_mins(10),
            idle_under_load: Duration::from_secs(30),
            stall_under_load: Duration::from_mins(2),
        }
    }
}
