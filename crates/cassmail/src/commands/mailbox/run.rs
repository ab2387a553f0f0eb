//! The import of one mailbox, wherever its messages come from.

use axum::Json;
use axum::body::Body;
use cassmail_admin::api::imports::{
    BEGIN, END, ImportEnd, ImportPlanInfo, ImportReportInfo, ImportStateInfo, OldMailboxInfo,
    OldMessageInfo, ReusedIdsInfo, VanishedInfo,
};
use cassmail_formats::MessageDigest;
use cassmail_mail::{Uidl, UnixTime};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_service::ImportOrder;

use super::upload::{MailboxUploads, UploadConnections};
use crate::cli::{ReusedIds, Vanished};
use crate::commands::api::refused;

/// The messages of a source, in its order; see [`OldMailboxInfo`].
pub(super) struct SourceList {
    source: String,
    pub(super) is_whole: bool,
    pub(super) messages: Vec<SourceMessage>,
}

/// A message of a source; see [`OldMessageInfo`]. It has the file name itself, which the API needs;
/// `cassmail_service::OldMessage` has only its digest.
pub(super) struct SourceMessage {
    pub(super) unique_id: Uidl,
    pub(super) former_id: Option<Uidl>,
    pub(super) file_name: Option<Box<str>>,
    pub(super) digest: Option<MessageDigest>,
}

/// The mailbox that gets the messages.
#[derive(Clone, Copy)]
pub(super) struct Destination<'c> {
    pub(super) connections: &'c UploadConnections<'c>,
    pub(super) address: &'c str,
    pub(super) vanished: Option<Vanished>,
    pub(super) reused_ids: Option<ReusedIds>,
}

/// An import that has begun.
pub(super) struct MailboxImport<'c> {
    destination: Destination<'c>,
    unique_ids: Vec<Uidl>,
    plan: ImportPlanInfo,
    order: ImportOrder,
    uploads: MailboxUploads<'c>,
    /// Messages that could not be read, with the reason.
    unreadable: Vec<(Uidl, String)>,
}

/// What became of the messages of a source. The others add up to `read`.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Totals {
    pub(super) read: usize,
    pub(super) imported: usize,
    pub(super) present: usize,
    /// Imported before, and removed here since then.
    pub(super) removed_here: usize,
    /// Not imported, and reported to the administrator one by one or by reason.
    pub(super) left_out: usize,
}

/// The result of an import.
pub(super) struct ImportSummary {
    pub(super) totals: Totals,
    /// Messages that were removed, since the old server no longer has them.
    pub(super) removed: usize,
    /// Messages that the old server no longer has, but that were not removed here.
    pub(super) doubtful: usize,
    /// The unique IDs of messages that were left out, since they may have been removed here.
    pub(super) uncertain: Vec<Uidl>,
    /// Imported messages that were here with another unique ID before.
    pub(super) replaced: usize,
    /// The new unique IDs of messages whose old one belongs to another message here.
    pub(super) renamed: Vec<String>,
    /// Messages that could not be imported, with the reason.
    pub(super) failed: Vec<(Uidl, String)>,
    /// The mailbox as it is now.
    pub(super) report: ImportReportInfo,
}

impl SourceList {
    /// All messages of the inbox of a server.
    pub(super) fn inbox(source: String, messages: Vec<SourceMessage>) -> Self {
        Self {
            source,
            is_whole: true,
            messages,
        }
    }

    /// Messages that stay here when they disappear from their source.
    pub(super) fn archive(source: String, messages: Vec<SourceMessage>) -> Self {
        Self {
            is_whole: false,
            ..Self::inbox(source, messages)
        }
    }
}

impl From<Uidl> for SourceMessage {
    fn from(unique_id: Uidl) -> Self {
        Self {
            unique_id,
            former_id: None,
            file_name: None,
            digest: None,
        }
    }
}

impl Totals {
    pub(super) fn add(&mut self, other: Self) {
        self.read += other.read;
        self.imported += other.imported;
        self.present += other.present;
        self.removed_here += other.removed_here;
        self.left_out += other.left_out;
    }

    /// Whether each message that was read has a result.
    pub(super) fn is_balanced(self) -> bool {
        self.read == self.imported + self.present + self.removed_here + self.left_out
    }
}

