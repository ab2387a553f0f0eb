//! The limits of a POP3 session.

use std::time::Duration;

/// The limits of a session. The defaults are for a public server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limits {
    /// Octets of a command line with its CRLF. RFC 2449 4 has 255.
    pub command_line: usize,
    /// Octets of an AUTH line and of a response within AUTH, with CRLF. RFC 5034 4 requires what
    /// the mechanisms need; RFC 4954 4 has 12288 for SMTP.
    pub sasl_line: usize,
    /// Invalid commands before login after which the session is closed. Clients of Apache James
    /// can send five and still log in.
    pub errors_before_login: u32,
    /// Invalid commands after login after which the session is closed.
    pub errors_after_login: u32,
    /// Refused logins after which the session is closed. Some clients try the same password with
    /// each announced mechanism, four or five of them, and need each refusal.
    pub refused_logins: u32,
    /// How long a client may be silent between commands. RFC 1939 3: at least 10 minutes.
    pub idle: Duration,
    /// How long a client may be silent before login while the process is under load.
    pub idle_before_login_under_load: Duration,
    /// Octets of output that are collected before they have to be sent.
    pub output: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            command_line: 255,
            sasl_line: 12_288,
            errors_before_login: 6,
            errors_after_login: 20,
            refused_logins: 6,
            idle: Duration::from_mins(10),
            idle_before_login_under_load: Duration::from_secs(30),
            output: 64 * 1024,
        }
    }
}
