//! `AUTH`, RFC 4954 4: `"AUTH" SP mechanism [SP initial-response]`.
//!
//! Once per session (RFC 4422 3.8), not inside a transaction, and only where it was offered. The
//! handler verifies the login; an unknown name and a wrong password get the same reply (RFC 4422
//! 3.6).

use cassmail_wire::CloseReason;
use cassmail_wire::sasl::scram::{ScramStart, Starting};
use cassmail_wire::sasl::{
    Exchange, LoginSuccess, Mechanism, Response, SaslRefusal, SaslStep, encode_challenge,
};

use super::super::limits::AuthOffer;
use super::super::note::legible;
use super::super::question::{Login, LoginRefusal, Question};
use super::super::state::{
    CommandOutcome, Context, Hello, HelloKind, LoginExchange, LoginStage, OpenQuestion,
    PendingLogin, State, Turn,
};
use super::channel;
use crate::extension::offers_auth;
use crate::reply::Reply;

pub(super) fn proceed(
    state: State,
    mechanism: &str,
    initial: Option<&str>,
    context: &mut Context<'_>,
) -> Turn {
    if let Some(reply) = check(&state, context) {
        return Turn::new(state, reply.into());
    }
    let mechanism = context.options.sasl.find(mechanism, channel(context));
    match (state, mechanism) {
        (State::Ready(hello), Some(mechanism)) => begin(hello, mechanism, initial, context),
        (state, _) => Turn::new(state, Reply::unknown_mechanism().into()),
    }
}

fn check(state: &State, context: &Context<'_>) -> Option<Reply> {
    if context.options.auth == AuthOffer::Never {
        return Some(Reply::login_not_offered(&context.options.submission_ports));
    }
    match state.hello() {
        Some(hello) if hello.kind == HelloKind::Extended => {}
        Some(_) => return Some(Reply::say_ehlo()),
        None => return Some(Reply::say_hello_first(context.options.role)),
    }
    if state.has_transaction() {
        return Some(Reply::transaction_open());
    }
    if context.facts.user.is_some() {
        return Some(Reply::already_logged_in());
    }
    (!offers_auth(context.options, channel(context))).then(Reply::login_needs_tls)
}

fn begin(
    hello: Hello,
    mechanism: Mechanism,
    initial: Option<&str>,
    context: &mut Context<'_>,
) -> Turn {
    let offer = &context.options.sasl;
    let (exchange, challenge) = Exchange::begin(mechanism, offer, channel(context));
    match initial {
        None => go_on(hello, SaslStep::Challenge(exchange, challenge), context),
        Some(initial) => {
            let response = Response::initial(initial.as_bytes());
            take(hello, exchange, response, context)
        }
    }
}

/// Reads the response to a challenge.
pub(crate) fn respond(login: LoginExchange, line: &[u8], context: &mut Context<'_>) -> Turn {
    let LoginExchange { hello, stage } = login;
    let response = Response::line(line);
    match stage {
        LoginStage::Exchange(exchange) => take(hello, exchange, response, context),
        LoginStage::Concluded { user, verdict } => {
            let outcome = conclude(&user, verdict, &response, context);
            Turn::new(State::Ready(hello), outcome)
        }
    }
}

/// A response was over the length limit; the exchange ends.
pub(crate) fn line_too_long(login: LoginExchange) -> Turn {
    Turn::new(
        State::Ready(login.hello),
        Reply::auth_line_too_long().into(),
    )
}

fn take(hello: Hello, exchange: Exchange, response: Response, context: &mut Context<'_>) -> Turn {
    match response {
        Response::Data(data) => go_on(hello, exchange.respond(&data), context),
        Response::Cancelled => Turn::new(State::Ready(hello), Reply::login_cancelled().into()),
        Response::Malformed => Turn::new(State::Ready(hello), Reply::bad_response().into()),
    }
}

