//! Judges a run by the promises of `docs/manual/durability.md`.
//!
//! The checker sees what clients and other servers see: replies, listings, views and transferred
//! messages. It also knows the faults, since some promises have exceptions for them. It never
//! reads a table.

mod accounts;
mod disturbances;
mod filing;
mod imap;
mod keys;
mod mailboxes;
mod outages;
mod outbound;
mod precedence;
mod records;
pub(crate) mod settings;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::AccountId;

use crate::process::ProcessId;
use crate::work::filing::FILING_MAILBOX;
use crate::work::{DOMAIN, MOVING_MAILBOX};
pub(crate) use accounts::{NameChange, NamedAccount};
pub(crate) use disturbances::{Disturbances, HINT_TABLE};
use filing::FilingLedger;
pub(crate) use filing::{Instance, Place, Stem};
use imap::ImapLedger;
pub(crate) use imap::{FLAG_NAMES, MAX_VIEW_DELAY, ShownMessage, View};
use keys::KeyLedger;
pub(crate) use mailboxes::{Listing, MailboxLedger, Phase};
pub(crate) use outages::{Excuse, MAX_RECOVERY_TIME, Outages};
pub(crate) use outbound::{OutboundLedger, QueueListing, Transfer};
pub(crate) use precedence::{Command, Fate};
pub(crate) use records::RecordLedger;
use settings::SettingsLedger;

/// A broken promise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The promise, in words that are the same for each seed.
    pub rule: &'static str,
    /// What has happened instead.
    pub detail: String,
}

/// The result of a check.
pub(crate) type Verdict = Result<(), Violation>;

/// Fails unless the rule `holds`.
pub(crate) fn require(holds: bool, rule: &'static str, detail: impl FnOnce() -> String) -> Verdict {
    if holds {
        return Ok(());
    }
    let detail = detail();
    Err(Violation { rule, detail })
}

/// A message as its sender wrote it.
pub(crate) struct Message {
    /// Unique in a run.
    pub(crate) subject: String,
    pub(crate) text: Arc<str>,
}

/// A positive reply to a change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Acknowledgement {
    pub(crate) data_center: usize,
    pub(crate) began_at: Duration,
    pub(crate) at: Duration,
    /// False if the server was degraded, and a fault explains that. Then only its own data center
    /// has to show the change, until the others are healed.
    pub(crate) is_everywhere: bool,
    /// Whether the server was paused meanwhile, or a request was slow or failed. Then the change
    /// may lack its stamp, or be in a bucket that cached views no longer read.
    pub(crate) is_disturbed: bool,
}

impl Acknowledgement {
    /// Whether a read that begins at this time in this data center has to find the change.
    fn precedes(&self, data_center: usize, began_at: Duration) -> bool {
        self.at < began_at && (self.is_everywhere || self.data_center == data_center)
    }
}

/// All that was promised in a run.
pub(crate) struct Checker {
    /// For each office of `work/succession.rs`, the account to which its forward was given.
    pub(crate) forwards: BTreeMap<usize, AccountId>,
    pub(crate) disturbances: Disturbances,
    pub(crate) outages: Outages,
    pub(crate) mailboxes: MailboxLedger,
    pub(crate) imap: ImapLedger,
    pub(crate) filing: FilingLedger,
    pub(crate) outbound: OutboundLedger,
    pub(crate) accounts: Vec<NamedAccount>,
    pub(crate) settings: SettingsLedger,
    pub(crate) records: RecordLedger,
    pub(crate) keys: KeyLedger,
}

impl Checker {
    pub(crate) fn new(take_over_after: Duration) -> Self {
        Self {
            forwards: BTreeMap::new(),
            disturbances: Disturbances::new(take_over_after),
            outages: Outages::default(),
            mailboxes: MailboxLedger::default(),
            imap: ImapLedger::default(),
            filing: FilingLedger::default(),
            outbound: OutboundLedger::default(),
            accounts: Vec::new(),
            settings: SettingsLedger::default(),
            records: RecordLedger::default(),
            keys: KeyLedger::default(),
        }
    }

    /// A client begins to send the text of a message.
    pub(crate) fn offered(
        &mut self,
        message: &Message,
        recipients: &[String],
        to: ProcessId,
        now: Duration,
    ) {
        for recipient in recipients {
            if recipient == FILING_MAILBOX {
                self.filing.offered(message, Stem::of("INBOX"), now);
            } else if is_local(recipient) {
                self.mailboxes.offered(recipient, message);
            } else {
                self.outbound.offered(recipient, message, to, now);
            }
        }
    }

