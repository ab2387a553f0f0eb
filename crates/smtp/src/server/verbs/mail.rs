//! `MAIL`, RFC 5321 4.1.1.2: `"MAIL FROM:" Reverse-path [SP Mail-parameters]`.
//!
//! Parameters: SIZE (RFC 1870), BODY (RFC 6152), SMTPUTF8 (RFC 6531), REQUIRETLS (RFC 8689 2, under
//! TLS only; from users, too, RFC 8689 4.3), AUTH (RFC 4954 5). From users only: RET and ENVID (RFC
//! 3461 4), BY (RFC 2852), MT-PRIORITY (RFC 6710), HOLDFOR and HOLDUNTIL (RFC 4865).
//!
//! AUTH is not trusted, as the RFC demands of servers that cannot verify it; it is accepted even
//! where no logins are offered, since relays send it.

use cassmail_mail::{MailOptions, RejectReason, ReversePath};
use cassmail_wire::{CloseReason, Load};

use super::super::limits::Role;
use super::super::question::{Question, Sender, SenderRefusal};
use super::super::state::{
    CommandOutcome, Context, Hello, HelloKind, OpenQuestion, State, Transaction, Turn,
};
use super::channel;
use crate::command::{Mail, Terms};
use crate::extension::{offers_require_tls, offers_sender_options};
use crate::reply::Reply;

pub(super) fn proceed(state: State, mail: Mail, context: &Context<'_>) -> Turn {
    let hello = match state {
        State::Ready(hello) => hello,
        state @ (State::Open(_) | State::Chunked(_)) => {
            return Turn::new(state, Reply::transaction_open().into());
        }
        state => return Turn::new(state, Reply::say_hello_first(context.options.role).into()),
    };
    if context.facts.load == Load::Full {
        // RFC 5321 3.8: after this reply, the client tries again later.
        return Turn::new(
            State::Ready(hello),
            CommandOutcome::Close(Reply::too_busy(), CloseReason::Stopped),
        );
    }
    if let Some(reply) = check(&hello, &mail, context) {
        let outcome = CommandOutcome::refuse(reply, &mail.reverse_path);
        return Turn::new(State::Ready(hello), outcome);
    }
    let asked = OpenQuestion::Sender {
        hello,
        terms: mail.terms,
        reverse_path: mail.reverse_path.clone(),
    };
    let question = Question::Sender(Sender {
        reverse_path: mail.reverse_path,
        size: mail.size,
        smtputf8: mail.terms.smtputf8,
        require_tls: mail.terms.require_tls,
        options: mail.options,
        hold: mail.hold,
        user: context.facts.user.clone(),
    });
    Turn::new(State::Asked(asked), CommandOutcome::Ask(question))
}

/// RFC 1870 4, 6.1: a message over the size limit is refused before it is sent. RFC 6531 3.5: a
/// non-ASCII address has to be announced.
fn check(hello: &Hello, mail: &Mail, context: &Context<'_>) -> Option<Reply> {
    let options = context.options;
    let in_clear = mail.terms.require_tls && !offers_require_tls(channel(context));
    let is_no_user = mail.options != MailOptions::default() && !offers_sender_options(options);
    let is_held = mail.hold.is_some() && context.facts.future_release.is_none();
    if in_clear || is_no_user || is_held || (mail.extended && hello.kind == HelloKind::Plain) {
        return Some(Reply::unknown_parameter());
    }
    if !is_ascii(&mail.reverse_path) && needs_smtputf8(mail.terms, context) {
        return Some(Reply::utf8_not_announced());
    }
    let is_too_large = mail
        .size
        .is_some_and(|size| size > options.limits.message_octets);
    is_too_large.then(Reply::too_large)
}

/// Whether a non-ASCII address is refused without SMTPUTF8. Not in LMTP: the sending server has
/// accepted the message already, and many pass it on without the parameter.
pub(super) fn needs_smtputf8(terms: Terms, context: &Context<'_>) -> bool {
    !terms.smtputf8 && context.options.role != Role::Lmtp
}

fn is_ascii(path: &ReversePath) -> bool {
    match path {
        ReversePath::Null => true,
        ReversePath::Mailbox(address) => address.is_ascii(),
    }
}

pub(super) fn answered(
    hello: Hello,
    terms: Terms,
    reverse_path: &ReversePath,
    answer: Result<(), SenderRefusal>,
) -> Turn {
    let reply = match answer {
        Ok(()) => {
            let transaction = Transaction {
                hello,
                terms,
                accepted: 0,
                refused: 0,
                last_refusal: RejectReason::Protocol,
                text_is_excused: false,
            };
            return Turn::new(State::Open(transaction), Reply::sender_accepted().into());
        }
        Err(SenderRefusal::NotYours) => Reply::not_your_address(),
        Err(SenderRefusal::TooMany) => Reply::too_many_messages(),
        Err(SenderRefusal::BadRelease) => Reply::bad_parameter(),
        Err(SenderRefusal::Full) => Reply::full(),
        Err(SenderRefusal::Fault) => Reply::fault(),
    };
    Turn::new(
        State::Ready(hello),
        CommandOutcome::refuse(reply, reverse_path),
    )
}
