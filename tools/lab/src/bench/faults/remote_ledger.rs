//! Mail that users send to other servers during a fault: if it was answered with 250, it arrives,
//! or its sender gets a report.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use serde_json::Value;

use super::super::receiver::{Arrival, Arrivals};

/// Each message has two of these recipients, so that some of them are also for an account here.
pub(super) const RECIPIENTS: &str = "ann@far.example,ben@far.example,user8@example.org";

/// The account among them.
const HERE: &str = "user8@example.org";

/// Examples in an error.
const MAX_EXAMPLES: usize = 3;

/// What has become of the mail in a scene.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RemoteMail {
    /// Messages that were answered with 250.
    pub(super) acknowledged: u64,
    /// Messages that were rejected, and whose senders have a report.
    pub(super) reported: u64,
    /// Further copies of messages that had arrived.
    pub(super) repeated: u64,
    /// The number of further copies that the documentation permits.
    pub(super) may_repeat: u64,
}

/// What the ledgers say: of the senders, and of those who have fetched reports and mail here.
#[derive(Debug, Default)]
pub(super) struct RemoteLedger {
    /// The acknowledged messages, and for whom they are.
    acknowledged: HashMap<String, AcceptedFor>,
    /// How many copies that account has had of each message.
    copies: HashMap<String, u64>,
    /// How many reports there were about each message.
    reports: HashMap<String, u64>,
}

/// The recipients that were accepted. During a fault, some may be refused for now.
#[derive(Debug, Clone, Copy)]
struct AcceptedFor {
    /// The account here.
    here: bool,
    /// One at another server, or two.
    far: bool,
}

impl RemoteLedger {
    /// Reads ledgers that exist.
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self> {
        let mut ledger = Self::default();
        // Two sessions may remove the same message, if the first one has not noticed its success.
        let mut removed = HashSet::new();
        for path in paths.iter().filter(|path| path.exists()) {
            let name = path.display();
            let text = fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
            for line in text.lines() {
                let entry: Value = serde_json::from_str(line).with_context(|| name.to_string())?;
                ledger.enter(&entry, &mut removed);
            }
        }
        Ok(ledger)
    }

    fn enter(&mut self, entry: &Value, removed: &mut HashSet<(String, String)>) {
        let text = |key: &str| entry[key].as_str().unwrap_or_default().to_owned();
        match entry["kind"].as_str() {
            Some("acked") => {
                let to = entry["to"].as_array().map_or(&[][..], Vec::as_slice);
                let accepted = AcceptedFor {
                    here: to.iter().any(|to| to == HERE),
                    far: to.iter().any(|to| to != HERE),
                };
                self.acknowledged.insert(text("token"), accepted);
            }
            Some("removed" | "maybe_removed") if removed.insert((text("mailbox"), text("uid"))) => {
                let counts = if entry["mailbox"] == HERE {
                    &mut self.copies
                } else {
                    &mut self.reports
                };
                *counts.entry(text("token")).or_default() += 1;
            }
            _ => {}
        }
    }

    /// Compares the ledgers with what has arrived. `may_repeat` is the number of messages that may
    /// have arrived once more.
    pub(super) fn judge(&self, arrivals: &Arrivals, may_repeat: u64) -> Result<RemoteMail> {
        let mut found = RemoteMail {
            may_repeat,
            ..RemoteMail::default()
        };
        let mut flaws: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (token, to) in &self.acknowledged {
            let arrival = arrivals.get(token).copied().unwrap_or_default();
            let count = |counts: &HashMap<String, u64>| counts.get(token).copied().unwrap_or(0);
            let reports = count(&self.reports);
            found.acknowledged += u64::from(to.far);
            found.reported += reports.min(1);
            found.repeated += arrival.accepted.saturating_sub(1);
            let flaw = to.far.then(|| flaw_of(arrival, reports)).flatten();
            let flaw = flaw.or_else(|| {
                let is_right = count(&self.copies) == u64::from(to.here);
                (!is_right).then_some("not once in the mailbox here")
            });
            if let Some(flaw) = flaw {
                flaws.entry(flaw).or_default().push(token);
            }
        }
        if !flaws.is_empty() {
            let flaws = flaws.iter().map(|(flaw, tokens)| {
                let examples = tokens.get(..MAX_EXAMPLES).unwrap_or(tokens).join(", ");
                format!("{} {flaw} ({examples})", tokens.len())
            });
            let flaws: Vec<String> = flaws.collect();
            bail!("mail to other servers: {}", flaws.join("; "));
        }
        if found.repeated > may_repeat {
            bail!(
                "{} messages to other servers were repeated, and {may_repeat} may be",
                found.repeated
            );
        }
        Ok(found)
    }
}

/// What is wrong with the fate of an acknowledged message.
fn flaw_of(arrival: Arrival, reports: u64) -> Option<&'static str> {
    match (arrival.accepted, arrival.rejected, reports) {
        (0, 0, 0) => Some("lost"),
        (0, 0, _) => Some("reported without an attempt"),
        (0, _, 0) => Some("rejected without a report"),
        (0, _, 1) | (1.., _, 0) => None,
        (0, _, _) => Some("reported more than once"),
        (1.., _, _) => Some("reported though it has arrived"),
    }
}

