//! The arguments of `cassmail trash`.

use clap::{ArgGroup, Subcommand};

/// Commands for the trash.
#[derive(Debug, Subcommand)]
pub(crate) enum TrashCommand {
    /// Set for how long messages are kept that are removed from now on
    Set {
        /// Up to 365; 0 turns the trash off
        #[arg(long, value_name = "N", required_unless_present = "default")]
        days: Option<u16>,
        /// Only for this domain, in place of the days of the server
        #[arg(long, value_name = "NAME")]
        domain: Option<String>,
        /// Give the domain the days of the server again
        #[arg(long, requires = "domain", conflicts_with = "days")]
        default: bool,
    },
    /// List the trash of a mailbox, the newest messages first
    List {
        /// The address of the account
        address: String,
        /// The folder from which the messages were removed [default: INBOX]
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
        /// Also show these header fields, such as from,subject
        #[arg(long, value_name = "NAMES")]
        headers: Option<String>,
        /// Print a line of JSON for each message
        #[arg(long)]
        json: bool,
    },
    /// Restore messages as new mail, unless the mailbox has them from an earlier restore
    #[command(group = ArgGroup::new("which").required(true))]
    Restore {
        /// The address of the account
        address: String,
        /// The IDs of the messages
        #[arg(value_name = "ID", group = "which")]
        ids: Vec<String>,
        /// All messages that were removed since TIME: a date in UTC (2026-11-27), a time
        /// (2026-11-27T08:00:00Z) or an age (2h, 3d)
        #[arg(long, value_name = "TIME", group = "which")]
        since: Option<String>,
        /// Only count the messages
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete the messages in the trash permanently
    #[command(group = ArgGroup::new("whose").required(true))]
    Empty {
        /// The address of the account
        #[arg(group = "whose")]
        address: Option<String>,
        /// Empty the trash of the accounts of this domain
        #[arg(long, value_name = "NAME", group = "whose")]
        domain: Option<String>,
        /// Empty the trash of all accounts
        #[arg(long, group = "whose")]
        all: bool,
        /// Only messages that were removed before TIME: a date in UTC, a time or an age
        #[arg(long, value_name = "TIME")]
        before: Option<String>,
        /// Only the message with this ID
        #[arg(long, conflicts_with = "before")]
        id: Option<String>,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
}
