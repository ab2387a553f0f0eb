//! The arguments of commands about administrators, API tokens and the audit log.

use clap::{Args, Subcommand};

#[derive(Debug, Subcommand)]
pub(crate) enum AdminCommand {
    /// Create an administrator for the HTTP API and the web pages
    Add {
        /// Name, such as alice or alice@example.org
        name: String,
        #[command(flatten)]
        rights: RightsArgs,
        /// Read the password from standard input instead of asking for it
        #[arg(long)]
        password_stdin: bool,
    },
    /// List administrators: name, domains, permissions
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change the permissions of an administrator; what is not named stays
    Set {
        /// Name of the administrator
        name: String,
        #[command(flatten)]
        change: RightsChangeArgs,
    },
    /// Change the password of an administrator
    Password {
        /// Name of the administrator
        name: String,
        /// Read the password from standard input instead of asking for it
        #[arg(long)]
        password_stdin: bool,
    },
    /// Remove an administrator and all API tokens that they created
    Remove {
        /// Name of the administrator
        name: String,
    },
    /// List all permissions (scopes) and what each allows
    Scopes,
    /// List all roles and extra permissions, and what each allows
    Roles,
    /// Manage the second factor of administrators
    #[command(subcommand)]
    SecondFactor(SecondFactorCommand),
}

#[derive(Debug, Subcommand)]
pub(crate) enum SecondFactorCommand {
    /// Remove the second factor of an administrator, such as after the loss of a phone
    Remove {
        /// Name of the administrator
        name: String,
    },
}

/// The permissions of an administrator or a token.
#[derive(Debug, Args)]
pub(crate) struct RightsArgs {
    /// Only for this domain; can be repeated [default: everything]
    #[arg(long = "domain", value_name = "DOMAIN")]
    pub(crate) domains: Vec<String>,
    /// Only this permission, such as accounts:read; can be repeated [default: all that you have]
    #[arg(long = "scope", value_name = "SCOPE")]
    pub(crate) scopes: Vec<String>,
    /// Role: full, domain-admin, help-desk or read-only
    #[arg(long, value_name = "ROLE", conflicts_with = "scopes")]
    pub(crate) role: Option<String>,
    /// Add an extra permission: mail, forwards or senders; can be repeated
    #[arg(long = "extra", value_name = "EXTRA")]
    pub(crate) extras: Vec<String>,
}

/// A change of the permissions of an administrator.
#[derive(Debug, Args)]
pub(crate) struct RightsChangeArgs {
    /// Replace the domains with this one; can be repeated
    #[arg(long = "domain", value_name = "DOMAIN")]
    pub(crate) domains: Vec<String>,
    /// Give access to all present and future domains, and to the server itself
    #[arg(long, conflicts_with = "domains")]
    pub(crate) all_domains: bool,
    /// Replace the permissions with this one, such as accounts:read; can be repeated
    #[arg(long = "scope", value_name = "SCOPE")]
    pub(crate) scopes: Vec<String>,
    /// Give all permissions
    #[arg(long, conflicts_with = "scopes")]
    pub(crate) all_scopes: bool,
    /// Role: full, domain-admin, help-desk or read-only
    #[arg(long, value_name = "ROLE", conflicts_with_all = ["scopes", "all_scopes"])]
    pub(crate) role: Option<String>,
    /// Replace the extra permissions with this one: mail, forwards or senders; can be repeated
    #[arg(long = "extra", value_name = "EXTRA")]
    pub(crate) extras: Vec<String>,
    /// Remove all extra permissions
    #[arg(long, conflicts_with = "extras")]
    pub(crate) no_extras: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create an API token and print it; it cannot be shown again
    Add {
        /// Label, such as the program that uses the token
        label: String,
        #[command(flatten)]
        rights: RightsArgs,
        /// Days until the token expires
        #[arg(long, value_name = "DAYS", default_value_t = 365)]
        days: u32,
        /// Print JSON, with ID and expiry
        #[arg(long)]
        json: bool,
    },
    /// List API tokens: ID, expiry, owner, label, domains, permissions
    List {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Revoke a token
    Revoke {
        /// ID of the token
        id: String,
        /// Do not ask about the tokens that this token has created; they stay valid
        #[arg(long)]
        yes: bool,
    },
}

/// The changes to show.
#[derive(Debug, Args)]
pub(crate) struct AuditArgs {
    /// Only changes by administrators whose name contains TEXT
    #[arg(long, value_name = "TEXT")]
    pub(crate) who: Option<String>,
    /// Only changes of objects whose path contains TEXT, such as bob@example.org
    #[arg(long, value_name = "TEXT")]
    pub(crate) resource: Option<String>,
    /// Only changes in this domain
    #[arg(long, value_name = "DOMAIN")]
    pub(crate) domain: Option<String>,
    /// Only changes since TIME: a date (2026-11-27), a time (2026-11-27T08:00:00Z) or an age (2h,
    /// 3d)
    #[arg(long, value_name = "TIME", alias = "since")]
    pub(crate) from: Option<String>,
    /// Only changes before TIME, in the same forms
    #[arg(long, value_name = "TIME")]
    pub(crate) until: Option<String>,
    /// Maximum number of changes, the newest first
    #[arg(long, value_name = "N", default_value_t = 100)]
    pub(crate) limit: usize,
    /// Print each change as a sentence
    #[arg(long, conflicts_with = "json")]
    pub(crate) sentences: bool,
    /// Print JSON, with the values before and after
    #[arg(long)]
    pub(crate) json: bool,
}
