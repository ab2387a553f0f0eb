//! The structure of a message: its envelope, its tree of parts, and where their sections are.

use std::ops::Range;

use super::{Envelope, Parameter};

/// A message, or a message that is enclosed in another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Structure {
    /// The main fields of the header.
    pub envelope: Envelope,
    /// The message as a part: its header and its body.
    pub root: Part,
}

/// A header and its body (RFC 2045 2.4). Ranges count bytes from the start of the outermost
/// message. Values are unfolded and trimmed, contain no NUL, CR or LF, and keep their case and
/// their encoded words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// The header, with its blank line if it has one.
    pub header: Range<u64>,
    /// The body, which begins where the header ends.
    pub body: Range<u64>,
    /// The number of line feeds in the body.
    pub lines: u64,
    /// The type, such as `text`. It is `multipart` exactly if the content is.
    pub media_type: Vec<u8>,
    /// The subtype, such as `plain`.
    pub subtype: Vec<u8>,
    /// The parameters of Content-Type. A text always has a charset.
    pub parameters: Vec<Parameter>,
    /// Content-ID.
    pub id: Option<Vec<u8>>,
    /// Content-Description.
    pub description: Option<Vec<u8>>,
    /// Content-Transfer-Encoding; `7bit` by default.
    pub encoding: Vec<u8>,
    /// Content-MD5.
    pub md5: Option<Vec<u8>>,
    /// Content-Disposition.
    pub disposition: Option<Disposition>,
    /// The tags in Content-Language.
    pub languages: Vec<Vec<u8>>,
    /// Content-Location.
    pub location: Option<Vec<u8>>,
    /// The parts inside the body.
    pub content: Content,
}

/// How a client should present a part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disposition {
    /// Usually `inline` or `attachment`.
    pub kind: Vec<u8>,
    /// Parameters such as `filename`.
    pub parameters: Vec<Parameter>,
}

/// What the body of a part consists of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// No other parts.
    Single,
    /// The parts of a `multipart`; at least one, as the grammar of IMAP requires.
    Multipart(Vec<Part>),
    /// The message in a `message/rfc822`.
    Message(Box<Structure>),
}

/// What follows the part numbers in the name of a section (RFC 3501 6.4.5).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SectionText {
    /// Nothing: the whole message, or the body of a part.
    Whole,
    /// `HEADER`: the header of the message, or of an enclosed message.
    Header,
    /// `TEXT`: the body of the message, or of an enclosed message.
    Text,
    /// `MIME`: the header of a part.
    Mime,
}

impl Structure {
    /// The bytes of the section with the part numbers `path` (RFC 3501 6.4.5). None if the message
    /// has no such section.
    pub fn section(&self, path: &[u32], text: SectionText) -> Option<Range<u64>> {
        let Some((&first, inner)) = path.split_first() else {
            return match text {
                SectionText::Whole => Some(self.root.header.start..self.root.body.end),
                SectionText::Header => Some(self.root.header.clone()),
                SectionText::Text => Some(self.root.body.clone()),
                SectionText::Mime => None,
            };
        };

        let part = inner
            .iter()
            .try_fold(self.part(first)?, |part, &number| part.child(number))?;
        match (text, &part.content) {
            (SectionText::Whole, _) => Some(part.body.clone()),
            (SectionText::Mime, _) => Some(part.header.clone()),
            (_, Content::Message(message)) => message.section(&[], text),
            _ => None,
        }
    }

    /// The part with this number. A message that is not multipart is its own part 1.
    fn part(&self, number: u32) -> Option<&Part> {
        match self.root.content {
            Content::Multipart(_) => self.root.child(number),
            _ => (number == 1).then_some(&self.root),
        }
    }
}

impl Part {
    fn child(&self, number: u32) -> Option<&Self> {
        match &self.content {
            Content::Single => None,
            Content::Multipart(parts) => parts.get(usize::try_from(number.checked_sub(1)?).ok()?),
            Content::Message(message) => message.part(number),
        }
    }
}
