//! Bounds of rules, as they are asked for: of retention and of quotas.

use cassmail_store::directory::Bound;
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::Value;

use super::Size;
use crate::problem::Problem;

/// A number, as it is shown: 0 is no limit. Or a text: a number over 0, `none` or `default`.
/// The text of a size may have a unit.
#[derive(Clone, Serialize)]
pub struct RequestedBound(pub String);

impl<'de> Deserialize<'de> for RequestedBound {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Value::deserialize(deserializer)? {
            Value::Number(number) if number.as_u64() == Some(0) => Ok(Self("none".to_owned())),
            Value::Number(number) => Ok(Self(number.to_string())),
            Value::String(text) => Ok(Self(text)),
            _ => Err(de::Error::custom("expected a number, none or default")),
        }
    }
}

/// Reads the bound in this field. Outer none: it is omitted, and not changed. Inner none: the rule
/// above holds.
pub(crate) fn read(name: &str, bound: Option<&RequestedBound>) -> Result<Change, Problem> {
    read_with(name, bound, "a number above 0", |text| text.parse().ok())
}

/// Reads a bound in bytes, whose text may have a unit; see [`read`].
pub(crate) fn read_size(name: &str, bound: Option<&RequestedBound>) -> Result<Change, Problem> {
    let bytes = |text: &str| text.parse().ok().map(|Size(bytes)| bytes);
    read_with(name, bound, "a size above 0 such as 2GiB", bytes)
}

fn read_with(
    name: &str,
    bound: Option<&RequestedBound>,
    expected: &str,
    number: fn(&str) -> Option<u64>,
) -> Result<Change, Problem> {
    let Some(RequestedBound(text)) = bound else {
        return Ok(None);
    };
    match (text.as_str(), number(text)) {
        ("default", _) => Ok(Some(None)),
        ("none", _) => Ok(Some(Some(Bound::None))),
        (_, Some(number @ 1..)) => Ok(Some(Some(Bound::from(number)))),
        _ => {
            let text = format!("expected {expected}, none or default, got {text:?}");
            Err(Problem::invalid(name, text))
        }
    }
}

/// The change of a bound.
type Change = Option<Option<Bound>>;
