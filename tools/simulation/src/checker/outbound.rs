//! The promises about mail for other servers: it has one sender, and arrives once or is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_outbound::OutboundMode;

use super::{Disturbances, Message, Verdict, has_text, require};
use crate::history::Timestamp;
use crate::process::ProcessId;

/// An undisturbed node has recorded the reply of another server after this time.
const MAX_RECORDING_DELAY: Duration = Duration::from_secs(2);

/// No message is given up before this age unless it is rejected or cancelled: `outbound.lifetime`,
/// less what two wrong clocks can add.
const MIN_LIFETIME: Duration = Duration::from_hours(5 * 24 - 3);

/// The final dot of a message, as another server got it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Transfer {
    pub(crate) process: ProcessId,
    pub(crate) at: Duration,
    /// None if the connection broke instead.
    pub(crate) replied_at: Option<Duration>,
    /// Whether the process was writing without another data center.
    pub(crate) was_degraded: bool,
}

/// The queue of a node, as its administrator sees it.
pub(crate) struct QueueListing {
    pub(crate) process: ProcessId,
    pub(crate) mode: OutboundMode,
    /// The recipients that wait.
    pub(crate) recipients: BTreeSet<String>,
}

/// What is known of all recipients at other servers. Each address gets one message.
#[derive(Default)]
pub(crate) struct OutboundLedger {
    recipients: BTreeMap<String, Recipient>,
}

struct Recipient {
    text: Arc<str>,
    offered_to: ProcessId,
    offered_at: Duration,
    is_accepted: bool,
    /// The recipient was rejected by its server, or cancelled by an administrator.
    may_fail: bool,
    transfers: Vec<Transfer>,
    /// The unique IDs of the reports of its failure.
    reports: BTreeSet<String>,
}

impl Recipient {
    /// Whether cassmail still owes it the message, or its sender a report.
    fn is_open(&self) -> bool {
        self.is_accepted && self.transfers.is_empty() && self.reports.is_empty()
    }

    /// After a takeover by another data center, the former owner lists a message until its next
    /// attempt. If that data center was only cut off, the message may have come back meanwhile.
    fn may_be_in_both(
        &self,
        [one, other]: [&QueueListing; 2],
        now: Duration,
        faults: &Disturbances,
    ) -> bool {
        let is_old = now.saturating_sub(self.offered_at) >= faults.take_over_after();
        let is_far = !faults.are_neighbours(one.process, other.process);
        (is_old && is_far) || faults.has_long_cut(&(self.offered_at..=now))
    }

    /// Whether `next` may repeat the transfer `last`.
    fn may_repeat(&self, last: &Transfer, next: &Transfer, faults: &Disturbances) -> bool {
        let Some(replied_at) = last.replied_at else {
            return true;
        };
        let is_unrecorded =
            faults.has_any(last.process, last.at..=replied_at + MAX_RECORDING_DELAY);
        let is_unknown_there = !faults.are_neighbours(last.process, next.process)
            && (last.was_degraded || faults.has_long_cut(&(self.offered_at..=next.at)));
        is_unrecorded || is_unknown_there
    }
}

impl OutboundLedger {
    pub(super) fn offered(
        &mut self,
        address: &str,
        message: &Message,
        to: ProcessId,
        now: Duration,
    ) {
        let recipient = Recipient {
            text: Arc::clone(&message.text),
            offered_to: to,
            offered_at: now,
            is_accepted: false,
            may_fail: false,
            transfers: Vec::new(),
            reports: BTreeSet::new(),
        };
        self.recipients.insert(address.to_owned(), recipient);
    }

    fn recipient(&mut self, address: &str) -> &mut Recipient {
        let recipient = self.recipients.get_mut(address);
        recipient.unwrap_or_else(|| panic!("no client has written to {address}"))
    }

    pub(super) fn accepted(&mut self, address: &str) {
        self.recipient(address).is_accepted = true;
    }

    pub(crate) fn rejected(&mut self, address: &str) {
        self.recipient(address).may_fail = true;
    }

    pub(crate) fn cancellation_begun(&mut self, addresses: &[String]) {
        for address in addresses {
            self.recipient(address).may_fail = true;
        }
    }

    pub(super) fn transferred(
        &mut self,
        address: &str,
        text: &str,
        transfer: Transfer,
        faults: &Disturbances,
    ) -> Verdict {
        let recipient = self.recipient(address);
        require(
            has_text(text, &recipient.text),
            "other servers get the bytes that were sent",
            || address.to_owned(),
        )?;
        // Each additional copy needs an earlier one whose result was lost.
        let earlier = recipient.transfers.iter();
        let mut recorded = earlier.filter(|last| !recipient.may_repeat(last, &transfer, faults));
        if let Some(last) = recorded.next() {
            require(false, "no second copy without a fault", || {
                format!(
                    "{} has sent to {address} at {}",
                    last.process,
                    Timestamp(last.at)
                )
            })?;
        }
        recipient.transfers.push(transfer);
        Ok(())
    }

