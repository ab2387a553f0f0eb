//! The load of a provider, in parts whose costs are measured one by one.

use anyhow::Result;

use super::provider::Provider;
use crate::bench::loads::Cost;
use crate::bench::people::accounts;

/// A mailbox is polled every ten minutes, and gets 20 mails a day.
const POLLS_PER_DAY: u32 = 144;
const MAILS_PER_DAY: u32 = 20;

/// The names of the parts of a turn.
pub(super) const PARTS: [&str; 4] = [
    "empty poll",
    "poll of kept mail",
    "delivery",
    "fetch and remove",
];

/// The costs of the [`PARTS`].
pub(super) type Turn = [PartCost; PARTS.len()];

/// The cost of each operation of a part.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PartCost {
    pub(super) operations: u32,
    pub(super) requests: f64,
    pub(super) cassmail_ms: f64,
    pub(super) cassandra_ms: f64,
}

impl PartCost {
    /// `counted` is the name of the operations in the report of the generator.
    fn of(cost: &Cost, counted: &str, operations: u32) -> Result<Self> {
        cost.expect(counted, operations.into())?;
        Ok(Self {
            operations,
            requests: cost.requests(counted),
            cassmail_ms: cost.own_cpu(counted),
            cassandra_ms: cost.store_cpu(counted),
        })
    }
}

/// Gives a provider the load of the turn with this number.
pub(super) fn take(provider: &Provider, number: u32) -> Result<Turn> {
    let workload = provider.workload;
    let poll = |mailboxes, count: u32, messages: u32| {
        let words =
            format!("--tls stls --connections 32 --pick random --seed {number} --count {count}");
        let cost = provider.loads().visit(&accounts(&mailboxes), &words)?;
        cost.expect("listed", (count * messages).into())?;
        PartCost::of(&cost, "sessions", count)
    };

    let tenth = workload.polls_per_turn / 10;
    let empty_polls = poll(provider.empty(), 9 * tenth, 0)?;
    let kept_polls = poll(provider.keeping(), tenth, workload.kept_messages)?;
    let [delivery, fetch] = carry_mail(provider, number)?;
    Ok([empty_polls, kept_polls, delivery, fetch])
}

/// Delivers one mail each to some empty mailboxes, whose owners then fetch and remove it.
fn carry_mail(provider: &Provider, number: u32) -> Result<[PartCost; 2]> {
    let mails = provider.workload.polls_per_turn * MAILS_PER_DAY / POLLS_PER_DAY;
    let empty = provider.empty();
    let first = empty.start() + number * mails % (empty.end() - empty.start() - mails);
    let recipients = accounts(&(first..=first + mails - 1));
    let shared = format!(
        "--connections 32 --count {mails} --ledger {}",
        provider.ledger.display()
    );

    let words = format!("{shared} --size spec --seed {number} --tls starttls --per-connection 1");
    let delivery = provider.loads().deliver_with(&recipients, &words)?;
    let fetch = provider
        .loads()
        .visit(&recipients, &format!("{shared} --tls stls --mode drain"))?;
    Ok([
        PartCost::of(&delivery, "mails", mails)?,
        PartCost::of(&fetch, "removed", mails)?,
    ])
}
