//! Tells the log, the status and the postmaster when waiting mail may have expired, because all
//! nodes were down for too long. A start from an old snapshot looks the same.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_headers::date;
use cassmail_mail::{TlsNeed, UnixTime};
use cassmail_store::queue::QueueExpiry;
use cassmail_store::sets::ItemSet;
use cassmail_store::{Store, StoreResult};
use cassmail_telemetry::event;
use serde::{Deserialize, Serialize};

use crate::smtp::{AutomaticMessage, Letter, SmtpService, system_author};

/// Key of the item that says when a node last ran, in seconds since 1970.
const LAST_RUN: &str = "last-run";

/// Key of the item with the latest [`Downtime`].
const NOTICE: &str = "notice";

/// How often the wall clock is read. A jump also reveals that the machine was suspended.
const TICK_INTERVAL: Duration = Duration::from_mins(1);

/// A node counts as having run after this many ticks: then it has taken over and renewed the queue.
const MIN_TICKS: u32 = 5;

/// How often a node records that it is running.
const RECORD_INTERVAL: Duration = Duration::from_hours(1);

/// How long the status shows a downtime.
const NOTICE_TTL: Duration = Duration::from_hours(14 * 24);

/// A time in which no node has run. All times are in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    began_at: u64,
    ended_at: u64,
    /// Mail that was accepted after this time cannot have expired.
    pub expired_until: u64,
    is_mailed: bool,
}

impl fmt::Display for Downtime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "No node has run for {days} days. Mail for other servers that was accepted up to \
             {until} and still waited may have expired, without a report to its sender.",
            days = self.ended_at.saturating_sub(self.began_at) / (24 * 60 * 60),
            until = date(UnixTime::from_secs(self.expired_until)),
        )
    }
}

impl Downtime {
    /// The downtime of the last two weeks in which mail may have expired, if there was one.
    pub async fn recent(store: &dyn Store, now: UnixTime) -> StoreResult<Option<Self>> {
        let last: Option<Self> = ItemSet::Downtime.get(store, NOTICE).await?;
        Ok(last.filter(|downtime| downtime.time_since_end(now) < NOTICE_TTL))
    }

    fn time_since_end(&self, now: UnixTime) -> Duration {
        now.since(UnixTime::from_secs(self.ended_at))
    }
}

impl SmtpService {
    /// Looks for a downtime at the start and then each hour, and records that this node runs.
    pub(crate) async fn watch_downtime(self: Arc<Self>, expiry: QueueExpiry) {
        let mut recorded_at = 0;
        for tick in 0..u32::MAX {
            let now = self.clock.wall();
            let is_due = now.as_secs().abs_diff(recorded_at) >= RECORD_INTERVAL.as_secs();
            // Store errors are not logged here: the mail services report them.
            if is_due
                && self.report_downtime(expiry, now).await.is_ok()
                && tick >= MIN_TICKS
                && self.record_run(now).await.is_ok()
            {
                recorded_at = now.as_secs();
            }

            self.clock.sleep(TICK_INTERVAL).await;
        }
    }

    /// Logs and stores a new downtime, and mails a recent downtime that was not mailed yet.
    async fn report_downtime(&self, expiry: QueueExpiry, now: UnixTime) -> StoreResult<()> {
        let store = &*self.store;
        let last_run = self.last_run(now).await?;
        let mut notice = Downtime::recent(store, now).await?;

        let is_known =
            notice.is_some_and(|downtime| downtime.time_since_end(now) < RECORD_INTERVAL);
        if now.since(last_run) > expiry.downtime && !is_known {
            let downtime = Downtime {
                began_at: last_run.as_secs(),
                ended_at: now.as_secs(),
                expired_until: now.before(expiry.age).as_secs(),
                is_mailed: false,
            };
            tracing::error!(event = event::OUTBOUND_QUEUE_EXPIRED, "{downtime}");
            ItemSet::Downtime.put(store, NOTICE, &downtime).await?;
            notice = Some(downtime);
        }

        if let Some(mut downtime) = notice.filter(|downtime| !downtime.is_mailed)
            && let Ok(true) = self.mail_to_postmaster(downtime).await
        {
            downtime.is_mailed = true;
            ItemSet::Downtime.put(store, NOTICE, &downtime).await?;
        }
        Ok(())
    }

    /// When a node last ran. The first start records `now` at once, since the node may stop soon.
    async fn last_run(&self, now: UnixTime) -> StoreResult<UnixTime> {
        if let Some(seconds) = ItemSet::Downtime.get(&*self.store, LAST_RUN).await? {
            return Ok(UnixTime::from_secs(seconds));
        }
        self.record_run(now).await?;
        Ok(now)
    }

    async fn record_run(&self, now: UnixTime) -> StoreResult<()> {
        ItemSet::Downtime
            .put(&*self.store, LAST_RUN, &now.as_secs())
            .await
    }

    /// Mails the notice of a downtime. Returns false if there is no postmaster.
    async fn mail_to_postmaster(&self, downtime: Downtime) -> StoreResult<bool> {
        let Some((to, destinations)) = self.directory.find_postmaster().await? else {
            return Ok(false);
        };

        let id = self.mint();
        let postmaster = to.canonical();
        let letter = Letter {
            subject: "Waiting mail may have expired".to_owned(),
            body: format!("{downtime}\n\nAsk your users to check whether such mail has arrived.\n"),
        };

        let message = AutomaticMessage {
            id,
            text: self.compose(id, &system_author(&postmaster), &to, &letter),
            to: &to,
            destinations,
            signing_domain: postmaster.domain(),
            smarthost_sender: Some(&postmaster),
            tls: TlsNeed::Usual,
            is_notice: false,
        };
        self.send_automatic(message).await
    }
}
