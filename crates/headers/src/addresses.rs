//! Reads and rewrites header fields that contain addresses.
//!
//! ```text
//! address = mailbox / display-name ":" [mailbox-list] ";"                     RFC 5322 3.4
//! mailbox = [display-name] "<" addr-spec ">" / addr-spec
//! ```

use crate::encoded::FieldWriter;
use crate::parameters::Quoting;

/// Replaces non-ASCII addresses. No mail can be sent to it, and its name says why (RFC 6858 2.1,
/// RFC 6761 6.4).
const INVALID_MAILBOX: &[u8] = b"<invalid@internationalized-address.invalid>";

/// The addresses in the value of a field such as `From` (RFC 5322 3.4), without names and comments.
///
/// Nothing is hidden that a mail client could show as an address: a part that is malformed is
/// returned as it is, and so are the name of a group and a name that is an address without quotes.
pub fn addresses(value: &[u8]) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    let mut rest = value;
    while !rest.is_empty() {
        let (piece, _, behind) = split_piece(rest);
        found.extend(name_like_an_address(piece));
        found.extend(address(piece));
        rest = behind;
    }
    found
}

/// The addresses to which a field such as `To` sends a message: those of its mailboxes, also in
/// groups (RFC 5322 3.4). A mailbox that is malformed is returned as it is.
pub fn mailboxes(value: &[u8]) -> Vec<Vec<u8>> {
    let mut found = Vec::new();
    let mut rest = value;
    while !rest.is_empty() {
        let (piece, end, behind) = split_piece(rest);
        found.extend(address(piece).filter(|_| end != b":"));
        rest = behind;
    }
    found
}

/// The name of a mailbox, if it has an unquoted `@` and a domain after that. No name may (RFC 5322
/// 3.2.5), and some programs take it for the address.
fn name_like_an_address(piece: &[u8]) -> Option<Vec<u8>> {
    let name = without_comments(piece.get(..angle_in(piece)?)?).0;
    let mut quoting = Quoting::default();
    let at = name
        .iter()
        .position(|&octet| quoting.is_outside(octet) && octet == b'@')?;
    let domain = name.get(at..)?.trim_ascii_end();
    let has_labels = domain.strip_suffix(b".").unwrap_or(domain).contains(&b'.');
    has_labels.then(|| name.trim_ascii().to_vec())
}

/// The address of a mailbox; none if the piece is empty.
fn address(piece: &[u8]) -> Option<Vec<u8>> {
    let plain = if Quoting::is_complete(piece) {
        without_comments(piece).0
    } else {
        piece.to_vec()
    };
    let plain = plain.trim_ascii();
    let address = match angle_in(plain) {
        Some(angle) => {
            let behind = plain.get(angle..).unwrap_or_default();
            let inner = behind.strip_prefix(b"<").unwrap_or(behind);
            inner.strip_suffix(b">").unwrap_or(plain)
        }
        None => plain,
    };
    (!plain.is_empty()).then(|| address.trim_ascii().to_vec())
}

/// The position of the bracket in front of an address.
pub(crate) fn angle_in(piece: &[u8]) -> Option<usize> {
    let mut quoting = Quoting::default();
    let is_angle = |&octet: &u8| quoting.is_outside(octet) && octet == b'<';
    piece.iter().position(is_angle)
}

/// Writes the addresses; ASCII ones stay unchanged. Otherwise the name is encoded. If the address
/// itself is not ASCII, an invalid address replaces it, and the name contains the original one.
pub(crate) fn write(value: &[u8], writer: &mut FieldWriter) {
    let mut rest = value;
    while !rest.is_empty() {
        let (piece, end, behind) = split_piece(rest);
        if piece.is_ascii() {
            writer.push(piece);
        } else if end == b":" {
            write_named(piece, None, writer);
        } else {
            write_mailbox(piece, writer);
        }
        writer.push(end);
        rest = behind;
    }
}

/// The text up to the next separator, the separator, and the rest.
pub(crate) fn split_piece(value: &[u8]) -> (&[u8], &[u8], &[u8]) {
    let mut quoting = Quoting::default();
    let mut brackets = Brackets::default();
    let is_separator = |&octet: &u8| {
        quoting.is_outside(octet)
            && brackets.are_closed(octet)
            && matches!(octet, b',' | b':' | b';')
    };
    let at = value.iter().position(is_separator).unwrap_or(value.len());
    let (piece, behind) = value.split_at_checked(at).unwrap_or((value, b""));
    let (end, behind) = behind.split_at_checked(1).unwrap_or((b"", b""));
    (piece, end, behind)
}

/// Tracks whether octets, one after the other, are outside of `<...>` and `[...]`.
#[derive(Debug, Default)]
struct Brackets {
    opened: Option<u8>,
}

