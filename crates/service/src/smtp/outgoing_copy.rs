//! Keeps the text of a message for other servers: for its signature and its first attempt.

use bytes::Bytes;
use cassmail_dkim::Signer;
use cassmail_outbound::{LineFolder, TextToSign};

/// Octets that are kept, at most. Most messages are smaller, most octets are in larger ones.
const MAX_BUFFERED_SIZE: usize = 64 * 1024;

/// A message while it is received. A small one is kept whole, and is not hashed before it is known
/// whether a key signs it. A larger one is hashed as it arrives.
#[derive(Debug)]
pub(super) struct OutgoingCopy {
    /// None once it is too large.
    text: Option<Vec<u8>>,
    /// Has what is not in `text`. None if the message is not to be signed.
    signer: Option<Box<Signer>>,
    /// The signer gets the text as it is sent.
    folder: LineFolder,
}

/// What an [`OutgoingCopy`] has kept of a complete message.
#[derive(Debug, Default)]
pub(super) struct OutgoingTexts {
    /// All of it, if it is small.
    pub(super) whole: Option<Bytes>,
    /// None if it is not to be signed.
    pub(super) to_sign: Option<TextToSign>,
}

impl OutgoingCopy {
    /// `may_be_signed` says whether a signature is wanted, if there is a key.
    pub(super) fn new(may_be_signed: bool) -> Self {
        Self {
            text: Some(Vec::new()),
            signer: may_be_signed.then(Box::default),
            folder: LineFolder::default(),
        }
    }

    pub(super) fn feed(&mut self, piece: &Bytes) {
        if let Some(text) = &mut self.text
            && text.len() + piece.len() <= MAX_BUFFERED_SIZE
        {
            return text.extend_from_slice(piece);
        }
        let before = self.text.take().unwrap_or_default();
        if let Some(signer) = &mut self.signer {
            signer.feed(&self.folder.feed(before.into()));
            signer.feed(&self.folder.feed(piece.clone()));
        }
    }

    /// The octets in memory.
    pub(super) fn buffered(&self) -> usize {
        let by_signer = self.signer.as_ref().map_or(0, |signer| signer.buffered());
        self.text.as_ref().map_or(0, Vec::len) + by_signer
    }

    /// Ends the message.
    pub(super) fn finish(self) -> OutgoingTexts {
        let whole = self.text.map(Bytes::from);
        let to_sign = self.signer.map(|signer| {
            let rest = whole
                .clone()
                .map_or_else(|| self.folder.finish(), LineFolder::fold);
            TextToSign { signer, rest }
        });
        OutgoingTexts { whole, to_sign }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_text_is_kept_and_a_large_one_dropped() {
        let mut copy = OutgoingCopy::new(false);
        copy.feed(&vec![b'x'; MAX_BUFFERED_SIZE - 1].into());
        copy.feed(&"y".into());
        assert_eq!(copy.buffered(), MAX_BUFFERED_SIZE);
        let texts = copy.finish();
        assert!(texts.whole.unwrap().ends_with(b"xy"));
        assert!(texts.to_sign.is_none());

        let mut copy = OutgoingCopy::new(false);
        copy.feed(&vec![b'x'; MAX_BUFFERED_SIZE].into());
        copy.feed(&"y".into());
        copy.feed(&"z".into());
        assert_eq!(copy.buffered(), 0);
        assert!(copy.finish().whole.is_none());
    }

    /// The hashes of a message with a body of this size, which arrives in pieces.
    fn hashes(octets: usize) -> [String; 2] {
        let text = format!("From: a@x.example\r\n\r\n{}\r\n", "x".repeat(octets));
        let mut copy = OutgoingCopy::new(true);
        let mut signer = Signer::default();
        for piece in text.as_bytes().chunks(10_000) {
            copy.feed(&Bytes::copy_from_slice(piece));
        }
        signer.feed(&LineFolder::fold(text.into()));
        let hashed = copy.finish().to_sign.unwrap().hash();
        [hashed, signer.finish()].map(|hashed| format!("{hashed:?}"))
    }

    #[test]
    fn small_and_large_texts_have_the_hashes_of_what_is_sent() {
        for octets in [
            10,
            MAX_BUFFERED_SIZE - 40,
            MAX_BUFFERED_SIZE,
            3 * MAX_BUFFERED_SIZE,
        ] {
            let [own, expected] = hashes(octets);
            assert_eq!(own, expected, "{octets}");
        }
        assert_ne!(hashes(10)[0], hashes(11)[0]);
    }
}
