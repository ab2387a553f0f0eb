use std::io::Cursor;

use cassmail_mail::{ReversePath, UnixTime};
use proptest::prelude::*;

use super::*;
use crate::CrLf;

fn read(file: &str) -> MboxIndex {
    index(Cursor::new(file), None).unwrap()
}

fn text_of<'f>(file: &'f [u8], message: &MboxMessage) -> &'f [u8] {
    let [start, end] = [message.start, message.end].map(|at| usize::try_from(at).unwrap());
    &file[start..end]
}

/// The unique ID and the text of each message.
fn messages(file: &str) -> Vec<(String, String)> {
    let with_text = |one: &MboxMessage| {
        let text = String::from_utf8_lossy(text_of(file.as_bytes(), one));
        (one.unique_id.to_string(), text.into_owned())
    };
    read(file).messages.iter().map(with_text).collect()
}

fn texts(file: &str) -> Vec<String> {
    messages(file).into_iter().map(|(_, text)| text).collect()
}

const SEPARATOR: &str = "From ann@x.example Fri Jun  4 14:03:28 2010\n";

#[test]
fn messages_end_in_front_of_the_empty_line_before_a_separator() {
    let text = "A: 1\nX-UIDL: one\n\nFrom here on\n\nFrom there\nPhone: x\n";
    let file = format!(
        "{SEPARATOR}{text}\n{SEPARATOR}B: 2\nX-UIDL: two\n\n\n{SEPARATOR}X-UIDL: three\n\nx"
    );
    let found = messages(&file);
    assert_eq!(found[0], ("one".to_owned(), text.to_owned()));
    assert_eq!(
        found[1],
        ("two".to_owned(), "B: 2\nX-UIDL: two\n\n".to_owned())
    );
    assert_eq!(found[2].1, "X-UIDL: three\n\nx");
    assert_eq!(found.len(), 3);
    assert!(messages("").is_empty());
}

#[test]
fn a_correct_length_counts_and_a_wrong_one_does_not() {
    let body = format!("x\n\n{SEPARATOR}y\n");
    let file = |length: usize| {
        format!(
            "{SEPARATOR}X-UIDL: one\nContent-Length: {length}\n\n{body}\n\
                 {SEPARATOR}X-UIDL: b\n\n"
        )
    };
    let found = messages(&file(body.len()));
    assert_eq!(found.len(), 2);
    assert!(found[0].1.ends_with(&body));
    for wrong in [body.len() - 1, 3, 1 << 40] {
        assert_eq!(messages(&file(wrong)).len(), 3, "{wrong}");
    }
}

#[test]
fn numbers_become_ids_in_the_format_of_the_server() {
    let file = format!(
        "{SEPARATOR}X-IMAPbase: 1276865839 12\nX-UID: 10\n\n\n\
             {SEPARATOR}X-UID: 11\n\n\n{SEPARATOR}A: 1\n\n"
    );
    let found = messages(&file);
    assert_eq!(found[0].0, "0000000a4c1b6d2f");
    assert_eq!(found[1].0, "0000000b4c1b6d2f");
    assert_eq!(found[2].0.len(), 26, "derived from the header");
    assert_eq!(messages(&file), found, "and the same each time");
}

#[test]
fn fields_of_the_file_are_not_sent() {
    let header = b"Status: RO\nA: 1\nX-Keywords: a\n b\nStatus-Quo: 2\n\nStatus: x\n";
    assert_eq!(
        fields_to_send(header),
        b"A: 1\nStatus-Quo: 2\n\nStatus: x\n"
    );
}

#[test]
fn a_separator_needs_neither_a_time_nor_an_empty_line() {
    let expected = ["Subject: 1\n\nx\n", "Subject: 2\n", "", "Subject: 4\n\n"];
    for separator in [SEPARATOR, "From - \n", "From \n", "From 1844@xxx\n"] {
        let [one, two, _, four] = expected;
        let file = format!("{separator}{one}{separator}{two}{SEPARATOR}{separator}{four}");
        assert_eq!(texts(&file), expected, "{separator}");
        let windows = expected.map(|text| text.replace('\n', "\r\n"));
        assert_eq!(texts(&file.replace('\n', "\r\n")), windows);
    }
}

#[test]
fn a_line_of_text_that_begins_like_a_separator_stays_and_is_named() {
    let text = "A: 1\n\nHours:\n\nFrom 09:00 to 12:30 we are here.\nAfter that, call.\n";
    let file = format!("{SEPARATOR}{text}\n{SEPARATOR}{text}");
    assert_eq!(texts(&file), [text, text]);
    assert_eq!(read(&file).from_lines, [6, 14]);
}

#[test]
fn a_separator_without_a_date_among_those_with_one_is_named() {
    let undated = "From there\nFrom: x\n";
    assert_eq!(
        read(&format!("{SEPARATOR}A: 1\n\n{undated}")).odd_separators,
        [4]
    );
    assert!(
        read(&format!("{undated}{undated}{SEPARATOR}"))
            .odd_separators
            .is_empty()
    );
}

