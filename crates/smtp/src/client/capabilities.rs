//! What a server says about itself in its reply to EHLO.

use cassmail_wire::sasl::Mechanism;

use super::reply::ServerReply;

/// The extensions that the client uses. One that is needed only for some messages belongs here, and
/// its parameter in `parameters.rs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Extension {
    /// RFC 2920.
    Pipelining,
    /// RFC 1870.
    Size,
    /// RFC 6152.
    EightBitMime,
    /// RFC 6531.
    SmtpUtf8,
    /// RFC 3207.
    StartTls,
    /// RFC 8689.
    RequireTls,
    /// RFC 3461.
    Dsn,
    /// RFC 2852.
    DeliverBy,
    /// RFC 6710.
    MtPriority,
}

impl Extension {
    /// All values.
    pub const ALL: [Self; 9] = [
        Self::Pipelining,
        Self::Size,
        Self::EightBitMime,
        Self::SmtpUtf8,
        Self::StartTls,
        Self::RequireTls,
        Self::Dsn,
        Self::DeliverBy,
        Self::MtPriority,
    ];

    /// The keyword in the reply to EHLO.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Pipelining => "PIPELINING",
            Self::Size => "SIZE",
            Self::EightBitMime => "8BITMIME",
            Self::SmtpUtf8 => "SMTPUTF8",
            Self::StartTls => "STARTTLS",
            Self::RequireTls => "REQUIRETLS",
            Self::Dsn => "DSN",
            Self::DeliverBy => "DELIVERBY",
            Self::MtPriority => "MT-PRIORITY",
        }
    }
}

/// The server's name, extensions and limits. After HELO there is only the name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Capabilities {
    /// The name that the server gives itself. If it is that of this server, the mail loops.
    pub server_name: String,
    extensions: Vec<Extension>,
    /// The mechanisms for logins.
    pub mechanisms: Vec<Mechanism>,
    /// The octets of a message, at most (RFC 1870 4).
    pub message_octets: Option<u64>,
    /// The recipients of a transaction, at most: RCPTMAX (RFC 9422 4).
    pub recipients: Option<usize>,
    /// The transactions of a connection, at most: MAILMAX (RFC 9422 4).
    pub transactions: Option<usize>,
    /// Whether the server has said this under TLS.
    pub is_under_tls: bool,
}

impl Capabilities {
    /// Reads the reply to EHLO. Unknown and malformed lines are ignored.
    pub(super) fn of_ehlo(reply: &ServerReply) -> Self {
        let mut capabilities = Self::of_helo(reply);
        for line in reply.lines().skip(1) {
            capabilities.take_line(line);
        }
        capabilities
    }

    /// Reads the reply to HELO, which has no extensions.
    pub(super) fn of_helo(reply: &ServerReply) -> Self {
        let greeting = reply.lines().next().unwrap_or_default();
        let name = greeting.split(' ').next().unwrap_or_default();
        Self {
            server_name: name.to_owned(),
            ..Self::default()
        }
    }

    /// Whether the server offers an extension.
    pub fn offers(&self, extension: Extension) -> bool {
        self.extensions.contains(&extension)
    }

    fn take_line(&mut self, line: &str) {
        // Old servers write `AUTH=LOGIN`.
        let mut words = line.split([' ', '=']).filter(|word| !word.is_empty());
        let keyword = words.next().unwrap_or_default();
        let is = |name: &str| keyword.eq_ignore_ascii_case(name);
        if is("AUTH") {
            self.mechanisms
                .extend(words.filter_map(Mechanism::from_name));
        } else if is("LIMITS") {
            let limits = line.split(' ').filter_map(|word| word.split_once('='));
            for (name, value) in limits {
                self.take_limit(name, value);
            }
        } else if let Some(extension) = Extension::ALL.into_iter().find(|one| is(one.keyword())) {
            if extension == Extension::Size {
                // Zero means that there is no fixed limit.
                let limit = words.next().and_then(|word| word.parse().ok());
                self.message_octets = limit.filter(|&octets| octets > 0);
            }
            if !self.offers(extension) {
                self.extensions.push(extension);
            }
        }
    }

    fn take_limit(&mut self, name: &str, value: &str) {
        let number = value.parse().ok().filter(|&number| number > 0);
        if name.eq_ignore_ascii_case("RCPTMAX") {
            self.recipients = number;
        } else if name.eq_ignore_ascii_case("MAILMAX") {
            self.transactions = number;
        }
    }
}

#[cfg(test)]
mod tests {
    use cassmail_wire::InputLine;

    use super::super::reply::ReplyReader;
    use super::*;

    fn read(lines: &[&str]) -> Capabilities {
        let mut reader = ReplyReader::default();
        for line in lines {
            let line = format!("250-{line}");
            assert_eq!(reader.feed(&InputLine::Whole(line.as_bytes())), Ok(None));
        }
        let last = reader.feed(&InputLine::Whole(b"250 HELP")).unwrap();
        Capabilities::of_ehlo(&last.unwrap())
    }

    #[test]
    fn extensions_are_read_in_any_case_and_order() {
        let read = read(&[
            "mx.example greets you",
            "size 1000",
            "PIPELINING",
            "Pipelining",
            "AUTH PLAIN XYZZY login",
            "AUTH=SCRAM-SHA-256",
            "LIMITS RCPTMAX=20 MAILMAX=5 OTHER=1",
        ]);
        assert_eq!(read.server_name, "mx.example");
        assert_eq!(read.extensions, [Extension::Size, Extension::Pipelining]);
        assert_eq!(read.message_octets, Some(1000));
        let mechanisms = [Mechanism::Plain, Mechanism::Login, Mechanism::ScramSha256];
        assert_eq!(read.mechanisms, mechanisms);
        assert_eq!((read.recipients, read.transactions), (Some(20), Some(5)));
    }

    #[test]
    fn limits_without_a_meaning_are_ignored() {
        for line in [
            "LIMITS RCPTMAX=0",
            "LIMITS RCPTMAX=-1",
            "LIMITS RCPTMAX",
            "LIMITS",
        ] {
            assert_eq!(read(&["x", line]).recipients, None, "{line}");
        }
        for line in ["SIZE", "SIZE 0", "SIZE many", "SIZE 99999999999999999999"] {
            let read = read(&["x", line]);
            assert!(read.offers(Extension::Size));
            assert_eq!(read.message_octets, None, "{line}");
        }
    }
}
