//! Encodes a summary for a store.
//!
//! Values follow each other in the order of their declaration. A number is in LEB128. A list begins
//! with its length, a text is a list of bytes, and an option is a list of at most one value. An
//! enum begins with the number of its variant. No value has a type tag.

use std::ops::Range;

use super::{EncodedSummary, Extent, MAX_ENCODED_SIZE, Summary, VERSION};
use crate::mime::{Address, Content, Disposition, Envelope, Parameter, Part, Structure};

impl Summary {
    /// Encodes the summary of a message with this size in bytes; none if it is too large.
    pub fn encode(&self, message_size: u64) -> Option<EncodedSummary> {
        let is_whole = u8::from(self.extent == Extent::Whole);
        let header = &self.header.as_ref()?.0;
        let mut bytes = Vec::with_capacity(header.len().saturating_mul(2));
        bytes.extend([VERSION, is_whole]);
        message_size.encode(&mut bytes);
        header.encode(&mut bytes);
        self.structure.encode(&mut bytes);

        let rank = VERSION.saturating_mul(2).saturating_add(is_whole);
        (bytes.len() <= MAX_ENCODED_SIZE).then_some(EncodedSummary { rank, bytes })
    }
}

trait Encode {
    fn encode(&self, output: &mut Vec<u8>);
}

impl Encode for u8 {
    fn encode(&self, output: &mut Vec<u8>) {
        output.push(*self);
    }
}

impl Encode for u64 {
    fn encode(&self, output: &mut Vec<u8>) {
        let mut rest = *self;
        while rest >= 0x80 {
            output.push(rest.to_le_bytes()[0] | 0x80);
            rest >>= 7;
        }
        output.push(rest.to_le_bytes()[0]);
    }
}

impl<T: Encode> Encode for [T] {
    fn encode(&self, output: &mut Vec<u8>) {
        (self.len() as u64).encode(output);
        for element in self {
            element.encode(output);
        }
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, output: &mut Vec<u8>) {
        self.as_slice().encode(output);
    }
}

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, output: &mut Vec<u8>) {
        self.as_slice().encode(output);
    }
}

impl Encode for Range<u64> {
    fn encode(&self, output: &mut Vec<u8>) {
        self.start.encode(output);
        self.end.encode(output);
    }
}

impl Encode for Structure {
    fn encode(&self, output: &mut Vec<u8>) {
        self.envelope.encode(output);
        self.root.encode(output);
    }
}

impl Encode for Envelope {
    fn encode(&self, output: &mut Vec<u8>) {
        self.date.encode(output);
        self.subject.encode(output);
        self.from.encode(output);
        self.sender.encode(output);
        self.reply_to.encode(output);
        self.to.encode(output);
        self.cc.encode(output);
        self.bcc.encode(output);
        self.in_reply_to.encode(output);
        self.message_id.encode(output);
    }
}

impl Encode for Address {
    fn encode(&self, output: &mut Vec<u8>) {
        match self {
            Self::Mailbox {
                name,
                route,
                local_part,
                domain,
            } => {
                output.push(0);
                name.encode(output);
                route.encode(output);
                local_part.encode(output);
                domain.encode(output);
            }
            Self::GroupStart(name) => {
                output.push(1);
                name.encode(output);
            }
            Self::GroupEnd => output.push(2),
        }
    }
}

impl Encode for Part {
    fn encode(&self, output: &mut Vec<u8>) {
        self.header.encode(output);
        self.body.encode(output);
        self.lines.encode(output);
        self.media_type.encode(output);
        self.subtype.encode(output);
        self.parameters.encode(output);
        self.id.encode(output);
        self.description.encode(output);
        self.encoding.encode(output);
        self.md5.encode(output);
        self.disposition.encode(output);
        self.languages.encode(output);
        self.location.encode(output);
        self.content.encode(output);
    }
}

impl Encode for Parameter {
    fn encode(&self, output: &mut Vec<u8>) {
        self.name.encode(output);
        self.value.encode(output);
    }
}

impl Encode for Disposition {
    fn encode(&self, output: &mut Vec<u8>) {
        self.kind.encode(output);
        self.parameters.encode(output);
    }
}

impl Encode for Content {
    fn encode(&self, output: &mut Vec<u8>) {
        match self {
            Self::Single => output.push(0),
            Self::Multipart(parts) => {
                output.push(1);
                parts.encode(output);
            }
            Self::Message(message) => {
                output.push(2);
                message.encode(output);
            }
        }
    }
}
