//! The elements of which commands consist: atoms, numbers, strings and lists (RFC 3501 4).

use super::CommandError;

/// Maximum number of elements of a list in parentheses. mutt names some thirty header fields.
const MAX_LIST_LENGTH: usize = 1000;

pub(super) type Parsed<T> = Result<T, CommandError>;

/// Reads a command from its beginning to its end.
pub(super) struct Parser<'a> {
    rest: &'a [u8],
}

/// ATOM-CHAR of RFC 3501 9.
pub(super) fn is_atom_char(byte: u8) -> bool {
    byte.is_ascii_graphic() && !b"(){%*\"\\]".contains(&byte)
}

/// ASTRING-CHAR of RFC 3501 9, and the UTF-8 that some clients do not quote.
pub(super) fn is_astring_char(byte: u8) -> bool {
    is_atom_char(byte) || byte == b']' || !byte.is_ascii()
}

impl<'a> Parser<'a> {
    pub(super) fn new(text: &'a [u8]) -> Self {
        Self { rest: text }
    }

    pub(super) fn peek(&self) -> Option<u8> {
        self.rest.first().copied()
    }

    /// Skips this byte if it comes next, and returns whether it did.
    pub(super) fn skip(&mut self, byte: u8) -> bool {
        let rest = self.rest.strip_prefix(&[byte]);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Skips this atom if it comes next, and returns whether it did.
    pub(super) fn skip_word(&mut self, word: &str) -> bool {
        let before = self.rest;
        let is_next = self
            .take_while(is_atom_char)
            .eq_ignore_ascii_case(word.as_bytes());
        if !is_next {
            self.rest = before;
        }
        is_next
    }

    /// Reads this byte, which an error calls by `name`.
    pub(super) fn require(&mut self, byte: u8, name: &'static str) -> Parsed<&mut Self> {
        if self.skip(byte) {
            Ok(self)
        } else {
            Err(CommandError::Expected(name))
        }
    }

    pub(super) fn space(&mut self) -> Parsed<&mut Self> {
        self.require(b' ', "a space and another argument")
    }

    /// Whether only the end of the command follows. Spaces before it are tolerated.
    pub(super) fn is_at_end(&self) -> bool {
        self.rest.trim_ascii_start().is_empty()
    }

    pub(super) fn end(&self) -> Parsed<()> {
        let error = CommandError::Expected("the end of the command");
        self.is_at_end().then_some(()).ok_or(error)
    }

    pub(super) fn take_while(&mut self, accepts: impl Fn(u8) -> bool) -> &'a [u8] {
        let count = self.rest.iter().take_while(|&&byte| accepts(byte)).count();
        self.take(count).unwrap_or_default()
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(count)?;
        self.rest = rest;
        Some(taken)
    }

