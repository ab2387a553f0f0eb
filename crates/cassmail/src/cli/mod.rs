//! The arguments of the command line; the commands themselves are in `commands/`.
//!
//! Read first: [`Command`], which lists all commands. The doc comments of the clap types are the
//! texts of `--help`, the manual pages and `docs/reference/commands.md`. The global options
//! `--config` and `--data` are [`Target`].

mod administration;
mod directory;
mod encryption;
mod fingerprint;
mod hints;
mod inbound;
mod ldap;
mod local_mail;
mod moving;
#[cfg(test)]
mod old_names;
mod queue;
#[cfg(test)]
mod reference;
mod search;
mod server;
mod status;
mod store_name;
mod trash;

use std::num::NonZeroU32;
use std::path::PathBuf;

use cassmail_server::ServeArgs;
use cassmail_server::exit::HELP;
use cassmail_server::settings::Target;
use clap::{Args, Parser, Subcommand, ValueEnum};

pub(crate) use administration::{
    AdminCommand, AuditArgs, RightsArgs, SecondFactorCommand, TokenCommand,
};
pub(crate) use directory::{
    AccountCommand, AccountQuotaCommand, AliasCommand, AppPasswordCommand, CapsArgs, DomainCommand,
    DomainQuotaCommand, ForwardArgs, LoginService, QuotaArgs, RetentionArgs, SendingLimitsArgs,
};
pub(crate) use encryption::EncryptionCommand;
pub(crate) use fingerprint::Fingerprint;
pub(crate) use hints::parse;
pub(crate) use inbound::{EntryArgs, InboundCommand, VacationArgs};
pub(crate) use ldap::LdapCommand;
pub(crate) use local_mail::{RelayClientArgs, RelayCommand, SendmailArgs};
pub(crate) use moving::{
    CompareArgs, ExportArgs, ImportArgs, MailboxSelection, OldServer, OldServerArgs, RestoreArgs,
    ReusedIds, Vanished,
};
pub(crate) use queue::{QueueArgs, QueueCommand, QueueFilterArgs, QueueSelection};
pub(crate) use search::{AccountFilterArgs, AccountOrder, BulkCommand, SearchArgs};
pub(crate) use server::{BanCommand, CertificateCommand, NodeCommand, SessionCommand, Shell};
pub(crate) use status::{JsonArgs, StatusArgs, TrafficArgs, TrafficPeriod};
pub(crate) use store_name::StoreName;
pub(crate) use trash::TrashCommand;

/// The hidden command that runs `commands/owner_process.rs`. Completion scripts list it, so its
/// name begins like that of no other command.
pub(crate) const OWNER_PROCESS_COMMAND: &str = "internal-store-owner";

