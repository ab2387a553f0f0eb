//! IMAP sessions: for any input, in any state, cut anywhere, each command has one tagged response,
//! buffers are bounded, and every response has a valid syntax, whatever the messages are.

use cassmail_mail::Random;
use cassmail_wire::{CloseReason, ProtocolSession as _};

use super::imap_responses::{Literal, Response, responses};
use super::imap_world::{ImapWorld, begun, options, setting};
use super::test_session::{SessionState, TestSession, lines, shown};
use super::{Target, mime};
use crate::corpus::{messages, transcripts};
use crate::pieces;

pub(super) const SESSION: Target = Target {
    name: "imap-session",
    about: "IMAP sessions in every state, cut anywhere, every response decoded",
    run,
    seeds,
    words: &[
        b"a LOGIN bob sesame\r\n",
        b"a LOGIN \"\" ",
        b"a AUTHENTICATE PLAIN",
        b"AGJvYgBzZXNhbWU=\r\n",
        b"a STARTTLS\r\n",
        b"a SELECT INBOX\r\n",
        b"a EXAMINE INBOX\r\n",
        b"a NOOP\r\n",
        b"a IDLE\r\n",
        b"DONE\r\n",
        b"a EXPUNGE\r\n",
        b"a CLOSE\r\n",
        b"a COPY 1:* INBOX\r\n",
        b"a MOVE 2 INBOX\r\n",
        b"a APPEND INBOX {3+}\r\nx\r\n\r\n",
        b"a STORE 1:* +FLAGS (\\Deleted k)\r\n",
        b"a FETCH 1:* FULL\r\n",
        b"UID ",
        b" BODY[2.1.MIME]",
        b" BODY.PEEK[HEADER.FIELDS (To)]",
        b"<3.9>",
        b".TEXT",
        b" NOT",
        b" OR",
        b" TEXT x",
        b"{0}\r\n",
        b"{3}\r\n",
        b"{3+}\r\n",
        b":*",
        b",",
        b"(",
        b")",
        b"]",
        b"\"",
        b"\\",
        b" ",
        b"\r\n",
        b"\n",
        b"\0",
        b"\xc3\xbc",
        b"\x16\x03\x01",
        b"GET / HTTP/1.1\r\n",
    ],
};

pub(super) const MESSAGES: Target = Target {
    name: "imap-messages",
    about: "what IMAP says of any message, every response decoded",
    run: fetch,
    seeds: || [messages(), FOLDER.map(<[u8]>::to_vec).to_vec()].concat(),
    words: mime::WORDS,
};

const SELECTED: &[u8] = b"o LOGIN bob sesame\r\no SELECT INBOX\r\n";

/// Commands before the input, so that it is tried in every state.
const OPENINGS: [&[u8]; 9] = [
    b"",
    SELECTED,
    b"o LOGIN bob sesame\r\n",
    b"o LOGIN bob sesame\r\no EXAMINE INBOX\r\n",
    b"o LOGIN bob sesame\r\no SELECT INBOX\r\no STORE 1,3 FLAGS (\\Deleted Work)\r\n",
    b"o LOGIN bob sesame\r\no SELECT INBOX\r\no FETCH 2 BODY[1]<0.2>\r\n",
    b"o LOGIN bob sesame\r\no SELECT INBOX\r\no IDLE\r\n",
    b"o LOGIN bob wrong\r\n",
    b"o AUTHENTICATE PLAIN\r\n",
];

/// The messages that the folder begins with.
const FOLDER: [&[u8]; 4] = [
    b"From: Ann <ann@a.example>\r\nTo: g: b@c;\r\nDate: 1 Feb 2020 10:00 +0000\r\n\r\nfirst\r\n",
    b"Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\none\r\n--b\r\n\
      Content-Type: message/rfc822\r\nContent-Disposition: inline; filename=\"a\\\"b\"\r\n\
      Content-Language: de, en\r\n\r\nSubject: two\r\n\r\ntext\r\n--b--\r\n",
    b"",
    b"Subject: \xc3\xbc\0 {3}\r\n\r\na OK no end",
];

