//! Counts and reports what a scrub finds.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;

use cassmail_mail::{AccountId, FolderKey, MessageId, UnixTime};
use cassmail_store::encryption::{KeyCounts, KeyId};

/// At most this many findings are kept in full, the latest ones; all are counted.
const MAX_FINDINGS: usize = 1000;

/// The name under which the beginning of the count of keys is stored. A line for each key follows.
const KEYS_COUNTED_SINCE: &str = "keys_counted_since";

/// What a number means for its reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meaning {
    /// How much there is.
    Size,
    /// There was an error, and it is fixed, or will be by a later pass.
    Fixed,
    /// An administrator has to act.
    Trouble,
}

/// Makes the list of counts, so that none is without name, meaning and text.
macro_rules! counts {
    ($($(#[doc = $doc:literal])+ $name:ident: $meaning:ident, $key:literal, $words:literal;)+) => {
        /// What is counted.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Count {
            $($(#[doc = $doc])+ $name,)+
        }

        impl Count {
            /// All of them.
            pub const ALL: &[Self] = &[$(Self::$name),+];

            /// The name in JSON.
            pub fn key(self) -> &'static str {
                match self { $(Self::$name => $key,)+ }
            }

            /// The text for people.
            pub fn words(self) -> &'static str {
                match self { $(Self::$name => $words,)+ }
            }

            /// What it means if it is not zero.
            pub fn meaning(self) -> Meaning {
                match self { $(Self::$name => Meaning::$meaning,)+ }
            }
        }
    };
}

counts! {
    /// Rows of listings.
    Rows: Size, "rows", "messages listed";
    /// Entries of the trash.
    Trashed: Size, "trashed", "messages in the trash";
    /// Partitions that hold them.
    Buckets: Size, "buckets", "buckets with mail";
    /// Most rows in one bucket.
    LargestBucket: Size, "largest_bucket", "messages in the largest bucket";
    /// Bodies beside their rows.
    Inlines: Size, "inline_bodies", "bodies next to their rows";
    /// Bodies in chunks.
    Bodies: Size, "chunked_bodies", "bodies in chunks";
    /// Their chunks.
    Chunks: Size, "chunks", "chunks";
    /// Directories of buckets, one for each folder.
    Directories: Size, "directories", "directories of buckets";
    /// Buckets that they list.
    Listed: Size, "listed_buckets", "buckets listed";
    /// Most buckets in one directory.
    LargestDirectory: Size, "largest_directory", "buckets in the largest directory";
    /// Addresses in use.
    Addresses: Size, "addresses", "addresses in use";
    /// Names in the lists of domains.
    Names: Size, "names", "names in domain lists";
    /// Messages that wait for other servers.
    Queued: Size, "queued_messages", "messages waiting for other servers";
    /// Of these, long overdue at a living node, which was told to look at them.
    Reminded: Size, "queued_overdue", "of these, overdue and pointed out to their node";
    /// Bodies that were read and verified.
    Verified: Size, "verified", "bodies verified";
    /// Rows that were read at a quorum in every data center.
    Healed: Size, "healed_rows", "rows read back in every data center";

    /// Buckets with mail that no directory listed.
    Unlisted: Fixed, "unlisted_buckets", "buckets with mail that no directory listed";
    /// Of these, listed again.
    ListedAgain: Fixed, "buckets_listed_again", "of these, listed again";
    /// Mailboxes whose directory did not say that their account exists.
    Lifeless: Fixed, "lifeless_maildrops", "mailboxes whose directory did not name their account";
    /// Of these, fixed.
    Revived: Fixed, "maildrops_revived", "of these, fixed";
    /// Folders with mail that the list of their account lacked.
    UnnamedFolders: Fixed, "unnamed_folders", "folders with mail that their account did not list";
    /// Of these, listed again.
    NamedFolders: Fixed, "folders_listed_again", "of these, listed again";
    /// Directory rows that are not known to be in every data center.
    Unspread: Fixed, "waiting_for_healing", "buckets that may not be listed in every data center";
    /// Of these, listed everywhere.
    Spread: Fixed, "healed_buckets", "of these, now listed everywhere";
    /// Inline bodies without a row.
    OrphanInlines: Fixed, "orphan_inline_bodies", "bodies without their row";
    /// Of these, seen by an earlier pass already.
    ConfirmedInlines: Fixed, "orphan_inline_bodies_confirmed", "of these, confirmed";
    /// Of these, deleted.
    RemovedInlines: Fixed, "orphan_inline_bodies_removed", "of these, deleted";
    /// Cached summaries without a row.
    OrphanSummaries: Fixed, "orphan_summaries", "cached summaries of removed messages";
    /// Of these, deleted.
    RemovedSummaries: Fixed, "orphan_summaries_removed", "of these, deleted";
    /// Bodies in chunks without any owner's row.
    OrphanBodies: Fixed, "orphan_bodies", "bodies in chunks without an owner";
    /// Of these, seen by an earlier pass already.
    ConfirmedBodies: Fixed, "orphan_bodies_confirmed", "of these, confirmed";
    /// Of these, deleted.
    RemovedBodies: Fixed, "orphan_bodies_removed", "of these, deleted";
    /// Chunks without a first one.
    OrphanChunks: Fixed, "orphan_chunks", "chunks without the first one of their body";
    /// Of these, seen by an earlier pass already.
    ConfirmedChunks: Fixed, "orphan_chunks_confirmed", "of these, confirmed";
    /// Of these, deleted.
    RemovedChunks: Fixed, "orphan_chunks_removed", "of these, deleted";
    /// Old buckets that were listed again, and are empty.
    Retirable: Fixed, "retirable_buckets", "old empty buckets that were listed again";
    /// Of these, retired.
    Retired: Fixed, "buckets_retired", "of these, retired";
    /// Accounts whose removal was not finished.
    HalfRemoved: Fixed, "half_removed_accounts", "accounts whose removal was not finished";
    /// Of these, finished.
    Settled: Fixed, "removals_finished", "of these, finished";
    /// Accounts from before an upgrade that were copied into their directories.
    Copied: Size, "accounts_upgraded", "accounts upgraded";
    /// Accounts whose copy has missed a change.
    OutdatedCopies: Fixed, "outdated_accounts", "accounts that an older node changed too late";
    /// Of these, copied again.
    RenewedCopies: Fixed, "accounts_updated", "of these, now in effect";
    /// Accounts whose address mark disagreed with the address row.
    WrongMarks: Fixed, "address_marks_wrong", "accounts that their address did not name";
    /// Of these, fixed.
    MarksFixed: Fixed, "address_marks_fixed", "of these, fixed";
    /// Messages and buckets of removed accounts.
    Leftovers: Fixed, "leftovers", "messages and buckets of removed accounts";
    /// Of these, deleted.
    RemovedLeftovers: Fixed, "leftovers_removed", "of these, deleted";
    /// Addresses that their domain did not list.
    NamesMissing: Fixed, "names_missing", "addresses that their domain did not list";
    /// Of these, listed.
    NamesAdded: Fixed, "names_added", "of these, listed";
    /// Names of addresses that are not in use.
    NamesStale: Fixed, "names_stale", "listed names without an address";
    /// Of these, dropped.
    NamesDropped: Fixed, "names_dropped", "of these, removed";
    /// Targets of aliases and accounts that were not in their index.
    TargetsMissing: Fixed, "targets_missing", "targets of aliases and forwards not in their index";
    /// Of these, added.
    TargetsAdded: Fixed, "targets_added", "of these, added";
    /// Rows of the index of targets that no record needed any more.
    TargetsDropped: Size, "targets_dropped", "former targets removed from their index";
    /// Messages for other servers that no node sends.
    Stranded: Fixed, "stranded_messages", "messages for other servers that no node sends";
    /// Of these, pointed out to a node that takes them over.
    Reassigned: Fixed, "stranded_reassigned", "of these, given to a node";

    /// Rows whose body one pass did not find.
    Suspected: Trouble, "bodies_missing", "messages whose body was not found, to be confirmed by \
                                           the next scrub";
    /// Rows whose body two passes did not find.
    Lost: Trouble, "bodies_lost", "messages whose body is lost";
    /// Bodies that do not verify.
    Damaged: Trouble, "bodies_damaged", "messages whose body is damaged on all replicas";
    /// Buckets and queued messages, once for each key that they need and this process lacks.
    MissingKeys: Trouble, "keys_missing", "buckets and queued messages whose key is missing";
    /// Rows that cannot be read.
    Unreadable: Trouble, "rows_unreadable", "messages with a damaged row";
    /// Buckets of accounts that are unknown.
    Unknown: Trouble, "unknown_accounts", "buckets with mail of unknown accounts";
    /// Buckets that could not be listed again.
    Unlistable: Trouble, "unlistable_buckets", "buckets that could not be listed again";
    /// Bodies that do not name their owners.
    Ownerless: Trouble, "ownerless_bodies", "bodies in chunks that do not name their owners";
    /// Reads that failed: what they would have shown is not known.
    FailedReads: Trouble, "failed_reads", "failed reads";
    /// Changes that failed or are uncertain.
    FailedChanges: Trouble, "failed_changes", "failed changes";
}

impl Count {
    fn is_maximum(self) -> bool {
        matches!(self, Self::LargestBucket | Self::LargestDirectory)
    }
}

/// Something that an administrator may want to check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The count that it is part of.
    pub count: Count,
    /// The account whose mailbox it is in.
    pub account: Option<AccountId>,
    /// The bucket that it is in.
    pub bucket: Option<MessageId>,
    /// The message or body.
    pub id: Option<MessageId>,
    /// The key that is missing.
    pub key: Option<KeyId>,
}

