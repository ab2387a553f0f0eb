//! Ending a header and breaking long lines: the result does not depend on how the input is cut,
//! nothing but white space and a field name is added, and no long line is left.

use bytes::Bytes;
use cassmail_mail::Random;
use cassmail_outbound::LineFolder;
use cassmail_service::HeaderEnd;

use super::Target;
use crate::corpus::messages;
use crate::pieces::cut;

pub(super) const TARGET: Target = Target {
    name: "line-repairs",
    about: "the end of a header without an empty line, and lines that are too long",
    run,
    seeds: messages,
    words: &[
        b"\r\n",
        b"\r\n ",
        b"\r",
        b":",
        b"From a 13:05 ",
        &[b'x'; 500],
        &[b' '; 500],
        &[0x80; 500],
    ],
};

/// Changes a message that comes in these pieces.
type Repair = fn(&[&[u8]]) -> Vec<u8>;

fn run(data: &[u8]) {
    let pieces = cut(&mut Random::new(data.len() as u64), data);
    for repair in [with_header_end as Repair, with_short_lines] {
        let repaired = repair(&[data]);
        assert_eq!(repair(&pieces), repaired, "it depends on cuts");
        assert!(
            visible(&repaired).ends_with(&visible(data)),
            "the text has changed"
        );
    }
    let folded = with_short_lines(&[data]);
    assert_eq!(with_short_lines(&[&folded]), folded, "a long line is left");
}

fn with_header_end(pieces: &[&[u8]]) -> Vec<u8> {
    let (mut end, mut written) = (HeaderEnd::default(), Vec::new());
    for piece in pieces {
        written.extend(end.feed(Bytes::copy_from_slice(piece)).concat());
    }
    [written, end.finish().concat()].concat()
}

fn with_short_lines(pieces: &[&[u8]]) -> Vec<u8> {
    let (mut folder, mut written) = (LineFolder::default(), Vec::new());
    for piece in pieces {
        written.extend(folder.feed(Bytes::copy_from_slice(piece)));
    }
    [written, folder.finish().into()].concat()
}

fn visible(text: &[u8]) -> Vec<u8> {
    let visible = text.iter().filter(|byte| !byte.is_ascii_whitespace());
    visible.copied().collect()
}
