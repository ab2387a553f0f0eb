//! IDLE: announces changes as they happen, until the client sends DONE (RFC 2177 3).

use std::time::Duration;

use cassmail_mail::Moment;

use super::messages::announce;
use crate::command::CommandError;
use crate::job::{Context, IdleEvent, Next, ask};
use crate::question::{Answer, Question, Refusal};
use crate::selected::Expunges;

/// Routers forget a connection that is silent for some minutes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_mins(2);

pub(super) fn idle(context: &mut Context<'_>) -> Next {
    context.output.line("+ idling");
    look(context.now.after(KEEPALIVE_INTERVAL), context)
}

/// Announces what has changed. If the store fails, the look after the next keepalive tries again.
fn look(keepalive_at: Moment, context: &Context<'_>) -> Next {
    if context.state.access.is_none() {
        return wait(keepalive_at);
    }

    ask!(
        Question::Refresh,
        |Answer::View(view), context| match view {
            Ok(view) => announce(&view, Expunges::Announced, context, move |_| wait(
                keepalive_at
            )),
            Err(Refusal::AccountGone) => Next::Revoked,
            Err(_) => wait(keepalive_at),
        }
    )
}

fn wait(keepalive_at: Moment) -> Next {
    let then = move |event, context: &mut Context<'_>| match event {
        IdleEvent::Line(Some(line)) if line.eq_ignore_ascii_case(b"DONE") => Next::ok("idle ended"),
        IdleEvent::Line(_) => Next::Invalid(CommandError::Expected("DONE")),
        IdleEvent::Wake if context.now < keepalive_at => look(keepalive_at, context),
        IdleEvent::Wake => {
            context.output.line("* OK still here");
            look(context.now.after(KEEPALIVE_INTERVAL), context)
        }
    };
    Next::Idle(keepalive_at, Box::new(then))
}
