//! The limits of a folder. They hold for what its owner adds; deliveries never stop at them.

use std::collections::HashSet;

use cassmail_imap::{FolderLimit, Refusal};
use cassmail_mail::{Flags, FolderView};

/// Maximum number of messages in a folder. A node keeps its whole view in memory.
const MAX_MESSAGES: usize = 1_000_000;

/// Maximum number of different keywords in a folder. Each SELECT lists them twice.
const MAX_FOLDER_KEYWORDS: usize = 1000;

/// Maximum size of the keywords of all messages of a folder in bytes. No quota counts them.
const MAX_KEYWORDS_SIZE: usize = 32 * 1024 * 1024;

/// Maximum of the messages of a folder times the sessions that have it open. Each session needs
/// eight bytes for each message.
const MAX_SESSION_MESSAGES: usize = 20_000_000;

/// APPEND and COPY stop while the trash holds more than this multiple of the quota.
const MAX_TRASH_FACTOR: u64 = 10;

/// Bytes that the waiting connections of an account may hold together when memory is short: enough
/// for a few large transfers at once.
pub(crate) const HELD_BYTES_SHARE: usize = 4 * 1024 * 1024;

/// Checks that this many sessions may have a folder with this many messages open. One always may.
pub(crate) fn check_sessions(messages: usize, sessions: usize) -> Result<(), Refusal> {
    let max_sessions = (MAX_SESSION_MESSAGES / messages.max(1)).max(1);
    if sessions > max_sessions {
        return Err(Refusal::Limit(FolderLimit::Sessions(max_sessions)));
    }
    Ok(())
}

/// Checks the size of a trash against the quota of its mailbox, both in bytes.
pub(crate) fn check_trash(size: u64, quota: u64) -> Result<(), Refusal> {
    if size > quota.saturating_mul(MAX_TRASH_FACTOR) {
        return Err(Refusal::Limit(FolderLimit::Trash(MAX_TRASH_FACTOR)));
    }
    Ok(())
}

/// Checks that a folder may have this many messages.
pub(crate) fn check_messages(messages: usize) -> Result<(), Refusal> {
    if messages > MAX_MESSAGES {
        return Err(Refusal::Limit(FolderLimit::Messages(MAX_MESSAGES)));
    }
    Ok(())
}

/// Checks that a folder can take the keywords of all these flags.
pub(crate) fn check_new_keywords<'a>(
    view: &FolderView,
    flags: impl IntoIterator<Item = &'a Flags>,
) -> Result<(), Refusal> {
    let keywords = flags.into_iter().flat_map(Flags::keywords);
    let unknown = keywords.filter(|name| !view.has_keyword(name));
    let new = HashSet::<_>::from_iter(unknown.map(str::to_ascii_lowercase)).len();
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_larger_folder_has_fewer_sessions_but_always_one() {
        assert_eq!(check_sessions(0, 100), Ok(()));
        assert_eq!(check_sessions(200_000, 100), Ok(()));
        let refusal = Refusal::Limit(FolderLimit::Sessions(20));
        assert_eq!(check_sessions(MAX_MESSAGES, 21), Err(refusal));
        assert_eq!(check_sessions(usize::MAX, 1), Ok(()));
    }
}