#[test]
fn the_rest_of_a_long_line_is_no_separator() {
    for length in 65_530..65_540 {
        let text = format!("A: 1\n\n{}{SEPARATOR}", "x".repeat(length));
        assert!(texts(&format!("{SEPARATOR}{text}")) == [text]);
    }
}

#[test]
fn a_byte_order_mark_and_empty_lines_may_come_first() {
    for before in ["\u{feff}", "\n", "\u{feff}\r\n \n"] {
        assert_eq!(texts(&format!("{before}{SEPARATOR}A: 1\n")), ["A: 1\n"]);
    }
}

#[test]
fn a_file_of_another_format_is_refused_with_the_cause() {
    for (file, cause) in [
        (&b"A: 1\n"[..], "it does not begin with"),
        (b"From - \rA: 1\r\rx\r", "its lines end with CR alone"),
        (b"\xff\xfeF\0r\0", "it is in UTF-16"),
        (b"PK\x03\x04", "it is compressed"),
    ] {
        let error = index(Cursor::new(file), None).unwrap_err().to_string();
        assert!(error.starts_with(cause), "{error}");
    }
}

#[test]
fn folder_data_and_deleted_messages_are_marked() {
    let cases = [
        ("X-IMAP: 1606460400 0000000007", Some(Mark::FolderData)),
        ("X-IMAP: 1606460400 0000000007", None),
        ("X-Mozilla-Status: 0009", Some(Mark::Deleted)),
        ("X-Mozilla-Status: 0001", None),
        ("X-Mozilla-Status2: 00200000", Some(Mark::Deleted)),
        ("X-Gmail-Labels: Opened,Trash", Some(Mark::Deleted)),
        ("X-Gmail-Labels: Spam", Some(Mark::Deleted)),
        ("X-Gmail-Labels: Inbox,Spam reports", None),
    ];
    let file = cases.map(|(field, _)| format!("{SEPARATOR}{field}\n\n\n"));
    let found = read(&file.concat()).messages;
    let marks: Vec<_> = found.iter().map(|one| one.mark).collect();
    assert_eq!(marks, cases.map(|(_, mark)| mark));
}

#[test]
fn a_format_that_is_named_takes_precedence_over_the_field() {
    let file = format!("{SEPARATOR}X-IMAPbase: 7 12\nX-UID: 10\nX-UIDL: given\n\n");
    let found = read(&file);
    assert_eq!(found.messages[0].unique_id.as_str(), "given");
    assert_eq!(found.with_two_ids, 1);
    let found = index(Cursor::new(&file), Some(&"%v-%u".parse().unwrap())).unwrap();
    assert_eq!(found.messages[0].unique_id.as_str(), "7-10");
    assert_eq!(found.messages[0].ignored_id, "given".parse().ok());
}

/// Lines that a writer or a reader could take for a part of the file.
const LINES: [&str; 11] = [
    "",
    " folded",
    "From ann@x.example Fri Jun  4 14:03:28 2010",
    "From my end",
    ">From my end",
    ">>",
    ">Fro",
    "X-UIDL: of-the-sender",
    "Content-Length: 0",
    "X-Mozilla-Status: 0009",
    "CR\r",
];

proptest! {
    #[test]
    fn what_is_written_is_read_exactly_as_it_was(
        all in prop::collection::vec(prop::collection::vec(0..LINES.len(), 0..6), 1..4),
        piece in 1..40_usize,
    ) {
        let text = |lines: &Vec<usize>| lines.iter().flat_map(|&at| [LINES[at], "\r\n"]).collect();
        let all: Vec<String> = all.iter().map(text).collect();
        let mut file = Vec::new();
        for (number, text) in all.iter().enumerate() {
            let (time, id) = (UnixTime::default(), number.to_string().parse().unwrap());
            let mut writer = MboxWriter::begin(&ReversePath::Null, time, &id, &mut file);
            for piece in text.as_bytes().chunks(piece) {
                writer.write(piece, &mut file);
            }
            writer.finish(&mut file);
        }
        let found = index(Cursor::new(&file), None).unwrap().messages;
        prop_assert_eq!(found.len(), all.len());
        for (number, (message, text)) in found.iter().zip(&all).enumerate() {
            let (mut quoting, mut unquoted, mut sent) = (Quoting::remove(), Vec::new(), Vec::new());
            for piece in text_of(&file, message).chunks(piece) {
                quoting.convert(piece, &mut unquoted);
            }
            quoting.finish(&mut unquoted);
            CrLf::default().convert(&unquoted, &mut sent);
            prop_assert_eq!(&String::from_utf8(sent).unwrap(), text);
            prop_assert_eq!(message.unique_id.to_string(), number.to_string());
            prop_assert_eq!(message.digest, MessageDigest::of(text.as_bytes()));
            prop_assert!(message.is_exported && message.mark.is_none());
        }
    }
}
