//! Picks up the mail that `sendmail` has left in the drop folder.
//!
//! Each message is submitted in an SMTP session in memory, as the user who owns its file. So it
//! follows all rules for mail of users. A recipient is marked as done in the file after the 250, or
//! after a notice of its rejection was stored; the file is removed when all are. A crash repeats
//! what was not marked: a message may then arrive twice, never not at all.
//!
//! Users take turns, one message each. Files are read with blocking calls.

mod local_names;
mod notice;
mod session;
mod submission;

use std::collections::{HashMap, HashSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Domain, Moment};
use cassmail_sendmail::{DropFolder, Entry, Scan, SendmailError};
use cassmail_smtp::server;
use cassmail_store::StoreError;
use cassmail_telemetry::event;
use tokio::sync::watch;

use self::session::Reply;
use self::submission::Submission;
use crate::smtp::SmtpService;

/// How often the drop folder is read.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);

/// A deferred message is tried again after half of its age, within these limits.
const MIN_RETRY_DELAY: Duration = Duration::from_secs(10);
const MAX_RETRY_DELAY: Duration = Duration::from_hours(1);

/// From this age on, a deferral counts as a rejection (RFC 5321 4.5.4.1).
const MAX_AGE: Duration = Duration::from_hours(5 * 24);

/// The log gets at most one warning in this time about the folder, and one about each user's files.
const WARNING_INTERVAL: Duration = Duration::from_hours(1);

/// Options of the pickup.
#[derive(Debug, Clone)]
pub struct PickupOptions {
    /// The drop folder. It may be created later.
    pub folder: PathBuf,
    /// The name of this server.
    pub hostname: Domain,
    /// Other names of the machine, which local programs append to the names of users.
    pub machine_names: Vec<Domain>,
    /// The limits of a message.
    pub limits: server::Limits,
}

/// Submits the messages in the drop folder.
pub struct Pickup {
    service: Arc<SmtpService>,
    options: PickupOptions,
    stopping: watch::Receiver<bool>,
    /// When deferred messages are due. After a restart all are.
    retries: HashMap<Entry, Moment>,
    /// When the last warning about a user was logged; none stands for the folder itself.
    warnings: HashMap<Option<u32>, Moment>,
    has_had_folder: bool,
}

