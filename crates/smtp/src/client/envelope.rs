//! Sends the commands of a transaction up to DATA, and reads their replies.

use std::collections::VecDeque;

use cassmail_mail::{EnhancedStatus, RemoteReply, SenderOptions};

use super::capabilities::{Capabilities, Extension};
use super::parameters::{self, AddressForm};
use super::question::{Stage, Transaction};
use super::recipients::Recipients;
use super::reply::ServerReply;
use crate::reply::Class;

/// A transaction whose commands are being sent.
#[derive(Debug)]
pub(super) struct Envelope {
    pub(super) recipients: Recipients,
    sending: Sending,
    /// The commands that were not sent yet, with their lines.
    unsent: VecDeque<(EnvelopeCommand, String)>,
    /// The commands without a reply, in their order.
    unanswered: VecDeque<EnvelopeCommand>,
    mail: MailReply,
}

/// When a command is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Sending {
    /// With all others (RFC 2920 3.1).
    Together,
    /// After the reply to the one before.
    OneByOne,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EnvelopeCommand {
    /// Ends an earlier transaction that did not reach its final dot.
    Rset,
    Mail,
    /// For the recipient with this number.
    Rcpt(usize),
    Data,
}

/// What is known about the reply to MAIL.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MailReply {
    Awaited,
    Accepted,
    Refused,
}

/// What follows a reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EnvelopeStep {
    /// Further commands and replies.
    Continue,
    /// The text of the message.
    Text,
    /// The final dot alone: the server waits for text, although it refused all recipients.
    EmptyText,
    /// Nothing: no recipient is left.
    End,
    /// The end of the connection: the reply does not fit the command.
    Violation,
}

impl Envelope {
    /// Prepares the commands. What the server cannot accept gets its result at once; if nothing is
    /// left, [`Envelope::is_empty`] is true.
    pub(super) fn new(transaction: Transaction, server: &Capabilities, resets: bool) -> Self {
        let form = AddressForm::choose(&transaction, server);
        let mail = parameters::mail(&transaction, server, form);
        let mut recipients = Recipients::new(transaction.recipients);
        let mut unsent = VecDeque::new();
        match mail {
            Err(reason) => recipients.refuse_message(Stage::Extensions, &reason),
            Ok(mail) => {
                let named = name_recipients(&mut recipients, &transaction.options, server, form);
                if !named.is_empty() {
                    unsent.extend(resets.then(|| (EnvelopeCommand::Rset, "RSET".to_owned())));
                    unsent.push_back((EnvelopeCommand::Mail, mail));
                    unsent.extend(named);
                    unsent.push_back((EnvelopeCommand::Data, "DATA".to_owned()));
                }
            }
        }
        let sending = if server.offers(Extension::Pipelining) {
            Sending::Together
        } else {
            Sending::OneByOne
        };
        Self {
            recipients,
            sending,
            unsent,
            unanswered: VecDeque::new(),
            mail: MailReply::Awaited,
        }
    }

    /// Whether there is nothing to send.
    pub(super) fn is_empty(&self) -> bool {
        self.unsent.is_empty() && self.unanswered.is_empty()
    }

    /// Sends the next command, or all of them.
    pub(super) fn send(&mut self, output: &mut Vec<u8>) {
        while let Some((command, line)) = self.unsent.pop_front() {
            output.extend_from_slice(line.as_bytes());
            output.extend_from_slice(b"\r\n");
            self.unanswered.push_back(command);
            if self.sending == Sending::OneByOne {
                return;
            }
        }
    }

    /// Whether the server has replied to MAIL. Before, it does not know the transaction.
    pub(super) fn has_begun(&self) -> bool {
        self.mail != MailReply::Awaited
    }

    /// Whether the server has to end the transaction, if the client does not send the text.
    pub(super) fn is_open(&self) -> bool {
        self.mail == MailReply::Accepted
    }

    /// Whether the next reply is that to DATA.
    pub(super) fn awaits_data(&self) -> bool {
        self.unanswered.front() == Some(&EnvelopeCommand::Data)
    }

    /// The stage to which the next reply belongs.
    pub(super) fn stage(&self) -> Stage {
        match self.unanswered.front() {
            Some(EnvelopeCommand::Rset | EnvelopeCommand::Mail) | None => Stage::Mail,
            Some(EnvelopeCommand::Rcpt(_)) => Stage::Rcpt,
            Some(EnvelopeCommand::Data) => Stage::Data,
        }
    }

