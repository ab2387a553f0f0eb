//! Errors of the `sendmail` command, with their exit codes (sysexits).

use std::io;
use std::path::PathBuf;

use crate::folder::{MAX_WAITING_BYTES, MAX_WAITING_MESSAGES};

/// Why a message was not accepted.
#[derive(Debug, thiserror::Error)]
pub enum SendmailError {
    /// The command line is wrong.
    #[error("{0}")]
    Usage(String),
    /// The message is wrong, or an address in it.
    #[error("{0}")]
    Data(String),
    /// The drop folder does not exist, or the server could not read what is put there.
    #[error(
        "the drop folder {0} is missing or has wrong permissions; as root: install -d -o cassmail \
         -g cassmail-drop -m 3733 {0}"
    )]
    Misconfigured(PathBuf),
    /// The user has the maximum of waiting mail.
    #[error(
        "a user may have at most {MAX_WAITING_MESSAGES} messages and {} MiB in the drop folder; \
         try again later, and see what waits: cassmail sendmail -bp",
        MAX_WAITING_BYTES >> 20
    )]
    Full,
    /// Reading the input or writing the file failed.
    #[error("failed to save the message in the drop folder: {0}")]
    Io(io::Error),
}

impl SendmailError {
    /// The code of sysexits.h, by which callers know whether to try again.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Usage(_) => 64,
            Self::Data(_) => 65,
            Self::Full | Self::Io(_) => 75,
            Self::Misconfigured(_) => 78,
        }
    }
}

impl From<io::Error> for SendmailError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl From<rustix::io::Errno> for SendmailError {
    fn from(error: rustix::io::Errno) -> Self {
        Self::Io(error.into())
    }
}
