//! Reads the answer of rspamd.

use serde_json::Value;

use super::decision::Content;

/// rspamd's default `task_timeout`. It then answers with what it has, and does not say so.
const TASK_TIMEOUT_SECONDS: f64 = 8.0;

/// Maximum size of all header fields that are taken from an answer, and of one of their lines.
const MAX_FIELDS_SIZE: usize = 16 * 1024;
const MAX_LINE_LENGTH: usize = 900;

/// What the content filter wants done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FilterAction {
    Deliver(Content),
    /// With a text for the sender, perhaps.
    Defer(Option<String>),
    Reject(Option<String>),
}

/// The answer of the content filter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterAnswer {
    pub(super) action: FilterAction,
    /// The header fields that it proposes, with their line ends.
    pub fields: String,
    /// Its action and score, for the message trace.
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
            // Nothing is hidden here.
            "discard" | "quarantine" => FilterAction::Deliver(Content::Dangerous),
            _ => FilterAction::Deliver(Content::Spam),
        };
        let word = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
        let name: String = name.chars().take(30).map(word).collect();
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

/// A failed virus scan is only a symbol without points, whose name the administrator chooses but
/// for its end. Its group tells it from a failed look-up in a block list.
fn has_scanner_failed(answer: &Value) -> bool {
    let mut symbols = answer["symbols"].as_object().into_iter().flatten();
    answer["groups"]["antivirus"].is_object()
        && symbols.any(|(name, symbol)| name.ends_with("_FAIL") && symbol["score"] == 0.0)
}

/// Only `X-Spam*` is taken, and not the flag: that follows the rules of the recipient.
fn proposed_fields(proposals: &Value) -> String {
    let mut fields = String::new();
    for (name, proposal) in proposals.as_object().into_iter().flatten() {
        let lower = name.to_ascii_lowercase();
        let is_name =
            name.len() < 80 && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-');
        if !is_name || !lower.starts_with("x-spam") || lower == "x-spam-flag" {
            continue;
        }
        let values = proposal
            .as_array()
            .map_or(std::slice::from_ref(proposal), Vec::as_slice);
        for value in values
            .iter()
            .filter_map(|one| one.as_str().or(one["value"].as_str()))
        {
            let printable = |c| if matches!(c, ' '..='~') { c } else { '?' };
            let shown = |line: &str| line.chars().take(MAX_LINE_LENGTH).map(printable).collect();
            let lines = value.lines().map(str::trim).filter(|line| !line.is_empty());
            let field = format!(
                "{name}: {}\r\n",
                lines.map(shown).collect::<Vec<String>>().join("\r\n\t")
            );
            if fields.len() + field.len() <= MAX_FIELDS_SIZE {
                fields.push_str(&field);
            }
        }
    }
    fields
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
