//! Parses the arguments of `cargo lab demo`.

use std::path::PathBuf;

use clap::{Args, Subcommand, value_parser};

use super::cleanup;

pub(super) const DEFAULT_NET: u8 = 25;

/// Higher nets are those of the tests and of the installation of Cassandra.
const MAX_NET: i64 = 247;

/// Start two data centers on the loopback, to send mail through, and to cut, kill and heal.
///
/// Each has Cassandra and cassmail. The demo needs Java 17, Maven and 4 GB of memory.
#[derive(Debug, Args)]
#[command(disable_help_subcommand = true)]
pub(crate) struct Options {
    /// Use the addresses 127.0.NET.* (0 to 247).
    #[arg(long, default_value_t = DEFAULT_NET, value_parser = value_parser!(u8).range(..=MAX_NET))]
    pub(super) net: u8,
    /// Start three Cassandra nodes in each data center instead of one; needs 8 GB.
    #[arg(long)]
    large: bool,
    /// Use this cassmail instead of building one.
    #[arg(long, value_name = "FILE", value_parser = |path: &str| std::path::absolute(path))]
    pub(super) program: Option<PathBuf>,
    #[command(subcommand)]
    pub(super) child: Option<ChildCommand>,
}

/// The commands with which the demo starts its own processes.
#[derive(Debug, Subcommand)]
pub(super) enum ChildCommand {
    #[command(name = cleanup::CLEAN, hide = true)]
    Clean { net: u8, folder: PathBuf },
    #[command(name = cleanup::EXEC, hide = true)]
    Exec {
        parent: u32,
        program: String,
        #[arg(allow_hyphen_values = true)]
        arguments: Vec<String>,
    },
}

impl Options {
    /// The number of Cassandra nodes in each data center; each has all mail.
    pub(super) fn replicas(&self) -> usize {
        if self.large { 3 } else { 1 }
    }
}
