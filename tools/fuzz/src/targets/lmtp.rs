//! LMTP sessions: in every state, with input cut anywhere, there is a reply for each recipient.

use cassmail_mail::Random;

use super::Target;
use super::smtp::check_replies;
use super::smtp_world::{opened, setting};
use crate::corpus::transcripts;
use crate::pieces::cut;

pub(super) const TARGET: Target = Target {
    name: "lmtp-session",
    about: "LMTP sessions in every state, cut anywhere",
    run,
    seeds,
    words: &[
        b"LHLO c.example\r\n",
        b"EHLO c.example\r\n",
        b"MAIL FROM:<a@c.example>\r\n",
        b"MAIL FROM:<> REQUIRETLS\r\n",
        b"RCPT TO:<bob@here.example>\r\n",
        b"RCPT TO:<carol@here.example>\r\n",
        b"DATA\r\n",
        b"BDAT 5\r\n",
        b"BDAT 0 LAST\r\n",
        b"RSET\r\n",
        b"STARTTLS\r\n",
        b"AUTH PLAIN AGJvYgBzZWNyZXQ=\r\n",
        b"QUIT\r\n",
        b".\r\n",
        b"\r\n.\r\n",
        b"\n.\n",
        b"\r",
        b"\0",
        b"\xff",
    ],
};

/// Commands before the input, so that it is tried in every state.
const OPENINGS: [&[u8]; 7] = [
    b"",
    b"LHLO c.example\r\n",
    b"LHLO c\r\nMAIL FROM:<a@c.example>\r\n",
    b"LHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<bob@here.example>\r\nRCPT TO:<carol@here.example>\r\n",
    b"LHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<a@x.test>\r\nRCPT TO:<b@x.test>\r\nDATA\r\nSubject: x\r\n",
    b"LHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<a@x.test>\r\nRCPT TO:<b@x.test>\r\nBDAT 20\r\n01234",
    b"LHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<a@x.test>\r\nBDAT 9 LAST\r\n0123",
];

/// LMTP transcripts after every opening.
fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for transcript in transcripts("smtp") {
        if !transcript
            .settings()
            .iter()
            .any(|setting| setting == "lmtp")
        {
            continue;
        }
        for (opening, _) in (0..).zip(OPENINGS) {
            let settings = setting::LMTP | [0, setting::MOODY][usize::from(opening % 2)];
            seeds.push([&[settings, opening, 1], &transcript.input()[..]].concat());
        }
    }
    seeds
}

/// The input: settings, opening, dice, then what the client sends.
fn run(data: &[u8]) {
    let [settings, opening, random, input @ ..] = data else {
        return;
    };
    let settings = settings | setting::LMTP;
    let opening = OPENINGS[usize::from(*opening) % OPENINGS.len()];
    let seed = u64::from(*random);
    let mut random = Random::new(seed ^ input.len() as u64);
    let single: Vec<&[u8]> = input.chunks(1).collect();
    let cuts = [vec![input], single, cut(&mut random, input)];
    let [whole, single, cut] = cuts.map(|pieces| {
        let mut test_session = opened(settings, opening, seed);
        for piece in pieces {
            test_session.say(piece);
        }
        test_session
    });
    whole.check_same(&single);
    whole.check_same(&cut);
    for mut test_session in [whole, single, cut] {
        check_replies(&test_session.sent);
        test_session.end(&mut random.clone());
        check_replies(&test_session.sent);
        let is_for_all =
            |asked: &String| asked.starts_with("Commit") && !asked.starts_with("CommitEach");
        assert!(
            !test_session.world.asked.iter().any(is_for_all),
            "each recipient is asked for"
        );
    }
}
