//! Notices to administrators at other servers: marks them in the queue, and keeps their results.
//!
//! A notice that fails must cause no other mail, so it asks for no DSN. That request also tells it
//! from the other messages that this server writes.

use std::collections::BTreeMap;

use cassmail_mail::{Address, MessageId, NotifyOn, RemoteDelivery};
use cassmail_store::queue::QueueEntry;

use super::outcome::Results;
use crate::Outbound;
use crate::enqueue::forwarding::{FORWARDED_BY, forwarded_by_value};
use crate::events::{ResultKind, split};

/// Maximum number of addresses whose last result is kept. An alias can have many targets.
const MAX_RESULTS: usize = 1000;

/// What another server has answered to a notice.
#[derive(Debug, Clone)]
pub struct NoticeResult {
    /// The ID of the notice.
    pub message: MessageId,
    /// What follows from the reply.
    pub kind: ResultKind,
    /// The reply, or why there was none.
    pub reply: String,
}

pub(crate) type NoticeResults = BTreeMap<Address, NoticeResult>;

/// Marks a message that this server has written to `address` as a notice (RFC 3461 4.1).
pub fn mark_as_notice(delivery: &mut RemoteDelivery, address: &Address) {
    for to in delivery.parts.iter().flat_map(|part| &part.recipients) {
        let options = delivery.options.recipients.entry(to.clone()).or_default();
        options.notify = Some(NotifyOn::NEVER);
    }

    // An alias must recognize the notice if one of its targets forwards it back.
    if !delivery.options.recipients.contains_key(address) {
        let field = format!("{FORWARDED_BY}: {}\r\n", forwarded_by_value(address));
        delivery.prepended = [field.as_bytes(), &delivery.prepended].concat().into();
    }
}

/// Whether an entry is of a message that [`mark_as_notice`] has marked.
pub fn is_notice(entry: &QueueEntry) -> bool {
    let wants_no_dsn = |to: &Address| entry.options.notify(to) == NotifyOn::NEVER;
    entry.account.is_none()
        && entry.forward().is_none()
        && entry.recipients.iter().all(|to| wants_no_dsn(&to.address))
}

impl Outbound {
    /// The result of the last attempt of this process to send a notice to an address.
    pub fn notice_result(&self, to: &Address) -> Option<NoticeResult> {
        self.notice_results.lock().get(&to.canonical()).cloned()
    }

    pub(super) fn keep_notice_results(&self, message: MessageId, results: &Results) {
        let mut kept = self.notice_results.lock();
        if kept.len() >= MAX_RESULTS {
            kept.clear();
        }

        for (to, result) in results {
            let (kind, reply) = split(result);
            let reply = reply.to_string();
            kept.insert(
                to.canonical(),
                NoticeResult {
                    message,
                    kind,
                    reply,
                },
            );
        }
    }
}
