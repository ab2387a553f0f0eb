//! Parses the commands that the user types into the running demo.

use anyhow::{Context as _, Result, bail};

use crate::cassandra::Shape;

/// Slow enough to notice with one message.
const DEFAULT_SHAPE: Shape = Shape::new(200, 20);

const SLOW_EXPECTED: &str = "slow takes a round trip in ms and Mbit/s, such as: slow 30 20";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Command {
    Cut,
    Slow(Shape),
    Kill(Target),
    Heal,
    Status,
    Help,
    Quit,
}

/// What `kill` ends. All numbers begin at 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// All processes of a data center.
    Center(usize),
    /// The cassmail node of a data center.
    Cassmail(usize),
    /// One Cassandra node.
    Cassandra(usize),
}

impl Command {
    /// Parses a line; none if it is empty.
    pub(super) fn parse(line: &str) -> Result<Option<Self>> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = |word: &str| word.parse().ok().context(SLOW_EXPECTED);
        Ok(Some(match words[..] {
            [] => return Ok(None),
            ["cut"] => Self::Cut,
            ["kill", name] => Self::Kill(Target::parse(name).context(Target::EXPECTED)?),
            ["kill", ..] => bail!(Target::EXPECTED),
            ["slow"] => Self::Slow(DEFAULT_SHAPE),
            ["slow", delay] => Self::Slow(Shape::new(number(delay)?, 0)),
            ["slow", delay, rate] => Self::Slow(Shape::new(number(delay)?, number(rate)?)),
            ["slow", ..] => bail!(SLOW_EXPECTED),
            ["heal"] => Self::Heal,
            ["status"] => Self::Status,
            ["help"] => Self::Help,
            ["quit" | "exit"] => Self::Quit,
            ["curl" | "printf", ..] => bail!("type this line in another terminal"),
            _ => bail!("unknown command; there are cut, slow, kill, heal, status, help and quit"),
        }))
    }
}

impl Target {
    const EXPECTED: &str = "kill needs one name, such as dc2, cassmail1 or cassandra2";

    fn parse(name: &str) -> Option<Self> {
        let (kind, number) = name.split_at(name.find(|letter: char| letter.is_ascii_digit())?);
        let number = number.parse().ok()?;
        match kind {
            "dc" => Some(Self::Center(number)),
            "cassmail" => Some(Self::Cassmail(number)),
            "cassandra" => Some(Self::Cassandra(number)),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kill_takes_a_data_center_or_one_process() {
        for (line, target) in [
            ("kill dc2\n", Target::Center(2)),
            (" kill  cassmail1\r\n", Target::Cassmail(1)),
            ("kill cassandra5", Target::Cassandra(5)),
        ] {
            assert_eq!(Command::parse(line).unwrap(), Some(Command::Kill(target)));
        }
    }

    #[test]
    fn an_empty_line_is_no_command_and_no_error() {
        assert_eq!(Command::parse(" \n").unwrap(), None);
    }

    #[test]
    fn a_wrong_line_gets_advice() {
        for (line, advice) in [
            ("kill", "such as dc2"),
            ("kill 2", "such as dc2"),
            ("kill dc", "such as dc2"),
            ("kill dc1 dc2", "such as dc2"),
            ("slow 30ms", "slow 30 20"),
            ("cut dc2", "there are cut"),
            ("curl pop3://127.0.25.102:2110", "another terminal"),
        ] {
            let error = Command::parse(line).unwrap_err().to_string();
            assert!(error.contains(advice), "{line}: {error}");
        }
    }
}
