//! Properties that no single transcript shows: memory limits, random input, and the final counts.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use cassmail_mail::{MessageId, Moment, Stored};
use cassmail_smtp::server::{
    Answer, Committed, FutureRelease, LoginRefusal, Options, Question, Recipient, Session,
};
use cassmail_smtp::{Class, Verb};
use cassmail_wire::sasl::LoginSuccess;
use cassmail_wire::{CloseReason, Peer, ProtocolSession, SessionId, Source, Step};
use proptest::prelude::*;

fn session(options: Options) -> Session {
    let address = SocketAddr::from(([192, 0, 2, 1], 25));
    let peer = Peer {
        session: SessionId(1),
        address,
        source: Source::of(address.ip()),
        local: address,
        tls: None,
        accepted_at: Moment::default(),
    };
    Session::new(Arc::new(options), &peer)
}

fn mx() -> Options {
    Options::mx("here.example".parse().unwrap())
}

/// A session in which every question gets a positive answer.
struct Dialogue {
    session: Session,
    output: Vec<u8>,
    body: Vec<u8>,
    pieces: usize,
    commits: usize,
    /// The most octets that the session wrote between two flushes.
    peak_output: usize,
    ended: Option<CloseReason>,
}

impl Dialogue {
    fn new(options: Options) -> Self {
        let mut dialogue = Self {
            session: session(options),
            output: Vec::new(),
            body: Vec::new(),
            pieces: 0,
            commits: 0,
            peak_output: 0,
            ended: None,
        };
        dialogue.settle();
        dialogue
    }

    fn say(&mut self, bytes: &[u8]) {
        if self.ended.is_none() {
            self.session.receive(bytes);
            self.settle();
        }
    }

    fn settle(&mut self) {
        let mut sent = Vec::new();
        loop {
            let step = self.session.next(&mut sent);
            self.peak_output = self.peak_output.max(sent.len());
            match step {
                Step::Flush => self.output.append(&mut sent),
                Step::Ask(question) => {
                    let answer = self.yes(&question);
                    self.session.answer(answer);
                }
                Step::Body(piece) => {
                    self.pieces += 1;
                    self.body.extend_from_slice(&piece);
                }
                Step::Note(_) => {}
                Step::StartTls | Step::Idle { .. } => break,
                Step::Close(reason) => {
                    self.ended = Some(reason);
                    break;
                }
            }
        }
        self.output.append(&mut sent);
    }

    fn yes(&mut self, question: &Question) -> Answer {
        match question {
            Question::StartScram(_) => Answer::StartScram(Err(LoginRefusal::TryLater)),
            Question::LogIn(_) => {
                let address = "bob@here.example".parse().unwrap();
                let login = cassmail_smtp::server::Login { address };
                Answer::LogIn(Ok((login, LoginSuccess::default())))
            }
            Question::Sender(_) => Answer::Sender(Ok(())),
            Question::Recipient(..) => Answer::Recipient(Ok(())),
            Question::Begin(_) => Answer::Begin(Ok(())),
            Question::Commit => {
                self.commits += 1;
                let id = MessageId::from_key([1; 16]);
                Answer::Commit(Ok(Stored::asserted_durable(id)))
            }
            Question::CommitEach => {
                self.commits += 1;
                let id = MessageId::from_key([1; 16]);
                Answer::CommitEach(Committed {
                    stored: Ok(Stored::asserted_durable(id)),
                    refused: BTreeMap::new(),
                })
            }
            Question::Forget => Answer::Forgotten,
        }
    }
}

const OPEN: &[u8] = b"EHLO c.example\r\nMAIL FROM:<a@c.example>\r\nRCPT TO:<bob@here.example>\r\n";

#[test]
fn a_mail_that_arrives_in_one_read_is_one_piece() {
    let mut dialogue = Dialogue::new(mx());
    dialogue.say(OPEN);
    dialogue.say(b"DATA\r\n");
    let text = b"0123456789 0123456789 0123456789 0123456789\r\n".repeat(230);
    dialogue.say(&[&text, &b".\r\n"[..]].concat());
    assert_eq!((dialogue.pieces, dialogue.commits), (1, 1));
    assert_eq!(dialogue.body, text);
}

