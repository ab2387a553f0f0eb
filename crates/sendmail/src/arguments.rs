//! Reads the command line of `sendmail`, as getopt(3) does.

use std::ffi::OsString;
use std::path::PathBuf;

use crate::envelope::{Envelope, GivenSender};
use crate::error::SendmailError;
use crate::input::InputEnd;

/// Options with a value that programs pass, and that have no meaning here: the body type, delivery
/// reports, error and delivery modes, hop count, log label.
const IGNORED_WITH_VALUE: &str = "ABeLNORVho";

/// Options without a value that have no meaning here.
const IGNORED: &str = "GUmnv";

/// What a call of `sendmail` does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Mode {
    /// Reads one message (`-bm`).
    #[default]
    Submit,
    /// Speaks SMTP on standard input and output (`-bs`).
    Smtp,
    /// Lists the mail that waits (`-bp`, `mailq`).
    List,
    /// Would rebuild the database of aliases (`-bi`, `newaliases`).
    NewAliases,
    /// Would process the queue (`-q`), which the server does all the time.
    RunQueue,
}

/// A call of `sendmail`.
#[derive(Debug, Default)]
pub struct Invocation {
    /// What it does.
    pub mode: Mode,
    /// The configuration file that names the drop folder (`-C`).
    pub config: Option<PathBuf>,
    /// The sender (`-f`), the full name (`-F`) and the recipients of the command line.
    pub envelope: Envelope,
    /// Whether the header names additional recipients (`-t`).
    pub reads_recipients: bool,
    /// Whether a line with a single dot ends the message; `-i` switches that off.
    pub input_end: InputEnd,
}

impl Mode {
    /// The mode of the program with this file name; none if it is no name of `sendmail`.
    pub fn of_program(name: &str) -> Option<Self> {
        match name {
            "sendmail" => Some(Self::Submit),
            "mailq" => Some(Self::List),
            "newaliases" => Some(Self::NewAliases),
            _ => None,
        }
    }
}

impl Invocation {
    /// Reads the arguments after the name of the program, which has chosen `mode`.
    pub fn parse(mode: Mode, arguments: &[OsString]) -> Result<Self, SendmailError> {
        let mut call = Self {
            mode,
            ..Self::default()
        };
        // Full names in other encodings are common; such an address is refused for its U+FFFD.
        let mut words = arguments
            .iter()
            .map(|word| word.to_string_lossy().into_owned());
        let mut recipients = Vec::new();
        while let Some(word) = words.next() {
            match word.strip_prefix('-') {
                Some("-") => recipients.extend(words.by_ref()),
                Some("-config") => call.set('C', &value_of(&word, "", &mut words)?)?,
                Some(letters) if letters.is_empty() || letters.starts_with('-') => {
                    return Err(unknown(&word));
                }
                Some(letters) => call.read_options(letters, &mut words)?,
                None => recipients.push(word),
            }
        }
        for list in recipients {
            let added = call.envelope.add_recipients(list.as_bytes());
            added.map_err(SendmailError::Usage)?;
        }
        let has_recipients = !call.envelope.recipients.is_empty();
        let problem = match call.mode {
            Mode::Submit if has_recipients || call.reads_recipients => return Ok(call),
            Mode::Submit => "no recipients; name them, or add -t to read them from the header",
            _ if has_recipients => "expected no recipients, since this mode reads no message",
            _ => return Ok(call),
        };
        Err(SendmailError::Usage(problem.to_owned()))
    }

    /// Reads the letters after one hyphen, such as `ti` or `fann@example.org`.
    fn read_options(
        &mut self,
        letters: &str,
        words: &mut impl Iterator<Item = String>,
    ) -> Result<(), SendmailError> {
        let mut letters = letters.chars();
        while let Some(letter) = letters.next() {
            match letter {
                't' => self.reads_recipients = true,
                'i' => self.input_end = InputEnd::EndOfFile,
                'I' => self.mode = Mode::NewAliases,
                // An interval may follow.
                'q' => {
                    self.mode = Mode::RunQueue;
                    break;
                }
                _ if IGNORED.contains(letter) => {}
                _ if "bCFfr".contains(letter) || IGNORED_WITH_VALUE.contains(letter) => {
                    let value = value_of(&format!("-{letter}"), letters.as_str(), words)?;
                    return self.set(letter, &value);
                }
                _ => return Err(unknown(&format!("-{letter}"))),
            }
        }
        Ok(())
    }

