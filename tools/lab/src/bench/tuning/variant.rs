//! The changes to the recommended settings, one at a time.

/// One difference to the settings in the manual.
#[derive(Debug, Clone, Copy)]
pub(super) struct Variant {
    pub(super) name: &'static str,
    /// The number of Cassandra nodes; each has a replica.
    pub(super) nodes: u32,
    /// Options of `cargo lab cassandra start`.
    pub(super) start: &'static [&'static str],
}

const fn one_node(name: &'static str, start: &'static [&'static str]) -> Variant {
    Variant {
        name,
        nodes: 1,
        start,
    }
}

/// The settings of the manual.
pub(super) const RECOMMENDED: Variant = one_node("as recommended", &[]);

/// The recommendation, the eight settings that change the work for each mail, and a control.
/// Compaction and compression are not among them: their cost shows only in a store that has grown
/// for days.
pub(super) const ALL: [Variant; 10] = [
    RECOMMENDED,
    one_node("commit log periodic: not durable", &["--sync", "periodic"]),
    one_node("commit log group, 5 ms", &["--sync", "group"]),
    one_node(
        "32 threads for writes",
        &["--yaml", "concurrent_writes: 32"],
    ),
    one_node(
        "32 threads for requests",
        &["--yaml", "native_transport_max_threads: 32"],
    ),
    one_node(
        "trie memtable",
        &[
            "--yaml",
            "memtable: {configurations: {default: {class_name: TrieMemtable}}}",
        ],
    ),
    one_node("heap of 1 GiB", &["--heap", "1024"]),
    one_node(
        "collector G1",
        &["--jvm", "-XX:-UseSerialGC", "--jvm", "-XX:+UseG1GC"],
    ),
    Variant {
        name: "three nodes, three replicas",
        nodes: 3,
        start: &[],
    },
    one_node("control: as recommended, again", &[]),
];

/// Repetitions of each measurement.
pub(super) const ROUNDS: usize = 3;

/// The order of a round, counted from 0. Each round begins at another place, so that a drift of the
/// machine does not always favor the same.
pub(super) fn in_turn<T, const COUNT: usize>(mut all: [T; COUNT], round: usize) -> [T; COUNT] {
    all.rotate_left(round * COUNT / ROUNDS);
    all
}

#[cfg(test)]
mod tests {
    use super::{ROUNDS, in_turn};

    #[test]
    fn each_round_begins_at_another_place() {
        let rounds: Vec<_> = (0..ROUNDS).map(|round| in_turn([1, 2, 3], round)).collect();
        assert_eq!(rounds, [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
    }
}
