//! The data of all replicas: writes, compaction and repair.
//!
//! A row is stored once, with one version for each replica. So a read that merges several replicas
//! walks over one map.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::key::{ClusteringKey, PartitionKey};
use super::mutation::Mutation;
use super::ring::{Layout, NodeSet, Ring};
use super::row::{self, Deletion, Row, Version};
use super::schema::{TABLES, Table};

/// The partitions of each table, in the order of [`TABLES`].
pub(super) struct Storage(Vec<BTreeMap<PartitionKey, Partition>>);

pub(super) struct Partition {
    pub(super) key_columns: Vec<Bytes>,
    /// The static cells and the deletion of the whole partition.
    pub(super) head: Versions,
    pub(super) rows: BTreeMap<ClusteringKey, StoredRow>,
}

pub(super) struct StoredRow {
    pub(super) clustering: Vec<Bytes>,
    pub(super) versions: Versions,
}

/// What each replica has of one row.
pub(super) struct Versions {
    pub(super) replicas: NodeSet,
    by_rank: Vec<Version>,
}

/// How some replicas of a table are read at one moment.
#[derive(Clone, Copy)]
pub(super) struct View {
    pub(super) table: &'static Table,
    pub(super) nodes: NodeSet,
    /// In seconds.
    pub(super) now: u64,
}

/// A row that lives in one data center, and is absent or different in another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disagreement {
    /// The name of its table.
    pub table: &'static str,
    /// The values of its key, in hexadecimal.
    pub row: String,
}

impl Versions {
    fn new(replicas: NodeSet) -> Self {
        let by_rank = vec![None; replicas.len()];
        Self { replicas, by_rank }
    }

    fn move_to(&mut self, replicas: NodeSet, wiped: NodeSet) {
        let mut moved = Self::new(replicas);
        for node in (replicas & self.replicas) - wiped {
            moved.update(node, |_| self.of(node).clone());
        }
        *self = moved;
    }

    fn of(&self, node: usize) -> &Version {
        &self.by_rank[self.replicas.rank(node)]
    }

    fn update(&mut self, node: usize, change: impl FnOnce(Version) -> Version) {
        let version = &mut self.by_rank[self.replicas.rank(node)];
        *version = change(version.take());
    }

    fn is_empty(&self) -> bool {
        self.by_rank.iter().all(Option::is_none)
    }

    /// What one replica answers. It leaves out old tombstones even before they are compacted.
    fn answer(&self, node: usize, view: View) -> Version {
        row::purge(self.of(node).clone(), view.now, view.table.gc_grace)
    }

    /// Whether the replicas of the view have the same.
    pub(super) fn are_equal(&self, view: View) -> bool {
        let mut nodes = view.nodes & self.replicas;
        let first = nodes.next().map(|node| self.of(node));
        nodes.all(|node| Some(self.of(node)) == first)
    }

    /// What the coordinator makes of the answers, given the merged deletion of the partition.
    pub(super) fn merged(&self, view: View, partition: Option<Deletion>) -> Version {
        let asked = if self.are_equal(view) { 1 } else { usize::MAX };
        let nodes = (view.nodes & self.replicas).take(asked);
        let answers = nodes.map(|node| self.answer(node, view));
        row::shadow(answers.fold(None, row::merge), partition)
    }

    /// Writes a row to the replicas of the view; returns whether any of them has changed.
    pub(super) fn repair(&mut self, view: View, row: &Version) -> bool {
        let mut has_changed = false;
        for node in view.nodes & self.replicas {
            let answer = self.answer(node, view);
            if row::merge(row.clone(), answer.clone()) != answer {
                self.update(node, |own| row::merge(own, row.clone()));
                has_changed = true;
            }
        }
        has_changed
    }
}

/// The deletion of a partition, given its head.
pub(super) fn deletion(head: &Version) -> Option<Deletion> {
    head.as_ref()?.deletion
}

impl Partition {
    /// Drops what the deletion of the partition covers on a node.
    pub(super) fn shadow(&mut self, node: usize) {
        if let deletion @ Some(_) = deletion(self.head.of(node)) {
            for stored in self.rows.values_mut() {
                let versions = &mut stored.versions;
                versions.update(node, |own| row::shadow(own, deletion));
            }
        }
    }

    /// Returns the number of rows whose tombstones were dropped.
    fn compact(&mut self, view: View) -> u64 {
        let mut purged = 0;
        let rows = self.rows.values_mut().map(|stored| &mut stored.versions);
        for versions in rows.chain([&mut self.head]) {
            for node in view.nodes & versions.replicas {
                let had_row = versions.of(node).is_some();
                versions.update(node, |own| row::purge(own, view.now, view.table.gc_grace));
                purged += u64::from(had_row && versions.of(node).is_none());
            }
        }
        self.rows.retain(|_, stored| !stored.versions.is_empty());
        purged
    }

    fn repair(&mut self, view: View) {
        let head = self.head.merged(view, None);
        self.head.repair(view, &head);
        for stored in self.rows.values_mut() {
            let merged = stored.versions.merged(view, deletion(&head));
            stored.versions.repair(view, &merged);
        }
        self.head.replicas.for_each(|node| self.shadow(node));
    }

