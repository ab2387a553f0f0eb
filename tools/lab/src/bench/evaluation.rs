//! Prints the sections of docs/engineering/evaluation.md, and writes those that are complete.

use anyhow::Result;
use xtask::command::say;

use super::options::Options;
use super::place::Place;
use super::report::write_section_of;
use crate::plot::Plot;

const DOCUMENT: &str = "docs/engineering/evaluation.md";

/// The figures between two marks of the document.
#[derive(Debug)]
pub(super) struct Section {
    pub(super) name: &'static str,
    /// Each with the name of its file.
    pub(super) plots: Vec<(&'static str, Plot)>,
    pub(super) text: String,
    /// Whether it has all its measurements. Until then the document keeps its earlier figures.
    pub(super) is_complete: bool,
}

impl Section {
    /// Prints the section, and with `--write` puts it into the document. Otherwise its plots go
    /// into the folder of the build.
    pub(super) fn publish(&self, options: &Options, place: &Place) -> Result<()> {
        say(&format!("\n{}\n\n{}", self.name, self.text));
        if options.write && self.is_complete {
            return self.write();
        }
        if options.write {
            say(&format!(
                "not written, since it is incomplete: {}",
                self.name
            ));
        }
        for (name, plot) in &self.plots {
            let file = place.target.join(format!("{name}.svg"));
            std::fs::write(&file, plot.svg())?;
            say(&format!("a plot is in {}", file.display()));
        }
        Ok(())
    }

    fn write(&self) -> Result<()> {
        let plots = self.plots.iter().map(|(name, plot)| plot.write(name));
        let mut parts = plots.collect::<Result<Vec<String>>>()?;
        parts.push(self.text.clone());
        write_section_of(DOCUMENT, self.name, &parts.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use xtask::command::root;

    use super::DOCUMENT;

    #[test]
    fn the_document_has_a_place_for_each_section() {
        let document = std::fs::read_to_string(root().join(DOCUMENT)).unwrap();
        let of_scale = ["machines", "nodes", "failure", "growth"];
        for name in of_scale.iter().chain(&["settings", "mailboxes", "space"]) {
            for mark in ["begin", "end"] {
                let mark = format!("<!-- {mark} {name} -->\n");
                assert_eq!(document.matches(&mark).count(), 1, "{mark}");
            }
        }
    }
}
