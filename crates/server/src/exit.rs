//! Exit codes, after sysexits; [`HELP`] documents them for users.

use std::process::ExitCode;

use cassmail_sendmail::SendmailError;

/// The end of `--help`.
pub const HELP: &str = "\
Exit codes:
   0  success
   1  refused or only partly done; the message says why
   2  wrong command line
  69  the server or the store cannot be reached or opened, or a port is in use
  70  internal error
  77  permission denied
  78  wrong configuration";

/// The error of a command, with its exit code.
#[derive(Debug)]
pub struct Failure {
    code: u8,
    error: anyhow::Error,
}

/// The request was refused, or has failed.
const FAILED: u8 = 1;
/// The command line is wrong (clap exits with this code itself).
pub(crate) const USAGE: u8 = 2;
/// The store or the server cannot be reached or opened.
const UNAVAILABLE: u8 = 69;
/// The server ended because of an internal error, such as a failed sync.
const SOFTWARE: u8 = 70;
/// The user lacks a permission.
const NO_PERMISSION: u8 = 77;
/// The configuration is wrong.
const CONFIGURATION: u8 = 78;

/// The result of a command.
pub type Outcome<T = ()> = Result<T, Failure>;

impl From<SendmailError> for Failure {
    fn from(error: SendmailError) -> Self {
        Self {
            code: error.exit_code(),
            error: error.into(),
        }
    }
}

impl Failure {
    /// Refused or failed: 1.
    pub fn failed(error: impl Into<anyhow::Error>) -> Self {
        Self {
            code: FAILED,
            error: error.into(),
        }
    }

    /// The command line is wrong in a way that clap cannot see: 2.
    pub fn usage(text: impl Into<String>) -> Self {
        Self {
            code: USAGE,
            error: anyhow::Error::msg(text.into()),
        }
    }

    /// The store or the server cannot be reached or opened: 69.
    pub fn unavailable(error: impl Into<anyhow::Error>) -> Self {
        Self {
            code: UNAVAILABLE,
            error: error.into(),
        }
    }

    /// An internal error: 70.
    pub fn software(error: impl Into<anyhow::Error>) -> Self {
        Self {
            code: SOFTWARE,
            error: error.into(),
        }
    }

    /// Not allowed: 77.
    pub fn no_permission(text: impl Into<String>) -> Self {
        Self {
            code: NO_PERMISSION,
            error: anyhow::Error::msg(text.into()),
        }
    }

    /// The configuration is wrong: 78.
    pub fn configuration(error: impl Into<anyhow::Error>) -> Self {
        Self {
            code: CONFIGURATION,
            error: error.into(),
        }
    }

    /// A failure of another process of this program, with its exit code.
    pub fn with_code(code: u8, error: impl Into<anyhow::Error>) -> Self {
        Self {
            code,
            error: error.into(),
        }
    }

    /// Prefixes the error with its subject, which ends with a colon.
    #[must_use]
    pub fn about(self, what: &str) -> Self {
        Self {
            code: self.code,
            error: anyhow::anyhow!("{what} {:#}", self.error),
        }
    }

    /// The underlying error, if it has this type.
    pub fn cause<E>(&self) -> Option<&E>
    where
        E: std::error::Error + Send + Sync + 'static,
    {
        self.error.downcast_ref()
    }

    /// The text for the terminal, with all causes. Each problem of a configuration has its own
    /// line.
    pub fn line(&self) -> String {
        format!("error: {:#}", self.error).replace('\n', "\nerror: ")
    }

    /// The error with all causes on a single line, for a log or for another message.
    pub fn reason(&self) -> String {
        format!("{:#}", self.error).replace('\n', "; ")
    }

    /// The exit code as a number.
    pub fn number(&self) -> u8 {
        self.code
    }

    /// The exit code for `main`.
    pub fn code(&self) -> ExitCode {
        ExitCode::from(self.code)
    }
}
