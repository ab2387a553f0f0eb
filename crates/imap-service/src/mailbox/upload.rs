//! Stores the message of an APPEND.
//!
//! 1. **Check** the limits and the quota with the announced size, before the client sends.
//! 2. **Write** the pieces to the store. A failure is reported when the client has finished.
//! 3. **Commit**, with room for the real size. Only this returns the receipt that the OK needs.
//! 4. **Refresh** the folder, which gives the message its UID.

use bytes::Bytes;
use cassmail_headers::SurrogateSizer;
use cassmail_imap::{Appended, Refusal, Upload};
use cassmail_mail::{
    Attributes, Delivery, Flags, FolderKey, FolderName, MessageId, Owner, ReversePath, Stored,
};
use cassmail_service::Reservation;
use cassmail_store::MessageWriter;
use cassmail_telemetry::Outcome;

use super::opening::OpenedFolder;
use super::room::{check_count, weight};
use super::{Mailbox, UserSession};
use crate::limits;

/// A message that is being received.
pub(super) struct RunningUpload {
    id: MessageId,
    /// After a failure, the reason for which the message will be refused.
    writer: Result<Box<dyn MessageWriter>, Refusal>,
    attributes: Attributes,
    /// POP3 lists the message, too, and may have to send its surrogate.
    sizer: SurrogateSizer,
    size: u64,
    ends_with_cr: bool,
}

/// A message that is written, and belongs to no folder yet.
pub(super) struct WrittenMessage {
    pub(super) id: MessageId,
    pub(super) writer: Box<dyn MessageWriter>,
    pub(super) attributes: Attributes,
    pub(super) surrogate_size: Option<u64>,
}

impl RunningUpload {
    pub(super) fn buffered(&self) -> usize {
        self.writer.as_ref().map_or(0, |writer| writer.buffered())
    }
}

impl UserSession {
    pub(crate) async fn begin_upload(
        &mut self,
        name: &FolderName,
        upload: Upload,
    ) -> Result<(), Refusal> {
        let flags = &upload.attributes.flags;
        self.open_target_as_known(name).await?;
        if check_limits(self.mailbox.target()?, flags).is_err() {
            // Others may have made room since the last refresh.
            self.open_target(name).await?;
            check_limits(self.mailbox.target()?, flags)?;
        }

        let mailbox = &self.mailbox;
        let quota = mailbox.quota().await?;
        if !quota.has_room(upload.size).await {
            return Err(mailbox.over_quota());
        }
        mailbox
            .check_trash(&quota, weight(upload.size, flags))
            .await?;

        let id = mailbox.service.access.mint_id();
        self.upload = Some(Box::new(RunningUpload {
            id,
            writer: Ok(mailbox.begin_message(id).await?),
            attributes: upload.attributes,
            sizer: SurrogateSizer::default(),
            size: 0,
            ends_with_cr: false,
        }));
        Ok(())
    }

    pub(crate) async fn write_upload(&mut self, piece: Bytes) {
        let Some(upload) = self.upload.as_deref_mut() else {
            return;
        };
        let Ok(writer) = &mut upload.writer else {
            return;
        };

        let piece = with_crlf(piece, upload.ends_with_cr);
        upload.ends_with_cr = piece.ends_with(b"\r");
        upload.size += piece.len() as u64;
        upload.sizer.feed(&piece);

        if let Err(error) = writer.write(piece).await {
            self.mailbox.events().store_failed(&error);
            upload.writer = Err(Refusal::TryLater);
        }
    }

    pub(crate) async fn commit_upload(&mut self) -> Result<Appended, Refusal> {
        let upload = self.upload.take().ok_or(Refusal::TryLater)?;
        let appended = self.mailbox.append(*upload).await;
        self.mailbox.events().appended(Outcome::of(&appended));
        appended
    }

    pub(crate) fn cancel_upload(&mut self) {
        self.upload = None;
    }
}

impl Mailbox {
    async fn append(&self, upload: RunningUpload) -> Result<Appended, Refusal> {
        let message = WrittenMessage {
            id: upload.id,
            writer: upload.writer?,
            attributes: upload.attributes,
            surrogate_size: upload.sizer.finish(),
        };
        let room = self.quota().await?.reserve(upload.size).await;
        let room = room.ok_or_else(|| self.over_quota())?;

        let target = self.target()?;
        let first_new_uid = target.latest().uid_next();
        let committed = self.commit(target.key, message, Some(room)).await;
        self.show_if_deleted_with_mail(target.key).await;
        let receipt = committed?;

        // The message is stored, so the client gets its OK also without the UID.
        let uid = self
            .refresh_folder(target, &[])
            .await
            .ok()
            .and_then(|view| {
                let mut new = view.messages_from(first_new_uid).iter();
                let stored = new.find(|message| message.entry.id == receipt.id())?;
                Some((view.validity(), stored.uid))
            });
        Ok(Appended { receipt, uid })
    }

    pub(super) async fn begin_message(
        &self,
        id: MessageId,
    ) -> Result<Box<dyn MessageWriter>, Refusal> {
        let begun = self.service.access.store().begin(id).await;
        begun.map_err(|error| self.refusal(&error))
    }

    /// Makes a message durable and lists it in a folder.
    pub(super) async fn commit(
        &self,
        folder: FolderKey,
        message: WrittenMessage,
        room: Option<Reservation>,
    ) -> Result<Stored, Refusal> {
        let owner = Owner {
            folder,
            recipient: None,
            uidl: None,
            attributes: message.attributes,
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: message.id.minted_at(),
            surrogate_size: message.surrogate_size,
            owners: vec![owner],
            remote: None,
        };

        let stored = message
            .writer
            .commit(delivery, self.service.timeout())
            .await;
        if let Some(room) = room {
            room.settle(&stored);
        }
        stored.map_err(|error| self.refusal(&error))
    }
}

/// Checks that a folder can take one more message with these flags.
fn check_limits(folder: &OpenedFolder, flags: &Flags) -> Result<(), Refusal> {
    check_count(folder, 1)?;

    let view = folder.latest();
    limits::check_new_keywords(&view, [flags])?;
    limits::check_keywords_size(&view, flags.keyword_text().len())
}

/// Ends each line with CRLF, as all stored mail does: POP3 could not send a bare LF safely.
/// `follows_cr` says whether the piece before has ended with CR.
fn with_crlf(piece: Bytes, follows_cr: bool) -> Bytes {
    let is_bare = |&at: &usize| match at {
        0 => !follows_cr,
        _ => piece[at - 1] != b'\r',
    };

    let mut converted = Vec::new();
    let mut copied = 0;
    for at in memchr::memchr_iter(b'\n', &piece).filter(is_bare) {
        converted.extend_from_slice(&piece[copied..at]);
        converted.push(b'\r');
        copied = at;
    }
    if converted.is_empty() {
        return piece;
    }

    converted.extend_from_slice(&piece[copied..]);
    converted.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_lf_gets_a_cr_wherever_the_text_is_cut() {
        let text = b"\na\r\n\nb\rc\r\r\n\n";
        for cut in 0..=text.len() {
            let (first, second) = text.split_at(cut);
            let first = with_crlf(Bytes::copy_from_slice(first), false);
            let second = with_crlf(Bytes::copy_from_slice(second), first.ends_with(b"\r"));
            assert_eq!([first, second].concat(), b"\r\na\r\n\r\nb\rc\r\r\n\r\n");
        }
    }
}
