//! The budgets of the stores, and the comparison of measured figures with them.
//!
//! A budget is the goal; the first version must reach half-way. Figures are CPU time per operation
//! or ratios to a peer in the same run, since absolute times differ between machines.

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::report::Table;

/// How a figure is compared with its budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bound {
    /// The figure must not be above the budget.
    AtMost,
    /// The figure must be above the budget.
    MoreThan,
}

/// A goal for one figure.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Budget {
    pub(super) what: &'static str,
    pub(super) unit: &'static str,
    pub(super) bound: Bound,
    pub(super) wanted: f64,
    /// None if the first version must reach the whole budget.
    pub(super) half_way: Option<f64>,
    /// The number of decimals to show.
    decimals: usize,
}

pub(super) const ACCEPT_CPU: Budget = Budget {
    what: "SMTP accept to synced 250, 10 KiB, 32 open connections, pipelined: CPU per mail",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 0.10,
    half_way: Some(0.20),
    decimals: 3,
};
pub(super) const ACCEPT_CPU_OF_POSTFIX: Budget = Budget {
    what: "the same: CPU of Postfix, to that of cassmail",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 40.0,
    half_way: None,
    decimals: 1,
};
pub(super) const ACCEPT_RATE: Budget = Budget {
    what: "the same: mails per second, to Postfix writing Maildir",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 5.0,
    half_way: Some(1.0),
    decimals: 1,
};
pub(super) const POLL_CPU: Budget = Budget {
    what: "POP3 poll (connect, login, STAT, UIDL, QUIT), 100 messages: CPU per session",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 0.10,
    half_way: Some(0.15),
    decimals: 3,
};
pub(super) const POLL_RATE: Budget = Budget {
    what: "the same: sessions per second, to Dovecot",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 3.0,
    half_way: None,
    decimals: 1,
};
pub(super) const DRAIN_CPU: Budget = Budget {
    what: "drain (RETR and DELE of all, QUIT): CPU per message, to Dovecot",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.0 / 3.0,
    half_way: None,
    decimals: 2,
};
pub(super) const STAT: Budget = Budget {
    what: "mailbox of 100 000 messages, warm: login to the answer to STAT",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 8.0,
    half_way: Some(40.0),
    decimals: 1,
};
pub(super) const MEMORY_IDLE: Budget = Budget {
    what: "memory of the process, idle",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 30.0,
    half_way: Some(60.0),
    decimals: 1,
};
pub(super) const MEMORY_CROWD: Budget = Budget {
    what: "memory while 1000 connections deliver",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 100.0,
    half_way: None,
    decimals: 1,
};
pub(super) const MEMORY_LARGE: Budget = Budget {
    what: "memory while receiving 32 mails of 25 MB at once",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 150.0,
    half_way: None,
    decimals: 1,
};
pub(super) const START: Budget = Budget {
    what: "start of the process to the first 220, with 100 000 messages",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 100.0,
    half_way: None,
    decimals: 1,
};

pub(super) const USERS_POLL_RSA: Budget = Budget {
    what: "poll with RSA: CPU of Dovecot, to that of cassmail",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 5.0,
    half_way: None,
    decimals: 1,
};
pub(super) const USERS_POLL_AT_RATE: Budget = Budget {
    what: "poll with ECDSA, 100 a second: CPU of Dovecot, to that of cassmail",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 5.0,
    half_way: None,
    decimals: 1,
};
pub(super) const USERS_POLL_LARGE: Budget = Budget {
    what: "poll of 2000 messages with ECDSA: CPU of Dovecot, to that of cassmail",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 15.0,
    half_way: None,
    decimals: 1,
};
pub(super) const USERS_MAIL_AT_RATE: Budget = Budget {
    what: "mail with STARTTLS, real sizes, 100 a second: CPU of Postfix, to that of cassmail",
    unit: "times",
    bound: Bound::MoreThan,
    wanted: 5.0,
    half_way: None,
    decimals: 1,
};