impl Destination<'_> {
    /// Compares the mailbox with a list. With `offers_digests`, the server may answer with only the
    /// messages whose digests it needs.
    pub(super) async fn plan(
        self,
        list: &SourceList,
        offers_digests: bool,
    ) -> Outcome<ImportPlanInfo> {
        let details = list.messages.iter().map(|message| OldMessageInfo {
            file_name: message.file_name.as_deref().map(str::to_owned),
            digest: message.digest.map(|digest| digest.to_string()),
            former_uidl: message.former_id.as_ref().map(Uidl::to_string),
        });
        let uidls = list.messages.iter().map(|one| one.unique_id.to_string());
        let old = OldMailboxInfo {
            uidls: uidls.collect(),
            is_whole: list.is_whole,
            source: list.source.clone(),
            details: details.collect(),
            offers_digests,
            vanished: self.vanished.map(|vanished| match vanished {
                Vanished::Keep => VanishedInfo::Keep,
                Vanished::Remove => VanishedInfo::Remove,
            }),
            reused_ids: self.reused_ids.map(|reused| match reused {
                ReusedIds::Import => ReusedIdsInfo::Import,
                ReusedIds::Skip => ReusedIdsInfo::Skip,
            }),
        };
        let plan = self
            .connections
            .client
            .ask(&BEGIN, [self.address], Json(old));
        Ok(plan.await.map_err(refused)?.0)
    }
}

impl<'c> MailboxImport<'c> {
    /// Begins to follow the plan for a list.
    pub(super) fn begin(
        destination: Destination<'c>,
        list: SourceList,
        plan: ImportPlanInfo,
    ) -> Outcome<Self> {
        let unique_ids = list.messages.into_iter().map(|message| message.unique_id);
        let mut unique_ids: Vec<_> = unique_ids.collect();
        unique_ids.shrink_to_fit();
        for (&place, renamed) in &plan.renamed {
            unique_ids[place] = renamed.parse().map_err(Failure::unavailable)?;
        }
        let times = plan.messages.iter().map(|state| match state {
            ImportStateInfo::Listed(received_at) => Some(UnixTime::from_micros(*received_at)),
            ImportStateInfo::Missing | ImportStateInfo::Removed => None,
        });
        Ok(Self {
            destination,
            unique_ids,
            order: ImportOrder::new(times.collect(), now()),
            plan,
            uploads: MailboxUploads::new(destination.connections, destination.address),
            unreadable: Vec::new(),
        })
    }

    /// The indexes of the messages that have to be imported, in the order of the mailbox.
    pub(super) fn missing(&self) -> Vec<usize> {
        let states = self.plan.messages.iter().enumerate();
        let missing = states.filter(|(_, state)| **state == ImportStateInfo::Missing);
        missing.map(|(place, _)| place).collect()
    }

    /// Imports the message with this index. Call it in the order of the mailbox.
    pub(super) async fn add(
        &mut self,
        place: usize,
        received_at: Option<UnixTime>,
        message: Body,
    ) -> Outcome {
        let received_at = self.order.place(place, received_at);
        let unique_id = self.unique_ids[place].clone();
        self.uploads.send(unique_id, received_at, message).await
    }

    /// Leaves out the message with this index, for this reason.
    pub(super) fn leave_out(&mut self, place: usize, reason: String) {
        self.unreadable
            .push((self.unique_ids[place].clone(), reason));
    }

    /// Waits until everything is stored. Opens the mailbox if that is wanted, unless a message is
    /// missing or doubtful: mail programs would download it a second time.
    pub(super) async fn end(mut self, opens: bool) -> Outcome<ImportSummary> {
        self.uploads.finish().await?;
        let mut failed = self.unreadable;
        failed.append(&mut self.uploads.refused);
        let mut totals = Totals {
            read: self.unique_ids.len(),
            imported: self.uploads.stored,
            left_out: failed.len(),
            ..Totals::default()
        };
        for state in &self.plan.messages {
            totals.present += usize::from(matches!(state, ImportStateInfo::Listed(_)));
            totals.removed_here += usize::from(*state == ImportStateInfo::Removed);
        }
        let uncertain = self.plan.uncertain.iter();
        let uncertain: Vec<_> = uncertain.map(|&at| self.unique_ids[at].clone()).collect();
        totals.removed_here -= uncertain.len();
        totals.left_out += uncertain.len();
        let opens =
            opens && totals.left_out == 0 && totals.is_balanced() && self.plan.doubtful == 0;
        let Destination {
            connections,
            address,
            ..
        } = self.destination;
        let report = connections
            .client
            .ask(&END, [address], Json(ImportEnd { opens }));
        Ok(ImportSummary {
            totals,
            removed: self.plan.removed,
            doubtful: self.plan.doubtful,
            uncertain,
            replaced: self.plan.replaced.unwrap_or_default(),
            renamed: self.plan.renamed.into_values().collect(),
            failed,
            report: report.await.map_err(refused)?.0,
        })
    }
}

/// The current time.
fn now() -> UnixTime {
    let micros = jiff::Timestamp::now().as_microsecond();
    UnixTime::from_micros(u64::try_from(micros).unwrap_or_default())
}
