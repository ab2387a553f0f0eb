//! All CQL statements, each with its execution profile and the reason for it.
//!
//! All of them are idempotent: IDs and timestamps are bound, so a repetition changes nothing. None
//! is conditional, none uses a counter, none lets the server choose a time. Every column is named,
//! at every level, since read repair fixes only what was read. The tests below check this.

use crate::cluster::profiles::ConsistencyProfile;

/// Makes the list of statements, so that none can be without a profile and a reason.
macro_rules! statements {
    ($($(#[doc = $why:literal])+ $name:ident: $profile:ident = $text:literal;)+) => {
        /// A statement that is prepared when the store is opened.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        pub enum Cql {
            $($(#[doc = $why])+ $name,)+
        }

        impl Cql {
            /// All of them, in the order of their numbers.
            pub const ALL: &[Self] = &[$(Self::$name),+];

            /// The text, without a keyspace.
            pub fn text(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)+
                }
            }

            /// The profile that it runs with, unless the caller chooses another one.
            pub fn profile(self) -> ConsistencyProfile {
                match self {
                    $(Self::$name => ConsistencyProfile::$profile,)+
                }
            }
        }
    };
}

statements! {
    /// One read for each RCPT; the write time makes the next change win over a slow clock.
    ReadAddress: Read =
        "SELECT entry, WRITETIME(entry), edits FROM address WHERE domain = ? AND local = ?";
    /// One cell, written whole.
    PutAddress: Write =
        "INSERT INTO address (domain, local, entry) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// The first page of all records, in the order of their tokens.
    FirstRecords: Walk =
        "SELECT domain, local, entry, WRITETIME(entry), edits FROM address LIMIT ?";
    /// The next page, beginning with the token of the last record, since others may have the same.
    NextRecords: Walk = "SELECT domain, local, entry, WRITETIME(entry), edits FROM address \
        WHERE token(domain, local) >= token(?, ?) LIMIT ?";
    /// A page of names of one shard; the truth about each is read from its address row.
    ReadNames: Read = "SELECT local, kind FROM address_by_domain \
        WHERE domain = ? AND shard = ? AND local > ? LIMIT ?";
    /// Before the address row, so that no account is without its name.
    PutName: Write = "INSERT INTO address_by_domain (domain, shard, local, kind) \
        VALUES (?, ?, ?, ?) USING TIMESTAMP ?";
    /// One name, only in order to repair it.
    HealName: Heal = "SELECT local, kind FROM address_by_domain \
        WHERE domain = ? AND shard = ? AND local = ?";
    /// After the address row; a name that stays behind is filtered.
    DropName: Write = "DELETE FROM address_by_domain USING TIMESTAMP ? \
        WHERE domain = ? AND shard = ? AND local = ?";
    /// Before the record that names the target.
    PutTarget: Write = "INSERT INTO address_by_target \
        (domain, shard, target, referrer, is_account) VALUES (?, ?, ?, ?, ?) USING TIMESTAMP ?";
    /// The referrers of a range of targets, in one shard.
    ReadTargets: Read = "SELECT referrer, is_account FROM address_by_target \
        WHERE domain = ? AND shard = ? AND target >= ? AND target < ?";
    /// Whether a target of a record is in the index.
    ReadTarget: Read = "SELECT is_account FROM address_by_target \
        WHERE domain = ? AND shard = ? AND target = ? AND referrer = ?";
    /// At the time that was read, so that a target stays which is added again.
    DropTarget: Write = "DELETE FROM address_by_target USING TIMESTAMP ? \
        WHERE domain = ? AND shard = ? AND target = ? AND referrer = ?";
    /// The whole table, which is small.
    ReadDomains: Read = "SELECT name, entry, WRITETIME(entry), edits FROM domain";
    /// As for addresses.
    ReadDomain: Read = "SELECT entry, WRITETIME(entry), edits FROM domain WHERE name = ?";
    /// An empty entry removes: after a deletion, a write by a slow clock could be lost.
    PutDomain: Write = "INSERT INTO domain (name, entry) VALUES (?, ?) USING TIMESTAMP ?";
    /// For an account whose directory has no valid copy of it.
    ReadAccount: Read = "SELECT profile, credentials, life, WRITETIME(profile), \
        WRITETIME(credentials) FROM account WHERE uid = ?";
    /// One cell, written whole.
    PutProfile: Write = "INSERT INTO account (uid, profile) VALUES (?, ?) USING TIMESTAMP ?";
    /// One cell, written whole.
    PutCredentials: Write =
        "INSERT INTO account (uid, credentials) VALUES (?, ?) USING TIMESTAMP ?";
    /// The timestamp is the lifecycle itself, a number that only grows.
    PutAccountLifecycle: Write = "INSERT INTO account (uid, life) VALUES (?, ?) USING TIMESTAMP ?";

    /// Small: the buckets that may hold mail, and whether the account lives. The write time shows
    /// whether a bucket was listed again.
    ReadDirectory: Read = "SELECT bucket, everywhere, life, WRITETIME(everywhere), imap_since, \
        account FROM mbox_dir WHERE uid = ?";
    /// The end of a directory, for a cached view of its folder.
    ReadDirectoryEnd: Read = "SELECT bucket, everywhere, life, WRITETIME(everywhere), imap_since, \
        account FROM mbox_dir WHERE uid = ? AND bucket >= ?";
    /// At the first listing for IMAP; the greatest value wins in any order.
    PutImapSince: Write = "INSERT INTO mbox_dir (uid, imap_since) VALUES (?, ?) USING TIMESTAMP ?";
    /// Before a folder gets mail; never changed, and never withdrawn.
    PutFolderAccount: Write =
        "INSERT INTO mbox_dir (uid, account) VALUES (?, ?) USING TIMESTAMP ?";
    /// At each login: the directory with the copy of its account. No statement may name
    /// `copied` without both cells of the copy: a read repair could spread it without them.
    ReadMailbox: Read = "SELECT bucket, everywhere, life, WRITETIME(everywhere), copied, profile, \
        credentials, counted, WRITETIME(profile), WRITETIME(credentials), WRITETIME(counted), \
        edits, address_mark, imap_since, account FROM mbox_dir WHERE uid = ?";
    /// As above, for the static cells, which each row has.
    ReadMailboxHead: Read = "SELECT bucket, everywhere, life, WRITETIME(everywhere), copied, \
        profile, credentials, counted, WRITETIME(profile), WRITETIME(credentials), \
        WRITETIME(counted), edits, address_mark, imap_since, account FROM mbox_dir \
        WHERE uid = ? LIMIT ?";
    /// For a delivery: the copy of the account and the end of the directory, so that the cost does
    /// not grow with the mailbox.
    ReadNewestBuckets: Read = "SELECT bucket, everywhere, life, WRITETIME(everywhere), copied, \
        profile, credentials, counted, WRITETIME(profile), WRITETIME(credentials), \
        WRITETIME(counted), edits, address_mark, imap_since, account FROM mbox_dir WHERE uid = ? \
        ORDER BY bucket DESC LIMIT ?";
    /// In one mutation with the original, and at its time.
    PutProfileCopy: Write = "INSERT INTO mbox_dir (uid, profile) VALUES (?, ?) USING TIMESTAMP ?";
    /// As above.
    PutCredentialsCopy: Write =
        "INSERT INTO mbox_dir (uid, credentials) VALUES (?, ?) USING TIMESTAMP ?";
    /// In one mutation with both cells of the copy; never withdrawn.
    PutCopied: Write = "INSERT INTO mbox_dir (uid, copied) VALUES (?, ?) USING TIMESTAMP ?";
    /// One cell, written whole.
    PutMailboxCount: Write =
        "INSERT INTO mbox_dir (uid, counted) VALUES (?, ?) USING TIMESTAMP ?";
    /// Always at the same timestamp, so that the greatest value wins in any order.
    PutAddressMark: Write =
        "INSERT INTO mbox_dir (uid, address_mark) VALUES (?, ?) USING TIMESTAMP ?";
    /// False first and then true, at one timestamp: true wins over false in any order.
    PutBucket: Write =
        "INSERT INTO mbox_dir (uid, bucket, everywhere) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// The timestamp is the lifecycle itself, a number that only grows.
    PutMailboxLifecycle: Write = "INSERT INTO mbox_dir (uid, life) VALUES (?, ?) USING TIMESTAMP ?";
    /// One microsecond after the bucket was opened; scrub uses later ones.
    DropBucket: Write = "DELETE FROM mbox_dir USING TIMESTAMP ? WHERE uid = ? AND bucket = ?";

    /// In one mutation with the cell of its record.
    PutAccountEdit: Write =
        "UPDATE mbox_dir USING TIMESTAMP ? SET edits[?] = ? WHERE uid = ?";
    /// An edit that has no effect any more, so it may come back.
    DropAccountEdit: Write =
        "DELETE edits[?] FROM mbox_dir USING TIMESTAMP ? WHERE uid = ?";
    /// In one mutation with the cell of its record.
    PutAddressEdit: Write =
        "UPDATE address USING TIMESTAMP ? SET edits[?] = ? WHERE domain = ? AND local = ?";
    /// An edit that has no effect any more, so it may come back.
    DropAddressEdit: Write =
        "DELETE edits[?] FROM address USING TIMESTAMP ? WHERE domain = ? AND local = ?";
    /// In one mutation with the cell of its record.
    PutDomainEdit: Write =
        "UPDATE domain USING TIMESTAMP ? SET edits[?] = ? WHERE name = ?";
    /// An edit that has no effect any more, so it may come back.
    DropDomainEdit: Write =
        "DELETE edits[?] FROM domain USING TIMESTAMP ? WHERE name = ?";
    /// In one mutation with the cell of its record.
    PutAdminEdit: Write =
        "UPDATE admin USING TIMESTAMP ? SET edits[?] = ? WHERE kind = ? AND name = ?";
    /// An edit that has no effect any more, so it may come back.
    DropAdminEdit: Write =
        "DELETE edits[?] FROM admin USING TIMESTAMP ? WHERE kind = ? AND name = ?";
    /// In one mutation with the cell of its record.
    PutWorkerEdit: Write =
        "UPDATE worker USING TIMESTAMP ? SET edits[?] = ? WHERE k = ?";
    /// An edit that has no effect any more, so it may come back.
    DropWorkerEdit: Write =
        "DELETE edits[?] FROM worker USING TIMESTAMP ? WHERE k = ?";
    /// Before old edits are deleted.
    ReadProfileCopy: Proof =
        "SELECT profile, WRITETIME(profile), edits FROM mbox_dir WHERE uid = ?";
    /// Before old edits are deleted.
    ReadCredentialsCopy: Proof =
        "SELECT credentials, WRITETIME(credentials), edits FROM mbox_dir WHERE uid = ?";
    /// A small record in the table of the workers.
    ReadWorkerRecord: Read = "SELECT state, WRITETIME(state), edits FROM worker WHERE k = ?";

    /// A listing: paged, since a mailbox may be large.
    ListBucket: Read = "SELECT id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate \
        FROM mbox \
        WHERE uid = ? AND bucket = ?";
    /// One message, when its bucket is known or guessed.
    ReadRow: Read = "SELECT id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate \
        FROM mbox \
        WHERE uid = ? AND bucket = ? AND id = ?";
    /// The point of acceptance of a message with one owner.
    PutRow: Write = "INSERT INTO mbox \
        (uid, bucket, id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate) \
        VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) USING TIMESTAMP ?";
    /// One microsecond after the time of the ID: no replay of the row can win.
    DropRow: Write =
        "DELETE FROM mbox USING TIMESTAMP ? WHERE uid = ? AND bucket = ? AND id = ?";
    /// In one batch with its row: one mutation.
    PutInline: Write = "INSERT INTO mbox_body (uid, bucket, id, d, hash, rcpt) \
        VALUES (?, ?, ?, ?, ?, ?) USING TIMESTAMP ?";
    /// The nearest replica is enough: a body is written once, and has a checksum.
    ReadInline: Nearest = "SELECT d, hash, rcpt FROM mbox_body \
        WHERE uid = ? AND bucket = ? AND id = ?";
    /// The bodies of a bucket from one ID to another, in small pages, only in order to repair them.
    HealInlines: Heal = "SELECT id, d, hash, rcpt FROM mbox_body \
        WHERE uid = ? AND bucket = ? AND id >= ? AND id <= ?";
    /// In one batch with its row.
    DropInline: Write =
        "DELETE FROM mbox_body USING TIMESTAMP ? WHERE uid = ? AND bucket = ? AND id = ?";

    /// A listing for IMAP. With the write time, a claim can write a row again.
    ListMessages: Read = "SELECT id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate, \
        WRITETIME(size), uids, flags, received, origin FROM mbox WHERE uid = ? AND bucket = ?";
    /// One message, before its flags are changed.
    ReadMessage: Read = "SELECT id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate, \
        WRITETIME(size), uids, flags, received, origin FROM mbox \
        WHERE uid = ? AND bucket = ? AND id = ?";
    /// After its claim has won, at the time of the ID: the higher UID wins, and a removal over all.
    PutUid: Write =
        "UPDATE mbox USING TIMESTAMP ? SET uids[?] = ? WHERE uid = ? AND bucket = ? AND id = ?";
    /// At the time of the ID; the value begins with the time of the change.
    PutFlag: Write =
        "UPDATE mbox USING TIMESTAMP ? SET flags[?] = ? WHERE uid = ? AND bucket = ? AND id = ?";
    /// In one batch with its row, at the time of the ID.
    PutDate: Write =
        "UPDATE mbox USING TIMESTAMP ? SET received = ? WHERE uid = ? AND bucket = ? AND id = ?";
    /// In one mutation with the row of a copy.
    PutOrigin: Write =
        "UPDATE mbox USING TIMESTAMP ? SET origin = ? WHERE uid = ? AND bucket = ? AND id = ?";
    /// A cache: no answer waits for it, and it may be lost.
    PutSummary: WriteLocal =
        "INSERT INTO mbox_summary (uid, bucket, id, d) VALUES (?, ?, ?, ?) USING TIMESTAMP ?";
    /// The nearest replica is enough: a summary has a checksum, and may be missing.
    ReadSummaries: Nearest = "SELECT id, d FROM mbox_summary \
        WHERE uid = ? AND bucket = ? AND id >= ? AND id <= ?";
    /// One replica is enough: a repair brings it what only others have, for a later scrub.
    WalkSummaries: WalkNearest = "SELECT token(uid, bucket), uid, bucket, id FROM mbox_summary \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// In one batch with the deletion of its row, if the folder is used by IMAP.
    DropSummary: Write =
        "DELETE FROM mbox_summary USING TIMESTAMP ? WHERE uid = ? AND bucket = ? AND id = ?";

    /// Never in pages: UIDNEXT and the claims have to be of one moment.
    ReadHead: Read = "SELECT first, end, base, lane, hash, newest, next, numbered, changed, gaps, \
        validity FROM mbox_head WHERE uid = ? AND first >= ?";
    /// A whole head, only in order to repair it.
    HealHead: Heal = "SELECT first, newest, next, numbered, changed, gaps, validity FROM mbox_head \
        WHERE uid = ?";
    /// Its first UID is its timestamp.
    PutClaim: Write = "INSERT INTO mbox_head (uid, first, end, base, lane, hash, newest) \
        VALUES (?, ?, ?, ?, ?, ?, ?) USING TIMESTAMP ?";
    /// In one batch with its claim; the highest value wins.
    PutNumbered: Write = "UPDATE mbox_head USING TIMESTAMP ? SET numbered[?] = ? \
        WHERE uid = ? AND first = 4294967296 AND end = 0 AND base = 0 AND lane = 0 AND hash = 0";
    /// After the UIDs are acknowledged; the highest value wins.
    PutNext: Write = "UPDATE mbox_head USING TIMESTAMP ? SET next[?] = ? \
        WHERE uid = ? AND first = 4294967296 AND end = 0 AND base = 0 AND lane = 0 AND hash = 0";
    /// In one batch with UIDNEXT.
    PutGap: Write = "UPDATE mbox_head USING TIMESTAMP ? SET gaps[?] = ? \
        WHERE uid = ? AND first = 4294967296 AND end = 0 AND base = 0 AND lane = 0 AND hash = 0";
    /// After a removal or a change of flags, and before its answer.
    PutChanged: Write = "UPDATE mbox_head USING TIMESTAMP ? SET changed[?] = ? \
        WHERE uid = ? AND first = 4294967296 AND end = 0 AND base = 0 AND lane = 0 AND hash = 0";
    /// Before a copy replaces the UIDVALIDITY.
    ReadValidityTime: Read =
        "SELECT WRITETIME(validity) FROM mbox_head WHERE uid = ? AND first >= ?";
    /// By a copy, after the UIDs are published.
    PutValidity: Write = "UPDATE mbox_head USING TIMESTAMP ? SET validity = ? \
        WHERE uid = ? AND first = 4294967296 AND end = 0 AND base = 0 AND lane = 0 AND hash = 0";
    /// With a UID as timestamp, the claims up to it; with the clock, the whole head.
    DropHead: Write = "DELETE FROM mbox_head USING TIMESTAMP ? WHERE uid = ?";
    /// At most once a second; it may be lost, and expires by itself.
    PutHint: WriteLocal =
        "INSERT INTO change_hint (minute, at, node, keys) VALUES (?, ?, ?, ?) USING TIMESTAMP ?";
    /// The last seconds, once a second.
    ReadHints: Read = "SELECT at, node, keys FROM change_hint WHERE minute = ? AND at >= ?";

    /// In one batch with the deletion of its row, and at that time: the later expiry wins.
    PutTrashed: Write =
        "INSERT INTO mbox_trash (uid, bucket, id, entry) VALUES (?, ?, ?, ?) USING TIMESTAMP ?";
    /// The trash of one bucket.
    ListTrashed: Read = "SELECT id, entry FROM mbox_trash WHERE uid = ? AND bucket = ?";
    /// One entry, before its body is read.
    ReadTrashed: Read = "SELECT id, entry FROM mbox_trash WHERE uid = ? AND bucket = ? AND id = ?";
    /// Two microseconds after the time of the ID: no replay of the entry can win.
    DropTrashed: Write =
        "DELETE FROM mbox_trash USING TIMESTAMP ? WHERE uid = ? AND bucket = ? AND id = ?";
    /// Before the entries, so that each can be found.
    PutTrashDay: Write =
        "INSERT INTO trash_dir (uid, day, bucket, used) VALUES (?, ?, ?, ?) USING TIMESTAMP ?";
    /// The buckets that may have trash.
    ReadTrashDays: Read = "SELECT day, bucket, used, WRITETIME(used) FROM trash_dir WHERE uid = ?";
    /// Whether a bucket is listed under a day.
    ReadTrashDay: Read = "SELECT used FROM trash_dir WHERE uid = ? AND day = ? AND bucket = ?";
    /// At the time that was read, so that a later removal lists the bucket again.
    DropTrashDay: Write =
        "DELETE FROM trash_dir USING TIMESTAMP ? WHERE uid = ? AND day = ? AND bucket = ?";
    /// While the message comes in.
    PutChunk: Write = "INSERT INTO blob (id, n, d) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// The first chunk is written last and describes the body and its owners.
    PutHead: Write = "INSERT INTO blob (id, n, d, size, csize, nchunks, codec, hash, owners) \
        VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?) USING TIMESTAMP ?";
    /// The nearest replica is enough: a chunk is written once, and has checksums.
    ReadChunk: Nearest = "SELECT d, size, csize, nchunks, codec, hash, owners FROM blob \
        WHERE id = ? AND n = ?";
    /// In the background; a chunk that comes back is unreachable, so one data center is enough.
    DropChunk: WriteLocal = "DELETE FROM blob USING TIMESTAMP ? WHERE id = ? AND n = ?";

    /// All owners in one batch, which is one mutation: the set is there whole or not at all.
    PutRef: Write = "INSERT INTO blob_ref (id, total, owner) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// Never in pages and never below ALL: a replica without the set must answer, too.
    ReadRefs: Proof = "SELECT owner, total FROM blob_ref WHERE id = ?";
    /// At the level of the row's removal.
    DropRef: Write = "DELETE FROM blob_ref USING TIMESTAMP ? WHERE id = ? AND owner = ?";
    /// When the set is empty and the chunks are gone.
    DropRefs: WriteLocal = "DELETE FROM blob_ref USING TIMESTAMP ? WHERE id = ?";

    /// The point of acceptance of a message with several owners.
    PutSpool: Write = "INSERT INTO spool (node, slot, id, env) VALUES (?, ?, ?, ?) \
        USING TIMESTAMP ? AND TTL ?";
    /// Later than the record, with the same TTL; if it is lost, a sweep repeats what is done.
    MarkDone: WriteLocal = "INSERT INTO spool (node, slot, id, done) VALUES (?, ?, ?, ?) \
        USING TIMESTAMP ? AND TTL ?";
    /// One minute of one node.
    ReadSlot: Read = "SELECT id, env, done FROM spool WHERE node = ? AND slot = ?";
    /// Only the node itself moves its mark.
    PutMark: Write =
        "INSERT INTO spool_mark (node, low_slot) VALUES (?, ?) USING TIMESTAMP ? AND TTL ?";
    /// Where a sweep of a dead node begins.
    ReadMark: Read = "SELECT low_slot FROM spool_mark WHERE node = ?";
    /// Everywhere, since other data centers judge by it too.
    PutBeat: Write = "INSERT INTO node \
        (dc, node, addr, beat, version, sends, stopped, queue_role, key_ids, serves_imap, \
        healings) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) USING TIMESTAMP ? AND TTL ?";
    /// One copy of the beats of one data center.
    ReadNodes: Read = "SELECT node, addr, beat, version, sends, stopped, queue_role, key_ids, \
        serves_imap, healings FROM node WHERE dc = ?";

    /// The first row of a message is the point of acceptance, after its due row; the next ones
    /// are changes. Each is written once.
    PutQueued: Write =
        "INSERT INTO outbound (id, n, node, what) VALUES (?, ?, ?, ?) USING TIMESTAMP ?";
    /// A message with all that has happened to it: a few rows.
    ReadQueued: Read = "SELECT n, node, what FROM outbound WHERE id = ?";
    /// In one batch with the first row of its message.
    PutQueuedBody: Write =
        "INSERT INTO outbound_body (id, n, d) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// The nearest replica is enough: a body is written once, and has a checksum.
    ReadQueuedBody: Nearest = "SELECT d FROM outbound_body WHERE id = ? AND n = ?";
    /// In one batch with the change that completes its message.
    DropQueuedBody: Write = "DELETE FROM outbound_body USING TIMESTAMP ? WHERE id = ? AND n = ?";
    /// One log as a walk reads it, before it is renewed.
    ReadQueuedTimes: Read = "SELECT token(id), id, n, node, what, WRITETIME(what), TTL(what) \
        FROM outbound WHERE id = ?";
    /// A row of a message that has waited for long, as it is, with a new time to live.
    RenewQueued: Write = "INSERT INTO outbound (id, n, node, what) VALUES (?, ?, ?, ?) \
        USING TIMESTAMP ? AND TTL ?";
    /// The body of such a message; its deletion still wins.
    RenewQueuedBody: Write =
        "INSERT INTO outbound_body (id, n, d) VALUES (?, ?, ?) USING TIMESTAMP ? AND TTL ?";
    /// All logs, to find messages without a sender and those that have to be renewed.
    WalkQueue: Walk = "SELECT token(id), id, n, node, what, WRITETIME(what), TTL(what) \
        FROM outbound WHERE token(id) > ? AND token(id) <= ? LIMIT ?";
    /// Before a message is due at this time, so that a successor finds it.
    PutDue: Write = "INSERT INTO outbound_due (node, slot, id) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// One minute of one node.
    ReadDue: Read = "SELECT id FROM outbound_due WHERE node = ? AND slot = ?";
    /// Only the node itself moves it.
    PutQueueMark: Write =
        "INSERT INTO outbound_mark (node, low_slot) VALUES (?, ?) USING TIMESTAMP ?";
    /// When no message depends on the slots of a node any more.
    PutTaken: Write =
        "INSERT INTO outbound_mark (node, done_slot) VALUES (?, ?) USING TIMESTAMP ?";
    /// Where a takeover begins, and whether it is done. Only earlier versions write `taken_by`.
    ReadQueueMark: Read = "SELECT low_slot, taken_by, done_slot FROM outbound_mark WHERE node = ?";
    /// The status of a node's queue; it may be lost, and expires by itself.
    PutStatus: WriteLocal = "INSERT INTO outbound_cache (name, key, value) VALUES (?, ?, ?) \
        USING TIMESTAMP ? AND TTL ?";
    /// The statuses of all nodes.
    ReadStatuses: Read = "SELECT key, value FROM outbound_cache WHERE name = ?";

    /// Facts about the keyspace.
    ReadMeta: Read = "SELECT v FROM meta WHERE k = ?";
    /// A version of the keyspace, with itself as its timestamp.
    PutMeta: Write = "INSERT INTO meta (k, v) VALUES (?, ?) USING TIMESTAMP ?";
    /// The whole table, which is small: it has the leases of jobs on the store.
    ReadFacts: Read = "SELECT k, v FROM meta";
    /// Expires if the process of the job dies.
    PutLease: Write = "INSERT INTO meta (k, v) VALUES (?, ?) USING TIMESTAMP ? AND TTL ?";
    /// At the end of the job.
    DropLease: Write = "DELETE FROM meta USING TIMESTAMP ? WHERE k = ?";
    /// All canary rows, through one node after the other.
    ReadCanaries: WalkNearest = "SELECT k FROM replica_record";
    /// Sent to all replicas, so that each one that lacks it is known to be empty.
    PutCanary: Write = "INSERT INTO replica_record (k) VALUES (?) USING TIMESTAMP ?";

    /// A scrub reads the listing rows in the order of tokens. All columns: such a read may repair.
    WalkRows: Walk = "SELECT token(uid, bucket), uid, bucket, id, size, nchunks, codec, blob, \
        shared, rcpt, uidl, surrogate FROM mbox \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// As above, for the trash.
    WalkTrash: Walk = "SELECT token(uid, bucket), uid, bucket, id, entry FROM mbox_trash \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// Without the body, so from one replica: a partial read must not repair. For keys alone, a
    /// node would send all columns, so one more is named, here and below.
    WalkInlines: WalkNearest = "SELECT token(uid, bucket), uid, bucket, id, WRITETIME(hash) \
        FROM mbox_body \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// Without the body, so from one replica. That sends a whole column even if only its write time
    /// is asked for: so not for `d`, but for `size`, which is written with the first chunk.
    WalkChunks: WalkNearest = "SELECT token(id, n), id, n, WRITETIME(size) FROM blob \
        WHERE token(id, n) > ? AND token(id, n) <= ? LIMIT ?";
    /// The write time of a further chunk, which has no column but `d`, before it is deleted.
    ReadChunkTime: Proof = "SELECT WRITETIME(d) FROM blob WHERE id = ? AND n = ?";
    /// Whether a chunk is there, without its content, so from one replica.
    FindChunk: Nearest = "SELECT WRITETIME(size) FROM blob WHERE id = ? AND n = ?";
    /// The owners of a body, without its content, so from one replica.
    FindOwners: Nearest = "SELECT nchunks, owners FROM blob WHERE id = ? AND n = ?";
    /// The rows of a bucket whose IDs are of one moment: a body of that moment belongs to one of
    /// these.
    ReadMoment: Read = "SELECT id, size, nchunks, codec, blob, shared, rcpt, uidl, surrogate \
        FROM mbox \
        WHERE uid = ? AND bucket = ? AND id >= ? AND id <= ?";
    /// The write time shows whether a bucket was listed again.
    WalkDirectories: Walk = "SELECT token(uid), uid, bucket, everywhere, life, \
        WRITETIME(everywhere), account FROM mbox_dir \
        WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// The address rows, which decide what a name is.
    WalkAddresses: Walk = "SELECT token(domain, local), domain, local, entry, WRITETIME(entry), \
        edits FROM address WHERE token(domain, local) > ? AND token(domain, local) <= ? LIMIT ?";
    /// The profiles with their edits, for the index of targets.
    WalkProfileCopies: Walk = "SELECT token(uid), uid, profile, WRITETIME(profile), edits \
        FROM mbox_dir WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// The profiles of all accounts, also of those that have no copy yet.
    WalkProfiles: Walk =
        "SELECT token(uid), uid, profile FROM account \
        WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// The index of targets.
    WalkTargets: Walk = "SELECT token(domain, shard), domain, target, referrer, is_account, \
        WRITETIME(is_account) FROM address_by_target \
        WHERE token(domain, shard) > ? AND token(domain, shard) <= ? LIMIT ?";
    /// The names as they are listed.
    WalkNames: Walk = "SELECT token(domain, shard), domain, shard, local, kind, WRITETIME(kind) \
        FROM address_by_domain \
        WHERE token(domain, shard) > ? AND token(domain, shard) <= ? LIMIT ?";
    /// Whether an address is in the list of its domain.
    ReadName: Read = "SELECT kind FROM address_by_domain \
        WHERE domain = ? AND shard = ? AND local = ?";
    /// When a pass first found something missing; the table has a time to live.
    ReadSuspect: Read = "SELECT since FROM scrub_suspect WHERE kind = ? AND key = ?";
    /// Another pass has to find the same before anything is done.
    PutSuspect: Write =
        "INSERT INTO scrub_suspect (kind, key, since) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// After the problem was fixed, or the data deleted.
    DropSuspect: Write = "DELETE FROM scrub_suspect USING TIMESTAMP ? WHERE kind = ? AND key = ?";
    /// How far a scrub has come.
    ReadScrub: Read = "SELECT state, WRITETIME(state) FROM scrub_run WHERE k = ?";
    /// One cell, written whole, whenever a piece of a walk is done.
    PutScrub: Write = "INSERT INTO scrub_run (k, state) VALUES (?, ?) USING TIMESTAMP ?";

    /// How far a worker has come.
    ReadWorker: Read = "SELECT state, WRITETIME(state) FROM worker WHERE k = ?";
    /// One cell, written whole, whenever a page of a walk is done.
    PutWorker: Write = "INSERT INTO worker (k, state) VALUES (?, ?) USING TIMESTAMP ?";

    /// The packed form of a set. The write times show which version has written it.
    ReadPacked: Read = "SELECT state, mirror, WRITETIME(state), WRITETIME(mirror) FROM worker \
        WHERE k = ?";
    /// The packed form of a set, for older versions.
    PutMirror: Write = "INSERT INTO worker (k, state, mirror) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// A whole set; the write times make the next change win over a slow clock.
    ReadItems: Read = "SELECT key, value, WRITETIME(value) FROM item WHERE name = ?";
    /// The beginning of a set.
    ReadFirstItems: Read = "SELECT key, value FROM item WHERE name = ? LIMIT ?";
    /// One item of a large set, with its write time.
    ReadItem: Read = "SELECT key, value, WRITETIME(value) FROM item WHERE name = ? AND key = ?";
    /// An empty value removes the item, and has a time to live.
    PutItem: Write =
        "INSERT INTO item (name, key, value) VALUES (?, ?, ?) USING TIMESTAMP ? AND TTL ?";

    /// All administrators, or all tokens: few.
    ReadAdmins: Read = "SELECT name, entry, WRITETIME(entry), edits FROM admin WHERE kind = ?";
    /// At each request of the administration, so that a change counts at once on every node.
    ReadAdmin: Read =
        "SELECT entry, WRITETIME(entry), edits FROM admin WHERE kind = ? AND name = ?";
    /// An empty entry removes, as for domains.
    PutAdmin: Write =
        "INSERT INTO admin (kind, name, entry) VALUES (?, ?, ?) USING TIMESTAMP ?";
    /// Written before the change, at the time of its ID; with the outcome one microsecond later.
    PutAudit: Write =
        "INSERT INTO audit (day, id, entry) VALUES (?, ?, ?) USING TIMESTAMP ? AND TTL ?";
    /// The latest records of a day that are earlier than one.
    ReadAudit: Read = "SELECT id, entry FROM audit WHERE day = ? AND id < ? LIMIT ?";
    /// A whole day, only in order to repair it.
    HealAudit: Heal = "SELECT id, entry FROM audit WHERE day = ?";
    /// For a sender who may be greylisted, and before a vacation reply.
    ReadSeen: Read = "SELECT at FROM seen WHERE key = ?";
    /// It may be lost, and expires by itself.
    PutSeen: WriteLocal = "INSERT INTO seen (key, at) VALUES (?, ?) USING TIMESTAMP ? AND TTL ?";
    /// One page of events; it may be lost, and expires by itself.
    PutTracePage: WriteLocal =
        "INSERT INTO trace_page (id, n, d) VALUES (?, ?, ?) USING TIMESTAMP ? AND TTL ?";
    /// One page of events.
    ReadTracePage: Read = "SELECT d FROM trace_page WHERE id = ? AND n = ?";
    /// After the pages that it refers to; it may be lost, and expires by itself.
    PutTraceIndex: WriteLocal = "INSERT INTO trace_index \
        (hour, part, id, oldest, newest, pairs) VALUES (?, ?, ?, ?, ?, ?) \
        USING TIMESTAMP ? AND TTL ?";
    /// The latest batches before one, in an hour of a part of the keys.
    ReadTraceIndex: Read = "SELECT id, oldest, newest, pairs FROM trace_index \
        WHERE hour = ? AND part = ? AND id < ? LIMIT ?";
    /// In one batch with the other parts of its shard, after the pages that they refer to.
    PutTraceGroup: WriteLocal = "INSERT INTO trace_group \
        (hour, shard, part, id, oldest, newest, pairs) VALUES (?, ?, ?, ?, ?, ?, ?) \
        USING TIMESTAMP ? AND TTL ?";
    /// The latest batches before one, in an hour of a part of the keys.
    ReadTraceGroup: Read = "SELECT id, oldest, newest, pairs FROM trace_group \
        WHERE hour = ? AND shard = ? AND part = ? AND id < ? LIMIT ?";

    /// All usage records of a mailbox: a few rows.
    ReadUsage: Read = "SELECT writer, brought, counted, WRITETIME(counted) FROM usage \
        WHERE uid = ?";
    /// One cell, written whole; kept as long as the rows of processes are.
    PutCounted: Write =
        "INSERT INTO usage (uid, counted) VALUES (?, ?) USING TIMESTAMP ? AND TTL ?";

    /// These repair whole tables into a data center that was away: all columns, small pages.
    HealDomains: Heal = "SELECT token(name), name, entry, edits FROM domain \
        WHERE token(name) > ? AND token(name) <= ? LIMIT ?";
    /// As above.
    HealAddresses: Heal = "SELECT token(domain, local), domain, local, entry, edits FROM address \
        WHERE token(domain, local) > ? AND token(domain, local) <= ? LIMIT ?";
    /// As above.
    HealNames: Heal = "SELECT token(domain, shard), domain, shard, local, kind \
        FROM address_by_domain \
        WHERE token(domain, shard) > ? AND token(domain, shard) <= ? LIMIT ?";
    /// As above.
    HealAccounts: Heal = "SELECT token(uid), uid, profile, credentials, life FROM account \
        WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// As above.
    HealDirectories: Heal = "SELECT token(uid), uid, bucket, everywhere, life, copied, profile, \
        credentials, counted, edits, address_mark, imap_since, account FROM mbox_dir \
        WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// As above.
    HealRows: Heal = "SELECT token(uid, bucket), uid, bucket, id, size, nchunks, codec, blob, \
        shared, rcpt, uidl, surrogate, uids, flags, received, origin FROM mbox \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// As above.
    HealHeads: Heal = "SELECT token(uid), uid, first, newest, next, numbered, changed, gaps, \
        validity FROM mbox_head WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// As above.
    HealTrash: Heal = "SELECT token(uid, bucket), uid, bucket, id, entry FROM mbox_trash \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// As above.
    HealTrashDays: Heal = "SELECT token(uid), uid, day, bucket, used FROM trash_dir \
        WHERE token(uid) > ? AND token(uid) <= ? LIMIT ?";
    /// As above.
    HealBodies: Heal = "SELECT token(uid, bucket), uid, bucket, id, d, hash, rcpt FROM mbox_body \
        WHERE token(uid, bucket) > ? AND token(uid, bucket) <= ? LIMIT ?";
    /// As above.
    HealChunks: Heal = "SELECT token(id, n), id, n, d, size, csize, nchunks, codec, hash, owners \
        FROM blob WHERE token(id, n) > ? AND token(id, n) <= ? LIMIT ?";
    /// As above.
    HealAdmins: Heal = "SELECT token(kind), kind, name, entry, edits FROM admin \
        WHERE token(kind) > ? AND token(kind) <= ? LIMIT ?";
    /// As above.
    HealWorkers: Heal = "SELECT token(k), k, state, mirror, edits FROM worker \
        WHERE token(k) > ? AND token(k) <= ? LIMIT ?";
    /// As above.
    HealItems: Heal = "SELECT token(name), name, key, value FROM item \
        WHERE token(name) > ? AND token(name) <= ? LIMIT ?";
    /// As above.
    HealSpoolMarks: Heal = "SELECT token(node), node, low_slot FROM spool_mark \
        WHERE token(node) > ? AND token(node) <= ? LIMIT ?";
    /// As above.
    HealQueueMarks: Heal = "SELECT token(node), node, low_slot, taken_by, done_slot \
        FROM outbound_mark WHERE token(node) > ? AND token(node) <= ? LIMIT ?";
    /// As above.
    HealBeats: Heal = "SELECT token(dc), dc, node, addr, beat, version, sends, stopped, \
        queue_role, key_ids, serves_imap, healings FROM node \
        WHERE token(dc) > ? AND token(dc) <= ? LIMIT ?";
    /// As above.
    HealDays: Heal = "SELECT token(day), day, id, entry FROM audit \
        WHERE token(day) > ? AND token(day) <= ? LIMIT ?";
    /// As above.
    HealSpool: Heal = "SELECT token(node, slot), node, slot, id, env, done FROM spool \
        WHERE token(node, slot) > ? AND token(node, slot) <= ? LIMIT ?";
    /// As above.
    HealQueue: Heal = "SELECT token(id), id, n, node, what FROM outbound \
        WHERE token(id) > ? AND token(id) <= ? LIMIT ?";
    /// As above.
    HealQueuedBodies: Heal = "SELECT token(id), id, n, d FROM outbound_body \
        WHERE token(id) > ? AND token(id) <= ? LIMIT ?";
    /// As above.
    HealDue: Heal = "SELECT token(node, slot), node, slot, id FROM outbound_due \
        WHERE token(node, slot) > ? AND token(node, slot) <= ? LIMIT ?";
}

impl Cql {
    /// Whether all rows have to be read at once: a page would repair only a part of a set of owners
    /// into a replica that has none of it, and the pages of a head would be of different moments.
    pub(crate) fn is_whole(self) -> bool {
        matches!(self, Self::ReadRefs | Self::ReadHead)
    }

    /// Whether it writes what IMAP needs even for reading mail: a provisional UID, or `\Seen`.
    pub(crate) fn is_for_reading(self) -> bool {
        matches!(
            self,
            Self::PutImapSince
                | Self::PutClaim
                | Self::PutNumbered
                | Self::PutUid
                | Self::PutNext
                | Self::PutFlag
                | Self::PutChanged
        )
    }

    /// Whether it writes a setting, or the audit record of its change.
    pub(crate) fn is_setting(self) -> bool {
        matches!(
            self,
            Self::PutAddress
                | Self::PutName
                | Self::PutTarget
                | Self::DropName
                | Self::PutDomain
                | Self::PutProfile
                | Self::PutProfileCopy
                | Self::PutCredentials
                | Self::PutCredentialsCopy
                | Self::PutAdmin
                | Self::PutWorker
                | Self::PutMirror
                | Self::PutItem
                | Self::PutAudit
        )
    }

    /// Whether it reads a range of the ring, however much data that has.
    pub(crate) fn is_range(self) -> bool {
        matches!(self, Self::FirstRecords) || self.text().contains(" WHERE token(")
    }

    /// The text as it is prepared. Cassandra warns of prepared statements that take the keyspace
    /// from their connection: it may be another by the time that they are prepared again.
    pub(crate) fn text_in(self, keyspace: &str) -> String {
        let text = self.text();
        let before = match text.split_once(' ') {
            Some(("INSERT", _)) => " INTO ",
            Some(("UPDATE", _)) => "UPDATE ",
            _ => " FROM ",
        };
        text.replacen(before, &format!("{before}\"{keyspace}\"."), 1)
    }
}

/// How a change is read back, in order to repair it into a data center that was away.
pub(crate) struct Healing {
    pub(crate) read: Cql,
    /// Which of the values of the change are the key of that read.
    pub(crate) key: &'static [usize],
    /// Which one is the ID of a row, if only the rows from the first to the last change are read;
    /// these two IDs follow the key.
    pub(crate) row: Option<usize>,
}

impl Cql {
    /// None for reads, and for what only this data center needs.
    pub(crate) fn healing(self) -> Option<Healing> {
        let row = match self {
            Self::PutInline => Some(2),
            Self::DropInline => Some(3),
            _ => None,
        };
        let (read, key): (_, &[usize]) = match self {
            Self::PutAddress => (Self::ReadAddress, &[0, 1]),
            Self::PutName => (Self::HealName, &[0, 1, 2]),
            Self::DropName => (Self::HealName, &[1, 2, 3]),
            Self::PutTarget => (Self::ReadTarget, &[0, 1, 2, 3]),
            Self::PutDomain => (Self::ReadDomain, &[0]),
            Self::PutProfile | Self::PutCredentials | Self::PutAccountLifecycle => {
                (Self::ReadAccount, &[0])
            }
            Self::PutBucket
            | Self::PutMailboxLifecycle
            | Self::PutImapSince
            | Self::PutFolderAccount => (Self::ReadDirectory, &[0]),
            Self::PutProfileCopy
            | Self::PutCredentialsCopy
            | Self::PutCopied
            | Self::PutMailboxCount => (Self::ReadMailbox, &[0]),
            Self::DropBucket => (Self::ReadDirectory, &[1]),
            Self::PutRow => (Self::ListMessages, &[0, 1]),
            Self::DropRow => (Self::ListMessages, &[1, 2]),
            Self::PutUid | Self::PutFlag => (Self::ListMessages, &[3, 4]),
            Self::PutClaim => (Self::HealHead, &[0]),
            Self::PutNext | Self::PutChanged => (Self::HealHead, &[3]),
            Self::DropHead => (Self::HealHead, &[1]),
            Self::PutInline => (Self::HealInlines, &[0, 1]),
            Self::DropInline => (Self::HealInlines, &[1, 2]),
            Self::PutTrashed => (Self::ListTrashed, &[0, 1]),
            Self::DropTrashed => (Self::ListTrashed, &[1, 2]),
            Self::PutTrashDay => (Self::ReadTrashDays, &[0]),
            Self::PutChunk | Self::PutHead => (Self::ReadChunk, &[0, 1]),
            Self::PutRef => (Self::ReadRefs, &[0]),
            Self::DropRef => (Self::ReadRefs, &[1]),
            Self::PutSpool => (Self::ReadSlot, &[0, 1]),
            // Other data centers sweep from the mark to the last beat.
            Self::PutMark => (Self::ReadMark, &[0]),
            Self::PutBeat => (Self::ReadNodes, &[0]),
            Self::PutQueued | Self::RenewQueued => (Self::ReadQueued, &[0]),
            Self::PutQueuedBody | Self::RenewQueuedBody => (Self::ReadQueuedBody, &[0, 1]),
            Self::DropQueuedBody => (Self::ReadQueuedBody, &[1, 2]),
            Self::PutDue => (Self::ReadDue, &[0, 1]),
            Self::PutQueueMark | Self::PutTaken => (Self::ReadQueueMark, &[0]),
            Self::PutWorker => (Self::ReadWorker, &[0]),
            Self::PutMeta => (Self::ReadMeta, &[0]),
            Self::PutMirror => (Self::ReadPacked, &[0]),
            Self::PutItem => (Self::ReadItems, &[0]),
            Self::PutAdmin => (Self::ReadAdmin, &[0, 1]),
            Self::PutAudit => (Self::HealAudit, &[0]),
            Self::PutCounted => (Self::ReadUsage, &[0]),
            Self::PutAccountEdit => (Self::ReadMailbox, &[3]),
            Self::PutAddressEdit => (Self::ReadAddress, &[3, 4]),
            Self::PutDomainEdit => (Self::ReadDomain, &[3]),
            Self::PutAdminEdit => (Self::ReadAdmin, &[3, 4]),
            Self::PutWorkerEdit => (Self::ReadWorkerRecord, &[3]),
            _ => return None,
        };
        Some(Healing { read, key, row })
    }
}

/// Which mode of the commit log a node runs in; asked of each node for itself.
pub(crate) const COMMIT_LOG: &str =
    "SELECT value FROM system_views.settings WHERE name = 'commitlog_sync'";

/// Queries about the cluster, not about mail: to one node about itself, or about what all nodes
/// share. None of them is prepared.
pub(crate) mod node_queries {
    /// A node's version, schema version and clock.
    pub(crate) const NODE: &str =
        "SELECT release_version, schema_version, toUnixTimestamp(now()) FROM system.local";
    /// The version of the asked node.
    pub(crate) const OWN_VERSION: &str = "SELECT host_id, release_version FROM system.local";
    /// The versions of the other nodes, as the asked node has last heard.
    pub(crate) const PEER_VERSIONS: &str = "SELECT host_id, release_version FROM system.peers_v2";
    /// The ID and the data center of the asked node.
    pub(crate) const OWN_HOST: &str = "SELECT host_id, data_center FROM system.local";
    /// The IDs and the data centers of the other nodes in the ring.
    pub(crate) const PEER_HOSTS: &str = "SELECT host_id, data_center FROM system.peers_v2";
    /// A node's settings, limits included; their names follow.
    pub(crate) const SETTINGS: &str = "SELECT name, value FROM system_views.settings WHERE name IN";
    /// What a node was started with; the names follow.
    pub(crate) const PROPERTIES: &str =
        "SELECT name, value FROM system_views.system_properties WHERE name IN";
    /// The state of the disks of all nodes against the thresholds, as the asked node has heard.
    pub(crate) const DISKS: &str =
        "SELECT address, host_id, heartbeat, disk_usage FROM system_views.gossip_info";
    /// What each table takes on the disks of the asked node, rounded up.
    pub(crate) const DISK_USAGE: &str =
        "SELECT keyspace_name, mebibytes FROM system_views.disk_usage";
    /// The files of each snapshot on the asked node, in bytes. Cassandra's threshold counts all of
    /// them, also those that a snapshot shares with its table.
    pub(crate) const SNAPSHOTS: &str = "SELECT size_on_disk FROM system_views.snapshots";
    /// When each table of a keyspace was created or last altered.
    pub(crate) const TABLE_TIMES: &str =
        "SELECT WRITETIME(id) FROM system_schema.tables WHERE keyspace_name = ?";
    /// Creates nothing, since it has no valid strategy. Cassandra checks the permission first.
    pub(crate) const MAY_CREATE_KEYSPACE: &str =
        "CREATE KEYSPACE cassmail_probe WITH replication = {'class': 'None'}";
    /// The replication of a keyspace.
    pub(crate) const KEYSPACE: &str =
        "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = ?";
    /// The replication of a keyspace with its write time, by which the answers of nodes compare.
    pub(crate) const REPLICATION: &str = "SELECT replication, WRITETIME(replication) \
        FROM system_schema.keyspaces WHERE keyspace_name = ?";
    /// The record of complete replicas, with its write time.
    pub(crate) const REPLICA_RECORD: &str = "SELECT comment, WRITETIME(comment) \
        FROM system_schema.tables WHERE keyspace_name = ? AND table_name = 'replica_record'";
    /// When the table of that record was created. Changes of its options leave the columns alone.
    pub(crate) const RECORD_TABLE_CREATION: &str = "SELECT WRITETIME(kind) \
        FROM system_schema.columns WHERE keyspace_name = ? AND table_name = 'replica_record' \
        LIMIT 1";
    /// The tables of all keyspaces.
    pub(crate) const ALL_TABLES: &str =
        "SELECT keyspace_name, table_name FROM system_schema.tables";
    /// The options of all tables of a keyspace.
    pub(crate) const TABLES: &str = "SELECT table_name, gc_grace_seconds, default_time_to_live, \
        read_repair, compaction, compression FROM system_schema.tables WHERE keyspace_name = ?";
    /// Which ranges were repaired in the last thirty days, of all keyspaces. The table beside it
    /// that is meant for this question has only one of the ranges of each repair.
    pub(crate) const REPAIRS: &str = "SELECT keyspace_name, columnfamily_names, started_at, \
        options, successful_ranges FROM system_distributed.parent_repair_history";
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Words of a text, in capitals.
    fn words(text: &str) -> Vec<String> {
        let split = text.split(|c: char| !(c.is_alphanumeric() || "_*?".contains(c)));
        let words = split.filter(|word| !word.is_empty());
        words.map(str::to_uppercase).collect()
    }

    fn has(words: &[String], phrase: &[&str]) -> bool {
        words.windows(phrase.len()).any(|found| found == phrase)
    }

    fn texts() -> impl Iterator<Item = Vec<String>> {
        Cql::ALL.iter().map(|cql| words(cql.text()))
    }

    #[test]
    fn no_statement_is_conditional_and_none_is_a_counter() {
        for text in texts() {
            assert!(!has(&text, &["IF"]), "{text:?}");
            assert!(!has(&text, &["COUNTER"]), "{text:?}");
        }
        for schema in crate::schema::FILES {
            assert!(!has(&words(schema.text), &["COUNTER"]), "{}", schema.name);
        }
    }

    #[test]
    fn every_statement_names_its_keyspace() {
        let put = Cql::PutDomain.text_in("mail");
        assert!(put.starts_with("INSERT INTO \"mail\".domain ("), "{put}");
        for &cql in Cql::ALL {
            assert_eq!(
                cql.text_in("mail").matches("\"mail\".").count(),
                1,
                "{cql:?}"
            );
        }
    }

    #[test]
    fn no_statement_filters_or_reads_what_it_does_not_name() {
        for text in texts() {
            assert!(!has(&text, &["ALLOW"]), "{text:?}");
            assert!(!has(&text, &["*"]), "{text:?}");
        }
    }

    /// To answer for the write time of a column, a node reads and sends the whole column.
    #[test]
    fn no_walk_over_bodies_names_their_octets() {
        for &cql in Cql::ALL {
            let text = words(cql.text());
            let is_over_bodies =
                has(&text, &["FROM", "BLOB"]) || has(&text, &["FROM", "MBOX_BODY"]);
            let is_walk = matches!(
                cql.profile(),
                ConsistencyProfile::Walk | ConsistencyProfile::WalkNearest
            );
            assert!(
                !(is_over_bodies && is_walk && has(&text, &["D"])),
                "{cql:?}"
            );
        }
    }

    /// Asked for keys alone, a node sends all columns, and with them the octets.
    #[test]
    fn no_read_of_bodies_asks_for_keys_alone() {
        const TABLES: [&str; 3] = ["BLOB", "MBOX_BODY", "OUTBOUND_BODY"];
        const KEYS: [&str; 6] = ["SELECT", "TOKEN", "UID", "BUCKET", "ID", "N"];
        for text in texts().filter(|text| text[0] == "SELECT") {
            let from = text.iter().position(|word| word == "FROM").unwrap();
            let has_more = text[..from].iter().any(|word| !KEYS.contains(&&**word));
            assert!(has_more || !TABLES.contains(&&*text[from + 1]), "{text:?}");
        }
    }

    #[test]
    fn no_read_names_copied_without_the_copy() {
        let reads = texts().filter(|text| text[0] == "SELECT" && has(text, &["COPIED"]));
        for text in reads {
            assert!(
                has(&text, &["COPIED", "PROFILE", "CREDENTIALS"]),
                "{text:?}"
            );
        }
    }

    #[test]
    fn the_server_never_chooses_a_time() {
        for text in texts() {
            for function in ["NOW", "CURRENTTIMEUUID", "CURRENTTIMESTAMP", "TOTIMESTAMP"] {
                assert!(!has(&text, &[function]), "{text:?}");
            }
        }
    }

    #[test]
    fn every_change_has_a_bound_timestamp() {
        for text in texts().filter(|text| text[0] != "SELECT") {
            assert!(
                ["INSERT", "UPDATE", "DELETE"].contains(&text[0].as_str()),
                "{text:?}"
            );
            assert!(has(&text, &["USING", "TIMESTAMP", "?"]), "{text:?}");
        }
    }

    #[test]
    fn changes_have_the_profiles_of_writes_and_reads_those_of_reads() {
        for &cql in Cql::ALL {
            let is_read = cql.text().starts_with("SELECT");
            let expected = match cql.profile() {
                ConsistencyProfile::Read
                | ConsistencyProfile::Nearest
                | ConsistencyProfile::Walk
                | ConsistencyProfile::WalkNearest
                | ConsistencyProfile::Heal
                | ConsistencyProfile::Proof => true,
                ConsistencyProfile::Write
                | ConsistencyProfile::Majority
                | ConsistencyProfile::WriteLocal => false,
            };
            assert_eq!(is_read, expected, "{cql:?}");
        }
    }

    /// The columns that a text binds, in the order of its question marks.
    fn bound(text: &str) -> Vec<String> {
        let words = words(text);
        if words[0] == "INSERT" {
            let values = words.iter().position(|word| word == "VALUES").unwrap();
            return words[3..values].to_vec();
        }
        let marks = words.iter().enumerate().filter(|(_, word)| *word == "?");
        marks.map(|(at, _)| words[at - 1].clone()).collect()
    }

    #[test]
    fn reads_of_a_range_have_a_profile_for_ranges() {
        for &cql in Cql::ALL {
            let is_walk = matches!(
                cql.profile(),
                ConsistencyProfile::Walk
                    | ConsistencyProfile::WalkNearest
                    | ConsistencyProfile::Heal
            );
            assert!(is_walk || !cql.is_range(), "{cql:?}");
        }
        assert!(Cql::WalkRows.is_range() && Cql::HealRows.is_range());
        assert!(!Cql::ListBucket.is_range() && !Cql::HealInlines.is_range());
    }

    #[test]
    fn the_healing_read_of_a_change_reads_its_partition() {
        let mut healed = 0;
        for &cql in Cql::ALL {
            let Some(Healing { read, key, row }) = cql.healing() else {
                continue;
            };
            let columns = bound(cql.text());
            let key = key.iter().chain(&row).chain(&row);
            let key: Vec<_> = key.map(|&at| columns[at].clone()).collect();
            assert_eq!(key, bound(read.text()), "{cql:?}");
            healed += 1;
        }
        assert_eq!(healed, 57);
    }

    #[test]
    fn there_is_no_cql_in_other_files() {
        let src = std::path::PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/src"));
        let mut folders = vec![src];
        let mut sources = 0;
        while let Some(folder) = folders.pop() {
            for file in std::fs::read_dir(folder).expect("the sources") {
                let path = file.expect("a source").path();
                if path.is_dir() {
                    folders.push(path);
                    continue;
                }
                let is_exempt = path.ends_with("statements.rs") || path.ends_with("schema/mod.rs");
                if is_exempt || path.extension().is_none_or(|end| end != "rs") {
                    continue;
                }
                sources += 1;
                let source = std::fs::read_to_string(&path).expect("a source");
                for start in ["SELECT ", "INSERT ", "UPDATE ", "DELETE ", "BEGIN "] {
                    let quoted = format!("\"{start}");
                    assert!(!source.contains(&quoted), "{}", path.display());
                }
            }
        }
        assert!(sources > 20, "{sources}");
    }
}
