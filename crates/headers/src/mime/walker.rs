//! Walks through the parts of a message piece by piece, and reports them to a [`Visitor`].
//!
//! Headers are read line by line. In a body, only lines that begin with a hyphen are looked at.
//!
//! Surrogates have a walker of their own in `filter.rs`: their output must never change, so they
//! cannot follow corrections of this one.

use std::sync::LazyLock;

use memchr::memmem::Finder;

use super::body_format::{BodyFormat, BodyKind, FormatFields};
use super::delimiter::{Delimiter, MAX_DELIMITER_LENGTH};
use super::field_buffer::{FieldBuffer, FieldPiece};
use super::limits::{MAX_BOUNDARY_LENGTH, MAX_DEPTH};

static LINE_WITH_HYPHEN: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(b"\n-"));

/// Receives the parts of a message. For each part the calls are: `begin_part`, `field` for each
/// field, `begin_body`, then `text` and the calls for the parts inside, and `end_part`.
pub(super) trait Visitor {
    /// Maximum number of parts. The last one extends to the end of its multipart.
    const MAX_PARTS: usize;

    fn begin_part(&mut self, start: Position);

    fn field(&mut self, field: FieldPiece<'_>);

    /// A message has exactly one part inside. A damaged multipart may have none.
    fn begin_body(&mut self, start: Position, format: BodyFormat);

    /// Bytes of the innermost body, including the line end before a delimiter. For a multipart,
    /// these are its preamble and its epilogue.
    fn text(&mut self, text: &[u8]);

    fn end_part(&mut self, end: Position);
}

/// A position in a message.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Position {
    /// The number of bytes before it.
    pub(super) offset: u64,
    /// The number of line feeds before it.
    pub(super) lines: u64,
}

/// Follows the headers and boundaries of one message.
#[derive(Debug)]
pub(super) struct Walker<V> {
    pub(super) visitor: V,
    /// The parts whose bodies are being read, the outermost first.
    open: Vec<OpenBody>,
    /// The header that is being read; None in a body.
    header: Option<FormatFields>,
    field: FieldBuffer,
    line: Line,
    /// The start of a line that may be a delimiter. It is not yet counted in `position`.
    candidate: Vec<u8>,
    position: Position,
    /// Where parts end if a delimiter follows: the last line end of a body belongs to the delimiter
    /// (RFC 2046 5.1.1).
    text_end: Position,
    is_after_cr: bool,
    /// The number of parts so far. The first part inside of another is counted with that one.
    parts: usize,
}

/// What is known about the current line.
#[derive(Debug, Clone, Copy)]
enum Line {
    /// It may still be a delimiter.
    Undecided,
    /// It belongs to a header or a body.
    Content,
    Delimiter(Delimiter),
}

#[derive(Debug, Default)]
struct OpenBody {
    /// The boundary of a multipart, until its closing delimiter.
    boundary: Option<Vec<u8>>,
    is_digest: bool,
    has_parts: bool,
}

impl<V: Visitor> Walker<V> {
    pub(super) fn new(visitor: V) -> Self {
        let mut walker = Self {
            visitor,
            open: Vec::new(),
            header: None,
            field: FieldBuffer::default(),
            line: Line::Undecided,
            candidate: Vec::new(),
            position: Position::default(),
            text_end: Position::default(),
            is_after_cr: false,
            parts: 1,
        };
        walker.begin_part();
        walker
    }

    /// Whether the header of the outermost message has ended.
    pub(super) fn has_header(&self) -> bool {
        !self.open.is_empty()
    }

    pub(super) fn feed(&mut self, piece: &[u8]) {
        let mut rest = piece;
        while !rest.is_empty() {
            match self.line {
                Line::Undecided => self.take_candidate(&mut rest),
                Line::Content => self.take_content(&mut rest),
                Line::Delimiter(delimiter) => self.read_delimiter(delimiter, take_line(&mut rest)),
            }
        }
    }

    /// Ends the message, and with it all open parts.
    pub(super) fn finish(mut self) -> V {
        if !self.candidate.is_empty() {
            self.decide_candidate();
        }
        self.end_parts(0, self.position);
        self.visitor
    }

    fn take_candidate(&mut self, rest: &mut &[u8]) {
        if self.candidate.is_empty() && !(rest.starts_with(b"-") && self.has_boundaries()) {
            self.line = Line::Content;
            return;
        }

        let room = MAX_DELIMITER_LENGTH.saturating_sub(self.candidate.len());
        let line = take_line(&mut rest.get(..room).unwrap_or(rest));
        self.candidate.extend_from_slice(line);
        *rest = rest.get(line.len()..).unwrap_or_default();

        if line.ends_with(b"\n") || line.len() == room {
            self.decide_candidate();
        }
    }

    fn decide_candidate(&mut self) {
        let mut line = std::mem::take(&mut self.candidate);
        match self.delimiter(&line) {
            Some(delimiter) => {
                self.end_parts(delimiter.depth.saturating_add(1), self.text_end);
                self.read_delimiter(delimiter, &line);
            }
            None => self.read_content(&line),
        }

        // The next candidate uses the same allocation.
        line.clear();
        self.candidate = line;
    }

    fn has_boundaries(&self) -> bool {
        self.open.iter().any(|body| body.boundary.is_some())
    }

