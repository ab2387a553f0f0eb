//! SMTP sessions: for any input, in any state, cut anywhere, every command has one reply and
//! nothing else is sent.

use cassmail_mail::Random;
use cassmail_smtp::Command;

use super::Target;
use super::smtp_world::{OPENINGS, SmtpWorld, begun, opened, options, setting};
use super::test_session::{TestSession, check_line, lines, shown};
use crate::corpus::transcripts;
use crate::pieces;

pub(super) const SESSION: Target = Target {
    name: "smtp-session",
    about: "SMTP sessions in every state, cut anywhere, every reply counted",
    run: session,
    seeds: sessions,
    words: &[
        b"EHLO c.example\r\n",
        b"HELO c\r\n",
        b"MAIL FROM:<a@c.example>",
        b"MAIL FROM:<>",
        b"RCPT TO:<bob@here.example>\r\n",
        b"RCPT TO:<Postmaster>\r\n",
        b"DATA\r\n",
        b"RSET\r\n",
        b"BDAT 5\r\n",
        b"BDAT 0 LAST\r\n",
        b"BDAT 7 LAST\r\n",
        b"NOOP\r\n",
        b"VRFY a\r\n",
        b"AUTH PLAIN ",
        b"AUTH LOGIN\r\n",
        b"AGJvYgBzZWNyZXQ=\r\n",
        b"STARTTLS\r\n",
        b"QUIT\r\n",
        b" SIZE=10",
        b" BODY=8BITMIME",
        b" SMTPUTF8",
        b" AUTH=<>",
        b" REQUIRETLS",
        b"=\r\n",
        b".\r\n",
        b"\r\n.\r\n",
        b"\n.\n",
        b"\r\n",
        b"\r",
        b"\n",
        b"\0",
        b"\xff\xfe",
        b"\x16\x03",
        b"GET / HTTP/1.1\r\n",
        b"LHLO c.example\r\n",
        b"*\r\n",
        b"@a,@b:",
        b"\"a b\"@c",
        b"\xc3\xbc",
    ],
};

pub(super) const LOGIN: Target = Target {
    name: "sasl",
    about: "AUTH exchanges in SMTP, every line a response",
    run: login,
    seeds: logins,
    words: &[
        b"AUTH PLAIN",
        b"AUTH LOGIN",
        b"AUTH SCRAM-SHA-256",
        b"AUTH SCRAM-SHA-256-PLUS",
        b"AUTH OAUTHBEARER",
        b"AUTH XOAUTH2",
        b"\n",
        b"*\n",
        b"=\n",
        b" ",
        b"AGJvYgBzZWNyZXQ=",
        b"Ym9i\n",
        b"c2VjcmV0\n",
        b"biwsbj1ib2Iscj1meWtvK2QybA==",
        b"cD10bHMtZXhwb3J0ZXIs",
        b"====",
        b"bixhPWJvYkBoZXJlLmV4YW1wbGUs",
        b"\xff",
        b"AA==",
    ],
};

/// Transcripts after every opening, with the settings that they were written for.
fn sessions() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (number, transcript) in transcripts("smtp").iter().enumerate() {
        let is = |word: &str| transcript.settings().iter().any(|setting| setting == word);
        let bits = [
            (is("submission") || is("submissions"), setting::SUBMISSION),
            (is("submissions"), setting::TLS),
            (is("auth=always"), setting::LOGINS),
            (is("no-tls"), setting::NO_STARTTLS),
        ];
        let settings = bits
            .iter()
            .filter(|(is_set, _)| *is_set)
            .map(|(_, bit)| bit)
            .sum();
        let opening = u8::try_from(number % OPENINGS.len()).unwrap_or_default();
        let input = transcript.input();
        seeds.push([&[settings, 0, 0], &input[..]].concat());
        seeds.push([&[settings | setting::LOGINS, opening, 1], &input[..]].concat());
    }
    for opening in 0..OPENINGS.len() {
        let opening = u8::try_from(opening).unwrap_or_default();
        for settings in [0, setting::LOGINS | setting::MOODY, setting::NARROW] {
            seeds.push([&[settings, opening, 7], &b"a\r\n.\r\nRSET\r\nQUIT\r\n"[..]].concat());
        }
    }
    seeds
}

fn logins() -> Vec<Vec<u8>> {
    let said: [&[u8]; 6] = [
        b"\0AUTH PLAIN\nAGJvYgBzZWNyZXQ=\nAUTH LOGIN\nYm9i\nc2VjcmV0\n",
        b"\0AUTH LOGIN Ym9i\nc2VjcmV0\nAUTH PLAIN =\nAUTH PLAIN\n*\n",
        b"\0AUTH SCRAM-SHA-256 biwsbj1ib2Iscj1meWtvK2QybA==\nYz1iaXdzLHI9eCxwPXk=\n",
        b"\0AUTH SCRAM-SHA-256-PLUS cD10bHMtZXhwb3J0ZXIsLG49Ym9iLHI9eA==\nKg==\n",
        b"\0AUTH OAUTHBEARER bixhPWJvYkBoZXJlLmV4YW1wbGUsAWF1dGg9QmVhcmVyIHgBAQ==\nAQ==\n",
        b"\0AUTH XOAUTH2 dXNlcj1ib2JAaGVyZS5leGFtcGxlAWF1dGg9QmVhcmVyIHgBAQ==\n\n",
    ];
    said.map(<[u8]>::to_vec).to_vec()
}

/// The input: settings, opening, dice, then what the client sends.
fn session(data: &[u8]) {
    let [settings, opening, random, input @ ..] = data else {
        return;
    };
    let opening = OPENINGS[usize::from(*opening) % OPENINGS.len()];
    let seed = u64::from(*random);
    goes_the_same_way(*settings, opening, seed, input);
}

