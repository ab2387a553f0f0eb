//! The arguments of `sendmail` and `relay`, the commands for senders who do not log in.

use std::ffi::OsString;

use clap::{Args, Subcommand};

/// Only for help and manual: `cassmail_sendmail::Invocation` reads the arguments.
#[derive(Debug, Args)]
pub(crate) struct SendmailArgs {
    /// Recipients, and options of sendmail
    ///
    /// `-t` also sends to the addresses in To, Cc and Bcc; Bcc is always removed
    ///
    /// `-i` and `-oi` do not end the message at a line with a single dot
    ///
    /// `-f ADDRESS` and `-r ADDRESS` name the sender, which has to be one of the user's account
    ///
    /// `-F NAME` is the full name in a missing From
    ///
    /// `-bs` speaks SMTP on standard input and output
    ///
    /// `-bp` lists the mail that waits, as mailq does
    ///
    /// `-C FILE` names the configuration that has drop_dir
    ///
    /// `-bi` (newaliases), `-q`, and `-A -B -e -G -h -L -m -N -n -O -o -R -U -V -v` have no effect
    #[arg(
        trailing_var_arg = true,
        allow_hyphen_values = true,
        value_name = "ARGUMENT"
    )]
    pub(crate) arguments: Vec<OsString>,
}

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
