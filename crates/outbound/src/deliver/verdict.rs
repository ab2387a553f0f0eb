//! The table that says what follows from a refusal: next MX, defer or bounce. It goes by the
//! command that was refused, the class and status of the reply, and the host that gave it.

use cassmail_mail::RemoteReply;
use cassmail_smtp::client::Stage;

/// A reply that does not accept a message, or the reason why there was no reply.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Refusal<'a> {
    pub(crate) stage: Stage,
    pub(crate) reply: &'a RemoteReply,
    pub(crate) connection: ConnectionFacts,
}

/// What is known about the connection on which a refusal came.
#[derive(Debug, Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct ConnectionFacts {
    /// Another host has deferred the message in this attempt. So this one, often a backup that is
    /// always busy, does not speak for the provider.
    pub(crate) is_backup: bool,
    /// The connection has had a transaction before.
    pub(crate) is_reused: bool,
    /// The host offers TLS, but that has failed, so the connection is in clear.
    pub(crate) is_tls_fallback: bool,
    /// The connection has TLS, but its message may be sent in clear if TLS fails.
    pub(crate) may_fall_back: bool,
}

/// What follows from a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Verdict {
    pub(crate) action: Action,
    pub(crate) pause: Pause,
    pub(crate) blame: Blame,
}

/// What happens to the refused recipient.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Try the same host on a new connection.
    Reconnect,
    /// Try the same host on a new connection without TLS.
    ReconnectInClear,
    /// Try the next MX; if there is none, defer.
    NextHost,
    /// Try the next MX; bounce if all hosts refuse like this.
    NextHostOrBounce,
    /// Try the other address family of this host; bounce if that refuses, too.
    OtherFamily,
    /// Defer without trying another host.
    Defer,
    /// Bounce the message.
    Bounce,
}

/// Which other mail a refusal slows down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pause {
    None,
    /// This address is not tried for a while.
    Host,
    /// The provider gets fewer connections, and after several such refusals none for a while.
    Provider,
}

/// What a rejection says about the sender and the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Blame {
    /// Nothing: the rejection is about size, format, a full mailbox or this server.
    #[default]
    None,
    /// The address does not exist. Each such recipient counts against the sender.
    Recipient,
    /// The reply gives no reason. The message counts once against the sender.
    Message,
    /// The server has read the text, and takes it for spam. The message counts once.
    Spam,
    /// The server has read the text, and cannot authenticate its author (RFC 7372).
    Author,
}

impl Blame {
    /// Whether the sender may be forged, so that a bounce would be backscatter (RFC 5321 6.2).
    pub(crate) fn doubts_sender(self) -> bool {
        matches!(self, Self::Spam | Self::Author)
    }
}

/// The code of a server that closes the connection, mostly because of its load (RFC 5321 3.8).
const CLOSING_CODE: u16 = 421;

/// The code of a server that never accepts mail (RFC 7504 3).
const NO_MAIL_HOST_CODE: u16 = 521;

/// The code of a server that requires TLS or a login (RFC 3207 4, RFC 4954 6).
pub(super) const NOT_SECURE_CODE: u16 = 530;

/// The code for a message that is too large, or a mailbox that is full (RFC 5321 4.2.3).
const NO_STORAGE_CODE: u16 = 552;

/// The subject of the statuses about security and policy (RFC 3463 3.8).
const POLICY_SUBJECT: u16 = 7;

