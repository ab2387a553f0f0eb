//! Records a result for every line of an import, and prints the remarks and totals.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::anyhow;
use cassmail_tables::{Line, NoEntry};

use crate::exit::{Failure, Outcome};
use crate::print;

/// Minimum number of lines with the same remark for which it is printed only once.
const MIN_GROUP_SIZE: usize = 5;

/// What an import creates.
#[derive(Debug, Clone, Copy)]
pub(super) struct Noun {
    pub(super) one: &'static str,
    pub(super) several: &'static str,
}

/// The results of an import, line by line.
#[derive(Debug)]
pub(super) struct Report<'a> {
    file: &'a Path,
    noun: Noun,
    remarks: Remarks,
    read: u64,
    created: u64,
    existing: u64,
    left_out: u64,
    rejected: u64,
}

/// Remarks about lines of a file, each with the numbers of its lines.
#[derive(Debug, Default)]
pub(super) struct Remarks(BTreeMap<String, Vec<usize>>);

impl<'a> Report<'a> {
    pub(super) fn new(file: &'a Path, noun: Noun) -> Self {
        Self {
            file,
            noun,
            remarks: Remarks::default(),
            read: 0,
            created: 0,
            existing: 0,
            left_out: 0,
            rejected: 0,
        }
    }

    /// Counts a line of the file, and returns its entry. The caller reports the result for that.
    pub(super) fn read<T>(&mut self, line: Line<T>) -> Option<T> {
        self.read += 1;
        match line.entry {
            Ok(entry) => return Some(entry),
            Err(NoEntry::Rejected(reason)) => self.rejected(line.number, reason),
            Err(NoEntry::LeftOut(reason)) => {
                self.left_out += 1;
                self.note(line.number, format!("left out: {reason}"));
            }
        }
        None
    }

    pub(super) fn created(&mut self) {
        self.created += 1;
    }

    /// Counts an entry that exists already, exactly as the line describes it.
    pub(super) fn existing(&mut self) {
        self.existing += 1;
    }

    pub(super) fn rejected(&mut self, line: usize, reason: impl Into<String>) {
        self.rejected += 1;
        self.note(line, reason);
    }

    /// Adds a remark about a line.
    pub(super) fn note(&mut self, line: usize, remark: impl Into<String>) {
        self.remarks.add(line, remark.into());
    }

    /// Names columns or fields that have no meaning here.
    pub(super) fn ignored(&self, kind: &str, names: &[String]) {
        if !names.is_empty() {
            let (file, names) = (self.file.display(), names.join(", "));
            print::remark(format!("{file}: ignored {kind}: {names}"));
        }
    }

    /// Ends the report after a request has failed; `state` says which lines were imported.
    pub(super) fn interrupted(&self, state: &str, failure: Failure) -> Failure {
        self.remarks.print(self.file);
        let created = print::count(self.created, self.noun.one, self.noun.several);
        failure.about(&format!(
            "{}: {created} created{state}; import the file again, existing {} are not changed:",
            self.file.display(),
            self.noun.several
        ))
    }

    /// Prints the remarks and the totals. Fails if a line was rejected or has no result.
    pub(super) fn finish(self, is_check: bool) -> Outcome {
        self.remarks.print(self.file);
        print::remark(self.totals(is_check));
        let (file, several) = (self.file.display(), self.noun.several);
        let results = self.created + self.existing + self.left_out + self.rejected;
        if results != self.read {
            return Err(Failure::failed(anyhow!(
                "{file}: {} lines were read, but {results} have a result; import the file again",
                self.read
            )));
        }
        match self.rejected {
            0 => Ok(()),
            _ if is_check => Err(Failure::failed(anyhow!(
                "{file}: the import would reject lines; fix them first"
            ))),
            _ => Err(Failure::failed(anyhow!(
                "{file}: no {several} created from the rejected lines; fix them and import them \
                 again"
            ))),
        }
    }

    fn totals(&self, is_check: bool) -> String {
        let lines = |count| print::count(count, "line", "lines");
        let created = print::count(self.created, self.noun.one, self.noun.several);
        let (verb, end) = if is_check {
            ("can be created", "; nothing was changed")
        } else {
            ("created", "")
        };
        let totals = [
            Some(format!("{created} {verb}")),
            (self.existing > 0).then(|| format!("{} already there", self.existing)),
            (self.left_out > 0).then(|| format!("{} left out", lines(self.left_out))),
            Some(format!("{} rejected{end}", lines(self.rejected))),
        ];
        totals.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

impl Remarks {
    pub(super) fn add(&mut self, line: usize, remark: String) {
        self.0.entry(remark).or_default().push(line);
    }

    /// Prints the remarks in the order of the file.
    pub(super) fn print(&self, file: &Path) {
        let file = file.display();
        let mut texts = Vec::new();
        for (remark, lines) in &self.0 {
            let mut lines = lines.clone();
            lines.sort_unstable();
            if lines.len() >= MIN_GROUP_SIZE {
                let text = format!("{file}: lines {}: {remark}", ranges(&lines));
                texts.push((lines[0], text));
            } else {
                let text = |line| (line, format!("{file}:{line}: {remark}"));
                texts.extend(lines.into_iter().map(text));
            }
        }
        texts.sort_unstable();
        for (_, text) in texts {
            print::remark(text);
        }
    }
}

/// Sorted numbers as a text, such as `2-5, 9`.
fn ranges(numbers: &[usize]) -> String {
    let runs = numbers.chunk_by(|one, next| one + 1 == *next);
    let runs = runs.filter_map(|run| match run {
        [] => None,
        [only] => Some(only.to_string()),
        [first, .., last] => Some(format!("{first}-{last}")),
    });
    runs.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_fails_if_a_line_has_no_result() {
        let noun = Noun {
            one: "alias",
            several: "aliases",
        };
        let mut report = Report::new(Path::new("-"), noun);
        for number in [1, 2] {
            let entry = Ok(());
            assert_eq!(report.read(Line { number, entry }), Some(()));
        }
        report.created();
        let failure = report.finish(false).unwrap_err().reason();
        assert!(failure.contains("2 lines were read, but 1"), "{failure}");
    }

    #[test]
    fn ranges_name_exactly_their_lines() {
        assert_eq!(ranges(&[2, 3, 4, 6, 9, 10]), "2-4, 6, 9-10");
    }
}
