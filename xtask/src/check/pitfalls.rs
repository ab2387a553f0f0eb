//! Checks `docs/engineering/pitfalls.md`: each pitfall has an answer and an existing test.
//!
//! An entry is `### Title`, what happened, and a paragraph that begins with `**Answer.**`. Its last
//! line names a transcript (`smtp/data-dots`) or a function (`crates/.../x.rs::name_of_the_test`).

use std::fs;

use anyhow::{Context as _, Result, ensure};
use xtask::command::root;

const PATH: &str = "docs/engineering/pitfalls.md";

/// The document has at least this many entries. Fewer mean that a part was lost.
const MIN_ENTRIES: usize = 60;

/// Incomplete entries, and tests that do not exist.
pub(super) fn faults() -> Result<Vec<String>> {
    let text = fs::read_to_string(root().join(PATH));
    let text = text.with_context(|| format!("failed to read {PATH}"))?;
    let entries = text.split("\n### ").skip(1);
    let count = entries.clone().count();
    ensure!(
        count >= MIN_ENTRIES,
        "{PATH} has {count} pitfalls, expected {MIN_ENTRIES}"
    );
    let fault = |entry: &str| {
        let title = entry.lines().next().unwrap_or_default();
        Some(format!("{PATH}: {title}: {}", check(entry).err()?))
    };
    Ok(entries.filter_map(fault).collect())
}

fn check(entry: &str) -> Result<()> {
    let answer = entry
        .split("\n\n")
        .find(|it| it.starts_with("**Answer.** "));
    let last_line = answer.context("no answer")?.lines().next_back();
    let name = last_line.and_then(|line| line.strip_prefix('`')?.strip_suffix('`'));
    let name = name.context("no test")?;
    let exists = match name.split_once("::") {
        Some((path, function)) => {
            fs::read_to_string(root().join(path)).is_ok_and(|source| has_test(&source, function))
        }
        None => root()
            .join(format!("tests/transcripts/{name}.txt"))
            .exists(),
    };
    ensure!(exists, "{name} is not a test");
    Ok(())
}

/// Whether a source has a test with this name: the attribute, then perhaps others, then the
/// function.
fn has_test(source: &str, function: &str) -> bool {
    let mut is_marked = false;
    for line in source.lines().map(str::trim_start) {
        if line.starts_with("#[test]") || line.starts_with("#[tokio::test") {
            is_marked = true;
        } else if line.contains("fn ") {
            let named = line.split("fn ").nth(1).unwrap_or_default();
            if is_marked && named.starts_with(&format!("{function}(")) {
                return true;
            }
            is_marked = false;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_marked_functions_are_tests() {
        let source = "#[test]\n#[ignore]\nfn kept() {\n}\nfn helper() {}\n";
        assert!(has_test(source, "kept"));
        assert!(!has_test(source, "helper"));
        assert!(!has_test(source, "kep"));
    }

    #[test]
    fn a_pitfall_needs_an_answer_and_an_existing_test() {
        let error = |text| check(text).unwrap_err().to_string();
        assert!(check("Title\n\n**Answer.** Yes.\n`smtp/data-dots`\n").is_ok());
        assert_eq!(error("Title\n\nWhat happened.\n"), "no answer");
        assert_eq!(error("**Answer.** Yes.\n"), "no test");
        assert_eq!(error("**Answer.** Yes.\n`smtp/x`"), "smtp/x is not a test");
        assert_eq!(
            error("**Answer.** Yes.\n`x.rs::y`"),
            "x.rs::y is not a test"
        );
    }
}
