//! The import of one mailbox, wherever its messages come from.

use axum::Json;
use axum::body::Body;
use cassmail_admin::api::imports::{
    BEGIN, END, ImportEnd, ImportPlanInfo, ImportReportInfo, ImportStateInfo, ImportedMessageInfo,
    OldFolderInfo, OldMailboxInfo, OldMessageInfo, ReusedIdsInfo, VanishedInfo,
};
use cassmail_formats::MessageDigest;
use cassmail_mail::{Flags, InternalDate, Uid, Uidl, UnixTime};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_service::ImportOrder;

use super::upload::{MailboxUploads, UploadConnections};
use crate::cli::{ReusedIds, Vanished};
use crate::commands::api::refused;

/// The messages of a source, in its order; see [`OldMailboxInfo`].
pub(super) struct SourceList {
    pub(super) source: String,
    pub(super) is_whole: bool,
    pub(super) messages: Vec<SourceMessage>,
    /// None unless flags and UIDs are imported.
    pub(super) folder: Option<OldFolderInfo>,
}

/// A message of a source; see [`OldMessageInfo`]. It has the file name itself, which the API needs;
/// `cassmail_service::OldMessage` has only its digest.
pub(super) struct SourceMessage {
    pub(super) unique_id: Uidl,
    pub(super) former_id: Option<Uidl>,
    pub(super) file_name: Option<Box<str>>,
    pub(super) digest: Option<MessageDigest>,
    pub(super) imap: Option<Box<ImapDetails>>,
}

/// What IMAP clients know of a message.
pub(super) struct ImapDetails {
    pub(super) uid: Option<Uid>,
    pub(super) flags: Flags,
    /// None if its file has gone since it was listed.
    pub(super) date: Option<InternalDate>,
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
    unique_ids: Vec<Uidl>,
    folder: Option<String>,
    /// Empty without a folder.
    details: Vec<ImapDetails>,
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
    pub(super) results: MessageResults,
    /// The mailbox as it is now.
    pub(super) report: ImportReportInfo,
}

/// What an import has done with the messages of one folder, or of several.
#[derive(Default)]
pub(super) struct MessageResults {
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
}

impl MessageResults {
    pub(super) fn add(&mut self, other: Self) {
        self.totals.add(other.totals);
        self.removed += other.removed;
        self.doubtful += other.doubtful;
        self.uncertain.extend(other.uncertain);
        self.replaced += other.replaced;
        self.renamed.extend(other.renamed);
        self.failed.extend(other.failed);
    }

    /// Whether each message is here, or was left out on purpose.
    pub(super) fn is_complete(&self) -> bool {
        self.failed.is_empty() && self.uncertain.is_empty() && self.totals.is_balanced()
    }
}

impl From<Vanished> for VanishedInfo {
    fn from(vanished: Vanished) -> Self {
        match vanished {
            Vanished::Keep => Self::Keep,
            Vanished::Remove => Self::Remove,
        }
    }
}

impl SourceList {
    /// All messages of the inbox of a server.
    pub(super) fn inbox(source: String, messages: Vec<SourceMessage>) -> Self {
        Self {
            source,
            is_whole: true,
            messages,
            folder: None,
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
            imap: None,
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
            uid: message
                .imap
                .as_ref()
                .and_then(|imap| imap.uid)
                .map(Uid::get),
            flags: message.imap.as_deref().and_then(ImapDetails::flag_names),
        });
        let uidls = list.messages.iter().map(|one| one.unique_id.to_string());
        let old = OldMailboxInfo {
            uidls: uidls.collect(),
            is_whole: list.is_whole,
            source: list.source.clone(),
            details: details.collect(),
            offers_digests,
            folder: list.folder.clone(),
            vanished: self.vanished.map(Into::into),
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

    /// Opens the mailbox if that is wanted, unless a message is missing or doubtful: mail programs
    /// would download it a second time.
    pub(super) async fn end(self, results: MessageResults, opens: bool) -> Outcome<ImportSummary> {
        let opens = opens && results.is_complete() && results.doubtful == 0;
        let client = self.connections.client;
        let report = client.ask(&END, [self.address], Json(ImportEnd { opens }));
        Ok(ImportSummary {
            results,
            report: report.await.map_err(refused)?.0,
        })
    }
}

impl ImapDetails {
    fn flag_names(&self) -> Option<String> {
        (!self.flags.is_empty()).then(|| self.flags.to_string())
    }
}

impl<'c> MailboxImport<'c> {
    /// Begins to follow the plan for a list.
    pub(super) fn begin(
        destination: Destination<'c>,
        list: SourceList,
        plan: ImportPlanInfo,
    ) -> Outcome<Self> {
        let mut unique_ids = Vec::with_capacity(list.messages.len());
        let mut details = Vec::new();
        for message in list.messages {
            unique_ids.push(message.unique_id);
            details.extend(message.imap.map(|imap| *imap));
        }
        for (&place, renamed) in &plan.renamed {
            unique_ids[place] = renamed.parse().map_err(Failure::unavailable)?;
        }
        let times = plan.messages.iter().map(|state| match state {
            ImportStateInfo::Listed(received_at) => Some(UnixTime::from_micros(*received_at)),
            ImportStateInfo::Missing | ImportStateInfo::Removed => None,
        });
        Ok(Self {
            unique_ids,
            folder: list.folder.map(|folder| folder.name),
            details,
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
        let details = self.details.get(place);
        let parameters = ImportedMessageInfo {
            received_at: self.order.place(place, received_at).as_micros(),
            folder: self.folder.clone(),
            flags: details.and_then(ImapDetails::flag_names),
            date: details.and_then(|details| Some(details.date?.seconds)),
        };
        let unique_id = self.unique_ids[place].clone();
        self.uploads.send(unique_id, parameters, message).await
    }

    /// Leaves out the message with this index, for this reason.
    pub(super) fn leave_out(&mut self, place: usize, reason: String) {
        self.unreadable
            .push((self.unique_ids[place].clone(), reason));
    }

    /// Waits until everything is stored.
    pub(super) async fn finish(mut self) -> Outcome<MessageResults> {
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
        Ok(MessageResults {
            totals,
            removed: self.plan.removed,
            doubtful: self.plan.doubtful,
            uncertain,
            replaced: self.plan.replaced.unwrap_or_default(),
            renamed: self.plan.renamed.into_values().collect(),
            failed,
        })
    }
}

/// The current time.
fn now() -> UnixTime {
    let micros = jiff::Timestamp::now().as_microsecond();
    UnixTime::from_micros(u64::try_from(micros).unwrap_or_default())
}
