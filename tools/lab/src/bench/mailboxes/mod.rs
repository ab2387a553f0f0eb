//! Measures whether polls, mail and commands cost as little at a million mailboxes as at 10,000.
//!
//! Each size has a Cassandra node and a server of its own. They take turns of seconds, since the
//! speed of a virtual machine drifts.

mod commands;
mod provider;
mod tables;
mod turn;

use anyhow::Result;
use xtask::command::say;

use super::evaluation::Section;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use provider::Provider;
use tables::Column;

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct Workload {
    /// The numbers of mailboxes that are compared.
    sizes: [u32; 2],
    /// The first mailboxes keep their mail: their number, and the messages of each.
    keeping_mailboxes: u32,
    kept_messages: u32,
    aliases: u32,
    /// Minimum number of polls before measuring: a JVM compiles code after a number of calls.
    warm_up_polls: u32,
    warm_up_turns: u32,
    turns: u32,
    polls_per_turn: u32,
    /// Options of `cargo lab cassandra start`.
    start: &'static [&'static str],
}

const WHOLE: Workload = Workload {
    sizes: [10_000, 1_000_000],
    keeping_mailboxes: 1000,
    kept_messages: 280,
    aliases: 100,
    warm_up_polls: 100_000,
    warm_up_turns: 10,
    turns: 15,
    polls_per_turn: 3600,
    start: &["--jit", "full", "--heap", "2048"],
};

const QUICK: Workload = Workload {
    sizes: [100, 300],
    keeping_mailboxes: 5,
    kept_messages: 20,
    aliases: 2,
    warm_up_polls: 0,
    warm_up_turns: 0,
    turns: 2,
    polls_per_turn: 100,
    start: &[],
};

/// Measures, prints the tables, and fails if mail was lost.
pub(super) fn run(options: &Options) -> Result<()> {
    let workload = if options.quick { QUICK } else { WHOLE };
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();

    let [small, large] = workload.sizes;
    let mut plans = vec![(small, None), (options.accounts.unwrap_or(large), None)];
    plans.extend(
        options
            .beside
            .as_deref()
            .map(|program| (small, Some(program))),
    );

    let mut providers = Vec::new();
    for ((mailboxes, program), net) in plans.into_iter().zip(options.net..) {
        let mut place = place.another()?;
        let mut name = mailboxes.to_string();
        if let Some(program) = program {
            place.set_cassmail(program);
            name.push_str(", other program");
        }

        let provider = Provider::start(place, net, mailboxes, workload)?;
        provider.fill()?;
        providers.push((
            provider,
            Column {
                name,
                ..Column::default()
            },
        ));
    }

    take_turns(&mut providers, workload)?;
    let columns = providers
        .into_iter()
        .map(|(provider, column)| finish(provider, column))
        .collect::<Result<Vec<_>>>()?;

    let section = Section {
        name: "mailboxes",
        plots: Vec::new(),
        text: format!(
            "{}\n{}\nMeasured on {} x {}, {}{}.\n",
            tables::costs(&columns).text(),
            tables::commands(&columns).text(),
            machine.cores,
            machine.processor,
            machine.file_system,
            options.doubt()
        ),
        is_complete: options.accounts.is_none(),
    };
    section.publish(options, &place)
}

fn take_turns(providers: &mut [(Provider, Column)], workload: Workload) -> Result<()> {
    for (provider, _) in providers.iter() {
        for number in 0..workload.warm_up_turns {
            turn::take(provider, workload.turns + number)?;
        }
        provider.flush()?;
    }

    let mut order: Vec<_> = providers.iter_mut().collect();
    for number in 0..workload.turns {
        say(&format!("turn {} of {}", number + 1, workload.turns));
        for (provider, column) in &mut order {
            let turn = turn::take(provider, number)?;
            say(&format!("{}: {turn:.2?}", column.name));
            column.turns.push(turn);
        }
        // Background work of one must not always disturb the same other one.
        order.reverse();
    }
    Ok(())
}

/// Checks all mail, and then times the commands: they start work in the background.
fn finish(mut provider: Provider, mut column: Column) -> Result<Column> {
    column.verified = provider.verify()?;
    column.commands = commands::time_with_server(&provider)?;
    column.peak_memory = provider.stop()?;
    column
        .commands
        .extend(commands::time_without_server(&provider)?);
    Ok(column)
}
