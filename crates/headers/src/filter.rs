//! Walks through a message: headers field by field, bodies by their boundaries.

use crate::entity::{Entity, Media};
use crate::field::{self, Rewritten};

/// Octets of a field that are buffered, at most. In a longer field, non-ASCII octets become
/// question marks.
const MAX_FIELD_SIZE: usize = 64 * 1024;

/// Octets of a delimiter line, at most. RFC 2046 5.1.1 has 70 for a boundary; some clients send
/// more.
const MAX_DELIMITER_LENGTH: usize = 512;

/// Nested multiparts, at most; anything deeper is treated as a plain body.
const MAX_MULTIPART_DEPTH: usize = 100;

/// Creates the surrogate of one message, piece by piece. At most one header field is in memory.
///
/// ```
/// use cassmail_headers::Surrogate;
///
/// let mut surrogate = Surrogate::default();
/// let mut output = Vec::new();
/// let message = "Subject: f\u{fc}nf\r\nX-Note: \u{fc}\r\n\r\nf\u{fc}nf\r\n";
/// surrogate.feed(message.as_bytes(), &mut output);
/// surrogate.finish(&mut output);
/// assert!(surrogate.has_changed());
/// assert_eq!(output, "Subject: =?UTF-8?B?ZsO8bmY=?=\r\n\r\nf\u{fc}nf\r\n".as_bytes());
/// ```
#[derive(Debug)]
pub struct Surrogate {
    state: State,
    /// Octets that wait for more input: in a header the field and the start of the line behind it,
    /// in a body the start of a line.
    buffer: Vec<u8>,
    /// Where the current line begins in `buffer`; only headers hold more than one line.
    line: usize,
    /// What the current header says about its body.
    entity: Entity,
    /// The open multiparts, the outermost first.
    open: Vec<Multipart>,
    names: Names,
    has_changed: bool,
}

/// What happens to non-ASCII names of attachments. The sizes of surrogates are stored with
/// messages, so both variants have to be kept forever.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Names {
    /// They are encoded by RFC 2231.
    #[default]
    Kept,
    /// They are left out, as RFC 6858 2.2 requires. The stored sizes of older mail were computed
    /// like this.
    LeftOut,
}

/// The position of the next octet in the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Header,
    /// In a field that is too long to be buffered.
    LongField(LineStart),
    /// In a body, at the start of a line that may be a delimiter.
    LineOfBody,
    /// In a line of a body that is no delimiter.
    RestOfLine,
    /// No further header can follow.
    Rest,
}

/// Whether a line of a long field begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LineStart {
    Yes,
    No,
}

#[derive(Debug)]
struct Multipart {
    boundary: Vec<u8>,
    /// The default type of a part (RFC 2046 5.1.5).
    parts_are: Media,
}

impl Default for Surrogate {
    fn default() -> Self {
        Self {
            state: State::Header,
            buffer: Vec::new(),
            line: 0,
            entity: Entity::new(Media::Other),
            open: Vec::new(),
            names: Names::default(),
            has_changed: false,
        }
    }
}

impl Surrogate {
    /// Creates a surrogate with this variant of names.
    pub fn with(names: Names) -> Self {
        Self {
            names,
            ..Self::default()
        }
    }

    /// Takes the next piece, and appends the part of the surrogate that is known by now.
    pub fn feed(&mut self, piece: &[u8], output: &mut Vec<u8>) {
        let mut rest = piece;
        while !rest.is_empty() {
            rest = match self.state {
                State::Header => self.take_header(rest, output),
                State::LongField(start) => self.take_long_field(start, rest, output),
                State::LineOfBody => self.take_line_of_body(rest, output),
                State::RestOfLine => self.take_rest_of_line(rest, output),
                State::Rest => {
                    output.extend_from_slice(rest);
                    return;
                }
            };
        }
    }