    /// The reply to a message is 250.
    pub(crate) fn accepted(
        &mut self,
        message: &Message,
        recipients: &[String],
        reply: Acknowledgement,
    ) {
        // With several owners, the 250 needs only the spool record. The rows follow at once, unless
        // a request fails.
        let may_be_delayed = recipients.len() > 1 && reply.is_disturbed;
        for recipient in recipients {
            if recipient == FILING_MAILBOX {
                self.filing.accepted(&message.subject);
            } else if is_local(recipient) {
                self.mailboxes
                    .accepted(recipient, &message.subject, reply, may_be_delayed);
            } else {
                self.outbound.accepted(recipient);
            }
        }
    }

    /// The reply to a message is 451, and the log does not call the result unknown.
    pub(crate) fn not_stored(&mut self, message: &Message, recipients: &[String]) -> Verdict {
        let mut local = recipients.iter().filter(|recipient| is_local(recipient));
        local.try_for_each(|mailbox| self.mailboxes.not_stored(mailbox, &message.subject))
    }

    /// Another server has got this refusal in a session with mail for existing mailboxes.
    pub(crate) fn mail_refused(&self, reply: &str, session: RangeInclusive<Duration>) -> Verdict {
        let detail = || reply.trim_end().to_owned();
        require(
            reply.starts_with('4'),
            "mail for an existing account never bounces",
            detail,
        )?;

        let is_excused = self.outages.allow(Excuse::Deferral, session);
        require(is_excused, "with all quorums, mail is accepted", detail)
    }

    /// The owner of a mailbox has got this refusal for the right password.
    pub(crate) fn login_refused(
        &self,
        mailbox: &str,
        reply: &str,
        session: RangeInclusive<Duration>,
    ) -> Verdict {
        // A mailbox is closed until its first import has ended.
        if mailbox == MOVING_MAILBOX {
            return Ok(());
        }

        let detail = || format!("{mailbox}: {reply}");
        require(
            !reply.contains("[AUTH]"),
            "the right password is never called wrong",
            detail,
        )?;

        let is_excused =
            self.mailboxes.phase == Phase::Faults && self.outages.allow(Excuse::Failure, session);
        require(
            is_excused,
            "with a local quorum, each login succeeds",
            detail,
        )
    }

    /// A client has got this reply to RETR.
    pub(crate) fn fetched(&mut self, listing: &Listing, unique_id: &str, reply: &str) -> Verdict {
        let text = reply
            .strip_prefix("+OK")
            .and_then(|rest| rest.strip_suffix("\r\n.\r\n"));
        let Some(text) = text else {
            return self.mailboxes.not_fetched(listing, unique_id, reply);
        };
        self.fetched_text(listing.mailbox, unique_id, text, listing.ended_at)
    }

    /// A client has fetched a whole message, which was listed by this time.
    pub(crate) fn fetched_text(
        &mut self,
        mailbox: &str,
        unique_id: &str,
        text: &str,
        listed_at: Duration,
    ) -> Verdict {
        if !text.contains("report-type=delivery-status") {
            return self.mailboxes.fetched(mailbox, unique_id, text);
        }
        self.mailboxes.fetched_report(mailbox, unique_id);
        let mut failed = failed_recipients(text);
        failed.try_for_each(|recipient| {
            self.outbound
                .reported(recipient, unique_id, listed_at, &self.disturbances)
        })
    }

    /// Another server has got the final dot of a message.
    pub(crate) fn transferred(
        &mut self,
        recipient: &str,
        text: &str,
        transfer: Transfer,
    ) -> Verdict {
        self.outbound
            .transferred(recipient, text, transfer, &self.disturbances)
    }
}

fn is_local(recipient: &str) -> bool {
    recipient.ends_with(DOMAIN)
}

/// The recipients of which a report says that they will not get the message (RFC 3464 2).
fn failed_recipients(report: &str) -> impl Iterator<Item = &str> {
    let recipients = report.split("Final-Recipient: rfc822; ").skip(1);
    let recipients = recipients.filter_map(|fields| fields.split_once("\r\n"));
    recipients.filter_map(|(address, rest)| rest.starts_with("Action: failed").then_some(address))
}

/// Whether a server has passed on the text that was sent. It may add header fields.
fn has_text(received: &str, sent: &str) -> bool {
    let body = |text: &'_ str| {
        text.split_once("\r\n\r\n")
            .map(|(_, body)| body.trim_end().to_owned())
    };
    body(received) == body(sent)
}
