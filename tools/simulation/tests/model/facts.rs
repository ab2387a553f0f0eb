//! Ten facts about replicas that the store relies on, for two data centers of three nodes.
//!
//! Each has to hold on the model (`tests/model`) and on Cassandra (`tests/cluster`). A disturbance
//! of a real cluster takes up to a minute, so all facts go through the same [`Phase`]s together.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Clock;
use cassmail_store_cassandra::connection::{Connection, ConsistencyProfile, Cql, Paging};
use futures_util::future::BoxFuture;
use scylla::errors::{DbError, ExecutionError, RequestAttemptError};
use scylla::value::{CqlTimeuuid, CqlValue, MaybeUnset, Row};
use tokio::sync::{mpsc, oneshot};

/// What has to happen eventually is checked this many times, with a pause in between.
const MAX_POLLS: usize = 600;
const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The driver chooses coordinators at random: this many equal answers show that all three agree.
const EQUAL_ANSWER_COUNT: usize = 40;

/// The data centers.
const HERE: usize = 0;
const THERE: usize = 1;

/// The states of the cluster, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// The data centers are cut apart, and no node has noticed it.
    JustCut,
    /// All nodes know of the cut.
    Cut,
    /// The first data center keeps no additional hints.
    CutWithoutHints,
    /// All nodes know that the cut is over.
    Healed,
    /// One node of the first data center does nothing.
    NodeDead,
}

impl Phase {
    const ALL: [Self; 5] = [
        Self::JustCut,
        Self::Cut,
        Self::CutWithoutHints,
        Self::Healed,
        Self::NodeDead,
    ];
}

/// A connection to each data center.
#[derive(Clone)]
pub(crate) struct Sides {
    pub(crate) connections: [Arc<dyn Connection>; 2],
    pub(crate) clock: Arc<dyn Clock>,
}

/// The cluster as one fact sees it.
pub(crate) struct Stage {
    sides: Sides,
    wishes: mpsc::Sender<(Phase, oneshot::Sender<()>)>,
}

pub(crate) type Fact = fn(Stage) -> BoxFuture<'static, ()>;

#[derive(Debug, PartialEq, Eq)]
enum Failure {
    Unavailable,
    /// A timeout, a failure of a replica, or a lost connection.
    Uncertain,
}

type Table = Vec<Vec<Option<CqlValue>>>;

/// Calls a macro with the names of all facts.
macro_rules! for_all_facts {
    ($each:ident) => {
        $each!(
            a_write_that_timed_out_appears_later,
            a_write_that_was_unavailable_appears_nowhere,
            during_a_cut_only_local_levels_are_available,
            a_hint_arrives_after_a_cut,
            only_a_read_in_each_data_center_repairs_the_other_one,
            read_repair_writes_only_the_selected_columns,
            read_repair_writes_only_the_rows_that_were_read,
            read_repair_spreads_a_deletion,
            of_two_writes_with_one_timestamp_the_greater_wins_on_both_sides,
            a_dead_replica_stops_reads_at_all_but_no_quorum
        );
    };
}
pub(crate) use for_all_facts;

/// Runs facts at the same time; `disturb` brings the cluster into each phase when all wait for it.
/// Returns for each fact whether it holds.
pub(crate) async fn check(
    facts: &[Fact],
    sides: &Sides,
    disturb: impl AsyncFn(Phase),
) -> Vec<bool> {
    let mut running = Vec::new();
    for fact in facts {
        let (wishes, receiver) = mpsc::channel(1);
        let sides = sides.clone();
        running.push((tokio::spawn(fact(Stage { sides, wishes })), receiver, None));
    }
    for phase in Phase::ALL {
        for (_, receiver, wish) in &mut running {
            if wish.is_none() {
                *wish = receiver.recv().await;
            }
        }
        disturb(phase).await;
        sides.await_gossip(phase).await;
        for (_, _, wish) in &mut running {
            if let Some((_, fact)) = wish.take_if(|(wanted, _)| *wanted == phase) {
                fact.send(()).expect("a fact that waits");
            }
        }
    }
    let mut results = Vec::new();
    for (task, _, _) in running {
        results.push(task.await.is_ok());
    }
    results
}