impl Finding {
    pub(crate) fn of_bucket(count: Count, folder: FolderKey, bucket: MessageId) -> Self {
        Self {
            count,
            account: folder.account_of_inbox(),
            bucket: Some(bucket),
            id: None,
            key: None,
        }
    }

    pub(crate) fn of_body(count: Count, id: MessageId) -> Self {
        Self {
            count,
            account: None,
            bucket: None,
            id: Some(id),
            key: None,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.count.key())?;
        if let Some(account) = self.account {
            write!(f, " account={account}")?;
        }
        if let Some(bucket) = self.bucket {
            write!(f, " bucket={bucket}")?;
        }
        if let Some(id) = self.id {
            write!(f, " id={id}")?;
        }
        if let Some(key) = self.key {
            write!(f, " key={key}")?;
        }
        Ok(())
    }
}

/// How a scrub ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ScrubEnd {
    /// The scrub was stopped; the next one continues it.
    #[default]
    Stopped,
    /// All walks are done.
    Finished,
    /// Too many reads failed; the next one goes on.
    GaveUp,
}

/// What a scrub has counted, together with an interrupted one that it went on with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScrubReport {
    /// How it ended.
    pub end: ScrubEnd,
    /// The messages of each key; none unless bodies are verified and encryption was ever on.
    pub key_counts: Option<KeyCounts>,
    counts: Vec<u64>,
    findings: VecDeque<Finding>,
}