/// Each of these asks something about every message.
const READING_COMMANDS: [&[u8]; 8] = [
    b"a FETCH 1:* (ENVELOPE BODY BODYSTRUCTURE INTERNALDATE RFC822.SIZE)\r\n",
    b"b UID FETCH 1:* (BODY[] BODY[HEADER] BODY[TEXT]<2.40> BODY[1] BODY[1.MIME])\r\n",
    b"c FETCH 1:* (BODY[2.HEADER] BODY[2.TEXT] BODY[1.1] BODY[2.1.MIME] BODY[1.2.1]<1.1>)\r\n",
    b"d FETCH 1:* (BODY[HEADER.FIELDS (To Subject)] BODY[2.HEADER.FIELDS.NOT (To)]<3.30>)\r\n",
    b"e UID SORT (REVERSE DATE SUBJECT FROM SIZE) UTF-8 UNSEEN\r\n",
    b"e UID SEARCH RETURN (MIN MAX COUNT ALL) UNDELETED\r\n",
    b"e LIST \"\" * RETURN (SUBSCRIBED STATUS (MESSAGES UNSEEN))\r\n",
    b"e SEARCH OR OR TEXT the FROM ann NOT SENTSINCE 1-Feb-2020\r\n",
];

/// The commands that [`READING_COMMANDS`] lacks.
const OTHER_COMMANDS: [&[u8]; 4] = [
    b"a STORE 1:2 +FLAGS (\\Deleted k)\r\nb COPY 1:* INBOX\r\nc UID MOVE 3 INBOX\r\n\
      d UID EXPUNGE 1\r\ne EXPUNGE\r\nf CHECK\r\ng CLOSE\r\n",
    b"a APPEND INBOX (k) \" 1-Feb-2020 10:00:00 +0100\" {6}\r\nTo: a\n\r\nb IDLE\r\nDONE\r\n\
      c FETCH * ALL\r\nd UNSELECT\r\ne LOGOUT\r\n",
    b"a LIST (SUBSCRIBED) \"\" (% {1+}\r\n*) RETURN (CHILDREN)\r\nb LSUB \"\" *\r\n\
      c NAMESPACE\r\nd STATUS INBOX (UNSEEN APPENDLIMIT)\r\ne CREATE x\r\nf RENAME INBOX x\r\n",
    b"a ID (\"name\" NIL)\r\nb GETQUOTAROOT INBOX\r\nc GETQUOTA \"\"\r\n\
      d SETQUOTA \"\" (STORAGE 1)\r\ne CAPABILITY\r\n",
];

/// Transcripts from their beginning, and the commands above after every opening.
fn seeds() -> Vec<Vec<u8>> {
    use setting::{BETWEEN_PORTIONS, IN_CLEAR, MOODY, NARROW, SHARED, SMALL_PIECES, TLS};

    let mut seeds = Vec::new();
    for transcript in transcripts("imap") {
        let input = transcript.input();
        seeds.push([&[IN_CLEAR, 0, 0], &input[..]].concat());
        seeds.push([&[TLS | NARROW | SMALL_PIECES | SHARED, 1, 1], &input[..]].concat());
    }
    for (opening, _) in (0..).zip(OPENINGS) {
        for commands in READING_COMMANDS.iter().chain(&OTHER_COMMANDS) {
            for settings in [
                IN_CLEAR | MOODY | SHARED,
                TLS | NARROW | SMALL_PIECES,
                TLS | NARROW | SHARED | BETWEEN_PORTIONS,
            ] {
                seeds.push([&[settings, opening, 7], *commands].concat());
            }
        }
    }
    seeds
}

/// The input: settings, opening, dice, then what the client sends.
fn run(data: &[u8]) {
    let &[settings, opening, seed, ref input @ ..] = data else {
        return;
    };
    let opening = OPENINGS[usize::from(opening) % OPENINGS.len()];
    let begin = || {
        let mut test_session = begun(settings, &FOLDER);
        test_session.say(opening);
        test_session.world.grow_moody(seed.into());
        test_session
    };

    let mut whole = begin();
    whole.say(input);

    let mut cut = begin();
    let mut random = Random::new(u64::from(seed) ^ input.len() as u64);
    for piece in pieces::cut(&mut random, input) {
        cut.say(piece);
    }

    let mut client = Client::new(settings);
    client.say(opening);
    client.test_session.world.grow_moody(seed.into());
    client.say(input);

    if settings & setting::BETWEEN_PORTIONS == 0 {
        whole.check_same(&cut);
        whole.check_same(&client.test_session);
    }

    whole.session.changed();
    whole.settle();
    whole.end(&mut random);
    check_output(&whole, settings);
}

