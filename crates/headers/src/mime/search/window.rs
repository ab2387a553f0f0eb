//! Finds terms in a text that passes piece by piece, also across the cuts.

use memchr::memmem::Finder;

use super::case_folding::fold;

/// Separates texts, so that no term matches across two of them: UTF-8 never has this byte.
const SEPARATOR: u8 = 0xff;

/// The case-folded text of a term.
#[derive(Debug)]
pub(super) struct Needle {
    /// The position of the term among the findings.
    index: usize,
    finder: Finder<'static>,
}

impl Needle {
    pub(super) fn new(index: usize, text: &str) -> Self {
        let mut folded = Vec::new();
        fold(text, &mut folded);
        Self {
            index,
            finder: Finder::new(&folded).into_owned(),
        }
    }

    pub(super) fn is_missing(&self, found: &[bool]) -> bool {
        found.get(self.index) == Some(&false)
    }

    /// The number of bytes that a match can have before a cut.
    fn overlap(&self) -> usize {
        self.finder.needle().len().saturating_sub(1)
    }
}

/// Case-folded text that waits to be searched, after the end of the text that has been searched.
/// Many short texts are searched at once, since each search has a cost for each term.
#[derive(Debug, Default)]
pub(super) struct Window {
    text: Vec<u8>,
    /// The number of bytes at the start of `text` that have been searched.
    searched: usize,
}

impl Window {
    pub(super) fn push(&mut self, text: &str) {
        fold(text, &mut self.text);
    }

    /// Ends a text: no match continues after it.
    pub(super) fn end_text(&mut self) {
        self.text.push(SEPARATOR);
    }

    /// Marks the needles in the new text as found, and keeps only what a later match can need.
    pub(super) fn search(&mut self, needles: &[Needle], found: &mut [bool]) {
        if self.text.len() == self.searched {
            return;
        }

        let mut overlap = 0;
        for needle in needles {
            if let Some(is_found @ false) = found.get_mut(needle.index) {
                let start = self.searched.saturating_sub(needle.overlap());
                let text = self.text.get(start..).unwrap_or_default();
                *is_found = needle.finder.find(text).is_some();
                overlap = needle.overlap().max(overlap);
            }
        }

        self.text.drain(..self.text.len().saturating_sub(overlap));
        self.searched = self.text.len();
    }
}
