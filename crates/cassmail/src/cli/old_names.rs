//! Checks that `docs/reference/old-names.md` lists exactly the old names that still work.

use std::collections::BTreeSet;

use clap::{Command, CommandFactory as _};

use super::Cli;

/// The kind of a name (such as "setting"), the old name, and the current one.
type OldName = [String; 3];

/// The old names that the program still accepts.
fn accepted_old_names() -> BTreeSet<OldName> {
    let settings = cassmail_config::OLD_NAMES.map(|names| ("setting", names));
    let targets = cassmail_telemetry::logs::OLD_TARGETS.concat();
    let targets = targets.into_iter().map(|names| ("log target", names));
    let named = settings.into_iter().chain(targets);
    let mut all: BTreeSet<OldName> = named
        .map(|(kind, (old, present))| [kind, old, present].map(str::to_owned))
        .collect();
    let mut program = Cli::command();
    program.build();
    add_old_names(&program, &mut all);
    all
}

fn add_old_names(command: &Command, all: &mut BTreeSet<OldName>) {
    let group = command.get_bin_name().unwrap_or_default();
    for inner in command.get_subcommands() {
        for old in inner.get_all_aliases() {
            let [old, present] = [old, inner.get_name()].map(|name| format!("{group} {name}"));
            all.insert(["command".to_owned(), old, present]);
        }
        add_old_names(inner, all);
    }
    for arg in command.get_arguments() {
        for old in arg.get_all_aliases().unwrap_or_default() {
            let present = arg.get_long().unwrap_or_default();
            let [old, present] = [old, present].map(|name| format!("{group} --{name}"));
            all.insert(["option".to_owned(), old, present]);
        }
    }
}

/// The rows of the table in `docs/reference/old-names.md`.
fn listed_old_names() -> BTreeSet<OldName> {
    let page = include_str!("../../../../docs/reference/old-names.md");
    let rows = page.lines().filter_map(|line| {
        let cells = line.strip_prefix("| ")?.strip_suffix(" |")?;
        let cells: Vec<&str> = cells.split(" | ").collect();
        let [kind, old, present] = cells.try_into().ok()?;
        Some([kind, old.trim_matches('`'), present.trim_matches('`')].map(str::to_owned))
    });
    rows.filter(|[kind, ..]| kind != "what").collect()
}

#[test]
fn every_old_name_is_in_the_documentation() {
    assert_eq!(listed_old_names(), accepted_old_names());
}
