//! Prints lists and JSON, and formats the values that many commands print.

use std::fmt::Display;

use cassmail_server::print;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::json;

use super::api::ApiAnswer;

/// Prints indented JSON.
pub(super) fn print_json(value: &impl Serialize) {
    print::data(format!("{:#}", json!(value)));
}

/// Prints a list as JSON, or a line for each item.
pub(super) fn print_list<T>(list: &[ApiAnswer<T>], json: bool, line: impl Fn(&T) -> String) {
    if json {
        return print_json(&list);
    }
    for item in list {
        print::data(line(item));
    }
}

/// The API's name for an enum variant; "unknown" for a variant that only a later version has.
pub(super) fn word(variant: impl Serialize) -> String {
    let word = serde_json::to_value(variant).unwrap_or_default();
    word.as_str().unwrap_or("unknown").to_owned()
}

/// A value after its prefix; empty without a value.
pub(super) fn prefixed(prefix: &str, value: Option<impl Display>) -> String {
    value.map_or_else(String::new, |value| format!("{prefix}{value}"))
}

/// A text if a condition is met; else empty.
pub(super) fn only_if(condition: bool, text: &str) -> &str {
    if condition { text } else { "" }
}

/// The date (UTC) of a time in seconds since 1970.
pub(super) fn day(seconds: u64) -> String {
    timestamp(seconds).strftime("%Y-%m-%d").to_string()
}

/// The date and the time of day (UTC) of a time in seconds since 1970.
pub(super) fn moment(seconds: u64) -> String {
    timestamp(seconds).strftime("%Y-%m-%d %H:%M:%S").to_string()
}

pub(super) fn timestamp(seconds: u64) -> Timestamp {
    Timestamp::from_second(seconds.try_into().unwrap_or_default()).unwrap_or_default()
}
