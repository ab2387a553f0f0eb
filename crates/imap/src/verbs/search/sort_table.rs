//! The sort keys of the messages of one SORT, in bounded memory.
//!
//! All criteria of a message make one string of bytes, which compares as RFC 5256 3 demands.

use std::ops::Range;

use cassmail_headers::mime::{Envelope, address_sort_key};
use cassmail_mail::FolderMessage;

use crate::command::{SortCriterion, SortKey};

/// The bytes that the texts of all messages may take together. With 100,000 messages and one
/// criterion, the first 160 bytes of each subject count.
const MAX_TEXTS_SIZE: usize = 16_000_000;

/// Minimum number of bytes that are compared of each text.
const MIN_TEXT_SIZE: usize = 16;

pub(super) struct SortTable {
    criteria: Vec<SortCriterion>,
    max_text_size: usize,
    keys: Vec<u8>,
    /// The position of each message, and where its key is.
    rows: Vec<(usize, Range<usize>)>,
}

impl SortTable {
    /// A table for this many messages.
    pub(super) fn new(criteria: Vec<SortCriterion>, messages: usize) -> Self {
        let is_text = |key| !matches!(key, SortKey::Arrival | SortKey::Size | SortKey::Date);
        let texts = criteria.iter().filter(|criterion| is_text(criterion.key));
        let share = MAX_TEXTS_SIZE.checked_div(texts.count().saturating_mul(messages));
        Self {
            criteria,
            max_text_size: share.unwrap_or_default().max(MIN_TEXT_SIZE),
            keys: Vec::new(),
            rows: Vec::with_capacity(messages),
        }
    }

    /// Whether any criterion is in the header of a message.
    pub(super) fn needs_envelopes(&self) -> bool {
        let mut keys = self.criteria.iter().map(|criterion| criterion.key);
        keys.any(|key| !matches!(key, SortKey::Arrival | SortKey::Size))
    }

    /// Whether any criterion is an address.
    pub(super) fn needs_addresses(&self) -> bool {
        let mut keys = self.criteria.iter().map(|criterion| criterion.key);
        keys.any(|key| matches!(key, SortKey::From | SortKey::To | SortKey::Cc))
    }

    pub(super) fn add(&mut self, position: usize, message: &FolderMessage, envelope: &Envelope) {
        let arrival = message.attributes.date_of(message.entry.id).seconds;
        let start = self.keys.len();
        for criterion in &self.criteria {
            let text = |text: String| text_key(text, self.max_text_size);
            let key = match criterion.key {
                SortKey::Arrival => time_key(arrival),
                SortKey::Size => message.entry.size.to_be_bytes().into(),
                SortKey::Date => time_key(envelope.sent_at().unwrap_or(arrival)),
                SortKey::Subject => text(envelope.subject_sort_key()),
                SortKey::From => text(address_sort_key(&envelope.from)),
                SortKey::To => text(address_sort_key(&envelope.to)),
                SortKey::Cc => text(address_sort_key(&envelope.cc)),
            };
            let in_order = |byte: u8| if criterion.is_reverse { !byte } else { byte };
            self.keys.extend(key.into_iter().map(in_order));
        }
        self.rows.push((position, start..self.keys.len()));
    }

    /// The positions in the order of the criteria. Equal messages stay in the order of the folder,
    /// also with REVERSE.
    pub(super) fn into_sorted_positions(mut self) -> Vec<usize> {
        // This sort is quick for rows that are almost in order, as dates usually are.
        self.rows
            .sort_by_key(|(position, key)| (self.keys.get(key.clone()), *position));
        self.rows
            .into_iter()
            .map(|(position, _)| position)
            .collect()
    }
}

/// Earlier times have lower bytes, also those before 1970.
fn time_key(seconds: i64) -> Vec<u8> {
    seconds.abs_diff(i64::MIN).to_be_bytes().into()
}

/// No text has a zero byte, so a text sorts before those that begin with it.
fn text_key(text: String, max_size: usize) -> Vec<u8> {
    let mut key = text.into_bytes();
    key.truncate(max_size);
    key.push(0);
    key
}
