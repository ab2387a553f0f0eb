//! Unfolds a field, and splits it into words and comments (RFC 5322 3.2.2, RFC 5322 3.2.4).

use std::borrow::Cow;

use super::limits::MAX_FIELD_SIZE;

/// A lexical unit of a structured field.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Token<'a> {
    /// Text up to white space, a quote or a comment.
    Atom(&'a [u8]),
    /// The text of a quoted string.
    Quoted(Vec<u8>),
    /// The text of a comment.
    Comment(Vec<u8>),
}

/// The value as one trimmed line (RFC 5322 2.2.3), of at most [`MAX_FIELD_SIZE`] bytes. No string
/// of IMAP may contain NUL, so the replacement character stands for it.
pub(super) fn unfolded(value: &[u8]) -> Vec<u8> {
    let value = value.trim_ascii();
    if value.len() <= MAX_FIELD_SIZE && memchr::memchr3(b'\r', b'\n', 0, value).is_none() {
        return value.to_vec();
    }

    let mut line = Vec::with_capacity(value.len());
    let mut bytes = value.iter().peekable();
    while let Some(&byte) = bytes.next() {
        match byte {
            b'\r' if bytes.peek() != Some(&&b'\n') => line.push(b' '),
            b'\r' | b'\n' => {}
            0 => line.extend_from_slice("\u{fffd}".as_bytes()),
            _ => line.push(byte),
        }
    }

    line.truncate(MAX_FIELD_SIZE);
    line.shrink_to_fit();
    line
}

/// The trimmed text, with one space for each run of white space.
pub(super) fn single_spaced(text: &[u8]) -> Vec<u8> {
    let mut spaced = text.trim_ascii().to_vec();
    for byte in spaced.iter_mut().filter(|byte| byte.is_ascii_whitespace()) {
        *byte = b' ';
    }
    spaced.dedup_by(|byte, previous| *byte == b' ' && *previous == b' ');
    spaced
}

/// The tokens of a text. A quoted string or a comment that is not closed ends with the text.
pub(super) fn tokens(text: &[u8]) -> impl Iterator<Item = Token<'_>> {
    let mut rest = text;
    std::iter::from_fn(move || {
        rest = rest.trim_ascii_start();
        Some(match rest.first()? {
            b'"' => Token::Quoted(take_enclosed(&mut rest, b'"', b'"')),
            b'(' => Token::Comment(take_enclosed(&mut rest, b'(', b')')),
            _ => Token::Atom(take_atom(&mut rest)),
        })
    })
}

/// The atoms and quoted strings of a text.
pub(super) fn words(text: &[u8]) -> impl Iterator<Item = Cow<'_, [u8]>> {
    tokens(text).filter_map(|token| match token {
        Token::Atom(word) => Some(word.into()),
        Token::Quoted(word) => Some(word.into()),
        Token::Comment(_) => None,
    })
}

/// The words of a text, without anything between them.
pub(super) fn joined_words(text: &[u8]) -> Vec<u8> {
    let mut joined = Vec::new();
    for word in words(text) {
        joined.extend_from_slice(&word);
    }
    joined
}

fn take_atom<'a>(rest: &mut &'a [u8]) -> &'a [u8] {
    let is_end = |byte: &u8| byte.is_ascii_whitespace() || matches!(byte, b'"' | b'(');
    let length = rest.iter().position(is_end).unwrap_or(rest.len());
    rest.split_off(..length).unwrap_or_default()
}

/// Takes a quoted string or a comment from the start of `rest`, and returns its text.
pub(super) fn take_enclosed(rest: &mut &[u8], open: u8, close: u8) -> Vec<u8> {
    rest.split_off_first();

    let mut text = Vec::new();
    let mut depth = 0_usize;
    while let Some(&byte) = rest.split_off_first() {
        if byte == b'\\' {
            text.extend(rest.split_off_first());
            continue;
        }
        if byte == close {
            let Some(outer) = depth.checked_sub(1) else {
                break;
            };
            depth = outer;
        } else if byte == open {
            depth = depth.saturating_add(1);
        }
        text.push(byte);
    }
    text
}
