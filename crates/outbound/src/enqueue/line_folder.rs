//! Breaks lines that are too long for SMTP (RFC 5321 4.5.3.1.6).
//!
//! The next server would break them itself, and with them the signature, or refuse the message. So
//! a message is signed and sent in this form (RFC 6376 5.3), while the store keeps it as it came.
//! Each new line begins with white space. In the header, that is a fold (RFC 5322 2.2.3); in the
//! body, it cannot be taken for a MIME boundary.

use bytes::Bytes;

/// Maximum bytes of a line, without CRLF.
const MAX_LINE_SIZE: usize = 998;

/// Folds the long lines of a message that is fed in pieces. The result does not depend on where the
/// pieces are cut.
#[derive(Debug, Default)]
pub struct LineFolder {
    /// The beginning of a line that has not ended yet.
    buffered: Vec<u8>,
}

impl LineFolder {
    /// Breaks the long lines of a whole message.
    pub fn fold(message: Bytes) -> Bytes {
        if may_have_long_line(&message) {
            broken(&message).into()
        } else {
            message
        }
    }

    /// Feeds the next piece; returns the lines that are complete.
    pub fn feed(&mut self, mut piece: Bytes) -> Bytes {
        if !self.buffered.is_empty() {
            piece = [&self.buffered[..], &piece].concat().into();
        }
        let mut text = Self::fold(piece);
        let complete = memchr::memrchr(b'\n', &text).map_or(0, |end| end + 1);
        self.buffered = text.split_off(complete).to_vec();
        text
    }

    /// The rest of a message that ends without a line end.
    pub fn finish(self) -> Bytes {
        self.buffered.into()
    }
}

/// A quick check, which looks at about one line in each thousand bytes.
fn may_have_long_line(mut text: &[u8]) -> bool {
    while text.len() > MAX_LINE_SIZE {
        match memchr::memrchr(b'\n', &text[..=MAX_LINE_SIZE]) {
            Some(end) => text = &text[end + 1..],
            None => return true,
        }
    }
    false
}

fn broken(text: &[u8]) -> Vec<u8> {
    let mut broken = Vec::with_capacity(text.len() + text.len() / 100);
    for mut line in text.split_inclusive(|&byte| byte == b'\n') {
        let mut room = MAX_LINE_SIZE;
        while length(line) > room {
            let (front, rest) = line.split_at(break_point(&line[..=room]));
            let indent: &[u8] = if is_space(rest[0]) { b"" } else { b" " };
            for part in [front, b"\r\n", indent] {
                broken.extend_from_slice(part);
            }
            (line, room) = (rest, MAX_LINE_SIZE - indent.len());
        }
        broken.extend_from_slice(line);
    }
    broken
}

/// The length of a line without its line end, which may be incomplete.
fn length(line: &[u8]) -> usize {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line).len()
}

/// Where the next line begins in a text that is one byte too long: at the last space after a word,
/// or else as late as possible, but not within a character of UTF-8 or an escape such as `=C3`.
fn break_point(text: &[u8]) -> usize {
    let indent = text.iter().take_while(|&&byte| is_space(byte)).count();
    let space = text.iter().rposition(|&byte| is_space(byte));
    let last = text.len() - 1;
    let begins_character =
        |&at: &usize| text[at] & 0xc0 != 0x80 && !text[at - 2..at].contains(&b'=');
    let character = || (last - 3..=last).rfind(begins_character);
    space
        .filter(|&at| at > indent)
        .or_else(character)
        .unwrap_or(last)
}

fn is_space(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

#[cfg(test)]
mod tests {
    use cassmail_mail::Random;

    use super::*;

    fn folded(text: String) -> String {
        String::from_utf8(LineFolder::fold(text.into()).into()).unwrap()
    }

    #[test]
    fn a_line_is_broken_only_if_it_is_too_long_and_at_a_space_if_it_has_one() {
        let word = "x".repeat(MAX_LINE_SIZE);
        assert_eq!(folded(format!("{word}\r\n")), format!("{word}\r\n"));
        assert_eq!(folded(format!("{word}y\r\n")), format!("{word}\r\n y\r\n"));
        let escaped = folded(format!("x{}", "=C3".repeat(400)));
        assert!(escaped.contains("=C3\r\n =C3"));
        let id = &word[..600];
        let folded = folded(format!("References: {id} {id}\r\n"));
        assert_eq!(folded, format!("References: {id}\r\n {id}\r\n"));
    }

    #[test]
    fn any_text_in_any_pieces_keeps_its_words_and_gets_short_lines() {
        let mut random = Random::new(1);
        for _ in 0..200 {
            let mut text = String::new();
            for _ in 0..random.below_u64(12) {
                let part = ["x", "\u{20ac}", " ", "a b", "\r\n"][random.below(5)];
                let max_repeats = if part == "\r\n" { 3 } else { 1100 };
                text.push_str(&part.repeat(random.below(max_repeats)));
            }
            let whole = folded(text.clone());
            assert!(whole.lines().all(|line| line.len() <= MAX_LINE_SIZE));
            let words = |text: &str| text.split_whitespace().collect::<String>();
            let empty_lines = |text: &str| text.lines().filter(|line| line.is_empty()).count();
            assert_eq!(
                (words(&whole), empty_lines(&whole)),
                (words(&text), empty_lines(&text))
            );
            let (mut folder, mut written) = (LineFolder::default(), Vec::new());
            for piece in text.as_bytes().chunks(1 + random.below(1500)) {
                written.extend(folder.feed(Bytes::copy_from_slice(piece)));
            }
            written.extend(folder.finish());
            assert_eq!(written, whole.as_bytes());
        }
    }
}
