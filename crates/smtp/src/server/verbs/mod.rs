//! The SMTP verbs, one file each: grammar, whether the command is allowed now, and its effect.
//!
//! A verb takes the state by value and returns the next one with an outcome, so that every command
//! has exactly one reply (RFC 5321 4.3.1, 4.3.2). The rules for all verbs are this table and
//! [`check`].
//!
//! | verb     | before TLS | before login | after a refused chunk | junk command  |
//! |----------|------------|--------------|-----------------------|---------------|
//! | EHLO     | yes        | yes          | no                    | yes           |
//! | HELO     | no         | yes          | no                    | yes           |
//! | LHLO     | no         | yes          | no                    | yes           |
//! | STARTTLS | yes        | yes          | no                    | no            |
//! | AUTH     | no         | yes          | no                    | no            |
//! | MAIL     | no         | no           | no                    | no            |
//! | RCPT     | no         | no           | no                    | no            |
//! | DATA     | no         | no           | no                    | no            |
//! | BDAT     | no         | no           | no                    | no            |
//! | RSET     | yes        | yes          | yes                   | yes           |
//! | NOOP     | yes        | yes          | yes                   | yes           |
//! | VRFY     | no         | no           | no                    | yes           |
//! | EXPN     | no         | no           | no                    | yes           |
//! | HELP     | no         | yes          | no                    | yes           |
//! | QUIT     | yes        | yes          | yes                   | no            |
//!
//! "Before TLS" and "before login" are about submission, where both are required (RFC 3207 4.3, RFC
//! 6409 4.3); the first also holds with [`StartTlsOffer::Required`]. Junk commands are counted, see
//! [`Limits::junk_commands`](super::limits::Limits::junk_commands). Any command may be pipelined.
//! RFC 2920 3.1 forbids some to clients, but a penalty would only hit careless ones: what follows
//! STARTTLS is discarded, and what follows DATA is text.

pub(crate) mod auth;
pub(crate) mod bdat;
pub(crate) mod data;
mod ehlo;
mod mail;
mod rcpt;
mod rset;
mod simple;
mod starttls;

use cassmail_wire::CloseReason;
use cassmail_wire::sasl::Channel;

use super::limits::{AuthOffer, Role, StartTlsOffer};
use super::question::{Answer, Question};
use super::state::{CommandOutcome, Context, OpenQuestion, Replies, State, Turn};
use crate::command::{Command, Verb};
use crate::reply::Reply;

struct Rules {
    before_tls: Allowed,
    before_login: Allowed,
    after_refused_chunk: Allowed,
    purpose: Purpose,
}

#[derive(PartialEq, Eq)]
enum Allowed {
    Yes,
    No,
}

#[derive(PartialEq, Eq)]
enum Purpose {
    Work,
    Junk,
}

/// The table above.
fn rules(verb: Verb) -> Rules {
    use Allowed::{No, Yes};
    use Purpose::{Junk, Work};
    let row = |before_tls, before_login, after_refused_chunk, purpose| Rules {
        before_tls,
        before_login,
        after_refused_chunk,
        purpose,
    };
    match verb {
        Verb::Ehlo => row(Yes, Yes, No, Junk),
        Verb::Helo | Verb::Lhlo | Verb::Help => row(No, Yes, No, Junk),
        Verb::StartTls => row(Yes, Yes, No, Work),
        Verb::Auth => row(No, Yes, No, Work),
        Verb::Mail | Verb::Rcpt | Verb::Data | Verb::Bdat => row(No, No, No, Work),
        Verb::Rset | Verb::Noop => row(Yes, Yes, Yes, Junk),
        Verb::Vrfy | Verb::Expn => row(No, No, No, Junk),
        Verb::Quit | Verb::Unknown | Verb::Foreign | Verb::Unasked => row(Yes, Yes, Yes, Work),
    }
}

/// Whether a verb is counted as a junk command.
pub(crate) fn is_junk(verb: Verb) -> bool {
    rules(verb).purpose == Purpose::Junk
}

/// Carries out a command.
pub(crate) fn proceed(state: State, command: Command, context: &mut Context<'_>) -> Turn {
    let verb = command.verb();
    let role = context.options.role;
    if let Some(reply) = of_another_role(verb, role).or_else(|| check(&state, verb, context)) {
        return match command {
            Command::Bdat { octets, last } => bdat::refuse(state, octets, last, reply, context),
            _ => Turn::new(state, reply.into()),
        };
    }
    match command {
        Command::Ehlo(helo) | Command::Lhlo(helo) => ehlo::ehlo(&state, helo, context),
        Command::Helo(helo) => ehlo::helo(&state, helo, context),
        Command::StartTls => starttls::proceed(state, context),
        Command::Auth { mechanism, initial } => {
            auth::proceed(state, &mechanism, initial.as_deref(), context)
        }
        Command::Mail(mail) => mail::proceed(state, mail, context),
        Command::Rcpt(rcpt) => rcpt::proceed(state, rcpt, context),
        Command::Data => data::proceed(state, context),
        Command::Bdat { octets, last } => bdat::proceed(state, octets, last, context),
        Command::Rset => rset::proceed(state),
        Command::Noop => simple::noop(state),
        Command::Vrfy => simple::vrfy(state),
        Command::Expn => simple::expn(state),
        Command::Help => simple::help(state),
        Command::Quit => simple::quit(state),
    }
}