/// Whether some mail was tried and waits, by the output of `cassmail queue list --json`.
pub(super) fn has_deferred(entries: &str) -> bool {
    let mut entries = entries.lines().map(serde_json::from_str::<Value>);
    entries.any(|entry| entry.is_ok_and(|entry| entry["attempts"].as_u64() > Some(0)))
}

/// Whether no mail waits on any node, by the output of `cassmail queue --json`.
pub(super) fn is_empty(queue: &Value) -> bool {
    let no_one_waits = |waiting: &Value| {
        let ages = waiting.as_object().into_iter().flatten();
        ages.map(|(_, count)| count.as_u64())
            .all(|count| count == Some(0))
    };
    let mut destinations = queue["destinations"].as_array().into_iter().flatten();
    destinations.all(|one| no_one_waits(&one["waiting"]))
        && no_one_waits(&queue["others"])
        && no_one_waits(&queue["held"])
        && queue["missing_nodes"] == 0
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::super::receiver::{Arrival, Arrivals};
    use super::{HERE, RemoteLedger, RemoteMail, has_deferred, is_empty};

    const SENDER: &str = "user6@example.org";

    /// A ledger with three acknowledged messages for other servers. The first is also for the
    /// account here, the third was reported. Of a fourth message, only that account was accepted.
    fn ledger() -> RemoteLedger {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ledger");
        let removed = |token, mailbox, uid| {
            let kind = "removed";
            json!({ "kind": kind, "token": token, "mailbox": mailbox, "uid": uid })
        };
        let lines = [
            json!({ "kind": "run", "run": "1" }),
            json!({ "kind": "acked", "token": "1-1", "to": ["ann@far.example", HERE] }),
            json!({ "kind": "acked", "token": "1-2", "to": ["ann@far.example"] }),
            json!({ "kind": "uncertain", "token": "1-8", "to": ["ann@far.example"] }),
            json!({ "kind": "acked", "token": "1-9", "to": ["ann@far.example"] }),
            json!({ "kind": "acked", "token": "1-a", "to": [HERE] }),
            removed("1-1", HERE, "a"),
            removed("1-1", HERE, "a"),
            removed("1-a", HERE, "b"),
            removed("1-9", SENDER, "a"),
        ];
        std::fs::write(&path, lines.map(|line| format!("{line}\n")).concat()).unwrap();
        RemoteLedger::read(&[path, folder.path().join("missing")]).unwrap()
    }

    fn arrivals(accepted: [(&str, u64); 2]) -> Arrivals {
        let accepted = accepted.map(|(token, accepted)| (token, accepted, 0));
        let all = [("1-9", 0, 1)].into_iter().chain(accepted);
        let all = all.map(|(token, accepted, rejected)| {
            let arrival = Arrival {
                began: 1,
                accepted,
                rejected,
            };
            (token.to_owned(), arrival)
        });
        all.collect()
    }

    #[test]
    fn messages_have_arrived_or_are_reported() {
        let found = ledger().judge(&arrivals([("1-1", 1), ("1-2", 2)]), 1);
        let expected = RemoteMail {
            acknowledged: 3,
            reported: 1,
            repeated: 1,
            may_repeat: 1,
        };
        assert_eq!(found.unwrap(), expected);
    }

    #[test]
    fn lost_and_repeated_messages_are_errors() {
        let judge = |accepted, may_repeat| {
            let found = ledger().judge(&arrivals(accepted), may_repeat);
            found.unwrap_err().to_string()
        };
        let error = judge([("1-1", 1), ("1-2", 0)], 0);
        assert!(error.contains("1 lost (1-2)"), "{error}");
        let error = judge([("1-1", 1), ("1-2", 2)], 0);
        assert!(error.contains("1 messages"), "{error}");
        let error = judge([("1-1", 1), ("1-9", 1)], 9);
        assert!(
            error.contains("reported though it has arrived (1-9)"),
            "{error}"
        );
    }

    #[test]
    fn a_message_for_the_account_here_must_be_there_once() {
        let mut ledger = ledger();
        ledger.copies.insert("1-1".to_owned(), 2);
        let error = ledger.judge(&arrivals([("1-1", 1), ("1-2", 1)]), 0);
        let error = error.unwrap_err().to_string();
        assert!(error.contains("mailbox here (1-1)"), "{error}");
    }

    #[test]
    fn mail_is_deferred_after_its_first_attempt() {
        let tried = |attempts: u32| format!("{}\n", json!({ "attempts": attempts }));
        assert!(!has_deferred(""));
        assert!(!has_deferred(&tried(0)));
        assert!(has_deferred(&[tried(0), tried(1)].concat()));
    }

    #[test]
    fn a_queue_is_empty_if_nothing_waits_and_no_node_is_missing() {
        let queue = |waiting: u64, missing: u64| {
            json!({
                "destinations": [{ "waiting": { "hour": waiting, "older": 0 } }],
                "others": { "hour": 0 },
                "held": { "hour": 0 },
                "missing_nodes": missing,
            })
        };
        assert!(is_empty(&queue(0, 0)));
        assert!(!is_empty(&queue(1, 0)));
        assert!(!is_empty(&queue(0, 1)));
    }
}
