//! The arguments of commands about the running server.

use clap::{Subcommand, ValueEnum};

#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum NodeCommand {
    /// List nodes: ID, data center, state, time of the last heartbeat
    #[command(hide = true)]
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Take this node out of the load balancer (/readyz fails); it keeps serving its clients
    Drain,
    /// End draining
    #[command(alias = "fill")]
    Resume,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BanCommand {
    /// List clients and accounts with recent failed logins, and whether they are blocked
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Unblock an IP address, an account or an administrator
    Lift {
        /// IP address, address of an account, or name of an administrator
        who: String,
        /// WHO is the name of an administrator, even if it looks like an address
        #[arg(long)]
        administrator: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum SessionCommand {
    /// End the open sessions of an account, on all nodes; it can log in again
    End {
        /// Address of the account
        address: String,
    },
    /// List accounts with open sessions on this node: address, service, number of sessions
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum CertificateCommand {
    /// List the certificates in use: names, expiry, days left, and the state of orders
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Order a certificate now, without waiting for its renewal or for the next retry
    Renew {
        /// A name from the list, such as mail.clinic.example
        name: String,
    },
    /// Reload configuration and certificates, as SIGHUP does, and print what changed
    #[command(hide = true)]
    Reload,
}

/// A shell with completions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Shell {
    /// GNU Bash.
    Bash,
    /// The Z shell.
    Zsh,
    /// The friendly interactive shell.
    Fish,
}
