//! The terms of a search, prepared once for all messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::window::Needle;
use crate::mime::{FieldFilter, summary};

/// A text to search for. It matches any substring, in any case, composed or decomposed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchTerm {
    /// Where to search.
    pub scope: SearchScope,
    /// An empty text matches if the field exists; in the other scopes, it always matches.
    pub text: String,
}

/// Where a term is searched (RFC 3501 6.4.4).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SearchScope {
    /// In the fields with this name in the header of the outermost message.
    Field(Vec<u8>),
    /// In the bodies of the types `text` and `message`, also inside of enclosed messages.
    Body,
    /// In these bodies, and in all headers, also those of parts.
    Text,
}

/// Terms that are ready for a [`TextSearch`](super::TextSearch). Clones share their memory.
#[derive(Debug, Clone)]
pub struct SearchTerms {
    needles: Arc<Needles>,
    field_filter: FieldFilter,
}

#[derive(Debug, Default)]
struct Needles {
    /// For each term, whether it matches whatever the message is.
    found_in_any_message: Vec<bool>,
    /// For each term, whether the summary of a message decides it.
    in_summary: Vec<bool>,
    /// By the name of the field, in lower case.
    in_fields: BTreeMap<Vec<u8>, Vec<Needle>>,
    in_headers: Vec<Needle>,
    in_bodies: Vec<Needle>,
}

impl SearchTerms {
    /// Prepares the terms. Findings have the same order.
    pub fn new(terms: &[SearchTerm]) -> Self {
        let mut needles = Needles::default();
        for (index, SearchTerm { scope, text }) in terms.iter().enumerate() {
            let is_field = matches!(scope, SearchScope::Field(_));
            needles
                .found_in_any_message
                .push(text.is_empty() && !is_field);

            let is_in_summary =
                matches!(scope, SearchScope::Field(name) if summary::has_field(name));
            needles.in_summary.push(is_in_summary);

            match scope {
                // Lines that are no fields have the empty name.
                SearchScope::Field(name) if name.is_empty() => {}
                SearchScope::Field(name) => {
                    let in_field = needles.in_fields.entry(name.to_ascii_lowercase());
                    in_field.or_default().push(header_needle(index, text));
                }
                SearchScope::Body => needles.in_bodies.push(Needle::new(index, text)),
                SearchScope::Text => {
                    needles.in_headers.push(header_needle(index, text));
                    needles.in_bodies.push(Needle::new(index, text));
                }
            }
        }

        let mut names: Vec<_> = needles.in_fields.keys().cloned().collect();
        names.push(b"date".into());
        Self {
            needles: Arc::new(needles),
            field_filter: FieldFilter::only(&names),
        }
    }

    /// Whether the summary of a message decides the term with this index.
    pub fn is_in_summary(&self, index: usize) -> bool {
        self.needles.in_summary.get(index) == Some(&true)
    }

    /// Whether the summary of a message decides all terms.
    pub fn are_all_in_summary(&self) -> bool {
        !self.needles.in_summary.contains(&false)
    }

    /// Selects the fields that terms name, and Date.
    pub(in crate::mime) fn field_filter(&self) -> FieldFilter {
        self.field_filter.clone()
    }

    pub(super) fn found_in_any_message(&self) -> Vec<bool> {
        self.needles.found_in_any_message.clone()
    }

    /// The needles for a field of the outermost header, whose name is in lower case.
    pub(super) fn in_field(&self, name: &[u8]) -> &[Needle] {
        self.needles.in_fields.get(name).map_or(&[], Vec::as_slice)
    }

    /// The needles for all fields of all headers.
    pub(super) fn in_headers(&self) -> &[Needle] {
        &self.needles.in_headers
    }

    pub(super) fn in_bodies(&self) -> &[Needle] {
        &self.needles.in_bodies
    }

    /// Whether a term is missing that could still be found after the outermost header.
    pub(super) fn needs_body(&self, found: &[bool]) -> bool {
        self.in_bodies()
            .iter()
            .any(|needle| needle.is_missing(found))
    }
}

/// A decoded field has one space for each run of white space, so a term for it needs the same.
fn header_needle(index: usize, text: &str) -> Needle {
    let mut spaced = String::with_capacity(text.len());
    for character in text.chars() {
        if character != ' ' && !character.is_control() {
            spaced.push(character);
        } else if !spaced.ends_with(' ') {
            spaced.push(' ');
        }
    }
    Needle::new(index, &spaced)
}
