//! Copies one store into another, using only the store traits.
//!
//! The order is: administrators, tokens, domains and sets (`settings.rs`); address records with
//! their accounts (`addresses.rs`); the folders of each account (`folders.rs`) and their mail, read
//! back as soon as it is written (`maildrop.rs`); at the end all records once more. Each step can
//! be repeated, so an interrupted copy is started again: existing data is not written again.
//!
//! Of each message, the target gets the bytes that its owner gets, the unique id and the order.
//! The id stays too, except for a message of several owners in a store that has one body for an id:
//! one of them keeps it, the others get a body and an id of their own, with the time and the unique
//! id of the first. The `Delivered-To` line becomes a part of the body.
//!
//! A plain [`copy`] only adds. If the two stores disagree about an address, the target's record
//! stays, the mail of the address is not copied, and it is reported: see [`CopyReport::faults`].
//! [`copy_pass`] also changes and removes, until the target is like the source (`passes.rs`).
//!
//! Flags, dates and UIDs follow the messages of their folder (`uids.rs`).
//!
//! Encrypted mail is decrypted, and encrypted anew by the target (`encryption.rs`).
//!
//! The audit log is not copied: it tells what was done on the old store. The source must not change
//! meanwhile.

mod addresses;
mod encryption;
mod folders;
mod maildrop;
mod passes;
mod progress;
mod queue;
mod report;
mod settings;
mod transfer;
mod uids;

use std::sync::Arc;

use cassmail_mail::{AccountId, Address, UnixTime};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;

pub use self::encryption::KeyRefusal;
use self::encryption::encrypt_target;
use self::passes::Mirror;
pub use self::passes::{CopyPass, clear_mark, has_move_ended, is_marked, lacks_last_pass};
pub use self::progress::{Progress, ProgressSnapshot};
pub use self::report::{CopyError, CopyFault, CopyReport, MessageFault, PassRefusal};
pub use self::transfer::return_path;
use self::uids::{Handover, ImapStores};
use crate::sets::SetOwner;
use crate::trash::{Purge, trash_usage};
use crate::{ErrorKind, Store, Timeout};

/// Address records and queue entries that are read at once.
const PAGE_SIZE: usize = 500;

/// Accounts on which a pass works at once: most have not changed, and cost only round trips.
const MAX_CONCURRENT_ACCOUNTS: usize = 4;

/// The options of a copy.
#[derive(Debug, Clone, Copy)]
pub struct CopyOptions {
    /// Messages of an account that are copied or verified at the same time.
    pub max_concurrent: usize,
    /// The time that the target may take to accept one message.
    pub timeout: Timeout,
    /// When the copy begins.
    pub now: UnixTime,
}

/// The state of a running copy.
struct Copier<'c> {
    source: &'c Arc<dyn Store>,
    target: &'c Arc<dyn Store>,
    options: CopyOptions,
    /// None in a plain copy.
    mirror: Option<Mirror>,
    /// None if the source has nothing of IMAP.
    imap: Option<ImapStores<'c>>,
    handovers: Mutex<Vec<Handover>>,
    progress: &'c Progress,
    report: Mutex<CopyReport>,
}

/// Copies all data of `source` into `target`, and verifies it there.
pub fn copy<'a>(
    source: &'a Arc<dyn Store>,
    target: &'a Arc<dyn Store>,
    options: CopyOptions,
    progress: &'a Progress,
) -> BoxFuture<'a, Result<CopyReport, CopyError>> {
    copy_pass(source, target, None, options, progress)
}

/// Makes one pass of a move; without a pass, this is [`copy`]. The source is not changed, so it
/// must not serve IMAP afterwards.
pub fn copy_pass<'a>(
    source: &'a Arc<dyn Store>,
    target: &'a Arc<dyn Store>,
    pass: Option<CopyPass>,
    options: CopyOptions,
    progress: &'a Progress,
) -> BoxFuture<'a, Result<CopyReport, CopyError>> {
    let keep_epoch = Box::pin(std::future::ready(Ok(())));
    copy_and_hand_over(source, target, pass, options, progress, keep_epoch)
}

