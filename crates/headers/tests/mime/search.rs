//! Searches in decoded text (RFC 3501 6.4.4).

use cassmail_headers::mime::SearchScope::{self, Body, Text};
use cassmail_headers::mime::{SearchFindings, SearchTerm, SearchTerms, TextSearch};

use crate::{crlf, for_any_cut};

const MIXED: &str = "Content-Type: multipart/mixed; boundary=b\n\n";

pub(crate) fn field(name: &str) -> SearchScope {
    SearchScope::Field(name.into())
}

pub(crate) fn prepared(terms: &[(SearchScope, &str)]) -> SearchTerms {
    let term = |(scope, text): &(SearchScope, &str)| SearchTerm {
        scope: scope.clone(),
        text: (*text).to_owned(),
    };
    SearchTerms::new(&terms.iter().map(term).collect::<Vec<_>>())
}

pub(crate) fn findings(message: &[u8], terms: &[(SearchScope, &str)]) -> SearchFindings {
    let terms = prepared(terms);
    for_any_cut(message, |pieces| {
        let mut search = TextSearch::new(&terms);
        for piece in pieces {
            search.feed(piece);
        }
        search.finish()
    })
}

#[track_caller]
fn check(message: &str, present: &[(SearchScope, &str)], absent: &[(SearchScope, &str)]) {
    let terms = [present, absent].concat();
    let found = findings(&crlf(message), &terms).found;
    for (index, term) in terms.iter().enumerate() {
        assert_eq!(found[index], index < present.len(), "{term:?}");
    }
}

#[test]
fn a_field_is_searched_unfolded_and_decoded() {
    check(
        "Subject: one\n\ttwo  =?iso-8859-1?q?Gr=FC=DFe?=\nX-Empty:\nX-A: 1\nX-A: 2\n\nCc: body\n",
        &[
            (field("SUBJECT"), "ONE two  GR\u{dc}SSE"),
            (field("x-empty"), ""),
            (field("x-a"), "2"),
            (Text, "subject: one two"),
        ],
        &[
            (field("subject"), "subject"),
            (field("subject"), "iso-8859"),
            (field("cc"), ""),
            (field("x-a"), "12"),
            (Body, "one"),
        ],
    );
}

#[test]
fn a_text_is_decoded_however_its_charset_and_its_encoding_are_written() {
    for (parameter, encoding, text) in [
        (
            "charset*=us-ascii''iso-8859-1",
            "quoted-printable",
            "Gr=FCn",
        ),
        (
            "charset=iso-8859-1 format=flowed",
            "quoted-printable;",
            "Gr=FCn",
        ),
        ("charset=(x) iso-8859-1", "base64; charset=x", "R3L8bg=="),
        ("charset=utf-8", "8-bit", "Gr\u{fc}n"),
    ] {
        let message = format!(
            "Content-Type: text/plain; {parameter}\nContent-Transfer-Encoding: {encoding}\n\n{text}"
        );
        check(&message, &[(Body, "gr\u{fc}n")], &[]);
    }
}

#[test]
fn addresses_are_found_as_written_and_as_in_the_envelope() {
    check(
        "From: ann @ example.org (Ann)\nTo: g: b@x, c@x;, root\n\n",
        &[
            (field("from"), "Ann <ann@example.org>"),
            (field("from"), "(ann)"),
            (field("to"), "g: <b@x>, <c@x>;"),
            (field("to"), "root"),
        ],
        &[(field("to"), "missing")],
    );
}

#[test]
fn body_covers_texts_and_text_also_covers_headers() {
    let message = format!(
        "{MIXED}preamble\n--b\nX-Part: label\n\nfirst\n--b\n\nsecond\n\
         --b\nContent-Type: image/png\n\npixels\n--b\nContent-Transfer-Encoding: x\n\nunknown\n\
         --b\nContent-Type: message/delivery-status\n\nreport\n\
         --b\nContent-Type: message/rfc822\n\nSubject: inner\n\nenclosed\n--b--\nepilogue\n"
    );
    check(
        &message,
        &[
            (Body, "first"),
            (Body, "report"),
            (Body, "enclosed"),
            (Text, "second"),
            (Text, "x-part: label"),
            (Text, "inner"),
        ],
        &[
            (Text, "preamble"),
            (Text, "epilogue"),
            (Text, "pixels"),
            (Text, "unknown"),
            (Body, "first\r\nsecond"),
            (Body, "label"),
            (Body, "inner"),
            (field("subject"), "inner"),
        ],
    );
}

#[test]
fn the_text_of_a_multipart_without_parts_is_searched() {
    check(&format!("{MIXED}shown\n"), &[(Body, "shown")], &[]);
}

