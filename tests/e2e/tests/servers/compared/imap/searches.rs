//! Runs searches with all keys on both servers (RFC 3501 6.4.4).

use std::collections::BTreeSet;

use cassmail_testbed::Message;

use super::{Difference, Sessions};

/// Searches without a text, separated by `|`.
const PLAIN_KEYS: &str = "ALL|ANSWERED|DELETED|DRAFT|FLAGGED|SEEN|NEW|OLD|RECENT|\
    UNANSWERED|UNDELETED|UNDRAFT|UNFLAGGED|UNSEEN|KEYWORD $forwarded|UNKEYWORD work|\
    KEYWORD unknown|LARGER 300|SMALLER 300|LARGER 4096|SMALLER 4096|2,9:4,*|UID 3:5,100:*|\
    BEFORE 1-Feb-2020|ON 1-Feb-2020|SINCE 2-Feb-2020|\
    SENTBEFORE 25-Mar-2007|SENTON 25-Mar-2007|SENTSINCE 25-Mar-2007|SENTSINCE 1-Jan-2024|\
    NOT SEEN|OR DRAFT (SEEN NOT DELETED)|NOT (OR FLAGGED LARGER 1000 1:40)";

/// Keys that take a text.
const TEXT_KEYS: [&str; 9] = [
    "FROM",
    "TO",
    "CC",
    "BCC",
    "SUBJECT",
    "HEADER Message-ID",
    "HEADER Content-Type",
    "BODY",
    "TEXT",
];

/// Texts that are searched in each message, since most messages have them only in encoded form.
const TEXTS: [&str; 9] = [
    "",
    "hello",
    "@example.org",
    "<bob@",
    "one two",
    "GR\u{dc}SSE",
    "gr\u{fc}\u{df}e",
    "e\u{301}",
    "\u{65e5}\u{672c}",
];

/// The number of words of a message that are searched in it.
const WORDS_PER_MESSAGE: usize = 12;

/// Bytes of the largest message in which texts are searched: a debug build searches slowly.
const MAX_SEARCHED_SIZE: usize = 100_000;

pub(super) fn in_all_messages(sessions: &mut Sessions, messages: &[Message]) -> Vec<Difference> {
    let mut differences = Vec::new();
    for keys in PLAIN_KEYS.split('|') {
        let [ours, theirs] = search(sessions, keys);
        for number in ours.symmetric_difference(&theirs) {
            let message = &messages[number - 1];
            differences.push(difference(message, keys, ours.contains(number)));
        }
    }
    differences
}

/// Searches texts in a copy of the message, alone in a folder: on Cassandra, each of these many
/// commands reads the newest rows of the selected folder. Leaves no folder selected.
pub(super) fn in_message(sessions: &mut Sessions, message: &Message) -> Vec<Difference> {
    if message.octets.len() > MAX_SEARCHED_SIZE {
        return Vec::new();
    }

    for client in [&mut sessions.ours, &mut sessions.theirs] {
        client.command("CREATE Searched");
        client.append_to("Searched", "()", &message.octets);
        client.command("SELECT Searched");
    }

    let mut differences = Vec::new();
    let content = String::from_utf8_lossy(&message.octets);
    for text in TEXTS.into_iter().chain(sample_words(&content)) {
        for key in TEXT_KEYS {
            let keys = format!("CHARSET UTF-8 {key} {{{}+}}\r\n{text}", text.len());
            let [ours, theirs] = search(sessions, &keys);
            if ours != theirs {
                let keys = format!("{key}={}", text.escape_default());
                differences.push(difference(message, &keys, !ours.is_empty()));
            }
        }
    }

    for client in [&mut sessions.ours, &mut sessions.theirs] {
        client.command("CLOSE");
        client.command("DELETE Searched");
    }
    differences
}

fn search(sessions: &mut Sessions, keys: &str) -> [BTreeSet<usize>; 2] {
    [&mut sessions.ours, &mut sessions.theirs]
        .map(|client| BTreeSet::from_iter(client.search(keys)))
}

/// Different words from all over a message.
fn sample_words(content: &str) -> impl Iterator<Item = &str> {
    let mut known = BTreeSet::new();
    let words: Vec<_> = content
        .split(|character: char| !character.is_alphanumeric())
        .filter(|word| (4..=20).contains(&word.len()) && known.insert(*word))
        .collect();

    let step = words.len().div_ceil(WORDS_PER_MESSAGE).max(1);
    words.into_iter().rev().step_by(step)
}

fn difference(message: &Message, keys: &str, is_found: bool) -> Difference {
    let (verb, details) = if is_found {
        ("finds", "only cassmail finds it")
    } else {
        ("misses", "only Dovecot finds it")
    };
    Difference {
        input: format!("{}/{verb}:{}", message.name, keys.replace(' ', "_")),
        details: details.to_owned(),
    }
}
