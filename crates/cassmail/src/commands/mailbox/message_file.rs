//! Reads messages from files, piece by piece.

use std::fs::File;
use std::io::{self, Read, Take};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

use axum::body::Body;
use bytes::Bytes;
use cassmail_formats::mbox::Quoting;
use cassmail_formats::{CrLf, Digester, MessageDigest, end_of_header, mbox, receipt_time};
use cassmail_mail::UnixTime;
use futures_util::stream;

/// Number of bytes that are read from a file in one step.
const READ_SIZE: u64 = 64 * 1024;

/// A message in a file, of which the header is read.
pub(super) struct MessageFile {
    /// The header, and perhaps a part of the body.
    head: Vec<u8>,
    rest: Take<SharedFile>,
    /// Removes the quoting of `From` lines, if the message is from an mbox that cassmail has
    /// exported.
    quoting: Option<Quoting>,
    line_ends: CrLf,
}

/// Reads a file that others read at the same time.
struct SharedFile {
    file: Arc<File>,
    position: u64,
}

impl Read for SharedFile {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let length = self.file.read_at(to, self.position)?;
        self.position += length as u64;
        Ok(length)
    }
}

/// The first bytes of files that Dovecot has compressed or encrypted.
const MAGIC_NUMBERS: [(&[u8], &str); 6] = [
    (b"\x1f\x8b", "compressed"),
    (b"BZh", "compressed"),
    (b"\xfd7zXZ\0", "compressed"),
    (b"\x28\xb5\x2f\xfd", "compressed"),
    (b"Dovecot-LZ4\r*\x9b\xc5", "compressed"),
    (b"CRYPTED\x03\x07", "encrypted"),
];

impl MessageFile {
    /// Opens the message in a file.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        Self::within(Arc::new(file), 0..length)
    }

    /// Opens the message in this part of a file.
    pub(super) fn within(file: Arc<File>, part: Range<u64>) -> io::Result<Self> {
        let position = part.start;
        let mut rest = SharedFile { file, position }.take(part.end.saturating_sub(position));
        let mut head = Vec::new();
        while end_of_header(&head).is_none() && head.len() < mbox::MAX_HEADER_SIZE {
            if read_piece(&mut rest, &mut head)? == 0 {
                break;
            }
        }
        if let Some((_, how)) = MAGIC_NUMBERS
            .iter()
            .find(|(mark, _)| head.starts_with(mark))
        {
            let text = format!(
                "it is {how}; import this mailbox from the running server instead: --from; or \
                 with its folders, convert it as in docs/manual/moving-imap.md"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, text));
        }
        Ok(Self {
            head,
            rest,
            quoting: None,
            line_ends: CrLf::default(),
        })
    }

    /// When the old server received the message, if its header says so.
    pub(super) fn receipt_time(&self) -> Option<UnixTime> {
        receipt_time(&self.head)
    }

    /// Leaves out the header fields that belong to the mbox, not to the message.
    pub(super) fn without_fields_of_mbox(mut self) -> Self {
        self.head = mbox::fields_to_send(&self.head);
        self
    }

    /// Removes the quoting of an export as mbox.
    pub(super) fn unquoted(mut self) -> Self {
        self.quoting = Some(Quoting::remove());
        self
    }

    /// A digest of which only the header counts.
    pub(super) fn header_digest(&self) -> MessageDigest {
        MessageDigest::of(&self.head)
    }

    /// The digest of the whole message.
    pub(super) fn digest(mut self) -> io::Result<MessageDigest> {
        let mut digester = Digester::default();
        while let Some(piece) = self.next_piece()? {
            digester.feed(&piece);
        }
        digester.feed(&self.last_piece().unwrap_or_default());
        Ok(digester.finish())
    }

    /// The message as POP3 sends it. Pieces of local files are read without waiting.
    pub(super) fn into_body(self) -> Body {
        Body::from_stream(stream::unfold(Some(self), |message| async move {
            let mut message = message?;
            match message.next_piece() {
                Ok(Some(piece)) => Some((Ok(piece), Some(message))),
                Ok(None) => message.last_piece().map(|piece| (Ok(piece), None)),
                Err(error) => Some((Err(error), None)),
            }
        }))
    }

    fn next_piece(&mut self) -> io::Result<Option<Bytes>> {
        let mut piece = std::mem::take(&mut self.head);
        if piece.is_empty() && read_piece(&mut self.rest, &mut piece)? == 0 {
            return Ok(None);
        }
        if let Some(quoting) = &mut self.quoting {
            quoting.convert(&std::mem::take(&mut piece), &mut piece);
        }
        let mut converted = Vec::with_capacity(piece.len() + piece.len() / 32);
        self.line_ends.convert(&piece, &mut converted);
        Ok(Some(converted.into()))
    }

    /// The end of the last line, if that is missing.
    fn last_piece(mut self) -> Option<Bytes> {
        let (mut buffered, mut last) = (Vec::new(), Vec::new());
        if let Some(quoting) = &mut self.quoting {
            quoting.finish(&mut buffered);
        }
        self.line_ends.convert(&buffered, &mut last);
        self.line_ends.finish(&mut last);
        (!last.is_empty()).then(|| last.into())
    }
}