#[test]
fn pieces_are_never_larger_than_64_kib() {
    for begin in [&b"DATA\r\n"[..], b"BDAT 1000000 LAST\r\n"] {
        let mut dialogue = Dialogue::new(mx());
        dialogue.say(&[OPEN, begin].concat());
        dialogue.say(&b"0123456789abcdef0123456789abcdef\r\n".repeat(29411));
        assert!(dialogue.pieces >= 15, "{} pieces", dialogue.pieces);
    }
}

#[test]
fn replies_to_many_pipelined_commands_are_sent_in_portions() {
    let mut options = mx();
    options.limits.junk_commands = u32::MAX;
    let mut dialogue = Dialogue::new(options);
    dialogue.say(&b"EHLO x\r\n".repeat(8000));
    assert!(dialogue.output.len() > 500_000);
    assert!(
        dialogue.peak_output < 32 * 1024,
        "{} octets at once",
        dialogue.peak_output
    );
}

#[test]
fn the_session_reports_its_commands_and_messages_at_the_end() {
    let mut dialogue = Dialogue::new(mx());
    dialogue.say(OPEN);
    dialogue.say(b"DATA\r\n.\r\nXYZZY\r\nQUIT\r\n");
    assert_eq!(dialogue.ended, Some(CloseReason::Quit));
    assert_eq!(dialogue.session.messages(), 1);
    assert_eq!(dialogue.session.helo().unwrap().to_string(), "c.example");
    assert!(dialogue.session.user().is_none());
    let reply_counts: Vec<_> = dialogue.session.reply_counts().iter().collect();
    assert_eq!(
        reply_counts,
        [
            (Verb::Ehlo, Class::Done, 1),
            (Verb::Mail, Class::Done, 1),
            (Verb::Rcpt, Class::Done, 1),
            (Verb::Data, Class::Done, 1),
            (Verb::Data, Class::Continue, 1),
            (Verb::Quit, Class::Done, 1),
            (Verb::Unknown, Class::Never, 1),
        ]
    );
}

#[test]
fn starttls_discards_name_and_login() {
    let mut options = mx();
    options.auth = cassmail_smtp::server::AuthOffer::Always;
    let mut dialogue = Dialogue::new(options);
    dialogue.say(b"EHLO c.example\r\nAUTH PLAIN AGJvYgBzZWNyZXQ=\r\n");
    assert!(dialogue.session.helo().is_some() && dialogue.session.user().is_some());
    dialogue.say(b"STARTTLS\r\nEHLO evil.example\r\n");
    assert!(dialogue.session.helo().is_none() && dialogue.session.user().is_none());
    dialogue.session.receive(b"EHLO evil.example\r\n");
    dialogue
        .session
        .tls_started(cassmail_transcript::tls_parameters());
    dialogue.settle();
    assert!(dialogue.session.helo().is_none() && dialogue.session.tls().is_some());
}

#[test]
fn no_deadline_runs_while_a_question_is_open() {
    let mut session = session(mx());
    let mut output = Vec::new();
    while !matches!(session.next(&mut output), Step::Idle { .. }) {}
    session.receive(OPEN);
    while !matches!(session.next(&mut output), Step::Ask(Question::Sender(_))) {}
    assert_eq!(session.next(&mut output), Step::Idle { until: None });
    session.tick(Moment::default().after(std::time::Duration::from_hours(1)));
    assert_eq!(session.next(&mut output), Step::Idle { until: None });
    session.answer(Answer::Sender(Ok(())));
    let step = session.next(&mut output);
    assert!(matches!(
        step,
        Step::Ask(Question::Recipient(Recipient::Mailbox(_), _))
    ));
}

