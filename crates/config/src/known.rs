//! The known settings, and the errors for unknown ones.

use crate::error::{Problem, closest};
use crate::layer::{Layer, Origin};
use crate::lists::{LISTS, TableList};

/// The names in `default.toml`.
pub(crate) struct KnownSettings {
    keys: Vec<String>,
    tables: Vec<String>,
}

impl KnownSettings {
    /// The names of the base layer.
    pub(crate) fn of(base: &Layer) -> Self {
        Self {
            keys: base.values.keys().cloned().collect(),
            tables: base.tables.keys().cloned().collect(),
        }
    }

    /// Everything that can be set as a whole: the settings, and the lists of tables.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> {
        let lists = LISTS.into_iter().map(|list| list.name);
        self.keys.iter().map(String::as_str).chain(lists)
    }

    /// The errors for unknown names in a layer, and for tables in place of settings.
    pub(crate) fn unknown_keys(&self, layer: &Layer) -> Vec<Problem> {
        let values = layer
            .values
            .iter()
            .map(|(key, placed)| (key, &placed.origin));
        let values = values.filter_map(|(key, origin)| self.unknown_value(key, origin));
        let tables = layer.tables.iter();
        let tables = tables.filter_map(|(key, origin)| self.unknown_table(key, origin, layer));
        let lists = LISTS.into_iter();
        let lists = lists.flat_map(|list| unknown_in(list, layer));
        values.chain(tables).chain(lists).collect()
    }

    fn unknown_value(&self, key: &str, origin: &Origin) -> Option<Problem> {
        if self.keys.iter().any(|known| known == key) {
            None
        } else if let Some(list) = TableList::named(key) {
            Some(problem(origin, key, needs_tables(list)))
        } else if self.tables.iter().any(|known| known == key) {
            let text = format!("expected a table; write [{key}] on a line above its settings");
            Some(problem(origin, key, text))
        } else if LISTS.iter().any(|list| is_in(list, key)) {
            // The error of the table covers it.
            None
        } else {
            Some(no_such_setting(key, origin, self.keys()))
        }
    }

    /// The settings in an unknown table are reported one by one, so the table itself is reported
    /// only if it is empty.
    fn unknown_table(&self, key: &str, origin: &Origin, layer: &Layer) -> Option<Problem> {
        let inside = format!("{key}.");
        let is_empty = !layer.values.keys().any(|value| value.starts_with(&inside));
        if let Some(list) = TableList::named(key) {
            Some(problem(origin, key, needs_tables(list)))
        } else if is_empty && !self.tables.iter().any(|known| known == key) {
            let tables = self.tables.iter().map(String::as_str);
            Some(no_such_setting(key, origin, tables))
        } else {
            None
        }
    }
}

/// The errors for unknown settings in the tables of a list.
fn unknown_in(list: &'static TableList, layer: &Layer) -> Vec<Problem> {
    let settings = layer.list(list).iter().flat_map(|entry| &entry.keys);
    let unknown = settings.filter(|(key, _)| !list.keys.contains(&key.as_str()));
    let known = || list.keys.iter().copied();
    unknown
        .map(|(key, placed)| no_such_setting(key, &placed.origin, known()))
        .collect()
}

/// Whether a setting seems to be in a single table with the name of a list.
fn is_in(list: &TableList, key: &str) -> bool {
    let inside = key.strip_prefix(list.name);
    inside.is_some_and(|inside| inside.starts_with('.'))
}

fn needs_tables(TableList { name, needed, .. }: &TableList) -> String {
    let one = name.rsplit('.').next().unwrap_or(name);
    format!("expected a table for each {one}; write [[{name}]] on a line above its {needed}")
}

fn no_such_setting<'a>(
    key: &str,
    origin: &Origin,
    known: impl Iterator<Item = &'a str>,
) -> Problem {
    let text = match closest(key, known) {
        Some(name) => format!("no such setting; did you mean {name}?"),
        None => "no such setting; list all with: cassmail config default".to_owned(),
    };
    problem(origin, key, text)
}

fn problem(origin: &Origin, key: &str, text: String) -> Problem {
    Problem {
        place: origin.to_string(),
        key: key.to_owned(),
        text,
    }
}
