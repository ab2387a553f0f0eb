//! Writes messages, so that they can be read again exactly as they were.

use cassmail_mail::{ReversePath, Uidl, UnixTime};
use jiff::Timestamp;

use super::{EXPORT_SUFFIX, Quoting};
use crate::Lf;

/// Writes one message.
#[derive(Debug)]
pub struct MboxWriter {
    line_ends: Lf,
    quoting: Quoting,
    /// Whether the last line has no end yet.
    is_within_line: bool,
}

impl MboxWriter {
    /// Writes what comes before a message: its separator, and its unique ID.
    pub fn begin(
        sender: &ReversePath,
        received_at: UnixTime,
        unique_id: &Uidl,
        output: &mut Vec<u8>,
    ) -> Self {
        let sender = match sender {
            ReversePath::Null => "MAILER-DAEMON".to_owned(),
            ReversePath::Mailbox(address) => address.to_string().replace(' ', "_"),
        };
        let seconds = i64::try_from(received_at.as_secs()).unwrap_or_default();
        let time = Timestamp::from_second(seconds).unwrap_or_default();
        let time = time.strftime("%a %b %e %H:%M:%S %Y");
        let head = format!("From {sender} {time}{EXPORT_SUFFIX}\nX-UIDL: {unique_id}\n");
        output.extend_from_slice(head.as_bytes());
        Self {
            line_ends: Lf::default(),
            quoting: Quoting::add(),
            is_within_line: false,
        }
    }

    /// Writes a piece of the message, which may be cut anywhere.
    pub fn write(&mut self, piece: &[u8], output: &mut Vec<u8>) {
        let mut text = Vec::with_capacity(piece.len());
        self.line_ends.convert(piece, &mut text);
        self.quoting.convert(&text, output);
        if let Some(last) = piece.last() {
            self.is_within_line = *last != b'\n';
        }
    }

    /// Ends the message, with the empty line after it.
    pub fn finish(mut self, output: &mut Vec<u8>) {
        if self.is_within_line {
            self.write(b"\r\n", output);
        }
        output.push(b'\n');
    }
}
