//! The write time of a listing row and its inline body.
//!
//! Two nodes may store different texts under one ID, such as a report on both sides of a cut. Of
//! cells with one time Cassandra keeps the greater, each for itself, which would mix the two. So
//! the time lies before that of the ID, by an amount that depends on the body. One text then wins
//! whole, a repetition has the same time, and a removal is later than all.

use cassmail_mail::MessageId;
use xxhash_rust::xxh3::xxh3_64;

use crate::mail::listing::{Body, MessageLocation};
use crate::rows::{Micros, bigint};

/// The number of different times for each form of a body, in microseconds.
const SPREAD: u64 = 1 << 24;

/// Before that of any row with chunks, whose further cells an inline row would not cover.
pub(super) fn of_inline(id: MessageId, hash: &[u8]) -> Micros {
    before(id, hash).plus(-bigint(SPREAD))
}

pub(super) fn of_chunks(location: MessageLocation) -> Micros {
    match location.body {
        Body::Chunks { blob, .. } if blob != location.id => before(location.id, &blob.to_key()),
        _ => Micros::of(location.id),
    }
}

fn before(id: MessageId, body: &[u8]) -> Micros {
    Micros::of(id).plus(-bigint(xxh3_64(body) % SPREAD))
}
