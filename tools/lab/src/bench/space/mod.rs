//! Measures the disk space of a Cassandra store that is filled and emptied many times, and the
//! bytes that Cassandra writes for it, with several settings of compaction.

mod turnover;

use anyhow::Result;

use super::evaluation::Section;
use super::options::Options;
use super::place::Place;
use super::report::Table;
use super::results::Results;
use turnover::SpaceFigures;

/// How often the store is filled and emptied.
const TURNOVERS: u32 = 20;

/// Weekly maintenance on each Cassandra node.
#[derive(Debug)]
struct Upkeep {
    name: &'static str,
    /// The arguments for nodetool.
    command: &'static str,
}

const RECLAIM: Upkeep = Upkeep {
    name: "reclaim",
    command: "garbagecollect",
};
const FULL_REPAIR: Upkeep = Upkeep {
    name: "full repair",
    command: "repair --full -pr",
};
const INCREMENTAL_REPAIR: Upkeep = Upkeep {
    name: "incremental repair",
    command: "repair -pr",
};

/// A cluster size, with the compaction options and the maintenance of the tables of bodies.
#[derive(Debug, Clone, Copy)]
struct Variant {
    nodes: u32,
    /// The option `scaling_parameters`.
    scaling: &'static str,
    /// The option `provide_overlapping_tombstones`.
    tombstones: &'static str,
    weekly: &'static [Upkeep],
}

const VARIANTS: [Variant; 9] = [
    variant(1, "T4", "NONE", &[]),
    variant(1, "T4", "ROW", &[]),
    variant(1, "L4", "NONE", &[]),
    variant(1, "L10", "NONE", &[]),
    variant(1, "T4", "NONE", &[RECLAIM]),
    variant(1, "T4", "ROW", &[RECLAIM]),
    variant(1, "L4", "NONE", &[RECLAIM]),
    variant(3, "T4", "NONE", &[FULL_REPAIR, RECLAIM]),
    variant(3, "T4", "NONE", &[INCREMENTAL_REPAIR]),
];

const fn variant(
    nodes: u32,
    scaling: &'static str,
    tombstones: &'static str,
    weekly: &'static [Upkeep],
) -> Variant {
    Variant {
        nodes,
        scaling,
        tombstones,
        weekly,
    }
}

impl Variant {
    fn cells(self) -> Vec<String> {
        let weekly: Vec<_> = self.weekly.iter().map(|upkeep| upkeep.name).collect();
        vec![
            self.nodes.to_string(),
            self.scaling.to_owned(),
            self.tombstones.to_owned(),
            weekly.join(", "),
        ]
    }
}

/// Measures the variants that have no result yet, while there is time, and prints the table.
pub(super) fn run(options: &Options) -> Result<()> {
    let place = Place::prepare(options)?;
    let mut results = Results::of("space", options, &place, "")?;
    let turnovers = if options.quick { 2 } else { TURNOVERS };

    let mut table = Table::new(&[
        "nodes",
        "scaling",
        "tombstones",
        "each week",
        "disk, median",
        "disk, peak",
        "written",
    ]);
    let mut is_complete = true;
    for variant in VARIANTS {
        let mut cells = variant.cells();
        let name = cells.join(" ");
        if !results.has(&name) {
            results.measure(&name, || {
                place.in_new_folder(|place| {
                    turnover::measure(place, options.net, variant, turnovers)
                })
            })?;
        }

        let Some(figures) = results.get::<SpaceFigures>(&name) else {
            is_complete = false;
            continue;
        };
        cells.extend(figures.cells());
        table.row(cells);
    }

    let section = Section {
        name: "space",
        plots: Vec::new(),
        text: format!("{}\n{}", table.text(), results.conditions()),
        is_complete,
    };
    section.publish(options, &place)?;
    results.judge()
}