    /// The sender has a report that says that the message has failed for a recipient.
    pub(super) fn reported(
        &mut self,
        address: &str,
        unique_id: &str,
        now: Duration,
        faults: &Disturbances,
    ) -> Verdict {
        let recipient = self.recipient(address);
        let lifetime = recipient.offered_at..=now;
        let is_expired = now.saturating_sub(recipient.offered_at) >= MIN_LIFETIME;
        require(
            recipient.may_fail || is_expired,
            "no message is given up early",
            || address.to_owned(),
        )?;
        recipient.reports.insert(unique_id.to_owned());
        let is_excused = faults.has_any_anywhere(&lifetime) || faults.has_long_cut(&lifetime);
        require(
            recipient.reports.len() == 1 || is_excused,
            "no second report without a fault",
            || format!("{address}: {:?}", recipient.reports),
        )
    }

    /// Nothing is owed for mail from before this time that no queue has.
    pub(crate) fn expired(&mut self, until: Duration, queues: &[QueueListing]) {
        for (address, recipient) in &mut self.recipients {
            let is_queued = queues.iter().any(|it| it.recipients.contains(address));
            recipient.is_accepted &= is_queued || recipient.offered_at > until;
        }
    }

    /// A recipient that has neither got its message, nor has its sender got a report.
    pub(crate) fn open_recipient(&self) -> Option<&str> {
        let mut recipients = self.recipients.iter();
        recipients.find_map(|(address, recipient)| recipient.is_open().then_some(address.as_str()))
    }

    /// Checks the queues of all living nodes, some time after the last fault.
    pub(crate) fn check_queues(
        &self,
        queues: &[QueueListing],
        now: Duration,
        faults: &Disturbances,
    ) -> Verdict {
        for (address, recipient) in &self.recipients {
            let owners = queues
                .iter()
                .filter(|queue| queue.recipients.contains(address));
            let owners: Vec<_> = owners.collect();
            require(
                !owners.is_empty() || !recipient.is_open(),
                "waiting mail has a sender",
                || {
                    format!(
                        "no node has {address}, which {} accepted",
                        recipient.offered_to
                    )
                },
            )?;
            for (at, owner) in owners.iter().enumerate() {
                check_mode(address, recipient, owner, (queues, now), faults)?;
                let is_rival =
                    |other: &QueueListing| !recipient.may_be_in_both([owner, other], now, faults);
                let rival = owners[..at].iter().find(|other| is_rival(other));
                require(rival.is_none(), "waiting mail has only one sender", || {
                    let processes: Vec<_> =
                        owners.iter().map(|it| it.process.to_string()).collect();
                    format!("{} have {address}", processes.join(" and "))
                })?;
            }
        }
        Ok(())
    }

    /// How many recipients were served by another process than the one that accepted their mail.
    pub(crate) fn takeovers(&self) -> usize {
        self.count(|recipient, first| first.process != recipient.offered_to)
    }

    /// How many recipients were served by another data center.
    pub(crate) fn far_takeovers(&self, faults: &Disturbances) -> usize {
        self.count(|recipient, first| !faults.are_neighbours(first.process, recipient.offered_to))
    }

    pub(crate) fn second_copies(&self) -> usize {
        self.count(|recipient, first| first.replied_at.is_some() && recipient.transfers.len() > 1)
    }

    pub(crate) fn reports(&self) -> usize {
        self.recipients
            .values()
            .map(|recipient| recipient.reports.len())
            .sum()
    }

    /// Counts recipients by their first transfer.
    fn count(&self, is_meant: impl Fn(&Recipient, &Transfer) -> bool) -> usize {
        let is_meant = |recipient: &&Recipient| {
            recipient
                .transfers
                .first()
                .is_some_and(|first| is_meant(recipient, first))
        };
        self.recipients.values().filter(is_meant).count()
    }
}

/// A node that does not send owns no mail. One on hold owns what it has accepted, and what it has
/// taken over while no node of its data center could send.
fn check_mode(
    address: &str,
    recipient: &Recipient,
    owner: &QueueListing,
    (queues, now): (&[QueueListing], Duration),
    faults: &Disturbances,
) -> Verdict {
    let could_send = |other: &QueueListing| {
        other.mode == OutboundMode::On
            && faults.are_neighbours(owner.process, other.process)
            && faults.was_healthy(other.process, recipient.offered_at..=now)
    };
    let may_own = match owner.mode {
        OutboundMode::On => true,
        OutboundMode::Hold => {
            owner.process == recipient.offered_to || !queues.iter().any(could_send)
        }
        OutboundMode::Off => false,
    };
    require(may_own, "a node that does not send takes no mail", || {
        format!("{} has {address} in mode {:?}", owner.process, owner.mode)
    })
}