    fn set(&mut self, letter: char, value: &str) -> Result<(), SendmailError> {
        match (letter, value) {
            ('b', "m") => self.mode = Mode::Submit,
            ('b', "s") => self.mode = Mode::Smtp,
            ('b', "p") => self.mode = Mode::List,
            ('b', "i") => self.mode = Mode::NewAliases,
            ('b', _) => return Err(unknown(&format!("-b{value}"))),
            ('o', "i" | "itrue") => self.input_end = InputEnd::EndOfFile,
            ('C', _) => self.config = Some(value.into()),
            ('F', _) => self.envelope.set_full_name(value),
            ('f' | 'r', _) => {
                let sender = GivenSender::parse(value).map_err(SendmailError::Usage)?;
                self.envelope.sender = Some(sender);
            }
            _ => {}
        }
        Ok(())
    }
}

/// The value of an option: the rest of its word, else the next word.
fn value_of(
    option: &str,
    rest: &str,
    words: &mut impl Iterator<Item = String>,
) -> Result<String, SendmailError> {
    if !rest.is_empty() {
        return Ok(rest.to_owned());
    }
    let missing = || SendmailError::Usage(format!("{option} needs a value"));
    words.next().ok_or_else(missing)
}

fn unknown(option: &str) -> SendmailError {
    SendmailError::Usage(format!(
        "unknown option {option}; list all with: cassmail help sendmail"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Invocation, SendmailError> {
        let words: Vec<_> = line.split_whitespace().map(OsString::from).collect();
        Invocation::parse(Mode::Submit, &words)
    }

    #[test]
    fn the_command_lines_of_common_programs_are_read() {
        for (line, envelope) in [
            // Debian's cron, cronie, PHP, bsd-mailx, mutt, git send-email.
            (
                "-FCronDaemon -i -B8BITMIME -oem root",
                "N CronDaemon\nT root\n",
            ),
            (
                "-FCronDaemon -i -odi -oem -oi -t -f root",
                "F root\nN CronDaemon\n",
            ),
            ("-t -i -fweb@x.example", "F web@x.example\n"),
            ("-i -- ann -ben", "T ann\nT -ben\n"),
            (
                "-oem -oi -N failure -R hdrs -f <> -- a@x.example",
                "F <>\nT a@x.example\n",
            ),
            (
                "-i a@x.example,b@x.example -r <c@x.example>",
                "F c@x.example\nT a@x.example\nT b@x.example\n",
            ),
            ("-vti", ""),
        ] {
            let call = parse(line).unwrap();
            assert_eq!(call.input_end, InputEnd::EndOfFile, "{line}");
            assert_eq!(
                call.envelope.encode(),
                format!("cassmail 1\n{envelope}\n"),
                "{line}"
            );
        }
        assert_eq!(parse("root").unwrap().input_end, InputEnd::Dot);
    }

    #[test]
    fn options_choose_the_mode() {
        for (line, mode) in [
            ("-bs", Mode::Smtp),
            ("-bp", Mode::List),
            ("-bi", Mode::NewAliases),
            ("-q30m", Mode::RunQueue),
            ("-bm root", Mode::Submit),
        ] {
            assert_eq!(parse(line).unwrap().mode, mode);
        }
    }

    #[test]
    fn a_wrong_command_line_is_a_usage_error_that_names_the_cause() {
        for (line, cause) in [
            ("", "no recipients"),
            ("-X/var/www/shell.php -t", "unknown option -X"),
            ("-bd", "unknown option -bd"),
            ("--queue root", "unknown option --queue"),
            ("-t -f", "-f needs a value"),
            ("-f a@ root", "\"a@\""),
            ("a@@x.example", "\"a@@x.example\""),
            ("-bp root", "expected no recipients"),
        ] {
            let error = parse(line).unwrap_err();
            assert_eq!(error.exit_code(), 64);
            assert!(error.to_string().contains(cause), "{line}: {error}");
        }
    }
}