impl Default for ScrubReport {
    fn default() -> Self {
        Self {
            end: ScrubEnd::default(),
            key_counts: None,
            counts: vec![0; Count::ALL.len()],
            findings: VecDeque::new(),
        }
    }
}

impl ScrubReport {
    /// The value of a count.
    pub fn get(&self, count: Count) -> u64 {
        self.counts.get(count as usize).copied().unwrap_or_default()
    }

    /// The counts that are not zero and not just sizes.
    pub fn remarkable(&self) -> impl Iterator<Item = (Count, u64)> {
        let all = Count::ALL.iter().map(|&count| (count, self.get(count)));
        all.filter(|&(count, number)| number > 0 && count.meaning() != Meaning::Size)
    }

    /// Whether everything was as it should be.
    pub fn is_empty(&self) -> bool {
        self.remarkable().next().is_none()
    }

    /// Whether an administrator has to act.
    pub fn has_trouble(&self) -> bool {
        self.remarkable()
            .any(|(count, _)| count.meaning() == Meaning::Trouble)
    }

    /// The findings of this process, the latest thousand.
    pub fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter()
    }

    pub(crate) fn add(&mut self, count: Count, number: u64) {
        if let Some(counted) = self.counts.get_mut(count as usize) {
            *counted = if count.is_maximum() {
                number.max(*counted)
            } else {
                counted.saturating_add(number)
            };
        }
    }

    /// Counts one message for each of these keys.
    pub(crate) fn count_keys(&mut self, keys: Vec<KeyId>) {
        if let Some(counts) = &mut self.key_counts {
            for id in keys {
                *counts.messages.entry(id).or_default() += 1;
            }
        }
    }

    /// Counts a finding, keeps it in full, and logs it.
    pub(crate) fn find(&mut self, finding: Finding) {
        self.add(finding.count, 1);
        match finding.count.meaning() {
            Meaning::Trouble => tracing::warn!(%finding, "scrub found an error that it cannot fix"),
            Meaning::Fixed | Meaning::Size => {
                tracing::info!(%finding, "scrub found an error that it can fix");
            }
        }
        if self.findings.len() >= MAX_FINDINGS {
            // One key can be missing in every bucket, which must not displace the damage.
            if finding.count == Count::MissingKeys {
                return;
            }
            self.findings.pop_front();
        }
        self.findings.push_back(finding);
    }

    /// The counts in a form that [`ScrubReport::from_str`] reads.
    pub(crate) fn encode(&self) -> String {
        let named = Count::ALL.iter().zip(&self.counts);
        let named = named.filter(|(_, number)| **number > 0);
        let mut lines: Vec<_> = named
            .map(|(count, number)| format!("{} {number}\n", count.key()))
            .collect();

        if let Some(counts) = &self.key_counts {
            lines.push(format!("{KEYS_COUNTED_SINCE} {}\n", counts.began_at));
            for (id, messages) in &counts.messages {
                lines.push(format!("{id} {messages}\n"));
            }
        }
        lines.concat()
    }
}

