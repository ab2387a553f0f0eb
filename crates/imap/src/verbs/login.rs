//! STARTTLS, LOGIN and AUTHENTICATE (RFC 3501 6.2).

use cassmail_mail::Secret;
use cassmail_wire::sasl::{
    Channel, Conclusion, Exchange, LoginAttempt, LoginSuccess, Response, SaslStep, encode_challenge,
};
use cassmail_wire::{CloseReason, TlsOffer};

use crate::capability::capabilities;
use crate::command::CommandError;
use crate::job::{Context, Next, ask};
use crate::note::Note;
use crate::question::{Answer, LoginRefusal, Question};
use crate::response::Completion;

pub(super) fn start_tls(context: &Context<'_>) -> Next {
    match (context.channel, context.options.tls) {
        (Channel::Clear, TlsOffer::Offered) => Next::StartTls(Completion::ok("begin TLS now")),
        (Channel::Clear, TlsOffer::Absent) => Next::Done(Completion::bad("TLS is not offered")),
        (Channel::Tls(_), _) => Next::Done(Completion::bad("TLS is already on")),
    }
}

/// Counts as a refused login, so that a session cannot fill the log.
pub(super) fn refuse_in_clear(context: &mut Context<'_>) -> Next {
    context.state.notes.push(Note::LoginInClear);
    let text = "a login needs TLS; use STARTTLS or the port with TLS";
    count_refusal(Completion::no("PRIVACYREQUIRED", text), context)
}

/// RFC 3501 6.2.3.
pub(super) fn log_in(attempt: LoginAttempt, context: &mut Context<'_>) -> Next {
    // To a handler, an empty name means that a token names the user.
    if attempt.user.is_empty() {
        return refuse(LoginRefusal::Wrong, context);
    }
    verify(attempt, Conclusion::AtOnce)
}

pub(super) fn authenticate(
    name: &str,
    initial: Option<&Secret>,
    context: &mut Context<'_>,
) -> Next {
    let offer = &context.options.sasl;
    let Some(mechanism) = offer.find(name, context.channel) else {
        return Next::Done(Completion::no("CANNOT", "unsupported mechanism"));
    };

    let (exchange, challenge) = Exchange::begin(mechanism, offer, context.channel);
    match initial {
        Some(initial) => {
            let response = Response::initial(initial.expose().as_bytes());
            continue_exchange(exchange, response, context)
        }
        None => ask_client(&challenge, context, |response, context| {
            continue_exchange(exchange, response, context)
        }),
    }
}

/// Sends a challenge, and continues with the response.
fn ask_client(
    challenge: &[u8],
    context: &mut Context<'_>,
    then: impl FnOnce(Response, &mut Context<'_>) -> Next + Send + 'static,
) -> Next {
    let challenge = encode_challenge(challenge);
    context.output.line(format_args!("+ {challenge}"));

    Next::ReadLine(Box::new(|line, context| {
        let response = line.map_or(Response::Malformed, |line| Response::line(&line));
        then(response, context)
    }))
}

fn continue_exchange(exchange: Exchange, response: Response, context: &mut Context<'_>) -> Next {
    let step = match response {
        Response::Data(data) => exchange.respond(&data),
        Response::Cancelled => return cancelled(),
        Response::Malformed => SaslStep::Malformed,
    };

    match step {
        SaslStep::Challenge(exchange, challenge) => challenge_again(exchange, &challenge, context),
        SaslStep::Start(starting) => {
            let question = Question::StartScram(starting.user().to_owned());
            ask!(question, |Answer::StartScram(start), context| match start {
                Ok(start) => {
                    let (exchange, challenge) = starting.start(&start);
                    challenge_again(exchange, &challenge, context)
                }
                Err(refusal) => refuse(refusal, context),
            })
        }
        SaslStep::Verify(attempt, conclusion) => verify(attempt, conclusion),
        SaslStep::Refused(refusal) => {
            context.state.notes.push(Note::BadProof(refusal.reason));
            refuse(LoginRefusal::Wrong, context)
        }
        SaslStep::Malformed => Next::Invalid(CommandError::BadResponse),
    }
}

fn challenge_again(exchange: Exchange, challenge: &[u8], context: &mut Context<'_>) -> Next {
    ask_client(challenge, context, |response, context| {
        continue_exchange(exchange, response, context)
    })
}

fn verify(attempt: LoginAttempt, conclusion: Conclusion) -> Next {
    ask!(
        Question::LogIn(attempt),
        |Answer::LogIn(verdict), context| {
            match verdict {
                Ok(success) => conclude(&success, conclusion, context),
                Err(refusal) => conclude_refusal(refusal, conclusion, context),
            }
        }
    )
}

/// Sends the server's signature, if the mechanism has one. A client that finds it wrong cancels.
fn conclude(success: &LoginSuccess, conclusion: Conclusion, context: &mut Context<'_>) -> Next {
    let Some(signature) = conclusion.accepted(success) else {
        return admit();
    };

    ask_client(&signature, context, |response, _| match response {
        Response::Data(data) if data.is_empty() => admit(),
        Response::Cancelled => cancelled(),
        Response::Data(_) | Response::Malformed => Next::Invalid(CommandError::BadResponse),
    })
}

/// Says why a token was refused. Any response will do (RFC 7628 3.2.3).
fn conclude_refusal(
    refusal: LoginRefusal,
    conclusion: Conclusion,
    context: &mut Context<'_>,
) -> Next {
    let status = conclusion.refused(&context.options.sasl);
    match status.filter(|_| refusal == LoginRefusal::Wrong) {
        Some(status) => ask_client(&status, context, move |_, context| refuse(refusal, context)),
        None => refuse(refusal, context),
    }
}

fn admit() -> Next {
    ask!(Question::Admit, |Answer::Admitted(admitted), context| {
        if let Err(refusal) = admitted {
            return refuse(refusal, context);
        }
        context.state.is_logged_in = true;
        Next::Done(Completion::ok("logged in").with_code(capabilities(context)))
    })
}

fn cancelled() -> Next {
    Next::Done(Completion::bad("authentication cancelled"))
}

/// Only wrong credentials get the code on which clients ask their user for another password.
fn refuse(refusal: LoginRefusal, context: &mut Context<'_>) -> Next {
    let unavailable = |text| Completion::no("UNAVAILABLE", text);
    let completion = match refusal {
        LoginRefusal::Wrong => Completion::no("AUTHENTICATIONFAILED", "authentication failed"),
        LoginRefusal::TryLater => unavailable("the mailbox is not available, try again later"),
        LoginRefusal::TooMany => unavailable("too many failed logins, try again later"),
        LoginRefusal::TooManySessions => unavailable("too many sessions of this account"),
    };
    count_refusal(completion, context)
}

/// Ends the session after too many refusals. Internal errors count as well, since each attempt
/// costs the same.
fn count_refusal(completion: Completion, context: &mut Context<'_>) -> Next {
    let state = &mut *context.state;
    state.refused_logins = state.refused_logins.saturating_add(1);
    if state.refused_logins < context.options.limits.refused_logins {
        return Next::Done(completion);
    }

    state.notes.push(Note::TooManyLogins);
    context.output.line("* BYE too many refused logins");
    Next::Last(completion, CloseReason::Abuse)
}
