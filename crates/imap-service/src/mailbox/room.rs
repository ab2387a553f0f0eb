//! Whether a mailbox has room for what its owner stores: its quota, the limits of its folder, and
//! the disk.

use cassmail_imap::{QuotaResource, QuotaState, Refusal};
use cassmail_mail::{Flags, RejectReason};
use cassmail_service::{OwnerQuota, QuotaLimits};
use cassmail_store::folders::FolderList;
use cassmail_store::trash::trash_pages;
use cassmail_store::{ReadScope, StoreResult};
use futures_util::TryStreamExt as _;

use super::Mailbox;
use super::opening::OpenedFolder;
use crate::limits;

/// Bytes that the rows and the record of a message take on disk, roughly.
const MESSAGE_OVERHEAD: u64 = 200;

/// Bytes that each message stands for in a quota that limits only their number.
const ASSUMED_MESSAGE_SIZE: u64 = 1024 * 1024;

/// The bytes that a message of this size takes with its flags.
pub(super) fn weight(size: u64, flags: &Flags) -> u64 {
    size.saturating_add(flags.keyword_text().len() as u64 + MESSAGE_OVERHEAD)
}

/// Checks that a folder can take more messages from its owner.
pub(super) fn check_count(folder: &OpenedFolder, more: usize) -> Result<(), Refusal> {
    let messages = folder.latest().messages().len() + more;
    limits::check_messages(messages)?;
    limits::check_sessions(messages, folder.sessions.sum())
}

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

    /// Checks that copies of this [`weight`] leave room on the disk for deliveries.
    pub(super) fn check_spare_space(&self, size: u64) -> Result<(), Refusal> {
        let space = self.service.options.spare_space.as_ref();
        if space.is_some_and(|space| !space.try_reserve(size)) {
            let text = "copy refused: the rest of the disk is kept for new mail";
            self.events().refused(RejectReason::StoreFull, &text);
            return Err(Refusal::StoreFull);
        }
        Ok(())
    }

    /// Checks that the owner may store messages of this [`weight`], as far as their trash is
    /// concerned. No quota counts it, and a few bytes of COPY and EXPUNGE can add gigabytes to it.
    pub(super) async fn check_trash(&self, quota: &OwnerQuota, size: u64) -> Result<(), Refusal> {
        let QuotaLimits { messages, octets } = quota.limits();
        let by_count = messages.map(|count| count.saturating_mul(ASSUMED_MESSAGE_SIZE));
        let Some(limit) = octets.or(by_count) else {
            return Ok(());
        };

        // Reading the trash takes long, so it is read again only after a quota's worth of mail.
        let allowance = &self.account.unchecked_allowance;
        if try_subtract(&mut allowance.lock(), size) {
            return Ok(());
        }

        let trash = self.weight_of_trash().await;
        let trash = trash.map_err(|error| self.refusal(&error))?;
        if let Err(refusal) = limits::check_trash(trash, limit) {
            let text = "message refused: the trash is too large, see cassmail trash empty";
            self.events().refused(RejectReason::MailboxFull, &text);
            return Err(refusal);
        }
        *allowance.lock() = limit;
        Ok(())
    }

    async fn weight_of_trash(&self) -> StoreResult<u64> {
        let list = FolderList::read(self.store(), self.account_id(), ReadScope::Local).await?;

        let mut total = 0;
        for folder in list.keys() {
            let mut pages = trash_pages(self.store(), folder);
            while let Some(page) = pages.try_next().await? {
                for entry in page {
                    total += weight(entry.message.size, &entry.attributes.flags);
                }
            }
        }
        Ok(total)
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