fn go_on(hello: Hello, step: SaslStep, context: &mut Context<'_>) -> Turn {
    match step {
        SaslStep::Challenge(exchange, challenge) => {
            challenged(hello, LoginStage::Exchange(exchange), &challenge)
        }
        SaslStep::Start(starting) => {
            let question = Question::StartScram(starting.user().to_owned());
            let asked = OpenQuestion::StartScram { hello, starting };
            Turn::new(State::Asked(asked), CommandOutcome::Ask(question))
        }
        SaslStep::Verify(attempt, conclusion) => {
            let pending = PendingLogin {
                hello,
                user: attempt.user.clone(),
                conclusion,
            };
            let asked = State::Asked(OpenQuestion::LogIn(pending));
            Turn::new(asked, CommandOutcome::Ask(Question::LogIn(attempt)))
        }
        SaslStep::Refused(SaslRefusal { user, reason }) => {
            let about = format!("{}: {reason}", legible(user.as_bytes()));
            let outcome = count(Reply::wrong_credentials(), about, context);
            Turn::new(State::Ready(hello), outcome)
        }
        SaslStep::Malformed => Turn::new(State::Ready(hello), Reply::bad_response().into()),
    }
}

fn challenged(hello: Hello, stage: LoginStage, challenge: &[u8]) -> Turn {
    let reply = Reply::challenge(encode_challenge(challenge));
    let login = LoginExchange { hello, stage };
    Turn::new(State::Login(login), reply.into())
}

/// Continues a SCRAM exchange with the parameters from the handler.
pub(super) fn started(
    hello: Hello,
    starting: Starting,
    answer: Result<ScramStart, LoginRefusal>,
    context: &mut Context<'_>,
) -> Turn {
    match answer {
        Ok(start) => {
            let (exchange, challenge) = starting.start(&start);
            challenged(hello, LoginStage::Exchange(exchange), &challenge)
        }
        Err(refusal) => {
            let outcome = refused(starting.user(), refusal, context);
            Turn::new(State::Ready(hello), outcome)
        }
    }
}

/// Handles the result of a login. If the mechanism has a last challenge, it is sent first.
pub(super) fn judged(
    pending: PendingLogin,
    answer: Result<(Login, LoginSuccess), LoginRefusal>,
    context: &mut Context<'_>,
) -> Turn {
    let PendingLogin {
        hello,
        user,
        conclusion,
    } = pending;
    let (verdict, last) = match answer {
        Ok((login, success)) => (Ok(login), conclusion.accepted(&success)),
        Err(LoginRefusal::Wrong) => {
            let last = conclusion.refused(&context.options.sasl);
            (Err(LoginRefusal::Wrong), last)
        }
        Err(refusal) => (Err(refusal), None),
    };
    match last {
        Some(last) => challenged(hello, LoginStage::Concluded { user, verdict }, &last),
        None => {
            let outcome = settle(&user, verdict, context);
            Turn::new(State::Ready(hello), outcome)
        }
    }
}

/// Ends an exchange after its last challenge. After a refusal, any response will do (RFC 7628
/// 3.2.3). A client that found the server's signature wrong cancels, and is not logged in.
fn conclude(
    user: &str,
    verdict: Result<Login, LoginRefusal>,
    response: &Response,
    context: &mut Context<'_>,
) -> CommandOutcome {
    match (&verdict, response) {
        (Err(_), _) => settle(user, verdict, context),
        (Ok(_), Response::Data(data)) if data.is_empty() => settle(user, verdict, context),
        (Ok(_), Response::Cancelled) => Reply::login_cancelled().into(),
        (Ok(_), Response::Data(_) | Response::Malformed) => Reply::bad_response().into(),
    }
}

fn settle(
    user: &str,
    verdict: Result<Login, LoginRefusal>,
    context: &mut Context<'_>,
) -> CommandOutcome {
    match verdict {
        Ok(login) => {
            context.facts.user = Some(login);
            Reply::logged_in().into()
        }
        Err(refusal) => refused(user, refusal, context),
    }
}

/// After too many failures, the client has to connect again, where it can be counted and delayed.
/// Internal errors count as well, since each attempt costs the same.
fn refused(user: &str, refusal: LoginRefusal, context: &mut Context<'_>) -> CommandOutcome {
    let reply = match refusal {
        LoginRefusal::Wrong => Reply::wrong_credentials(),
        LoginRefusal::TryLater => Reply::login_later(),
        LoginRefusal::TooMany => Reply::too_many_logins(),
        LoginRefusal::TooManySessions => Reply::too_many_sessions(),
    };
    count(reply, legible(user.as_bytes()), context)
}

fn count(reply: Reply, about: String, context: &mut Context<'_>) -> CommandOutcome {
    let refused = &mut context.facts.refused_logins;
    *refused = refused.saturating_add(1);
    if *refused >= context.options.limits.refused_logins {
        CommandOutcome::RefuseAndClose(reply, about, CloseReason::Abuse)
    } else {
        CommandOutcome::refuse(reply, &about)
    }
}
