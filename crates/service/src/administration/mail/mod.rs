//! Mail as administrators see and change it: mailboxes, the queue, sessions, incoming mail.

mod export;
mod folders;
mod inbound;
mod live_status;
mod local_blocks;
mod mailboxes;
mod message_header;
mod queue;
mod stuck_mail;
mod trash;

pub use export::{ExportedFolder, ExportedMessage, MailboxExport};
pub use folders::{FolderPath, FolderReport};
pub use inbound::{
    InboundEntry, InboundStatus, MarkSetting, Marked, RuleAuthor, RulesScope, VacationPeriod,
};
pub use live_status::{LiveStatus, LoginKind, SessionSummary, ThrottleSummary, ThrottleTarget};
pub(crate) use mailboxes::FoundFolder;
pub use mailboxes::{MailboxReport, MessageSummary};
pub use message_header::MessageHeader;
pub use queue::{
    AddressPattern, AddressPatternError, MailQueue, QueueChange, QueueEntrySummary, QueueFilter,
    QueuePage, QueueRange,
};
pub use stuck_mail::StuckEntry;
pub use trash::TrashOwner;
