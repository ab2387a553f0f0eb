//! What a source tells about its messages before any of them is sent.

use cassmail_formats::MessageDigest;
use cassmail_mail::{Flags, FolderName, Uid, Uidl};
use cassmail_pop3::client::ServerUrl;
use cassmail_store::sets::{ImportDigest, OldNumbering};

/// The list of a mailbox on another server, or in a file.
#[derive(Debug, Clone, Default)]
pub struct OldMailbox {
    /// The name of the source, which is the same in each run, such as the path of a Maildir.
    pub source: String,
    /// Its messages, in its order.
    pub messages: Vec<OldMessage>,
    /// Whether it is an inbox, and the list has all of its messages. Then messages that disappear
    /// there disappear here, too, until the mailbox is open. Otherwise it is an archive.
    pub is_whole: bool,
    /// Whether the caller can begin again with the digests that a plan asks for. Otherwise a
    /// message without a digest is taken for the one that has its unique ID here.
    pub offers_digests: bool,
    /// Whether a unique ID that may be a counter is trusted if it came from this source. That is
    /// for frequent runs, which cannot read all messages each time.
    pub trusts_own_counters: bool,
    /// What an administrator has decided about messages that the list does not have.
    pub vanished: Option<Vanished>,
    /// What an administrator has decided about messages that a plan calls uncertain.
    pub reused_ids: Option<ReusedIds>,
    /// The folder, if the source has flags and UIDs. None means the INBOX, as POP3 shows it.
    pub folder: Option<OldFolder>,
}

/// A folder of a source.
#[derive(Debug, Clone)]
pub struct OldFolder {
    /// Its name there.
    pub name: FolderName,
    /// None if its UIDs are not known.
    pub numbering: Option<OldNumbering>,
}

/// A message of a source.
#[derive(Debug, Clone)]
pub struct OldMessage {
    /// Its unique ID there.
    pub unique_id: Uidl,
    /// Another unique ID that an older version may have given to it.
    pub former_id: Option<Uidl>,
    /// The name of its file in a Maildir, which stays if the format of unique IDs is changed.
    pub file_name: Option<ImportDigest>,
    /// The digest of its text. An archive has it for each message; of an inbox only the header
    /// counts.
    pub digest: Option<MessageDigest>,
    /// Its UID, if its folder has a numbering: below that UIDNEXT, and of no other message.
    pub uid: Option<Uid>,
    /// Its flags. They count only if the list names its folder.
    pub flags: Flags,
}

/// What happens to imported messages that an inbox does not list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Vanished {
    /// They stay.
    Keep,
    /// They are removed, also if they are many or came from another inbox.
    Remove,
    /// For a login, which cannot ask. An inbox that shares a long unique ID with this one counts as
    /// the same, such as the Maildir of a server. Messages of all others stay.
    Infer,
}

/// What happens to a message whose unique ID may be a counter, and was that of a removed message of
/// which nothing else is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReusedIds {
    /// The message is another one, and gets a new unique ID.
    Import,
    /// The message is the one that was removed.
    Skip,
}

/// The digits of the largest 32-bit number.
const MAX_COUNTER_LENGTH: usize = 10;

/// Whether a unique ID may be a counter, which other servers use for other messages.
pub fn may_be_counter(unique_id: &Uidl) -> bool {
    unique_id.as_str().len() <= MAX_COUNTER_LENGTH
}

/// The name of a mailbox on a POP3 server as a source.
pub fn server_source(server: &ServerUrl, user: &str) -> String {
    format!("pop3://{user}@{}:{}", server.host, server.port)
}

impl From<Uidl> for OldMessage {
    fn from(unique_id: Uidl) -> Self {
        Self {
            unique_id,
            former_id: None,
            file_name: None,
            digest: None,
            uid: None,
            flags: Flags::default(),
        }
    }
}

impl OldMailbox {
    /// Whether this source may give the key of a message to another one later.
    pub(super) fn has_counter_as_key(&self, message: &OldMessage) -> bool {
        self.is_whole && message.file_name.is_none() && may_be_counter(&message.unique_id)
    }

    /// What tells a message from the others of this source.
    pub(super) fn key(&self, message: &OldMessage) -> ImportDigest {
        match (message.file_name, message.digest) {
            (Some(file_name), _) => file_name,
            (None, Some(digest)) if !self.is_whole => ImportDigest(digest.to_bits()),
            (None, _) => ImportDigest::of(&message.unique_id),
        }
    }
}