    /// Reads at least one ASCII character of a kind, which an error calls by `name`.
    pub(super) fn token(
        &mut self,
        name: &'static str,
        accepts: impl Fn(u8) -> bool,
    ) -> Parsed<&'a str> {
        let token = str::from_utf8(self.take_while(accepts)).unwrap_or_default();
        let error = CommandError::Expected(name);
        (!token.is_empty()).then_some(token).ok_or(error)
    }

    /// A tag, if a space or the end of the line follows it.
    pub(super) fn tag(&mut self) -> Parsed<&'a str> {
        /// A tag is kept, and repeated in the answer. Those of real clients have a few bytes.
        const MAX_TAG_LENGTH: usize = 255;

        let is_tag_char = |byte| (is_atom_char(byte) || byte == b']') && byte != b'+';
        let tag = self.token("a tag", is_tag_char)?;
        match self.peek() {
            _ if tag.len() > MAX_TAG_LENGTH => {
                Err(CommandError::TooMany(MAX_TAG_LENGTH, "bytes in its tag"))
            }
            Some(b' ' | b'\r' | b'\n') => Ok(tag),
            _ => Err(CommandError::Expected("a tag")),
        }
    }

    pub(super) fn atom(&mut self, name: &'static str) -> Parsed<&'a str> {
        self.token(name, is_atom_char)
    }

    /// An atom in capital letters.
    pub(super) fn word(&mut self, name: &'static str) -> Parsed<String> {
        self.atom(name).map(str::to_ascii_uppercase)
    }

    /// The name of a system flag with its backslash, or a keyword.
    pub(super) fn flag(&mut self) -> Parsed<&'a str> {
        self.token("a flag", |byte| is_atom_char(byte) || byte == b'\\')
    }

    /// A number that fits into `T`.
    pub(super) fn number<T: std::str::FromStr>(&mut self, name: &'static str) -> Parsed<T> {
        let digits = self.token(name, |byte| byte.is_ascii_digit())?;
        digits.parse().map_err(|_| CommandError::Expected(name))
    }

    /// An atom, a quoted string or a literal.
    pub(super) fn astring(&mut self) -> Parsed<Vec<u8>> {
        self.string_or(is_astring_char)
    }

    /// A quoted string, a literal, or at least one byte of a kind.
    pub(super) fn string_or(&mut self, accepts: impl Fn(u8) -> bool) -> Parsed<Vec<u8>> {
        let string = match self.peek() {
            Some(b'"') => self.quoted()?,
            Some(b'{') => self.literal()?.to_vec(),
            Some(byte) if accepts(byte) => self.take_while(accepts).to_vec(),
            _ => return Err(CommandError::Expected("a string")),
        };

        if string.contains(&0) {
            return Err(CommandError::Expected("a string without NUL"));
        }
        Ok(string)
    }

    /// UTF-8 is accepted, which clients send in passwords and in searches.
    pub(super) fn quoted(&mut self) -> Parsed<Vec<u8>> {
        self.require(b'"', "a quoted string")?;
        let mut string = Vec::new();
        loop {
            string.extend_from_slice(self.take_while(|byte| !b"\"\\\r\n".contains(&byte)));
            if !self.skip(b'\\') {
                self.require(b'"', "a closing quote")?;
                return Ok(string);
            }
            match self.take(1) {
                Some(&[byte @ (b'"' | b'\\')]) => string.push(byte),
                _ => return Err(CommandError::Expected("a quote after a backslash")),
            }
        }
    }

    fn literal(&mut self) -> Parsed<&'a [u8]> {
        let size = usize::try_from(self.literal_size()?).unwrap_or(usize::MAX);
        // The line that ends the command follows even an empty literal.
        let data = self.take(size).filter(|_| !self.rest.is_empty());
        data.ok_or(CommandError::LiteralMissing)
    }

    /// The announcement of a literal, with its line end.
    pub(super) fn literal_size(&mut self) -> Parsed<u64> {
        const LITERAL: &str = "a literal";
        let size = self.require(b'{', LITERAL)?.number(LITERAL)?;
        self.skip(b'+');
        self.require(b'}', LITERAL)?.skip(b'\r');
        self.require(b'\n', "the end of the line")?;
        Ok(size)
    }

    /// Elements in parentheses, possibly none.
    pub(super) fn list<T>(
        &mut self,
        element: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        self.require(b'(', "an opening parenthesis")?;
        if self.skip(b')') {
            return Ok(Vec::new());
        }

        let elements = self.separated(element)?;
        self.require(b')', "a closing parenthesis")?;
        Ok(elements)
    }

    /// At least one element, with a space between each two.
    pub(super) fn separated<T>(
        &mut self,
        mut element: impl FnMut(&mut Self) -> Parsed<T>,
    ) -> Parsed<Vec<T>> {
        let mut elements = vec![element(self)?];
        while self.skip(b' ') && !self.is_at_end() && self.peek() != Some(b')') {
            if elements.len() == MAX_LIST_LENGTH {
                return Err(CommandError::TooMany(MAX_LIST_LENGTH, "elements in a list"));
            }
            elements.push(element(self)?);
        }
        Ok(elements)
    }
}
