//! Decodes a body into the text that is searched: first its transfer encoding, then its charset.

use std::fmt;

use encoding_rs::{CoderResult, Decoder, Encoding, UTF_8};

use super::transfer_decoder::TransferDecoder;
use super::window::Window;
use crate::mime::body_format::BodyFormat;

/// Bytes of UTF-8 that one call of the charset's decoder produces, at most.
const TEXT_BUFFER_SIZE: usize = 1024;

/// Decodes one body, piece by piece.
pub(super) struct BodyText {
    transfer: TransferDecoder,
    charset: Decoder,
    /// The bytes between the two decoders.
    bytes: Vec<u8>,
    text: String,
}

impl BodyText {
    /// None if the body is no text. Of the type `message`, reports such as a DSN are text, too.
    pub(super) fn of(format: &BodyFormat) -> Option<Self> {
        if !format.has_type("text") && !format.has_type("message") {
            return None;
        }

        Some(Self {
            transfer: TransferDecoder::of(&format.encoding)?,
            charset: declared_charset(format).unwrap_or(UTF_8).new_decoder(),
            bytes: Vec::new(),
            text: String::with_capacity(TEXT_BUFFER_SIZE),
        })
    }

    pub(super) fn feed(&mut self, piece: &[u8], window: &mut Window) {
        self.transfer.feed(piece, &mut self.bytes);
        self.decode_charset(false, window);
    }

    pub(super) fn finish(mut self, window: &mut Window) {
        self.transfer.finish(&mut self.bytes);
        self.decode_charset(true, window);
        window.end_text();
    }

    fn decode_charset(&mut self, is_last: bool, window: &mut Window) {
        let mut rest = self.bytes.as_slice();
        loop {
            let (result, read, _) = self.charset.decode_to_string(rest, &mut self.text, is_last);
            window.push(&self.text);
            self.text.clear();

            rest = rest.get(read..).unwrap_or_default();
            if result == CoderResult::InputEmpty {
                break;
            }
        }
        self.bytes.clear();
    }
}

impl fmt::Debug for BodyText {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("BodyText")
            .field("transfer", &self.transfer)
            .field("charset", self.charset.encoding())
            .finish_non_exhaustive()
    }
}

/// None if the charset is missing, unknown or ASCII: other bytes in such a text are mostly UTF-8.
fn declared_charset(format: &BodyFormat) -> Option<&'static Encoding> {
    let label = str::from_utf8(format.parameter("charset")?).ok()?;
    let is_ascii = ["us-ascii", "ascii", "ansi_x3.4-1968"]
        .iter()
        .any(|name| label.eq_ignore_ascii_case(name));
    crate::charset::with_label(label).filter(|_| !is_ascii)
}
