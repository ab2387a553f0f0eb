//! The MIME structure of a message, selected fields and searches: the results do not depend on how
//! the input is cut, and the structure is valid for IMAP and agrees with its sections.

use std::ops::Range;

use cassmail_headers::mime::{
    Address, Content, FieldFilter, Part, SearchFindings, SearchScope, SearchTerm, SearchTerms,
    Structure, StructureReader, TextSearch,
};
use cassmail_mail::Random;

use super::Target;
use crate::corpus::messages;
use crate::pieces::cut;

pub(super) const TARGET: Target = Target {
    name: "mime",
    about: "structures, sections and searches of messages, cut anywhere",
    run,
    seeds: messages,
    words: WORDS,
};

/// Pieces of the syntax of MIME and of addresses.
pub(super) const WORDS: &[&[u8]] = &[
    b"\r\n",
    b"\r\n ",
    b"\r\n\r\n",
    b"\r\n--b\r\n",
    b"\r\n--b--\r\n",
    b"Content-Type: multipart/mixed; boundary=b\r\n",
    b"Content-Type: multipart/digest; boundary=bb\r\n",
    b"Content-Type: message/rfc822\r\n",
    b"Content-Transfer-Encoding: base64\r\n",
    b"Content-Transfer-Encoding: quoted-printable\r\n",
    b"; charset=utf-16",
    b"; charset=iso-2022-jp",
    b"; name*0*=utf-8''%C3",
    b"; name*1=%",
    b"To: g: \"a\" <@r:b@c>, d@e (f);",
    b"Date: 1 Feb 20",
    b"=?utf-8?q?=C3=BC?=",
    b"=\r\n",
    b"\0",
];

fn run(data: &[u8]) {
    let structure = read(&[data]);
    check_message(data, &structure, &(0..data.len() as u64));

    let single: Vec<&[u8]> = data.chunks(1).collect();
    let pieces = cut(&mut Random::new(data.len() as u64), data);
    let findings = searched(&[data]);
    let fields = selected(&[data]);
    for cut in [&single, &pieces] {
        assert_eq!(read(cut), structure, "the structure depends on cuts");
        assert_eq!(searched(cut), findings, "the findings depend on cuts");
        assert_eq!(selected(cut), fields, "the fields depend on cuts");
    }
}

fn read(pieces: &[&[u8]]) -> Structure {
    let mut reader = StructureReader::new();
    for piece in pieces {
        reader.feed(piece);
    }
    reader.finish()
}

fn searched(pieces: &[&[u8]]) -> SearchFindings {
    let terms = [
        (SearchScope::Field(b"to".to_vec()), "<d@e>"),
        (SearchScope::Body, "\u{fc}"),
        (SearchScope::Body, "e\r\n"),
        (SearchScope::Text, "the "),
    ];
    let terms = terms.map(|(scope, text)| SearchTerm {
        scope,
        text: text.to_owned(),
    });

    let mut search = TextSearch::new(&SearchTerms::new(&terms));
    for piece in pieces {
        search.feed(piece);
    }
    search.finish()
}

fn selected(pieces: &[&[u8]]) -> Vec<u8> {
    let mut filter = FieldFilter::except(&[b"To".to_vec(), b"Subject".to_vec()]);
    let mut output = Vec::new();
    for piece in pieces {
        filter.feed(piece, &mut output);
    }
    filter.finish(&mut output);
    output
}

fn check_message(data: &[u8], message: &Structure, range: &Range<u64>) {
    assert_eq!(message.root.header.start..message.root.body.end, *range);
    check_addresses(&message.envelope.from);
    check_addresses(&message.envelope.to);
    check_part(data, &message.root);
}

/// Groups are closed and do not nest, and no mailbox looks like a group.
fn check_addresses(addresses: &[Address]) {
    let mut is_in_group = false;
    for address in addresses {
        match address {
            Address::Mailbox { domain, .. } => assert!(!domain.is_empty()),
            Address::GroupStart(_) => assert!(!std::mem::replace(&mut is_in_group, true)),
            Address::GroupEnd => assert!(std::mem::take(&mut is_in_group)),
        }
    }
    assert!(!is_in_group, "a group is not closed");
}

fn check_part(data: &[u8], part: &Part) {
    assert!(part.header.start <= part.header.end);
    assert_eq!(part.header.end, part.body.start);

    let index = |offset| usize::try_from(offset).expect("an offset in the input");
    let body = &data[index(part.body.start)..index(part.body.end)];
    let lines = body.split(|&byte| byte == b'\n').skip(1).count();
    assert_eq!(part.lines, lines as u64);

    let is_multipart = part.media_type.eq_ignore_ascii_case(b"multipart");
    let is_message = part.media_type.eq_ignore_ascii_case(b"message")
        && part.subtype.eq_ignore_ascii_case(b"rfc822");
    match &part.content {
        Content::Single => assert!(!is_multipart && !is_message),
        Content::Message(message) => {
            assert!(is_message);
            check_message(data, message, &part.body);
        }
        Content::Multipart(children) => {
            assert!(is_multipart && !children.is_empty());
            let mut previous_end = part.body.start;
            for child in children {
                assert!(previous_end <= child.header.start && child.body.end <= part.body.end);
                check_part(data, child);
                previous_end = child.body.end;
            }
        }
    }
}
