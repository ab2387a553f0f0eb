//! Reads typed values from a layer, and collects the errors.

use std::ops::RangeInclusive;

use crate::error::Problem;
use crate::layer::{Layer, ListEntry, ValueWithOrigin};
use crate::lists::TableList;
use crate::value::{Measure, Value};

/// Reads one layer.
pub(crate) struct Reader<'a> {
    layer: &'a Layer,
    problems: Vec<Problem>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(layer: &'a Layer) -> Self {
        Self {
            layer,
            problems: Vec::new(),
        }
    }

    pub(crate) fn into_problems(self) -> Vec<Problem> {
        self.problems
    }

    /// A setting by its dotted key.
    pub(crate) fn value<T: Value>(&mut self, key: &str) -> Option<T> {
        self.read(key, T::read, &T::expected())
    }

    /// A setting by its dotted key, if it is between two bounds.
    pub(crate) fn measure<T: Measure>(
        &mut self,
        key: &str,
        bounds: &RangeInclusive<T>,
    ) -> Option<T> {
        let read = |raw: &_| T::read(raw).filter(|value| bounds.contains(value));
        let expected = T::expected_between(bounds.start(), bounds.end());
        self.read(key, read, &expected)
    }

    fn read<T>(
        &mut self,
        key: &str,
        read: impl Fn(&crate::raw_value::RawValue) -> Option<T>,
        expected: &str,
    ) -> Option<T> {
        // The parity test prevents this: every field is in `default.toml`.
        let Some(placed) = self.layer.values.get(key) else {
            self.missing("default.toml".to_owned(), key, expected);
            return None;
        };
        let value = read(&placed.raw);
        if value.is_none() {
            self.wrong(key, placed, expected);
        }
        value
    }

    /// Reads each table of a list; none if one of them is wrong.
    pub(crate) fn each<T>(
        &mut self,
        list: &TableList,
        read: impl Fn(&mut EntryReader<'_, 'a>) -> Option<T>,
    ) -> Option<Vec<T>> {
        let entries = self.layer.list(list).iter();
        let read = |entry| {
            let (reader, list) = (&mut *self, list.name);
            read(&mut EntryReader {
                reader,
                list,
                entry,
            })
        };
        // All errors are collected before the first one counts.
        let values: Vec<Option<T>> = entries.map(read).collect();
        values.into_iter().collect()
    }

    fn wrong(&mut self, key: &str, placed: &ValueWithOrigin, expected: &str) {
        self.problems.push(Problem {
            place: placed.origin.to_string(),
            key: key.to_owned(),
            text: format!("expected {expected}, got {}", placed.raw),
        });
    }

    fn missing(&mut self, place: String, key: &str, expected: &str) {
        self.problems.push(Problem {
            place,
            key: key.to_owned(),
            text: format!("missing; expected {expected}"),
        });
    }
}

/// Reads one table of a list.
pub(crate) struct EntryReader<'r, 'a> {
    reader: &'r mut Reader<'a>,
    list: &'static str,
    entry: &'a ListEntry,
}

impl EntryReader<'_, '_> {
    /// A setting of the table; `absent` is its default, if it is optional.
    pub(crate) fn value<T: Value>(&mut self, key: &str, absent: Option<T>) -> Option<T> {
        let path = format!("{}.{key}", self.list);
        let Some(placed) = self.entry.keys.get(key) else {
            if absent.is_none() {
                let place = self.entry.origin.to_string();
                self.reader.missing(place, &path, &T::expected());
            }
            return absent;
        };
        let value = T::read(&placed.raw);
        if value.is_none() {
            self.reader.wrong(&path, placed, &T::expected());
        }
        value
    }
}
