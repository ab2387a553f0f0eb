//! Surrogates of internationalized mail, for clients that read ASCII headers only: which messages
//! need one, and reading it.
//!
//! Only what was sent with SMTPUTF8 (RFC 6531) is internationalized mail. Octets over 127 in other
//! headers are in unknown character sets; such messages are not changed at all. See
//! `docs/adr/0021-surrogates.md`.

use bytes::Bytes;
use cassmail_headers::{Names, Surrogate, SurrogateSizer};
use cassmail_store::{BodyReader, StoreFuture, StoreResult};

/// Reads the surrogate of a body.
pub(crate) struct SurrogateReader {
    body: Box<dyn BodyReader>,
    /// None when the body has ended.
    surrogate: Option<Surrogate>,
}

/// The form in which a surrogate has the size `octets`, which was stored with the message. Earlier
/// versions left out the names of attachments, and their sizes stay.
pub(crate) async fn names_in(mut body: Box<dyn BodyReader>, octets: u64) -> StoreResult<Names> {
    let mut sizer = SurrogateSizer::default();
    while let Some(piece) = body.next().await? {
        sizer.feed(&piece);
    }
    Ok(if sizer.total() == octets {
        Names::Kept
    } else {
        Names::LeftOut
    })
}

impl SurrogateReader {
    pub(crate) fn new(body: Box<dyn BodyReader>, names: Names) -> Self {
        Self {
            body,
            surrogate: Some(Surrogate::with(names)),
        }
    }

    /// Reads on until there is some output: much of a header may be left out.
    async fn next_piece(&mut self) -> StoreResult<Option<Bytes>> {
        while let Some(surrogate) = &mut self.surrogate {
            let mut output = Vec::new();
            match self.body.next().await? {
                Some(piece) => surrogate.feed(&piece, &mut output),
                None => {
                    surrogate.finish(&mut output);
                    self.surrogate = None;
                }
            }
            if !output.is_empty() {
                return Ok(Some(output.into()));
            }
        }
        Ok(None)
    }
}

impl BodyReader for SurrogateReader {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.next_piece())
    }
}
