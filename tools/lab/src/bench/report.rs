//! Writes tables and JSON, and updates the tables in docs/engineering.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde::Serialize;
use serde_json::Value;
use xtask::command::{command, output, root, say};

use super::options::Options;
use super::place::Place;

/// Separates the main figures of a report from those that are printed, but go into no document.
pub(super) const DETAILS: &str = "\nDetails:\n\n";

/// The document with the results of a command: proofs are apart from measurements of speed.
fn document_of(name: &str) -> &'static str {
    match name {
        "crash" | "faults" | "fuzz" | "imap-soak-embedded" | "imap-soak-cassandra" => {
            "docs/engineering/durability-tests.md"
        }
        _ => "docs/engineering/benchmarks.md",
    }
}

/// A Markdown table, aligned so that it is readable as text.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    pub(crate) fn new(head: &[&str]) -> Self {
        let head = head.iter().map(|&cell| cell.to_owned()).collect();
        Self { rows: vec![head] }
    }

    pub(crate) fn row(&mut self, cells: Vec<String>) {
        self.rows.push(cells);
    }

    /// The table without the columns that have these headings.
    pub(super) fn without(&self, headings: &[&str]) -> Self {
        let narrow = |row: &Vec<String>| {
            let cells = row.iter().zip(&self.rows[0]);
            let kept = cells.filter(|(_, heading)| !headings.contains(&heading.as_str()));
            kept.map(|(cell, _)| cell.clone()).collect()
        };
        let rows = self.rows.iter().map(narrow).collect();
        Self { rows }
    }

    pub(crate) fn text(&self) -> String {
        let columns = self.rows.first().map_or(0, Vec::len);
        let width = |column: usize| {
            let cells = self.rows.iter().filter_map(|row| row.get(column));
            cells.map(String::len).max().unwrap_or(0)
        };
        let widths: Vec<usize> = (0..columns).map(width).collect();
        let line = |cells: &[String]| {
            let cells = cells.iter().zip(&widths);
            let cells = cells.map(|(cell, width)| format!("| {cell:<width$} "));
            cells.collect::<String>() + "|\n"
        };
        let rule = widths
            .iter()
            .map(|width| format!("|{}", "-".repeat(width + 2)));
        let rule = rule.collect::<String>() + "|\n";
        let mut text = String::new();
        for (number, row) in self.rows.iter().enumerate() {
            text += &line(row);
            if number == 0 {
                text += &rule;
            }
        }
        text
    }
}

/// The median; none without figures.
pub(super) fn median(figures: impl Iterator<Item = f64>) -> Option<f64> {
    let mut figures: Vec<f64> = figures.collect();
    figures.sort_by(f64::total_cmp);
    figures.get(figures.len() / 2).copied()
}

#[expect(clippy::cast_precision_loss, reason = "tables show few digits")]
pub(super) fn real(count: u64) -> f64 {
    count as f64
}

/// Writes the figures of a benchmark as JSON and, with `--write`, its text into its section.
pub(super) fn save(
    place: &Place,
    options: &Options,
    name: &str,
    figures: &Value,
    text: &str,
) -> Result<()> {
    let default_file = place.target.join(format!("bench-{name}.json"));
    write_json(options.json.as_deref().unwrap_or(&default_file), figures)?;
    if options.write {
        write_section(name, text)?;
    }
    Ok(())
}

/// Writes the figures as JSON.
pub(super) fn write_json(path: &Path, figures: &Value) -> Result<()> {
    let text = serde_json::to_string_pretty(figures).context("cannot make JSON")? + "\n";
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))?;
    say(&format!("figures are in {}", path.display()));
    Ok(())
}

/// The text that [`write_section`] replaces.
pub(crate) fn read_section(name: &str) -> Result<String> {
    let document = document_of(name);
    let page = read_document(document)?;
    let [_, section, _] = split_at_section(&page, name)
        .with_context(|| format!("{document} has no place for the figures of {name}"))?;
    Ok(section.to_owned())
}

/// Replaces a section of docs/engineering/benchmarks.md, or of durability-tests.md for a proof.
pub(crate) fn write_section(name: &str, text: &str) -> Result<()> {
    write_section_of(document_of(name), name, text)
}

