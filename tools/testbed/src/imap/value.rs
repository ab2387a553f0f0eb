//! Parses the data in responses of IMAP (RFC 3501 4).

use std::fmt;

/// A value, apart from its spelling: a quoted string equals a literal with the same bytes.
#[derive(Clone, PartialEq, Eq)]
pub enum ImapValue {
    /// A number, a flag, a name of an item, or `NIL`.
    Atom(String),
    /// A quoted string or a literal.
    String(Vec<u8>),
    /// Values in parentheses.
    List(Vec<ImapValue>),
}

impl ImapValue {
    /// Parses a whole response.
    pub(super) fn parse_line(mut response: &[u8]) -> Vec<Self> {
        let values = read_until(b"\r\n", &mut response);
        assert_eq!(response, b"", "a response has one line");
        values
    }

    /// The elements of a list. Panics for other values.
    #[track_caller]
    pub fn list(&self) -> &[Self] {
        match self {
            Self::List(elements) => elements,
            _ => panic!("{self:?} is no list"),
        }
    }

    /// The bytes of an atom or a string. Panics for a list.
    #[track_caller]
    pub fn bytes(&self) -> &[u8] {
        match self {
            Self::Atom(atom) => atom.as_bytes(),
            Self::String(bytes) => bytes,
            Self::List(_) => panic!("{self:?} is a list"),
        }
    }

    /// An atom or a string as text. Panics for a list.
    #[track_caller]
    pub fn text(&self) -> String {
        String::from_utf8_lossy(self.bytes()).into_owned()
    }

    /// The value of a number. Panics for other values.
    #[track_caller]
    pub fn number(&self) -> usize {
        match self {
            Self::Atom(atom) => atom.parse().expect("a number"),
            _ => panic!("{self:?} is no number"),
        }
    }
}

impl fmt::Debug for ImapValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Atom(atom) => formatter.write_str(atom),
            Self::String(bytes) => write!(formatter, "\"{}\"", bytes.escape_ascii()),
            Self::List(elements) => elements.fmt(formatter),
        }
    }
}

/// Reads values, and the `end` after them.
fn read_until(end: &[u8], rest: &mut &[u8]) -> Vec<ImapValue> {
    let mut values = Vec::new();
    while !skip(end, rest) {
        skip(b" ", rest);
        values.push(if skip(b"(", rest) {
            ImapValue::List(read_until(b")", rest))
        } else if skip(b"\"", rest) {
            read_quoted(rest)
        } else if skip(b"{", rest) {
            read_literal(rest)
        } else {
            read_atom(rest)
        });
    }
    values
}

fn read_quoted(rest: &mut &[u8]) -> ImapValue {
    let mut bytes = Vec::new();
    while !skip(b"\"", rest) {
        skip(b"\\", rest);
        let byte = *rest.split_off_first().expect("a closing quote");
        assert!(
            byte.is_ascii() && !b"\0\r\n".contains(&byte),
            "{byte:#x} in quotes"
        );
        bytes.push(byte);
    }
    ImapValue::String(bytes)
}

fn read_literal(rest: &mut &[u8]) -> ImapValue {
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let size = take_atom(digits, rest).number();
    assert!(skip(b"}\r\n", rest), "a literal begins on a new line");

    let bytes = rest.split_off(..size).expect("a whole literal");
    assert!(!bytes.contains(&0), "NUL in a literal");
    ImapValue::String(bytes.to_vec())
}

/// The name of a section is one atom, also if it has a list of fields in its brackets.
fn read_atom(rest: &mut &[u8]) -> ImapValue {
    let mut is_in_brackets = false;
    let length = rest.iter().position(|byte| {
        is_in_brackets = (is_in_brackets || *byte == b'[') && *byte != b']';
        !is_in_brackets && b" ()\r".contains(byte)
    });
    let length = length.filter(|&length| length > 0);
    take_atom(length.expect("a value"), rest)
}

fn take_atom(length: usize, rest: &mut &[u8]) -> ImapValue {
    let atom = rest.split_off(..length).expect("the length was counted");
    ImapValue::Atom(String::from_utf8_lossy(atom).into_owned())
}

/// Removes the prefix if it is there.
fn skip(prefix: &[u8], rest: &mut &[u8]) -> bool {
    let after = rest.strip_prefix(prefix);
    after.inspect(|after| *rest = after).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_string_equals_a_literal_but_no_atom() {
        let values = ImapValue::parse_line(b"\"a\\\"\" {2}\r\na\" NIL \"NIL\"\r\n");
        assert_eq!(values[0], values[1]);
        assert_ne!(values[2], values[3]);
    }

    #[test]
    fn lists_nest_and_a_section_is_one_atom() {
        let values = ImapValue::parse_line(b"(BODY[HEADER.FIELDS (A B)]<0> ((1)()))\r\n");
        let expected = "[[BODY[HEADER.FIELDS (A B)]<0>, [[1], []]]]";
        assert_eq!(format!("{values:?}"), expected);
    }
}
