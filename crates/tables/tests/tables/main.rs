//! Tests of the readers of tables.

mod accounts;
mod aliases;
mod python;
mod rows;

use cassmail_tables::{Line, NoEntry, Text};

fn text(content: &str) -> Text {
    Text::decode(content.as_bytes()).unwrap()
}

/// A line as one text: its number, and its entry or why it has none.
fn shown<T>(line: Line<T>, show: impl Fn(T) -> String) -> String {
    let entry = match line.entry {
        Ok(entry) => show(entry),
        Err(NoEntry::LeftOut(reason)) => format!("left out: {reason}"),
        Err(NoEntry::Rejected(reason)) => format!("rejected: {reason}"),
    };
    format!("{} {entry}", line.number)
}

/// Asserts that there are these lines; an expected one that ends with `...` is only a beginning.
#[track_caller]
fn assert_lines(found: &[String], expected: &[&str]) {
    let is_expected = |(found, expected): (&String, &&str)| match expected.strip_suffix("...") {
        Some(start) => found.starts_with(start),
        None => found == expected,
    };
    let are_equal = found.len() == expected.len() && found.iter().zip(expected).all(is_expected);
    assert!(are_equal, "expected {expected:#?}, got {found:#?}");
}
