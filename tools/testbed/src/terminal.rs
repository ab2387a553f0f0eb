//! Runs a command in a pseudoterminal, where it may ask questions.

use std::fs::File;
use std::io::Write as _;
use std::process::{Command, ExitStatus};

use anyhow::Result;
use rustix::fs::{Mode, OFlags};
use rustix::pty::{OpenptFlags, openpt, ptsname, unlockpt};

use crate::{Cassmail, Process};

/// Runs a command to its end, in a terminal in which `answer` is already typed. Nothing reads the
/// terminal, so the command may print only a few lines to standard error.
pub fn run_in_terminal(command: &mut Command, answer: &str) -> Result<ExitStatus> {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let mut keyboard = File::from(openpt(flags)?);
    unlockpt(&keyboard)?;
    let path = ptsname(&keyboard, Vec::new())?;
    let terminal = rustix::fs::open(path, OFlags::from(flags), Mode::empty())?;
    writeln!(keyboard, "{answer}")?;

    command.stdin(terminal.try_clone()?).stderr(terminal);
    Process::spawn(command)?.finish(Cassmail::TIMEOUT)
}
