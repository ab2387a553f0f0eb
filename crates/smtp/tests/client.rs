//! Properties that no transcript shows: replies in the middle of a text, slow output, and the
//! memory that a hostile server can use.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Moment, Needs, RecipientResult, ReversePath, SenderOptions};
use cassmail_smtp::client::{
    Answer, Limits, Options, Outcome, Permission, Question, Session, TlsUse, Transaction,
};
use cassmail_wire::{CloseReason, ProtocolSession, Step};

/// A session that sends one message, whose text consists of equal pieces.
struct Dialogue {
    session: Session,
    now: Moment,
    has_sent: bool,
    pieces: usize,
    output: Vec<u8>,
    results: Option<Vec<Outcome>>,
    end: Option<CloseReason>,
}

const PIECE: &[u8] = &[b'x'; 8192];

/// The output of a server up to the reply to DATA. Each part answers commands, so it cannot arrive
/// earlier.
const BEFORE_DATA: [&[u8]; 3] = [
    b"220 x\r\n",
    b"250-x\r\n250 PIPELINING\r\n",
    b"250 OK\r\n250 OK\r\n",
];

impl Dialogue {
    fn new(pieces: usize) -> Self {
        let session = Session::new(Options {
            hostname: "here.example".parse().unwrap(),
            tls: TlsUse::IfOffered,
            login: None,
            limits: Limits::default(),
        });
        let mut dialogue = Self {
            session,
            now: Moment::default(),
            has_sent: false,
            pieces,
            output: Vec::new(),
            results: None,
            end: None,
        };
        dialogue.reach(Moment::default());
        dialogue
    }

    /// A dialogue that has got as far as the reply to DATA.
    fn before_data(pieces: usize) -> Self {
        let mut dialogue = Self::new(pieces);
        for replies in BEFORE_DATA {
            dialogue.hear(replies);
        }
        dialogue
    }

    /// The server sends these bytes; returns the moment up to which the session waits for more.
    fn hear(&mut self, bytes: &[u8]) -> Option<Moment> {
        self.session.tick(self.now);
        self.session.receive(bytes);
        self.run()
    }

    /// The server reads slowly, and these are the last bytes of the output.
    fn break_off(&mut self, last: &[u8]) {
        self.session.sending_failed(last);
        self.run();
    }

    /// The server is silent until this moment; returns the moment up to which the session waits for
    /// more.
    fn reach(&mut self, now: Moment) -> Option<Moment> {
        self.now = now;
        self.session.tick(now);
        self.run()
    }

    fn run(&mut self) -> Option<Moment> {
        loop {
            match self.session.next(&mut self.output) {
                Step::Ask(question) => {
                    let answer = self.answer(question);
                    self.session.answer(answer);
                }
                Step::Idle { until } => return until,
                Step::Close(reason) => {
                    self.end = Some(reason);
                    return None;
                }
                Step::Flush | Step::Note(_) | Step::Body(_) | Step::StartTls => {}
            }
        }
    }

    fn answer(&mut self, question: Question) -> Answer {
        match question {
            Question::Next(_) if std::mem::replace(&mut self.has_sent, true) => Answer::Next(None),
            Question::Next(_) => Answer::Next(Some(Transaction {
                sender: ReversePath::Null,
                recipients: vec!["a@there.example".parse().unwrap()],
                size: 0,
                needs: Needs::default(),
                options: SenderOptions::default(),
            })),
            Question::Body => {
                let piece = self.pieces.checked_sub(1).map(|left| {
                    self.pieces = left;
                    Bytes::from_static(PIECE)
                });
                Answer::Body(Ok(piece))
            }
            Question::EndOfData => Answer::EndOfData(Permission::Granted),
            Question::Record(results) => {
                self.results = Some(results);
                Answer::Recorded
            }
        }
    }

    fn result(&self) -> &RecipientResult {
        let results = self.results.as_ref().expect("the transaction is over");
        assert_eq!(results.len(), 1);
        &results[0].result
    }

    fn has_sent_the_final_dot(&self) -> bool {
        self.output.ends_with(b"\r\n.\r\n")
    }
}

/// A server that sends more or fewer replies than there were commands.
#[test]
fn a_250_before_the_final_dot_does_not_count() {
    let mut dialogue = Dialogue::before_data(1);
    dialogue.hear(b"354 go ahead\r\n250 OK\r\n");
    assert!(!dialogue.has_sent_the_final_dot());
    assert!(matches!(dialogue.result(), RecipientResult::Deferred(_)));
    assert_eq!(dialogue.end, Some(CloseReason::Abuse));
}