/// The input is the only message of the folder.
fn fetch(message: &[u8]) {
    let answers = |settings| {
        let mut test_session = begun(settings, &[message]);
        test_session.say(SELECTED);
        test_session.say(&READING_COMMANDS.concat());
        test_session
    };

    let whole = answers(setting::TLS);
    check_output(&whole, setting::TLS);
    let cut = answers(setting::TLS | setting::SMALL_PIECES);
    assert!(cut.sent == whole.sent, "responses depend on cuts");

    let (responses, _) = responses(&whole.sent);
    let is_ok = |response: &&Response<'_>| {
        response.completed_tag().is_some() && response.bytes[1..].starts_with(b" OK ")
    };
    let commands = lines(SELECTED).count() + READING_COMMANDS.len();
    assert_eq!(responses.iter().filter(is_ok).count(), commands);
}

/// Checks all that a session has sent.
fn check_output(test_session: &TestSession<ImapWorld>, settings: u8) {
    /// Maximum number of responses that one step writes: those of SELECT.
    const MAX_RESPONSES_OF_STEP: usize = 8;

    let (responses, unfinished) = responses(&test_session.sent);
    for response in &responses {
        response.check_syntax();
    }

    // Only a read that fails may end a session in the middle of a response.
    let has_failed = test_session.rest == SessionState::Over(CloseReason::Fault);
    let bye = b"* BYE [UNAVAILABLE] internal error, try again later\r\n";
    let has_said_bye = unfinished.is_empty() && test_session.sent.ends_with(bye);
    assert!(!has_failed || has_said_bye || test_session.world.has_refused_read);
    assert!(has_failed || unfinished.is_empty(), "{}", shown(unfinished));

    let sizes = responses.iter().map(|response| response.bytes.len());
    let largest = sizes.fold(unfinished.len(), usize::max);
    let max_size = options(settings).limits.output + MAX_RESPONSES_OF_STEP * largest;
    assert!(test_session.largest_output <= max_size, "output is bounded");
}

/// Sends its input byte by byte, and follows by the RFCs where each command ends.
struct Client {
    test_session: TestSession<ImapWorld>,
    /// Maximum number of bytes of input that the session may hold.
    max_buffered: usize,
    /// The first word of the command that has not ended; none between commands.
    tag: Option<Vec<u8>>,
    /// Whether that command has had its tagged response, since it was refused before its end.
    is_completed: bool,
}

impl Client {
    fn new(settings: u8) -> Self {
        Self {
            test_session: begun(settings, &FOLDER),
            // The arguments of a command, and a buffer that grows by doubling.
            max_buffered: 3 * options(settings).limits.command,
            tag: None,
            is_completed: false,
        }
    }

    fn say(&mut self, mut input: &[u8]) {
        while let Some(line) = lines(input).next()
            && !self.test_session.is_over()
        {
            let first_word = line.split(|byte| b" \r\n".contains(byte)).next();
            let first_word = first_word.unwrap_or_default();
            self.tag.get_or_insert_with(|| first_word.to_vec());

            let is_invited = self.send(line);
            input = &input[line.len()..];

            // RFC 3501 7.5, RFC 7888 3.
            let literal = Literal::announced_by(line);
            match literal.filter(|literal| is_invited || !literal.is_synchronizing) {
                Some(literal) => {
                    let (data, rest) = input.split_at(literal.size.min(input.len()));
                    assert!(!self.send(data), "a continuation within a literal");
                    input = rest;
                }
                None if is_invited || !line.ends_with(b"\n") => {}
                None => self.end_command(),
            }
        }
    }

    /// Sends a part of the command, and returns whether the session asks for more.
    fn send(&mut self, part: &[u8]) -> bool {
        let before = self.test_session.sent.len();
        for &byte in part {
            self.test_session.say(&[byte]);
            let buffered = self.test_session.session.buffered();
            assert!(buffered <= self.max_buffered, "input is bounded");
        }

        let (responses, _) = responses(&self.test_session.sent[before..]);
        for tag in responses.iter().filter_map(Response::completed_tag) {
            let own = self.tag.as_deref().unwrap_or_default();
            assert_eq!(shown(tag), shown(if is_tag(own) { own } else { b"*" }));
            assert!(!self.is_completed, "a second tagged response");
            self.is_completed = true;
        }
        responses.iter().any(Response::is_continuation)
    }

    fn end_command(&mut self) {
        let is_over = self.test_session.is_over();
        assert!(self.is_completed || is_over, "no tagged response");
        self.tag = None;
        self.is_completed = false;
    }
}

/// RFC 3501 9, with the session's limit of 255 bytes.
fn is_tag(word: &[u8]) -> bool {
    let is_tag_char = |byte: &u8| byte.is_ascii_graphic() && !b"(){%*\"\\+".contains(byte);
    (1..=255).contains(&word.len()) && word.iter().all(is_tag_char)
}
