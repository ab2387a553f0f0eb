//! Merges the defaults, a file and the environment. Later ones override single keys; one table of a
//! list, such as a listener, replaces the whole list.

use std::collections::BTreeMap;
use std::path::Path;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::DEFAULT;
use crate::environment;
use crate::error::{Problem, Problems};
use crate::known::KnownSettings;
use crate::old_names;
use crate::reader::Reader;
use crate::settings::{Settings, TableList};

/// A value as it was written.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum RawValue {
    Text(String),
    Integer(i64),
    Boolean(bool),
    List(Vec<RawValue>),
    /// A table whose keys the user chooses, such as the names of data centers.
    Table(BTreeMap<String, RawValue>),
    /// A type that no setting has, such as a date.
    Other(&'static str),
}

impl RawValue {
    pub(crate) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }
}

impl std::fmt::Display for RawValue {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Text(text) => quoted(f, text),
            Self::Integer(number) => write!(f, "{number}"),
            Self::Boolean(value) => write!(f, "{value}"),
            Self::List(items) => {
                let items: Vec<_> = items.iter().map(ToString::to_string).collect();
                write!(f, "[{}]", items.join(", "))
            }
            Self::Table(entries) => {
                f.write_str("{")?;
                for (index, (key, value)) in entries.iter().enumerate() {
                    let before = if index == 0 { " " } else { ", " };
                    f.write_str(before)?;
                    written_key(f, key)?;
                    write!(f, " = {value}")?;
                }
                f.write_str(if entries.is_empty() { "}" } else { " }" })
            }
            Self::Other(kind) => f.write_str(kind),
        }
    }
}

/// Writes a TOML key, with quotes if it needs them.
fn written_key(f: &mut std::fmt::Formatter<'_>, key: &str) -> std::fmt::Result {
    let is_bare = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_');
    if !key.is_empty() && key.chars().all(is_bare) {
        f.write_str(key)
    } else {
        quoted(f, key)
    }
}

/// Writes a basic TOML string, always on one line.
fn quoted(f: &mut std::fmt::Formatter<'_>, text: &str) -> std::fmt::Result {
    use std::fmt::Write as _;

    f.write_char('"')?;
    for letter in text.chars() {
        match letter {
            '"' | '\\' => write!(f, "\\{letter}")?,
            _ if letter.is_control() => write!(f, "\\u{:04X}", u32::from(letter))?,
            _ => f.write_char(letter)?,
        }
    }
    f.write_char('"')
}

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
    lists: BTreeMap<&'static str, Vec<ListEntry>>,
    /// All tables, also empty ones, and where they begin.
    pub(crate) tables: BTreeMap<String, Origin>,
}

/// Complete settings with the right types, and their origins.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// The settings.
    pub settings: Settings,
    pub(crate) layer: Layer,
}

impl Loaded {
    /// Where a setting was set: `FILE:LINE`, the name of a variable, or `default`.
    pub fn place(&self, key: &str) -> String {
        let placed = self.layer.values.get(key);
        placed.map_or_else(String::new, |placed| placed.origin.to_string())
    }

    /// Whether the setting, or the list of tables, comes from the file.
    pub fn is_of_file(&self, key: &str) -> bool {
        let value = self.layer.values.get(key).map(|placed| &placed.origin);
        let table = self.layer.lists.get(key).and_then(|list| list.first());
        let origin = value.or(table.map(|first| &first.origin));
        matches!(origin, Some(Origin::File { .. }))
    }
}