/// Mail server: receives and sends by SMTP, stores, and serves mail by IMAP and POP3.
#[derive(Debug, Parser)]
#[command(name = "cassmail", version, after_help = HELP)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) target: Target,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Set up a new server: configuration, first domain and account, service
    ///
    /// Run it as root, after the installation of the package. It asks for what no option says, and
    /// asks nothing if standard input is not a terminal. It never changes an existing
    /// configuration.
    Setup(SetupArgs),
    /// Run the server
    Serve(ServeArgs),
    /// Show, check and reload the configuration
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Add, list, disable and remove domains; set their limits
    #[command(subcommand)]
    Domain(DomainCommand),
    /// Create and manage accounts, their passwords and quotas
    #[command(subcommand)]
    Account(AccountCommand),
    /// Create, change, list and remove aliases
    #[command(subcommand)]
    Alias(AliasCommand),
    /// Try LDAP or Active Directory, and create accounts for its users
    #[command(subcommand)]
    Ldap(LdapCommand),
    /// Find accounts, aliases and domains by a part of their names
    Search(SearchArgs),
    /// List, show and remove messages of a mailbox
    #[command(subcommand)]
    Mailbox(MailboxCommand),
    /// Keep mail for some days after its owner has removed it, and give it back
    #[command(subcommand)]
    Trash(TrashCommand),
    /// Manage administrators of the HTTP API and the web pages
    #[command(subcommand)]
    Admin(AdminCommand),
    /// Create, list and revoke API tokens
    #[command(subcommand)]
    Token(TokenCommand),
    /// Show the audit log, the newest change first
    Audit(AuditArgs),
    /// Check what sending mail to other servers needs
    #[command(subcommand)]
    Outbound(OutboundCommand),
    /// Send the message on standard input, as cron and PHP do with /usr/sbin/sendmail
    ///
    /// Every user of the machine can, also while the server is down. They send as USER@hostname, or
    /// as the account of their relay. Mail for root and other local names goes to the postmaster.
    ///
    /// Exit codes: 0 the message is on the disk, 64 wrong command line, 65 wrong message, 69
    /// switched off, 75 try again later, 78 no usable drop folder.
    Sendmail(SendmailArgs),
    /// Show what becomes of mail from other servers; allow and block senders
    #[command(subcommand)]
    Inbound(InboundCommand),
    /// Let devices and local users send as an account without a login
    #[command(subcommand)]
    Relay(RelayCommand),
    /// Show whether mail flows, figures about the server, and what needs attention
    Status(StatusArgs),
    /// Show how much mail all nodes have received, rejected, sent, and served by IMAP and POP3
    Traffic(TrafficArgs),
    /// List background jobs: name, last run, outcome, result, next run
    Jobs(JsonArgs),
    /// Show the data centers with their nodes, and what a reply of 250 means now
    Cluster(JsonArgs),
    /// List nodes, and drain this one
    #[command(subcommand)]
    Node(NodeCommand),
    /// Clients blocked or delayed after failed logins
    #[command(subcommand)]
    Ban(BanCommand),
    /// List open sessions, and end those of an account
    #[command(subcommand)]
    Session(SessionCommand),
    /// List and renew certificates, and reload them with the configuration
    #[command(subcommand)]
    Certificate(CertificateCommand),
    /// Show how many messages retention would remove now; removes nothing
    Retention {
        /// Only accounts of this domain
        #[arg(long)]
        domain: Option<String>,
        /// Also accounts without messages to remove
        #[arg(long)]
        all: bool,
        /// Confirm that the clock of the server is right, although the store contradicts it
        ///
        /// After a long downtime, retention removes nothing until an administrator confirms the
        /// clock. Messages still stay for retention.shortest_days, and the downtime does not count.
        #[arg(long, conflicts_with_all = ["domain", "all"])]
        confirm_clock: bool,
    },
    /// Show the history of messages
    #[command(subcommand)]
    Message(MessageCommand),
    /// Show and change the mail that waits for other servers
    ///
    /// Without a subcommand, it prints how much waits for which servers, and why.
    Queue(QueueArgs),
    /// Check, back up and maintain the store
    #[command(subcommand)]
    Store(StoreCommand),
    /// Encrypt stored mail, and change its keys
    #[command(subcommand)]
    Encryption(EncryptionCommand),
    /// Copy all domains, accounts, aliases and messages to another store
    ///
    /// Messages keep their content, unique IDs (UIDL), sizes and order, and their message IDs if
    /// the target can keep them. Messages that exist in the target are verified and skipped: after
    /// an interruption, run the same command again. At the end, everything has been read back.
    /// Without --pass, nothing in the target is replaced: an address that belongs to another
    /// account there is reported and skipped.
    Copy(CopyArgs),
    /// Check a Cassandra store, fix errors, and delete message bodies without an owner
    Scrub(ScrubArgs),
    /// Print the completion script of a shell
    Completions {
        /// The shell
        shell: Shell,
    },
    /// Print a manual page, such as: cassmail man account add | man -l -
    Man {
        /// Command to describe [default: cassmail itself]
        words: Vec<String>,
        /// Write the pages of all commands to this folder instead
        #[arg(long, value_name = "DIR", conflicts_with = "words")]
        all: Option<PathBuf>,
    },
    /// Work for a command of root as the owner of the store; only cassmail starts this
    #[command(name = OWNER_PROCESS_COMMAND, hide = true)]
    OwnerProcess,
    /// Print the version
    Version,
}

