//! The arguments of `inbound` and `account vacation`, the commands about incoming mail.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum InboundCommand {
    /// Show what is checked, and what became of the mail of the last seven days
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Accept the mail of a sender without a mark, if SPF, DKIM or its network proves that sender
    Allow(EntryArgs),
    /// Refuse the mail of a sender
    Block(EntryArgs),
    /// List entries: allow or block, the sender, whose mail is meant
    List {
        /// Only those of this account, or of this domain and its accounts
        #[arg(long = "for", value_name = "ACCOUNT|DOMAIN")]
        scope: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove an entry
    Remove(EntryArgs),
    /// Show and change how marked mail looks
    Marked {
        /// subject: with a tag; header: only X-Spam-Flag; junk: in the folder Junk; an account that
        /// gets it; default: inherit
        style: Option<String>,
        /// The account or domain whose mail is meant; without it, all mail
        #[arg(long = "for", value_name = "ACCOUNT|DOMAIN")]
        scope: Option<String>,
    },
}

/// An allow or block entry.
#[derive(Debug, Args)]
pub(crate) struct EntryArgs {
    /// An address, a domain with its subdomains, or a network such as 192.0.2.0/24
    pub(crate) sender: String,
    /// The account or domain whose mail is meant; without it, all mail
    #[arg(long = "for", value_name = "ACCOUNT|DOMAIN")]
    pub(crate) scope: Option<String>,
}

/// The vacation reply of an account.
#[derive(Debug, Args)]
pub(crate) struct VacationArgs {
    /// Address of the account
    pub(crate) address: String,
    /// First day, such as 2027-01-03 (UTC); without it, replies begin at once
    #[arg(long, value_name = "DATE")]
    pub(crate) from: Option<String>,
    /// Last day, such as 2027-01-10 (UTC); without it, replies do not end
    #[arg(long, value_name = "DATE")]
    pub(crate) until: Option<String>,
    /// End the replies
    #[arg(long, conflicts_with_all = ["from", "until"])]
    pub(crate) off: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}
