//! An ordinary user who may use sudo, and types the pages of the manual.

use std::time::Duration;

use cassmail_testbed::{ManualStep, ProgramResult, Wait, is_alike, manual_steps};

use crate::machine::{DebianMachine, until_listening};

/// The folder of the user, which the service cannot enter. `/home` is that of the real system.
pub(crate) const HOME: &str = "/var/tmp/ann";

/// The user ann of a machine.
pub(crate) struct User<'m>(&'m DebianMachine);

impl<'m> User<'m> {
    /// Creates the user.
    pub(crate) fn of(machine: &'m DebianMachine) -> Self {
        machine.typed(&format!(
            "useradd --user-group --home-dir {HOME} ann; install -d -m 0700 -o ann -g ann {HOME}"
        ));
        Self(machine)
    }

    /// A line for a shell of root that runs these lines as the user, with a new environment.
    pub(crate) fn line(lines: &str) -> String {
        let quoted = format!("cd {HOME}\n{lines}").replace('\'', r"'\''");
        format!("setpriv --reuid ann --regid ann --init-groups --reset-env sh -euc '{quoted}'")
    }

    /// Runs lines; standard output is what a terminal would show.
    #[track_caller]
    pub(crate) fn run(&self, lines: &str) -> ProgramResult {
        self.0.run(&Self::line(&format!("exec 2>&1\n{lines}")))
    }

    /// Runs lines that have to succeed; returns what a terminal would show.
    #[track_caller]
    pub(crate) fn typed(&self, lines: &str) -> String {
        String::from_utf8(self.run(lines).assert_success().stdout).expect("text")
    }

    /// Follows a page; returns the number of commands that printed something.
    pub(crate) fn follow_page(&self, page: &str) -> usize {
        let steps = manual_steps(page);
        steps.iter().filter(|step| self.follow(step)).count()
    }

    /// Follows a step; returns whether it printed something. Text is appended to its file, outside
    /// of the user's folder with sudo.
    pub(crate) fn follow(&self, step: &ManualStep) -> bool {
        match step {
            ManualStep::Write { file, text } => {
                let sudo = if file.starts_with('/') { "sudo " } else { "" };
                self.typed(&format!("{sudo}tee -a {file} << 'THE END'\n{text}THE END"));
                false
            }
            ManualStep::Run { command, output } => {
                self.expect(command, output);
                if command.ends_with("start cassmail") {
                    self.0.typed(&until_listening(465));
                }
                !output.is_empty()
            }
        }
    }

    /// A command has to print this, and to fail only if that has an error.
    fn expect(&self, command: &str, output: &str) {
        // The trace of a message is written after the replies, at most a second later. The queue
        // waits for other servers, and a certificate for its authority.
        let is_late = command.contains(" message trace ")
            || command.ends_with(" queue")
            || command.ends_with(" certificate list");
        let should_fail = output.lines().any(|line| line.starts_with("error: "));
        let limit = Duration::from_secs(if is_late { 60 } else { 0 });
        let result = Wait::up_to(limit).until_ok(|| {
            let ended = self.run(command);
            let is_right = is_alike(output, &ended.text()) && ended.status.success() != should_fail;
            is_right.then_some(()).ok_or((ended.status, ended.text()))
        });
        if let Err((status, printed)) = result {
            panic!("{command}\nended with {status}; printed:\n{printed}\ninstead of:\n{output}");
        }
    }
}
