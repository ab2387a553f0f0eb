//! Parses the arguments of the benchmarks.

use std::path::PathBuf;

use clap::{Args, value_parser};

use super::place::Build;

/// The options that benchmarks share.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Shared options")]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
pub(super) struct Options {
    /// The folder in which the servers get a temporary folder for their files.
    // Not /tmp, which is often in memory. Not below a home folder either, since Postfix drops its
    // privileges and must still reach it.
    #[arg(long = "dir", global = true, default_value = "/var/tmp")]
    pub(super) folder: PathBuf,
    /// The file for the figures as JSON.
    #[arg(long, global = true, value_name = "FILE")]
    pub(super) json: Option<PathBuf>,
    /// Write the main figures to their page in docs/engineering.
    #[arg(long, global = true, conflicts_with_all = ["quick", "store", "beside", "peers"])]
    pub(super) write: bool,
    /// The store of cassmail; any other than embedded is for trying a benchmark.
    #[arg(long, global = true, default_value = "embedded")]
    pub(super) store: String,
    /// Do not measure Postfix and Dovecot.
    #[arg(long = "no-peers", global = true, action = clap::ArgAction::SetFalse)]
    pub(super) peers: bool,
    /// Measure this cassmail, and build only the load generator.
    #[arg(long, global = true, value_name = "FILE", value_parser = existing_file)]
    pub(super) program: Option<PathBuf>,
    /// Another cassmail for the same loads, in turns (embedded, cassandra, distance, mailboxes).
    #[arg(long, global = true, value_name = "FILE", value_parser = existing_file)]
    pub(super) beside: Option<PathBuf>,
    /// How often each load is measured (embedded, imap, outbound, cassandra, distance, crash).
    #[arg(long, global = true, value_parser = value_parser!(u32).range(1..))]
    pub(super) rounds: Option<u32>,
    /// The number of accounts (embedded restart, imap phones, mailboxes).
    #[arg(long, global = true)]
    pub(super) accounts: Option<u32>,
    /// Do a small part of the work with a debug build, to try a benchmark.
    #[arg(long, global = true)]
    pub(super) quick: bool,
    /// Build without link-time optimization, which is faster.
    #[arg(long, global = true)]
    release: bool,
    /// Use the debug build as it is.
    #[arg(long, global = true, conflicts_with = "release")]
    built: bool,
    /// Give Cassandra the addresses 127.0.NET.*.
    #[arg(long, global = true, default_value_t = 0)]
    pub(super) net: u8,
    /// Use the cluster that runs in this net (faults).
    #[arg(long, global = true, value_name = "NET")]
    pub(super) running: Option<u8>,
    /// The duration of the load (soaks, james, distance), or until the last measurement begins.
    #[arg(long, global = true)]
    pub(super) minutes: Option<u32>,
    /// Mails per second (james).
    #[arg(long, global = true)]
    pub(super) rate: Option<u32>,
}

impl Options {
    /// How to build the programs: a small run can use those of the tests.
    pub(super) fn build(&self) -> Build {
        if self.built {
            Build::Ready
        } else if self.release || self.program.is_some() {
            Build::Release
        } else if self.quick {
            Build::Debug
        } else {
            Build::Dist
        }
    }

    /// A remark for the tables, if the build makes the figures doubtful.
    pub(super) fn doubt(&self) -> &'static str {
        match self.build() {
            _ if self.program.is_some() && !self.release => ", built separately",
            Build::Debug | Build::Ready => ", debug build: the figures mean little",
            Build::Release => ", built without link-time optimization",
            Build::Dist => "",
        }
    }
}

fn existing_file(path: &str) -> std::io::Result<PathBuf> {
    std::fs::canonicalize(path)
}