impl Command {
    /// Whether the configuration or the data folder matters to it.
    pub(crate) fn uses_target(&self) -> bool {
        !matches!(
            self,
            Self::Copy(_) | Self::Completions { .. } | Self::Man { .. } | Self::Version
        )
    }
}

/// The source and the target.
#[derive(Debug, Args)]
pub(crate) struct CopyArgs {
    /// Source: embedded:DIR (a data folder that no server has open) or cassandra:FILE (a
    /// configuration with [store.cassandra])
    #[arg(long, value_name = "STORE")]
    pub(crate) from: StoreName,
    /// Target, in the same form; on Cassandra, run `store init` first
    #[arg(long, value_name = "STORE")]
    pub(crate) to: StoreName,
    /// Move an embedded store in two passes, so that mail stops only for the last one
    #[arg(long)]
    pub(crate) pass: Option<Pass>,
    /// Keys of encrypted mail for embedded:DIR; a configuration names its own
    #[arg(long, value_name = "FILE")]
    pub(crate) mail_key_file: Option<PathBuf>,
}

/// A pass of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Pass {
    /// From a backup into an empty target, while mail flows; can be repeated with a newer backup
    First,
    /// From the data folder of the stopped service: new mail, removals, changes and the queue
    Last,
}

/// The answers to the questions of `setup`.
#[derive(Debug, Args)]
pub(crate) struct SetupArgs {
    /// Mail domain, such as clinic.example
    #[arg(long)]
    pub(crate) domain: Option<String>,
    /// Name of this server [default: mail. and the domain]
    #[arg(long, value_name = "NAME")]
    pub(crate) hostname: Option<String>,
    /// First account, which also gets the mail for postmaster [default: postmaster]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) account: Option<String>,
    /// Read the password of the account from standard input instead of asking for it
    #[arg(long)]
    pub(crate) password_stdin: bool,
    /// Get certificates from Let's Encrypt and accept its terms of service; opens ports 80 and 443
    #[arg(long)]
    pub(crate) accept_acme_terms: bool,
    /// Get them from the authority with this directory instead
    #[arg(long, value_name = "URL", requires = "accept_acme_terms")]
    pub(crate) acme_directory: Option<String>,
    /// Do not start the service, and accept that other programs use its ports
    #[arg(long)]
    pub(crate) no_start: bool,
    /// Store mail on the Cassandra cluster of this node, or join the servers that do
    ///
    /// These files in /etc/cassmail are used if they exist: cassandra-password, and for TLS
    /// cassandra-ca.pem, cassandra-certificate.pem and cassandra-key.pem.
    #[arg(long, value_name = "HOST")]
    pub(crate) cassandra: Option<String>,
    /// Role with which cassmail logs in to Cassandra
    #[arg(
        long,
        value_name = "ROLE",
        default_value = "cassmail",
        requires = "cassandra"
    )]
    pub(crate) cassandra_user: String,
    /// Keyspace for the mail
    #[arg(
        long,
        value_name = "NAME",
        default_value = "cassmail",
        requires = "cassandra"
    )]
    pub(crate) keyspace: String,
}

/// How to scrub.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command line")]
pub(crate) struct ScrubArgs {
    /// Report errors without changing anything
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Also read and verify every message body
    #[arg(long)]
    pub(crate) verify: bool,
    /// First read all tables at a quorum in every data center, so that each gets what it missed
    #[arg(long)]
    pub(crate) heal: bool,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Maximum number of rows and requests per second
    #[arg(long, value_name = "N", default_value = "2000")]
    pub(crate) rate: NonZeroU32,
    /// Continue an interrupted scrub; fail if there is none
    #[arg(long, conflicts_with_all = ["restart", "dry_run"])]
    pub(crate) resume: bool,
    /// Start from the beginning, even if a scrub was interrupted
    #[arg(long)]
    pub(crate) restart: bool,
}

