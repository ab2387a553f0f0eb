//! Types the commands of the manual that need no server, and compares their output.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{ManualStep, is_alike, manual_steps, run, settings};

/// The time limit of each command.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

#[test]
fn accounts_are_managed_as_the_manual_describes() {
    assert_eq!(manual_run("manual/accounts.md"), 18);
}

/// The text of a file from a page of the manual.
pub(crate) fn file(page: &str, name: &str) -> String {
    let texts = manual_steps(page)
        .into_iter()
        .filter_map(|step| match step {
            ManualStep::Write { file, text } if file == name => Some(text),
            _ => None,
        });
    let texts: Vec<String> = texts.collect();
    assert_eq!(texts.len(), 1, "{name} stands once in {page}");
    texts.concat()
}

/// Returns the number of commands that printed something.
fn manual_run(page: &str) -> usize {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut printed = 0;
    for step in manual_steps(page) {
        match step {
            ManualStep::Write { file, text } => {
                std::fs::write(folder.path().join(file), text).expect("free disk space");
            }
            ManualStep::Run { command, output } => {
                printed += usize::from(!output.is_empty());
                run_typed(folder.path(), &command, &output);
            }
        }
    }
    printed
}

fn run_typed(folder: &Path, command: &str, output: &str) {
    // A terminal shows both.
    let both = format!("exec 2>&1\n{command}");
    let mut shell = shell(folder);
    // The manual shows the output of a server that `setup` has configured.
    shell.env("CASSMAIL_LOGIN__ANNOUNCE_SCRAM", "false");

    let ended = run(shell.args(["-c", &both]), b"", COMMAND_TIMEOUT);
    let printed = ended.text();
    let printed = printed.replace(&folder.display().to_string(), "/var/lib/cassmail");
    let should_fail = output.lines().any(|line| line.starts_with("error: "));
    assert!(
        is_alike(output, &printed) && ended.status.success() != should_fail,
        "{command}\nended with {}; printed:\n{printed}\ninstead of:\n{output}",
        ended.status
    );
}

/// A shell in the folder that finds the binary under test, without the settings of the current
/// user.
pub(crate) fn shell(folder: &Path) -> Command {
    let binary = settings::binary();
    let binary = binary.parent().expect("a file has a folder").canonicalize();
    let binary = binary.expect("the binary is there");
    let path = std::env::join_paths([&*binary, Path::new("/usr/bin"), Path::new("/bin")]);
    let mut shell = settings::without_settings(Command::new("sh"));
    shell.current_dir(folder);
    shell.env("PATH", path.expect("no colons"));
    shell.env("HOME", folder);
    shell
}
