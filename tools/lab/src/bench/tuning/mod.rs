//! Measures for the design of cassmail: which settings of Cassandra matter under a load that mostly
//! writes.

mod cluster;
mod figures;
mod measure;
mod tables;
mod variant;

use anyhow::Result;

use super::evaluation::Section;
use super::options::Options;
use super::place::Place;
use super::results::Results;
use figures::Turns;
use measure::{Bench, TuningWorkload};
use variant::{ALL, ROUNDS};

/// Sized to take at most 90 minutes on two processors.
const WHOLE: TuningWorkload = TuningWorkload {
    rounds: ROUNDS,
    warm_up_mails: 40_000,
    warm_up_polls: 6_000,
    turns: 10,
};
const QUICK: TuningWorkload = TuningWorkload {
    rounds: 1,
    warm_up_mails: 100,
    warm_up_polls: 20,
    turns: 1,
};

/// Measures what has no result yet, as long as there is time, and prints the tables.
pub(super) fn run(options: &Options) -> Result<()> {
    let place = Place::prepare(options)?;
    let mut results = Results::of("tuning", options, &place, "")?;
    let bench = Bench {
        net: options.net,
        workload: if options.quick { QUICK } else { WHOLE },
    };
    for round in 0..bench.workload.rounds {
        let name = round_name(round);
        if !results.has(&name) {
            results.measure(&name, || {
                place.in_new_folders(ALL.len(), |it| bench.vary_settings(it, round))
            })?;
        }
    }
    if let Some(section) = settings(&results) {
        section.publish(options, &place)?;
    }
    results.judge()
}

/// The name of the result of a round, counted from 0.
fn round_name(round: usize) -> String {
    format!("settings, round {}", round + 1)
}

fn settings(results: &Results) -> Option<Section> {
    let rounds = (0..ROUNDS).filter_map(|round| results.get(&round_name(round)));
    let rounds: Vec<Vec<Turns>> = rounds.collect();
    let table = tables::settings(&ALL.map(|variant| variant.name), &rounds);
    (!rounds.is_empty()).then(|| Section {
        name: "settings",
        plots: Vec::new(),
        text: format!("{}\n{}", table.text(), results.conditions()),
        is_complete: rounds.len() == ROUNDS,
    })
}
