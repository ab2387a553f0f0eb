//! The write times of listing rows and inline bodies.
//!
//! Two nodes may store different texts under one ID, such as a report on both sides of a cut. Of
//! cells with one time Cassandra keeps the greater, each for itself, which would mix the two. So
//! each text has a time of its own, at or before that of the ID. Body, hash and size are then of
//! one text, and a removal is later than all.

use cassmail_mail::MessageId;
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use crate::mail::listing::{Body, MessageLocation};
use crate::rows::{Micros, bigint};

/// The number of different times for each form of a body, in microseconds.
const SPREAD: u64 = 1 << 24;

/// Before that of any row with chunks, whose further cells an inline row would not cover.
pub(super) fn of_inline(id: MessageId, hash: &[u8]) -> Micros {
    before(id, SPREAD + xxh3_64(hash) % SPREAD)
}

pub(super) fn of_chunks(location: MessageLocation) -> Micros {
    match location.body {
        Body::Chunks { blob, .. } if blob != location.id => {
            before(location.id, xxh3_64(&blob.to_key()) % SPREAD)
        }
        _ => Micros::of(location.id),
    }
}

/// A log keeps the message of the lowest node, with its hash and signature. So that body wins.
pub(crate) fn of_queued(id: MessageId, node: Uuid) -> Micros {
    before(id, node.as_u64_pair().0 / (u64::MAX / SPREAD))
}

/// Imported mail may be dated 1970.
fn before(id: MessageId, micros: u64) -> Micros {
    Micros::of(id).plus(-bigint(micros)).max(Micros(0))
}