/// Like [`copy_pass`], and awaits `end_source_epoch` if the target gets the UIDVALIDITY of the
/// source's folders. A last pass has not ended before that has succeeded.
///
/// The future is boxed, so that it is compiled here, and not in the unoptimized command line.
pub fn copy_and_hand_over<'a>(
    source: &'a Arc<dyn Store>,
    target: &'a Arc<dyn Store>,
    pass: Option<CopyPass>,
    options: CopyOptions,
    progress: &'a Progress,
    end_source_epoch: crate::StoreFuture<'a, ()>,
) -> BoxFuture<'a, Result<CopyReport, CopyError>> {
    Box::pin(async move {
        let mirror = Mirror::begin(&**target, pass).await?;
        encrypt_target(&**source, &**target, pass.is_some(), options.now).await?;
        let imap = ImapStores::prepare(&**source, &**target, options.now).await?;

        let copier = Copier {
            source,
            target,
            options,
            mirror,
            imap,
            handovers: Mutex::default(),
            progress,
            report: Mutex::default(),
        };
        copier.copy_all().await?;
        copier.hand_over_validities(end_source_epoch).await?;

        let mut report = copier.report.into_inner();
        if let Some(mirror) = mirror {
            mirror.end(&**target, &mut report).await?;
        }
        Ok(report)
    })
}

impl Copier<'_> {
    async fn copy_all(&self) -> Result<(), CopyError> {
        self.copy_administration().await?;
        self.copy_domains().await?;
        self.copy_sets(&SetOwner::Server, &SetOwner::Server).await?;
        self.copy_trash_days().await?;
        let accounts = self.copy_addresses().await?;
        self.for_each(accounts, |(address, id)| self.copy_account(address, id))
            .await?;
        self.verify_addresses().await?;
        self.copy_queue().await
    }

    async fn copy_account(&self, address: Address, id: AccountId) -> Result<(), CopyError> {
        self.copy_settings_of(id).await?;

        let mut has_damaged_trash = false;
        for folder in self.copy_folder_list(&address, id).await? {
            self.copy_maildrop(&address, id, folder).await?;
            match trash_usage(&**self.source, folder, Purge::All).await {
                Ok(trash) => self.report.lock().trashed += trash.messages,
                // A damaged trash must not keep the mail from leaving its store.
                Err(error) if error.kind() == ErrorKind::Corrupt => has_damaged_trash = true,
                Err(error) => return Err(CopyError::Source(error)),
            }
        }

        if has_damaged_trash {
            self.report.lock().damaged_trash.push(address);
        }
        self.progress.account_is_done();
        Ok(())
    }

    /// Does a step for each account or address. A plain copy keeps their order, so that the same
    /// owner of a shared message keeps its id in each run.
    async fn for_each<T, F>(&self, all: Vec<T>, step: impl FnMut(T) -> F) -> Result<(), CopyError>
    where
        F: Future<Output = Result<(), CopyError>>,
    {
        let limit = self.mirror.map_or(1, |_| MAX_CONCURRENT_ACCOUNTS);
        stream::iter(all)
            .map(Ok)
            .try_for_each_concurrent(limit, step)
            .await
    }

    fn add_fault(&self, fault: CopyFault) {
        self.report.lock().faults.push(fault);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cassmail_mail::{
        Delivery, MessageId, Needs, QueueHint, QueuePart, RemoteDelivery, ReversePath,
        SenderOptions, UnixTime,
    };

    use super::*;
    use crate::{Maildrops as _, MemoryStore};

    #[tokio::test]
    async fn the_queue_stays_in_the_source_and_is_counted() {
        let part = QueuePart {
            recipients: vec!["ann@far.example".parse().unwrap()],
            hint: QueueHint::default(),
        };
        let remote = RemoteDelivery {
            account: None,
            skipped: 0,
            prepended: Box::default(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: vec![part; 2 * PAGE_SIZE + 1],
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: UnixTime::from_micros(1),
            surrogate_size: None,
            owners: Vec::new(),
            remote: Some(Box::new(remote)),
        };
        let source = MemoryStore::new();
        let writer = source.begin(MessageId::from_key([1; 16])).await.unwrap();
        let timeout = Timeout(Duration::from_secs(1));
        let _stored = writer.commit(delivery, timeout).await.unwrap();

        let source: Arc<dyn Store> = Arc::new(source);
        let target: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let options = CopyOptions {
            max_concurrent: 1,
            timeout,
            now: UnixTime::from_secs(0),
        };
        let copied = copy(&source, &target, options, &Progress::default()).await;
        assert_eq!(copied.unwrap().queued, 2 * PAGE_SIZE as u64 + 1);
        for (store, left) in [(source, 1), (target, 0)] {
            let queue = store.queue().unwrap();
            let ever = UnixTime::from_micros(u64::MAX);
            assert_eq!(queue.due(None, ever, 1).await.unwrap().len(), left);
        }
    }
}
