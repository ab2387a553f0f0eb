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
        /// After a move to another directory: let the accounts accept the new entries of their
        /// addresses; app passwords stay valid
        #[arg(long)]
        new_directory: bool,
        /// Let the owners of new accounts fetch mail only after their mailboxes were imported
        #[arg(long)]
        await_import: bool,
        /// Change nothing, and report what the import would do
        #[arg(long)]
        check: bool,
    },
}
