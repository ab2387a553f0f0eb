//! The English texts.

use std::borrow::Cow;

use cassmail_wire::{ConnectionRefusal, TlsOffer};

use super::Text;
use crate::command::CommandError;
use crate::maildrop::Totals;

pub(super) fn text(text: Text) -> Cow<'static, str> {
    match text {
        Text::Ready => "cassmail ready",
        Text::ConnectionRefused(why) => match why {
            ConnectionRefusal::TooManyConnections => "too many connections",
            ConnectionRefusal::TooManyFromSource => "too many connections from your address",
            ConnectionRefusal::Stopping => "server shutting down",
        },
        Text::CommandError(error) => command_error(error),
        Text::TooManyErrors => "too many bad commands, closing connection",
        Text::NotHttp => "this port speaks POP3, closing connection",
        Text::CapabilitiesFollow => "capabilities follow",
        Text::Goodbye => "signing off",
        Text::SendPass => "send PASS",
        Text::TlsNeeded(TlsOffer::Offered) => {
            "plaintext authentication disallowed on non-secure (SSL/TLS) connections, send STLS \
             first"
        }
        Text::TlsNeeded(TlsOffer::Absent) => {
            "plaintext authentication disallowed on non-secure (SSL/TLS) connections, use the port \
             for TLS"
        }
        Text::BeginTls => "begin TLS negotiation now",
        Text::TlsAbsent => "TLS is not available",
        Text::TlsActive => "TLS already active",
        Text::TlsBehindUtf8 => "STLS is not allowed after UTF8",
        Text::Utf8Enabled => "UTF-8 enabled",
        Text::LanguagesFollow => "languages follow",
        Text::LanguageChosen => "replies are in English now",
        Text::UnknownLanguage => "unsupported language",
        Text::MechanismsFollow => "mechanisms follow",
        Text::UnknownMechanism => "unknown mechanism",
        Text::ExchangeCancelled => "authentication cancelled",
        Text::MaildropHas(totals) => return format!("maildrop has {}", counted(totals)).into(),
        Text::LoginFailed => "authentication failed",
        Text::LoginTooSoon => "minimum time between mail checks violation",
        Text::TooManyLogins => "too many failed logins, try again later",
        Text::TooManySessions => "too many open sessions, try again later",
        Text::TryLater => "temporary failure, try again later",
        Text::InUse => "maildrop already locked",
        Text::Listing(totals) => return counted(totals).into(),
        Text::UniqueIdsFollow => "unique ids follow",
        Text::Octets(octets) => return format!("{octets} octets").into(),
        Text::TopFollows => "top of message follows",
        Text::MessageMarked(number) => return format!("message {number} deleted").into(),
        Text::NoSuchMessage => "no such message",
        Text::MarkedAlready => "message already deleted",
        Text::RemovedElsewhere => "message no longer exists",
        Text::Damaged => "message is corrupt",
        Text::Removed(1) => "1 message removed, signing off",
        Text::Removed(count) => return format!("{count} messages removed, signing off").into(),
        // The wording of RFC 1939 6.
        Text::NotRemoved => "some deleted messages not removed",
    }
    .into()
}

/// The log uses these texts, too.
pub(crate) fn command_error(error: CommandError) -> &'static str {
    match error {
        CommandError::TooLong => "line too long",
        CommandError::ControlCharacter => "control characters are not allowed",
        CommandError::UnknownVerb => "unknown command",
        CommandError::ArgumentMissing => "argument missing",
        CommandError::ArgumentTooMany => "too many arguments",
        CommandError::NotANumber => "argument is not a number",
        CommandError::NotUtf8 => "argument is not UTF-8",
        CommandError::NotALanguage => "argument is not a language range",
        CommandError::NotNow => "command not valid in this state",
        CommandError::UserMissing => "send USER first",
        CommandError::BadResponse => "malformed response",
    }
}

fn counted(totals: Totals) -> String {
    let plural = if totals.messages == 1 { "" } else { "s" };
    let Totals { messages, octets } = totals;
    format!("{messages} message{plural} ({octets} octets)")
}
