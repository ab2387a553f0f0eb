//! The limits of an IMAP session.

use std::time::Duration;

/// The limits of a session. The defaults are for a public server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of a command before the login, with its literals.
    pub command_before_login: usize,
    /// Bytes of an AUTHENTICATE command and of each response in it, as for POP3.
    pub sasl_line: usize,
    /// Bytes of a command after the login, with its literals, except the message of an APPEND.
    /// Clients name thousands of UIDs in one command.
    pub command: usize,
    /// Refused logins after which the session is closed. Some clients try the same password with
    /// each announced mechanism, four or five of them, and need each refusal.
    pub refused_logins: u32,
    /// How long a client may take from its connection to its login.
    pub login: Duration,
    /// Replaces `login` while the process is under load.
    pub login_under_load: Duration,
    /// How long a client may be silent after its login. RFC 3501 5.4: at least 30 minutes.
    pub idle: Duration,
    /// How long the message of an APPEND may take to arrive. The store cannot free the files that
    /// it has begun to write to.
    pub upload: Duration,
    /// Bytes of output that are collected before they have to be sent.
    pub output: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            command_before_login: 4096,
            sasl_line: 12_288,
            command: 1024 * 1024,
            refused_logins: 6,
            login: Duration::from_mins(3),
            login_under_load: Duration::from_secs(30),
            idle: Duration::from_mins(31),
            upload: Duration::from_hours(6),
            output: 64 * 1024,
        }
    }
}
