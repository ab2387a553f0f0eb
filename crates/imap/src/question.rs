//! The questions that an IMAP session asks its handler, and their answers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cassmail_headers::mime::{EncodedSummary, SearchFindings, SearchTerms};
use cassmail_mail::{
    Attributes, FlagChange, FolderMessage, FolderName, FolderNameError, FolderView, Removed,
    StandardFolder, Stored, Uid, UidValidity,
};
pub use cassmail_wire::sasl::LoginRefusal;
use cassmail_wire::sasl::scram::ScramStart;
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};

/// Maximum number of messages whose summaries one question needs: they are all in memory at once.
pub const MAX_SUMMARIES: usize = 100;

/// What the session asks its handler; this is the complete list. Only one question is open at a
/// time. UIDs are those of the selected folder; any of them may have been removed meanwhile.
#[derive(Debug)]
pub enum Question {
    /// What are the parameters of a SCRAM exchange for this user name? Answer:
    /// [`Answer::StartScram`].
    StartScram(String),
    /// Is this login attempt correct? Answer: [`Answer::LogIn`].
    LogIn(LoginAttempt),
    /// May the user who has logged in use their mailbox now? Answer: [`Answer::Admitted`].
    Admit,
    /// Which folders are there? Answer: [`Answer::Folders`].
    Folders,
    /// To which names has the user subscribed? Answer: [`Answer::Names`].
    Subscriptions,
    /// Change the list of folders. Answer: [`Answer::Outcome`].
    ChangeFolders(FolderChange),
    /// Prepare to delete this folder with the mail that it has now. Answer: [`Answer::Outcome`].
    BeginDeletion(FolderName),
    /// Remove some of that mail; or the folder, if none is left. Answer: [`Answer::Deleted`].
    DeletePortion,
    /// What does this folder have? The selection stays. Answer: [`Answer::View`].
    Status(FolderName),
    /// Select a folder. After a failure, none is selected. Answer: [`Answer::View`].
    Select(FolderName),
    /// End the selection. Answer: [`Answer::Done`].
    Unselect,
    /// What does the selected folder have now? Answer: [`Answer::View`].
    Refresh,
    /// What is known of the selected folder without asking the store? That includes the changes of
    /// this session. Answer: [`Answer::View`].
    LatestView,
    /// Like [`Question::LatestView`], but let other sessions run first: a long command continues.
    NextPortion,
    /// Prepare to read a message from this offset on, and fail now if it is known that any of it
    /// cannot be read. Answer: [`Answer::Opened`].
    OpenMessage(Uid, u64),
    /// Read a message from this offset on, which is below its size. Answer: [`Answer::Piece`].
    Read(Uid, u64),
    /// No further read of the last message follows. Answer: [`Answer::Done`].
    CloseMessage,
    /// What are the cached summaries of these messages? Answer: [`Answer::Summaries`].
    Summaries(Vec<Uid>),
    /// Cache this summary of the message that was read last, if that is possible without delay.
    /// Answer: [`Answer::Done`].
    CacheSummary(Uid, EncodedSummary),
    /// Search the cached summaries of these messages. Answer: [`Answer::SummariesSearched`].
    SearchSummaries(Vec<Uid>, SearchTerms),
    /// Search the text of the first of these messages, at least of one. Answer:
    /// [`Answer::Searched`].
    SearchText(Vec<Uid>, SearchTerms),
    /// Change the flags of these messages. Answer: [`Answer::FlagsChanged`].
    ChangeFlags(Vec<Uid>, FlagChange),
    /// Remove those of these messages that have the flag `\Deleted`. Answer: [`Answer::Removed`].
    Expunge(Vec<Uid>),
    /// Make this folder the target of the following copies. Answer: [`Answer::Outcome`].
    OpenTarget(FolderName),
    /// Copy the first of these messages to the target, at least one. After a failure, this question
    /// has left no copies, as far as possible. Answer: [`Answer::Copied`].
    Copy(Vec<Uid>),
    /// Like [`Question::Copy`], and remove the originals afterwards.
    Move(Vec<Uid>),
    /// Remove the copies of a COPY that has failed. Answer: [`Answer::Done`] or
    /// [`Answer::CopiesRemain`].
    WithdrawCopies(Vec<UidPair>),
    /// Begin a message for this folder; its pieces follow. Answer: [`Answer::UploadBegun`].
    BeginUpload(FolderName, Upload),
    /// Store the message. Answer: [`Answer::Appended`].
    CommitUpload,
    /// Drop the message. Answer: [`Answer::Done`].
    CancelUpload,
    /// How full is the mailbox? Answer: [`Answer::Quota`].
    Quota,
}