/// Why a message stays in the drop folder.
#[derive(Debug, thiserror::Error)]
enum Deferral {
    #[error("{0}")]
    Reply(Reply),
    #[error("the notice of its rejection was refused: {0}")]
    Notice(Reply),
    #[error(transparent)]
    File(#[from] io::Error),
    #[error(transparent)]
    Header(#[from] SendmailError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Pickup {
    /// Begins no additional message once `stopping` is true.
    pub fn new(
        service: Arc<SmtpService>,
        options: PickupOptions,
        stopping: watch::Receiver<bool>,
    ) -> Self {
        Self {
            service,
            options,
            stopping,
            retries: HashMap::new(),
            warnings: HashMap::new(),
            has_had_folder: false,
        }
    }

    /// Picks up mail until the stop. It needs a thread of its own.
    pub async fn run(mut self) {
        while !*self.stopping.borrow() {
            if self.round().await {
                tokio::select! {
                    () = self.service.clock.sleep(SCAN_INTERVAL) => {}
                    _ = self.stopping.changed() => return,
                }
            }
        }
    }

    /// Scans the folder, and tries the messages that are due. Returns false if some are left, since
    /// the next scan is due: it may find mail of other users.
    pub async fn round(&mut self) -> bool {
        let Some((folder, scan)) = self.scan() else {
            return true;
        };
        let begun_at = self.service.clock.now();
        let waiting: HashSet<_> = scan.waiting.values().flatten().collect();
        self.retries
            .retain(|entry, due| *due > begun_at && waiting.contains(entry));
        let mut queues: Vec<Vec<&Entry>> = Vec::new();
        for entries in scan.waiting.values() {
            let due = entries
                .iter()
                .filter(|entry| !self.retries.contains_key(entry));
            queues.push(due.rev().collect());
        }
        while queues.iter().any(|queue| !queue.is_empty()) {
            for entry in queues.iter_mut().filter_map(Vec::pop) {
                if *self.stopping.borrow() {
                    return false;
                }
                self.pick_up(&folder, entry).await;
            }
            if self.service.clock.now().since(begun_at) >= SCAN_INTERVAL {
                return false;
            }
        }
        true
    }

    /// Reads the folder and cleans it; none if there is none for this server.
    fn scan(&mut self) -> Option<(DropFolder, Scan)> {
        let scanned = DropFolder::open(&self.options.folder).and_then(|folder| {
            if !folder.is_own() {
                return Err(io::Error::other(
                    "it belongs to another user than the server",
                ));
            }
            let scan = folder.scan(self.service.clock.wall())?;
            Ok((folder, scan))
        });
        // Without the package for sendmail, there is no folder.
        self.has_had_folder |= scanned.is_ok();
        let failure = scanned
            .as_ref()
            .err()
            .filter(|error| self.has_had_folder || error.kind() != io::ErrorKind::NotFound);
        let reason = failure.map(|error| format!("{}: {error}", self.options.folder.display()));
        self.service
            .events
            .metrics
            .failing_parts
            .set("The drop folder of sendmail", reason);
        if let Some(error) = failure {
            self.warn_ignored(None, Path::new(""), error);
        }
        let (folder, scan) = scanned.ok()?;
        folder.remove_leftovers(&scan);
        folder.free_names(&scan, self.service.clock.wall());
        for (user, (path, why)) in &scan.ignored {
            self.warn_ignored(Some(*user), path, why);
        }
        Some((folder, scan))
    }

    fn warn_ignored(&mut self, user: Option<u32>, path: &Path, error: &io::Error) {
        let now = self.service.clock.now();
        self.warnings
            .retain(|_, at| now.since(*at) < WARNING_INTERVAL);
        if self.warnings.contains_key(&user) {
            return;
        }
        self.warnings.insert(user, now);
        let path = self.options.folder.join(path);
        tracing::warn!(
            event = event::PICKUP_IGNORED, ?path, user.id = user, %error,
            "not picked up as mail of sendmail"
        );
    }

    async fn pick_up(&mut self, folder: &DropFolder, entry: &Entry) {
        let age = self.service.clock.wall().since(entry.dropped_at);
        let deferral = match Box::pin(self.attempt(folder, entry, age >= MAX_AGE)).await {
            Ok(()) => return,
            // Its writer has not ended yet, or its user has removed it.
            Err(Deferral::File(error))
                if matches!(
                    error.kind(),
                    io::ErrorKind::WouldBlock | io::ErrorKind::NotFound
                ) =>
            {
                return;
            }
            Err(deferral) => deferral,
        };
        let delay = (age / 2).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
        self.retries
            .insert(entry.clone(), self.service.clock.now().after(delay));
        tracing::warn!(
            event = event::PICKUP_DEFERRED, file = %entry.name, user.id = entry.user,
            reason = %deferral, "message stays in the drop folder, and will be tried again"
        );
    }

    /// Submits a message for the recipients that wait, and removes it if none is left.
    async fn attempt(
        &self,
        folder: &DropFolder,
        entry: &Entry,
        is_last: bool,
    ) -> Result<(), Deferral> {
        let mut message = folder.lock_message(entry)?;
        let submission = Submission::new(&self.service, &self.options, entry).await?;
        let (mut accepted, mut rejected, mut deferred) = (Vec::new(), Vec::new(), None);
        for (index, reply) in submission.send(&message).await? {
            if reply.is_positive() {
                accepted.push(index);
            } else if reply.is_permanent() || is_last {
                rejected.push((index, reply));
            } else {
                deferred = Some(reply);
            }
        }
        message.mark_done(&accepted)?;
        if let Some((_, reply)) = rejected.first() {
            submission.notify(&message, &rejected).await?;
            tracing::warn!(
                event = event::PICKUP_REJECTED, file = %entry.name, user.id = entry.user,
                reason = %reply, "message not delivered to all recipients, a notice was stored"
            );
            let indexes: Vec<_> = rejected.iter().map(|(index, _)| *index).collect();
            message.mark_done(&indexes)?;
        }
        match deferred {
            Some(reply) => Err(Deferral::Reply(reply)),
            None => Ok(folder.remove(entry)?),
        }
    }
}