impl Refusal<'_> {
    /// Looks the refusal up in the table.
    pub(crate) fn judge(self) -> Verdict {
        let action = self.action();
        let is_rejection = matches!(action, Action::OtherFamily | Action::Bounce);
        Verdict {
            action,
            pause: match action {
                Action::Reconnect | Action::ReconnectInClear => Pause::None,
                _ => self.pause(),
            },
            blame: if is_rejection {
                self.blame()
            } else {
                Blame::None
            },
        }
    }

    fn action(self) -> Action {
        let (code, is_permanent) = (self.reply.code(), self.reply.is_permanent());
        let may_need_tls =
            self.is_policy() || code == Some(NOT_SECURE_CODE) || self.stage == Stage::Mail;
        match (self.stage, code) {
            // A host that refuses a session has not judged the message (RFC 5321 3.1).
            (stage, None | Some(NO_MAIL_HOST_CODE)) if stage <= Stage::Login && is_permanent => {
                Action::NextHostOrBounce
            }
            (stage, _) if stage <= Stage::Login => Action::NextHost,
            // The host may have the message, so another one would deliver a second copy.
            (Stage::FinalDot, None | Some(..400)) => Action::Defer,
            // Servers limit the messages of a connection with any code.
            (Stage::Mail, Some(_)) if self.connection.is_reused => Action::Reconnect,
            // Some firewalls and TLS libraries break a connection only when it carries more data.
            (_, None) if !is_permanent && self.connection.may_fall_back => Action::ReconnectInClear,
            _ if !is_permanent => Action::NextHost,
            // The next attempt begins with TLS again.
            _ if self.connection.is_tls_fallback && may_need_tls => Action::NextHost,
            // The rejection may be about the IP address of this server, mostly one without reverse
            // DNS.
            _ if self.is_policy() => Action::OtherFamily,
            _ => Action::Bounce,
        }
    }

    fn pause(self) -> Pause {
        let provider = if self.connection.is_backup {
            Pause::None
        } else {
            Pause::Provider
        };
        match (self.stage, self.reply.code()) {
            (_, Some(CLOSING_CODE)) | (Stage::Greeting | Stage::Hello, Some(400..500)) => provider,
            // Later replies concern one recipient or message: greylisting has this status, too.
            (Stage::Mail, Some(400..500)) if self.is_policy() => provider,
            (Stage::Connect | Stage::Greeting | Stage::Hello | Stage::Login, _) => Pause::Host,
            _ => Pause::None,
        }
    }

    fn blame(self) -> Blame {
        let status = self.reply.status();
        let status = status.map(|status| (status.subject(), status.detail()));
        match (self.stage, status) {
            _ if self.reply.code() == Some(NO_STORAGE_CODE) => Blame::None,
            // 5.1.7 and 5.1.8 are about the sender. Microsoft says 5.4.1 and 5.5.0.
            (Stage::Rcpt, Some((1, ..7 | 10) | (2 | 4, 1) | (5, 0))) => Blame::Recipient,
            (Stage::Rcpt | Stage::FinalDot, None) => Blame::Message,
            (Stage::FinalDot, Some((POLICY_SUBJECT, 0 | 1))) => Blame::Spam,
            // The last two are those of Microsoft for DMARC.
            (Stage::FinalDot, Some((POLICY_SUBJECT, 20..30 | 509 | 515))) => Blame::Author,
            _ => Blame::None,
        }
    }

    /// Whether a server has refused for reasons of security or policy.
    fn is_policy(self) -> bool {
        let status = self.reply.status().filter(|_| self.reply.code().is_some());
        status.is_some_and(|status| status.subject() == POLICY_SUBJECT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{STAGES, reply};

    /// Stage, reply, connection, and the verdict.
    const TABLE: &str = "
        Connect    | 4.4.1       |          | NextHost Host None
        Greeting   | 421 4.7.0   |          | NextHost Provider None
        Greeting   | 450         |          | NextHost Provider None
        Greeting   | 421         | backup   | NextHost None None
        Greeting   | 554 5.7.1   |          | NextHost Host None
        Greeting   | 521 5.3.2   |          | NextHostOrBounce Host None
        Greeting   | 4.4.2       |          | NextHost Host None
        Hello      | 451         |          | NextHost Provider None
        Hello      | 550         |          | NextHost Host None
        StartTls   | 4.7.5       |          | NextHost None None
        StartTls   | 5.7.30      |          | NextHostOrBounce None None
        Login      | 535 5.7.8   |          | NextHost Host None
        Login      | 454 4.7.0   |          | NextHost Host None
        Extensions | 5.6.7       |          | Bounce None None
        Extensions | 5.6.7       | waited   | Bounce None None
        Extensions | 5.3.4       |          | Bounce None None
        Mail       | 4.4.2       |          | NextHost None None
        Mail       | 4.4.2       | waited   | ReconnectInClear None None
        Mail       | 421         | waited   | NextHost Provider None
        Mail       | 451 4.3.0   |          | NextHost None None
        Mail       | 451 4.7.650 |          | NextHost Provider None
        Mail       | 421         |          | NextHost Provider None
        Mail       | 452 4.7.0   | reused   | Reconnect None None
        Mail       | 554         | reused   | Reconnect None None
        Mail       | 550 5.7.1   |          | OtherFamily None None
        Mail       | 553 5.1.8   |          | Bounce None None
        Mail       | 550         | fallback | NextHost None None
        Rcpt       | 451 4.3.5   |          | NextHost None None
        Rcpt       | 450 4.7.1   |          | NextHost None None
        Rcpt       | 421 4.7.28  |          | NextHost Provider None
        Rcpt       | 550 5.1.1   |          | Bounce None Recipient
        Rcpt       | 550 5.1.1   | reused   | Bounce None Recipient
        Rcpt       | 550 5.1.1   | fallback | Bounce None Recipient
        Rcpt       | 550 5.2.1   |          | Bounce None Recipient
        Rcpt       | 550 5.4.1   |          | Bounce None Recipient
        Rcpt       | 550 5.1.8   |          | Bounce None None
        Rcpt       | 550 5.2.2   |          | Bounce None None
        Rcpt       | 552         |          | Bounce None None
        Rcpt       | 550         |          | Bounce None Message
        Rcpt       | 554 5.7.1   |          | OtherFamily None None
        Rcpt       | 530         | fallback | NextHost None None
        Rcpt       | 550 5.7.0   | fallback | NextHost None None
        Data       | 451         |          | NextHost None None
        Data       | 550 5.4.5   |          | Bounce None None
        Text       | 4.4.2       |          | NextHost None None
        Text       | 4.4.2       | waited   | ReconnectInClear None None
        Text       | 552 5.3.4   |          | Bounce None None
        FinalDot   | 4.4.2       |          | Defer None None
        FinalDot   | 4.4.2       | waited   | Defer None None
        FinalDot   | 354         |          | Defer None None
        FinalDot   | 452 4.3.1   |          | NextHost None None
        FinalDot   | 451 4.7.1   |          | NextHost None None
        FinalDot   | 552 5.3.4   |          | Bounce None None
        FinalDot   | 554 5.6.0   |          | Bounce None None
        FinalDot   | 554         |          | Bounce None Message
        FinalDot   | 550 5.7.1   |          | OtherFamily None Spam
        FinalDot   | 550 5.7.26  |          | OtherFamily None Author
        FinalDot   | 550 5.7.509 |          | OtherFamily None Author
        FinalDot   | 550 5.7.13  |          | OtherFamily None None
    ";

    #[test]
    fn each_row_of_the_table_has_its_verdict() {
        for row in TABLE.trim().lines() {
            let cells: Vec<_> = row.split('|').map(str::trim).collect();
            let is_named = |stage: &Stage| format!("{stage:?}") == cells[0];
            let refusal = Refusal {
                stage: STAGES.into_iter().find(is_named).unwrap(),
                reply: &reply(cells[1]),
                connection: ConnectionFacts {
                    is_backup: cells[2] == "backup",
                    is_reused: cells[2] == "reused",
                    is_tls_fallback: cells[2] == "fallback",
                    may_fall_back: cells[2] == "waited",
                },
            };
            let verdict = refusal.judge();
            let found = format!(
                "{:?} {:?} {:?}",
                verdict.action, verdict.pause, verdict.blame
            );
            assert_eq!(found, cells[3], "{row}");
        }
    }

    #[test]
    fn no_temporary_reply_returns_a_message_or_counts_against_its_sender() {
        for stage in STAGES {
            for code in 400..500 {
                for status in ["", "4.1.1", "4.3.0", "4.7.1", "4.7.26"] {
                    let refusal = Refusal {
                        stage,
                        reply: &reply(&format!("{code} {status}")),
                        connection: ConnectionFacts::default(),
                    };
                    let Verdict { action, blame, .. } = refusal.judge();
                    assert_eq!(
                        (action, blame),
                        (Action::NextHost, Blame::None),
                        "{refusal:?}"
                    );
                }
            }
        }
    }
}
