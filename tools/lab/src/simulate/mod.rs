//! `cargo lab simulate`: builds the simulation and runs it, also with planted faults, or to
//! measure cost.

mod cost;
mod patch;
mod planted;

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use clap::Args;
use xtask::command::{cargo, root, run as run_command};

const PROGRAM: &str = "cassmail-simulation";

/// How the simulation is compiled. A seed takes the same course with both.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Build {
    /// Uses what `cargo build --workspace` has compiled.
    Debug,
    Optimized,
}

/// Run a cluster on virtual time, with the work and the faults of a seed.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Use the debug build also for many seeds.
    #[arg(long)]
    quick: bool,
    /// Plant each fault of tools/simulation/planted, and print the first seed that finds it.
    #[arg(long, num_args = 0.., value_name = "NAMES", conflicts_with_all = ["cost", "words"])]
    planted: Option<Vec<String>>,
    /// Count the requests of a mail, a poll and an idle node in simulated clusters.
    #[arg(long, conflicts_with = "words")]
    cost: bool,
    #[command(flatten)]
    cost_options: cost::Options,
    /// For the simulation:
    ///   --seed N                   print a history; also takes --without FAULTS and --requests
    ///   --seeds A..B, --minutes N  run many seeds on all processors, and reduce those that fail
    ///   --check                    run the seeds of CI
    #[arg(allow_hyphen_values = true, verbatim_doc_comment)]
    words: Vec<String>,
}

pub(crate) fn run(arguments: Arguments) -> Result<()> {
    let Arguments {
        quick,
        planted,
        cost,
        cost_options,
        words,
    } = arguments;
    let has = |option: &str| words.iter().any(|word| word == option);
    let is_many = cost || planted.is_some() || has("--seeds") || has("--minutes");
    // After the first word for the simulation, clap leaves all others to it.
    let build = if is_many && !quick && !has("--quick") {
        Build::Optimized
    } else {
        Build::Debug
    };
    if let Some(names) = planted {
        return planted::run(&names, build);
    }
    if cost {
        return cost::run(&cost_options, build);
    }
    let words = words.iter().filter(|word| *word != "--quick");
    let status = build.program_of(&root())?.args(words).status()?;
    ensure!(status.success(), "the simulation has failed");
    Ok(())
}

impl Build {
    /// Compiles the simulation in a source tree, and returns the command that starts it.
    fn program_of(self, tree: &Path) -> Result<Command> {
        let (mut build, folder) = match self {
            Self::Debug => (cargo(&["build", "--workspace"]), "debug"),
            Self::Optimized => (
                cargo(&["build", "--profile", "simulation", "-p", PROGRAM]),
                "simulation",
            ),
        };
        let target = tree.join("target");
        build
            .args(["--quiet", "--bin", PROGRAM])
            .current_dir(tree)
            .env("CARGO_TARGET_DIR", &target);
        run_command(build)?;
        Ok(Command::new(target.join(folder).join(PROGRAM)))
    }
}