impl FromStr for ScrubReport {
    type Err = std::convert::Infallible;

    /// Counts with unknown names are left out: they are of another version.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut report = Self::default();
        for line in text.lines() {
            let Some((key, number)) = line.split_once(' ') else {
                continue;
            };
            let Ok(number) = number.parse() else {
                continue;
            };

            if let Some(&count) = Count::ALL.iter().find(|count| count.key() == key) {
                report.add(count, number);
            } else if key == KEYS_COUNTED_SINCE {
                report.key_counts = Some(KeyCounts::new(UnixTime::from_micros(number)));
            } else if let (Some(counts), Ok(id)) = (&mut report.key_counts, key.parse()) {
                counts.messages.insert(id, number);
            }
        }
        Ok(report)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_decoded_as_encoded_and_its_keys_are_distinct() {
        let mut report = ScrubReport::default();
        report.add(Count::Rows, 7);
        report.add(Count::LargestBucket, 5);
        report.add(Count::LargestBucket, 3);
        assert!(report.is_empty());
        report.add(Count::Lost, 1);
        assert!(report.has_trouble() && !report.is_empty());
        let back: ScrubReport = report.encode().parse().unwrap();
        assert_eq!(back, report);
        assert_eq!(back.get(Count::LargestBucket), 5);
        let mut keys: Vec<_> = Count::ALL.iter().map(|count| count.key()).collect();
        keys.sort_unstable();
        keys.dedup();
        assert_eq!(keys.len(), Count::ALL.len());
    }

    #[test]
    fn a_thousand_findings_are_kept_and_all_are_counted() {
        let folder = FolderKey::from_key([1; 16]);
        let bucket = MessageId::from_key([1; 16]);
        let mut report = ScrubReport::default();
        for _ in 0..1500 {
            report.find(Finding::of_bucket(Count::Unlisted, folder, bucket));
        }
        assert_eq!(report.findings().count(), 1000);
        assert_eq!(report.get(Count::Unlisted), 1500);
    }
}
