//! The arguments of commands for domains, accounts and aliases.

use std::path::PathBuf;

use cassmail_admin::api::Size;
use clap::{ArgGroup, Args, Subcommand, ValueEnum};

use super::{OldServer, Switch};

#[derive(Debug, Subcommand)]
pub(crate) enum DomainCommand {
    /// Add a domain; for an existing one, change its postmaster
    Add {
        /// Name of the domain
        name: String,
        /// Account that gets the mail for postmaster and abuse
        #[arg(long, value_name = "ACCOUNT")]
        postmaster: Option<String>,
        /// Make it an alias of this domain: each address means the same one there
        #[arg(long, value_name = "DOMAIN", conflicts_with = "postmaster")]
        alias_of: Option<String>,
    },
    /// Give all addresses of a domain another domain; the old one becomes an alias
    ///
    /// Mailboxes, passwords and settings stay. Users can log in with either address. If the command
    /// is interrupted, repeat it.
    Rename {
        /// Name of the domain
        old: String,
        /// New name
        new: String,
        /// Do not ask for confirmation; scripts are never asked
        #[arg(long)]
        yes: bool,
    },
    /// Show a domain, and count its accounts, aliases and messages
    Show {
        /// Name of the domain
        name: String,
        /// Count now, even if the domain has over 10,000 accounts and a count of the last day;
        /// --json always counts
        #[arg(long)]
        count: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List domains
    List {
        /// Only domains that contain TEXT
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
        /// Also count the accounts, aliases and messages of each domain
        #[arg(long)]
        usage: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change the settings of a domain: retention, marks, self-service, MTA-STS, its old server
    #[command(group = ArgGroup::new("change").required(true).multiple(true)
        .args(["days", "messages", "size", "old_server", "marked", "self_service", "mta_sts"]))]
    Set {
        /// Name of the domain
        name: String,
        #[command(flatten)]
        retention: RetentionArgs,
        /// A POP3 server that knows the passwords of accounts without one here: pop3s://HOST. The
        /// first login is checked there and imports the mailbox, later ones fetch new mail; none:
        /// no longer
        #[arg(long, value_name = "URL")]
        old_server: Option<OldServer>,
        /// How marked mail looks: subject, header, junk, an account that gets it, or default
        #[arg(long, value_name = "STYLE")]
        marked: Option<String>,
        /// What its users may change themselves, on the public port; at first: on
        #[arg(long, value_name = "LEVEL")]
        self_service: Option<SelfService>,
        /// Publish a policy that asks other servers for verified TLS to its present MX hosts; at
        /// first: off
        #[arg(long, value_name = "MODE")]
        mta_sts: Option<MtaStsMode>,
    },
    /// Show and change the quota of a domain, for accounts without a quota of their own
    #[command(subcommand)]
    Quota(DomainQuotaCommand),
    /// Show the DNS records that a domain needs, and which are there
    ///
    /// Each line has the state (present, missing, different, recommended, obsolete, unknown), the
    /// type, the name, the value to publish, and what else is to be known.
    Records {
        /// Name of the domain
        name: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
        /// Print lines for a zone file
        #[arg(long, conflicts_with = "json")]
        zone: bool,
    },
    /// Show and change how much each account of a domain may send
    SendingLimits {
        /// Name of the domain
        name: String,
        #[command(flatten)]
        limits: SendingLimitsArgs,
    },
    /// Show and change how many accounts and aliases a domain may have, and their total size
    Caps(CapsArgs),
    /// Suspend a domain: rejects its mail and the logins of its accounts, keeps stored mail
    Disable {
        /// Name of the domain
        name: String,
    },
    /// Enable a disabled domain
    Enable {
        /// Name of the domain
        name: String,
    },
    /// Remove a domain
    Remove {
        /// Name of the domain
        name: String,
        /// Also remove its accounts with their mail, and its aliases
        #[arg(long)]
        with_accounts: bool,
        /// Do not ask for confirmation; scripts are never asked
        #[arg(long, requires = "with_accounts")]
        yes: bool,
    },
}

