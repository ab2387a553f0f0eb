//! The format of the row with which a mail folder lists a message.
//!
//! | fields | present |
//! |---|---|
//! | size, imported UIDL, recipient | always |
//! | size of the surrogate | if there is one; zero if there is none and more fields follow |
//! | presence bits, body, UID or zero, system flags, keywords, date, origin | from format 6 on |

use cassmail_mail::{
    Address, Attributes, Flags, InternalDate, MaildropEntry, MessageId, SurrogateSize, Uid, Uidl,
};

use crate::decode::{Decoder, put_text, put_varint};
use crate::segment::{optional, parse_optional};

/// The presence bit that says that the size of the surrogate is one.
const HAS_SURROGATE: u8 = 1;

/// The presence bits of the optional fields.
const HAS_DATE: u8 = 2;
const HAS_ORIGIN: u8 = 4;
const HAS_BODY: u8 = 8;

/// A message, as one owner lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MaildropRow {
    /// The size as the session sends it: with the line that names the recipient.
    pub(crate) size: u64,
    /// The size of the surrogate as the session sends it.
    pub(crate) surrogate_size: Option<SurrogateSize>,
    pub(crate) recipient: Option<Address>,
    pub(crate) imported_uidl: Option<Uidl>,
    /// None until an IMAP session finds the message.
    pub(crate) uid: Option<Uid>,
    pub(crate) attributes: Attributes,
    /// The ID of the body if the message is a copy, and shares that of its original.
    pub(crate) body: Option<MessageId>,
}

impl MaildropRow {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(40);
        put_varint(&mut value, self.size);
        put_text(&mut value, &optional(self.imported_uidl.as_ref()));
        put_text(&mut value, &optional(self.recipient.as_ref()));

        let surrogate_size = self.surrogate_size.map(SurrogateSize::octets);
        if self.has_imap_fields() {
            put_varint(&mut value, surrogate_size.unwrap_or(0));
            self.encode_imap_fields(&mut value);
        } else if let Some(size) = surrogate_size {
            put_varint(&mut value, size);
        }
        value
    }

    /// Whether the row needs format 6.
    pub(crate) fn has_imap_fields(&self) -> bool {
        self.uid.is_some() || self.body.is_some() || self.attributes != Attributes::of_new_mail()
    }

    fn encode_imap_fields(&self, value: &mut Vec<u8>) {
        let Attributes {
            flags,
            date,
            origin,
        } = &self.attributes;
        let presence = self.surrogate_size.map_or(0, |_| HAS_SURROGATE)
            | date.map_or(0, |_| HAS_DATE)
            | origin.map_or(0, |_| HAS_ORIGIN)
            | self.body.map_or(0, |_| HAS_BODY);
        value.push(presence);

        value.extend(self.body.into_iter().flat_map(MessageId::to_key));
        put_varint(value, self.uid.map_or(0, Uid::get).into());
        value.push(flags.system_bits());
        put_text(value, flags.keyword_text());
        if let Some(date) = date {
            value.extend_from_slice(&date.seconds.to_be_bytes());
        }
        value.extend(origin.iter().copied().flat_map(MessageId::to_key));
    }

    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(value);
        let mut row = Self {
            size: decoder.varint()?,
            imported_uidl: parse_optional(decoder.text()?)?,
            recipient: parse_optional(decoder.text()?)?,
            surrogate_size: take_surrogate_size(&mut decoder)?,
            uid: None,
            attributes: Attributes::of_new_mail(),
            body: None,
        };
        if decoder.is_empty() {
            return Some(row);
        }

        let presence = decoder.u8()?;
        if presence & HAS_BODY != 0 {
            row.body = Some(MessageId::from_key(decoder.array()?));
        }
        row.uid = match decoder.varint()? {
            0 => None,
            number => Some(Uid::new(number.try_into().ok()?)?),
        };
        row.attributes.flags = Flags::from_stored(decoder.u8()?, decoder.text()?);
        if presence & HAS_DATE != 0 {
            let seconds = decoder.u64()?.cast_signed();
            row.attributes.date = Some(InternalDate { seconds });
        }
        if presence & HAS_ORIGIN != 0 {
            row.attributes.origin = Some(MessageId::from_key(decoder.array()?));
        }
        Some(row)
    }

    /// Reads only the ID of the body that the row of this message owns.
    pub(crate) fn decode_body(id: MessageId, value: &[u8]) -> MessageId {
        let shared_body = |mut decoder: Decoder<'_>| {
            let _size = decoder.varint()?;
            let _imported_uidl = decoder.text()?;
            let _recipient = decoder.text()?;
            let _surrogate_size = decoder.varint()?;
            decoder.u8().filter(|presence| presence & HAS_BODY != 0)?;
            decoder.array().map(MessageId::from_key)
        };
        shared_body(Decoder(value)).unwrap_or(id)
    }

    /// The message as a listing shows it.
    pub(crate) fn entry(&self, id: MessageId) -> MaildropEntry {
        MaildropEntry {
            id,
            size: self.size,
            surrogate_size: self.surrogate_size,
            imported_uidl: self.imported_uidl.clone().map(Box::new),
        }
    }

    /// Reads only the size.
    pub(crate) fn decode_size(value: &[u8]) -> Option<u64> {
        Decoder(value).varint()
    }

    /// Reads only what a listing needs.
    pub(crate) fn decode_entry(id: MessageId, value: &[u8]) -> Option<MaildropEntry> {
        let mut decoder = Decoder(value);
        let size = decoder.varint()?;
        let imported_uidl: Option<Uidl> = parse_optional(decoder.text()?)?;
        let _recipient = decoder.text()?;
        Some(MaildropEntry {
            id,
            size,
            surrogate_size: take_surrogate_size(&mut decoder)?,
            imported_uidl: imported_uidl.map(Box::new),
        })
    }
}