pub(super) const FLOOR_POLL_FEW: Budget = Budget {
    what: "poll in clear, 80 mailboxes: CPU, to that of the floor",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.25,
    half_way: None,
    decimals: 2,
};
pub(super) const FLOOR_POLL_MANY: Budget = Budget {
    what: "poll in clear, 100 000 mailboxes: CPU, to that of the floor",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.5,
    half_way: None,
    decimals: 2,
};
pub(super) const FLOOR_DRAIN: Budget = Budget {
    what: "drain in clear, pipelined: CPU, to that of the floor",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 3.5,
    half_way: None,
    decimals: 2,
};

pub(super) const RESTART_REFUSED: Budget = Budget {
    what: "the first poll of each account after a start, 167 a second: polls not served",
    unit: "",
    bound: Bound::AtMost,
    wanted: 0.0,
    half_way: None,
    decimals: 0,
};
pub(super) const RESTART_LATENCY: Budget = Budget {
    what: "the same: time of a served poll, p99",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 1000.0,
    half_way: None,
    decimals: 0,
};

pub(super) const HOSTILE_SLOWEST: Budget = Budget {
    what: "a delivery or poll of the neighbour, the slowest of all scenes",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 1000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const HOSTILE_FAILED: Budget = Budget {
    what: "deliveries and polls of the neighbour that failed, most in a scene",
    unit: "",
    bound: Bound::AtMost,
    wanted: 0.0,
    half_way: None,
    decimals: 0,
};
pub(super) const HOSTILE_IDLE_MEMORY: Budget = Budget {
    what: "memory of the process with 5000 idle connections, 500 of them under TLS",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 100.0,
    half_way: None,
    decimals: 1,
};
pub(super) const HOSTILE_MEMORY: Budget = Budget {
    what: "memory of the process, most of all scenes",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 150.0,
    half_way: None,
    decimals: 1,
};
pub(super) const HOSTILE_RETURN: Budget = Budget {
    what: "memory after all scenes, to that before the first",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.2,
    half_way: None,
    decimals: 2,
};
pub(super) const HOSTILE_LEFT: Budget = Budget {
    what: "scenes after which sockets or sessions were left (0: none, 1: some)",
    unit: "",
    bound: Bound::AtMost,
    wanted: 0.0,
    half_way: None,
    decimals: 0,
};

pub(super) const CLUSTER_ACCEPT_CPU: Budget = Budget {
    what: "SMTP accept to 250, 10 KiB, 32 open connections, pipelined: CPU of cassmail per mail",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 0.20,
    half_way: None,
    decimals: 3,
};
pub(super) const CLUSTER_WHOLE_CPU: Budget = Budget {
    what: "the same with Cassandra's: CPU per mail",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 0.70,
    half_way: None,
    decimals: 3,
};
// One request for the mail, and some for data that are read again from time to time.
pub(super) const CLUSTER_ACCEPT_REQUESTS: Budget = Budget {
    what: "the same: requests to Cassandra per mail",
    unit: "",
    bound: Bound::AtMost,
    wanted: 1.05,
    half_way: None,
    decimals: 2,
};
// The login, the directory, and the only bucket.
pub(super) const CLUSTER_POLL_REQUESTS: Budget = Budget {
    what: "POP3 poll of a new mailbox (connect, login, STAT, UIDL, QUIT): requests per session",
    unit: "",
    bound: Bound::AtMost,
    wanted: 3.05,
    half_way: None,
    decimals: 2,
};
pub(super) const CLUSTER_RETRIEVE_REQUESTS: Budget = Budget {
    what: "RETR of all, 10 KiB each: requests per message",
    unit: "",
    bound: Bound::AtMost,
    wanted: 1.05,
    half_way: None,
    decimals: 2,
};
pub(super) const CLUSTER_REMOVE_REQUESTS: Budget = Budget {
    what: "what DELE of all adds to that: requests per message",
    unit: "",
    bound: Bound::AtMost,
    wanted: 0.10,
    half_way: None,
    decimals: 2,
};
pub(super) const CLUSTER_MEMORY_IDLE: Budget = Budget {
    what: "memory of cassmail, idle, with its connections to Cassandra",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 60.0,
    half_way: None,
    decimals: 1,
};
pub(super) const CLUSTER_MEMORY_LOAD: Budget = Budget {
    what: "memory of cassmail under all these loads, and while 1000 connections deliver",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 150.0,
    half_way: None,
    decimals: 1,
};

pub(super) const TOMBSTONES_READ: Budget = Budget {
    what: "tombstones read by a listing, at most in all days",
    unit: "",
    bound: Bound::AtMost,
    wanted: 1000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const TOMBSTONES_TIME: Budget = Budget {
    what: "a listing at the end, to that of a new mailbox with as many mails",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 2.0,
    half_way: None,
    decimals: 2,
};
/// The limit below which the time is so short that a ratio says little.
pub(super) const TOMBSTONES_QUICK: Budget = Budget {
    what: "a listing at the end",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 5.0,
    half_way: None,
    decimals: 1,
};

pub(super) const SOAK_MEMORY: Budget = Budget {
    what: "memory of the process at any time, without the cache of the index",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 150.0,
    half_way: None,
    decimals: 0,
};
pub(super) const SOAK_JOURNAL: Budget = Budget {
    what: "journal of the index at any time",
    unit: "MB",
    bound: Bound::AtMost,
    wanted: 128.0,
    half_way: None,
    decimals: 0,
};
pub(super) const SOAK_MAX_LATENCY: Budget = Budget {
    what: "the longest that a delivery took",
    unit: "s",
    bound: Bound::AtMost,
    wanted: 2.0,
    half_way: None,
    decimals: 2,
};
pub(super) const SOAK_UPKEEP_MEMORY: Budget = Budget {
    what: "a check and a backup at half load: more memory",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 64.0,
    half_way: None,
    decimals: 0,
};
pub(super) const SOAK_UPKEEP_RATE: Budget = Budget {
    what: "the same: fewer mails per second",
    unit: "%",
    bound: Bound::AtMost,
    wanted: 10.0,
    half_way: None,
    decimals: 1,
};
pub(super) const SOAK_STOP: Budget = Budget {
    what: "an orderly stop, at once after the load",
    unit: "s",
    bound: Bound::AtMost,
    wanted: 10.0,
    half_way: None,
    decimals: 2,
};
pub(super) const SOAK_START: Budget = Budget {
    what: "start of the process to the first 220, after kill -9 under load",
    unit: "s",
    bound: Bound::AtMost,
    wanted: 5.0,
    half_way: None,
    decimals: 2,
};
pub(super) const SOAK_BROKEN: Budget = Budget {
    what: "messages lost, duplicated, damaged, or back after they were removed",
    unit: "",
    bound: Bound::AtMost,
    wanted: 0.0,
    half_way: None,
    decimals: 0,
};

pub(super) const IMPORT: Budget = Budget {
    what: "10 000 accounts with hashes imported into an empty store",
    unit: "s",
    bound: Bound::AtMost,
    wanted: 5.0,
    half_way: None,
    decimals: 2,
};
pub(super) const LIST: Budget = Budget {
    what: "a page of a list, the slowest of all lists: median",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 100.0,
    half_way: None,
    decimals: 1,
};
pub(super) const TRACE_LOOKUP: Budget = Budget {
    what: "the trace of a message, by its id: median",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 50.0,
    half_way: None,
    decimals: 1,
};
pub(super) const WEB_PAGE: Budget = Budget {
    what: "a web page, the slowest of all: median",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 100.0,
    half_way: None,
    decimals: 1,
};
pub(super) const WEB_SEARCH: Budget = Budget {
    what: "a search on the web pages, the slowest of all: median",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 1000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const WEB_PAGE_SIZE: Budget = Budget {
    what: "the largest web page",
    unit: "kB",
    bound: Bound::AtMost,
    wanted: 100.0,
    half_way: None,
    decimals: 0,
};
pub(super) const FULL_CPU: Budget = Budget {
    what: "CPU per mail with all messages there, to that with none",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.5,
    half_way: None,
    decimals: 2,
};

pub(super) const RELAY_CPU: Budget = Budget {
    what: "mail of 10 KiB to another server, from MAIL to the recorded result: CPU per mail",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 0.30,
    half_way: None,
    decimals: 3,
};
pub(super) const RELAY_TO_POSTFIX: Budget = Budget {
    what: "the same, to that of Postfix",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 0.10,
    half_way: None,
    decimals: 2,
};
pub(super) const RELAY_ONWARD: Budget = Budget {
    what: "from 250 here to MAIL there, empty queue: median",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 5.0,
    half_way: None,
    decimals: 1,
};
pub(super) const RELAY_WAITING: Budget = Budget {
    what: "local delivery with a full queue: CPU per mail, to that with an empty one",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.05,
    half_way: None,
    decimals: 3,
};
pub(super) const RELAY_ALL_DUE: Budget = Budget {
    what: "after a start with an empty queue: mails per second, to those with a full one",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 1.05,
    half_way: None,
    decimals: 3,
};
pub(super) const RELAY_MEMORY: Budget = Budget {
    what: "memory with a full queue, in addition to that with an empty one",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 20.0,
    half_way: None,
    decimals: 1,
};

pub(super) const MOVE_FILES: Budget = Budget {
    what: "messages of 10 KiB imported from Maildirs, per second",
    unit: "",
    bound: Bound::MoreThan,
    wanted: 3000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const MOVE_EXPORT: Budget = Budget {
    what: "messages of 1 KiB exported to a thousand Maildirs, per second",
    unit: "",
    bound: Bound::MoreThan,
    wanted: 3000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const MOVE_FROM_SERVER: Budget = Budget {
    what: "the same by POP3 from Dovecot, eight mailboxes at a time",
    unit: "",
    bound: Bound::MoreThan,
    wanted: 2000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const MOVE_MEMORY: Budget = Budget {
    what: "memory of the command, most of all imports",
    unit: "MiB",
    bound: Bound::AtMost,
    wanted: 64.0,
    half_way: None,
    decimals: 1,
};
pub(super) const MOVE_REPEATED_IMPORT: Budget = Budget {
    what: "an import that finds nothing new: mailboxes per minute, from the slower source",
    unit: "",
    bound: Bound::MoreThan,
    wanted: 1000.0,
    half_way: None,
    decimals: 0,
};
pub(super) const MOVE_DELIVERIES: Budget = Budget {
    what: "deliveries during an import, p99, to that without one",
    unit: "times",
    bound: Bound::AtMost,
    wanted: 2.0,
    half_way: None,
    decimals: 1,
};
pub(super) const MOVE_ACCOUNTS: Budget = Budget {
    what: "10 000 accounts with SHA-512 hashes imported",
    unit: "s",
    bound: Bound::AtMost,
    wanted: 2.0,
    half_way: None,
    decimals: 2,
};
pub(super) const MOVE_LOGIN: Budget = Budget {
    what: "the first login with such a hash, longer than later ones by",
    unit: "ms",
    bound: Bound::AtMost,
    wanted: 10.0,
    half_way: None,
    decimals: 1,
};

/// A budget with the measured figure; none if a peer is missing.
#[derive(Debug, Clone, Copy)]
pub(super) struct BudgetLine {
    pub(super) budget: Budget,
    pub(super) measured: Option<f64>,
}

/// The comparison of a figure with its budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Met,
    HalfWay,
    Missed,
    NotMeasured,
}

/// The table of budgets without half-way.
pub(super) fn table(lines: &[BudgetLine]) -> Table {
    let mut table = Table::new(&["what", "budget", "measured", "verdict"]);
    for line in lines {
        let mut cells = line.cells();
        cells.remove(2);
        table.row(cells);
    }
    table
}

/// Fails if a budget is missed.
pub(super) fn judge(lines: &[BudgetLine]) -> Result<()> {
    let missed = lines
        .iter()
        .filter(|line| line.verdict() == Verdict::Missed);
    match missed.count() {
        0 => Ok(()),
        missed => bail!("{missed} of {} budgets are missed", lines.len()),
    }
}

impl BudgetLine {
    pub(super) fn verdict(&self) -> Verdict {
        let Some(measured) = self.measured else {
            return Verdict::NotMeasured;
        };
        let Budget {
            bound,
            wanted,
            half_way,
            ..
        } = self.budget;
        if bound.holds(measured, wanted) {
            Verdict::Met
        } else if half_way.is_some_and(|half_way| bound.holds(measured, half_way)) {
            Verdict::HalfWay
        } else {
            Verdict::Missed
        }
    }

    /// The cells of the line: what, budget, half-way, measured, verdict.
    pub(super) fn cells(&self) -> Vec<String> {
        let budget = &self.budget;
        let half_way = budget.half_way.map(|half_way| budget.limit(half_way));
        let measured = self.measured.map(|measured| budget.figure(measured));
        vec![
            budget.what.to_owned(),
            budget.limit(budget.wanted),
            half_way.unwrap_or_default(),
            measured.unwrap_or_default(),
            self.verdict().word().to_owned(),
        ]
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "what": self.budget.what,
            "unit": self.budget.unit,
            "bound": self.budget.bound.words(),
            "budget": self.budget.wanted,
            "half_way": self.budget.half_way,
            "measured": self.measured,
            "verdict": self.verdict().word(),
        })
    }
}

impl Budget {
    fn limit(&self, limit: f64) -> String {
        format!("{} {}", self.bound.words(), self.figure(limit))
    }

    fn figure(&self, figure: f64) -> String {
        format!("{figure:.*} {}", self.decimals, self.unit)
            .trim_end()
            .to_owned()
    }
}

impl Bound {
    fn holds(self, measured: f64, limit: f64) -> bool {
        match self {
            Self::AtMost => measured <= limit,
            Self::MoreThan => measured > limit,
        }
    }

    fn words(self) -> &'static str {
        match self {
            Self::AtMost => "at most",
            Self::MoreThan => "more than",
        }
    }
}

impl Verdict {
    fn word(self) -> &'static str {
        match self {
            Self::Met => "met",
            Self::HalfWay => "half-way",
            Self::Missed => "MISSED",
            Self::NotMeasured => "not measured",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ACCEPT_CPU, ACCEPT_RATE, Budget, BudgetLine, DRAIN_CPU, Verdict};

    fn verdict(budget: Budget, measured: f64) -> Verdict {
        let measured = Some(measured);
        BudgetLine { budget, measured }.verdict()
    }

    #[test]
    fn a_figure_meets_the_budget_or_only_the_half_way_mark() {
        assert_eq!(verdict(ACCEPT_CPU, 0.1), Verdict::Met);
        assert_eq!(verdict(ACCEPT_CPU, 0.2), Verdict::HalfWay);
        assert_eq!(verdict(ACCEPT_CPU, 0.201), Verdict::Missed);
        assert_eq!(verdict(ACCEPT_RATE, 5.1), Verdict::Met);
        assert_eq!(verdict(ACCEPT_RATE, 5.0), Verdict::HalfWay);
        assert_eq!(verdict(ACCEPT_RATE, 1.0), Verdict::Missed);
        assert_eq!(verdict(DRAIN_CPU, 0.34), Verdict::Missed);
    }

    #[test]
    fn a_missing_figure_is_shown_as_not_measured() {
        let line = BudgetLine {
            budget: ACCEPT_RATE,
            measured: None,
        };
        assert_eq!(line.verdict(), Verdict::NotMeasured);
        let cells = line.cells();
        assert_eq!(
            cells.get(1).map(String::as_str),
            Some("more than 5.0 times")
        );
        assert_eq!(cells.last().map(String::as_str), Some("not measured"));
    }
}