#[test]
fn an_empty_text_is_in_an_empty_message() {
    check("", &[(Body, ""), (Text, "")], &[(field(""), "")]);
}

#[test]
fn transfer_encodings_and_charsets_are_decoded() {
    for (charset, encoding, body, text) in [
        ("us-ascii", "8bit", "K\u{dc}HL", "k\u{fc}hl"),
        (
            "unknown",
            "7bit",
            "\u{39f}\u{394}\u{39f}\u{3a3}",
            "\u{3bf}\u{3b4}\u{3bf}\u{3c2}",
        ),
        ("utf-8", "BASE64", "a8\nO8aGw", "k\u{fc}hl"),
        ("utf-8", "base64", "YQ==\n!Yg==\n", "ab"),
        ("utf-16", "base64", "/v8AYQBi", "ab"),
        ("iso-2022-jp", "7bit", "\x1b$B$\"\x1b(B", "\u{3042}"),
        ("latin1", "quoted-printable", "k=fc= \nh=\n=6C", "k\u{fc}hl"),
        (
            "latin1",
            "quoted-printable",
            "=Z =4x ==41 = y=4",
            "=Z =4x =A = y=4",
        ),
    ] {
        let message = format!(
            "Content-Type: text/plain; charset={charset}\n\
             Content-Transfer-Encoding: {encoding}\n\n{body}"
        );
        check(&message, &[(Body, text)], &[]);
    }
}

#[test]
fn composed_and_decomposed_text_find_each_other() {
    for (one, other) in [
        ("M\u{fc}ller", "MU\u{308}LLER"),
        ("Vi\u{1ec7}t", "vie\u{323}\u{302}t"),
        ("\u{d55c}", "\u{1112}\u{1161}\u{11ab}"),
        ("\u{30ac}", "\u{ff76}\u{ff9e}"),
        ("\u{fb01}le\u{2122}", "filetm"),
    ] {
        for (text, term) in [(one, other), (other, one)] {
            check(
                &format!("Subject: {text}\n\n{text}"),
                &[(field("subject"), term), (Body, term)],
                &[(Text, "Muller")],
            );
        }
    }
}

#[test]
fn a_term_is_found_anywhere_in_a_long_field() {
    let word = "=?utf-8?q?k=C3=BChl?= \u{e4}";
    for shift in 0..6 {
        let filler = "\u{20ac}".repeat(21_830 + shift);
        let message = format!("Subject: {filler} {word}{filler}{filler}\u{f6}\n\n");
        check(
            &message,
            &[
                (field("subject"), "k\u{fc}hl \u{e4}"),
                (Text, "\u{20ac}\u{f6}"),
            ],
            &[],
        );
    }
}

#[test]
fn a_long_term_is_found_across_many_pieces() {
    let term = "abc".repeat(10_000);
    check(
        &format!("\nx{term}y"),
        &[(Body, &term)],
        &[(Body, &format!("{term}a"))],
    );
}

#[test]
fn parts_beyond_the_limit_of_a_structure_are_searched() {
    let images = "--b\nContent-Type: a/b\n\n".repeat(2100);
    check(
        &format!("{MIXED}{images}--b\n\nlast"),
        &[(Body, "last")],
        &[],
    );
}

#[test]
fn a_search_is_settled_when_no_input_can_change_it() {
    let pieces = ["Subject: a\r\n", "\r\n", "one ", "two"];
    for (term, needed) in [
        ((field("to"), "x"), 2),
        ((Text, "a"), 2),
        ((Body, "one"), 3),
    ] {
        let mut search = TextSearch::new(&prepared(&[term]));
        for (index, piece) in pieces.iter().enumerate() {
            assert_eq!(search.is_settled(), index >= needed);
            search.feed(piece.as_bytes());
        }
    }
}

/// RFC 5322 3.3, RFC 5322 4.3.
#[test]
fn the_day_of_the_first_date_is_taken_as_written() {
    for (value, expected) in [
        ("Sat, 1 Feb 2020 23:59:59 -1200", Some("2020-02-01")),
        ("(c) Sat ,\n 01 (c) FEB 20 00:00 EST", Some("2020-02-01")),
        ("Sat,1 Feb 99", Some("1999-02-01")),
        ("1-February-103 x", Some("2003-02-01")),
        ("30 Feb 2020 00:00 +0000", None),
        ("yesterday", None),
    ] {
        let message = crlf(&format!("Date: {value}\nDate: 2 Mar 2021 00:00 +0000\n\n"));
        let sent = findings(&message, &[]).sent.map(|day| day.to_string());
        assert_eq!(sent.as_deref(), expected, "{value}");
    }
}