/// `Some(None)` if there is no surrogate, `None` if the value is invalid.
#[expect(clippy::option_option, reason = "absent and wrong are not the same")]
fn take_surrogate_size(decoder: &mut Decoder<'_>) -> Option<Option<SurrogateSize>> {
    if decoder.is_empty() {
        return Some(None);
    }

    let size = SurrogateSize::new(decoder.varint()?);
    let presence = decoder.0.first().copied().unwrap_or(HAS_SURROGATE);
    Some((presence & HAS_SURROGATE != 0).then_some(size))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_decoded_as_they_were_encoded_with_any_of_their_optional_fields() {
        let id = MessageId::from_key([1; 16]);
        for fields in 0..512_u16 {
            let has = |bit: u16| fields & (1 << bit) != 0;
            let row = MaildropRow {
                size: 10_040,
                surrogate_size: has(0).then(|| SurrogateSize::new(if has(1) { 9_000 } else { 0 })),
                recipient: "\"a b\"@x.example".parse().ok().filter(|_| has(2)),
                imported_uidl: "old".parse().ok().filter(|_| has(3)),
                uid: Uid::new(70_000).filter(|_| has(4)),
                attributes: Attributes {
                    flags: Flags::from_names(["\\Seen", "Work"].into_iter().filter(|_| has(5)))
                        .unwrap(),
                    date: has(6).then_some(InternalDate { seconds: -5 }),
                    origin: has(7).then_some(MessageId::from_key([2; 16])),
                },
                body: has(8).then_some(MessageId::from_key([3; 16])),
            };

            let value = row.encode();
            assert_eq!(MaildropRow::decode_entry(id, &value), Some(row.entry(id)));
            assert_eq!(MaildropRow::decode_body(id, &value), row.body.unwrap_or(id));
            assert_eq!(MaildropRow::decode(&value), Some(row));
        }
    }

    /// The formats that rows had before there were surrogates, and before IMAP.
    #[test]
    fn a_row_without_newer_fields_keeps_the_old_format() {
        let mut value = Vec::new();
        put_varint(&mut value, 300);
        put_text(&mut value, "old");
        put_text(&mut value, "b@x.example");
        let row = MaildropRow::decode(&value).unwrap();
        assert_eq!((row.size, row.surrogate_size), (300, None));
        assert_eq!(row.encode(), value);

        put_varint(&mut value, 280);
        let row = MaildropRow::decode(&value).unwrap();
        assert_eq!(row.surrogate_size, Some(SurrogateSize::new(280)));
        assert_eq!(row.encode(), value);
    }
}
