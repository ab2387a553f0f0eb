//! The arguments of `queue`, the command for the mail that waits for other servers.

use clap::{Args, Subcommand};

/// The whole queue, or a command.
#[derive(Debug, Args)]
pub(crate) struct QueueArgs {
    #[command(subcommand)]
    pub(crate) command: Option<QueueCommand>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum QueueCommand {
    /// List entries: ID, sender, recipients, what happens next; the next to be tried comes first
    ///
    /// An entry has the recipients of a message in one domain.
    List {
        #[command(flatten)]
        filter: QueueFilterArgs,
        /// Maximum number
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },
    /// Show an entry with its attempts: why it waits, and what happens next
    Show {
        /// ID of the entry, or of a message for all its entries
        id: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Hold entries back until they are released; they still expire
    Hold(QueueSelection),
    /// Send entries that are held
    Release(QueueSelection),
    /// Try entries now that would be tried again later
    Retry(QueueSelection),
    /// Give entries up; their senders get a report
    Cancel {
        #[command(flatten)]
        selection: QueueSelection,
        /// Send no report to the senders
        #[arg(long)]
        no_report: bool,
    },
    /// Send no mail to a provider until it is resumed
    Pause {
        /// The provider as the table of the queue shows it, or a domain whose mail it gets
        provider: String,
    },
    /// Send mail to a provider again
    Resume {
        /// The provider, or a domain whose mail it gets
        provider: String,
    },
    /// List the accounts that may not send: address, since when, why
    ///
    /// cassmail holds the mail of an account if other servers reject much of it. Mostly its
    /// password was stolen.
    Senders {
        /// Let this account send again; what is held of its mail stays held
        #[arg(long, value_name = "ADDRESS")]
        release: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List addresses at other servers that do not exist: address, until when, the last reply
    ///
    /// If an address was rejected three times on two days, users cannot write to it for 30 days.
    Suppressed {
        /// Let users write to this address again
        #[arg(long, value_name = "ADDRESS")]
        remove: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

/// Which entries are meant.
#[derive(Debug, Args)]
pub(crate) struct QueueFilterArgs {
    /// Only entries with this recipient, or with recipients in this domain
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) to: Option<String>,
    /// Only entries for this destination, as "cassmail queue" names it
    #[arg(long, value_name = "NAME")]
    pub(crate) provider: Option<String>,
    /// Only mail of this sender or account, or of this domain
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) from: Option<String>,
    /// Only mail that was accepted at least this time ago, such as 90m, 2h or 3d
    #[arg(long, value_name = "AGE")]
    pub(crate) older: Option<String>,
    /// Only entries that are held
    #[arg(long)]
    pub(crate) held: bool,
    /// Only entries of this message
    #[arg(long, value_name = "ID")]
    pub(crate) message: Option<String>,
}

/// The options that select entries without their IDs.
const FILTERS: [&str; 7] = ["to", "provider", "from", "older", "held", "message", "all"];

/// Entries by their IDs, or those that match.
#[derive(Debug, Args)]
pub(crate) struct QueueSelection {
    /// IDs of the entries
    #[arg(
        value_name = "ID",
        required_unless_present_any = FILTERS,
        conflicts_with_all = FILTERS
    )]
    pub(crate) ids: Vec<String>,
    #[command(flatten)]
    pub(crate) filter: QueueFilterArgs,
    /// All entries
    #[arg(long)]
    pub(crate) all: bool,
    /// Do not ask for confirmation; scripts are never asked
    #[arg(long)]
    pub(crate) yes: bool,
}
