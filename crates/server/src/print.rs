//! Prints data to standard output, and everything else to standard error.
//!
//! Errors are ignored: a reader such as `head` closes the pipe when it has read enough, and that is
//! no failure of the command.

use std::fmt::Display;
use std::io::Write as _;

/// Prints a line of data.
pub fn data(line: impl Display) {
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Prints bytes unchanged, to standard output.
pub fn octets(octets: &[u8]) {
    let _ = std::io::stdout().write_all(octets);
}

/// Prints a message for people, to standard error.
pub fn remark(line: impl Display) {
    let _ = writeln!(std::io::stderr(), "{line}");
}

/// Prints a question, and leaves the cursor after it.
pub fn prompt(text: impl Display) {
    let mut terminal = std::io::stderr();
    let _ = write!(terminal, "{text}");
    let _ = terminal.flush();
}

/// A number with its noun, such as "1 message" and "2 messages".
pub fn count(number: u64, one: &str, many: &str) -> String {
    let noun = if number == 1 { one } else { many };
    format!("{number} {noun}")
}

/// A number of messages, such as "1 message".
pub fn messages(number: usize) -> String {
    count(number as u64, "message", "messages")
}