impl Brackets {
    fn are_closed(&mut self, octet: u8) -> bool {
        match (self.opened, octet) {
            (None, b'<' | b'[') => self.opened = Some(octet),
            (Some(b'<'), b'>') | (Some(b'['), b']') => self.opened = None,
            (opened, _) => return opened.is_none(),
        }
        false
    }
}

fn write_mailbox(piece: &[u8], writer: &mut FieldWriter) {
    let Some(angle) = angle_in(piece) else {
        let (plain, comments) = without_comments(piece);
        return write_bare(piece, &plain, &comments, writer);
    };
    let (name, behind) = piece.split_at_checked(angle).unwrap_or((piece, b""));
    let end = memchr::memrchr(b'>', behind).unwrap_or(behind.len());
    let address = behind.get(1..end).unwrap_or_default();
    write_named(name, Some(address), writer);
}

/// Writes an address without brackets; the text of its comments is its name.
fn write_bare(piece: &[u8], plain: &[u8], comments: &str, writer: &mut FieldWriter) {
    let address = plain.trim_ascii();
    if address.is_ascii() {
        writer.push(leading_space(piece));
        writer.push(address);
        return;
    }
    writer.push(leading_space(piece));
    let mut text = comments.to_owned();
    append_word(&mut text, &String::from_utf8_lossy(address));
    writer.push_encoded(&text);
    writer.push(b" ");
    writer.push_word(INVALID_MAILBOX);
}

/// Writes a name, and the address behind it if there is one.
fn write_named(name: &[u8], address: Option<&[u8]>, writer: &mut FieldWriter) {
    writer.push(leading_space(name));
    let is_hidden = address.is_some_and(|address| !address.is_ascii());
    let plain = without_comments(name).0;
    let plain = plain.trim_ascii();
    if plain.is_ascii() && !is_hidden {
        writer.push(plain);
    } else {
        let mut text = unquoted(plain);
        if let Some(address) = address.filter(|_| is_hidden) {
            append_word(&mut text, &String::from_utf8_lossy(address));
        }
        writer.push_encoded(&text);
    }
    let Some(address) = address else {
        return;
    };
    if !plain.is_empty() || is_hidden {
        writer.push(b" ");
    }
    if is_hidden {
        writer.push_word(INVALID_MAILBOX);
    } else {
        writer.push_word(&[b"<", address, b">"].concat());
    }
}

fn append_word(text: &mut String, word: &str) {
    if !text.is_empty() {
        text.push(' ');
    }
    text.extend(word.chars().filter(|c| !c.is_control()));
}

fn leading_space(text: &[u8]) -> &[u8] {
    let length = text.len().saturating_sub(text.trim_ascii_start().len());
    text.get(..length).unwrap_or_default()
}

/// The text without its comments, unchanged, and the text in the comments.
fn without_comments(text: &[u8]) -> (Vec<u8>, String) {
    let mut plain = Vec::with_capacity(text.len());
    let mut comments = Vec::new();
    let (mut depth, mut is_quoted, mut is_escaped) = (0_u32, false, false);
    for &octet in text {
        let into = if depth > 0 { &mut comments } else { &mut plain };
        if std::mem::take(&mut is_escaped) {
            into.push(octet);
            continue;
        }
        match octet {
            b'(' if !is_quoted => {
                depth = depth.saturating_add(1);
                continue;
            }
            b')' if depth > 0 => {
                depth = depth.saturating_sub(1);
                continue;
            }
            b'\\' => is_escaped = true,
            b'"' if depth == 0 => is_quoted = !is_quoted,
            _ => {}
        }
        into.push(octet);
    }
    let comments = String::from_utf8_lossy(&comments);
    let words: Vec<_> = comments.split_ascii_whitespace().collect();
    (plain, words.join(" "))
}

