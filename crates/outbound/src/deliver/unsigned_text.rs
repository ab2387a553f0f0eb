//! Removes the DKIM signature from a queued message, for a smarthost that is configured without it.
//!
//! A message is stored with one signature for all recipients, so this is decided in each attempt.

use bytes::{Buf as _, Bytes, BytesMut};
use cassmail_store::{BodyReader, StoreFuture, StoreResult};

use crate::route::host::{Host, HostKind};

/// Only the signature of this server can be the first field: a signature that came with the message
/// follows the `Received` field of this server.
const SIGNATURE: &[u8] = b"DKIM-Signature:";

/// The text of a queued message as this host gets it.
pub(crate) fn text_for(host: Option<&Host>, text: Box<dyn BodyReader>) -> Box<dyn BodyReader> {
    match host.map(|host| &host.kind) {
        Some(HostKind::Configured(server)) if !server.dkim => Box::new(UnsignedText::new(text)),
        _ => text,
    }
}

struct UnsignedText {
    text: Box<dyn BodyReader>,
    is_at_start: bool,
}

impl UnsignedText {
    fn new(text: Box<dyn BodyReader>) -> Self {
        Self {
            text,
            is_at_start: true,
        }
    }

    async fn next_piece(&mut self) -> StoreResult<Option<Bytes>> {
        if !std::mem::take(&mut self.is_at_start) {
            return self.text.next().await;
        }
        let mut start = BytesMut::new();
        while let Some(piece) = self.text.next().await? {
            start.extend_from_slice(&piece);
            if let Some(length) = signature_length(&start) {
                start.advance(length);
                break;
            }
        }
        Ok((!start.is_empty()).then(|| start.freeze()))
    }
}

impl BodyReader for UnsignedText {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.next_piece())
    }
}

/// The length of the signature field with which a text starts, or zero. None if more text is
/// needed.
fn signature_length(start: &[u8]) -> Option<usize> {
    if start.get(..SIGNATURE.len())? != SIGNATURE {
        return Some(0);
    }
    let ends_field = |pair: &[u8]| matches!(pair, [b'\n', next] if !b" \t".contains(next));
    Some(start.windows(2).position(ends_field)? + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Pieces(std::slice::Chunks<'static, u8>);

    impl BodyReader for Pieces {
        fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
            Box::pin(std::future::ready(Ok(self
                .0
                .next()
                .map(Bytes::from_static))))
        }
    }

    #[tokio::test]
    async fn only_the_first_field_is_removed_wherever_the_text_is_cut() {
        let unsigned = "Received: x\r\nDKIM-Signature: b\r\n\r\n";
        let signed = "DKIM-Signature: a;\r\n\tb=c\r\nReceived: x\r\nDKIM-Signature: b\r\n\r\n";
        for text in [signed, unsigned] {
            for size in 1..=text.len() {
                let mut reader = UnsignedText::new(Box::new(Pieces(text.as_bytes().chunks(size))));
                let mut read = Vec::new();
                while let Some(piece) = reader.next().await.unwrap() {
                    read.extend_from_slice(&piece);
                }
                assert_eq!(read, unsigned.as_bytes(), "{size}");
            }
        }
    }
}