/// What the users of a domain may change themselves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum SelfService {
    /// Nothing.
    Off,
    /// Password, app passwords, vacation reply and senders.
    On,
    /// Also where their mail is forwarded.
    WithForwarding,
}

impl From<SelfService> for cassmail_store::directory::SelfService {
    fn from(level: SelfService) -> Self {
        match level {
            SelfService::Off => Self::Off,
            SelfService::On => Self::On,
            SelfService::WithForwarding => Self::WithForwarding,
        }
    }
}

/// What the MTA-STS policy of a domain asks of other servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum MtaStsMode {
    /// Nothing; a policy is withdrawn within a week.
    Off,
    /// To check the certificate, but to deliver anyway.
    Testing,
    /// To deliver only with a valid certificate.
    Enforce,
}

impl From<MtaStsMode> for cassmail_store::directory::OwnStsMode {
    fn from(mode: MtaStsMode) -> Self {
        match mode {
            MtaStsMode::Off => Self::Off,
            MtaStsMode::Testing => Self::Testing,
            MtaStsMode::Enforce => Self::Enforce,
        }
    }
}

/// Limits of retention.
#[derive(Debug, Args)]
pub(crate) struct RetentionArgs {
    /// Remove messages older than DAYS; none: no limit; default: inherit from domain or
    /// configuration
    #[arg(long = "keep-days", value_name = "DAYS")]
    pub(crate) days: Option<String>,
    /// Keep only the newest N messages; none or default as above
    #[arg(long = "keep-messages", value_name = "N")]
    pub(crate) messages: Option<String>,
    /// Keep only the newest messages up to SIZE, such as 2GiB; none or default as above
    #[arg(long = "keep-size", value_name = "SIZE")]
    pub(crate) size: Option<String>,
    /// Do not ask for confirmation; scripts are never asked
    #[arg(long)]
    pub(crate) yes: bool,
}

