//! The arguments of commands for the forward of an account, and for sending limits.

use clap::{Args, ValueEnum};

/// A change of the forward of an account.
#[derive(Debug, Args)]
pub(crate) struct ForwardArgs {
    /// Address of the account
    pub(crate) address: String,
    /// Addresses that get its new mail, here or at other servers; they replace the present ones
    pub(crate) targets: Vec<String>,
    /// Also deliver the mail to the mailbox of the account
    #[arg(long)]
    pub(crate) keep_copy: bool,
    /// Do not deliver it there; this is the default for a new forward
    #[arg(long, conflicts_with = "keep_copy")]
    pub(crate) no_copy: bool,
    /// End the forward
    #[arg(long, conflicts_with_all = ["targets", "keep_copy", "no_copy"])]
    pub(crate) remove: bool,
}

/// A change of sending limits.
#[derive(Debug, Args)]
pub(crate) struct SendingLimitsArgs {
    /// Messages per hour; none: no limit; default: inherit from domain or configuration
    #[arg(long, value_name = "N")]
    pub(crate) messages_per_hour: Option<String>,
    /// Recipients per hour; none or default as above
    #[arg(long, value_name = "N")]
    pub(crate) recipients_per_hour: Option<String>,
    /// Recipients at other servers per day; none or default as above
    #[arg(long, value_name = "N")]
    pub(crate) remote_recipients_per_day: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// Who may write to an alias.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum AliasSenders {
    /// Everyone.
    Anyone,
    /// Users of this server who have logged in.
    LoggedIn,
}

impl From<AliasSenders> for cassmail_store::AliasSenders {
    fn from(senders: AliasSenders) -> Self {
        match senders {
            AliasSenders::Anyone => Self::Anyone,
            AliasSenders::LoggedIn => Self::LoggedIn,
        }
    }
}