#[test]
fn a_refusal_in_the_middle_of_a_long_text_ends_it() {
    let mut dialogue = Dialogue::before_data(1000);
    let now = Moment::default();
    assert_eq!(dialogue.hear(b"354 go ahead\r\n"), Some(now), "a pause");
    assert!(dialogue.output.len() < 80 * 1024);
    assert_eq!(dialogue.reach(now), Some(now), "another pause");
    assert!(dialogue.output.len() > 128 * 1024);
    // Half a reply stops the text, too.
    let waits = dialogue.hear(b"552 5.3.4 too");
    assert_eq!(waits, Some(now.after(Limits::default().text)));
    dialogue.hear(b" large\r\n");
    assert!(!dialogue.has_sent_the_final_dot());
    let RecipientResult::Rejected(reply) = dialogue.result() else {
        panic!("{:?}", dialogue.result());
    };
    assert_eq!(reply.to_string(), "552 5.3.4 too large");
    assert_eq!(dialogue.end, Some(CloseReason::Dropped));
}

/// Servers with a limit often close the connection while the client still sends.
#[test]
fn a_refusal_counts_when_the_text_could_not_be_sent() {
    // The final dot is in the output of the first message, and not yet in that of the second.
    for pieces in [1, 1000] {
        let mut dialogue = Dialogue::before_data(pieces);
        dialogue.hear(b"354 go ahead\r\n");
        dialogue.break_off(b"552 5.3.4 too large\r\n");
        assert!(matches!(dialogue.result(), RecipientResult::Rejected(_)));
        assert_eq!(dialogue.end, Some(CloseReason::Dropped));
    }
}

#[test]
fn a_message_whose_end_could_not_be_sent_is_never_taken_for_sent() {
    for last in [&b""[..], b"25", b"250 OK\r\n", b"421 busy\r\n"] {
        let mut dialogue = Dialogue::before_data(1);
        dialogue.hear(b"354 go ahead\r\n");
        assert!(
            dialogue.has_sent_the_final_dot(),
            "as far as the session knows"
        );
        dialogue.break_off(last);
        let result = dialogue.result();
        assert!(matches!(result, RecipientResult::Deferred(_)), "{result:?}");
    }
}

/// The session must not go on with a message without accepted recipients.
#[test]
fn a_permission_to_send_that_arrives_with_the_end_is_not_used() {
    let mut dialogue = Dialogue::before_data(1);
    dialogue.break_off(b"354 go ahead\r\n");
    assert_eq!(dialogue.pieces, 1, "the text was not asked for");
    assert!(matches!(dialogue.result(), RecipientResult::Deferred(_)));
}

/// RFC 5321 4.5.3.2.6.
#[test]
fn the_ten_minutes_begin_when_the_final_dot_was_sent() {
    let mut dialogue = Dialogue::before_data(1);
    let now = Moment::default();
    assert_eq!(dialogue.hear(b"354 go ahead\r\n"), Some(now));
    assert!(dialogue.has_sent_the_final_dot());
    // The server was slow to read.
    let sent = now.after(Duration::from_mins(20));
    let deadline = sent.after(Duration::from_mins(10));
    assert_eq!(dialogue.reach(sent), Some(deadline));
    dialogue.hear(b"250 OK\r\n");
    assert!(matches!(dialogue.result(), RecipientResult::Sent(_)));
    assert_eq!(dialogue.session.messages(), 1);
}

#[test]
fn an_interrupted_transaction_has_results() {
    assert_eq!(Dialogue::new(1).session.unrecorded(), None);
    let mut dialogue = Dialogue::before_data(1);
    let result = |dialogue: &Dialogue| dialogue.session.unrecorded().unwrap().remove(0).result;
    assert!(matches!(result(&dialogue), RecipientResult::Deferred(_)));
    dialogue.hear(b"354 go ahead\r\n");
    assert!(matches!(result(&dialogue), RecipientResult::Unanswered(_)));
    dialogue.hear(b"250 OK\r\n");
    assert_eq!(dialogue.session.unrecorded(), None);
}

#[test]
fn endless_replies_need_little_memory() {
    for endless in [
        vec![b'x'; 8192],
        [&b"250-"[..], &[0xff; 8192], b"\r\n"].concat(),
        b"250-\r\n".repeat(1000),
        b"\r\n".repeat(4096),
    ] {
        for mut dialogue in [Dialogue::new(1), Dialogue::before_data(1)] {
            for _ in 0..200 {
                dialogue.hear(&endless);
                let held = dialogue.session.buffered();
                assert!(held <= 128 * 1024, "{held} octets");
            }
        }
    }
}
