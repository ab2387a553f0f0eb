//! Settings from environment variables: `CASSMAIL_SMTP__MAX_RECIPIENTS` is `smtp.max_recipients`.

use std::borrow::Cow;

use toml::de::DeValue;

use crate::error::{Problem, closest};
use crate::known::KnownSettings;
use crate::layer::{Layer, Origin};
use crate::old_names::OLD_NAMES;

const PREFIX: &str = "CASSMAIL_";

/// The layer with the setting of one variable; none if the variable does not begin with
/// `CASSMAIL_`, or was set by Kubernetes.
pub(crate) fn layer(
    variable: &str,
    value: &str,
    known: &KnownSettings,
) -> Option<Result<Layer, Problem>> {
    if !variable.starts_with(PREFIX) {
        return None;
    }
    let old_names = OLD_NAMES.iter().map(|(old, _)| *old);
    let mut keys = known.keys().chain(old_names);
    let Some(key) = keys.find(|key| variable_of(key) == variable) else {
        let is_foreign = is_of_kubernetes(variable, value);
        return (!is_foreign).then(|| Err(no_such_setting(variable, known)));
    };
    let origin = Origin::Environment(variable.to_owned());
    Some(Ok(Layer::of_value(key, &parse(value), &origin)))
}

/// Whether a variable has one of the forms in which Kubernetes tells each pod about each Service of
/// its namespace, such as `cassmail` or `cassmail-smtp`.
fn is_of_kubernetes(variable: &str, value: &str) -> bool {
    const PROTOCOLS: [&str; 3] = ["TCP", "UDP", "SCTP"];
    let is_protocol = |word: &str| PROTOCOLS.contains(&word);
    let is_port = |word: &str| word.parse::<u16>().is_ok();
    let words: Vec<&str> = variable.split('_').collect();
    match words[..] {
        [.., "SERVICE", "HOST"] => true,
        // With or without the name of the port.
        _ if variable.contains("_SERVICE_PORT") => is_port(value),
        [.., "PORT"] if value.contains("://") => true,
        [.., "PORT", port, protocol] | [.., "PORT", port, protocol, "PROTO" | "PORT" | "ADDR"] => {
            is_port(port) && is_protocol(protocol)
        }
        _ => false,
    }
}

fn no_such_setting(variable: &str, known: &KnownSettings) -> Problem {
    let key = variable.trim_start_matches(PREFIX).to_lowercase();
    let text = match closest(&key.replace("__", "."), known.keys()) {
        Some(key) => format!("no such setting; did you mean {}?", variable_of(key)),
        None => "no such setting; list all with: cassmail config default".to_owned(),
    };
    Problem {
        place: variable.to_owned(),
        key: String::new(),
        text,
    }
}

fn variable_of(key: &str) -> String {
    format!("{PREFIX}{}", key.replace('.', "__").to_uppercase())
}

/// Reads a TOML value, or text without quotes: `5m` means the same as `"5m"`.
fn parse(value: &str) -> DeValue<'_> {
    let text = DeValue::String(Cow::Borrowed(value));
    match DeValue::parse(value).map(toml::Spanned::into_inner) {
        // No setting is a fraction or a date, but a text may look like one.
        Ok(DeValue::Float(_) | DeValue::Datetime(_)) | Err(_) => text,
        Ok(parsed) => parsed,
    }
}
