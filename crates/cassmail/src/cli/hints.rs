//! Parses the command line, with hints for the words that people know from other mail servers.

use clap::Parser as _;
use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::Cli;

/// Parses the arguments of this process; exits after an error or the help.
pub(crate) fn parse() -> Cli {
    Cli::try_parse().unwrap_or_else(|error| with_hint(error).exit())
}

/// Replaces the commands with a similar spelling by the one with the same meaning.
fn with_hint(mut error: clap::Error) -> clap::Error {
    let word = error
        .get(ContextKind::InvalidSubcommand)
        .map(ToString::to_string);
    let usage = error.get(ContextKind::Usage).map(ToString::to_string);
    let hint = word.and_then(|word| hint(&word, &usage.unwrap_or_default()));
    if let (ErrorKind::InvalidSubcommand, Some(hint)) = (error.kind(), hint) {
        error.remove(ContextKind::SuggestedSubcommand);
        let hints = vec![StyledStr::from(hint)];
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(hints));
    }
    error
}

/// The hint for an unknown word. `usage` is the usage line of the command before it.
fn hint(word: &str, usage: &str) -> Option<&'static str> {
    let parent = usage
        .split_whitespace()
        .nth(2)
        .filter(|word| !word.starts_with(['[', '<']));
    Some(match (parent, word) {
        (None, "mailq" | "postqueue") => "to list the mail that waits: cassmail queue list",
        (None | Some("queue"), "flush") => "to send all mail now: cassmail queue retry --all",
        (None, "user" | "users") => "users are accounts; see: cassmail account --help",
        (None, "reload") => "to reload the configuration: cassmail config reload",
        (Some("queue"), "delete" | "del" | "rm" | "remove") => {
            "to give up an entry: cassmail queue cancel ID"
        }
        (Some("token"), "delete" | "del" | "rm" | "remove") => {
            "to end a token: cassmail token revoke ID"
        }
        (
            None | Some("account" | "alias" | "domain" | "admin" | "relay"),
            "delete" | "del" | "rm",
        ) => "the verb is remove, as in: cassmail account remove ADDRESS",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_of_other_servers_get_the_command_with_their_meaning() {
        for (line, expected) in [
            ("cassmail mailq", "cassmail queue list"),
            ("cassmail queue flush", "cassmail queue retry --all"),
            ("cassmail queue delete", "cassmail queue cancel"),
            ("cassmail user add", "cassmail account --help"),
            ("cassmail delete", "the verb is remove"),
        ] {
            let error = Cli::try_parse_from(line.split(' ')).unwrap_err();
            let text = with_hint(error).to_string();
            assert!(
                text.contains(expected) && !text.contains("similar"),
                "{text}"
            );
        }
    }
}
