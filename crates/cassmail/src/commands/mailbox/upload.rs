//! Sends messages to the server, several at once, over connections that all mailboxes share.

use std::sync::Arc;

use axum::body::Body;
use cassmail_admin::api::imports::{ADD, ImportedMessageInfo};
use cassmail_admin::{Client, ClientError, Uploads};
use cassmail_mail::Uidl;
use cassmail_server::exit::{Failure, Outcome};
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{JoinError, JoinSet};

use crate::commands::api::refused;

/// Maximum number of messages that are sent at the same time, of all mailboxes together: enough for
/// the store to make several durable at once. With more, deliveries would have to wait for them.
const MAX_CONCURRENT_UPLOADS: usize = 16;

/// The connections to the server.
pub(super) struct UploadConnections<'c> {
    pub(super) client: &'c Client,
    idle: IdleConnections,
    /// One permit for each message that may be on its way.
    permits: Arc<Semaphore>,
}

type IdleConnections = Arc<Mutex<Vec<Uploads>>>;

/// A connection that sends a message.
struct Connection {
    uploads: Uploads,
    idle: IdleConnections,
    /// None only if the semaphore were closed, which never happens.
    _permit: Option<OwnedSemaphorePermit>,
}

impl<'c> UploadConnections<'c> {
    /// Connections for this many mailboxes at a time. Each can have one, so that none waits for a
    /// message that arrives slowly.
    pub(super) fn new(client: &'c Client, mailboxes: usize) -> Self {
        Self {
            client,
            idle: Arc::default(),
            permits: Arc::new(Semaphore::new(mailboxes.max(MAX_CONCURRENT_UPLOADS))),
        }
    }

    /// Returns an idle or a new connection. Waits while too many messages are being sent.
    async fn acquire(&self) -> Result<Connection, ClientError> {
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok();
        let uploads = match self.idle() {
            Some(uploads) => uploads,
            None => self.client.uploads().await?,
        };
        Ok(Connection {
            uploads,
            idle: Arc::clone(&self.idle),
            _permit: permit,
        })
    }

    /// A connection that no message uses, and that the server has not closed meanwhile.
    fn idle(&self) -> Option<Uploads> {
        let mut idle = self.idle.lock();
        idle.retain(Uploads::is_open);
        idle.pop()
    }
}

impl Connection {
    /// Returns the connection to the idle ones, for the next message.
    fn keep(self) {
        let mut idle = self.idle.lock();
        idle.push(self.uploads);
    }
}

/// The messages of one mailbox that are on their way.
pub(super) struct MailboxUploads<'c> {
    connections: &'c UploadConnections<'c>,
    address: String,
    running: JoinSet<FinishedUpload>,
    /// Messages that the server refused, with its reason.
    pub(super) refused: Vec<(Uidl, String)>,
    /// Messages that are stored.
    pub(super) stored: usize,
}

/// The message that was sent, and the result.
type FinishedUpload = (Uidl, Result<(), ClientError>);

impl<'c> MailboxUploads<'c> {
    pub(super) fn new(connections: &'c UploadConnections<'c>, address: &str) -> Self {
        Self {
            connections,
            address: address.to_owned(),
            running: JoinSet::new(),
            refused: Vec::new(),
            stored: 0,
        }
    }

    /// Begins to send a message; waits while too many are on their way. Fails if the server can
    /// store nothing more.
    pub(super) async fn send(
        &mut self,
        unique_id: Uidl,
        parameters: ImportedMessageInfo,
        message: Body,
    ) -> Outcome {
        while let Some(finished) = self.running.try_join_next() {
            self.record_result(finished)?;
        }
        let mut connection = self.connections.acquire().await.map_err(refused)?;
        let address = self.address.clone();
        self.running.spawn(async move {
            let at = [address.as_str(), unique_id.as_str()];
            let uploads = &mut connection.uploads;
            let sent = uploads.send(&ADD, at, parameters, message).await;
            // After a refusal, the server may close a connection.
            if sent.is_ok() {
                connection.keep();
            }
            (unique_id, sent)
        });
        Ok(())
    }

    /// Waits until all messages are stored or refused.
    pub(super) async fn finish(&mut self) -> Outcome {
        while let Some(finished) = self.running.join_next().await {
            self.record_result(finished)?;
        }
        Ok(())
    }

    fn record_result(&mut self, finished: Result<FinishedUpload, JoinError>) -> Outcome {
        let (unique_id, sent) = finished.map_err(Failure::software)?;
        match sent {
            Ok(()) => self.stored += 1,
            // Only this message is refused; others can be stored.
            Err(ClientError::Refused(problem)) if matches!(problem.status, 400 | 409) => {
                self.refused.push((unique_id, problem.detail));
            }
            Err(error) => return Err(refused(error)),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{UnixListener, UnixStream};

    use super::*;

    const STORED: &str = "HTTP/1.1 204 No Content\r\n\r\n";

    /// Answers this number of messages on a connection.
    async fn answer(mut stream: UnixStream, messages: usize, answer: &str) {
        for _ in 0..messages {
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\nletter") {
                assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
            }
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    }

    /// Sends a message for each of two mailboxes, one after the other.
    async fn send_two(client: &Client) {
        let connections = UploadConnections::new(client, 1);
        for address in ["ann@x.example", "ben@x.example"] {
            let mut uploads = MailboxUploads::new(&connections, address);
            let unique_id = "one".parse().unwrap();
            let sent = uploads.send(
                unique_id,
                ImportedMessageInfo::default(),
                Body::from("letter"),
            );
            sent.await.unwrap();
            uploads.finish().await.unwrap();
            assert_eq!(uploads.stored, 1);
        }
    }

    #[tokio::test]
    async fn mailboxes_share_connections() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        let answering = tokio::spawn(async move {
            let (stream, _) = listener.accept().await.unwrap();
            // Nothing accepts a second connection.
            drop(listener);
            answer(stream, 2, STORED).await;
        });
        send_two(&Client::Socket(socket)).await;
        answering.await.unwrap();
    }

    #[tokio::test]
    async fn a_connection_that_the_server_has_closed_is_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        let answering = tokio::spawn(async move {
            for _ in 0..2 {
                let (stream, _) = listener.accept().await.unwrap();
                let last = STORED.replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n");
                answer(stream, 1, &last).await;
            }
        });
        send_two(&Client::Socket(socket)).await;
        answering.await.unwrap();
    }
}
