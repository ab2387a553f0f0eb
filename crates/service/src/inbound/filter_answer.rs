//! Reads the answer of rspamd.

use serde_json::Value;

use super::decision::Content;

/// rspamd's default `task_timeout`. After it, rspamd returns partial results without saying so.
/// It is 8 seconds, but the timer and the reported time are not measured by the same clock.
const TASK_TIMEOUT_SECONDS: f64 = 7.9;

/// Maximum size of all header fields that are taken from an answer, in bytes.
const MAX_FIELDS_SIZE: usize = 16 * 1024;

/// Maximum number of characters in one line of a proposed header field.
const MAX_LINE_LENGTH: usize = 900;

/// What the content filter wants done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FilterAction {
    Deliver(Content),
    /// Answer 4xx, with the filter's text for the sender if it gave one.
    Defer(Option<String>),
    /// Answer 5xx, with the filter's text for the sender if it gave one.
    Reject(Option<String>),
}

/// The answer of the content filter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterAnswer {
    pub(super) action: FilterAction,
    /// The header fields that the filter proposes, with their line ends.
    pub fields: String,
    /// The filter's action and score, for the message trace.
    pub(super) summary: String,
    pub(super) has_scanner_failed: bool,
    /// Whether checks may have been cut short, as by a scanner that hangs.
    pub(super) is_late: bool,
}

impl FilterAnswer {
    /// Reads an answer to `/checkv2`; none if it has no action.
    pub fn parse(json: &[u8]) -> Option<Self> {
        // Symbols repeat parts of the message, in any encoding.
        let answer: Value = serde_json::from_str(&String::from_utf8_lossy(json)).ok()?;

        let name = answer["action"].as_str()?;
        let text = answer["messages"]["smtp_message"]
            .as_str()
            .map(str::to_owned);
        let action = match name {
            "no action" | "greylist" => FilterAction::Deliver(Content::Clean),
            "soft reject" => FilterAction::Defer(text),
            "reject" => FilterAction::Reject(text),
            // cassmail never drops mail silently, and has no quarantine.
            "discard" | "quarantine" => FilterAction::Deliver(Content::Dangerous),
            _ => FilterAction::Deliver(Content::Spam),
        };

        let sanitize = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
        let name: String = name.chars().take(30).map(sanitize).collect();
        let score = answer["score"]
            .as_f64()
            .unwrap_or_default()
            .clamp(-1e6, 1e6);

        Some(Self {
            action,
            fields: proposed_fields(&answer["milter"]["add_headers"]),
            summary: format!("rspamd={name} score={score:.1}"),
            has_scanner_failed: has_scanner_failed(&answer),
            is_late: answer["time_real"].as_f64() >= Some(TASK_TIMEOUT_SECONDS),
        })
    }
}

/// Whether the virus scan failed. rspamd only reports a symbol with a score of 0, whose
/// configurable name ends in `_FAIL`. A failed block list lookup looks the same, but does not add
/// the group `antivirus`.
fn has_scanner_failed(answer: &Value) -> bool {
    let mut symbols = answer["symbols"].as_object().into_iter().flatten();
    answer["groups"]["antivirus"].is_object()
        && symbols.any(|(name, symbol)| name.ends_with("_FAIL") && symbol["score"] == 0.0)
}

/// The header fields that are accepted from rspamd's `add_headers`, with their line ends.
fn proposed_fields(proposals: &Value) -> String {
    let mut fields = String::new();
    for (name, proposal) in proposals.as_object().into_iter().flatten() {
        if !is_allowed_field(name) {
            continue;
        }

        let values = proposal
            .as_array()
            .map_or(std::slice::from_ref(proposal), Vec::as_slice)
            .iter()
            .filter_map(|entry| entry.as_str().or(entry["value"].as_str()));
        for value in values {
            let field = folded_field(name, value);
            if fields.len() + field.len() <= MAX_FIELDS_SIZE {
                fields.push_str(&field);
            }
        }
    }
    fields
}

/// Only `X-Spam*` is allowed, except `X-Spam-Flag`, which the rules of the recipient decide.
fn is_allowed_field(name: &str) -> bool {
    let is_valid = name.len() < 80 && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
    let name = name.to_ascii_lowercase();
    is_valid && name.starts_with("x-spam") && name != "x-spam-flag"
}

/// A header field in printable ASCII. Its lines are folded, so the value cannot begin a new field.
fn folded_field(name: &str, value: &str) -> String {
    let printable = |c| if matches!(c, ' '..='~') { c } else { '?' };
    let lines: Vec<String> = value
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .map(|line| line.chars().take(MAX_LINE_LENGTH).map(printable).collect())
        .collect();
    format!("{name}: {}\r\n", lines.join("\r\n\t"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_action_has_its_meaning_and_unknown_ones_are_spam() {
        let text = || Some("why".to_owned());
        for (name, action) in [
            ("no action", FilterAction::Deliver(Content::Clean)),
            ("greylist", FilterAction::Deliver(Content::Clean)),
            ("add header", FilterAction::Deliver(Content::Spam)),
            ("rewrite subject", FilterAction::Deliver(Content::Spam)),
            ("discard", FilterAction::Deliver(Content::Dangerous)),
            ("phishing", FilterAction::Deliver(Content::Spam)),
            ("soft reject", FilterAction::Defer(text())),
            ("reject", FilterAction::Reject(text())),
        ] {
            let json = format!(r#"{{"action":"{name}","messages":{{"smtp_message":"why"}}}}"#);
            assert_eq!(FilterAnswer::parse(json.as_bytes()).unwrap().action, action);
        }

        for json in [
            "",
            "pong",
            "[]",
            r#"{"error":"timeout"}"#,
            r#"{"action":1}"#,
        ] {
            assert_eq!(FilterAnswer::parse(json.as_bytes()), None, "{json}");
        }
    }

    #[test]
    fn only_fields_about_spam_are_taken_and_their_values_stay_in_them() {
        let json = br#"{"action":"no action","milter":{"add_headers":{
            "Authentication-Results":"mx; spf=pass", "X-Spam-Flag":"NO", "X-Spam: a\r\nTo":"b",
            "X-Spam-Level":[{"value":"*","order":1},"**"],
            "X-Spamd-Result":{"value":"one\n\ttwo\r\n\r\nFrom: boss\rx"}}}}"#;

        assert_eq!(
            FilterAnswer::parse(json).unwrap().fields,
            "X-Spam-Level: *\r\nX-Spam-Level: **\r\n\
             X-Spamd-Result: one\r\n\ttwo\r\n\tFrom: boss?x\r\n"
        );
    }
}
