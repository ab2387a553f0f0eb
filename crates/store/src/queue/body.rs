//! The body of a queued message, as other servers get it.

use bytes::Bytes;
use cassmail_mail::RemoteDelivery;

use crate::encryption::value_size;
use crate::{BodyReader, StoreFuture, StoreResult};

/// Maximum size of a piece of the prepended lines, in bytes.
const MAX_PIECE_SIZE: usize = 256 * 1024;

/// Reads the lines in front, then a stored body without its beginning.
pub struct QueuedBody {
    body: Box<dyn BodyReader>,
    /// Bytes of the body that are still to be skipped.
    skipped: u64,
    prepended: Bytes,
}

impl QueuedBody {
    /// Wraps a reader of the stored bytes. `skipped` and `prepended` are those of the
    /// [`RemoteDelivery`].
    pub fn new(body: Box<dyn BodyReader>, skipped: u64, prepended: impl Into<Bytes>) -> Self {
        Self {
            body,
            skipped,
            prepended: prepended.into(),
        }
    }

    /// The size in bytes if `stored` bytes were stored.
    pub fn size(stored: u64, remote: &RemoteDelivery) -> u64 {
        let prepended = u64::try_from(value_size(&remote.prepended)).unwrap_or(u64::MAX);
        stored
            .saturating_sub(remote.skipped)
            .saturating_add(prepended)
    }

    async fn next_piece(&mut self) -> StoreResult<Option<Bytes>> {
        if !self.prepended.is_empty() {
            let length = self.prepended.len().min(MAX_PIECE_SIZE);
            return Ok(Some(self.prepended.split_to(length)));
        }
        while let Some(piece) = self.body.next().await? {
            let length = u64::try_from(piece.len()).unwrap_or(u64::MAX);
            if length > self.skipped {
                let start = usize::try_from(self.skipped).unwrap_or(usize::MAX);
                self.skipped = 0;
                return Ok(Some(piece.slice(start..)));
            }
            self.skipped -= length;
        }
        Ok(None)
    }
}

impl BodyReader for QueuedBody {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.next_piece())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A body in pieces.
    struct Pieces(Vec<&'static str>);

    impl BodyReader for Pieces {
        fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
            let next = (!self.0.is_empty()).then(|| self.0.remove(0));
            Box::pin(async move { Ok(next.map(|piece| Bytes::from_static(piece.as_bytes()))) })
        }
    }

    async fn read(pieces: &[&'static str], skipped: u64, prepended: &'static str) -> Vec<String> {
        let body = Box::new(Pieces(pieces.to_vec()));
        let mut body = QueuedBody::new(body, skipped, prepended);
        let mut read = Vec::new();
        while let Some(piece) = body.next().await.unwrap() {
            read.push(String::from_utf8(piece.to_vec()).unwrap());
        }
        read
    }

    #[tokio::test]
    async fn the_skipped_beginning_may_end_anywhere_in_the_pieces() {
        let pieces = ["abc", "de", "f"];
        assert_eq!(read(&pieces, 0, "x").await, ["x", "abc", "de", "f"]);
        assert_eq!(read(&pieces, 1, "").await, ["bc", "de", "f"]);
        assert_eq!(read(&pieces, 3, "x").await, ["x", "de", "f"]);
        assert_eq!(read(&pieces, 4, "").await, ["e", "f"]);
        assert_eq!(read(&pieces, 6, "").await, [""; 0]);
        assert_eq!(read(&pieces, 9, "x").await, ["x"]);
    }

    #[tokio::test]
    async fn long_lines_in_front_are_read_in_pieces() {
        let lines: &'static str = "x".repeat(MAX_PIECE_SIZE + 1).leak();
        let read = read(&["abc"], 3, lines).await;
        let lengths: Vec<_> = read.iter().map(String::len).collect();
        assert_eq!(lengths, [MAX_PIECE_SIZE, 1]);
    }
}