/// The handler's answers, in the order of the questions.
#[derive(Debug)]
pub enum Answer {
    /// To [`Question::StartScram`]; for an unknown name it looks the same.
    StartScram(Result<ScramStart, LoginRefusal>),
    /// To [`Question::LogIn`].
    LogIn(Result<LoginSuccess, LoginRefusal>),
    /// To [`Question::Admit`].
    Admitted(Result<(), LoginRefusal>),
    /// To any question between two responses, which was not carried out: the login is no longer
    /// valid. The session ends.
    Revoked,
    /// To [`Question::Folders`]: the name of each, and its special use.
    Folders(Result<BTreeMap<FolderName, Option<StandardFolder>>, Refusal>),
    /// To [`Question::Subscriptions`].
    Names(Result<BTreeSet<FolderName>, Refusal>),
    /// To the questions that have no result, and can be refused.
    Outcome(Result<(), Refusal>),
    /// To [`Question::DeletePortion`]: whether the folder is deleted now.
    Deleted(Result<bool, Refusal>),
    /// A complete view of a folder. The session drops it before it waits for its client, so a slow
    /// client keeps no outdated view in memory.
    View(Result<Arc<FolderView>, Refusal>),
    /// To [`Question::OpenMessage`].
    Opened(Result<(), ReadRefusal>),
    /// To [`Question::Read`]: at least one byte.
    Piece(Result<Bytes, ReadRefusal>),
    /// To [`Question::Summaries`], in its order.
    Summaries(Vec<Option<Bytes>>),
    /// To [`Question::SearchSummaries`], in its order; none for a message without a summary.
    SummariesSearched(Vec<Option<SearchFindings>>),
    /// To [`Question::SearchText`], in its order; none for a message that is gone.
    Searched(Result<Vec<Option<SearchFindings>>, Refusal>),
    /// To [`Question::ChangeFlags`]: the change is durable, and these were the messages before it.
    FlagsChanged(Result<Vec<FolderMessage>, Refusal>),
    /// To [`Question::Expunge`]. Only a store can create the receipt; there is none if no message
    /// was to be removed.
    Removed(Result<Option<Removed>, Refusal>),
    /// To [`Question::Copy`] and [`Question::Move`].
    Copied(Result<CopiedPortion, Refusal>),
    /// To [`Question::WithdrawCopies`], if some of the copies may not have been removed.
    CopiesRemain,
    /// To [`Question::BeginUpload`].
    UploadBegun(Result<(), Refusal>),
    /// To [`Question::CommitUpload`].
    Appended(Result<Appended, Refusal>),
    /// To [`Question::Quota`].
    Quota(Result<QuotaState, Refusal>),
    /// To the questions that have no result.
    Done,
}

/// A change of the names of folders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FolderChange {
    /// Create an empty folder.
    Create(FolderName),
    /// Give a folder, and those below it, another name.
    Rename {
        /// The present name.
        from: FolderName,
        /// The new name.
        to: FolderName,
    },
    /// Subscribe to a name, which no folder needs to have.
    Subscribe(FolderName),
    /// End the subscription to a name, if there is one.
    Unsubscribe(FolderName),
}

/// The message that an APPEND announces.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    /// Its size in bytes.
    pub size: u64,
    /// The flags and the date that the client gives it.
    pub attributes: Attributes,
}

