//! Faults between one client and the cluster, for all of its requests or for some.

use std::time::Duration;

use bytes::Bytes;
use cassmail_store_cassandra::connection::Cql;

use super::statement::PREPARED;
use super::time::Moment;
use crate::random::Random;

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// The request never arrives, and the driver stops waiting.
    Lost,
    /// A write arrives this much later, a read is answered this much later. The driver may have
    /// stopped waiting by then.
    Late(Duration),
    /// The request is refused at once with `Unavailable`.
    Unavailable,
    /// The request is refused at once with `Overloaded`.
    Overloaded,
    /// A write takes effect, but is answered with `WriteTimeout`; a read gets `ReadTimeout`.
    TimedOut,
    /// The request takes effect, but is answered with `ServerError`, which tells nothing about
    /// that.
    ServerError,
}

/// A failure, and the requests that it strikes.
#[derive(Debug, Clone)]
pub struct Fault {
    failure: Failure,
    is_write: Option<bool>,
    table: Option<&'static str>,
    statement: Option<Cql>,
    partition: Option<Bytes>,
    percent: u8,
    spared: u64,
    times: u64,
    duration: Duration,
}

/// What a fault can tell about a request.
pub(super) struct Target<'a> {
    pub(super) client: usize,
    pub(super) is_write: bool,
    pub(super) statements: &'a [Cql],
    /// Empty for a range of tokens.
    pub(super) key_columns: &'a [Bytes],
}

impl Fault {
    /// Strikes all requests until the client or the cluster is calmed.
    pub fn new(failure: Failure) -> Self {
        Self {
            failure,
            is_write: None,
            table: None,
            statement: None,
            partition: None,
            percent: 100,
            spared: 0,
            times: u64::MAX,
            duration: Duration::MAX,
        }
    }

    /// Strikes only reads.
    #[must_use]
    pub fn reads(mut self) -> Self {
        self.is_write = Some(false);
        self
    }

    /// Strikes only writes.
    #[must_use]
    pub fn writes(mut self) -> Self {
        self.is_write = Some(true);
        self
    }

    /// Strikes only requests with a statement on this table.
    ///
    /// # Panics
    ///
    /// If no statement uses such a table.
    #[must_use]
    pub fn table(mut self, table: &'static str) -> Self {
        let exists = PREPARED.iter().any(|it| it.table.name == table);
        assert!(exists, "no statement uses a table {table}");
        self.table = Some(table);
        self
    }

    /// Strikes only requests with this statement.
    #[must_use]
    pub fn statement(mut self, statement: Cql) -> Self {
        self.statement = Some(statement);
        self
    }

    /// Strikes only partitions whose first key column has these bytes, such as an account ID.
    #[must_use]
    pub fn partition(mut self, first_column: impl AsRef<[u8]>) -> Self {
        self.partition = Some(Bytes::copy_from_slice(first_column.as_ref()));
        self
    }

    /// Strikes each request with this probability.
    #[must_use]
    pub fn percent(mut self, percent: u8) -> Self {
        self.percent = percent;
        self
    }

    /// Lets this many matching requests pass before it strikes.
    #[must_use]
    pub fn after(mut self, requests: u64) -> Self {
        self.spared = requests;
        self
    }

    /// Ends when it has struck this many requests.
    #[must_use]
    pub fn times(mut self, times: u64) -> Self {
        self.times = times;
        self
    }

    /// Ends this long after its injection.
    #[must_use]
    pub fn lasting(mut self, duration: Duration) -> Self {
        self.duration = duration;
        self
    }

    fn strike(&mut self, target: &Target, random: &mut Random) -> Option<Failure> {
        if !self.matches(target) || !random.percent(self.percent) {
            return None;
        }
        if self.spared > 0 {
            self.spared -= 1;
            return None;
        }
        self.times -= 1;
        Some(self.failure)
    }

    fn matches(&self, target: &Target) -> bool {
        let is_struck = |&cql: &Cql| {
            let table = &PREPARED[cql as usize].table.name;
            self.statement.is_none_or(|it| it == cql) && self.table.is_none_or(|it| it == table)
        };
        self.is_write.is_none_or(|it| it == target.is_write)
            && (self.partition.is_none() || self.partition.as_ref() == target.key_columns.first())
            && target.statements.iter().any(is_struck)
    }
}

/// The faults of all clients, in the order of their injection.
#[derive(Default)]
pub(super) struct Faults(Vec<Injected>);

struct Injected {
    client: usize,
    fault: Fault,
    until: Moment,
}

impl Faults {
    pub(super) fn inject(&mut self, client: usize, fault: Fault, now: Moment) {
        let until = now + fault.duration;
        self.0.push(Injected {
            client,
            fault,
            until,
        });
    }

    pub(super) fn calm(&mut self, client: usize) {
        self.0.retain(|injected| injected.client != client);
    }

    /// The failure of the first fault that strikes this request.
    pub(super) fn strike(
        &mut self,
        target: &Target,
        now: Moment,
        random: &mut Random,
    ) -> Option<Failure> {
        self.0.retain(|it| now < it.until && it.fault.times > 0);
        let own = self.0.iter_mut().filter(|it| it.client == target.client);
        let mut faults = own.map(|injected| &mut injected.fault);
        faults.find_map(|fault| fault.strike(target, random))
    }
}
