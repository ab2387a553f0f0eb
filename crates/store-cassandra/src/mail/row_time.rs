//! The write timestamps of listing rows and inline bodies.
//!
//! Two nodes may store different bodies under one ID, such as a DSN on both sides of a cut. If
//! timestamps are equal, Cassandra keeps the greater value cell by cell, which would mix the two
//! messages. So each body has its own timestamp, at or before the time in the ID. Body, hash and
//! size then belong together, and a removal wins over all versions.

use cassmail_mail::MessageId;
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use crate::mail::listing::{Body, MessageLocation};
use crate::rows::{Micros, bigint};

/// The range of timestamps for each form of a body, in microseconds.
const SPREAD: u64 = 1 << 24;

/// The timestamp of a row with an inline body. It loses to any row with chunks, whose additional
/// cells it would not overwrite.
pub(super) fn of_inline(id: MessageId, hash: &[u8]) -> Micros {
    before(id, SPREAD + xxh3_64(hash) % SPREAD)
}

/// The timestamp of a row whose body is in chunks.
pub(super) fn of_chunks(location: MessageLocation) -> Micros {
    match location.body {
        Body::Chunks { blob, .. } if blob != location.id => {
            before(location.id, xxh3_64(&blob.to_key()) % SPREAD)
        }
        _ => Micros::of(location.id),
    }
}

/// The timestamp of a queued body. The lowest node's body wins, since the queue's log keeps that
/// node's message, with its hash and signature.
pub(crate) fn of_queued(id: MessageId, node: Uuid) -> Micros {
    before(id, node.as_u64_pair().0 / (u64::MAX / SPREAD))
}

/// The timestamp `micros` before the time in `id`. Never negative: imported mail may be dated 1970.
fn before(id: MessageId, micros: u64) -> Micros {
    Micros::of(id).plus(-bigint(micros)).max(Micros(0))
}
