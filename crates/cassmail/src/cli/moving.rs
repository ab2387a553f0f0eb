//! The arguments of commands that move mailboxes from one server to another.

use std::net::IpAddr;
use std::path::PathBuf;
use std::str::FromStr;

use cassmail_pop3::client::ServerUrl;
use clap::{ArgGroup, Args, ValueEnum};

use super::fingerprint::Fingerprint;

/// The old server of a domain.
#[derive(Debug, Clone)]
pub(crate) enum OldServer {
    Is(ServerUrl),
    None,
}

impl FromStr for OldServer {
    type Err = <ServerUrl as FromStr>::Err;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "none" => Ok(Self::None),
            text => text.parse().map(Self::Is),
        }
    }
}

/// The mailboxes that a command is about.
#[derive(Debug, Args)]
pub(crate) struct MailboxSelection {
    /// Address of the account
    #[arg(required_unless_present = "domain", conflicts_with = "domain")]
    pub(crate) address: Option<String>,
    /// All accounts of this domain
    #[arg(long, value_name = "NAME")]
    pub(crate) domain: Option<String>,
}

/// An import.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("source").required(true).args(["from", "maildir", "mbox"]))]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command")]
pub(crate) struct ImportArgs {
    #[command(flatten)]
    pub(crate) selection: MailboxSelection,
    /// The old server, while it runs: pop3s://HOST, or pop3://HOST for TLS after STLS
    #[arg(long, value_name = "URL")]
    pub(crate) from: Option<ServerUrl>,
    /// A Maildir of Dovecot, Courier or another server; in the path, %u is the address, %n its part
    /// before the @, and %d its domain
    #[arg(long, value_name = "DIR")]
    pub(crate) maildir: Option<PathBuf>,
    /// Import all folders of the Maildir, with flags, keywords, dates, subscriptions and UIDs, so
    /// that IMAP clients download nothing again. Needs imap.enabled
    #[arg(long, requires = "maildir", conflicts_with_all = ["folder", "from", "mbox"])]
    pub(crate) folders: bool,
    /// With --folders: only say what cannot be kept, and change nothing
    #[arg(long, requires = "folders", conflicts_with_all = ["is_final", "folder", "from", "mbox"])]
    pub(crate) check: bool,
    /// Import this folder of the Maildir instead of its inbox, such as .Archive
    ///
    /// Mail programs have never seen its messages by POP3, and download them as new ones.
    #[arg(
        long,
        value_name = "NAME",
        requires = "maildir",
        conflicts_with = "is_final"
    )]
    pub(crate) folder: Option<String>,
    /// A file in the format mbox, also with gzip, such a folder of Apple Mail, or - for standard
    /// input; its path can have the same variables
    #[arg(long, value_name = "FILE")]
    pub(crate) mbox: Option<PathBuf>,
    /// Also import messages that the mbox marks as deleted, trash or spam
    #[arg(long, requires = "mbox")]
    pub(crate) with_deleted: bool,
    /// For files of Dovecot: what "doveconf -h pop3_uidl_format" prints there [default: %08Xu%08Xv]
    #[arg(long, value_name = "FORMAT", conflicts_with = "from")]
    pub(crate) uidl_format: Option<String>,
    /// For files of Dovecot, instead of a format: the old server, while it runs. The format is the
    /// one that gives its unique IDs
    #[arg(long, value_name = "URL", conflicts_with_all = ["from", "uidl_format", "folder"])]
    pub(crate) like: Option<ServerUrl>,
    /// The last import: nothing more arrives at the old server. Owners can fetch their mail from
    /// now on
    #[arg(long = "final")]
    pub(crate) is_final: bool,
    /// What happens to imported messages that the old inbox does not have, while the mailbox awaits
    /// its import [default: remove those that came from there, unless they are many]
    #[arg(long, value_name = "ACTION", conflicts_with_all = ["mbox", "folder"])]
    pub(crate) vanished: Option<Vanished>,
    /// What happens to messages with the short unique ID of a removed message, if it is unknown
    /// whether they are the same [default: name them, and fail]
    #[arg(long, value_name = "ACTION")]
    pub(crate) reused_ids: Option<ReusedIds>,
    #[command(flatten)]
    pub(crate) login: OldServerArgs,
}