    /// Ends the message: appends what is still buffered. Later input is not part of it.
    pub fn finish(&mut self, output: &mut Vec<u8>) {
        if self.state == State::Header {
            if !self.last_line_continues() {
                self.end_field(output);
            }
            self.line = self.buffer.len();
            self.end_field(output);
        } else {
            output.append(&mut self.buffer);
        }
        self.state = State::Rest;
    }

    /// Whether anything was changed so far. If not, the message is its own surrogate.
    pub fn has_changed(&self) -> bool {
        self.has_changed
    }
}

/// Reading headers.
impl Surrogate {
    /// Takes at most one line, or as much as may be buffered.
    fn take_header<'a>(&mut self, input: &'a [u8], output: &mut Vec<u8>) -> &'a [u8] {
        let room = MAX_FIELD_SIZE.saturating_sub(self.buffer.len());
        let (line, is_whole) = up_to_line_feed(input, room.saturating_add(1));
        self.buffer.extend_from_slice(line);
        if is_whole {
            self.end_line_of_header(output);
        } else if self.buffer.len() > MAX_FIELD_SIZE {
            self.give_up_field(output);
        }
        input.get(line.len()..).unwrap_or_default()
    }

    fn end_line_of_header(&mut self, output: &mut Vec<u8>) {
        if self.last_line_continues() {
            self.line = self.buffer.len();
            return self.give_up_field_if_long(output);
        }
        self.end_field(output);
        let line = std::mem::take(&mut self.buffer);
        if line == b"\r\n" || line == b"\n" {
            output.extend_from_slice(&line);
            self.end_header();
        } else if self.end_part(&line) {
            output.extend_from_slice(&line);
        } else {
            self.buffer = line;
            self.line = self.buffer.len();
            self.give_up_field_if_long(output);
        }
    }

    /// Whether the last line continues the field before it (RFC 5322 2.2.3).
    fn last_line_continues(&self) -> bool {
        let begins_with_space = || matches!(self.buffer.get(self.line), Some(b' ' | b'\t'));
        self.line > 0 && begins_with_space()
    }

    /// Writes the field before the last line, if there is one, and releases its memory.
    fn end_field(&mut self, output: &mut Vec<u8>) {
        let behind = self.buffer.split_off(self.line.min(self.buffer.len()));
        let field = std::mem::replace(&mut self.buffer, behind);
        self.line = 0;
        if field.is_empty() {
            return;
        }
        match field::rewrite(&field, self.names) {
            None => self.write_field(&field, output),
            Some(rewritten) => {
                self.has_changed = true;
                if let Rewritten::Field(field) = rewritten {
                    self.write_field(&field, output);
                }
            }
        }
    }

    /// The structure is read from the rewritten field: a client sees nothing else, and the
    /// surrogate of a surrogate has to be the same.
    fn write_field(&mut self, field: &[u8], output: &mut Vec<u8>) {
        self.entity.read(field);
        output.extend_from_slice(field);
    }

    fn give_up_field_if_long(&mut self, output: &mut Vec<u8>) {
        if self.buffer.len() > MAX_FIELD_SIZE {
            self.give_up_field(output);
        }
    }

    /// Ends the field before the last line, or gives up holding a field that is too long.
    fn give_up_field(&mut self, output: &mut Vec<u8>) {
        if self.line > 0 && self.line < self.buffer.len() && !self.last_line_continues() {
            return self.end_field(output);
        }
        let start = match self.buffer.last() {
            Some(b'\n') => LineStart::Yes,
            _ => LineStart::No,
        };
        let buffer = std::mem::take(&mut self.buffer);
        self.line = 0;
        self.write_masked(&buffer, output);
        self.state = State::LongField(start);
    }

    fn take_long_field<'a>(
        &mut self,
        start: LineStart,
        input: &'a [u8],
        output: &mut Vec<u8>,
    ) -> &'a [u8] {
        let continues = matches!(input.first(), Some(b' ' | b'\t'));
        if start == LineStart::Yes && !continues {
            self.state = State::Header;
            return input;
        }
        let (line, is_whole) = up_to_line_feed(input, usize::MAX);
        self.write_masked(line, output);
        self.state = State::LongField(if is_whole {
            LineStart::Yes
        } else {
            LineStart::No
        });
        input.get(line.len()..).unwrap_or_default()
    }

    fn write_masked(&mut self, octets: &[u8], output: &mut Vec<u8>) {
        self.has_changed |= !octets.is_ascii();
        let masked = octets
            .iter()
            .map(|octet| if octet.is_ascii() { *octet } else { b'?' });
        output.extend(masked);
    }

    /// After the empty line: a body follows, or the header of an embedded message.
    fn end_header(&mut self) {
        let default = Entity::new(Media::Other);
        let entity = std::mem::replace(&mut self.entity, default);
        self.state = match entity.into_media() {
            Media::Message => State::Header,
            Media::Multipart {
                boundary,
                parts_are_messages,
            } if self.open.len() < MAX_MULTIPART_DEPTH => {
                let parts_are = if parts_are_messages {
                    Media::Message
                } else {
                    Media::Other
                };
                self.open.push(Multipart {
                    boundary,
                    parts_are,
                });
                State::LineOfBody
            }
            Media::Multipart { .. } | Media::Other => self.state_in_body(),
        };
    }

    fn state_in_body(&self) -> State {
        if self.open.is_empty() {
            State::Rest
        } else {
            State::LineOfBody
        }
    }
}

