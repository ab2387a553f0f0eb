//! Encodes the rows of the log of a queued message.

use std::sync::Arc;

use cassmail_mail::{Delivery, MessageId, UnixTime};
use cassmail_store::encoding::queue::{
    put_address, put_hint, put_path, put_recipient_state, put_remote, put_state, take_address,
    take_hint, take_path, take_recipient_state, take_remote, take_state,
};
use cassmail_store::encoding::{Decoder, put_text, put_varint};
use cassmail_store::queue::StoredAttempt;

use crate::mail::listing::Body;
use crate::queue::log::{AcceptedMessage, LogStep};
use crate::rows::octets;

/// The version of the encoding, the first byte of a row.
const FORMAT: u8 = 1;

const ACCEPTED: u8 = 0;
const TAKEN_OVER: u8 = 1;
const TRIED: u8 = 2;
const POSTPONED: u8 = 3;
const CONTROLLED: u8 = 4;

pub(crate) fn encode(step: &LogStep) -> Vec<u8> {
    let mut row = vec![FORMAT];
    match step {
        LogStep::Accepted(message) => {
            row.push(ACCEPTED);
            put_message(&mut row, message);
        }
        LogStep::TakenOver => row.push(TAKEN_OVER),
        LogStep::Tried { part, attempt } => {
            row.push(TRIED);
            put_varint(&mut row, (*part).into());
            put_attempt(&mut row, attempt);
        }
        LogStep::Postponed { part, due, hint } => {
            row.push(POSTPONED);
            put_varint(&mut row, (*part).into());
            put_varint(&mut row, due.as_micros());
            put_hint(&mut row, *hint);
        }
        LogStep::Controlled { part, state, due } => {
            row.push(CONTROLLED);
            put_varint(&mut row, (*part).into());
            put_state(&mut row, *state);
            put_varint(&mut row, due.as_micros());
        }
    }
    row
}

/// Decodes a row; none if it is not valid.
pub(crate) fn decode(row: &[u8]) -> Option<LogStep> {
    let mut decoder = Decoder(row);
    if decoder.u8()? != FORMAT {
        return None;
    }
    let step = match decoder.u8()? {
        ACCEPTED => LogStep::Accepted(Arc::new(take_message(&mut decoder)?)),
        TAKEN_OVER => LogStep::TakenOver,
        TRIED => LogStep::Tried {
            part: take_u32(&mut decoder)?,
            attempt: take_attempt(&mut decoder)?,
        },
        POSTPONED => LogStep::Postponed {
            part: take_u32(&mut decoder)?,
            due: take_time(&mut decoder)?,
            hint: take_hint(&mut decoder)?,
        },
        CONTROLLED => LogStep::Controlled {
            part: take_u32(&mut decoder)?,
            state: take_state(&mut decoder)?,
            due: take_time(&mut decoder)?,
        },
        _ => return None,
    };
    decoder.is_empty().then_some(step)
}

pub(crate) fn put_message(row: &mut Vec<u8>, message: &AcceptedMessage) {
    put_path(row, &message.delivery.reverse_path);
    put_varint(row, message.delivery.received_at.as_micros());
    put_varint(row, message.size);
    row.extend(message.hash);
    match message.body {
        Body::Inline => row.push(0),
        Body::Chunks {
            blob,
            count,
            shared,
        } => {
            row.push(1 + u8::from(shared));
            row.extend(blob.to_key());
            row.extend(count.to_be_bytes());
        }
    }
    if let Some(remote) = &message.delivery.remote {
        put_remote(row, remote);
    }
}

pub(crate) fn take_message(decoder: &mut Decoder<'_>) -> Option<AcceptedMessage> {
    let reverse_path = take_path(decoder)?;
    let received_at = take_time(decoder)?;
    let size = decoder.varint()?;
    let hash = decoder.array()?;
    let body = match decoder.u8()? {
        0 => Body::Inline,
        kind @ (1 | 2) => Body::Chunks {
            blob: MessageId::from_key(decoder.array()?),
            count: i16::from_be_bytes(decoder.array()?),
            shared: kind == 2,
        },
        _ => return None,
    };
    Some(AcceptedMessage {
        delivery: Delivery {
            reverse_path,
            received_at,
            surrogate_size: None,
            owners: Vec::new(),
            remote: Some(Box::new(take_remote(decoder)?)),
        },
        size,
        hash,
        body,
    })
}

fn put_attempt(row: &mut Vec<u8>, attempt: &StoredAttempt) {
    put_varint(row, attempt.number.into());
    put_varint(row, attempt.at.as_micros());
    put_text(row, &attempt.server);
    put_varint(row, octets(attempt.results.len()));
    for (to, state) in &attempt.results {
        put_address(row, to);
        put_recipient_state(row, state);
    }
    put_varint(row, attempt.due.as_micros());
    put_hint(row, attempt.hint);
}

fn take_attempt(decoder: &mut Decoder<'_>) -> Option<StoredAttempt> {
    let (number, at) = (take_u32(decoder)?, take_time(decoder)?);
    let server = decoder.text()?.to_owned();
    let mut results = Vec::new();
    for _ in 0..decoder.varint()? {
        results.push((take_address(decoder)?, take_recipient_state(decoder)?));
    }
    Some(StoredAttempt {
        number,
        at,
        server,
        results,
        due: take_time(decoder)?,
        hint: take_hint(decoder)?,
    })
}

fn take_u32(decoder: &mut Decoder<'_>) -> Option<u32> {
    u32::try_from(decoder.varint()?).ok()
}

fn take_time(decoder: &mut Decoder<'_>) -> Option<UnixTime> {
    decoder.varint().map(UnixTime::from_micros)
}

#[cfg(test)]
mod tests {
    use cassmail_mail::QueueHint;
    use cassmail_store::queue::EntryState;

    use super::*;
    use crate::queue::log::tests::{attempt, message};

    #[test]
    fn rows_are_decoded_as_they_were_encoded_and_never_in_part() {
        let inline = message(&["ann@x.example", "ben@y.example"]);
        let chunks = AcceptedMessage {
            body: Body::Chunks {
                blob: MessageId::from_key([3; 16]),
                count: 7,
                shared: true,
            },
            ..AcceptedMessage::clone(&inline)
        };
        let due = UnixTime::from_micros(1 << 50);
        for step in [
            LogStep::Accepted(inline),
            LogStep::Accepted(Arc::new(chunks)),
            LogStep::TakenOver,
            LogStep::Tried {
                part: 1,
                attempt: attempt(300, "ann@x.example", 450),
            },
            LogStep::Postponed {
                part: 0,
                due,
                hint: QueueHint::default(),
            },
            LogStep::Controlled {
                part: 0,
                state: EntryState::Held,
                due,
            },
        ] {
            let row = encode(&step);
            for end in 0..row.len() {
                assert_eq!(decode(&row[..end]), None, "{step:?} {end}");
            }
            assert_eq!(decode(&[&row[..], &[0]].concat()), None, "{step:?}");
            assert_eq!(decode(&row), Some(step));
        }
    }
}
