//! The sessions to compare: the transcripts of `tests/transcripts`, and variants.

use std::path::Path;

use cassmail_testbed::{Conversation, Maildrop, Port, Server, Wire, stuffed};
use cassmail_transcript::{Transcript, transcripts_in};

use super::OtherServers;
use super::difference::{ComparisonResult, Difference};
use super::dovecot::Dovecot;
use super::exchange::{Input, each, label, replies};
use super::{reply, variants};

/// In bytes. Longer inputs are not sent: the limits for them have their own tests.
const MAX_INPUT_SIZE: usize = 256 * 1024;

/// The messages in bob's mailbox.
const MESSAGES: [&[u8]; 3] = [
    b"Subject: one\r\n\r\nfirst\r\n",
    b"Subject: two\r\n\r\n.dot\r\n..two\r\n.\r\nend\r\n",
    b"Subject: three\r\n\r\na\r\n\r\nc\r\n",
];

/// The sessions by SMTP and LMTP.
pub(super) fn of_mail(server: &Server, other_servers: &OtherServers) -> ComparisonResult {
    let mut inputs = written("smtp");
    inputs.extend(variants::of_mail());
    let differences = each(&inputs, |input| {
        let ours = replies(server.port(input.port), input);
        let theirs = replies(other_servers.port(input.port), input);
        let [ours, theirs] = [ours, theirs].map(|heard| reply::of_smtp(&heard));
        Difference::between(&input.name, &ours, &theirs)
    });
    ComparisonResult::of(differences)
}

/// The sessions by POP3, on the same three messages. Those that delete run alone.
pub(super) fn of_pop3(server: &Server, dovecot: &Dovecot) -> ComparisonResult {
    let mut inputs = written("pop3");
    inputs.extend(variants::of_pop3());
    let (deleting, reading): (Vec<_>, Vec<_>) = inputs.into_iter().partition(deletes);
    let compare = |input: &Input| {
        let ours = replies(server.port(input.port), input);
        let theirs = replies(dovecot.port(input.port), input);
        let [ours, theirs] = [ours, theirs].map(|heard| reply::of_pop3(&heard));
        Difference::between(&input.name, &ours, &theirs)
    };
    fill(server, dovecot);
    let mut differences = each(&reading, compare);
    for input in &deleting {
        fill(server, dovecot);
        differences.push(compare(input));
    }
    ComparisonResult::of(differences)
}

fn deletes(input: &Input) -> bool {
    let said = input.turns.concat().to_ascii_uppercase();
    said.windows(4).any(|window| window == b"DELE")
}

/// The transcripts of a folder whose settings are those of this comparison.
fn written(folder: &str) -> Vec<Input> {
    let folder = Path::new("../transcripts").join(folder);
    let transcripts = transcripts_in(&folder).expect("transcripts can be read");
    let inputs = transcripts.iter().filter_map(input);
    inputs
        .filter(|input| input.turns.iter().map(Vec::len).sum::<usize>() <= MAX_INPUT_SIZE)
        .collect()
}

/// Transcripts that set answers of the store or the clock, or start TLS, cannot be compared.
fn input(transcript: &Transcript) -> Option<Input> {
    let is_smtp = transcript.path().parent()?.ends_with("smtp");
    let settings = transcript.settings().iter().map(String::as_str);
    let settings: Vec<&str> = settings
        .filter(|name| !name.starts_with("pieces"))
        .collect();
    let port = match (is_smtp, settings.as_slice()) {
        (true, []) => Port::Mx,
        (true, ["submission"]) => Port::Submission,
        (true, ["submissions"]) => Port::Submissions,
        (true, ["lmtp"]) => Port::Lmtp,
        (false, ["login-in-clear"]) => Port::Pop3,
        (false, ["implicit-tls"]) => Port::Pop3s,
        _ => return None,
    };
    let name = transcript.path().file_stem()?.to_str()?;
    let is_usual = transcript.is_live() && !transcript.starts_tls();
    is_usual.then(|| Input {
        name: format!("{}/{name}", label(port)),
        port,
        turns: transcript.turns(),
    })
}

/// Delivers the three messages to both mailboxes, with the same trace fields.
fn fill(server: &Server, dovecot: &Dovecot) {
    if open(server).sizes().expect("lists").len() != MESSAGES.len() {
        open(server).empty().expect("removes");
        let mut sender = Conversation::open(server.port(Port::Mx)).expect("a greeting");
        for message in MESSAGES {
            let reply = sender.offer_to("bob@here.example", &stuffed(message));
            let reply = reply.expect("replies");
            assert!(reply.starts_with("250"), "{reply}");
        }
    }
    dovecot.fill("bob", &open(server).retrieve_all().expect("fetches"));
}

fn open(server: &Server) -> Maildrop {
    let wire = Wire::connect(server.port(Port::Pop3)).expect("a greeting");
    Maildrop::over(wire, "bob", "sesame").expect("logs in")
}