    /// The command to which the next reply belongs, as a part of a sentence.
    pub(super) fn awaited(&self) -> &'static str {
        match self.unanswered.front() {
            Some(EnvelopeCommand::Rset) => "after RSET",
            Some(EnvelopeCommand::Mail) | None => "after MAIL",
            Some(EnvelopeCommand::Rcpt(_)) => "after RCPT",
            Some(EnvelopeCommand::Data) => "after DATA",
        }
    }

    /// Takes the next reply.
    pub(super) fn feed(&mut self, reply: &ServerReply) -> EnvelopeStep {
        let Some(command) = self.unanswered.pop_front() else {
            return EnvelopeStep::Violation;
        };
        match (command, reply.class()) {
            (EnvelopeCommand::Rset, Class::Done) => {}
            (EnvelopeCommand::Mail, Class::Done) => self.mail = MailReply::Accepted,
            // The sender or the declared size, temporarily or permanently (RFC 1870 6.2).
            (EnvelopeCommand::Mail, Class::TryLater | Class::Never) => {
                self.mail = MailReply::Refused;
                self.recipients
                    .refuse_message(Stage::Mail, &reply.to_remote());
            }
            (EnvelopeCommand::Rcpt(number), Class::Done) => self.recipients.accept(number),
            (EnvelopeCommand::Rcpt(number), Class::TryLater | Class::Never) => {
                self.recipient_refused(number, reply);
            }
            (EnvelopeCommand::Data, Class::Continue) => {
                return if self.recipients.has_accepted() {
                    EnvelopeStep::Text
                } else {
                    EnvelopeStep::EmptyText
                };
            }
            (EnvelopeCommand::Data, Class::TryLater | Class::Never) => {
                self.recipients
                    .refuse_message(Stage::Data, &reply.to_remote());
            }
            (EnvelopeCommand::Rset, _)
            | (EnvelopeCommand::Mail | EnvelopeCommand::Rcpt(_), Class::Continue)
            | (EnvelopeCommand::Data, Class::Done) => {
                self.unanswered.push_front(command);
                return EnvelopeStep::Violation;
            }
        }
        self.skip_useless_commands();
        if self.is_empty() {
            EnvelopeStep::End
        } else {
            EnvelopeStep::Continue
        }
    }

    /// Without PIPELINING, a refused MAIL ends the transaction, and so does the last refused
    /// recipient.
    fn skip_useless_commands(&mut self) {
        let is_data_next = matches!(self.unsent.front(), Some((EnvelopeCommand::Data, _)));
        let is_useless = self.mail == MailReply::Refused
            || (is_data_next && self.unanswered.is_empty() && !self.recipients.has_accepted());
        if is_useless {
            self.unsent.clear();
        }
    }

    fn recipient_refused(&mut self, number: usize, reply: &ServerReply) {
        let remote = reply.to_remote();
        if is_too_many(&remote) && self.recipients.has_accepted() {
            self.recipients.postpone(number);
        } else {
            self.recipients.refuse(number, Stage::Rcpt, remote);
        }
    }
}

/// Prepares RCPT for as many recipients as the server accepts with one message (RFC 9422 4).
fn name_recipients(
    recipients: &mut Recipients,
    options: &SenderOptions,
    server: &Capabilities,
    form: AddressForm,
) -> Vec<(EnvelopeCommand, String)> {
    let max_recipients = server.recipients.unwrap_or(usize::MAX);
    let mut named = Vec::new();
    let mut postponed = Vec::new();
    let mut refused = Vec::new();
    for (number, address) in recipients.open() {
        let options = options.recipients.get(address);
        let passed_on = options.filter(|_| server.offers(Extension::Dsn));
        match parameters::rcpt(address, passed_on, form) {
            Err(reason) => refused.push((number, reason)),
            Ok(_) if named.len() >= max_recipients => postponed.push(number),
            Ok(line) => named.push((EnvelopeCommand::Rcpt(number), line)),
        }
    }
    for (number, reason) in refused {
        recipients.refuse(number, Stage::Extensions, reason);
    }
    for number in postponed {
        recipients.postpone(number);
    }
    named
}

/// Whether the server accepts the recipient only with another message. Old servers say 552 (RFC
/// 5321 4.5.3.1.10).
fn is_too_many(reply: &RemoteReply) -> bool {
    let has_code = matches!(reply.code(), Some(452 | 552));
    let too_many = [4, 5].map(|class| EnhancedStatus::new(class, 5, 3));
    let status = reply.status();
    has_code && status.is_none_or(|status| too_many.contains(&status))
}
