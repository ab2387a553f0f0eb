//! Whether a mailbox has room for what its owner stores: its quota, and the limits of its folder.

use std::sync::atomic::Ordering;

use cassmail_imap::{QuotaResource, QuotaState, Refusal};
use cassmail_mail::{FolderView, RejectReason};
use cassmail_service::OwnerQuota;
use cassmail_store::trash::{Purge, trash_usage};

use super::Mailbox;
use crate::limits;

impl Mailbox {
    pub(crate) async fn quota_state(&self) -> Result<QuotaState, Refusal> {
        let usage = self.quota().await?.usage().await;
        let usage = usage.map_err(|error| self.refusal(&error))?;

        let used = usage.used.unwrap_or_default();
        let resource = |used, limit: Option<u64>| limit.map(|limit| QuotaResource { used, limit });
        Ok(QuotaState {
            size: resource(used.octets, usage.limits.octets),
            messages: resource(used.messages, usage.limits.messages),
        })
    }

    pub(super) async fn quota(&self) -> Result<OwnerQuota, Refusal> {
        self.session
            .quota()
            .await
            .map_err(|error| self.refusal(&error))
    }

    /// Checks that the folder can take more messages from its owner.
    pub(super) fn check_count(&self, view: &FolderView, more: usize) -> Result<(), Refusal> {
        let messages = view.messages().len() + more;
        limits::check_messages(messages)?;
        limits::check_sessions(
            messages,
            self.account.inbox_sessions.load(Ordering::Relaxed),
        )
    }

    /// Checks that the owner may store this many bytes, as far as their trash is concerned. No
    /// quota counts it, and a few bytes of COPY and EXPUNGE can add gigabytes to it.
    pub(super) async fn check_trash(&self, quota: &OwnerQuota, size: u64) -> Result<(), Refusal> {
        let Some(limit) = quota.max_size() else {
            return Ok(());
        };

        // Reading the trash takes long, so it is read again only after a quota's worth of mail.
        let allowance = &self.account.unchecked_allowance;
        if try_subtract(&mut allowance.lock(), size) {
            return Ok(());
        }

        let trash = trash_usage(
            self.service.access.store(),
            self.session.inbox(),
            Purge::All,
        );
        let trash = trash.await.map_err(|error| self.refusal(&error))?;
        if let Err(refusal) = limits::check_trash(trash.octets, limit) {
            let text = "message refused: the trash is too large, see cassmail trash empty";
            self.events().refused(RejectReason::MailboxFull, &text);
            return Err(refusal);
        }
        *allowance.lock() = limit;
        Ok(())
    }

    /// Reports that the quota refuses a message.
    pub(super) fn over_quota(&self) -> Refusal {
        let text = "message refused: the mailbox is full";
        self.events().refused(RejectReason::MailboxFull, &text);
        Refusal::OverQuota
    }
}

/// Subtracts if the rest is not negative, and returns whether it did.
fn try_subtract(amount: &mut u64, part: u64) -> bool {
    let rest = amount.checked_sub(part);
    *amount = rest.unwrap_or(*amount);
    rest.is_some()
}
