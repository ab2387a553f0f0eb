//! `/v1/exports`: all messages of some mailboxes, as one stream.

use std::collections::{HashSet, VecDeque};
use std::convert::Infallible;

use axum::Json;
use axum::body::Body;
use bytes::Bytes;
use cassmail_mail::{Address, MessageId, Uid};
use cassmail_service::administration::mail::{ExportedFolder, ExportedMessage};
use cassmail_service::{Administration, AdministrationError};
use cassmail_store::{BodyReader, ErrorKind, StoreResult};
use tokio::sync::mpsc;

use super::{Api, ApiResult, Call, Routes};
use crate::api::exports::{EXPORT, ExportEvent, ExportRequest, ExportStream, ExportedUids};
use crate::api::field;
use crate::problem::Problem;

/// Bytes that are collected before they are sent, so that small messages share a write.
const BUFFER_SIZE: usize = 64 * 1024;

/// Messages that are opened ahead: on a cluster, each is a request.
const READ_AHEAD_MESSAGES: usize = 8;

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(EXPORT, export)
}

/// Answers at once; a task sends the mailboxes until the client has gone.
async fn export(api: Api, call: Call<(), Json<ExportRequest>>) -> ApiResult<ExportStream> {
    let addresses = call.input.addresses.iter();
    let addresses = addresses.map(|text| field("addresses", text));
    let addresses: Vec<Address> = addresses.collect::<ApiResult<_>>()?;
    let (sender, mut receiver) = mpsc::channel(2);
    let exporter = Exporter {
        administration: api.administration,
        has_all_folders: call.input.folders,
        sender,
        buffer: Vec::new(),
        origins: HashSet::new(),
    };
    tokio::spawn(exporter.run(addresses));
    let pieces = futures_util::stream::poll_fn(move |context| receiver.poll_recv(context));
    Ok(ExportStream(Body::from_stream(pieces)))
}

struct Exporter {
    administration: Administration,
    /// Otherwise the INBOX is sent as POP3 knows it.
    has_all_folders: bool,
    sender: mpsc::Sender<Result<Bytes, Infallible>>,
    buffer: Vec<u8>,
    /// The origins of the messages of this mailbox that were sent, or named as unreadable.
    origins: HashSet<MessageId>,
}

impl Exporter {
    async fn run(mut self, addresses: Vec<Address>) {
        for address in addresses {
            let end = match self.mailbox(&address).await {
                Ok(()) => ExportEvent::MailboxEnd,
                Err(problem) => ExportEvent::MailboxFailed {
                    reason: problem.detail,
                },
            };
            end.write(&mut self.buffer);
            if self.flush().await.is_err() {
                return;
            }
        }
    }

    async fn mailbox(&mut self, address: &Address) -> ApiResult<()> {
        let mailbox = self.administration.export_mailbox(address).await?;
        let inbox = mailbox.list(0).await?;
        self.origins.clear();

        let mut subscriptions = Vec::new();
        let mut left_out = Vec::new();
        let others = mailbox.folders.iter().enumerate().skip(1);
        let has_all_folders = self.has_all_folders;
        if has_all_folders {
            subscriptions.extend(mailbox.subscriptions.iter().map(ToString::to_string));
        } else {
            for (place, name) in others.clone() {
                if mailbox.has_mail(place).await? {
                    left_out.push(name.to_string());
                }
            }
        }

        let is_partial = !left_out.is_empty();
        let beginning = ExportEvent::Mailbox {
            messages: inbox.messages.len(),
            uids: self.uids_of(&inbox),
            subscriptions,
            left_out,
        };
        beginning.write(&mut self.buffer);
        self.folder(inbox).await?;
        if is_partial {
            return Ok(());
        }

        for (place, name) in others.filter(|_| has_all_folders) {
            let folder = mailbox.list(place).await?;
            let beginning = ExportEvent::Folder {
                name: name.to_string(),
                messages: folder.messages.len(),
                uids: self.uids_of(&folder),
            };
            beginning.write(&mut self.buffer);
            self.folder(folder).await?;
        }
        Ok(mailbox.check_complete(&self.origins).await?)
    }

    fn uids_of(&self, folder: &ExportedFolder) -> Option<ExportedUids> {
        let (validity, next) = folder.uids.filter(|_| self.has_all_folders)?;
        Some(ExportedUids {
            validity: validity.0.get(),
            next: next.get(),
        })
    }

    fn beginning_of(&self, message: &ExportedMessage) -> ExportEvent {
        let imap = self.has_all_folders.then_some(message);
        let flags = imap.map_or_default(|message| message.attributes.flags.to_string());
        ExportEvent::Message {
            id: message.entry.id.to_string(),
            uidl: message.entry.uidl().to_string(),
            uid: imap.and_then(|message| message.uid).map(Uid::get),
            flags: flags.split_whitespace().map(str::to_owned).collect(),
            date: imap.and_then(|message| Some(message.attributes.date?.seconds)),
        }
    }

    async fn folder(&mut self, folder: ExportedFolder) -> ApiResult<()> {
        let mut unopened = folder.messages.iter();
        let mut opened = VecDeque::new();
        loop {
            // As tasks, they do not time out while the client is slow.
            for message in unopened.by_ref().take(READ_AHEAD_MESSAGES - opened.len()) {
                opened.push_back((message, tokio::spawn(folder.open(message.entry.id))));
            }
            let Some((message, body)) = opened.pop_front() else {
                return Ok(());
            };

            self.beginning_of(message).write(&mut self.buffer);
            let read = match body.await.map_err(|_| interrupted())? {
                Ok(body) => self.body(body).await?,
                Err(error) => Err(error),
            };
            if !matches!(&read, Err(error) if error.kind() == ErrorKind::Missing) {
                self.origins
                    .insert(message.attributes.origin_of(message.entry.id));
            }
            end_of_message(read)?.write(&mut self.buffer);
        }
    }

    /// The outer error means that the client has gone.
    async fn body(&mut self, mut body: Box<dyn BodyReader>) -> ApiResult<StoreResult<()>> {
        loop {
            if self.buffer.len() >= BUFFER_SIZE {
                self.flush().await?;
            }
            let piece = match body.next().await {
                Ok(Some(piece)) => piece,
                end => return Ok(end.map(drop)),
            };
            let length = piece.len();
            ExportEvent::Data { length }.write(&mut self.buffer);
            self.buffer.extend_from_slice(&piece);
        }
    }

    async fn flush(&mut self) -> ApiResult<()> {
        let piece = std::mem::take(&mut self.buffer).into();
        self.sender.send(Ok(piece)).await.map_err(|_| interrupted())
    }
}

/// Fails if the store cannot read now, since a later export would get this message. A key may be
/// lost permanently, so a message without its key holds back no others.
fn end_of_message(read: StoreResult<()>) -> ApiResult<ExportEvent> {
    let Err(error) = read else {
        return Ok(ExportEvent::MessageEnd);
    };
    if error.kind() == ErrorKind::Missing {
        return Ok(ExportEvent::MessageRemoved);
    }
    let is_left_out = error.is_damage() || error.missing_key().is_some();
    let problem = Problem::from(AdministrationError::from(error));
    if !is_left_out {
        return Err(problem);
    }
    let reason = problem.detail;
    Ok(ExportEvent::MessageDamaged { reason })
}

fn interrupted() -> Problem {
    let status = axum::http::StatusCode::SERVICE_UNAVAILABLE;
    Problem::new(status, "the export was interrupted")
}