/// Loads the defaults, then a file (its name and its text), then the environment variables that
/// begin with `CASSMAIL_`. Later values override earlier ones.
///
/// # Errors
/// All errors, one line each: invalid TOML, unknown keys and variables, wrong values.
pub fn load(
    file: Option<(&str, &str)>,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Loaded, Problems> {
    let mut layer = parse(DEFAULT, &|_| Origin::Default)?;
    let known = KnownSettings::of(&layer);
    let mut problems = Vec::new();
    if let Some((name, text)) = file {
        let place = |offset| Origin::File {
            name: name.to_owned(),
            line: line_of(text, offset),
        };
        let mut own = parse(text, &place)?;
        problems.extend(old_names::replace(&mut own));
        problems.extend(known.unknown_keys(&own));
        layer.put_over(own);
    }
    let mut variables = Layer::default();
    for (variable, value) in environment {
        match environment::layer(&variable, &value, &known) {
            None => {}
            Some(Ok(own)) => variables.put_over(own),
            Some(Err(problem)) => problems.push(problem),
        }
    }
    problems.extend(old_names::replace(&mut variables));
    problems.extend(known.unknown_keys(&variables));
    layer.put_over(variables);
    layer.into_loaded(problems)
}

/// Loads one setting like [`load`], whatever mistakes the rest of the file and of the environment
/// has. All other settings have their defaults.
///
/// # Errors
/// A wrong value of this setting, or invalid TOML that may hide it.
pub fn load_only(
    key: &str,
    (name, text): (&str, &str),
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Loaded, Problems> {
    let mut layer = parse(DEFAULT, &|_| Origin::Default)?;
    let known = KnownSettings::of(&layer);
    let last_word = key.rsplit('.').next().unwrap_or(key);
    let text = without_invalid_lines(text, last_word);
    let mut own = parse(&text, &|offset| Origin::File {
        name: name.to_owned(),
        line: line_of(&text, offset),
    })?;
    for (variable, value) in environment {
        if let Some(Ok(upper)) = environment::layer(&variable, &value, &known) {
            own.put_over(upper);
        }
    }
    layer.values.extend(own.values.remove_entry(key));
    layer.into_loaded(Vec::new())
}

/// Empties the lines that are not valid TOML, up to the first that contains `word`.
fn without_invalid_lines(text: &str, word: &str) -> String {
    /// Each one costs a pass over the text.
    const MAX_INVALID_LINES: usize = 20;
    let mut lines: Vec<&str> = text.split('\n').collect();
    for _ in 0..MAX_INVALID_LINES {
        let text = lines.join("\n");
        let span = DeTable::parse(&text).err().and_then(|error| error.span());
        match span.map(|span| line_of(&text, span.start) - 1) {
            Some(index) if !lines[index].contains(word) => lines[index] = "",
            _ => break,
        }
    }
    lines.join("\n")
}

/// Loads like [`load`], from a file.
///
/// # Errors
/// As [`load`], and a file that cannot be read.
pub fn load_path(
    path: &Path,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Loaded, Problems> {
    let name = path.display().to_string();
    let text = std::fs::read_to_string(path).map_err(|error| {
        Problems(vec![Problem {
            place: name.clone(),
            key: String::new(),
            text: format!("failed to read the configuration: {error}"),
        }])
    })?;
    load(Some((&name, &text)), environment)
}

impl Layer {
    /// Reads the settings; fails if that adds to `problems`, or if there are some already.
    fn into_loaded(self, mut problems: Vec<Problem>) -> Result<Loaded, Problems> {
        let mut reader = Reader::new(&self);
        let settings = Settings::read(&mut reader);
        problems.extend(reader.into_problems());
        match settings {
            Some(settings) if problems.is_empty() => Ok(Loaded {
                settings,
                layer: self,
            }),
            _ => Err(Problems(problems)),
        }
    }

    fn put_over(&mut self, upper: Self) {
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
            DeValue::Table(inner) if !OWN_KEYS.contains(&old_names::present_name(path)) => {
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
const OWN_KEYS: [&str; 2] = ["store.cassandra.replication", "tls.additional_certificates"];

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

/// Reads TOML into dotted keys. `place` tells the origin of an octet in the text.
fn parse(text: &str, place: &impl Fn(usize) -> Origin) -> Result<Layer, Problems> {
    let table = DeTable::parse(text).map_err(|error| {
        let offset = error.span().map_or(0, |span| span.start);
        // The parser's message about one error may have several lines.
        let message = error.message().replace('\n', ", ");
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

fn line_of(text: &str, offset: usize) -> usize {
    text.bytes()
        .take(offset)
        .filter(|&byte| byte == b'\n')
        .count()
        + 1
}

pub(crate) fn raw(value: &DeValue<'_>) -> RawValue {
    match value {
        DeValue::String(text) => RawValue::Text(text.to_string()),
        DeValue::Boolean(value) => RawValue::Boolean(*value),
        DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix()).map_or(
            RawValue::Other("a number that is too large"),
            RawValue::Integer,
        ),
        DeValue::Array(items) => {
            RawValue::List(items.iter().map(|item| raw(item.get_ref())).collect())
        }
        DeValue::Float(_) => RawValue::Other("a number with a fraction"),
        DeValue::Datetime(_) => RawValue::Other("a date"),
        DeValue::Table(table) => {
            let entries = table.iter();
            RawValue::Table(
                entries
                    .map(|(key, value)| (key.get_ref().to_string(), raw(value.get_ref())))
                    .collect(),
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_setting_is_loaded_in_spite_of_other_mistakes() {
        let stray = [("CASSMAIL_URL".to_owned(), "x".to_owned())];
        for mistake in [
            "",
            "no_such = 1",
            "hostname = 5",
            "hostname = \"open",
            "what",
        ] {
            for text in [
                format!("drop_dir = '/drop'\n{mistake}\n"),
                format!("{mistake}\ndrop_dir = '/drop'\n"),
            ] {
                let loaded = load_only("drop_dir", ("a.toml", &text), stray.clone()).unwrap();
                let folder = loaded.settings.identity.drop_dir;
                assert_eq!(folder, Some("/drop".into()), "{text}");
            }
        }
        for wrong in ["drop_dir = []", "drop_dir = /drop"] {
            load_only("drop_dir", ("a.toml", wrong), []).unwrap_err();
        }
    }
}
