//! What administrators do with the queue: list, hold, release, retry, cancel.

use cassmail_outbound::QueueAction;
use cassmail_service::administration::mail::{QueueFilter, QueueRange};
use cassmail_store::StoreResult;
use cassmail_store::directory::DomainAccess;
use cassmail_store::queue::{Notify, QueueEntry};

use crate::random::Random;
use crate::server::Server;

/// More entries than a run has.
const WHOLE_QUEUE: QueueRange = QueueRange {
    after: None,
    limit: 10_000,
};

/// The entries that a node has to send.
pub(crate) async fn list(server: &Server) -> StoreResult<Vec<QueueEntry>> {
    let (queue, filter) = (server.queue(), QueueFilter::default());
    let page = queue.list(&filter, WHOLE_QUEUE, &DomainAccess::All).await?;
    Ok(page.entries.into_iter().map(|line| line.entry).collect())
}

/// Applies an action to all entries of a node.
pub(crate) async fn change_all(server: &Server, action: QueueAction) -> StoreResult<()> {
    let (queue, filter) = (server.queue(), QueueFilter::default());
    let change = queue.change_matching(action, &filter, WHOLE_QUEUE, &DomainAccess::All);
    change.await.map(drop)
}

pub(super) async fn change_an_entry(server: &Server, random: &mut Random) {
    let entries = list(server).await.unwrap_or_default();
    let Some(entry) = entries.get(random.below(entries.len())) else {
        return;
    };
    let cancel = QueueAction::Cancel(Notify::Sender);
    let action = random.pick(&[
        QueueAction::Hold,
        QueueAction::Release,
        QueueAction::Retry,
        cancel,
    ]);
    let recipients: Vec<_> = entry.waiting().map(ToString::to_string).collect();
    let run = server.run();
    run.history
        .note(format_args!("queue: {action:?} {}", recipients.join(", ")));
    if action == cancel {
        run.checker().outbound.cancellation_begun(&recipients);
    }
    // The checker expects the same whether the action has succeeded or not.
    let _ = server
        .queue()
        .change(action, &[entry.id], &DomainAccess::All)
        .await;
}
