//! Prints the results of `mailbox import`, and what an administrator has to decide.

use anyhow::anyhow;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print::{self, messages};

use super::run::{ImportSummary, Totals};
use crate::cli::ImportArgs;
use crate::commands::sizes::size;

/// The result for one account: what was imported, and what an administrator should know.
pub(super) type Imported = Outcome<(ImportSummary, Vec<String>)>;

/// The results of all mailboxes.
pub(super) struct Report<'a> {
    args: &'a ImportArgs,
    mailboxes: u64,
    totals: Totals,
    removed: usize,
    octets: u64,
    closed: u64,
    failures: u64,
}

impl<'a> Report<'a> {
    pub(super) fn new(args: &'a ImportArgs) -> Self {
        Self {
            args,
            mailboxes: 0,
            totals: Totals::default(),
            removed: 0,
            octets: 0,
            closed: 0,
            failures: 0,
        }
    }

    pub(super) fn add(&mut self, address: &str, imported: Imported) {
        let (summary, remarks) = match imported {
            Ok(imported) => imported,
            Err(failure) => {
                self.failures += 1;
                return print::remark(format!("{address}: {}", failure.reason()));
            }
        };
        let ImportSummary { results, report } = &summary;
        let all_folders = report.all_folders.filter(|_| self.args.folders);
        let messages = all_folders.map_or(report.messages, |all| all.messages);
        let octets = all_folders.map_or(report.octets, |all| all.octets);

        self.mailboxes += 1;
        self.totals.add(results.totals);
        self.removed += results.removed;
        self.octets += octets;
        self.closed += u64::from(!report.is_open);
        let stays_closed = self.args.is_final && !report.is_open;
        self.failures += u64::from(!results.is_complete() || stays_closed);

        for (unique_id, why) in &results.failed {
            print::remark(format!("{address}: message {unique_id}: {why}"));
        }
        for line in remarks.into_iter().chain(open_decisions(address, &summary)) {
            print::remark(format!("{address}: {line}"));
        }
        if self.args.selection.address.is_some() {
            let total = print::count(messages, "message", "messages");
            print::data(format!("{address} has {total}, {}", size(octets)));
        }
    }

    pub(super) fn end(self, accounts: usize) -> Outcome {
        if self.totals.read != self.totals.imported {
            print::remark(balance(self.totals));
        }
        if self.mailboxes > 0 {
            let imported = messages(self.totals.imported);
            let mailboxes = print::count(self.mailboxes, "mailbox", "mailboxes");
            let octets = size(self.octets);
            print::data(format!(
                "{imported} imported into {mailboxes}, now {octets}"
            ));
        }
        if self.removed > 0 {
            let removed = messages(self.removed);
            print::data(format!("{removed} removed here, as on the old server"));
        }
        if self.args.from.is_some() && self.mailboxes > 0 {
            print::data("nothing was removed from the old server");
        }
        if self.closed > 0 && !self.args.is_final {
            let mailboxes = print::count(self.closed, "mailbox waits", "mailboxes wait");
            print::remark(format!("{mailboxes} for the last import: --final"));
        }
        if self.failures == 0 {
            return Ok(());
        }
        let failed = print::count(self.failures, "mailbox", "mailboxes");
        Err(Failure::failed(anyhow!(
            "{failed} of {accounts} not imported completely, as named above; the next import \
             continues from here"
        )))
    }
}

/// A line that says how many of the messages that were read were imported, present or left out.
fn balance(totals: Totals) -> String {
    let others = [
        (totals.present, "here already"),
        (totals.removed_here, "removed here before"),
        (totals.left_out, "left out"),
    ];
    let mut parts = vec![format!(
        "{} read: {} imported",
        messages(totals.read),
        totals.imported
    )];
    let others = others.into_iter().filter(|(number, _)| *number > 0);
    parts.extend(others.map(|(number, what)| format!("{number} {what}")));
    parts.join(", ")
}

/// The lines about a mailbox that need a decision of the administrator.
fn open_decisions(address: &str, summary: &ImportSummary) -> Vec<String> {
    let ImportSummary { results, report } = summary;
    let mut lines = Vec::new();
    if !results.totals.is_balanced() {
        lines.push(format!(
            "{}; the others were not received",
            balance(results.totals)
        ));
    }
    if let Some(first) = results.renamed.first() {
        lines.push(format!(
            "{} with a unique ID that another message has here; the new one is, for example, \
             {first}",
            messages(results.renamed.len())
        ));
    }
    if results.replaced > 0 {
        let number = messages(results.replaced);
        lines.push(format!(
            "{number} imported again, in place of those with another unique ID"
        ));
    }
    if results.doubtful > 0 {
        lines.push(format!(
            "{} imported before, but not in this source: too many to remove, or from another \
             source; the mailbox stays closed until you decide: add --vanished remove or \
             --vanished keep",
            messages(results.doubtful)
        ));
    }
    if let Some(first) = results.uncertain.first() {
        lines.push(format!(
            "{} left out with the unique ID of a message that was removed here, for example \
             {first}; if this source was imported before, add --reused-ids skip, otherwise \
             --reused-ids import",
            messages(results.uncertain.len())
        ));
    }
    for folder in &report.renumbered {
        lines.push(format!(
            "{folder}: clients download this folder again, since its UIDs cannot be kept here"
        ));
    }
    let is_full = |quota: &cassmail_admin::api::quota::QuotaUsageInfo| quota.fullness == "full";
    if report.quota.as_ref().is_some_and(is_full) {
        lines.push(format!(
            "the quota is exceeded, so new mail is refused; to raise it: cassmail account quota \
             set {address} --size SIZE"
        ));
    }
    if report.spared > 0 {
        let number = print::count(report.spared as u64, "old message", "old messages");
        lines.push(format!(
            "retention would remove {number}, so it is off for this account; to apply it: cassmail \
             account set {address} --keep-days default --keep-messages default --keep-size default"
        ));
    }
    if !results.failed.is_empty() && !report.is_open {
        lines.push(format!(
            "its owner cannot fetch mail yet; to allow it without these messages: cassmail mailbox \
             open {address}"
        ));
    }
    lines
}