/// The input: dice, then lines that are sent after EHLO under TLS.
fn login(data: &[u8]) {
    let Some((&random, input)) = data.split_first() else {
        return;
    };
    let lines: Vec<&[u8]> = input.split(|&byte| byte == b'\n').collect();
    let settings = setting::TLS | setting::LOGINS | setting::MOODY;
    goes_the_same_way(
        settings,
        OPENINGS[1],
        u64::from(random),
        &lines.join(&b"\r\n"[..]),
    );
}

fn goes_the_same_way(settings: u8, opening: &[u8], seed: u64, input: &[u8]) {
    // LMTP has another number of replies: see lmtp.rs.
    let settings = settings & !setting::LMTP;
    let mut whole = opened(settings, opening, seed);
    let mut cut = opened(settings, opening, seed);
    whole.say(input);
    let mut random = Random::new(seed ^ input.len() as u64);
    for piece in pieces::cut(&mut random, input) {
        cut.say(piece);
    }
    let single = ReplyCounter::said(settings, opening, seed, input);
    whole.check_same(&cut);
    whole.check_same(&single);
    check_replies(&whole.sent);
    let bound = 512 + 2048 * (1 + lines(&[opening, input].concat()).count());
    assert!(whole.sent.len() <= bound, "more is said than was asked for");
    for test_session in [&mut whole, &mut cut] {
        test_session.end(&mut random.clone());
        check_replies(&test_session.sent);
    }
}

/// Three digits, then a space, or a hyphen if another line with the same code follows.
pub(super) fn check_replies(output: &[u8]) -> usize {
    let mut replies = 0;
    let mut open: Option<[u8; 3]> = None;
    for line in lines(output) {
        let text = check_line(line);
        assert!(text.is_ascii(), "{}", shown(text));
        let Some((code, rest)) = text.split_first_chunk::<3>() else {
            panic!("no reply: {}", shown(text));
        };
        assert!(
            matches!(code, [b'2'..=b'5', b'0'..=b'9', b'0'..=b'9']),
            "{}",
            shown(text)
        );
        assert!(
            open.is_none_or(|open| open == *code),
            "another code: {}",
            shown(text)
        );
        match rest.first() {
            Some(b' ') => {
                replies += 1;
                open = None;
            }
            Some(b'-') => open = Some(*code),
            _ => panic!("no reply: {}", shown(text)),
        }
    }
    assert!(open.is_none(), "a reply that does not end");
    replies
}

/// A client that knows after every byte how many replies it must have received.
struct ReplyCounter {
    test_session: TestSession<SmtpWorld>,
    command_line: usize,
    expects: InputPart,
    /// Whether the next line is a response within AUTH.
    is_asked: bool,
}

/// The part of the input that a byte belongs to.
enum InputPart {
    /// A command or a response: its LF has one reply.
    Line(Vec<u8>),
    /// The text after DATA: its end has one reply.
    Text,
    /// A chunk with this many bytes left: its last byte has one reply.
    Chunk(u64),
}

impl ReplyCounter {
    fn said(settings: u8, opening: &[u8], seed: u64, input: &[u8]) -> TestSession<SmtpWorld> {
        let mut counted = Self {
            test_session: begun(settings),
            command_line: options(settings).limits.command_line,
            expects: InputPart::Line(Vec::new()),
            is_asked: false,
        };
        counted.hear(opening);
        counted.test_session.world.grow_moody(settings, seed);
        counted.hear(input);
        counted.test_session
    }

    fn hear(&mut self, input: &[u8]) {
        for &byte in input {
            if self.test_session.is_over() {
                return;
            }
            let before = self.test_session.sent.len();
            self.test_session.say(&[byte]);
            let said = self.test_session.sent[before..].to_vec();
            self.count(byte, &said);
        }
    }

    fn count(&mut self, byte: u8, said: &[u8]) {
        let replies = check_replies(said);
        let continued = said.starts_with(b"354");
        let expected = match &mut self.expects {
            InputPart::Line(line) => {
                line.push(byte);
                if byte != b'\n' {
                    0
                } else if let Some(octets) = self.chunk() {
                    self.expects = InputPart::Chunk(octets);
                    0
                } else {
                    self.expects = InputPart::Line(Vec::new());
                    1
                }
            }
            InputPart::Text => replies.min(1),
            InputPart::Chunk(remaining) => {
                *remaining -= 1;
                usize::from(*remaining == 0)
            }
        };
        // A session may send a last reply at any byte, for example to a web browser.
        let over = self.test_session.is_over() && replies <= 1;
        assert!(
            replies == expected || over,
            "{replies} replies to {byte:?}: {}",
            shown(said)
        );
        if replies > 0 {
            self.is_asked = said.starts_with(b"334");
        }
        match &self.expects {
            _ if continued => self.expects = InputPart::Text,
            InputPart::Text | InputPart::Chunk(0) if replies > 0 => {
                self.expects = InputPart::Line(Vec::new());
            }
            _ => {}
        }
    }

    /// The size of the chunk that follows the line that has just ended, if any.
    fn chunk(&self) -> Option<u64> {
        let InputPart::Line(line) = &self.expects else {
            return None;
        };
        let line = line.strip_suffix(b"\n").unwrap_or(line);
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        if self.is_asked || line.len() > self.command_line {
            return None;
        }
        match Command::parse(line) {
            (_, Ok(Command::Bdat { octets, .. })) if octets > 0 => Some(octets),
            _ => None,
        }
    }
}
