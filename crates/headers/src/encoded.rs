//! Writes encoded words (RFC 2047) and folds the lines that contain them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Octets of a line with an encoded word, at most (RFC 2047 2).
const MAX_LINE_LENGTH: usize = 76;

const WORD_PREFIX: &str = "=?UTF-8?B?";
const WORD_SUFFIX: &str = "?=";

/// Octets that must fit into an encoded word at the end of a line. If fewer fit, it starts on the
/// next line.
const MIN_WORD_BYTES: usize = 12;

/// Writes one header field.
#[derive(Debug, Default)]
pub(crate) struct FieldWriter {
    written: Vec<u8>,
    column: usize,
}

impl FieldWriter {
    pub(crate) fn into_field(self) -> Vec<u8> {
        self.written
    }

    /// Appends octets unchanged.
    pub(crate) fn push(&mut self, octets: &[u8]) {
        self.written.extend_from_slice(octets);
        self.column = match octets.iter().rposition(|&octet| octet == b'\n') {
            Some(at) => octets.len().saturating_sub(at).saturating_sub(1),
            None => self.column.saturating_add(octets.len()),
        };
    }

    /// Appends a word unchanged, on the next line if this one would get too long.
    pub(crate) fn push_word(&mut self, word: &[u8]) {
        if self.column.saturating_add(word.len()) > MAX_LINE_LENGTH && self.can_fold() {
            self.fold();
        }
        self.push(word);
    }

    /// Appends a text as encoded words, as many as necessary. Characters are not split (RFC 2047
    /// 5).
    pub(crate) fn push_encoded(&mut self, text: &str) {
        let mut rest = text;
        while !rest.is_empty() {
            let mut room = self.room();
            if room < MIN_WORD_BYTES.min(rest.len()) && self.can_fold() {
                self.fold();
                room = self.room();
            }
            let (word, behind) = split_within(rest, room.max(MIN_WORD_BYTES));
            let word = format!("{WORD_PREFIX}{}{WORD_SUFFIX}", STANDARD.encode(word));
            self.push(word.as_bytes());
            rest = behind;
            if !rest.is_empty() {
                self.push(b"\r\n ");
            }
        }
    }

    /// How many octets of text fit into an encoded word on this line.
    fn room(&self) -> usize {
        let around = WORD_PREFIX.len().saturating_add(WORD_SUFFIX.len());
        let left = MAX_LINE_LENGTH.saturating_sub(self.column);
        let groups = left.saturating_sub(around) / 4;
        groups.saturating_mul(3)
    }

    /// Whether the line can be folded at its last space.
    fn can_fold(&self) -> bool {
        self.column > 1 && self.written.ends_with(b" ") && !self.written.ends_with(b": ")
    }

    /// Moves the space at the end of the line to the next line.
    fn fold(&mut self) {
        self.written.pop();
        self.push(b"\r\n ");
    }
}

/// Splits off the first characters: at least one, and at most `max_length` octets if one fits.
fn split_within(text: &str, max_length: usize) -> (&str, &str) {
    let mut end = text.len().min(max_length);
    while end > 0 && !text.is_char_boundary(end) {
        end = end.saturating_sub(1);
    }
    if end == 0 {
        end = text.chars().next().map_or(0, char::len_utf8);
    }
    text.split_at_checked(end).unwrap_or((text, ""))
}

/// Writes free text. ASCII words stay unchanged, since they may be encoded already.
pub(crate) fn write_text(value: &[u8], writer: &mut FieldWriter) {
    let text = String::from_utf8_lossy(value);
    let mut rest: &str = &text;
    while !rest.is_empty() {
        let (space, behind) = split_while(rest, is_space);
        writer.push(space.as_bytes());
        let (word, mut behind) = split_while(behind, |c| !is_space(c));
        rest = behind;
        if word.is_ascii() {
            writer.push_word(word.as_bytes());
            continue;
        }
        // Adjacent words become one text, since the space between encoded words is not displayed.
        let mut run = word.to_owned();
        loop {
            let (space, after) = split_while(behind, is_space);
            let (next, after) = split_while(after, |c| !is_space(c));
            if next.is_ascii() {
                break;
            }
            run.extend(space.chars().filter(|c| !matches!(c, '\r' | '\n')));
            run.push_str(next);
            behind = after;
        }
        writer.push_encoded(&run);
        rest = behind;
    }
}

fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r' | '\n')
}

fn split_while(text: &str, belongs: impl Fn(char) -> bool) -> (&str, &str) {
    let end = text.find(|c| !belongs(c)).unwrap_or(text.len());
    text.split_at_checked(end).unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(start: &str, value: &str) -> String {
        let mut writer = FieldWriter::default();
        writer.push(start.as_bytes());
        write_text(value.as_bytes(), &mut writer);
        String::from_utf8(writer.into_field()).unwrap()
    }

    /// What a reader sees (RFC 2047 6.2): the space between encoded words is not displayed.
    fn read(field: &str) -> String {
        let unfolded = field.replace("\r\n", "");
        let mut shown = String::new();
        let mut was_encoded = false;
        let mut space = String::new();
        for word in unfolded.split_inclusive(' ') {
            let bare = word.trim_end_matches(' ');
            let inner = bare
                .strip_prefix(WORD_PREFIX)
                .and_then(|word| word.strip_suffix(WORD_SUFFIX));
            match inner {
                Some(inner) => {
                    if !was_encoded {
                        shown.push_str(&space);
                    }
                    let octets = STANDARD.decode(inner).unwrap();
                    shown.push_str(std::str::from_utf8(&octets).unwrap());
                }
                None if bare.is_empty() => {
                    space.push_str(word);
                    continue;
                }
                None => {
                    shown.push_str(&space);
                    shown.push_str(bare);
                }
            }
            was_encoded = inner.is_some();
            space = word[bare.len()..].to_owned();
        }
        shown
    }

    #[test]
    fn an_encoded_text_reads_like_the_original() {
        for value in [
            "f\u{fc}nf",
            "f\u{fc}nf G\u{e4}nse",
            "one f\u{fc}nf two",
            "Gr\u{fc}\u{df}e aus M\u{fc}nchen and elsewhere",
            "=?UTF-8?B?eA==?= and \u{fc}",
        ] {
            let field = written("Subject: ", value);
            assert!(field.is_ascii());
            assert_eq!(read(&field), format!("Subject: {}", read(value)), "{field}");
        }
    }

    #[test]
    fn no_line_is_longer_than_the_standard_allows() {
        for count in 1..200 {
            let value = "\u{4e2d}".repeat(count);
            let field = written("Subject: ", &format!("{value} plain {value}"));
            for line in field.split("\r\n") {
                assert!(line.len() <= MAX_LINE_LENGTH, "{line}");
            }
            let expected = format!("Subject: {value} plain {value}");
            assert_eq!(read(&field), expected, "{field}");
        }
    }

    #[test]
    fn invalid_utf_8_becomes_replacement_characters() {
        let mut writer = FieldWriter::default();
        write_text(b"caf\xe9", &mut writer);
        let field = String::from_utf8(writer.into_field()).unwrap();
        assert_eq!(read(&field), "caf\u{fffd}");
    }
}
