//! The arguments of `cassmail ldap`.

use clap::Subcommand;

/// Commands for passwords in LDAP.
#[derive(Debug, Subcommand)]
pub(crate) enum LdapCommand {
    /// Search each server for a user, as a login would
    Check {
        /// Address of the user
        address: String,
        /// Also try the password from standard input
        #[arg(long)]
        password_stdin: bool,
    },
    /// Create an account for each user of a domain; nothing is removed or disabled
    Import {
        /// Name of the domain
        domain: String,
        /// Also replace the local passwords of users who have an account
        #[arg(long)]
        convert: bool,
        /// Change nothing, and report what the import would do
        #[arg(long)]
        check: bool,
    },
}
