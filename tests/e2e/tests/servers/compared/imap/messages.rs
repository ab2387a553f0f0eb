//! The messages of the comparison.

use std::fs;
use std::path::{Path, PathBuf};

use cassmail_testbed::{Message, generated, refused, written};

/// Messages for cases that `tests/messages` lacks, by name.
const ADDITIONAL: &[(&str, &str)] = &[
    ("type-malformed", "Content-Type: text\n\nbody\n"),
    (
        "parameters-malformed",
        "Content-Type: text/plain; name=two words; title=a/b; charset=utf-8\n\nbody\n",
    ),
    (
        "charset-extended",
        "Content-Type: text/plain; charset*=us-ascii''utf-8\n\nbody\n",
    ),
    (
        "header-before-delimiter",
        "Content-Type: multipart/mixed; boundary=b\n\n--b\nContent-Type: text/html\n--b\n\
         Content-Type: message/rfc822\n\nSubject: inner\n--b--\n",
    ),
    (
        "values-with-spaces",
        "Date: Sat, 1 Feb 2020 12:00:00 +0000 \nMessage-ID: <a@example.org> \n\nbody\n",
    ),
    ("mime-undeclared", "Content-Description: text\n\nbody\n"),
    (
        "base64-with-garbage",
        "Content-Type: text/plain\nContent-Transfer-Encoding: base64\n\n!!!!\naGVsbG8=\n",
    ),
    ("subject-with-spaces", "Subject: one \t two\n\nbody\n"),
    (
        "address-with-comment",
        "From: <ann (hello) @example.org>\n\nbody\n",
    ),
    ("time-malformed", "Date: Sun, 25 Mar 2007 noon\n\nbody\n"),
    (
        "text-decomposed",
        "Subject: Gru\u{308}\u{df}e\n\ncafe\u{301}\n",
    ),
];

/// All of `tests/messages`, also what the MX refuses: APPEND takes it.
pub(super) fn of_project() -> Vec<Message> {
    let additional = ADDITIONAL.iter().map(|(name, text)| Message {
        name: (*name).to_owned(),
        octets: with_crlf(text.as_bytes()),
    });
    [written(), generated(), refused(), additional.collect()].concat()
}

/// The messages of CPython's tests, and those in the mbox files of imaptest.
pub(super) fn of_suites(folder: &Path) -> Vec<Message> {
    let mut messages = Vec::new();
    for path in files(&folder.join("messages/cpython"), "txt") {
        messages.push(Message {
            name: format!("cpython-{}", stem(&path)),
            octets: with_crlf(&fs::read(&path).unwrap()),
        });
    }

    for path in files(&folder.join("imaptest"), "mbox") {
        let texts = split_mbox(&fs::read(&path).unwrap());
        messages.extend((1..).zip(texts).map(|(number, text)| Message {
            name: format!("imaptest-{}-{number}", stem(&path)),
            octets: with_crlf(&text),
        }));
    }
    messages
}

fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).expect("the suite is there");
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    assert!(!paths.is_empty(), "{} has no messages", folder.display());

    paths.sort();
    paths
}

fn stem(path: &Path) -> String {
    path.file_stem().unwrap().display().to_string()
}

fn split_mbox(mbox: &[u8]) -> Vec<Vec<u8>> {
    let mut messages: Vec<Vec<u8>> = Vec::new();
    for line in mbox.split_inclusive(|&byte| byte == b'\n') {
        match messages.last_mut() {
            Some(message) if !line.starts_with(b"From ") => message.extend(line),
            _ => messages.push(Vec::new()),
        }
    }
    messages
}

fn with_crlf(text: &[u8]) -> Vec<u8> {
    let lines = text.split(|&byte| byte == b'\n');
    let lines: Vec<_> = lines
        .map(|line| line.strip_suffix(b"\r").unwrap_or(line))
        .collect();
    lines.join(b"\r\n".as_slice())
}
