//! Loads the configuration: merges the defaults, a file and the environment. Later ones override
//! single keys; one table of a list, such as a listener, replaces the whole list.

use std::path::Path;

use toml::de::DeTable;

use crate::error::{Problem, Problems};
use crate::known::KnownSettings;
use crate::layer::{Layer, Origin, line_of, parse};
use crate::old_names::OLD_NAMES;
use crate::reader::Reader;
use crate::settings::Settings;
use crate::{DEFAULT, environment, imap_listeners};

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
        problems.extend(replace_old_names(&mut own));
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
    problems.extend(replace_old_names(&mut variables));
    problems.extend(known.unknown_keys(&variables));
    layer.put_over(variables);
    imap_listeners::add_to_defaults(&mut layer)?;
    into_loaded(layer, problems)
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
    into_loaded(layer, Vec::new())
}

/// Empties the lines that are not valid TOML, up to the first that contains `word`.
fn without_invalid_lines(text: &str, word: &str) -> String {
    /// Maximum number of invalid lines that are skipped: each costs a pass over the text.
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

/// Reads the settings; fails if that adds to `problems`, or if there are some already.
fn into_loaded(layer: Layer, mut problems: Vec<Problem>) -> Result<Loaded, Problems> {
    let mut reader = Reader::new(&layer);
    let settings = Settings::read(&mut reader);
    problems.extend(reader.into_problems());
    match settings {
        Some(settings) if problems.is_empty() => Ok(Loaded { settings, layer }),
        _ => Err(Problems(problems)),
    }
}

/// Gives the values of a file, or of the environment, their present names. Returns the errors for
/// settings that have both names there: their values may differ.
fn replace_old_names(layer: &mut Layer) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (old, present) in OLD_NAMES {
        let Some(value) = layer.values.remove(old) else {
            continue;
        };
        if let Some(other) = layer.values.get(present) {
            problems.push(Problem {
                place: value.origin.to_string(),
                key: old.to_owned(),
                text: format!(
                    "this is the old name of {present}, which is set, too ({}); remove one of them",
                    other.origin
                ),
            });
        } else {
            layer.values.insert(present.to_owned(), value);
        }
    }
    problems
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