/// Reading bodies.
impl Surrogate {
    /// Takes as much of a line as shows whether it is a delimiter.
    fn take_line_of_body<'a>(&mut self, input: &'a [u8], output: &mut Vec<u8>) -> &'a [u8] {
        let room = MAX_DELIMITER_LENGTH.saturating_sub(self.buffer.len());
        let (line, is_whole) = up_to_line_feed(input, room);
        self.buffer.extend_from_slice(line);
        let may_be_delimiter = b"--".starts_with(&self.buffer) || self.buffer.starts_with(b"--");
        if is_whole || !may_be_delimiter || self.buffer.len() >= MAX_DELIMITER_LENGTH {
            let line = std::mem::take(&mut self.buffer);
            output.extend_from_slice(&line);
            if !is_whole {
                self.state = State::RestOfLine;
            } else if may_be_delimiter {
                self.end_part(&line);
            }
        }
        input.get(line.len()..).unwrap_or_default()
    }

    fn take_rest_of_line<'a>(&mut self, input: &'a [u8], output: &mut Vec<u8>) -> &'a [u8] {
        let (line, is_whole) = up_to_line_feed(input, usize::MAX);
        output.extend_from_slice(line);
        if is_whole {
            self.state = State::LineOfBody;
        }
        input.get(line.len()..).unwrap_or_default()
    }

    /// Whether the line is a delimiter of an open multipart (RFC 2046 5.1.1). If so, it ends the
    /// part and all parts inside, and may begin the header of the next one.
    fn end_part(&mut self, line: &[u8]) -> bool {
        let Some(line) = line.strip_prefix(b"--") else {
            return false;
        };
        let line = line.trim_ascii_end();
        let mut closes = false;
        let found = self.open.iter().rposition(|multipart| {
            let behind = line.strip_prefix(multipart.boundary.as_slice());
            closes = behind == Some(b"--");
            closes || behind == Some(b"")
        });
        let Some(found) = found else {
            return false;
        };
        self.open.truncate(found.saturating_add(1));
        if closes {
            self.open.pop();
            self.state = self.state_in_body();
        } else if let Some(multipart) = self.open.last() {
            self.entity = Entity::new(multipart.parts_are.clone());
            self.state = State::Header;
        }
        self.line = 0;
        true
    }
}

/// The octets up to the next line feed, which is included, and whether there is one; at most
/// `max_length` octets.
fn up_to_line_feed(input: &[u8], max_length: usize) -> (&[u8], bool) {
    let input = input.get(..max_length).unwrap_or(input);
    match memchr::memchr(b'\n', input) {
        Some(at) => (input.get(..=at).unwrap_or(input), true),
        None => (input, false),
    }
}
