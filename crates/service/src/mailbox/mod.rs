//! Lists mailboxes and removes mail from them, for sessions, administrators, imports and retention.
//!
//! | question | file |
//! |---|---|
//! | what are the steps of a removal? | `listing.rs` |
//! | where is a message that was filed? | `all_folders.rs` |
//! | what keeps an import from bringing removed mail back? | `removed_imports.rs` |
//! | what happens between the login of an owner and their first listing? | `session.rs` |
//! | how does a protocol in another crate reach mail? | `access.rs` |
//! | is there room for a message that its owner stores? | `owner_quota.rs` |
//! | which messages cannot be read? | `unreadable.rs` |

mod access;
mod all_folders;
mod listing;
mod owner_quota;
mod removed_imports;
mod session;
mod unreadable;
mod unreadable_table;

pub use access::MailboxAccess;
pub(crate) use all_folders::{FiledMessage, list_all_mail, list_other_folders, with_attributes};
pub(crate) use listing::{
    KnownMail, Listing, LoginReads, Mailboxes, Removal, list_backup, remove_unaccepted,
};
pub use owner_quota::OwnerQuota;
pub(crate) use removed_imports::import_digest;
pub(crate) use session::MailboxParts;
pub use session::{MailboxSession, MailboxUnavailable, OwnerRemoval};
pub(crate) use unreadable::UnreadableMail;
pub use unreadable::UnreadableReport;
