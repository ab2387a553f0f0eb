//! Drives a session as the driver does, and records what it sends.

use std::sync::Arc;

use cassmail_imap::{Options, Session};
use cassmail_mail::Moment;
use cassmail_wire::{ClearTextLogin, ProtocolSession, Step};

use crate::world::World;

/// What a session has done until it waited again.
#[derive(Default)]
pub(crate) struct Exchange {
    pub(crate) output: Vec<u8>,
    /// The most output that was collected before it was sent.
    pub(crate) largest_flush: usize,
    pub(crate) questions: usize,
}

impl Exchange {
    pub(crate) fn text(&self) -> String {
        String::from_utf8_lossy(&self.output).into_owned()
    }
}

/// A session that has greeted, and may log in without TLS.
pub(crate) fn connect(world: &mut World) -> Session {
    let options = Options {
        clear_text_login: ClearTextLogin::Allowed,
        ..Options::default()
    };
    let mut session = Session::in_clear(Arc::new(options), Moment::default());
    send(&mut session, world, b"");
    session
}

/// A session that has selected the INBOX.
pub(crate) fn select(world: &mut World) -> Session {
    let mut session = connect(world);
    send(
        &mut session,
        world,
        b"a LOGIN bob sesame\r\nb SELECT INBOX\r\n",
    );
    session
}

/// Sends bytes, and runs the session until it waits or closes. Whenever output is sent, the session
/// must not hold the view of its folder.
pub(crate) fn send(session: &mut Session, world: &mut World, bytes: &[u8]) -> Exchange {
    session.receive(bytes);

    let mut exchange = Exchange::default();
    let mut output = Vec::new();
    loop {
        let step = session.next(&mut output);
        match step {
            Step::Ask(question) => {
                exchange.questions += 1;
                session.answer(world.answer(question));
            }
            Step::Body(piece) => world.receive(&piece),
            Step::Note(_) => {}
            Step::Flush | Step::StartTls | Step::Idle { .. } | Step::Close(_) => {
                assert_eq!(
                    Arc::strong_count(&world.view),
                    1,
                    "the session holds a view"
                );
                exchange.largest_flush = exchange.largest_flush.max(output.len());
                exchange.output.append(&mut output);
                if !matches!(step, Step::Flush) {
                    return exchange;
                }
            }
        }
    }
}
