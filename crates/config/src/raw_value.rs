//! A TOML value before it gets the type of its setting, and its text form.

use std::collections::BTreeMap;

use toml::de::DeValue;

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
    /// A text value. A private key in place of its path is dropped here, so that no error or log
    /// line can quote it.
    pub(crate) fn from_text(text: &str) -> Self {
        /// `-----BEGIN` in Base64, as the secrets of Kubernetes have it.
        const ENCODED_PEM: &str = "LS0tLS1CRUdJT";

        if text.contains("PRIVATE KEY-----") || text.starts_with(ENCODED_PEM) {
            return Self::Other("PEM text; save it in a file, and name that file");
        }
        Self::Text(text.to_owned())
    }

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

pub(crate) fn raw(value: &DeValue<'_>) -> RawValue {
    match value {
        DeValue::String(text) => RawValue::from_text(text),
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
