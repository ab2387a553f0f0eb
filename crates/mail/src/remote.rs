//! Mail for other servers: what a message needs from them, their replies, and the result for each
//! recipient.

use std::fmt;
use std::str::FromStr;

/// What a message needs from every server on its way, besides the addresses. A message is never
/// converted, since that would break its signatures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Needs {
    /// The message has bytes above 127: 8BITMIME (RFC 6152 3).
    pub eight_bit: bool,
    /// Its header has UTF-8, and it came with SMTPUTF8, which it then needs (RFC 6531 3.1).
    pub utf8_header: bool,
    /// Whether it needs TLS.
    pub tls: TlsNeed,
}

/// What the sender of a message has said about TLS on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum TlsNeed {
    /// Nothing: the domains of the recipients decide.
    #[default]
    Usual,
    /// Only servers get it that are verified and pass this on: REQUIRETLS (RFC 8689 2).
    Required,
    /// Sending in clear is better than not sending at all: `TLS-Required: No` (RFC 8689 3).
    Optional,
}

/// The result of an attempt for one recipient.
#[derive(Debug, PartialEq, Eq)]
pub enum RecipientResult {
    /// The other server has the message.
    Sent(Sent),
    /// The server rejected the recipient or the message: another attempt would fail, too.
    Rejected(RemoteReply),
    /// The attempt failed for now. The other server does not have the message.
    Deferred(RemoteReply),
    /// The final dot was sent, but no reply to it was received. The other server may have the
    /// message, so another attempt may deliver it twice.
    Unanswered(RemoteReply),
}

impl RecipientResult {
    /// The result of a refusal.
    pub fn refused(reply: RemoteReply) -> Self {
        if reply.is_permanent() {
            Self::Rejected(reply)
        } else {
            Self::Deferred(reply)
        }
    }
}

/// The proof that another server has accepted a message. From then on, that server is
/// responsible for it (RFC 5321 6.1).
///
/// Only the SMTP client creates it, from the reply to the final dot: `cargo xtask check` searches
/// for the constructor.
#[derive(Debug, PartialEq, Eq)]
#[must_use = "a message that was sent must be recorded, or it is sent again"]
pub struct Sent {
    reply: RemoteReply,
}

impl Sent {
    /// Asserts that this was the reply to the final dot, and that it was 2yz. For the SMTP client
    /// only.
    pub fn asserted_accepted(reply: RemoteReply) -> Self {
        Self { reply }
    }

    /// The reply; many servers name the message in it.
    pub fn reply(&self) -> &RemoteReply {
        &self.reply
    }
}

/// A reply of another server, or the reason why there is none. The text is safe for logs and
/// delivery reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemoteReply {
    code: Option<u16>,
    status: Option<EnhancedStatus>,
    text: Box<str>,
}

/// Bytes of a reply that are kept, at most.
const MAX_REPLY_LENGTH: usize = 512;

impl RemoteReply {
    /// A reply with its three-digit code.
    pub fn new(code: u16, status: Option<EnhancedStatus>, text: &str) -> Self {
        Self {
            code: Some(code),
            status,
            text: harmless(text),
        }
    }

    /// The reason why there is no reply, or why the server was not asked.
    pub fn missing(status: EnhancedStatus, reason: &str) -> Self {
        Self {
            code: None,
            status: Some(status),
            text: harmless(reason),
        }
    }

    /// The three-digit code; none if there was no reply.
    pub fn code(&self) -> Option<u16> {
        self.code
    }

    /// The enhanced status code (RFC 3463 2), if the server sent one.
    pub fn status(&self) -> Option<EnhancedStatus> {
        self.status
    }

    /// The text, without line ends.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Whether another attempt would get the same reply (5yz).
    pub fn is_permanent(&self) -> bool {
        match (self.code, self.status) {
            (Some(code), _) => code >= 500,
            (None, status) => status.is_some_and(|status| status.class == 5),
        }
    }
}

