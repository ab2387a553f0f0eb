//! The arguments of `encryption`.

use clap::Subcommand;

/// The IDs are plain texts, since clap would quote a key that is typed in place of its ID.
#[derive(Debug, Subcommand)]
pub(crate) enum EncryptionCommand {
    /// List the keys: ID, state, nodes that have it, line in the key file, and messages
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Encrypt new mail with a key of store.mail_key_file
    ///
    /// Every running node must have the key. Stored mail stays as it is.
    Use {
        /// ID of the key, or "none" to store new mail in clear
        id: String,
        /// Do not ask
        #[arg(long)]
        yes: bool,
    },
    /// Let the server run without a key that it has used
    ///
    /// No mail is deleted, but the mail of a key can be read only while the key is in the file.
    /// This also works for a key that is lost.
    Retire {
        /// ID of the key
        id: String,
        /// Do not ask; scripts need it unless the key is known to have no mail
        #[arg(long)]
        yes: bool,
    },
}
