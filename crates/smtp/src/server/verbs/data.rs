//! `DATA`, RFC 5321 4.1.1.4, and the end of every message.
//!
//! After the 354, everything up to CRLF.CRLF is text. The 250 waits for the store; if it is not
//! certain that the message was stored, the reply is 451. A refused end of data ends the
//! transaction, a refused DATA does not.
//!
//! In LMTP, the end has a reply for each accepted recipient (RFC 2033 4.2), and DATA has only one.

use cassmail_mail::{RejectReason, Stored};
use cassmail_wire::{BareLf, Unstuffer};

use super::super::limits::Role;
use super::super::question::{BeginRefusal, CommitRefusal, Committed, Hop, Question};
use super::super::state::{
    Body, CommandOutcome, Context, Hello, HelloKind, OpenQuestion, Replies, ReplyTo, State, Text,
    Transaction, Turn,
};
use super::rcpt::{no_room, reply_to};
use super::{forget, unexpected_answer};
use crate::reply::Reply;

pub(super) fn proceed(state: State, context: &Context<'_>) -> Turn {
    match check(state, context) {
        Readiness::Ready(transaction) => {
            let question = Question::Begin(hop(&transaction, context));
            let asked = OpenQuestion::BeginText(transaction);
            Turn::new(State::Asked(asked), CommandOutcome::Ask(question))
        }
        Readiness::Not(State::Open(mut transaction), reply) => {
            let weight = transaction.weight_of_refused_text();
            Turn::new(
                State::Open(transaction),
                CommandOutcome::weighed(reply, weight),
            )
        }
        Readiness::Not(state, reply) => Turn::new(state, reply.into()),
    }
}

/// Whether DATA or BDAT is allowed now.
pub(super) enum Readiness {
    Ready(Transaction),
    Not(State, Reply),
}

pub(super) fn check(state: State, context: &Context<'_>) -> Readiness {
    let is_lmtp = context.options.role == Role::Lmtp;
    let reply = match state {
        State::Open(transaction) if transaction.accepted > 0 => {
            return Readiness::Ready(transaction);
        }
        State::Open(ref open) if is_lmtp => {
            Reply::no_recipient_accepted().because(open.last_refusal)
        }
        State::Open(ref open) if open.refused > 0 => {
            Reply::no_valid_recipients().because(open.last_refusal)
        }
        State::Open(_) => Reply::recipient_first(),
        State::Chunked(_) => Reply::transaction_open(),
        State::Ready(_) => Reply::sender_first(),
        _ => Reply::say_hello_first(context.options.role),
    };
    Readiness::Not(state, reply)
}

/// The facts for the `Received` header (RFC 5321 4.4).
pub(super) fn hop(transaction: &Transaction, context: &Context<'_>) -> Hop {
    Hop {
        helo: transaction.hello.helo.clone(),
        with: with_keyword(transaction, context),
        tls: context.facts.tls.clone(),
    }
}