/// Appends a piece of a file to `to`; returns its length. The space is reserved first, or the piece
/// would be read in ten steps of doubling size.
fn read_piece(file: &mut Take<impl Read>, to: &mut Vec<u8>) -> io::Result<usize> {
    let length = file.limit().min(READ_SIZE);
    to.reserve_exact(usize::try_from(length).unwrap_or_default());
    match file.by_ref().take(length).read_to_end(to)? {
        0 if length > 0 => Err(io::Error::other("it has become shorter while it was read")),
        read => Ok(read),
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;

    use super::*;

    async fn read(text: &[u8], part: Option<Range<u64>>) -> io::Result<Vec<u8>> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("message");
        std::fs::write(&path, text).unwrap();
        let message = match part {
            Some(part) => MessageFile::within(Arc::new(File::open(&path)?), part),
            None => MessageFile::open(&path),
        };
        let body = message?.into_body();
        Ok(body.collect().await.unwrap().to_bytes().to_vec())
    }

    #[tokio::test]
    async fn lines_end_with_crlf_and_nothing_else_changes() {
        let long = [b"A: 1\n\n", &b"x\r\ny\n".repeat(50_000)[..], b"end"].concat();
        let expected = [
            b"A: 1\r\n\r\n",
            &b"x\r\ny\r\n".repeat(50_000)[..],
            b"end\r\n",
        ]
        .concat();
        assert!(read(&long, None).await.unwrap() == expected);
        assert_eq!(read(b"", None).await.unwrap(), b"");
        assert_eq!(
            read(b"no\nA: 1\n\nrest\n", Some(3..9)).await.unwrap(),
            b"A: 1\r\n\r\n"
        );
    }

    /// A reader that counts the calls of `read`.
    struct CountedReader<'a>(&'a [u8], usize);

    impl Read for CountedReader<'_> {
        fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
            self.1 += 1;
            self.0.read(to)
        }
    }

    #[test]
    fn a_small_message_is_read_in_few_steps() {
        let text = [b'x'; 10 * 1024];
        let mut file = CountedReader(&text, 0).take(text.len() as u64);
        let mut read = Vec::new();
        assert_eq!(read_piece(&mut file, &mut read).unwrap(), text.len());
        assert_eq!(read_piece(&mut file, &mut read).unwrap(), 0);
        assert!(read == text && file.into_inner().1 <= 3);
    }

    #[tokio::test]
    async fn compressed_messages_are_not_taken_for_text() {
        let error = read(b"\x1f\x8b\x08", None).await.unwrap_err().to_string();
        assert!(error.starts_with("it is compressed; "), "{error}");
    }
}
