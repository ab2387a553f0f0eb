//! mutt, which resends messages ("bounce"), since it changes everything that it composes. One
//! process sends all of them, controlled by keys in its own terminal.

use cassmail_testbed::{Message, delivery};

use super::Sender;
use crate::endpoint::{ClientRun, with_lf};

/// mutt adds `Resent-` fields in front (RFC 5322 3.6.6). It ends a header at the first line that is
/// no field, and writes an empty line there. It removes `From ` lines and the fields of mail
/// readers.
pub(super) struct Mutt;

impl Sender for Mutt {
    const PROGRAM: &'static str = "mutt";
    const CHANGED: &'static [&'static str] = &[
        "body-absent",
        "content-length-wrong",
        "dot-first-octet",
        "first-line-is-a-continuation",
        "header-folded-long-body-absent",
        "header-line-without-colon",
        "header-space-before-colon",
        "http-request-first",
        "mbox-from-line-first",
        "mbox-quoted-from-line-first",
        "not-a-header-at-all",
        "one-octet-line",
        "status-fields-of-readers",
    ];

    fn send(client: &ClientRun<'_>, messages: &[Message]) {
        client.write("mailbox", &mailbox(messages));
        let to = client.endpoint.address();
        let keys = format!("<tag-pattern>~A<enter><tag-prefix><bounce-message>{to}<enter><exit>");
        client.mutt_sending(&format!("set bounce_delivered = yes\npush \"{keys}\"\n"));
    }

    fn sent(message: &[u8]) -> Vec<u8> {
        let lines: Vec<&[u8]> = message.split_inclusive(|octet| *octet == b'\n').collect();
        let header = header_lines(&lines);
        let mut all = kept(&lines[..header]).concat();
        all.extend_from_slice(b"\r\n");
        let body = lines[header..].strip_prefix(&[b"\r\n".as_slice()]);
        all.extend(body.unwrap_or(&lines[header..]).concat());
        all
    }

    fn without_own_fields(fetched: Vec<u8>) -> Vec<u8> {
        let lines: Vec<&[u8]> = fetched.split_inclusive(|octet| *octet == b'\n').collect();
        let is_own = |line: &&[u8]| line.starts_with(b"Resent-");
        let start = lines.iter().take_while(|line| !is_own(line)).count();
        let own = lines[start..].iter().take_while(|line| is_own(line));
        let end = start + own.take(4).count();
        // A header followed the added fields, so there is no empty line.
        let rest = lines[end..].concat();
        [&lines[..start].concat(), delivery::closing(&rest), &rest].concat()
    }
}

/// All messages in the MMDF format, which needs no quoting and no sizes.
fn mailbox(messages: &[Message]) -> Vec<u8> {
    const SEPARATOR: &[u8] = b"\x01\x01\x01\x01\n";
    let messages = messages
        .iter()
        .map(|message| [SEPARATOR, &with_lf(&message.octets), SEPARATOR].concat());
    messages.collect::<Vec<_>>().concat()
}

/// The number of header lines. If the first line is no field, the whole text is the body.
fn header_lines(lines: &[&[u8]]) -> usize {
    let continues = |line: &[u8]| line.starts_with(b" ") || line.starts_with(b"\t");
    if lines.first().is_some_and(|line| continues(line)) {
        return 1;
    }
    let belongs = |line: &&&[u8]| continues(line) || is_field(line) || is_from_line(line);
    lines.iter().take_while(belongs).count()
}

/// A name without white space, and a colon.
fn is_field(line: &[u8]) -> bool {
    let end = line.iter().find(|octet| b": \t".contains(octet));
    end == Some(&b':')
}

fn is_from_line(line: &[u8]) -> bool {
    line.starts_with(b"From ") || line.starts_with(b">From ")
}

/// The fields that are sent, each with its continuation lines.
fn kept<'a>(header: &[&'a [u8]]) -> Vec<&'a [u8]> {
    const OF_READERS: [&[u8]; 4] = [b"status", b"x-status", b"lines", b"content-length"];
    let mut is_kept = true;
    let mut kept = Vec::new();
    for line in header {
        if !line.starts_with(b" ") && !line.starts_with(b"\t") {
            let name = line
                .split(|octet| *octet == b':')
                .next()
                .unwrap_or_default();
            let name = name.to_ascii_lowercase();
            is_kept = !is_from_line(line) && !OF_READERS.contains(&name.as_slice());
        }
        if is_kept {
            kept.push(*line);
        }
    }
    kept
}