/// What happens to imported messages that the old inbox does not have.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum Vanished {
    /// Keep all of them
    Keep,
    /// Remove them, also those of another server or Maildir; those of an mbox or a folder stay
    Remove,
}

/// What happens to messages that may have been removed here.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum ReusedIds {
    /// They are other messages: import them with new unique IDs
    Import,
    /// They are those that were removed: leave them out from now on
    Skip,
}

/// Messages of a backup.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command")]
pub(crate) struct RestoreArgs {
    /// Address of the account
    pub(crate) address: String,
    /// The folder that "cassmail store backup" has written, or cassandra:FILE (a configuration
    /// whose keyspace has a snapshot)
    #[arg(long, value_name = "BACKUP")]
    pub(crate) from: PathBuf,
    /// IDs of the messages [default: all that the mailbox no longer has]
    #[arg(value_name = "ID")]
    pub(crate) ids: Vec<String>,
    /// Only list the messages that would be restored: ID, size, time of arrival
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Also restore messages that were restored before, and removed since then
    #[arg(long)]
    pub(crate) again: bool,
    /// Restore the mail of a removed account that had this address
    #[arg(long)]
    pub(crate) from_removed_account: bool,
    /// Also restore the messages in the trash of the backup
    #[arg(long)]
    pub(crate) with_trash: bool,
}

/// A comparison with the old server.
#[derive(Debug, Args)]
pub(crate) struct CompareArgs {
    #[command(flatten)]
    pub(crate) selection: MailboxSelection,
    /// The old server, while it runs: pop3s://HOST, or pop3://HOST for TLS after STLS
    #[arg(long = "with", value_name = "URL")]
    pub(crate) server: ServerUrl,
    #[command(flatten)]
    pub(crate) login: OldServerArgs,
}

/// How to log in to an old server.
#[derive(Debug, Args)]
pub(crate) struct OldServerArgs {
    /// A user of the old server who may open all mailboxes; the password is asked for
    #[arg(long, value_name = "USER", conflicts_with = "passwords")]
    pub(crate) master: Option<String>,
    /// A table with the addresses and passwords of the users, if there is no master user
    #[arg(long, value_name = "FILE")]
    pub(crate) passwords: Option<PathBuf>,
    /// Read the password from standard input instead of asking for it
    #[arg(long, conflicts_with = "passwords")]
    pub(crate) password_stdin: bool,
    /// The name of an account on the old server, with the variables %u, %n and %d [default: %u, its
    /// address]
    #[arg(long, value_name = "NAME")]
    pub(crate) user: Option<String>,
    /// Connect to this IP address; the name in the URL is still verified
    #[arg(long, value_name = "IP")]
    pub(crate) at: Option<IpAddr>,
    /// Accept only the certificate with this SHA-256 fingerprint, even if it has expired
    #[arg(long, value_name = "HEX")]
    pub(crate) fingerprint: Option<Fingerprint>,
    /// Mailboxes that are read at the same time [default: 4]
    #[arg(long, value_name = "N")]
    pub(crate) parallel: Option<std::num::NonZeroUsize>,
}

/// An export.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("format").required(true).args(["maildir", "mbox"]))]
pub(crate) struct ExportArgs {
    #[command(flatten)]
    pub(crate) selection: MailboxSelection,
    /// A new Maildir, from which Dovecot serves the same unique IDs; in the path, %u is the
    /// address, %n its part before the @, and %d its domain
    #[arg(long, value_name = "DIR")]
    pub(crate) maildir: Option<PathBuf>,
    /// A new file in the format mbox; its path can have the same variables
    #[arg(long, value_name = "FILE")]
    pub(crate) mbox: Option<PathBuf>,
}
