//! `/v1/exports`: all messages of some mailboxes, as one stream.

use axum::Json;
use axum::body::Body;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::{Endpoint, Output, Schemas, domains_of};

pub const EXPORT: Endpoint<(), Json<ExportRequest>, ExportStream> =
    Endpoint::post("/v1/exports", Scope::MailRead)
        .summary("Returns all messages of some mailboxes, exactly as POP3 delivers them.")
        .audited("exported mailboxes")
        .records_reader()
        .domains_in(|request| domains_of(&request.addresses));

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Export)]
pub struct ExportRequest {
    pub addresses: Vec<String>,
    /// Whether all folders are wanted, with flags and UIDs. By default only the INBOX is sent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub folders: bool,
}

/// A line of an export, in JSON. The mailboxes have the order of the request.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum ExportEvent {
    /// A mailbox begins with its INBOX, which has this number of messages.
    Mailbox {
        messages: usize,
        /// Only if all folders are wanted, and IMAP clients may know UIDs.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        uids: Option<ExportedUids>,
        /// The names to which the user has subscribed, if all folders are wanted.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        subscriptions: Vec<String>,
        /// The folders that have mail, and are not sent.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        left_out: Vec<String>,
    },
    /// The last folder is complete, and another one begins, with `/` between its levels.
    Folder {
        name: String,
        messages: usize,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        uids: Option<ExportedUids>,
    },
    /// A message begins. It has its UID, flags and date only if all folders are wanted.
    Message {
        id: String,
        uidl: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        uid: Option<u32>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        flags: Vec<String>,
        /// In seconds since 1970, if it is not the time of the ID.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        date: Option<i64>,
    },
    /// This number of bytes of the message follows the line.
    Data { length: usize },
    /// The message is complete.
    MessageEnd,
    /// The message was removed since its mailbox began. Its data so far are void.
    MessageRemoved,
    /// The message cannot be read. Its data so far are void.
    MessageDamaged { reason: String },
    /// The mailbox is complete.
    MailboxEnd,
    /// The mailbox cannot be read now; this may be its only event.
    MailboxFailed { reason: String },
}

/// What IMAP clients know of a folder (RFC 3501 2.3.1.1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ExportedUids {
    pub validity: u32,
    /// The lowest UID that a message without one may get.
    pub next: u32,
}

/// Lines with an [`ExportEvent`], and the data of messages between them.
#[derive(Debug)]
pub struct ExportStream(pub Body);

impl Output for ExportStream {
    fn respond(self, status: StatusCode) -> Response {
        let kind = [
            (header::CONTENT_TYPE, "application/octet-stream"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        (status, kind, self.0).into_response()
    }

    fn schema(schemas: &mut Schemas) -> Option<(&'static str, Value)> {
        schemas.refer_to::<ExportEvent>();
        let description = "Lines of JSON, each an ExportEvent. The bytes of a message follow each \
                           line with the event data.";
        let stream = json!({ "type": "string", "format": "binary", "description": description });
        Some(("application/octet-stream", stream))
    }
}

impl ExportEvent {
    /// Appends its line.
    pub(crate) fn write(&self, output: &mut Vec<u8>) {
        // Neither texts nor a vector can fail.
        let _ = serde_json::to_writer(&mut *output, self);
        output.push(b'\n');
    }
}

/// A part of an export.
#[derive(Debug, PartialEq, Eq)]
pub enum ExportPart<'a> {
    /// Any event but [`ExportEvent::Data`].
    Event(ExportEvent),
    /// Bytes of the current message.
    Data(&'a [u8]),
}

/// Splits an export into its parts.
#[derive(Debug, Default)]
pub struct ExportReader {
    line: Vec<u8>,
    /// The bytes of data that come before the next line.
    data_left: usize,
}

impl ExportReader {
    /// Reads a piece, which may be cut anywhere. Fails at a line that is no event.
    pub fn feed(
        &mut self,
        mut piece: &[u8],
        mut take: impl FnMut(ExportPart<'_>),
    ) -> serde_json::Result<()> {
        while !piece.is_empty() {
            if self.data_left > 0 {
                let (data, rest) = piece.split_at(self.data_left.min(piece.len()));
                self.data_left -= data.len();
                take(ExportPart::Data(data));
                piece = rest;
                continue;
            }
            let Some(end) = piece.iter().position(|&byte| byte == b'\n') else {
                self.line.extend_from_slice(piece);
                break;
            };
            self.line.extend_from_slice(&piece[..end]);
            piece = &piece[end + 1..];
            match serde_json::from_slice(&self.line)? {
                ExportEvent::Data { length } => self.data_left = length,
                event => take(ExportPart::Event(event)),
            }
            self.line.clear();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The events with the number of bytes before each, the bytes, and whether all was readable.
    fn read<'a>(
        mut pieces: impl Iterator<Item = &'a [u8]>,
    ) -> (Vec<(usize, ExportEvent)>, Vec<u8>, bool) {
        let (mut reader, mut events, mut data) = (ExportReader::default(), vec![], vec![]);
        let mut take = |part: ExportPart<'_>| match part {
            ExportPart::Data(bytes) => data.extend_from_slice(bytes),
            ExportPart::Event(event) => events.push((data.len(), event)),
        };
        let is_readable = pieces.all(|piece| reader.feed(piece, &mut take).is_ok());
        (events, data, is_readable)
    }

    #[test]
    fn random_streams_are_read_alike_wherever_they_are_damaged_and_cut() {
        let mut random = cassmail_mail::Random::new(1);
        let mut below = |limit| random.below(limit);
        for _ in 0..2000 {
            let (mut stream, mut events, mut data) = (vec![], vec![], vec![]);
            for _ in 0..=below(4) {
                let length = below(40);
                let bytes: Vec<_> = (0..length).map(|_| below(256).to_le_bytes()[0]).collect();
                ExportEvent::Data { length }.write(&mut stream);
                stream.extend(&bytes);
                data.extend(bytes);
                ExportEvent::MessageEnd.write(&mut stream);
                events.push((data.len(), ExportEvent::MessageEnd));
            }
            assert_eq!(read(stream.chunks(1 + below(50))), (events, data, true));
            for _ in 0..below(4) {
                let place = below(stream.len());
                stream[place] = below(256).to_le_bytes()[0];
            }
            stream.truncate(1 + below(stream.len()));
            let whole = read(stream.chunks(stream.len()));
            assert_eq!(read(stream.chunks(1 + below(50))), whole, "{stream:?}");
        }
    }

    #[test]
    fn an_export_may_be_cut_anywhere() {
        let stream = b"{\"event\":\"data\",\"length\":3}\n{\n}{\"event\":\"message_end\"}\n";
        for size in 1..=stream.len() {
            let (mut reader, mut data, mut events) = (ExportReader::default(), vec![], vec![]);
            for piece in stream.chunks(size) {
                let fed = reader.feed(piece, |part| match part {
                    ExportPart::Data(bytes) => data.extend_from_slice(bytes),
                    ExportPart::Event(event) => events.push(event),
                });
                fed.unwrap();
            }
            assert_eq!(
                (&data[..], events),
                (&b"{\n}"[..], vec![ExportEvent::MessageEnd])
            );
        }
        assert!(ExportReader::default().feed(b"x\n", |_| {}).is_err());
    }
}