/// SMTP and LMTP reject each other's greeting command (RFC 2033 4.1), so that a client notices a
/// wrong port at once.
pub(crate) fn of_another_role(verb: Verb, role: Role) -> Option<Reply> {
    match (verb, role) {
        (Verb::Ehlo | Verb::Helo, Role::Lmtp) => Some(Reply::lmtp_is_spoken()),
        (Verb::Lhlo, Role::Mx | Role::Submission) => Some(Reply::unknown_verb()),
        _ => None,
    }
}

/// The refusal that the table above requires now, if any.
fn check(state: &State, verb: Verb, context: &Context<'_>) -> Option<Reply> {
    let rules = rules(verb);
    if rules.after_refused_chunk == Allowed::No && matches!(state, State::Broken(_)) {
        return Some(Reply::chunk_was_refused());
    }
    let is_submission = context.options.role == Role::Submission;
    let needs_tls = context.options.starttls == StartTlsOffer::Required
        || (is_submission && context.options.auth == AuthOffer::UnderTls);
    if needs_tls && channel(context) == Channel::Clear && rules.before_tls == Allowed::No {
        return Some(Reply::tls_first());
    }
    let needs_login = is_submission && context.facts.user.is_none();
    (needs_login && rules.before_login == Allowed::No).then(Reply::login_first)
}

/// Continues after an answer.
pub(crate) fn answered(asked: OpenQuestion, answer: Answer, context: &mut Context<'_>) -> Turn {
    match (asked, answer) {
        (OpenQuestion::StartScram { hello, starting }, Answer::StartScram(answer)) => {
            auth::started(hello, starting, answer, context)
        }
        (OpenQuestion::LogIn(pending), Answer::LogIn(answer)) => {
            auth::judged(pending, answer, context)
        }
        (
            OpenQuestion::Sender {
                hello,
                terms,
                reverse_path,
            },
            Answer::Sender(answer),
        ) => mail::answered(hello, terms, &reverse_path, answer),
        (
            OpenQuestion::Recipient {
                transaction,
                recipient,
            },
            Answer::Recipient(answer),
        ) => rcpt::answered(transaction, &recipient, answer, context),
        (OpenQuestion::BeginText(transaction), Answer::Begin(answer)) => {
            data::answered(transaction, answer, context)
        }
        (
            OpenQuestion::BeginChunk {
                transaction,
                octets,
                last,
            },
            Answer::Begin(answer),
        ) => bdat::answered(transaction, octets, last, answer, context),
        (
            OpenQuestion::Commit {
                hello,
                replies: Replies::One,
            },
            Answer::Commit(answer),
        ) => data::committed(hello, answer, context),
        (
            OpenQuestion::Commit {
                hello,
                replies: Replies::ForEach(recipients),
            },
            Answer::CommitEach(answer),
        ) => data::committed_each(hello, recipients, answer, context),
        (OpenQuestion::Forget(then), Answer::Forgotten) => *then,
        _ => unexpected_answer(),
    }
}

/// The handler answered another question than the open one. That is a bug in the server, and no
/// reason to end the process.
pub(crate) fn unexpected_answer() -> Turn {
    Turn::new(
        State::Start,
        CommandOutcome::Close(Reply::internal_error(), CloseReason::Fault),
    )
}

/// The client uses HTTP or TLS: perhaps a browser or a proxy that is abused to send commands.
pub(crate) fn foreign() -> Turn {
    let close = CommandOutcome::Close(Reply::another_protocol(), CloseReason::Abuse);
    Turn::new(State::Start, close)
}

/// Tells the handler to discard the transaction before the outcome.
fn forget(then: State, outcome: CommandOutcome) -> Turn {
    let asked = OpenQuestion::Forget(Box::new(Turn::new(then, outcome)));
    Turn::new(State::Asked(asked), CommandOutcome::Ask(Question::Forget))
}

fn channel<'a>(context: &'a Context<'_>) -> Channel<'a> {
    match &context.facts.tls {
        Some(tls) => Channel::Tls(&tls.bindings),
        None => Channel::Clear,
    }
}
