//! IMAP on several nodes: what the seeds of the simulation cannot pin down.
//!
//! | what | module |
//! |---|---|
//! | what deliveries, polls and refreshes cost | `requests` |
//! | how soon an idling client hears of mail, and what that costs | `idle` |
//! | how soon a revoked login ends | `logins` |
//! | large folders, many keywords, removed accounts | `limits` |
//! | other folders in a cut, in a scrub, and after their account | `folders` |
//! | changes in buckets that take no mail | `stamps` |
//! | a slow node and its successor | `takeovers` |
//! | an undelete that races with a removal | `undeletes` |
//! | numbering on each side of a cut | `cuts` |
//! | upgrades, new and lost data centers, and restores | `cluster_life` |

mod cluster_life;
mod cuts;
mod folders;
mod idle;
mod limits;
mod logins;
mod requests;
mod session;
mod stamps;
mod takeovers;
mod undeletes;

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, FlagChange, FolderView, MessageId, SystemFlag};
use cassmail_simulation::cassandra::Request;
use cassmail_store::folders::{MailFolders, OpenFolder};
use cassmail_store::{Store as _, StoreResult};
use parking_lot::Mutex;

use crate::support::{STORE_TIMEOUT, TestCluster, TestServer};

/// After this time, nodes know of each other, of the replicas, and of the end of a fault.
const SETTLING_TIME: Duration = Duration::from_secs(45);

/// After this time, no node expects mail in a bucket that has a successor.
const BUCKET_CLOSING_TIME: Duration = Duration::from_secs(130);

/// The UID and the ID of each message of a view.
type Numbers = Vec<(u32, MessageId)>;

/// The INBOX of an account, as one session has it open.
struct Inbox(Box<dyn OpenFolder>);

impl Inbox {
    async fn view(&self) -> Arc<FolderView> {
        self.0.refresh().await.expect("a view")
    }

    async fn numbers(&self) -> Numbers {
        let view = self.view().await;
        let messages = view.messages().iter();
        messages
            .map(|message| (message.uid.get(), message.entry.id))
            .collect()
    }

    /// The IDs of the messages in the order of their UIDs.
    async fn ids(&self) -> Vec<MessageId> {
        let numbers = self.numbers().await;
        numbers.into_iter().map(|(_, id)| id).collect()
    }

    /// The IDs of the messages that have the flag `\Seen`.
    async fn seen(&self) -> Vec<MessageId> {
        let view = self.view().await;
        let messages = view.messages().iter();
        let seen = messages.filter(|message| message.attributes.flags.has(SystemFlag::Seen));
        seen.map(|message| message.entry.id).collect()
    }
}

impl TestServer {
    fn folders(&self) -> &dyn MailFolders {
        self.store.folders()
    }

    async fn try_open(&self, account: AccountId) -> StoreResult<Inbox> {
        self.folders().begin_uids(self.clock.wall()).await?;
        self.folders().open_folder(account.inbox()).await.map(Inbox)
    }

    async fn open(&self, account: AccountId) -> Inbox {
        self.try_open(account).await.expect("an open folder")
    }

    async fn mark_seen(&self, account: AccountId, id: MessageId) {
        let change = FlagChange::Add(SystemFlag::Seen.into());
        let folders = self.folders();
        let changed = folders.change_flags(account.inbox(), vec![id], change, STORE_TIMEOUT);
        changed.await.expect("a change of flags");
    }
}

impl TestCluster {
    /// Lets a new bucket take the mail of an account, until these sessions no longer read the old
    /// ones at each refresh.
    async fn close_buckets(&self, account: AccountId, sessions: &[&Inbox]) {
        self.model.open_bucket(account.inbox());
        for _ in 0..2 {
            for inbox in sessions {
                inbox.view().await;
            }
            self.pass(BUCKET_CLOSING_TIME).await;
        }
    }

    /// The requests of all nodes during a step, with their background work.
    async fn requests_during(&self, step: impl Future<Output = ()>) -> Vec<Request> {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let observed = Arc::clone(&requests);
        self.model
            .observe(move |request| observed.lock().push(*request));
        step.await;

        self.model.observe(|_| {});
        std::mem::take(&mut requests.lock())
    }
}
