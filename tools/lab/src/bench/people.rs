//! Names many accounts, and writes them to a file for `cassmail account import`.

use std::fmt::Write as _;
use std::fs;
use std::ops::RangeInclusive;
use std::path::Path;

use anyhow::Result;

/// The cheapest password hashes. They stand for the logins that a node remembers: real ones would
/// take an hour to warm up for all accounts on all nodes.
pub(super) const CHEAP_LOGINS: &str =
    "[login]\nmemory = \"8 KiB\"\niterations = 1\nscram = false\n";

/// The value of the generator's `--to` or `--login` for the accounts with these numbers.
pub(super) fn accounts(numbers: &RangeInclusive<u32>) -> String {
    let first = numbers.start();
    let count = numbers.clone().count();
    format!("user{{n}}@example.org --first {first} --users {count}")
}

pub(super) fn address(n: u32) -> String {
    format!("user{n}@example.org")
}

/// Writes a table of addresses that have the same password or hash; returns the path.
pub(super) fn write_passwords(
    file: &Path,
    addresses: impl Iterator<Item = String>,
    password: &str,
) -> Result<String> {
    let mut lines = String::new();
    for address in addresses {
        writeln!(lines, "{address},{password}")?;
    }
    fs::write(file, lines)?;
    Ok(file.display().to_string())
}
