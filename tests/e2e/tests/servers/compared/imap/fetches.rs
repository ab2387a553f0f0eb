//! Fetches all that a message has from both servers, and checks that cassmail agrees with itself.

use std::collections::BTreeSet;

use cassmail_testbed::{FetchedItems, ImapClient, ImapValue, delivery};

use super::structure::{self, Part};
use super::{Difference, Sessions};

const ATTRIBUTES: [&str; 4] = ["ENVELOPE", "BODY", "BODYSTRUCTURE", "RFC822.SIZE"];

/// The sections of each message, also of an enclosed one.
const MESSAGE_SECTIONS: [&str; 5] = [
    "HEADER",
    "TEXT",
    "HEADER.FIELDS (FROM SUBJECT CONTENT-TYPE)",
    "HEADER.FIELDS (X-ABSENT)",
    "HEADER.FIELDS.NOT (TO DATE RECEIVED)",
];

/// Partial fetches: at the start, in the middle, over the end of most messages, and after it.
const PARTIALS: [&str; 7] = [
    "BODY.PEEK[]<0.1>",
    "BODY.PEEK[]<100.70000>",
    "BODY.PEEK[]<9000000.10>",
    "BODY.PEEK[TEXT]<3.20>",
    "BODY.PEEK[HEADER]<10.30>",
    "BODY.PEEK[1]<2.50>",
    "BODY.PEEK[HEADER.FIELDS (FROM TO)]<5.25>",
];

/// Items in one command: the names of all sections can exceed what Dovecot reads.
const MAX_ITEMS: usize = 100;

/// Characters of a value that the output shows.
const MAX_SHOWN_LENGTH: usize = 200;

pub(super) fn of_message(sessions: &mut Sessions, uid: usize, name: &str) -> Vec<Difference> {
    let attributes = ATTRIBUTES.map(str::to_owned);
    let mut ours = fetch(&mut sessions.ours, uid, &attributes);
    let mut theirs = fetch(&mut sessions.theirs, uid, &attributes);

    let [our_parts, their_parts] =
        [&ours, &theirs].map(|items| structure::parts(&items["BODYSTRUCTURE"]));
    let sections = section_items(our_parts.iter().chain(&their_parts));
    ours.extend(fetch(&mut sessions.ours, uid, &sections));
    theirs.extend(fetch(&mut sessions.theirs, uid, &sections));

    assert_consistent(name, &ours, &our_parts);
    assert!(ours.keys().eq(theirs.keys()), "{name}: other items");
    let pairs = ours.iter().zip(theirs.values());
    pairs
        .filter(|((_, our), their)| our != their)
        .flat_map(|((item, our), their)| differences(&format!("{name}/{item}"), our, their))
        .collect()
}

fn section_items<'a>(parts: impl Iterator<Item = &'a Part>) -> Vec<String> {
    let mut sections = BTreeSet::from(MESSAGE_SECTIONS.map(str::to_owned));
    sections.insert(String::new());
    for part in parts {
        let path = &part.path;
        sections.extend([path.clone(), format!("{path}.MIME")]);
        if part.is_message {
            sections.extend(MESSAGE_SECTIONS.map(|section| format!("{path}.{section}")));
        }
    }

    let items = sections.iter().map(|name| format!("BODY.PEEK[{name}]"));
    items.chain(PARTIALS.map(str::to_owned)).collect()
}

fn fetch(client: &mut ImapClient, uid: usize, items: &[String]) -> FetchedItems {
    let portions = items.chunks(MAX_ITEMS);
    let responses = portions.flat_map(|items| client.fetch(&uid.to_string(), &items.join(" ")));
    responses.flatten().collect()
}

/// Each size and each number of lines is that of its section, whatever Dovecot says.
fn assert_consistent(name: &str, items: &FetchedItems, parts: &[Part]) {
    let section = |name: &str| items[&format!("BODY[{name}]")].bytes();
    let is_split = |whole: &str, prefix: &str| {
        let halves = ["HEADER", "TEXT"].map(|half| section(&format!("{prefix}{half}")));
        section(whole) == halves.concat()
    };
    assert_eq!(items["RFC822.SIZE"].number(), section("").len(), "{name}");
    assert!(is_split("", ""), "{name}: header and text");

    for part in parts {
        let path = &part.path;
        let body = section(path);
        let lines = body.split(|&byte| byte == b'\n').count() - 1;
        assert_eq!(
            part.size.unwrap_or(body.len()),
            body.len(),
            "{name}: {path}"
        );
        assert_eq!(
            part.lines.unwrap_or(lines),
            lines,
            "{name}: lines of {path}"
        );
        assert!(
            !part.is_message || is_split(path, &format!("{path}.")),
            "{name}: header and text of {path}"
        );
    }
}

/// The innermost values that differ. The input of each has its position in the lists, from 1.
fn differences(input: &str, ours: &ImapValue, theirs: &ImapValue) -> Vec<Difference> {
    let details = match (ours, theirs) {
        _ if ours == theirs => return Vec::new(),
        (ImapValue::List(ours), ImapValue::List(theirs)) if ours.len() == theirs.len() => {
            let pairs = (1..).zip(ours.iter().zip(theirs));
            return pairs
                .flat_map(|(at, (our, their))| differences(&format!("{input}.{at}"), our, their))
                .collect();
        }
        (ImapValue::String(ours), ImapValue::String(theirs)) if ours.len() > MAX_SHOWN_LENGTH => {
            delivery::difference(theirs, ours)
        }
        _ => format!("{}, in Dovecot {}", shown(ours), shown(theirs)),
    };

    let input = input.replace(' ', "_");
    vec![Difference { input, details }]
}

fn shown(value: &ImapValue) -> String {
    format!("{value:?}")
        .chars()
        .take(MAX_SHOWN_LENGTH)
        .collect()
}