/// RFC 4865.
#[test]
fn users_can_hold_messages_back_if_that_is_offered() {
    let mut options = Options::submission("here.example".parse().unwrap());
    options.auth = cassmail_smtp::server::AuthOffer::Always;
    let answer = |offer: Option<FutureRelease>, line: &str| {
        let mut dialogue = Dialogue::new(options.clone());
        if let Some(offer) = offer {
            dialogue.session.offer_future_release(offer);
        }
        dialogue.say(b"EHLO c.example\r\nAUTH PLAIN AGJvYgBzZWNyZXQ=\r\n");
        let before = dialogue.output.len();
        dialogue.say(format!("MAIL FROM:<bob@here.example> {line}\r\n").as_bytes());
        let output = String::from_utf8(dialogue.output).unwrap();
        let announced = output.contains("-FUTURERELEASE 172800 2026-12-26T09:00:00Z\r\n");
        (announced, output[before..before + 3].to_owned())
    };
    let offer = FutureRelease {
        max_interval: std::time::Duration::from_hours(48),
        latest: "2026-12-26T09:00:00Z".to_owned(),
    };
    for line in ["HOLDFOR=3600", "HOLDUNTIL=2026-12-25T09:00:00Z"] {
        let offered = answer(Some(offer.clone()), line);
        assert_eq!(offered, (true, "250".to_owned()), "{line}");
        assert_eq!(answer(None, line), (false, "555".to_owned()), "{line}");
    }
}

/// The lines of random sessions, so that these get beyond the first command.
fn word() -> impl Strategy<Value = Vec<u8>> {
    let words: &[&[u8]] = &[
        b"EHLO c.example\r\n",
        b"HELO c\r\n",
        b"MAIL FROM:<a@c.example>\r\n",
        b"MAIL FROM:<> SIZE=10 BODY=8BITMIME SMTPUTF8\r\n",
        b"RCPT TO:<bob@here.example>\r\n",
        b"DATA\r\n",
        b"BDAT 5\r\n",
        b"BDAT 0 LAST\r\n",
        b"BDAT 7 LAST\r\n",
        b"RSET\r\n",
        b"NOOP\r\n",
        b"AUTH PLAIN\r\n",
        b"AUTH LOGIN Ym9i\r\n",
        b"AGJvYgBzZWNyZXQ=\r\n",
        b"*\r\n",
        b".\r\n",
        b"..a\r\n",
        b"\r\n.\r\n",
        b"\n.\n",
        b"\r",
        b"\n",
        b"\0",
        b"text",
        b"\xff\xfe",
    ];
    prop::sample::select(words).prop_map(<[u8]>::to_vec)
}

fn transcript_of(pieces: &[&[u8]], options: &Options) -> (Vec<u8>, Vec<u8>, usize) {
    let mut dialogue = Dialogue::new(options.clone());
    for piece in pieces {
        dialogue.say(piece);
    }
    (dialogue.output, dialogue.body, dialogue.commits)
}

proptest! {
    #[test]
    fn any_dialogue_is_the_same_in_every_cut(
        words in prop::collection::vec(word(), 0..24),
        cuts in prop::collection::vec(any::<usize>(), 0..8),
        clear_logins in any::<bool>(),
    ) {
        let mut options = mx();
        options.limits.message_octets = 12;
        if clear_logins {
            options.auth = cassmail_smtp::server::AuthOffer::Always;
        }
        let input = words.concat();
        let whole = transcript_of(&[&input], &options);
        let mut cuts: Vec<usize> = cuts.iter().map(|cut| cut % (input.len() + 1)).collect();
        cuts.extend([0, input.len()]);
        cuts.sort_unstable();
        let pieces: Vec<&[u8]> = cuts.windows(2).map(|pair| &input[pair[0]..pair[1]]).collect();
        let (output, body, commits) = transcript_of(&pieces, &options);
        prop_assert_eq!(&whole.0, &output);
        prop_assert_eq!(whole.2, commits);
        // How much of a refused message reaches the handler may depend on the split; the committed
        // messages may not.
        if commits > 0 && !output.windows(4).any(|four| matches!(four, b"\n552" | b"\n550")) {
            prop_assert_eq!(whole.1, body);
        }
        for line in output.split(|&byte| byte == b'\n') {
            prop_assert!(line.len() <= 511);
            prop_assert!(line.is_empty() || line.ends_with(b"\r"));
        }
    }
}
