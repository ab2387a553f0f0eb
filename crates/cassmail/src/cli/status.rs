//! The arguments of commands about the state of the server.

use clap::{Args, ValueEnum};

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct StatusArgs {
    /// For monitoring: print only the problems of the server, and exit with 0 if there is none, 1
    /// for "soon", 2 for "now" or a server that does not answer
    #[arg(long)]
    pub(crate) check: bool,
    /// Send a test message to the addresses of notices.to, and show what became of it
    #[arg(long, conflicts_with = "check")]
    pub(crate) test_notice: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct JsonArgs {
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct TrafficArgs {
    /// The time until now
    #[arg(long, value_enum, default_value = "day")]
    pub(crate) period: TrafficPeriod,
    /// Print JSON, with all bars of the chart
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum TrafficPeriod {
    Hour,
    Day,
    Week,
    Month,
}