impl RetentionArgs {
    /// Whether nothing is to be changed.
    pub(crate) fn is_empty(&self) -> bool {
        self.days.is_none() && self.messages.is_none() && self.size.is_none()
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Create an account
    Add {
        /// Address of the account
        address: String,
        /// Read the password from standard input instead of asking for it
        #[arg(long)]
        password_stdin: bool,
        /// Use the password of the LDAP user with this address
        #[arg(long, conflicts_with = "password_stdin")]
        ldap: bool,
    },
    /// Show an account with its usage, its last login and its aliases
    Show {
        /// Address of the account
        address: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Enable, disable or remove many accounts at once, or change their quota
    #[command(subcommand)]
    Bulk(super::BulkCommand),
    /// List accounts
    List {
        /// Only addresses of this domain
        #[arg(long)]
        domain: Option<String>,
        #[command(flatten)]
        filter: super::AccountFilterArgs,
        /// Only accounts that have not logged in since their import, with the scheme of their
        /// password hash
        #[arg(long)]
        old_hashes: bool,
        /// Also count the messages of accounts without a quota
        #[arg(long)]
        usage: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change the password of an account, and end its sessions
    #[command(alias = "passwd")]
    Password {
        /// Address of the account
        address: String,
        /// Read the password from standard input instead of asking for it
        #[arg(long)]
        password_stdin: bool,
        /// Use the password in LDAP from now on
        #[arg(long, conflicts_with_all = ["password_stdin", "local"])]
        ldap: bool,
        /// Set a local password in place of that in LDAP
        #[arg(long)]
        local: bool,
    },
    /// Give an account another address; the old one becomes an alias
    ///
    /// Mailbox, passwords and settings stay. Mail programs can log in with either address.
    Rename {
        /// Address of the account
        old: String,
        /// New address: one that is not used, or an alias of this account alone
        new: String,
    },
    /// Disable an account: rejects mail and logins, keeps stored mail
    Disable {
        /// Address of the account
        address: String,
    },
    /// Enable a disabled account
    Enable {
        /// Address of the account
        address: String,
    },
    /// Change the retention and marks of an account, and switch its logins off or on
    #[command(group = ArgGroup::new("change").required(true).multiple(true)
        .args(["days", "messages", "size", "logins", "marked"]))]
    Set {
        /// Address of the account
        address: String,
        #[command(flatten)]
        retention: RetentionArgs,
        /// off: refuse logins, but keep receiving mail; on: allow them again
        #[arg(long, value_name = "SWITCH")]
        logins: Option<Switch>,
        /// How marked mail looks: subject, header, junk, an account that gets it, or default
        #[arg(long, value_name = "STYLE")]
        marked: Option<String>,
    },
    /// Show and change where an account forwards its new mail
    ///
    /// If no target would get a message, the account keeps it.
    Forward(ForwardArgs),
    /// Show, set and end the automatic reply of an absent account
    ///
    /// A new text is read from standard input. Each sender gets it once in seven days.
    Vacation(super::VacationArgs),
    /// Show and change how much an account may send
    SendingLimits {
        /// Address of the account
        address: String,
        #[command(flatten)]
        limits: SendingLimitsArgs,
    },
    /// Show and change the quota of an account
    #[command(subcommand)]
    Quota(AccountQuotaCommand),
    /// Remove an account with its mail
    Remove {
        /// Address of the account
        address: String,
        /// Do not ask for confirmation; scripts are never asked
        #[arg(long)]
        yes: bool,
    },
    /// App passwords: further passwords of an account, one for each device
    #[command(subcommand)]
    AppPassword(AppPasswordCommand),
    /// Show the addresses in other domains that an account may write in From; add and remove some
    ///
    /// An account may always use the addresses that deliver to it.
    Senders {
        /// Address of the account
        address: String,
        /// Address to allow
        #[arg(long, value_name = "ADDRESS")]
        add: Vec<String>,
        /// Address to allow no longer
        #[arg(long, value_name = "ADDRESS")]
        remove: Vec<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Show who gets a copy of all new mail of an account; add and remove such accounts
    ///
    /// The account itself keeps getting its mail.
    Copies {
        /// Address of the account
        address: String,
        /// Account that gets the copies
        #[arg(long, value_name = "ADDRESS")]
        to: Option<String>,
        /// Last day, such as 2027-01-10 (UTC); without it, copies do not end
        #[arg(long, value_name = "DATE", requires = "to")]
        until: Option<String>,
        /// Account that gets no more copies
        #[arg(long, value_name = "ADDRESS")]
        remove: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Create accounts from the user table of another server, with their password hashes
    ///
    /// The file is a table with addresses and passwords, an export of PostfixAdmin, a passwd file
    /// of Dovecot, or /etc/shadow. PostfixAdmin has its aliases in another table, which is imported
    /// as well.
    Import {
        /// The file; - for standard input
        file: PathBuf,
        /// Domain of names without one
        #[arg(long)]
        domain: Option<String>,
        /// Unit of quotas without one, such as MiB for iRedMail [default: bytes]
        #[arg(long, value_name = "UNIT", value_parser = unit_of_sizes)]
        quota_unit: Option<Size>,
        /// Say what the import would do with each line, and change nothing
        #[arg(long)]
        check: bool,
        /// Accept mail for these accounts, but do not let their owners fetch it before their
        /// mailboxes are imported: cassmail mailbox import
        #[arg(long)]
        await_import: bool,
    },
    /// Write accounts with their password hashes to a file, for Dovecot or another cassmail
    ///
    /// It is a passwd file. Only administrators of the whole server may do it, and the audit log
    /// has who did.
    Export {
        /// The new file, which only its owner can read; - for standard output
        file: PathBuf,
        /// Only accounts of this domain
        #[arg(long)]
        domain: Option<String>,
    },
}

fn unit_of_sizes(unit: &str) -> Result<Size, &'static str> {
    Size::of_unit(unit).ok_or("expected a unit such as B, KiB, MiB or MB")
}

#[derive(Debug, Subcommand)]
pub(crate) enum AccountQuotaCommand {
    /// Count the messages of an account, and show usage and limits
    Show {
        /// Address of the account
        address: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change the quota of an account
    Set {
        /// Address of the account
        address: String,
        #[command(flatten)]
        quota: QuotaArgs,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum DomainQuotaCommand {
    /// Show the quota that applies to accounts without a quota of their own
    Show {
        /// Name of the domain
        name: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change the quota for accounts without a quota of their own
    Set {
        /// Name of the domain
        name: String,
        #[command(flatten)]
        quota: QuotaArgs,
    },
}

/// Limits of a quota.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct QuotaArgs {
    /// Maximum size, such as 2GiB; none: no limit; default: inherit from domain or configuration
    #[arg(long, value_name = "SIZE")]
    pub(crate) size: Option<String>,
    /// Maximum number of messages; none or default as above
    #[arg(long, value_name = "N")]
    pub(crate) messages: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AppPasswordCommand {
    /// Create an app password and print it; it cannot be shown again
    Add {
        /// Address of the account
        address: String,
        /// Name of the app password, such as the device
        name: String,
        /// Service that accepts it [default: all]
        #[arg(long = "for", value_name = "SERVICE")]
        service: Option<LoginService>,
    },
    /// List app passwords: name, services, date of creation
    List {
        /// Address of the account
        address: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove an app password
    Remove {
        /// Address of the account
        address: String,
        /// Name of the app password
        name: String,
    },
}

/// A service with logins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum LoginService {
    /// To fetch mail by POP3.
    Pop3,
    /// To read mail by IMAP.
    Imap,
    /// To send mail.
    Submission,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AliasCommand {
    /// Create an alias; @DOMAIN is the catch-all of a domain
    Add {
        /// Address of the alias, or @DOMAIN
        address: String,
        /// Addresses that get its mail
        #[arg(required = true)]
        targets: Vec<String>,
        /// Who may write to it [default: anyone]
        #[arg(long, value_name = "WHO")]
        senders: Option<AliasSenders>,
    },
    /// Add and remove targets of an alias, and change who may write to it
    Change {
        /// Address of the alias
        address: String,
        /// Target to add
        #[arg(long, value_name = "ADDRESS", required_unless_present_any = ["remove", "senders"])]
        add: Vec<String>,
        /// Target to remove
        #[arg(long, value_name = "ADDRESS")]
        remove: Vec<String>,
        /// Who may write to it
        #[arg(long, value_name = "WHO")]
        senders: Option<AliasSenders>,
    },
    /// Create the aliases of another server
    ///
    /// The file is a table of Postfix, virtual(5) or aliases(5), or the table alias of
    /// PostfixAdmin.
    Import {
        /// The file; - for standard input
        file: PathBuf,
        /// Domain of names without one
        #[arg(long)]
        domain: Option<String>,
        /// Say what the import would do with each line, and change nothing
        #[arg(long)]
        check: bool,
    },
    /// List aliases
    List {
        /// Only addresses that contain TEXT; no catch-alls
        #[arg(long, value_name = "TEXT")]
        search: Option<String>,
        /// Only addresses of this domain
        #[arg(long)]
        domain: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Remove an alias
    Remove {
        /// Address of the alias, or @DOMAIN
        address: String,
    },
}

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

/// A domain, and a change of its caps.
#[derive(Debug, Args)]
pub(crate) struct CapsArgs {
    /// Name of the domain
    pub(crate) name: String,
    /// Maximum number of accounts; none: no cap
    #[arg(long, value_name = "N")]
    pub(crate) accounts: Option<String>,
    /// Maximum number of aliases; none: no cap
    #[arg(long, value_name = "N")]
    pub(crate) aliases: Option<String>,
    /// Maximum sum of the quotas of all accounts, such as 50GiB; none: no cap
    #[arg(long, value_name = "SIZE")]
    pub(crate) total_size: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub(crate) json: bool,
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

impl From<AliasSenders> for cassmail_store::directory::AliasSenders {
    fn from(senders: AliasSenders) -> Self {
        match senders {
            AliasSenders::Anyone => Self::Anyone,
            AliasSenders::LoggedIn => Self::LoggedIn,
        }
    }
}