fn failure(error: &ExecutionError) -> Failure {
    match error {
        ExecutionError::LastAttemptError(RequestAttemptError::DbError(
            DbError::Unavailable { .. },
            _,
        )) => Failure::Unavailable,
        _ => Failure::Uncertain,
    }
}

fn text(text: &str) -> CqlValue {
    CqlValue::Text(text.to_owned())
}

impl Sides {
    async fn write(
        &self,
        side: usize,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &[CqlValue],
    ) -> Result<(), Failure> {
        let change = [(cql, values.iter().cloned().map(MaybeUnset::Set).collect())];
        let written = self.connections[side].write(profile, &change).await;
        written.map_err(|error| failure(&error))
    }

    async fn read(
        &self,
        side: usize,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &[CqlValue],
    ) -> Result<Table, Failure> {
        let values = values.iter().cloned().map(MaybeUnset::Set).collect();
        let page = self.connections[side].read(profile, cql, &values, Paging::Off);
        let page = page.await.map_err(|error| failure(&error))?;
        let rows = page.rows.deserialize::<Row>().expect("rows");
        Ok(rows.into_iter().map(|row| row.columns).collect())
    }

    /// Repeats a request until it returns something.
    async fn eventually<T, W: Future<Output = Option<T>>>(&self, request: impl Fn() -> W) -> T {
        for _ in 0..MAX_POLLS {
            if let Some(answer) = request().await {
                return answer;
            }
            self.clock.sleep(POLL_INTERVAL).await;
        }
        panic!("it does not happen");
    }

    /// Writes until it is acknowledged: on a busy machine, any request can time out.
    async fn insist(
        &self,
        side: usize,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &[CqlValue],
    ) {
        let write = || async { self.write(side, profile, cql, values).await.ok() };
        self.eventually(write).await;
    }

    /// Reads until there is an answer.
    async fn rows(
        &self,
        side: usize,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &[CqlValue],
    ) -> Table {
        let read = || async { self.read(side, profile, cql, values).await.ok() };
        self.eventually(read).await
    }

    /// The value of a key in the table `meta`.
    async fn value(&self, side: usize, profile: ConsistencyProfile, key: &str) -> Option<CqlValue> {
        let mut rows = self.rows(side, profile, Cql::ReadMeta, &[text(key)]).await;
        rows.pop()?.pop()?
    }

    /// The local parts that a data center lists for a domain.
    async fn names(&self, side: usize, profile: ConsistencyProfile, domain: &str) -> Vec<CqlValue> {
        let all = [text(domain), SHARD, text(""), CqlValue::Int(10)];
        let rows = self.rows(side, profile, Cql::ReadNames, &all).await;
        rows.into_iter().filter_map(|row| row[0].clone()).collect()
    }

    /// Waits until all nodes have noticed the beginning or the end of the cut.
    async fn await_gossip(&self, phase: Phase) {
        let (profile, expected) = match phase {
            // No majority is left only when all replicas of the other side count as dead.
            Phase::Cut => (ConsistencyProfile::Majority, Err(Failure::Unavailable)),
            Phase::Healed => (ConsistencyProfile::Proof, Ok(Table::new())),
            _ => return,
        };
        let is_unanimous = || async {
            for side in [HERE, THERE].repeat(EQUAL_ANSWER_COUNT) {
                if self.read(side, profile, Cql::ReadMeta, &[text("-")]).await != expected {
                    return None;
                }
            }
            Some(())
        };
        self.eventually(is_unanimous).await;
    }
}

impl Stage {
    /// Waits for a phase, which lasts until this fact waits for a later one.
    async fn at(&self, phase: Phase) -> &Sides {
        let (sender, begun) = oneshot::channel();
        let wished = self.wishes.send((phase, sender)).await;
        wished.expect("a running check");
        begun.await.expect("a phase that is still to come");
        &self.sides
    }
}

const SHARD: CqlValue = CqlValue::SmallInt(0);

/// The values of `PutMeta`.
fn fact(key: &str, value: &str) -> [CqlValue; 3] {
    [text(key), text(value), CqlValue::BigInt(1)]
}

