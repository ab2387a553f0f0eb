//! The arguments of commands about the state of the server.

use clap::{Args, ValueEnum};

#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct StatusArgs {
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