/// A name as people read it: without quotes, on one line.
fn unquoted(name: &[u8]) -> String {
    let mut plain = Vec::with_capacity(name.len());
    let mut octets = name.iter();
    while let Some(&octet) = octets.next() {
        match octet {
            b'"' => {}
            b'\\' => plain.extend(octets.next()),
            _ => plain.push(octet),
        }
    }
    let text = String::from_utf8_lossy(&plain);
    let words: Vec<_> = text.split_ascii_whitespace().collect();
    let text = words.join(" ");
    text.chars().filter(|c| !c.is_control()).collect()
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    /// The addresses, with encoded words written as `{text}`.
    fn shown(value: &str) -> String {
        let mut writer = FieldWriter::default();
        write(value.as_bytes(), &mut writer);
        let written = String::from_utf8(writer.into_field()).unwrap();
        assert!(written.is_ascii());
        let mut shown = String::new();
        let mut rest = written.as_str();
        while let Some((before, behind)) = rest.split_once("=?UTF-8?B?") {
            let (word, behind) = behind.split_once("?=").unwrap();
            let text = String::from_utf8(STANDARD.decode(word).unwrap()).unwrap();
            shown.extend([before, "{", &text, "}"]);
            rest = behind;
        }
        (shown + rest)
            .replace("}\r\n {", "")
            .replace("}\r\n <", "} <")
    }

    const INVALID: &str = "<invalid@internationalized-address.invalid>";

    #[test]
    fn names_are_encoded_and_ascii_addresses_kept() {
        for (value, expected) in [
            (
                " Jos\u{e9} <jose@x.example>",
                " {Jos\u{e9}} <jose@x.example>",
            ),
            (
                " \"Jos\u{e9}, jr.\" <a@x.example>, b@x.example",
                " {Jos\u{e9}, jr.} <a@x.example>, b@x.example",
            ),
            (" a@x.example (Jos\u{e9})", " a@x.example"),
            (" Ann (\u{e9}) <a@x.example>", " Ann <a@x.example>"),
            (" <a@x.example> (\u{e9})", " <a@x.example>"),
        ] {
            assert_eq!(shown(value), expected);
        }
    }

    #[test]
    fn a_non_ascii_address_becomes_invalid_and_its_name_shows_the_original() {
        for (value, expected) in [
            (" jos\u{e9}@x.example", " {jos\u{e9}@x.example} "),
            (" <jos\u{e9}@x.example>", " {jos\u{e9}@x.example} "),
            (" Fred <a@\u{e9}.example>", " {Fred a@\u{e9}.example} "),
            (
                " \"A \\\"B\\\"\" <a@\u{e9}.example>",
                " {A \"B\" a@\u{e9}.example} ",
            ),
            (" a@\u{e9}.example (Fred)", " {Fred a@\u{e9}.example} "),
        ] {
            assert_eq!(shown(value), format!("{expected}{INVALID}"));
        }
    }

    #[test]
    fn lists_and_groups_keep_their_form() {
        let value = " a@x.example,\r\n\tFr\u{e9}d: b@x.example, \u{e9}@x.example;, c@x.example";
        let expected = format!(
            " a@x.example,\r\n\t{{Fr\u{e9}d}}: b@x.example, {{\u{e9}@x.example}} {INVALID};, \
             c@x.example"
        );
        assert_eq!(shown(value), expected);
        assert_eq!(shown(" \u{e9}:;"), " {\u{e9}}:;");
        assert_eq!(
            shown(" a@[IPv6:::1], \u{e9} <b@x.example>"),
            " a@[IPv6:::1], {\u{e9}} <b@x.example>"
        );
    }

    fn addresses_of(value: &str) -> Vec<String> {
        let text = |address| String::from_utf8(address).unwrap();
        addresses(value.as_bytes()).into_iter().map(text).collect()
    }

    /// RFC 5322 3.4.
    #[test]
    fn addresses_are_found_without_names_and_comments() {
        for (value, expected) in [
            (" a@x.example\r\n", &["a@x.example"][..]),
            (
                " Ann <a@x.example>,\r\n\t\"b@z.example, <c@z.example>\" <b@x.example> (c@z)",
                &["a@x.example", "b@x.example"],
            ),
            (" (c@z.example) a@x.example (Ann)", &["a@x.example"]),
            (
                " \"a b\"@x.example, < j\u{f6}@x.example >",
                &["\"a b\"@x.example", "j\u{f6}@x.example"],
            ),
            (" ,, a@[192.0.2.1] ,", &["a@[192.0.2.1]"]),
            (" Ann @ Acme Inc. <a@x.example>", &["a@x.example"]),
            ("", &[]),
            (" \r\n", &[]),
            (" (a@x.example)", &[]),
        ] {
            assert_eq!(addresses_of(value), expected, "{value:?}");
        }
    }

    /// A rule for senders must not accept what clients show in another way.
    #[test]
    fn what_is_malformed_hides_no_address() {
        for (value, hidden) in [
            (" <a@x.example> <c@z.example>", "c@z.example"),
            (" <a@x.example> c@z.example", "c@z.example"),
            (" <a@x.example>, <c@z.example", "c@z.example"),
            (" a@x.example (<c@z.example>", "c@z.example"),
            (" a@x.example \"<c@z.example>", "c@z.example"),
            (" c@z.example <a@x.example>", "c@z.example"),
            (" c@z.example: a@x.example;", "c@z.example"),
            (" [<c@z.example>, <a@x.example>", "c@z.example"),
        ] {
            let found = addresses_of(value);
            let is_seen = |text: &String| text != "a@x.example" && text.contains(hidden);
            assert!(found.iter().any(is_seen), "{value:?}: {found:?}");
        }
    }

    #[test]
    fn malformed_addresses_never_panic() {
        for value in [
            "\u{e9}",
            "<\u{e9}",
            "\"\u{e9}",
            "(\u{e9}",
            "\u{e9}>,<,;:",
            "\\\u{e9}",
            "[\u{e9}",
        ] {
            let _ = (shown(value), addresses(value.as_bytes()));
        }
    }
}
