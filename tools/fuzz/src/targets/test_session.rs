//! Runs a protocol session without sockets, and checks what must hold for all of them.

use cassmail_mail::{Moment, Random};
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess, Proof};
use cassmail_wire::{CloseReason, Peer, ProtocolSession, SessionId, Source, Step, TlsParameters};

/// Answers the questions of a session; the answers depend only on the questions and their order.
pub(super) trait World {
    type Session: ProtocolSession;

    fn answer(
        &mut self,
        question: <Self::Session as ProtocolSession>::Question,
    ) -> <Self::Session as ProtocolSession>::Answer;

    fn body(&mut self, piece: &[u8]);

    /// The questions so far.
    fn asked(&self) -> &[String];
}

/// A running session.
pub(super) struct TestSession<W: World> {
    pub(super) session: W::Session,
    pub(super) world: W,
    /// All output so far.
    pub(super) sent: Vec<u8>,
    /// The most bytes of output that have waited to be sent.
    pub(super) largest_output: usize,
    pub(super) rest: SessionState,
}

/// What the session waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SessionState {
    Peer(Moment),
    Handshake,
    Over(CloseReason),
}

impl SessionState {
    /// Without the deadline, which depends on when input was last received.
    fn kind(self) -> Self {
        match self {
            Self::Peer(_) => Self::Peer(Moment::default()),
            rest => rest,
        }
    }
}

/// Steps after one input, at most; a session that needs more hangs.
const MAX_STEPS: usize = 200_000;

/// Bytes of output before a flush, at most, including the reply that exceeds the session's limit.
const MAX_OUTPUT_SIZE: usize = 256 * 1024;

impl<W: World> TestSession<W> {
    pub(super) fn new(session: W::Session, world: W) -> Self {
        let mut test_session = Self {
            session,
            world,
            sent: Vec::new(),
            largest_output: 0,
            rest: SessionState::Peer(Moment::default()),
        };
        test_session.settle();
        test_session
    }

    /// Works like the driver: plaintext input after a request for TLS, or after the end, is
    /// discarded.
    pub(super) fn say(&mut self, bytes: &[u8]) {
        if matches!(self.rest, SessionState::Peer(_)) {
            self.session.receive(bytes);
            self.settle();
        }
    }

    pub(super) fn settle(&mut self) {
        let mut output = Vec::new();
        for _ in 0..MAX_STEPS {
            let step = self.session.next(&mut output);
            assert!(output.len() <= MAX_OUTPUT_SIZE, "output is bounded");
            self.largest_output = self.largest_output.max(output.len());
            match step {
                Step::Flush => self.sent.append(&mut output),
                Step::Ask(question) => {
                    let answer = self.world.answer(question);
                    self.session.answer(answer);
                }
                Step::Body(piece) => self.world.body(&piece),
                Step::Note(_) => {}
                Step::StartTls => return self.wait(SessionState::Handshake, output),
                Step::Idle { .. } if self.rest == SessionState::Handshake => {
                    return self.wait(SessionState::Handshake, output);
                }
                // The moment has passed already, so the session continues at once.
                Step::Idle { until: Some(until) } if until == Moment::default() => {
                    self.sent.append(&mut output);
                    self.session.tick(until);
                }
                Step::Idle { until } => {
                    let until = until.expect("no question is open");
                    return self.wait(SessionState::Peer(until), output);
                }
                Step::Close(reason) => return self.wait(SessionState::Over(reason), output),
            }
        }
        panic!("the session does not come to rest");
    }

    fn wait(&mut self, rest: SessionState, mut output: Vec<u8>) {
        self.rest = rest;
        self.sent.append(&mut output);
    }

    /// Ends the connection in a random way; the session must close.
    pub(super) fn end(&mut self, random: &mut Random) {
        match (random.below(3), self.rest) {
            (0, SessionState::Peer(deadline)) => self.session.tick(deadline),
            (1, SessionState::Peer(_)) => self.session.stop(),
            _ => {}
        }
        self.settle();
        if self.rest == SessionState::Handshake {
            self.session.tls_started(tls());
            self.rest = SessionState::Peer(Moment::default());
            self.settle();
        }
        self.session.peer_closed();
        self.settle();
        assert!(
            matches!(self.rest, SessionState::Over(_)),
            "it ends when the peer is gone"
        );
    }

    pub(super) fn is_over(&self) -> bool {
        !matches!(self.rest, SessionState::Peer(_))
    }

    /// The other session got the same input in other pieces: everything else must be the same.
    pub(super) fn check_same(&self, cut: &Self) {
        assert_eq!(
            shown(&cut.sent),
            shown(&self.sent),
            "replies depend on cuts"
        );
        assert_eq!(
            cut.world.asked(),
            self.world.asked(),
            "questions depend on cuts"
        );
        assert_eq!(cut.rest.kind(), self.rest.kind(), "the end depends on cuts");
    }
}

/// Bytes in a readable form, for messages of failures.
pub(super) fn shown(octets: &[u8]) -> String {
    octets.escape_ascii().to_string()
}

pub(super) fn tls() -> TlsParameters {
    cassmail_transcript::tls_parameters()
}

/// The answer to a correct login.
pub(super) fn login_success(attempt: &LoginAttempt) -> LoginSuccess {
    let is_scram = matches!(attempt.proof, Proof::Scram(_));
    LoginSuccess {
        server_signature: is_scram.then_some([7; 32]),
    }
}

/// Every login has a user name, except for one with a token, which contains it.
pub(super) fn check_attempt(attempt: &LoginAttempt) {
    let is_token = matches!(attempt.proof, Proof::Token(_));
    assert!(
        is_token || !attempt.user.is_empty(),
        "a login has a user name"
    );
    assert!(!attempt.user.contains('\0'));
}

/// The peer of the session.
pub(super) fn peer(tls: Option<TlsParameters>) -> Peer {
    Peer {
        session: SessionId(1),
        address: ([192, 0, 2, 1], 40_000).into(),
        source: Source::of([192, 0, 2, 1].into()),
        local: ([192, 0, 2, 2], 25).into(),
        tls,
        accepted_at: Moment::default(),
    }
}

/// The lines of the output, each with its CRLF.
pub(super) fn lines(output: &[u8]) -> impl Iterator<Item = &[u8]> {
    output.split_inclusive(|&byte| byte == b'\n')
}

/// Checks a line from the server: at most 512 bytes with its CRLF (RFC 5321 4.5.3.1.5, RFC 2449 4),
/// and no control character.
pub(super) fn check_line(line: &[u8]) -> &[u8] {
    assert!(line.len() <= 512, "{} octets: {}", line.len(), shown(line));
    let Some(text) = line.strip_suffix(b"\r\n") else {
        panic!("a line without an end: {}", shown(line));
    };
    assert!(!text.iter().any(u8::is_ascii_control), "{}", shown(line));
    assert!(std::str::from_utf8(text).is_ok(), "{}", shown(line));
    text
}
