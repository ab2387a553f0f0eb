//! The version of Cassandra that a cluster runs, and where it is installed.

use std::fmt;
use std::path::PathBuf;

use anyhow::{Result, ensure};

use super::place::installations;

const DEFAULT: &str = "5.0.9";

/// The releases that CI tests, by their short names.
const TESTED: [(&str, &str); 2] = [("4.1", "4.1.10"), ("5.0", DEFAULT)];

/// Ends each line of a `cassandra.yaml` with which Cassandra 4.1 would not start.
const SINCE_5_0: &str = "# since 5.0";

/// A version of the Maven artifact `cassandra-all`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Version(String);

impl Version {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let tested = TESTED.into_iter().find(|(short, _)| *short == text);
        let name = tested.map_or(text, |(_, release)| release);

        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ".-".contains(letter);
        let numbers = name.split(['.', '-']).map_while(|part| part.parse().ok());
        let numbers: Vec<u32> = numbers.collect();
        ensure!(
            name.chars().all(is_plain) && matches!(numbers[..], [4, 1, ..] | [(5..), _, ..]),
            "expected 4.1, 5.0, or a release from 4.1.0 on, such as 6.0-alpha2"
        );
        Ok(Self(name.to_owned()))
    }

    pub(super) fn is_4_1(&self) -> bool {
        self.0.starts_with("4.1")
    }

    /// The lines of a `cassandra.yaml` that this version knows.
    pub(super) fn known_settings(&self, yaml: &str) -> String {
        let is_known = |line: &&str| !(self.is_4_1() && line.contains(SINCE_5_0));
        yaml.split_inclusive('\n').filter(is_known).collect()
    }

    pub(super) fn home(&self) -> PathBuf {
        installations().join(&self.0)
    }

    pub(super) fn jars(&self) -> PathBuf {
        self.home().join("lib")
    }

    /// Preloaded classes for the JVM, which halve the time of a start.
    pub(super) fn class_archive(&self) -> PathBuf {
        self.home().join("classes.jsa")
    }
}

impl Default for Version {
    fn default() -> Self {
        Self(DEFAULT.to_owned())
    }
}

impl fmt::Display for Version {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_a_short_name_or_a_release_from_4_1_on() {
        for (text, release) in [("4.1", "4.1.10"), ("6.0-alpha2", "6.0-alpha2")] {
            assert_eq!(Version::parse(text).unwrap().to_string(), release);
        }
        for text in ["", "5", "4.0.17", "latest", "5.0.9/lib"] {
            assert!(Version::parse(text).is_err(), "{text}");
        }
    }
}
