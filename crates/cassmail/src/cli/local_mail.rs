//! The arguments of commands for senders who do not log in.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum RelayCommand {
    /// Let a network or a local user send as an account, with its addresses and limits
    Set {
        #[command(flatten)]
        client: RelayClientArgs,
        /// Address of the account
        account: String,
    },
    /// List relays: network or user, its name, its account
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove the relay of a network or a local user
    Remove(RelayClientArgs),
}

/// A network or a local user.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct RelayClientArgs {
    /// IP address of a device, or a network such as 192.0.2.0/24; it sends to port 25
    #[arg(long)]
    pub(crate) network: Option<String>,
    /// Name of a user of this machine, such as www-data; they send with sendmail
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
}