    /// The clustering columns and the values of each live row; the static cells have an empty key.
    fn live_rows(&self, view: View) -> Vec<(&[Bytes], Vec<Option<Bytes>>)> {
        let head = self.head.merged(view, None);
        let deletion = deletion(&head);
        let rows = self.rows.values();
        let rows = rows.map(|row| (&row.clustering[..], row.versions.merged(view, deletion)));
        let values = |row: &Row| {
            let cells = (0..row.cells.len()).map(|column| row.live_cell(column, view.now));
            let elements = row.elements.values().filter(|cell| cell.is_live(view.now));
            cells
                .chain(elements.map(Some))
                .map(|cell| cell?.value.clone())
                .collect()
        };
        let live = rows.chain([(&[][..], head)]).filter_map(|(key, row)| {
            let row = row.filter(|row| row.is_live(view.now))?;
            Some((key, values(&row)))
        });
        live.collect()
    }
}

impl Storage {
    pub(super) fn new() -> Self {
        Self(TABLES.iter().map(|_| BTreeMap::new()).collect())
    }

    pub(super) fn partitions(&mut self, table: &Table) -> &mut BTreeMap<PartitionKey, Partition> {
        &mut self.0[table.number]
    }

    /// Applies a mutation on one of its replicas.
    pub(super) fn apply(&mut self, mutation: &Mutation, replicas: NodeSet, node: usize) {
        for update in &mutation.updates {
            let partition = self.partitions(update.table).entry(mutation.key.clone());
            let partition = partition.or_insert_with(|| Partition {
                key_columns: mutation.key_columns.clone(),
                head: Versions::new(replicas),
                rows: BTreeMap::new(),
            });
            if update.head.is_some() {
                let head = update.head.clone();
                partition.head.update(node, |own| row::merge(own, head));
                partition.shadow(node);
            }
            let change = row::shadow(update.row.clone(), deletion(partition.head.of(node)));
            if change.is_some() {
                let stored = partition.rows.entry(update.clustering_key.clone());
                let stored = stored.or_insert_with(|| StoredRow {
                    clustering: update.clustering.clone(),
                    versions: Versions::new(replicas),
                });
                stored.versions.update(node, |own| row::merge(own, change));
            }
        }
    }

    /// Follows a change of the replication: new replicas are empty, and former ones are cleaned up.
    /// The `wiped` nodes lose all their data.
    pub(super) fn follow(&mut self, ring: &Ring, wiped: NodeSet) {
        for (key, partition) in self.0.iter_mut().flatten() {
            let rows = partition
                .rows
                .values_mut()
                .map(|stored| &mut stored.versions);
            for versions in rows.chain([&mut partition.head]) {
                versions.move_to(ring.replicas(key.token), wiped);
            }
        }
    }

    /// Drops old tombstones on these nodes; returns the number of rows that they had deleted.
    pub(super) fn compact(&mut self, nodes: NodeSet, now: u64) -> u64 {
        let mut purged = 0;
        for (table, partitions) in TABLES.iter().zip(&mut self.0) {
            partitions.retain(|_, partition| {
                purged += partition.compact(View { table, nodes, now });
                !(partition.rows.is_empty() && partition.head.is_empty())
            });
        }
        purged
    }

    /// Makes those replicas of each partition equal that `choose` returns.
    pub(super) fn repair(&mut self, now: u64, choose: impl Fn(NodeSet) -> Option<NodeSet>) {
        for (table, partitions) in TABLES.iter().zip(&mut self.0) {
            for partition in partitions.values_mut() {
                if let Some(nodes) = choose(partition.head.replicas) {
                    partition.repair(View { table, nodes, now });
                }
            }
        }
    }

    /// Compares what each data center has on all of its replicas together.
    pub(super) fn disagreements(&self, layout: Layout, now: u64) -> Vec<Disagreement> {
        let mut found = Vec::new();
        for (table, partitions) in TABLES.iter().zip(&self.0) {
            for partition in partitions.values() {
                let centers = (0..layout.data_centers).map(|center| layout.nodes_of(center));
                let centers = centers.map(|nodes| partition.live_rows(View { table, nodes, now }));
                let centers: Vec<_> = centers.collect();
                if centers.iter().all(|rows| *rows == centers[0]) {
                    continue;
                }
                let is_missing = |row: &&_| centers.iter().any(|rows| !rows.contains(*row));
                let rows = centers.iter().flatten().filter(is_missing);
                found.extend(rows.map(|(clustering, _)| Disagreement {
                    table: &table.name,
                    row: hexadecimal(partition.key_columns.iter().chain(*clustering)),
                }));
            }
        }
        found.sort_by(|one, other| (one.table, &one.row).cmp(&(other.table, &other.row)));
        found.dedup();
        found
    }
}

fn hexadecimal<'a>(values: impl Iterator<Item = &'a Bytes>) -> String {
    let values: Vec<_> = values.map(|value| format!("{value:x}")).collect();
    values.join(" ")
}