/// The values of `PutName`.
fn name(domain: &str, local: &str) -> [CqlValue; 5] {
    let (kind, timestamp) = (CqlValue::TinyInt(0), CqlValue::BigInt(1));
    [text(domain), SHARD, text(local), kind, timestamp]
}

pub(crate) async fn a_write_that_timed_out_appears_later(stage: Stage) {
    let sides = stage.at(Phase::JustCut).await;
    let written = sides
        .write(
            HERE,
            ConsistencyProfile::Write,
            Cql::PutMeta,
            &fact("late", "x"),
        )
        .await;
    assert_eq!(written, Err(Failure::Uncertain));
    let sides = stage.at(Phase::Healed).await;
    for side in [HERE, THERE] {
        sides
            .eventually(|| sides.value(side, ConsistencyProfile::Read, "late"))
            .await;
    }
}

pub(crate) async fn a_write_that_was_unavailable_appears_nowhere(stage: Stage) {
    let sides = stage.at(Phase::Cut).await;
    let written = sides
        .write(
            HERE,
            ConsistencyProfile::Write,
            Cql::PutMeta,
            &fact("refused", "x"),
        )
        .await;
    assert_eq!(written, Err(Failure::Unavailable));
    let sides = stage.at(Phase::Healed).await;
    assert_eq!(
        sides
            .value(HERE, ConsistencyProfile::Proof, "refused")
            .await,
        None
    );
}

pub(crate) async fn during_a_cut_only_local_levels_are_available(stage: Stage) {
    let sides = stage.at(Phase::Cut).await;
    for (side, key) in [(HERE, "here"), (THERE, "there")] {
        sides
            .insist(
                side,
                ConsistencyProfile::WriteLocal,
                Cql::PutMeta,
                &fact(key, "x"),
            )
            .await;
        assert_eq!(
            sides.value(side, ConsistencyProfile::Read, key).await,
            Some(text("x"))
        );
        assert_eq!(
            sides.value(1 - side, ConsistencyProfile::Read, key).await,
            None
        );
        for profile in [
            ConsistencyProfile::Majority,
            ConsistencyProfile::Heal,
            ConsistencyProfile::Proof,
        ] {
            let read = sides.read(side, profile, Cql::ReadMeta, &[text(key)]).await;
            assert_eq!(read, Err(Failure::Unavailable), "{profile:?}");
        }
    }
}

pub(crate) async fn a_hint_arrives_after_a_cut(stage: Stage) {
    let sides = stage.at(Phase::Cut).await;
    sides
        .insist(
            HERE,
            ConsistencyProfile::WriteLocal,
            Cql::PutMeta,
            &fact("hinted", "x"),
        )
        .await;
    let sides = stage.at(Phase::Healed).await;
    sides
        .eventually(|| sides.value(THERE, ConsistencyProfile::Read, "hinted"))
        .await;
}

pub(crate) async fn only_a_read_in_each_data_center_repairs_the_other_one(stage: Stage) {
    let sides = stage.at(Phase::CutWithoutHints).await;
    sides
        .insist(
            HERE,
            ConsistencyProfile::WriteLocal,
            Cql::PutMeta,
            &fact("missed", "x"),
        )
        .await;
    let sides = stage.at(Phase::Healed).await;
    for (side, profile, expected) in [
        (HERE, ConsistencyProfile::Read, Some(text("x"))),
        (THERE, ConsistencyProfile::Read, None),
        (HERE, ConsistencyProfile::Heal, Some(text("x"))),
        (THERE, ConsistencyProfile::Read, Some(text("x"))),
    ] {
        assert_eq!(sides.value(side, profile, "missed").await, expected);
    }
}