/// A message that APPEND has stored.
#[derive(Debug)]
pub struct Appended {
    /// Only a store can create the receipt.
    pub receipt: Stored,
    /// None if the message has no UID yet, or is gone already.
    pub uid: Option<(UidValidity, Uid)>,
}

/// The result of one portion of a COPY or a MOVE.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopiedPortion {
    /// How many UIDs of the question are dealt with, including those of removed messages.
    pub count: usize,
    /// The UIDVALIDITY of the folder that has the copies.
    pub validity: UidValidity,
    /// The messages that were copied.
    pub pairs: Vec<UidPair>,
}

/// A message and its copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UidPair {
    /// The UID in the selected folder.
    pub original: Uid,
    /// The UID in the folder that has the copy.
    pub copy: Uid,
}

/// The limits of a mailbox; none where it has none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuotaState {
    /// In bytes.
    pub size: Option<QuotaResource>,
    /// The number of messages.
    pub messages: Option<QuotaResource>,
}

/// One limit of a mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaResource {
    /// How much the mailbox has.
    pub used: u64,
    /// How much it may have.
    pub limit: u64,
}

/// Why the handler has not done something. The codes are those of RFC 5530 3.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Refusal {
    /// An internal error, and nothing has changed: `NO [UNAVAILABLE]`.
    TryLater,
    /// An internal error, and the change may have been made: `NO [UNAVAILABLE]`.
    Indeterminate,
    /// The disk of the store is full, and nothing has changed: `NO [UNAVAILABLE]`.
    StoreFull,
    /// The account has been removed: the session ends with BYE.
    AccountGone,
    /// A data center does not answer, and the change needs all: `NO [UNAVAILABLE]`.
    DataCenterAway,
    /// No folder has the name: `NO [NONEXISTENT]`, or `NO [TRYCREATE]` for a target.
    NoSuchFolder,
    /// A folder has the name already: `NO [ALREADYEXISTS]`.
    FolderExists,
    /// Several folders had the name until now, and the client may mean any: `NO [INUSE]`.
    AmbiguousName,
    /// No folder can have the name: `NO [CANNOT]`, or `NO [LIMIT]`.
    Name(FolderNameError),
    /// The change is never possible, for this reason: `NO [CANNOT]`.
    Cannot(&'static str),
    /// The mailbox has no room: `NO [OVERQUOTA]`.
    OverQuota,
    /// A message that has to be copied cannot be read: `NO [CORRUPTION]`.
    Unreadable,
    /// `NO [LIMIT]`.
    Limit(FolderLimit),
}

/// A limit of a mailbox, a folder or a message, with its value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FolderLimit {
    /// The number of folders, with the levels above them.
    #[error("a mailbox can have at most {0} folders, and as many that were recently deleted")]
    Folders(usize),
    /// The number of subscribed names.
    #[error("a mailbox can have at most {0} subscriptions")]
    Subscriptions(usize),
    /// The number of messages.
    #[error("a folder can have at most {0} messages")]
    Messages(usize),
    /// The number of keywords of one message.
    #[error("a message can have at most {0} keywords")]
    KeywordsOfMessage(usize),
    /// The number of different keywords.
    #[error("a folder can have at most {0} different keywords")]
    Keywords(usize),
    /// The bytes that the keywords of all messages take.
    #[error("the keywords of a folder can take at most {0} bytes")]
    KeywordsSize(usize),
    /// The number of sessions, which depends on the number of messages.
    #[error("a folder of this size can have at most {0} sessions")]
    Sessions(usize),
    /// The size of the mail that the server keeps after its removal, as a multiple of the quota.
    #[error("recently removed mail takes more than {0} times the quota, ask your administrator")]
    Trash(u64),
}

/// Why a message cannot be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadRefusal {
    /// Another session has removed it.
    Gone,
    /// An internal error that says nothing about the message.
    TryLater,
    /// The message is damaged or lacks its key, which was logged.
    Unreadable,
}