/// Replaces a section of this document with the part of `text` before [`DETAILS`].
pub(crate) fn write_section_of(document: &str, name: &str, text: &str) -> Result<()> {
    let page = read_document(document)?;
    let text = text.split_once(DETAILS).map_or(text, |(main, _)| main);
    let text = format!("{}\n\n{}", text.trim_end(), provenance()?);
    let written = replace_section(&page, name, &text)
        .with_context(|| format!("{document} has no place for the figures of {name}"))?;
    fs::write(root().join(document), written)
        .with_context(|| format!("cannot write {document}"))?;
    say(&format!("wrote {document}"));
    Ok(())
}

fn read_document(document: &str) -> Result<String> {
    fs::read_to_string(root().join(document)).with_context(|| format!("cannot read {document}"))
}

/// The sentence that says which program the figures describe.
fn provenance() -> Result<String> {
    let date = output(command("date", &["--utc", "+%F"]))?;
    let (date, commit, version) = (date.trim(), current_commit()?, env!("CARGO_PKG_VERSION"));
    Ok(format!("Version {version}, commit {commit}, {date}."))
}

/// The commit of the checkout, as the documents name it.
pub(crate) fn current_commit() -> Result<String> {
    let commit = output(command("git", &["rev-parse", "--short=8", "HEAD"]))?;
    Ok(commit.trim().to_owned())
}

/// The document with `text` between the marks of `name`; none without the marks.
pub(crate) fn replace_section(document: &str, name: &str, text: &str) -> Option<String> {
    let [before, _, after] = split_at_section(document, name)?;
    Some(format!("{before}\n{}\n\n{after}", text.trim_end()))
}

/// The text before a section, the section, and the text after it. Its marks are in the outer parts.
pub(crate) fn split_at_section<'a>(document: &'a str, name: &str) -> Option<[&'a str; 3]> {
    let begin = format!("<!-- begin {name} -->\n");
    let end = format!("<!-- end {name} -->");

    let (before, rest) = document.split_at(document.find(&begin)? + begin.len());
    let (section, after) = rest.split_at(rest.find(&end)?);
    Some([before, section, after])
}

#[cfg(test)]
mod tests {
    use super::{Table, document_of, median, replace_section};
    use xtask::command::root;

    #[test]
    fn one_odd_round_does_not_move_the_median() {
        assert_eq!(median([2.0, 900.0, 1.0].into_iter()), Some(2.0));
        assert_eq!(median(std::iter::empty()), None);
    }

    #[test]
    fn a_table_is_aligned() {
        let mut table = Table::new(&["what", "n"]);
        table.row(vec!["mails".into(), "10".into()]);
        let expected = "| what  | n  |\n|-------|----|\n| mails | 10 |\n";
        assert_eq!(table.text(), expected);
        assert_eq!(table.without(&["what"]).text(), "| n  |\n|----|\n| 10 |\n");
    }

    #[test]
    fn only_text_between_the_marks_is_replaced() {
        let document = "a\n<!-- begin x -->\nold\n<!-- end x -->\nb\n";
        let expected = "a\n<!-- begin x -->\n\nnew\n\n<!-- end x -->\nb\n";
        assert_eq!(
            replace_section(document, "x", "new\n").as_deref(),
            Some(expected)
        );
        assert_eq!(replace_section(document, "y", "new"), None);
    }

    #[test]
    fn the_document_has_a_place_for_each_command() {
        for name in [
            "embedded",
            "embedded-users",
            "embedded-restart",
            "imap-operations",
            "imap-large",
            "imap-cassandra",
            "imap-neighbours",
            "imap-phones",
            "imap-limits",
            "imap-erasure",
            "outbound",
            "crash",
            "fuzz",
            "cassandra",
            "distance-latency",
            "distance-burst",
            "distance-overload",
            "james",
            "faults",
            "build-times",
        ] {
            let document = std::fs::read_to_string(root().join(document_of(name))).unwrap();
            assert!(replace_section(&document, name, "").is_some(), "{name}");
        }
    }
}
