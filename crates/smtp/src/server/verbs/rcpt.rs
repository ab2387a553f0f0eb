//! `RCPT`, RFC 5321 4.1.1.3: `"RCPT TO:" ( "<Postmaster>" / Forward-path )`.
//!
//! A refused recipient does not end the transaction (RFC 5321 3.3). Unknown recipients are refused
//! here, so that no delivery report is needed (RFC 5321 3.6.2, 6.1).
//!
//! Parameters: NOTIFY and ORCPT (RFC 3461 4, from users only).

use cassmail_mail::{RcptOptions, RejectReason};

use super::super::question::{
    InboundRefusal, NoRoom, Question, Recipient, RecipientRefusal, RemoteRefusal,
};
use super::super::state::{
    CommandOutcome, Context, HelloKind, OpenQuestion, Refusal, State, Transaction, Turn, Weight,
};
use super::mail::needs_smtputf8;
use crate::command::Rcpt;
use crate::extension::offers_sender_options;
use crate::reply::Reply;

pub(super) fn proceed(state: State, rcpt: Rcpt, context: &Context<'_>) -> Turn {
    let transaction = match state {
        State::Open(transaction) => transaction,
        State::Chunked(_) => return Turn::new(state, Reply::transaction_open().into()),
        State::Ready(_) => return Turn::new(state, Reply::sender_first().into()),
        state => return Turn::new(state, Reply::say_hello_first(context.options.role).into()),
    };
    let Rcpt { recipient, options } = rcpt;
    let has_extensions = transaction.hello.kind == HelloKind::Extended;
    if options != RcptOptions::default()
        && !(has_extensions && offers_sender_options(context.options))
    {
        let outcome = CommandOutcome::refuse(Reply::unknown_parameter(), &recipient);
        return Turn::new(State::Open(transaction), outcome);
    }
    if let Some(reply) = check(&transaction, &recipient, context) {
        return refuse(transaction, &recipient, reply);
    }
    let asked = OpenQuestion::Recipient {
        transaction,
        recipient: recipient.clone(),
    };
    let question = Question::Recipient(recipient, options);
    Turn::new(State::Asked(asked), CommandOutcome::Ask(question))
}

fn check(transaction: &Transaction, recipient: &Recipient, context: &Context<'_>) -> Option<Reply> {
    if transaction.accepted >= context.options.limits.recipients {
        return Some(Reply::too_many_recipients());
    }
    let is_ascii = match recipient {
        Recipient::Mailbox(address) => address.is_ascii(),
        Recipient::Name(name) => name.as_str().is_ascii(),
        Recipient::Postmaster => true,
    };
    let is_refused = !is_ascii && needs_smtputf8(transaction.terms, context);
    is_refused.then(Reply::utf8_not_announced)
}

pub(super) fn answered(
    mut transaction: Transaction,
    recipient: &Recipient,
    answer: Result<(), RecipientRefusal>,
    context: &Context<'_>,
) -> Turn {
    match answer {
        Ok(()) => {
            transaction.accepted = transaction.accepted.saturating_add(1);
            Turn::new(State::Open(transaction), Reply::recipient_accepted().into())
        }
        Err(RecipientRefusal::NotLocal) if context.facts.user.is_some() => {
            refuse(transaction, recipient, Reply::cannot_send_there())
        }
        Err(RecipientRefusal::RelayNeedsLogin) => refuse(
            transaction,
            recipient,
            Reply::relay_needs_login(context.options),
        ),
        Err(refusal) => refuse(transaction, recipient, reply_to(refusal, recipient)),
    }
}

pub(super) fn reply_to(refusal: RecipientRefusal, recipient: &Recipient) -> Reply {
    match refusal {
        RecipientRefusal::Unknown => Reply::unknown_recipient(),
        RecipientRefusal::NotLocal | RecipientRefusal::RelayNeedsLogin => Reply::not_local(),
        RecipientRefusal::NoDomains => Reply::no_domains(),
        RecipientRefusal::Disabled => Reply::disabled_recipient(),
        RecipientRefusal::Restricted => Reply::login_required_for_recipient(),
        RecipientRefusal::Blocked => {
            let domain = match recipient {
                Recipient::Mailbox(address) => Some(address.domain()),
                Recipient::Name(_) | Recipient::Postmaster => None,
            };
            Reply::inbound_refused(&InboundRefusal::Blocked, domain)
        }
        RecipientRefusal::TooMany => Reply::too_many_recipients_from_you(),
        RecipientRefusal::AnotherMessage => {
            Reply::too_many_recipients().because(RejectReason::TooMany)
        }
        RecipientRefusal::NoRoom(why) => no_room(why),
        RecipientRefusal::Remote(why) => remote(why),
        RecipientRefusal::Fault => Reply::fault(),
    }
}

fn remote(why: RemoteRefusal) -> Reply {
    match why {
        RemoteRefusal::NoSuchDomain => Reply::unknown_domain(),
        RemoteRefusal::NullMx => Reply::domain_without_mail(),
        RemoteRefusal::Suppressed => Reply::suppressed_recipient(),
        RemoteRefusal::AddressLiteral => Reply::address_literal(),
        RemoteRefusal::RequireTls => Reply::tls_not_guaranteed(),
        RemoteRefusal::TooMany => Reply::too_many_remote_recipients(),
        RemoteRefusal::Held => Reply::sender_held(),
        RemoteRefusal::Upgrading => Reply::upgrading(),
    }
}

/// The reply for a mailbox without room, to RCPT and to the end of data.
pub(super) fn no_room(why: NoRoom) -> Reply {
    match why {
        NoRoom::Full => Reply::mailbox_full(),
        NoRoom::FullForLong => Reply::mailbox_full_for_long(),
        NoRoom::MessageTooLarge => Reply::larger_than_the_mailbox(),
    }
}

/// Refused recipients count as errors only while they are the majority: a mailing list with some
/// stale members is no dictionary attack.
fn refuse(mut transaction: Transaction, recipient: &Recipient, reply: Reply) -> Turn {
    transaction.refused = transaction.refused.saturating_add(1);
    transaction.last_refusal = reply.reason();
    transaction.text_is_excused = true;
    let weight = if transaction.refused > transaction.accepted {
        Weight::Counts
    } else {
        Weight::Forgiven
    };
    let refusal = Refusal {
        reply,
        about: Some(recipient.to_string()),
        weight,
    };
    Turn::new(State::Open(transaction), CommandOutcome::Refuse(refusal))
}
