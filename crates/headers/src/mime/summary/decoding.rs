//! Decodes a summary from a store; `encoding.rs` describes the format.

use std::ops::Range;

use super::{Extent, MAX_ENCODED_SIZE, ShortHeader, Summary, VERSION};
use crate::mime::limits::MAX_DEPTH;
use crate::mime::{Address, Content, Disposition, Envelope, Parameter, Part, Structure};

impl Summary {
    /// Decodes the summary of a message with this size in bytes. None if the bytes are no summary,
    /// or that of another version or size. All ranges of the result lie within the message.
    pub fn decode(bytes: &[u8], message_size: u64) -> Option<Self> {
        let (mut decoder, extent) = Decoder::begin(bytes, message_size)?;
        let header = ShortHeader(decoder.text()?);
        let structure = decoder.structure()?;
        decoder.rest.is_empty().then_some(Self {
            extent,
            structure,
            header: Some(header),
        })
    }
}

impl ShortHeader {
    /// Like [`Summary::decode`], only for the header.
    pub fn of_summary(bytes: &[u8], message_size: u64) -> Option<Self> {
        let (mut decoder, _) = Decoder::begin(bytes, message_size)?;
        decoder.text().map(Self)
    }
}

impl Envelope {
    /// Like [`Summary::decode`], only for the envelope.
    pub fn of_summary(bytes: &[u8], message_size: u64) -> Option<Self> {
        Decoder::at_envelope(bytes, message_size)?.envelope()
    }

    /// Like [`Self::of_summary`], but all fields besides the date and the subject stay empty.
    pub fn brief_of_summary(bytes: &[u8], message_size: u64) -> Option<Self> {
        let mut decoder = Decoder::at_envelope(bytes, message_size)?;
        Some(Self {
            date: decoder.option(Decoder::text)?,
            subject: decoder.option(Decoder::text)?,
            ..Self::default()
        })
    }
}

/// Each method takes one value, and returns None if the bytes are not valid.
struct Decoder<'a> {
    rest: &'a [u8],
    message_size: u64,
    /// The number of parts around the next one.
    depth: usize,
}

impl<'a> Decoder<'a> {
    /// Takes what precedes the header.
    fn begin(bytes: &'a [u8], message_size: u64) -> Option<(Self, Extent)> {
        let mut decoder = Decoder {
            rest: bytes,
            message_size,
            depth: 0,
        };
        if bytes.len() > MAX_ENCODED_SIZE || decoder.byte()? != VERSION {
            return None;
        }

        let extent = match decoder.byte()? {
            0 => Extent::Header,
            1 => Extent::Whole,
            _ => return None,
        };
        (decoder.number()? == message_size).then_some((decoder, extent))
    }

    fn at_envelope(bytes: &'a [u8], message_size: u64) -> Option<Self> {
        let (mut decoder, _) = Self::begin(bytes, message_size)?;
        let _header = decoder.slice()?;
        Some(decoder)
    }

    fn byte(&mut self) -> Option<u8> {
        self.rest.split_off_first().copied()
    }

    fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in (0..u64::BITS).step_by(7) {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }

    fn slice(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(self.number()?).ok()?;
        self.rest.split_off(..length)
    }

    fn text(&mut self) -> Option<Vec<u8>> {
        self.slice().map(<[u8]>::to_vec)
    }

    /// Each element takes at least one byte, so a wrong length costs neither time nor memory.
    fn list<T>(&mut self, element: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut list = Vec::new();
        for _ in 0..self.number()? {
            list.push(element(self)?);
        }
        Some(list)
    }

    #[expect(clippy::option_option, reason = "the outer one is for ?")]
    fn option<T>(&mut self, value: fn(&mut Self) -> Option<T>) -> Option<Option<T>> {
        match self.byte()? {
            0 => Some(None),
            1 => value(self).map(Some),
            _ => None,
        }
    }

    fn range(&mut self) -> Option<Range<u64>> {
        let start = self.number()?;
        let end = self.number()?;
        (start <= end && end <= self.message_size).then_some(start..end)
    }

    fn structure(&mut self) -> Option<Structure> {
        Some(Structure {
            envelope: self.envelope()?,
            root: self.part()?,
        })
    }

    fn envelope(&mut self) -> Option<Envelope> {
        Some(Envelope {
            date: self.option(Self::text)?,
            subject: self.option(Self::text)?,
            from: self.list(Self::address)?,
            sender: self.list(Self::address)?,
            reply_to: self.list(Self::address)?,
            to: self.list(Self::address)?,
            cc: self.list(Self::address)?,
            bcc: self.list(Self::address)?,
            in_reply_to: self.option(Self::text)?,
            message_id: self.option(Self::text)?,
        })
    }

    fn address(&mut self) -> Option<Address> {
        match self.byte()? {
            0 => Some(Address::Mailbox {
                name: self.option(Self::text)?,
                route: self.option(Self::text)?,
                local_part: self.text()?,
                domain: self.text()?,
            }),
            1 => self.text().map(Address::GroupStart),
            2 => Some(Address::GroupEnd),
            _ => None,
        }
    }

    fn part(&mut self) -> Option<Part> {
        if self.depth > MAX_DEPTH {
            return None;
        }

        Some(Part {
            header: self.range()?,
            body: self.range()?,
            lines: self.number()?,
            media_type: self.text()?,
            subtype: self.text()?,
            parameters: self.list(Self::parameter)?,
            id: self.option(Self::text)?,
            description: self.option(Self::text)?,
            encoding: self.text()?,
            md5: self.option(Self::text)?,
            disposition: self.option(Self::disposition)?,
            languages: self.list(Self::text)?,
            location: self.option(Self::text)?,
            content: self.content()?,
        })
    }

    fn parameter(&mut self) -> Option<Parameter> {
        Some(Parameter {
            name: self.text()?,
            value: self.text()?,
        })
    }

    fn disposition(&mut self) -> Option<Disposition> {
        Some(Disposition {
            kind: self.text()?,
            parameters: self.list(Self::parameter)?,
        })
    }

    fn content(&mut self) -> Option<Content> {
        let depth = self.depth;
        self.depth = depth.saturating_add(1);

        let content = match self.byte()? {
            0 => Content::Single,
            1 => Content::Multipart(self.list(Self::part).filter(|parts| !parts.is_empty())?),
            2 => Content::Message(Box::new(self.structure()?)),
            _ => return None,
        };
        self.depth = depth;
        Some(content)
    }
}
