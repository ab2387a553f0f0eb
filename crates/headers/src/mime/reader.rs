//! Builds the [`Structure`] of a message from the parts that the walker finds.

use super::body_format::{BodyFormat, BodyKind};
use super::budget::{Budget, compact};
use super::envelope::EnvelopeFields;
use super::field_buffer::FieldPiece;
use super::limits::{MAX_ENVELOPES_SIZE, MAX_PART_FIELDS_SIZE, MAX_PARTS};
use super::part_fields::PartFields;
use super::walker::{Position, Visitor, Walker};
use super::{Content, Envelope, Part, Structure};

/// Reads the structure of one message, piece by piece. Any bytes have a valid structure.
///
/// ```
/// use cassmail_headers::mime::{SectionText, StructureReader};
///
/// let mut reader = StructureReader::new();
/// reader.feed(b"Subject: Hello\r\n\r\nIt wo");
/// reader.feed(b"rks.\r\n");
/// let structure = reader.finish();
/// assert_eq!(structure.envelope.subject.as_deref(), Some(&b"Hello"[..]));
/// assert_eq!(structure.section(&[1], SectionText::Whole), Some(18..29));
/// ```
#[derive(Debug)]
pub struct StructureReader(Walker<TreeBuilder>);

impl StructureReader {
    /// Creates a reader at the start of a message.
    pub fn new() -> Self {
        Self(Walker::new(TreeBuilder {
            header: OpenHeader::default(),
            open: Vec::new(),
            message: None,
            envelope_budget: Budget::new(MAX_ENVELOPES_SIZE),
            part_budget: Budget::new(MAX_PART_FIELDS_SIZE),
        }))
    }

    /// Takes the next piece of the message.
    pub fn feed(&mut self, piece: &[u8]) {
        self.0.feed(piece);
    }

    /// Whether the header of the message has ended. From then on, more input changes neither the
    /// envelope nor the range of the header.
    pub fn has_header(&self) -> bool {
        self.0.has_header()
    }

    /// The structure of the bytes that were fed.
    pub fn finish(self) -> Structure {
        self.0.finish().message.unwrap_or_else(|| Structure {
            envelope: Envelope::default(),
            root: plain_text_at(0),
        })
    }
}

impl Default for StructureReader {
    fn default() -> Self {
        Self::new()
    }
}

#[derive(Debug)]
struct TreeBuilder {
    header: OpenHeader,
    /// The parts whose bodies are being read, the outermost first.
    open: Vec<OpenPart>,
    /// The outermost message, once it has ended.
    message: Option<Structure>,
    envelope_budget: Budget,
    part_budget: Budget,
}

/// The header that is being read.
#[derive(Debug, Default)]
struct OpenHeader {
    start: u64,
    fields: PartFields,
    /// None unless it is the header of a message.
    envelope: Option<EnvelopeFields>,
}

#[derive(Debug)]
struct OpenPart {
    part: Part,
    kind: BodyKind,
    /// None unless the part is a message.
    envelope: Option<Envelope>,
    /// The number of line feeds before the body.
    lines_before: u64,
    /// The parts of a multipart that have ended.
    children: Vec<Part>,
}

impl Visitor for TreeBuilder {
    const MAX_PARTS: usize = MAX_PARTS;

    fn begin_part(&mut self, start: Position) {
        let parent = self.open.last();
        let is_message = parent.is_none_or(|parent| parent.kind == BodyKind::Message);
        self.header = OpenHeader {
            start: start.offset,
            fields: PartFields::default(),
            envelope: is_message.then(EnvelopeFields::default),
        };
    }

    fn field(&mut self, field: FieldPiece<'_>) {
        if !field.is_first {
            return;
        }

        self.header.fields.read(field);
        if let Some(envelope) = &mut self.header.envelope {
            envelope.read(field);
        }
    }

    fn begin_body(&mut self, start: Position, format: BodyFormat) {
        let header = std::mem::take(&mut self.header);
        let range = header.start..start.offset;
        let budget = &mut self.envelope_budget;
        self.open.push(OpenPart {
            kind: format.kind(),
            part: header
                .fields
                .into_part(range, format, &mut self.part_budget),
            envelope: header.envelope.map(|fields| fields.into_envelope(budget)),
            lines_before: start.lines,
            children: Vec::new(),
        });
    }

    fn text(&mut self, _: &[u8]) {}

    fn end_part(&mut self, end: Position) {
        let Some(mut ended) = self.open.pop() else {
            return;
        };
        let envelope = ended.envelope.take();
        let part = ended.into_part(end);

        match (self.open.last_mut(), envelope) {
            (Some(parent), None) => parent.children.push(part),
            (parent, envelope) => {
                let message = Structure {
                    envelope: envelope.unwrap_or_default(),
                    root: part,
                };
                match parent {
                    Some(parent) => parent.part.content = Content::Message(Box::new(message)),
                    None => self.message = Some(message),
                }
            }
        }
    }
}

impl OpenPart {
    fn into_part(mut self, end: Position) -> Part {
        let mut part = self.part;
        part.body.end = end.offset;
        part.lines = end.lines.saturating_sub(self.lines_before);
        if self.kind != BodyKind::Multipart {
            return part;
        }

        // IMAP requires a part. With the whole body as that part, the user can still read it.
        if self.children.is_empty() {
            self.children.push(Part {
                body: part.body.clone(),
                lines: part.lines,
                ..plain_text_at(part.body.start)
            });
        }
        part.content = Content::Multipart(compact(self.children));
        part
    }
}

/// An empty part without a header.
fn plain_text_at(offset: u64) -> Part {
    let format = BodyFormat::plain_text();
    PartFields::default().into_part(offset..offset, format, &mut Budget::new(0))
}
