//! Reads passwords from a terminal or from standard input, never from the command line, where all
//! users of the machine could see them.

use std::io::{BufRead as _, IsTerminal as _};

use cassmail_admin::Client;
use cassmail_admin::api::administrators::SHOW_SELF;
use cassmail_mail::Secret;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_service::administration::accounts::{
    ADVISED_PASSWORD_LENGTH, is_short_password, long_password_warning,
};
use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use super::api::call;

/// Where a password comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PasswordSource {
    /// The first line of standard input.
    StandardInput,
    /// Asked twice on the terminal.
    Terminal,
}

impl PasswordSource {
    /// The source that `--password-stdin` selects.
    pub(crate) fn of(password_stdin: bool) -> Self {
        if password_stdin {
            Self::StandardInput
        } else {
            Self::Terminal
        }
    }

    /// Fails if the password has to be typed and there is no terminal.
    pub(crate) fn check(self) -> Outcome {
        if self == Self::StandardInput || std::io::stdin().is_terminal() {
            return Ok(());
        }
        Err(Failure::usage(
            "cannot ask for a password: standard input is not a terminal; use --password-stdin",
        ))
    }

    /// Reads a password that exists already, so it is asked for only once.
    pub(crate) fn ask(self, prompt: &str) -> Outcome<Secret> {
        self.check()?;
        match self {
            Self::StandardInput => read_line(),
            Self::Terminal => ask(prompt),
        }
    }

    /// Reads a new password. On a terminal it has to be typed twice.
    pub(crate) fn read(self) -> Outcome<Secret> {
        match self {
            Self::StandardInput => read_line(),
            Self::Terminal => ask_twice(),
        }
    }
}

/// Warns if the new password of an account is too long for some clients, or short.
pub(super) async fn warn_of_length(client: &Client, password: &Secret) {
    if let Some(warning) = long_password_warning(password.expose()) {
        print::remark(warning);
    }
    warn_of_short(client, is_short_password(password.expose()).into()).await;
}

/// Warns of this number of short passwords that accounts have just got, unless a minimum is set.
pub(super) async fn warn_of_short(client: &Client, count: u64) {
    if count == 0 {
        return;
    }
    let own = call(client, &SHOW_SELF, [], &()).await;
    if own.is_ok_and(|own| own.min_password_length.is_none()) {
        print::remark(format!(
            "warning: {} fewer than {ADVISED_PASSWORD_LENGTH} characters and can be guessed; to \
             refuse such passwords, set login.min_password_length",
            print::count(count, "password has", "passwords have")
        ));
    }
}

fn ask_twice() -> Outcome<Secret> {
    let first = ask("password: ")?;
    let second = ask("repeat password: ")?;
    if first == second {
        Ok(first)
    } else {
        Err(Failure::failed(anyhow::anyhow!(
            "passwords do not match; nothing was changed"
        )))
    }
}

fn ask(prompt: &str) -> Outcome<Secret> {
    // First, so that nothing shows of a password that is pasted at once.
    let _hidden = HiddenInput::begin()?;
    print::remark(prompt);
    read_line()
}

fn read_line() -> Outcome<Secret> {
    /// Far more than any password or hash may have, so what is cut is refused later.
    const MAX_LINE_SIZE: u64 = 16 * 1024;
    let mut line = String::new();
    let read = std::io::Read::take(std::io::stdin().lock(), MAX_LINE_SIZE).read_line(&mut line);
    read.map_err(|error| {
        Failure::failed(anyhow::Error::new(error).context("failed to read a password"))
    })?;
    let end = line.trim_end_matches(['\r', '\n']).len();
    line.truncate(end);
    Ok(Secret::new(line))
}

/// Keeps the terminal from showing what is typed, until it is dropped.
struct HiddenInput(Termios);

impl HiddenInput {
    fn begin() -> Outcome<Self> {
        let failed = |error: rustix::io::Errno| {
            Failure::failed(
                anyhow::Error::new(error).context("failed to turn off the echo of the terminal"),
            )
        };
        let before = tcgetattr(std::io::stdin()).map_err(failed)?;
        let mut silent = before.clone();
        silent.local_modes.remove(LocalModes::ECHO);
        tcsetattr(std::io::stdin(), OptionalActions::Now, &silent).map_err(failed)?;
        Ok(Self(before))
    }
}

impl Drop for HiddenInput {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, &self.0);
    }
}