pub(crate) async fn read_repair_writes_only_the_selected_columns(stage: Stage) {
    let id = CqlValue::Timeuuid(CqlTimeuuid::from_u128(0x1000_8000_0000_0000_0001));
    let key = [id, CqlValue::SmallInt(0)];
    let (blob, size) = (|| CqlValue::Blob(vec![1]), || CqlValue::BigInt(1));
    let (chunks, codec) = (CqlValue::SmallInt(1), CqlValue::TinyInt(0));
    let cells = [
        blob(),
        size(),
        size(),
        chunks.clone(),
        codec,
        blob(),
        blob(),
    ];
    let head = [&key[..], &cells, &[CqlValue::BigInt(1)]].concat();
    let sides = stage.at(Phase::CutWithoutHints).await;
    sides
        .insist(HERE, ConsistencyProfile::WriteLocal, Cql::PutHead, &head)
        .await;
    let sides = stage.at(Phase::Healed).await;
    sides
        .rows(HERE, ConsistencyProfile::Heal, Cql::FindOwners, &key)
        .await;
    let repaired = sides
        .rows(THERE, ConsistencyProfile::Read, Cql::ReadChunk, &key)
        .await;
    let expected = [None, None, None, Some(chunks), None, None, Some(blob())];
    assert_eq!(repaired, [expected]);
}

pub(crate) async fn read_repair_writes_only_the_rows_that_were_read(stage: Stage) {
    let sides = stage.at(Phase::CutWithoutHints).await;
    for local in ["a", "b", "c"] {
        sides
            .insist(
                HERE,
                ConsistencyProfile::WriteLocal,
                Cql::PutName,
                &name("rows", local),
            )
            .await;
    }
    let sides = stage.at(Phase::Healed).await;
    sides
        .rows(
            HERE,
            ConsistencyProfile::Heal,
            Cql::HealName,
            &name("rows", "b")[..3],
        )
        .await;
    assert_eq!(
        sides.names(THERE, ConsistencyProfile::Read, "rows").await,
        [text("b")]
    );
}

pub(crate) async fn read_repair_spreads_a_deletion(stage: Stage) {
    let row = name("deleted", "a");
    stage
        .sides
        .insist(HERE, ConsistencyProfile::Write, Cql::PutName, &row)
        .await;
    let sides = stage.at(Phase::CutWithoutHints).await;
    let deletion = [&[CqlValue::BigInt(2)], &row[..3]].concat();
    sides
        .insist(
            HERE,
            ConsistencyProfile::WriteLocal,
            Cql::DropName,
            &deletion,
        )
        .await;
    let sides = stage.at(Phase::Healed).await;
    assert_eq!(
        sides
            .names(THERE, ConsistencyProfile::Read, "deleted")
            .await,
        [text("a")]
    );
    assert_eq!(
        sides.names(HERE, ConsistencyProfile::Heal, "deleted").await,
        []
    );
    assert_eq!(
        sides
            .names(THERE, ConsistencyProfile::Read, "deleted")
            .await,
        []
    );
}

pub(crate) async fn of_two_writes_with_one_timestamp_the_greater_wins_on_both_sides(stage: Stage) {
    let sides = stage.at(Phase::CutWithoutHints).await;
    for (side, value) in [(HERE, "b"), (THERE, "a")] {
        sides
            .insist(
                side,
                ConsistencyProfile::WriteLocal,
                Cql::PutMeta,
                &fact("tie", value),
            )
            .await;
    }
    let sides = stage.at(Phase::Healed).await;
    for (side, profile) in [
        (THERE, ConsistencyProfile::Heal),
        (THERE, ConsistencyProfile::Read),
        (HERE, ConsistencyProfile::Read),
    ] {
        assert_eq!(sides.value(side, profile, "tie").await, Some(text("b")));
    }
}

pub(crate) async fn a_dead_replica_stops_reads_at_all_but_no_quorum(stage: Stage) {
    let sides = stage.at(Phase::NodeDead).await;
    sides
        .insist(
            HERE,
            ConsistencyProfile::Write,
            Cql::PutMeta,
            &fact("dead", "x"),
        )
        .await;
    for side in [HERE, THERE] {
        assert_eq!(
            sides.value(side, ConsistencyProfile::Read, "dead").await,
            Some(text("x"))
        );
        let read = sides
            .read(
                side,
                ConsistencyProfile::Proof,
                Cql::ReadMeta,
                &[text("dead")],
            )
            .await;
        assert!(read.is_err(), "{read:?}");
    }
}
