//! `completions` and `man`: generated from the definitions of the command line.

use std::io::Write as _;
use std::path::Path;

use anyhow::Context as _;
use cassmail_server::exit::{Failure, Outcome};
use clap::{Command, CommandFactory as _};
use clap_complete::Shell as Kind;

use crate::cli::{Cli, Shell};

/// Prints the completion script of a shell.
pub(crate) fn completions(shell: Shell) {
    let kind = match shell {
        Shell::Bash => Kind::Bash,
        Shell::Zsh => Kind::Zsh,
        Shell::Fish => Kind::Fish,
    };
    let mut script = Vec::new();
    clap_complete::generate(kind, &mut Cli::command(), "cassmail", &mut script);
    write(&script);
}

/// Prints the manual page of a command, in the form that man reads.
pub(crate) fn manual(words: &[String]) -> Outcome {
    let mut page = Vec::new();
    let rendered = clap_mangen::Man::new(find_command(words)?).render(&mut page);
    rendered.map_err(|error| Failure::software(anyhow::Error::new(error)))?;
    write(&page);
    Ok(())
}

/// Writes the manual pages of all commands to a folder, for packages.
pub(crate) fn manuals(folder: &Path) -> Outcome {
    let written = clap_mangen::generate_to(Cli::command(), folder);
    let failed = || format!("failed to write to {}", folder.display());
    written.with_context(failed).map_err(Failure::failed)
}

fn find_command(words: &[String]) -> Outcome<Command> {
    let mut command = Cli::command();
    // Gives subcommands the names that their pages have.
    command.build();
    for word in words {
        let found = command.find_subcommand(word).cloned();
        let unknown = || Failure::usage(format!("unknown command: {}", words.join(" ")));
        command = found.ok_or_else(unknown)?;
    }
    Ok(command)
}

fn write(text: &[u8]) {
    // Not an error: the reader may close the pipe when it has read enough.
    let _ = std::io::stdout().write_all(text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_definition_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn manual_pages_are_found_by_the_words_of_their_command() {
        let words = ["account", "app-password", "add"].map(str::to_owned);
        let page = find_command(&words).unwrap();
        let name = page.get_display_name();
        assert_eq!(name, Some("cassmail-account-app-password-add"));
        assert!(find_command(&["fly".to_owned()]).is_err());
    }

    #[test]
    fn a_package_gets_a_manual_page_for_each_command() {
        let folder = tempfile::tempdir().unwrap();
        manuals(folder.path()).unwrap();
        for name in [
            "cassmail",
            "cassmail-setup",
            "cassmail-account-app-password-add",
        ] {
            assert!(folder.path().join(format!("{name}.1")).is_file(), "{name}");
        }
    }
}
