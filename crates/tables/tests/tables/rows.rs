//! Encodings, separators and quotes.

use cassmail_tables::{Table, Text, TextError};

use crate::text;

pub(crate) fn cells(bytes: &[u8]) -> Vec<Vec<String>> {
    let text = Text::decode(bytes).unwrap();
    let rows = Table::of(&text).rows();
    rows.map(|row| row.cells.into_iter().map(String::from).collect())
        .collect()
}

#[test]
fn a_table_is_read_the_same_as_programs_print_it_and_people_type_it() {
    let expected = [["email", "password"], ["ann@x.example", "pass word"]];
    for form in [
        "email ; password\r\r\n\r\n;\r\n ann@x.example\u{a0}; \"pass word\" ",
        "sep=;\remail;password\rann@x.example;pass word\r",
        "\u{feff}email,password\n\u{feff}ann@x.example,pass word\n\u{1a}",
        // psql, also with -A and in German.
        "     email     | password  \n---------------+-----------\n ann@x.example | pass word\n\
         (1 row)\n\n",
        "email|password\nann@x.example|pass word\n(1 Zeile)\n",
        // mysql -t.
        "+---------------+-----------+\n| email         | password  |\n\
         +---------------+-----------+\n| ann@x.example | pass word |\n\
         +---------------+-----------+\n",
    ] {
        assert_eq!(cells(form.as_bytes()), expected, "{form:?}");
    }
}

#[test]
fn headings_decide_about_the_separator() {
    let table = b"Name;E-Mail;Passwort\nBerg, Ann;ann@x.example;a\nLee, Ben;ben@x.example;b\n";
    assert_eq!(cells(table)[1], ["Berg, Ann", "ann@x.example", "a"]);
}

#[test]
fn a_bar_in_an_address_is_no_separator() {
    assert_eq!(cells(b"a|b@x.example,c"), [["a|b@x.example", "c"]]);
    assert_eq!(cells(b"a@x.example|b,c"), [["a@x.example", "b,c"]]);
}

#[test]
fn rows_have_the_number_of_their_first_line() {
    let text = text("# a comment,\"\n\na,\"two\r\nlines\"\rb,\"say \"\"hi\"\"\"\n");
    let rows: Vec<_> = Table::of(&text).rows().collect();
    let lines: Vec<usize> = rows.iter().map(|row| row.line).collect();
    assert_eq!(lines, [1, 3, 5]);
    assert_eq!(rows[2].cells, ["b", "say \"hi\""]);
}

#[test]
fn a_broken_quote_concerns_only_its_own_line() {
    let text = text("a,\"open\nb,\"closed\"\nc,\"text\"after\nd,\"\"\n");
    let rows = Table::of(&text).rows();
    let broken: Vec<_> = rows.map(|row| row.has_broken_quotes).collect();
    assert_eq!(broken, [true, false, true, false]);
}

#[test]
fn a_damaged_line_does_not_change_the_encoding_of_others() {
    let text = Text::decode(b"Gr\xc3\xbcn\nGr\xfcn\n").unwrap();
    assert_eq!(text.as_str(), "Gr\u{fc}n\nGr\u{fffd}n\n");
    assert!(!text.is_windows_1252());
    assert!(Text::decode(b"Gr\xfcn\n").unwrap().is_windows_1252());
}

#[test]
fn files_without_text_are_refused_with_a_reason() {
    assert_eq!(Text::decode(b"PK\x03\x04..."), Err(TextError::Spreadsheet));
    assert_eq!(Text::decode(b"\x1f\x8b\x08"), Err(TextError::Compressed));
    assert_eq!(Text::decode(b"abc\0def"), Err(TextError::Binary));
    assert_eq!(cells(b"").len(), 0);
}

#[test]
fn in_a_passwd_file_quotes_have_no_meaning() {
    let rows = cells(b"ann:{SHA}x,y=:\"Ann:/home/ann\r\nben:!\n");
    assert_eq!(rows[0], ["ann", "{SHA}x,y=", "\"Ann", "/home/ann"]);
    assert_eq!(rows[1], ["ben", "!"]);
    assert_eq!(cells(b"ann@x.example,a:b\n"), [["ann@x.example", "a:b"]]);
}
