//! Finds the files that name each section.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use xtask::sources::{Source, tracked};

use super::reference::{Reference, references};
use super::section::Section;
use super::table::Table;

/// The files that name a section, sorted by name.
#[derive(Debug, Default)]
pub(super) struct SectionFiles {
    pub(super) code: BTreeSet<String>,
    pub(super) tests: BTreeSet<String>,
}

/// All references in the repository.
#[derive(Default)]
pub(super) struct Mentions {
    places: BTreeMap<Reference, SectionFiles>,
    /// References that count neither as code nor as a test, but that have to be correct.
    asides: BTreeMap<Reference, String>,
}

/// What a reference in a file counts as.
#[derive(Clone, Copy)]
enum MentionKind {
    Code,
    Test,
    /// Neither: the file belongs to the development tools.
    Aside,
}

/// Reads all files.
pub(super) fn read() -> Result<Mentions> {
    let mut mentions = Mentions::default();
    for ending in ["rs", "toml", "cql", "txt", "md"] {
        for source in tracked(ending)? {
            mentions.add(&source);
        }
    }
    Ok(mentions)
}

impl Mentions {
    /// The files that name this section or one below it.
    pub(super) fn below(&self, rfc: u32, section: &Section) -> SectionFiles {
        let covered = |(reference, _): &(&Reference, &SectionFiles)| {
            reference.rfc == rfc && section.covers(&reference.section)
        };
        let mut all = SectionFiles::default();
        for (_, places) in self.places.iter().filter(covered) {
            all.code.extend(places.code.iter().cloned());
            all.tests.extend(places.tests.iter().cloned());
        }
        all
    }

    /// References to sections that no table has.
    pub(super) fn unknown(&self, tables: &[Table], others: &BTreeMap<u32, String>) -> Vec<String> {
        let is_known = |reference: &Reference| {
            let table = tables.iter().find(|table| table.number == reference.rfc);
            match table {
                Some(table) => {
                    reference.section == Section::whole()
                        || table.sections.contains_key(&reference.section)
                }
                None => others.contains_key(&reference.rfc),
            }
        };
        let first = |places: &SectionFiles| places.code.union(&places.tests).next().cloned();
        let named = self
            .places
            .iter()
            .map(|(r, places)| (r, first(places).unwrap_or_default()));
        let aside = self.asides.iter().map(|(r, path)| (r, path.clone()));
        let unknown = named
            .chain(aside)
            .filter(|(reference, _)| !is_known(reference));
        let line = |(Reference { rfc, section }, path): (&Reference, String)| {
            format!("{path} names RFC {rfc} {section}, which no table in docs/rfc has")
        };
        unknown.map(line).collect()
    }

    /// Adds the references of a file.
    pub(super) fn add(&mut self, source: &Source) {
        let path = source.path.to_string_lossy().into_owned();
        let Some(kind) = kind_of(&path) else {
            return;
        };
        match kind {
            MentionKind::Code => {
                let tests = source
                    .text
                    .find("#[cfg(test)]")
                    .unwrap_or(source.text.len());
                let (code, tests) = source.text.split_at(tests);
                self.put(code, &path, MentionKind::Code);
                self.put(tests, &path, MentionKind::Test);
            }
            kind => self.put(&source.text, &path, kind),
        }
    }

    fn put(&mut self, text: &str, path: &str, kind: MentionKind) {
        for reference in references(text) {
            match kind {
                MentionKind::Code => self.places(reference).code.insert(path.to_owned()),
                MentionKind::Test => self.places(reference).tests.insert(path.to_owned()),
                MentionKind::Aside => self.asides.insert(reference, path.to_owned()).is_none(),
            };
        }
    }

    fn places(&mut self, reference: Reference) -> &mut SectionFiles {
        self.places.entry(reference).or_default()
    }
}

/// The kind of a file; none if its references do not count.
fn kind_of(path: &str) -> Option<MentionKind> {
    let of_tools = [
        "tools/transcript/",
        "tools/bench/",
        "tools/fuzz/",
        "docs/adr/",
    ];
    if of_tools.iter().any(|folder| path.starts_with(folder)) {
        return Some(MentionKind::Aside);
    }
    let name = path.rsplit('/').next().unwrap_or_default();
    let is_test = path.starts_with("tests/")
        || path.starts_with("tools/store-contract/")
        || path.split('/').any(|part| part == "tests")
        || name == "tests.rs";
    let is_manifest = name == "Cargo.toml";
    match () {
        () if is_manifest => None,
        () if is_test => Some(MentionKind::Test),
        () if path.starts_with("crates/") => Some(MentionKind::Code),
        () => None,
    }
}