/// RFC 3848 1, RFC 6531 3.7.3 and 4.3. LMTP has no logins.
fn with_keyword(transaction: &Transaction, context: &Context<'_>) -> &'static str {
    let tls = context.facts.tls.is_some();
    let user = context.facts.user.is_some();
    if context.options.role == Role::Lmtp {
        return match (transaction.terms.smtputf8, tls) {
            (false, false) => "LMTP",
            (false, true) => "LMTPS",
            (true, false) => "UTF8LMTP",
            (true, true) => "UTF8LMTPS",
        };
    }
    match (transaction.terms.smtputf8, tls, user) {
        _ if transaction.hello.kind == HelloKind::Plain => "SMTP",
        (false, false, false) => "ESMTP",
        (false, false, true) => "ESMTPA",
        (false, true, false) => "ESMTPS",
        (false, true, true) => "ESMTPSA",
        (true, false, false) => "UTF8SMTP",
        (true, false, true) => "UTF8SMTPA",
        (true, true, false) => "UTF8SMTPS",
        (true, true, true) => "UTF8SMTPSA",
    }
}

pub(super) fn answered(
    transaction: Transaction,
    answer: Result<(), BeginRefusal>,
    context: &Context<'_>,
) -> Turn {
    if let Err(refusal) = answer {
        return Turn::new(State::Open(transaction), begin_refused(refusal).into());
    }

    let bare_lf = match context.facts.user {
        Some(_) if context.options.converts_after_login => BareLf::Convert,
        _ => context.options.bare_lf,
    };
    let text = Text {
        replies: replies(&transaction, context),
        hello: transaction.hello,
        body: Body::new(Unstuffer::new(bare_lf)),
        ended: false,
    };
    Turn::new(State::Text(text), Reply::begin_text().into())
}

/// The number of replies to the end of this message.
pub(super) fn replies(transaction: &Transaction, context: &Context<'_>) -> Replies {
    match context.options.role {
        Role::Mx | Role::Submission => Replies::One,
        // Without accepted recipients, the command itself has one reply.
        Role::Lmtp if transaction.accepted == 0 => Replies::One,
        Role::Lmtp => Replies::ForEach(transaction.accepted),
    }
}

pub(super) fn begin_refused(refusal: BeginRefusal) -> Reply {
    match refusal {
        BeginRefusal::Full => Reply::full(),
        BeginRefusal::Fault => Reply::fault(),
    }
}

/// Handles the end of data. Only here can a message be refused that is too large without having
/// announced it (RFC 1870 6.3), or that breaks the rules (RFC 5321 4.2.5).
pub(crate) fn text_ended(text: Text, context: &Context<'_>) -> Turn {
    match text.body.refusal(&context.options.limits) {
        Some(reply) => forget(State::Ready(text.hello), text.replies.all(reply)),
        None => commit(text.hello, text.replies),
    }
}

pub(super) fn commit(hello: Hello, replies: Replies) -> Turn {
    let question = match replies {
        Replies::One => Question::Commit,
        Replies::ForEach(_) => Question::CommitEach,
    };
    let asked = OpenQuestion::Commit { hello, replies };
    Turn::new(State::Asked(asked), CommandOutcome::Ask(question))
}

/// Handles the store's answer. The transaction has ended in any case, for the handler, too.
pub(super) fn committed(
    hello: Hello,
    answer: Result<Stored, CommitRefusal>,
    context: &mut Context<'_>,
) -> Turn {
    Turn::new(State::Ready(hello), verdict(answer, context).into())
}

/// Handles the store's answer with a reply for each recipient.
pub(super) fn committed_each(
    hello: Hello,
    recipients: usize,
    mut answer: Committed,
    context: &mut Context<'_>,
) -> Turn {
    if answer.refused.keys().any(|number| *number >= recipients) {
        return unexpected_answer();
    }
    let all_are_gone = answer.refused.len() == recipients;
    // The one receipt is for all recipients that are not refused.
    let common = (!all_are_gone).then(|| verdict(answer.stored, context));
    let reply = |number| match answer.refused.remove(&number) {
        Some(late) => Some(ReplyTo {
            reply: reply_to(late.why, &late.recipient),
            about: Some(late.recipient.to_string()),
        }),
        None => common.clone().map(|reply| ReplyTo { reply, about: None }),
    };
    let replies = (0..recipients).filter_map(reply).collect();
    Turn::new(State::Ready(hello), CommandOutcome::ReplyToEach(replies))
}

fn verdict(answer: Result<Stored, CommitRefusal>, context: &mut Context<'_>) -> Reply {
    match answer {
        Ok(receipt) => {
            context.facts.messages = context.facts.messages.saturating_add(1);
            context.facts.junk_commands = 0;
            // A client that delivers mail does not guess addresses: newsletters have a stale one
            // now and then.
            context.facts.errors = 0;
            Reply::stored(receipt)
        }
        Err(CommitRefusal::Loop) => Reply::mail_loop(),
        Err(CommitRefusal::Full) => Reply::full(),
        Err(CommitRefusal::NoRoom(why)) => no_room(why),
        Err(CommitRefusal::NoMailbox) => Reply::mailbox_removed(),
        Err(CommitRefusal::TooManyRemote) => Reply::too_many_remote_recipients(),
        Err(CommitRefusal::Author(why)) => Reply::author_refused(&why),
        Err(CommitRefusal::Inbound(why)) => Reply::inbound_refused(&why.0, why.1.as_ref()),
        Err(CommitRefusal::Fault) => Reply::fault(),
        Err(CommitRefusal::Indeterminate) => Reply::fault().because(RejectReason::Indeterminate),
    }
}
