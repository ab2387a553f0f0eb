//! Asks people for confirmation.

use std::io::{BufRead as _, IsTerminal as _};

use cassmail_admin::api::effects::Effects;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;

use super::api::ApiAnswer;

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

/// Asks whether to remove something permanently, and fails unless that is confirmed.
pub(super) fn confirm_removal(what: &str) -> Outcome {
    if is_confirmed(&format!("remove {what} permanently?")) {
        return Ok(());
    }
    Err(Failure::failed(anyhow::anyhow!("nothing was removed")))
}

/// Tells a person at the terminal what a change would do that cannot be undone, and fails unless
/// they confirm it, or have given `--yes`. `effects` asks the server.
pub(super) async fn confirm_effects(
    yes: bool,
    effects: impl Future<Output = Outcome<ApiAnswer<Effects>>>,
) -> Outcome {
    if yes || !can_ask() {
        return Ok(());
    }
    let warnings = effects.await?.typed.warnings;
    if warnings.is_empty() || is_confirmed(&format!("{}\nContinue?", warnings.join("\n"))) {
        return Ok(());
    }
    Err(Failure::failed(anyhow::anyhow!(
        "not confirmed; this change was not made"
    )))
}
