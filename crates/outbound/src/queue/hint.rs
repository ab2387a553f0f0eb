//! The hints with which entries are listed, so that they can be scheduled without reading them.

use cassmail_mail::QueueHint;
use cassmail_store::queue::QueueEntry;

/// The hint of entries that are held or cancelled. With it, they can be counted without reading
/// them, and do not wait for the servers of their recipients.
pub(crate) const HELD_HINT: QueueHint = QueueHint {
    destination: 0,
    sender: 0,
};

/// The hint of an entry that is not held.
pub(crate) fn hint_of(entry: &QueueEntry) -> QueueHint {
    let to = entry.waiting().next();
    let hint = to.map(|to| QueueHint::new(to.domain(), entry.account));
    let priority = entry.options.message.priority.unwrap_or_default();
    let hint = hint.unwrap_or_default().for_tls(entry.needs.tls);
    hint.with_priority(priority)
}