#[derive(Debug, Clone, Copy, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Print the default configuration, with an explanation of every setting
    Default,
    /// Check the configuration, as the server does when it starts
    ///
    /// It reads each file that the configuration names. Started as root, it does so with the
    /// permissions of the user who owns the data folder.
    Check,
    /// Print the settings in effect, and where each was set
    Show {
        /// Only settings that differ from the defaults
        #[arg(long)]
        changed: bool,
    },
    /// Let the running server read its configuration and certificates again, as SIGHUP does
    Reload,
}

#[derive(Debug, Subcommand)]
pub(crate) enum OutboundCommand {
    /// Check the DNS records of the server and its domains, or show the way to an address
    ///
    /// Fails if a record is missing or different.
    Check {
        /// Show the servers to which mail for this address is sent, and test a client certificate
        address: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum MailboxCommand {
    /// Show number and size of the messages, the quota, and the times of the oldest and newest
    Show {
        /// Address of the account
        address: String,
        /// Folder, with / between its levels [default: INBOX]
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List the folders: messages, size, messages in the trash, and name
    Folders {
        /// Address of the account
        address: String,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
    },
    /// List messages: ID, size, time of arrival, and the unique ID (UIDL) if it differs
    List {
        /// Address of the account
        address: String,
        /// Folder, with / between its levels [default: INBOX]
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
        /// Maximum number
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
        /// Only messages after this one
        #[arg(long, value_name = "ID")]
        after: Option<String>,
        /// List the newest message first
        #[arg(long)]
        newest: bool,
        /// Also print these header fields, such as from,subject; the audit log has who did
        #[arg(long, value_name = "NAMES")]
        headers: Option<String>,
    },
    /// Print the header of a message
    Headers {
        /// Address of the account
        address: String,
        /// Folder, with / between its levels [default: INBOX]
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
        /// ID of the message
        id: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print a message exactly as POP3 delivers it
    Raw {
        /// Address of the account
        address: String,
        /// Folder, with / between its levels [default: INBOX]
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
        /// ID of the message
        id: String,
    },
    /// Remove messages permanently; if one does not exist, none is removed
    #[command(alias = "delete")]
    Remove {
        /// Address of the account
        address: String,
        /// Folder, with / between its levels [default: INBOX]
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
        /// IDs of the messages
        #[arg(required = true)]
        ids: Vec<String>,
    },
    /// Import mailboxes of another server with their unique IDs, so that no mail program downloads
    /// a message again
    ///
    /// Nothing is removed on the old server. Repeat the command to import what is new.
    Import(ImportArgs),
    /// Compare unique IDs and order with those of a running old server
    Compare(CompareArgs),
    /// Let the owner of an account fetch mail before its import has ended
    Open {
        /// Address of the account
        address: String,
    },
    /// Write mailboxes as files for another server, with their unique IDs
    Export(ExportArgs),
    /// Restore removed messages from a backup, as new mail
    ///
    /// The messages get new unique IDs, so that mail programs fetch them. Repeating the command
    /// restores nothing twice.
    Restore(RestoreArgs),
}

#[derive(Debug, Subcommand)]
pub(crate) enum MessageCommand {
    /// Show the history of messages, and why mail was refused
    ///
    /// WHAT is the ID of a message or a queue entry, the address of a sender, recipient or mailbox,
    /// a domain of this server, or a Message-ID header in angle brackets. Without it, all events
    /// are shown. The newest event is the last.
    Trace(TraceArgs),
}

/// The messages to trace.
#[derive(Debug, Args)]
pub(crate) struct TraceArgs {
    /// A message ID, an address, a domain, or a Message-ID header in angle brackets
    #[arg(value_name = "WHAT")]
    pub(crate) what: Option<String>,
    /// Only events since TIME: a date (2026-11-27), a time (2026-11-27T08:00:00Z) or an age (2h,
    /// 3d)
    #[arg(long, value_name = "TIME")]
    pub(crate) from: Option<String>,
    /// Only events before TIME, in the same forms
    #[arg(long, value_name = "TIME")]
    pub(crate) until: Option<String>,
    /// Only events from this IP address or network, such as 192.0.2.7 or 192.0.2.0/24
    #[arg(long, value_name = "NETWORK")]
    pub(crate) source: Option<String>,
    /// Only events of this type, such as accepted, refused, deferred or retrieved
    #[arg(long, value_name = "TYPE")]
    pub(crate) event: Option<String>,
    /// Only refusals by this rule, such as unknown-recipient
    #[arg(long)]
    pub(crate) rule: Option<String>,
    /// Only messages that were marked as spam or as unverified
    #[arg(long)]
    pub(crate) marked: bool,
    /// For a hosted domain: also its subdomains and aliases, and mail that claims to be from it
    #[arg(long)]
    pub(crate) wide: bool,
    /// Maximum number of events, the newest
    #[arg(long, value_name = "N", default_value = "100")]
    pub(crate) limit: NonZeroU32,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
}

/// On or off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Switch {
    On,
    Off,
}

#[derive(Debug, Subcommand)]
pub(crate) enum StoreCommand {
    /// Create the keyspace and the tables of a Cassandra store; existing ones are kept
    ///
    /// After DROP KEYSPACE, choose another name: in a keyspace of the same name, Cassandra nodes
    /// that were down would bring back rows of the old one.
    Init {
        /// Keep servers from using the keyspace until its snapshots are loaded, and
        /// "store confirm-replicas --force" has run
        #[arg(long)]
        for_restore: bool,
    },
    /// Record that all replicas of a Cassandra store have its data, after they have changed
    /// and were repaired; exits with 1 if Cassandra's history lacks that repair
    ConfirmReplicas {
        /// Do not look for the repair: after a restore, or to accept a loss. If replicas do lack
        /// data, mail for existing accounts bounces. IMAP clients read their mailboxes again
        #[arg(long)]
        force: bool,
    },
    /// Show the state of the store and of the last scrub
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Verify all data
    Check {
        /// Check the Cassandra cluster instead: nodes, replication, commit logs, clocks,
        /// guardrails, tables, repairs; exits with 1 if a check fails
        #[arg(long)]
        connect: bool,
        /// Print JSON (with --connect)
        #[arg(long, requires = "connect")]
        json: bool,
    },
    /// Show what this version would change in the schema of a Cassandra store
    Migrate {
        /// Apply the changes; older versions can still start afterwards
        #[arg(long)]
        yes: bool,
        /// Finish the upgrade when all nodes run this version; older versions can no longer start
        #[arg(long, conflicts_with = "yes")]
        finish: bool,
        /// Name a node of an older version that was killed (with --finish); can be repeated
        #[arg(long, value_name = "ID", requires = "finish")]
        dead: Vec<uuid::Uuid>,
    },
    /// Defer new mail on all nodes of a Cassandra store, as if its disks were full; reading and
    /// removing mail still work
    Defer {
        /// on: defer new mail; off: accept it again
        what: Switch,
    },
    /// Count all mailboxes that have a quota, and correct their usage figures
    Recount {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Copy the store to a new folder, also while the server runs
    Backup {
        /// New or empty folder; with --keep, the folder of all backups
        folder: PathBuf,
        /// Name the backup after its time, and remove all but the newest N in the folder
        #[arg(long, value_name = "N")]
        keep: Option<std::num::NonZeroUsize>,
    },
    /// Erase all removed mail from the disk now, instead of within seven days; the server may run
    Erase,
    /// Build a new index from the message files if the index is lost and there is no backup;
    /// removed mail may come back, passwords are lost
    Salvage {
        /// Replace the index even if it can be opened
        #[arg(long)]
        force: bool,
        /// Where the mail of all folders goes; required if the store has served IMAP
        #[arg(long, value_name = "FOLDER", value_parser = ["INBOX", "Salvaged"])]
        into: Option<String>,
    },
    /// Make IMAP clients read their mailboxes again, after the store was put back from a snapshot
    /// or a file copy; stop the servers first
    ///
    /// Such a store would give new mail the UIDs that clients know for other messages, so they
    /// would show or delete the wrong ones. This changes UIDVALIDITY; mail and flags stay. A backup
    /// of `store backup` does not need it, nor does a keyspace of `store init --for-restore`.
    ResetUids,
}
