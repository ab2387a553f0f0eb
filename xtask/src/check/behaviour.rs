//! Checks `docs/engineering/differences.md`: each sentence names existing tests.
//!
//! A line is `* Sentence: ` and names in backticks, as [`super::pinned`] reads them.

use std::fs;

use anyhow::{Context as _, Result};
use xtask::command::root;

use super::pinned::{in_backticks, test_fault};

const PATH: &str = "docs/engineering/differences.md";

/// The document has at least this many sentences. Fewer mean that a part was lost.
const MIN_SENTENCES: usize = 100;

/// Sentences without a test, and tests that do not exist.
pub(super) fn faults() -> Result<Vec<String>> {
    let text = fs::read_to_string(root().join(PATH));
    let text = text.with_context(|| format!("failed to read {PATH}"))?;
    let sentences: Vec<&str> = text
        .lines()
        .filter_map(|line| line.strip_prefix("* "))
        .collect();
    let mut faults: Vec<String> = sentences
        .iter()
        .copied()
        .flat_map(sentence_faults)
        .collect();
    if sentences.len() < MIN_SENTENCES {
        let count = sentences.len();
        faults.push(format!(
            "{PATH} has {count} sentences, expected {MIN_SENTENCES}"
        ));
    }
    Ok(faults)
}

fn sentence_faults(sentence: &str) -> Vec<String> {
    let about = sentence.split('`').next().unwrap_or_default().trim_end();
    let tests = in_backticks(sentence);
    let mut faults: Vec<String> = tests.iter().copied().filter_map(test_fault).collect();
    if tests.is_empty() {
        faults.push("no test".to_owned());
    }
    faults
        .into_iter()
        .map(|fault| format!("{PATH}: {about} {fault}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_test_named_by_behaviour_exists() {
        let faults = faults().expect("the document can be read");
        assert_eq!(faults, Vec::<String>::new());
    }

    #[test]
    fn sentences_without_an_existing_test_are_errors() {
        let none = sentence_faults("It works.");
        assert_eq!(none, [format!("{PATH}: It works. no test")]);
        let gone = sentence_faults("It works: `smtp/none`.");
        let expected = "It works: tests/transcripts/smtp/none.txt is not there";
        assert_eq!(gone, [format!("{PATH}: {expected}")]);
    }
}
