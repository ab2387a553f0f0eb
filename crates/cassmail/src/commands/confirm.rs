//! Asks people for confirmation.

use std::io::{BufRead as _, IsTerminal as _};

use cassmail_server::print;

/// Whether a person is at the terminal. Programs are not asked.
pub(super) fn can_ask() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Asks a yes/no question. No answer means no.
pub(super) fn is_confirmed(question: &str) -> bool {
    print::remark(format!("{question} [y/N]"));
    let mut answer = String::new();
    // A read error counts as no answer.
    let _ = std::io::stdin().lock().read_line(&mut answer);
    matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
}
