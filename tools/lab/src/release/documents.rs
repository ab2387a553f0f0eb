//! Reads which commit each table of the documents describes, and undoes changes of tables.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::bench::{replace_section, split_at_section};

const PAGES: [&str; 3] = [
    "docs/engineering/benchmarks.md",
    "docs/engineering/durability-tests.md",
    "docs/engineering/evaluation.md",
];

/// The pages with measurements, each with its text at the time when it was read.
pub(super) struct Documents(Vec<(PathBuf, String)>);

impl Documents {
    pub(super) fn read(repository: &Path) -> Result<Self> {
        let mut pages = Vec::new();
        for page in PAGES {
            let path = repository.join(page);
            let text = fs::read_to_string(&path).with_context(|| format!("cannot read {page}"))?;
            pages.push((path, text));
        }
        Ok(Self(pages))
    }

    /// The commit that a section names at its end.
    pub(super) fn commit_of(&self, section: &str) -> Option<&str> {
        let (_, text) = self.find(section)?;
        let (_, rest) = text.rsplit_once(", commit ")?;
        rest.split(',').next()
    }

    /// Writes these sections back as they were read. Other changes of the pages stay.
    pub(super) fn restore(&self, sections: &[&str]) -> Result<()> {
        for section in sections {
            let missing = || format!("no document has the section {section}");
            let (path, text) = self.find(section).with_context(missing)?;
            let page = fs::read_to_string(path)?;
            fs::write(
                path,
                replace_section(&page, section, text).with_context(missing)?,
            )?;
        }
        Ok(())
    }

    /// The file and the text of a section.
    fn find(&self, section: &str) -> Option<(&Path, &str)> {
        self.0.iter().find_map(|(path, page)| {
            let [_, text, _] = split_at_section(page, section)?;
            Some((path.as_path(), text.trim()))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(prose: &str, commit: &str) -> String {
        let text = format!("table\n\nVersion 0.5.0, commit {commit}, 2027-01-02.");
        format!("{prose}\n<!-- begin x -->\n\n{text}\n\n<!-- end x -->\n")
    }

    #[test]
    fn a_section_is_restored_without_the_prose_around_it() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let documents = Documents(vec![(file.path().to_owned(), page("old", "0123abcd"))]);
        assert_eq!(documents.commit_of("x"), Some("0123abcd"));

        fs::write(&file, page("edited", "4567cdef")).unwrap();
        documents.restore(&["x"]).unwrap();

        assert_eq!(
            fs::read_to_string(&file).unwrap(),
            page("edited", "0123abcd")
        );
    }
}
