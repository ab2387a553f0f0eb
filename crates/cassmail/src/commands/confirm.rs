//! Asks people for confirmation.

use std::io::{BufRead as _, IsTerminal as _};

use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use serde_json::Value;

use super::api::text;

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

/// Tells a person at the terminal what a change would do that cannot be undone, and fails unless
/// they confirm it. `effects` asks the server.
pub(super) async fn confirm_effects(effects: impl Future<Output = Outcome<Value>>) -> Outcome {
    if !can_ask() {
        return Ok(());
    }
    let effects = effects.await?;
    let warnings: Vec<_> = effects["warnings"]
        .as_array()
        .into_iter()
        .flatten()
        .map(text)
        .collect();
    if warnings.is_empty() || is_confirmed(&format!("{}\nContinue?", warnings.join("\n"))) {
        return Ok(());
    }
    Err(Failure::failed(anyhow::anyhow!(
        "not confirmed; this change was not made"
    )))
}
