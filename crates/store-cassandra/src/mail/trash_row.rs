//! An entry of the trash, in one cell.
//!
//! Both sides of a cut may remove a message. They use the same write timestamp, so Cassandra keeps
//! the greater cell: the whole entry with the later expiry.

use std::str::FromStr;

use cassmail_mail::{Attributes, Flags, InternalDate, MessageId, SurrogateSize};
use cassmail_store::encoding::{Decoder, put_text, put_varint};
use cassmail_store::trash::{TrashEntry, TrashKey, TrashTimes};

use crate::mail::listing::{Body, ListedMessage, MessageLocation};

/// The row that a message had in its mailbox, with its times.
#[derive(Debug, Clone)]
pub(crate) struct TrashRow {
    pub(crate) listed: ListedMessage,
    pub(crate) attributes: Attributes,
    pub(crate) times: TrashTimes,
}

impl TrashRow {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let listed = &self.listed;
        let mut cell = self.times.encode();

        cell.push(u8::from(listed.location.body != Body::Inline));
        if let Body::Chunks {
            blob,
            count,
            shared,
        } = listed.location.body
        {
            cell.extend(blob.to_key());
            cell.extend(count.to_be_bytes());
            cell.push(shared.into());
        }

        put_varint(&mut cell, listed.size);
        put_optional(&mut cell, listed.surrogate_size.map(SurrogateSize::octets));
        put_optional(&mut cell, listed.recipient.as_ref());
        put_optional(&mut cell, listed.uidl.as_ref());

        // The entries of earlier versions end here.
        if self.attributes != Attributes::of_new_mail() {
            let Attributes {
                flags,
                date,
                origin,
            } = &self.attributes;
            cell.push(flags.system_bits());
            put_text(&mut cell, flags.keyword_text());
            put_optional(&mut cell, date.map(|date| date.seconds));
            cell.extend(origin.iter().copied().flat_map(MessageId::to_key));
        }
        cell
    }

    pub(crate) fn decode(bucket: MessageId, id: MessageId, cell: &[u8]) -> Option<Self> {
        let cell = &mut Decoder(cell);
        let times = TrashTimes::decode(cell)?;

        let chunks = cell.option(|cell| {
            Some(Body::Chunks {
                blob: MessageId::from_key(cell.array()?),
                count: i16::from_be_bytes(cell.array()?),
                shared: cell.u8()? != 0,
            })
        })?;
        let body = chunks.unwrap_or(Body::Inline);

        let listed = ListedMessage {
            location: MessageLocation { id, bucket, body },
            size: cell.varint()?,
            surrogate_size: cell.option(parse)?.map(SurrogateSize::new),
            recipient: cell.option(parse)?,
            uidl: cell.option(parse)?,
        };

        let mut attributes = Attributes::of_new_mail();
        if !cell.is_empty() {
            attributes.flags = Flags::from_stored(cell.u8()?, cell.text()?);
            attributes.date = cell.option(parse)?.map(|seconds| InternalDate { seconds });
        }
        if !cell.is_empty() {
            attributes.origin = Some(MessageId::from_key(cell.array()?));
        }
        Some(Self {
            listed,
            attributes,
            times,
        })
    }
}

fn put_optional(cell: &mut Vec<u8>, value: Option<impl ToString>) {
    cell.push(value.is_some().into());
    if let Some(value) = value {
        put_text(cell, &value.to_string());
    }
}

fn parse<T: FromStr>(cell: &mut Decoder<'_>) -> Option<T> {
    cell.text()?.parse().ok()
}

impl From<TrashRow> for TrashEntry {
    fn from(
        TrashRow {
            listed,
            attributes,
            times,
        }: TrashRow,
    ) -> Self {
        let MessageLocation { id, bucket, .. } = listed.location;
        Self {
            key: TrashKey { bucket, id },
            message: listed.into(),
            attributes,
            times,
        }
    }
}
