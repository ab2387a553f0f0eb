//! Lists mailboxes and removes mail from them, for sessions, administrators, imports and retention.
//!
//! | question | file |
//! |---|---|
//! | what are the steps of a removal? | `listing.rs` |
//! | what keeps an import from bringing removed mail back? | `removed_imports.rs` |
//! | what happens between the login of an owner and their first listing? | `session.rs` |

mod listing;
mod removed_imports;
mod session;

pub(crate) use listing::{Listing, LoginReads, Mailboxes, Removal, list_backup, remove_unaccepted};
pub(crate) use removed_imports::import_digest;
pub(crate) use session::{MailboxParts, MailboxSession, MailboxUnavailable};
