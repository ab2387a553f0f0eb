//! One layer of the configuration (the defaults, a file or the environment): its values by their
//! dotted keys, each with its origin.

use std::collections::BTreeMap;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::error::{Problem, Problems};
use crate::lists::TableList;
use crate::old_names;
use crate::raw_value::{RawValue, raw};

/// Where a value came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// `default.toml`.
    Default,
    /// A file and a line in it.
    File {
        /// The file's name.
        name: String,
        /// The line, from 1.
        line: usize,
    },
    /// A variable of the environment.
    Environment(String),
}

impl std::fmt::Display for Origin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::File { name, line } => write!(f, "{name}:{line}"),
            Self::Environment(variable) => f.write_str(variable),
        }
    }
}

/// A value and its origin.
#[derive(Debug, Clone)]
pub(crate) struct ValueWithOrigin {
    pub(crate) raw: RawValue,
    pub(crate) origin: Origin,
}

/// One table of a list, such as one `[[listener]]`, and where it begins.
#[derive(Debug, Clone)]
pub(crate) struct ListEntry {
    pub(crate) origin: Origin,
    pub(crate) keys: BTreeMap<String, ValueWithOrigin>,
}

/// Values by their dotted keys.
#[derive(Debug, Clone, Default)]
pub(crate) struct Layer {
    pub(crate) values: BTreeMap<String, ValueWithOrigin>,
    /// The tables of each list, by its name.
    pub(crate) lists: BTreeMap<&'static str, Vec<ListEntry>>,
    /// All tables, also empty ones, and where they begin.
    pub(crate) tables: BTreeMap<String, Origin>,
}

impl Layer {
    pub(crate) fn put_over(&mut self, upper: Self) {
        self.values.extend(upper.values);
        self.tables.extend(upper.tables);
        self.lists.extend(upper.lists);
    }

    /// The tables of a list, such as the listeners.
    pub(crate) fn list(&self, list: &TableList) -> &[ListEntry] {
        self.lists.get(list.name).map_or(&[], Vec::as_slice)
    }

    /// A layer with a single value that is not from a file.
    pub(crate) fn of_value(key: &str, value: &DeValue<'_>, origin: &Origin) -> Self {
        let mut layer = Self::default();
        layer.insert(key, value, origin.clone(), &|_| origin.clone());
        layer
    }

    fn insert(
        &mut self,
        path: &str,
        value: &DeValue<'_>,
        origin: Origin,
        place: &impl Fn(usize) -> Origin,
    ) {
        match value {
            DeValue::Table(inner) if !FREE_KEY_TABLES.contains(&old_names::present_name(path)) => {
                self.flatten(inner, &format!("{path}."), place);
                self.tables.insert(path.to_owned(), origin);
            }
            other => match (TableList::named(path), other) {
                (Some(list), DeValue::Array(items)) if is_of_tables(items) => {
                    let entries = items.iter().map(|item| entry(item, place));
                    self.lists.insert(list.name, entries.collect());
                }
                _ => {
                    let raw = raw(other);
                    self.values
                        .insert(path.to_owned(), ValueWithOrigin { raw, origin });
                }
            },
        }
    }

    fn flatten(&mut self, table: &DeTable<'_>, prefix: &str, place: &impl Fn(usize) -> Origin) {
        for (key, value) in table {
            let path = format!("{prefix}{}", key.get_ref());
            self.insert(&path, value.get_ref(), place(key.span().start), place);
        }
    }
}

/// The settings whose value is a table with keys that the user chooses.
const FREE_KEY_TABLES: [&str; 2] = ["store.cassandra.replication", "tls.additional_certificates"];

fn is_of_tables(items: &[Spanned<DeValue<'_>>]) -> bool {
    let is_table = |item: &Spanned<DeValue<'_>>| matches!(item.get_ref(), DeValue::Table(_));
    !items.is_empty() && items.iter().all(is_table)
}

fn entry(item: &Spanned<DeValue<'_>>, place: &impl Fn(usize) -> Origin) -> ListEntry {
    let mut inner = Layer::default();
    if let DeValue::Table(table) = item.get_ref() {
        inner.flatten(table, "", place);
    }
    ListEntry {
        origin: place(item.span().start),
        keys: inner.values,
    }
}

/// Reads TOML into dotted keys. `place` gives the origin for a byte offset in the text.
pub(crate) fn parse(text: &str, place: &impl Fn(usize) -> Origin) -> Result<Layer, Problems> {
    let table = DeTable::parse(text).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        // The parser's message about one error may have several lines.
        let mut message = error.message().replace('\n', ", ");
        if message == "duplicate key"
            && let Some(name) = error.span().and_then(|span| text.get(span))
        {
            message = format!(
                "{message} {name}: a table or a setting may stand only once; merge the two"
            );
        }
        Problems(vec![Problem {
            place: place(offset).to_string(),
            key: String::new(),
            text: format!("not valid TOML: {message}"),
        }])
    })?;
    let mut layer = Layer::default();
    layer.flatten(table.get_ref(), "", place);
    Ok(layer)
}

pub(crate) fn line_of(text: &str, offset: usize) -> usize {
    text.bytes()
        .take(offset)
        .filter(|&byte| byte == b'\n')
        .count()
        + 1
}
