//! The limits of a folder. They hold for what its owner adds; deliveries never stop at them.

use cassmail_imap::{FolderLimit, Refusal};
use cassmail_mail::{Flags, FolderView};

/// Maximum number of messages in a folder. A node keeps its whole view in memory.
const MAX_MESSAGES: usize = 1_000_000;

/// Maximum number of different keywords in a folder. Each SELECT lists them twice.
const MAX_FOLDER_KEYWORDS: usize = 1000;

/// Maximum size of the keywords of all messages of a folder in bytes. No quota counts them.
const MAX_KEYWORDS_SIZE: usize = 32 * 1024 * 1024;

/// Checks that a folder can take `count` more messages.
pub(crate) fn check_messages(view: &FolderView, count: usize) -> Result<(), Refusal> {
    if view.messages().len() + count > MAX_MESSAGES {
        return Err(Refusal::Limit(FolderLimit::Messages(MAX_MESSAGES)));
    }
    Ok(())
}

/// Checks that a folder can take the keywords of these flags.
pub(crate) fn check_new_keywords(view: &FolderView, flags: &Flags) -> Result<(), Refusal> {
    let new = flags
        .keywords()
        .filter(|name| !view.has_keyword(name))
        .count();
    if new > 0 && view.keywords().len() + new > MAX_FOLDER_KEYWORDS {
        return Err(Refusal::Limit(FolderLimit::Keywords(MAX_FOLDER_KEYWORDS)));
    }
    Ok(())
}

/// Checks that the keywords of a folder can grow by this many bytes.
pub(crate) fn check_keywords_size(view: &FolderView, growth: usize) -> Result<(), Refusal> {
    if growth > 0 && view.keywords_size() + growth > MAX_KEYWORDS_SIZE {
        return Err(Refusal::Limit(FolderLimit::KeywordsSize(MAX_KEYWORDS_SIZE)));
    }
    Ok(())
}
