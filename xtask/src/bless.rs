//! Rewrites the expected replies in the transcripts.

use anyhow::Result;
use xtask::command::{cargo, run as run_command};

/// Runs the transcripts in the mode that rewrites their `S:` lines.
pub(crate) fn run() -> Result<()> {
    for package in ["cassmail-smtp", "cassmail-pop3", "cassmail-imap"] {
        let mut command = cargo(&["test", "--package", package, "transcripts"]);
        command.env("CASSMAIL_BLESS", "1");
        run_command(command)?;
    }
    Ok(())
}