    /// None if the line is no delimiter, or one that has to be read as text.
    fn delimiter(&self, line: &[u8]) -> Option<Delimiter> {
        let bodies = self.open.iter().enumerate();
        let boundaries =
            bodies.filter_map(|(depth, body)| Some((depth, body.boundary.as_deref()?)));
        let delimiter = Delimiter::find(line, boundaries)?;

        let has_parts = self.open.get(delimiter.depth)?.has_parts;
        let is_effective = if delimiter.is_closing {
            has_parts
        } else {
            !has_parts || self.parts < V::MAX_PARTS
        };
        is_effective.then_some(delimiter)
    }

    /// Reads a delimiter line, or a piece of it. The next part begins after its line end.
    fn read_delimiter(&mut self, delimiter: Delimiter, line: &[u8]) {
        self.line = Line::Delimiter(delimiter);
        self.advance(line);
        let Some(multipart) = self.open.last_mut().filter(|_| line.ends_with(b"\n")) else {
            return;
        };

        if delimiter.is_closing {
            multipart.boundary = None;
            return;
        }
        if std::mem::replace(&mut multipart.has_parts, true) {
            self.parts = self.parts.saturating_add(1);
        }
        self.begin_part();
    }

    /// Takes the bytes up to the next line that needs attention.
    fn take_content(&mut self, rest: &mut &[u8]) {
        let line_feed = if self.header.is_some() {
            memchr::memchr(b'\n', rest)
        } else if self.has_boundaries() {
            LINE_WITH_HYPHEN.find(rest)
        } else {
            None
        };
        self.read_content(take_through(rest, line_feed));
    }

    /// Reads bytes of a body, or at most one line of a header.
    fn read_content(&mut self, content: &[u8]) {
        let has_crlf = content.ends_with(b"\r\n") || (self.is_after_cr && content == b"\n");
        self.line = Line::Content;
        self.advance(content);

        if let Some(header) = &mut self.header {
            let visitor = &mut self.visitor;
            self.field.feed(content, |field| {
                header.read(field);
                visitor.field(field);
            });
            if self.field.has_blank_line() {
                self.end_header();
            }
            return;
        }

        self.visitor.text(content);
        if content.ends_with(b"\n") {
            self.text_end = Position {
                offset: self
                    .position
                    .offset
                    .saturating_sub(if has_crlf { 2 } else { 1 }),
                lines: self.position.lines.saturating_sub(1),
            };
        }
    }

    fn advance(&mut self, bytes: &[u8]) {
        let lines = memchr::memchr_iter(b'\n', bytes).count();
        self.position = Position {
            offset: self.position.offset.saturating_add(bytes.len() as u64),
            lines: self.position.lines.saturating_add(lines as u64),
        };
        self.text_end = self.position;

        self.is_after_cr = bytes.ends_with(b"\r");
        if bytes.ends_with(b"\n") {
            self.line = Line::Undecided;
        }
    }

    fn begin_part(&mut self) {
        self.header = Some(FormatFields::default());
        self.visitor.begin_part(self.position);
    }

    fn end_header(&mut self) {
        let mut header = self.header.take().unwrap_or_default();
        self.field.finish(|field| {
            header.read(field);
            self.visitor.field(field);
        });

        let is_in_digest = self.open.last().is_some_and(|body| body.is_digest);
        self.begin_body(header.into_format(is_in_digest));
    }

    fn begin_body(&mut self, mut format: BodyFormat) {
        if format.kind() != BodyKind::Single {
            if self.open.len() < MAX_DEPTH && self.parts < V::MAX_PARTS {
                self.parts = self.parts.saturating_add(1);
            } else {
                format.set_type(b"application", b"octet-stream");
            }
        }

        let kind = format.kind();
        let mut body = OpenBody::default();
        if kind == BodyKind::Multipart {
            let boundary = format.parameter("boundary").map(<[u8]>::trim_ascii_end);
            let boundary = boundary.filter(|boundary| boundary.len() <= MAX_BOUNDARY_LENGTH);
            body.boundary = boundary.map(<[u8]>::to_vec);
            body.is_digest = format.has_subtype("digest");
        }
        self.open.push(body);

        self.visitor.begin_body(self.position, format);
        if kind == BodyKind::Message {
            self.begin_part();
        }
    }

    /// Ends the innermost parts, until `remaining` are open.
    fn end_parts(&mut self, remaining: usize, end: Position) {
        // The end of one header may begin that of an enclosed message.
        while self.header.is_some() {
            self.end_header();
        }

        while self.open.len() > remaining {
            self.open.pop();
            self.visitor.end_part(end);
        }
    }
}

/// Takes the first line of `rest` with its line feed, or everything if there is none.
fn take_line<'p>(rest: &mut &'p [u8]) -> &'p [u8] {
    take_through(rest, memchr::memchr(b'\n', rest))
}

/// Takes the bytes up to and including the position `last`, or everything if that is None.
pub(super) fn take_through<'p>(rest: &mut &'p [u8], last: Option<usize>) -> &'p [u8] {
    let taken = last.and_then(|last| rest.split_off(..=last));
    taken.unwrap_or_else(|| std::mem::take(rest))
}
