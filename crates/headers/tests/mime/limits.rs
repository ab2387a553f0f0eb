//! Messages that exceed the limits still get a valid structure, of a bounded size.

use cassmail_headers::mime::{Address, Content, Part, SectionText};

use crate::properties::check_structure;
use crate::{crlf, structure};

const MIXED: &str = "Content-Type: multipart/mixed; boundary=b\n\n";

fn parts_of(multipart: &Part) -> &[Part] {
    match &multipart.content {
        Content::Multipart(parts) => parts,
        other => panic!("{other:?}"),
    }
}

#[test]
fn parts_that_are_nested_too_deep_are_one_attachment() {
    let multiparts = (0..150)
        .map(|depth| format!("Content-Type: multipart/mixed; boundary={depth}.\n\n--{depth}.\n"))
        .collect::<Vec<_>>();
    let messages = "Content-Type: message/rfc822\n\n".repeat(150);
    for message in [multiparts.concat(), messages] {
        let message = crlf(&message);
        let structure = check_structure(&message);

        let mut part = &structure.root;
        for _ in 0..99 {
            part = match &part.content {
                Content::Message(message) => &message.root,
                _ => &parts_of(part)[0],
            };
        }
        assert_eq!(part.subtype, b"octet-stream");
        assert_eq!(part.body.end, message.len() as u64);
    }
}

#[test]
fn the_last_part_that_fits_contains_the_remaining_ones() {
    let message = crlf(&format!("{MIXED}{}--b--\n", "--b\n\nx\n".repeat(3000)));
    let structure = check_structure(&message);

    assert_eq!(parts_of(&structure.root).len(), 999);
    let last = structure.section(&[999], SectionText::Whole).unwrap();
    assert_eq!(last.end, (message.len() - "\r\n--b--\r\n".len()) as u64);
}

#[test]
fn a_long_list_ends_with_a_whole_address_and_closes_its_group() {
    for name in [String::new(), "n".repeat(100)] {
        let list = format!("{name} <ann@example.org>,\n ").repeat(5000);
        let message = crlf(&format!(
            "To: g: {list};\nFrom: bob@example.org\nSubject: s\n\n"
        ));
        let envelope = check_structure(&message).envelope;

        let [.., Address::Mailbox { domain, .. }, Address::GroupEnd] = &envelope.to[..] else {
            panic!("{:?}", envelope.to.last());
        };
        assert_eq!(domain, b"example.org");
        assert!((500..3000).contains(&envelope.to.len()));
        assert_eq!(envelope.from.len(), 1);
        assert!(envelope.subject.is_some());
    }
}

#[test]
fn a_long_field_is_cut_and_the_next_one_is_read() {
    let message = crlf(&format!("Subject: {}\nDate: d\n\nx", "s".repeat(200_000)));
    let structure = structure(&message);

    assert_eq!(
        structure.envelope.subject.unwrap().len(),
        64 * 1024 - "Subject: ".len()
    );
    assert_eq!(structure.envelope.date.unwrap(), b"d");
    assert_eq!(structure.root.body.end - structure.root.body.start, 1);
}

#[test]
fn a_text_keeps_its_charset_when_no_other_field_fits() {
    let parameters = "; a=b".repeat(200);
    let part = format!("--b\nContent-Type: text/html{parameters}; charset=koi8-r\n\n");
    let structure = check_structure(&crlf(&format!("{MIXED}{}", part.repeat(60))));

    let last = parts_of(&structure.root).last().unwrap();
    assert_eq!(last.subtype, b"html");
    assert_eq!(last.parameters.len(), 1);
    assert_eq!(last.parameters[0].value, b"koi8-r");
}

#[test]
fn a_boundary_may_fill_a_line_but_not_more() {
    for (length, parts) in [(994, 2), (995, 1)] {
        let boundary = "b".repeat(length);
        let message = format!(
            "Content-Type: multipart/mixed; boundary={boundary}\n\n\
             --{boundary}\n\n1\n--{boundary}\n\n2\n--{boundary}--\n"
        );
        assert_eq!(parts_of(&structure(&crlf(&message)).root).len(), parts);
    }
}
