//! Requires a reason in `docs/engineering/differences.md` for each verdict that differs from the
//! one of Postfix.

use std::fmt;
use std::fs;

use crate::verdicts::Verdicts;

const DOCUMENT_PATH: &str = "../../docs/engineering/differences.md";
const SECTION: &str = "## Sending beside Postfix\n";

/// A comment, then a paragraph with the cases of each row of the section.
const CASES: &str = include_str!("../differences.txt");

/// The verdicts of cassmail, compared with the table of those of Postfix.
#[derive(Debug)]
pub struct Comparison {
    cases: usize,
    /// One line for each difference with a reason.
    pub explained: Vec<String>,
    unexplained: Vec<String>,
    /// The patterns for cases that explain no difference.
    unused: Vec<String>,
}

/// A row of the table of reasons. Each field is a list of patterns.
#[derive(Debug)]
struct Reason {
    cassmail: Vec<String>,
    postfix: Vec<String>,
    cases: Vec<String>,
}

impl Comparison {
    /// Compares the verdicts of cassmail with those of Postfix, and looks for the reasons.
    pub fn of(cassmail: &Verdicts) -> Self {
        let (postfix, reasons) = (Verdicts::of_postfix(), reasons());
        let differences = cassmail.differences(&postfix);
        let mut comparison = Self {
            cases: cassmail.0.len(),
            explained: Vec::new(),
            unexplained: Vec::new(),
            unused: Vec::new(),
        };
        for difference @ [name, ours, theirs] in &differences {
            let line = format!("{name}: cassmail: {ours}; Postfix: {theirs}");
            if reasons.iter().any(|reason| reason.explains(difference)) {
                comparison.explained.push(line);
            } else {
                comparison.unexplained.push(line);
            }
        }
        for reason in &reasons {
            let explained = differences.iter().filter(|it| reason.explains(it));
            let is_used = |it: &String| explained.clone().any(|[name, ..]| matches(it, name));
            let unused = reason.cases.iter().filter(|pattern| !is_used(pattern));
            comparison.unused.extend(unused.cloned());
        }
        comparison
    }

    /// Checks that reasons and differences fit each other.
    ///
    /// # Panics
    ///
    /// If a difference has no reason, or if a reason names cases that do not differ in its way.
    pub fn assert_explained(&self) {
        assert!(
            self.unexplained.is_empty() && self.unused.is_empty(),
            "{self} in docs/engineering/differences.md:\n{}\nreasons without a difference: {:?}",
            self.unexplained.join("\n"),
            self.unused
        );
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (cases, unexplained) = (self.cases, self.unexplained.len());
        let count = self.explained.len() + unexplained;
        write!(
            f,
            "sending: {cases} cases, {count} differences to Postfix, {unexplained} without a reason"
        )
    }
}

impl Reason {
    /// Reads `| cassmail | Postfix | why |` and its cases; none if the paragraph is of another row.
    fn parse(row: &str, paragraph: &str) -> Option<Self> {
        let cells: Vec<&str> = row.strip_prefix('|')?.split('|').collect();
        let [cassmail, postfix, why, ""] = cells.as_slice() else {
            return None;
        };
        let (first_words, cases) = paragraph.split_once('\n')?;
        let patterns = |cell: &str| -> Vec<String> {
            let in_backticks = cell.split('`').skip(1).step_by(2);
            in_backticks.map(str::to_owned).collect()
        };
        let reason = Self {
            cassmail: patterns(cassmail),
            postfix: patterns(postfix),
            cases: cases.split_whitespace().map(str::to_owned).collect(),
        };
        why.trim().starts_with(first_words).then_some(reason)
    }

    fn explains(&self, [name, ours, theirs]: &[&str; 3]) -> bool {
        let fits = |patterns: &[String], text| patterns.iter().any(|it| matches(it, text));
        fits(&self.cases, name) && fits(&self.cassmail, ours) && fits(&self.postfix, theirs)
    }
}

fn reasons() -> Vec<Reason> {
    let page = fs::read_to_string(DOCUMENT_PATH).expect("the page is part of the sources");
    let (_, section) = page.split_once(SECTION).expect("the section is there");
    let section = section.split("\n## ").next().unwrap_or_default();
    let is_row = |line: &&str| line.starts_with("| ") && !line.starts_with("| cassmail |");
    let rows: Vec<&str> = section.lines().filter(is_row).collect();
    let paragraphs: Vec<&str> = CASES.split("\n\n").skip(1).collect();
    assert_eq!(
        rows.len(),
        paragraphs.len(),
        "each row needs a paragraph in differences.txt"
    );

    let parse = |(row, paragraph)| {
        let parsed = Reason::parse(row, paragraph);
        parsed.unwrap_or_else(|| panic!("differences.txt has another reason in place of {row}"))
    };
    rows.into_iter().zip(paragraphs).map(parse).collect()
}

/// Whether a whole text matches a pattern as in a shell: `*` is any text, `{a,b}` is one of both.
fn matches(pattern: &str, text: &str) -> bool {
    let Some(at) = pattern.find(['*', '{']) else {
        return pattern == text;
    };
    let Some(text) = text.strip_prefix(&pattern[..at]) else {
        return false;
    };
    let (special, rest) = pattern[at..].split_at(1);
    if special == "*" {
        return (0..=text.len()).any(|at| text.get(at..).is_some_and(|end| matches(rest, end)));
    }
    let (choices, rest) = rest.split_once('}').unwrap_or((rest, ""));
    let mut choices = choices.split(',');
    choices.any(|choice| matches(&format!("{choice}{rest}"), text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_have_stars_and_choices() {
        for (pattern, text, is_match) in [
            ("one/dot-4xx", "one/dot-4xx", true),
            ("one/dot", "one/dot-4xx", false),
            ("*/dot-*", "one/dot-4xx", true),
            ("{one,two}/*-{4xx,421}", "two/dot-421", true),
            ("{one,two}/*", "once/dot-421", false),
            ("sent{, changed}", "sent", true),
        ] {
            assert_eq!(matches(pattern, text), is_match, "{pattern} {text}");
        }
    }

    #[test]
    fn a_reason_explains_only_its_verdicts_in_its_cases() {
        let row = "| `sent *` | `returned` | Why it differs |";
        assert!(Reason::parse(row, "Another reason\n    one/*").is_none());
        let reason = Reason::parse(row, "Why\n    one/* two/*").unwrap();
        assert!(reason.explains(&["two/a", "sent to mx1 tls", "returned"]));
        assert!(!reason.explains(&["three/a", "sent to mx1 tls", "returned"]));
        assert!(!reason.explains(&["two/a", "lost", "returned"]));
        assert!(!reason.explains(&["two/a", "sent to mx1 tls", "deferred"]));
    }
}
