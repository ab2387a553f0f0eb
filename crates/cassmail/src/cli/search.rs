//! The arguments of commands that search, and that change many accounts.

use clap::{Args, Subcommand, ValueEnum};

use super::QuotaArgs;

/// What to search for.
#[derive(Debug, Args)]
pub(crate) struct SearchArgs {
    /// Part of an address or a domain
    pub(crate) text: String,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// The filters and the order of a list of accounts.
#[derive(Debug, Default, PartialEq, Eq, Args)]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command line")]
pub(crate) struct AccountFilterArgs {
    /// Only addresses that contain TEXT
    #[arg(long, value_name = "TEXT")]
    pub(crate) search: Option<String>,
    /// Only disabled accounts
    #[arg(long)]
    pub(crate) disabled: bool,
    /// Only accounts whose mailbox is full
    #[arg(long)]
    pub(crate) full: bool,
    /// Only accounts that may not send to other servers
    #[arg(long)]
    pub(crate) may_not_send: bool,
    /// Only accounts whose mailbox awaits its import
    #[arg(long)]
    pub(crate) awaits_import: bool,
    /// Only accounts that are known to have had no login for DAYS days
    #[arg(long, value_name = "DAYS")]
    pub(crate) unused_days: Option<u32>,
    /// Sort the accounts of a domain with at most 10,000 [default: by name]
    #[arg(long, value_name = "ORDER", requires = "domain")]
    pub(crate) sort: Option<AccountOrder>,
}

/// An order of accounts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum AccountOrder {
    /// The largest mailbox first.
    Used,
    /// The oldest login first.
    LastLogin,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BulkCommand {
    /// Enable accounts
    Enable(BulkAddresses),
    /// Disable accounts: rejects mail and logins, keeps stored mail
    Disable(BulkAddresses),
    /// Change the quota of accounts
    Quota {
        #[command(flatten)]
        accounts: BulkAddresses,
        #[command(flatten)]
        quota: QuotaArgs,
    },
    /// Remove accounts with their mail
    Remove {
        #[command(flatten)]
        accounts: BulkAddresses,
        /// Do not ask for confirmation; scripts are never asked
        #[arg(long)]
        yes: bool,
    },
}

/// The accounts to change.
#[derive(Debug, Args)]
pub(crate) struct BulkAddresses {
    /// Addresses of the accounts, at most 1,000
    #[arg(required = true)]
    pub(crate) addresses: Vec<String>,
}