/// Shortens a text and replaces its control characters.
fn harmless(text: &str) -> Box<str> {
    let end = text.floor_char_boundary(MAX_REPLY_LENGTH);
    let kept = text.get(..end).unwrap_or_default();
    let printable = |c: char| if c.is_control() { ' ' } else { c };
    kept.chars().map(printable).collect()
}

impl fmt::Display for RemoteReply {
    /// Writes code, status and text, as far as they are known.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(code) = self.code {
            write!(f, "{code} ")?;
        }
        if let Some(status) = self.status {
            write!(f, "{status} ")?;
        }
        f.write_str(&self.text)
    }
}

/// An enhanced status code (RFC 3463 2), such as `5.1.1`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EnhancedStatus {
    class: u8,
    subject: u16,
    detail: u16,
}

/// The text is no enhanced status code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an enhanced status code such as 5.1.1")]
pub struct EnhancedStatusError;

impl EnhancedStatus {
    /// Joins the three numbers.
    pub const fn new(class: u8, subject: u16, detail: u16) -> Self {
        Self {
            class,
            subject,
            detail,
        }
    }

    /// The first number: 2 for success, 4 for a temporary error, 5 for a permanent one.
    pub fn class(self) -> u8 {
        self.class
    }

    /// The second number: what it is about, such as 1 for the address or 7 for a policy.
    pub fn subject(self) -> u16 {
        self.subject
    }

    /// The third number.
    pub fn detail(self) -> u16 {
        self.detail
    }
}

impl fmt::Display for EnhancedStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.class, self.subject, self.detail)
    }
}

impl FromStr for EnhancedStatus {
    type Err = EnhancedStatusError;

    /// Parses `class "." subject "." detail`; the last two have one to three digits.
    fn from_str(text: &str) -> Result<Self, EnhancedStatusError> {
        let mut parts = text.split('.');
        let parts = (parts.next(), parts.next(), parts.next(), parts.next());
        let (Some(class), Some(subject), Some(detail), None) = parts else {
            return Err(EnhancedStatusError);
        };
        let class = match class {
            "2" => 2,
            "4" => 4,
            "5" => 5,
            _ => return Err(EnhancedStatusError),
        };
        Ok(Self::new(class, number(subject)?, number(detail)?))
    }
}

fn number(text: &str) -> Result<u16, EnhancedStatusError> {
    let is_number = (1..=3).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_digit());
    let number = text.parse().ok().filter(|_| is_number);
    number.ok_or(EnhancedStatusError)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// RFC 3463 2.
    #[test]
    fn status_codes_have_three_numbers() {
        for text in ["2.0.0", "4.7.1", "5.1.10", "5.700.999"] {
            let status: EnhancedStatus = text.parse().unwrap();
            assert_eq!(status.to_string(), text);
        }
        for text in [
            "", "5", "5.1", "5.1.", "5.1.1.", "5.1.1.1", "3.1.1", "5.1.1000", "5.+1.1", "5.1.1 ",
        ] {
            assert_eq!(
                text.parse::<EnhancedStatus>(),
                Err(EnhancedStatusError),
                "{text:?}"
            );
        }
    }

    #[test]
    fn the_text_of_a_reply_is_short_and_has_no_control_characters() {
        let reply = RemoteReply::new(550, None, "a\r\nb\u{7}\u{85}c");
        assert_eq!(reply.to_string(), "550 a  b  c");
        let long = RemoteReply::new(550, None, &"\u{20ac}".repeat(1000));
        assert_eq!(long.text().len(), 510);
    }

    #[test]
    fn the_code_decides_whether_a_refusal_is_permanent() {
        let status = |text: &str| text.parse::<EnhancedStatus>().unwrap();
        for (reply, permanent) in [
            (RemoteReply::new(550, None, ""), true),
            (RemoteReply::new(450, Some(status("5.1.1")), ""), false),
            (RemoteReply::missing(status("5.6.3"), ""), true),
            (RemoteReply::missing(status("4.4.2"), ""), false),
        ] {
            assert_eq!(reply.is_permanent(), permanent, "{reply}");
            let result = RecipientResult::refused(reply);
            assert_eq!(matches!(result, RecipientResult::Rejected(_)), permanent);
        }
    }
}
