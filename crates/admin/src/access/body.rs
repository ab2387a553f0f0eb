//! Reads the bodies of requests, and hides secrets in what the audit log stores.

use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use bytes::Bytes;
use cassmail_mail::Clock;
use cassmail_store::encryption::KeyIdError;
use http_body_util::{BodyExt as _, Collected, LengthLimitError, Limited};
use serde_json::Value;

use crate::api::Definition;
use crate::problem::Problem;

/// The largest body in octets. An import of 1000 accounts with the longest passwords, each octet
/// escaped, is smaller.
const MAX_BODY_SIZE: usize = 8 << 20;

/// The largest body that lists a mailbox, in bytes: enough for 500,000 messages of a Maildir.
const MAX_LISTING_BODY_SIZE: usize = 64 << 20;

/// The time limit for reading a body.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// Reads a whole body. Fails if it is too large for its call, or slower than [`READ_TIMEOUT`].
pub(super) async fn read(
    body: Body,
    call: &Definition,
    clock: &dyn Clock,
) -> Result<Bytes, Problem> {
    let limit = if call.lists_mailbox {
        MAX_LISTING_BODY_SIZE
    } else {
        MAX_BODY_SIZE
    };
    let whole = Limited::new(body, limit).collect();
    // Both branches are cancel safe: a late body is refused.
    let read = tokio::select! {
        biased;
        read = whole => read,
        () = clock.sleep(READ_TIMEOUT) => {
            let text = "the request body did not arrive in time";
            return Err(Problem::new(StatusCode::REQUEST_TIMEOUT, text));
        }
    };
    match read.map(Collected::to_bytes) {
        Ok(body) if call.takes_key_id && has_key(&body) => {
            Err(Problem::invalid("id", KeyIdError.to_string()))
        }
        Ok(body) => Ok(body),
        Err(error) if error.is::<LengthLimitError>() => {
            let text = format!("expected a request body of at most {limit} bytes");
            Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, text))
        }
        Err(_) => {
            let text = "the request body is incomplete";
            Err(Problem::new(StatusCode::BAD_REQUEST, text))
        }
    }
}

/// Whether a body has many more hexadecimal digits in a row than a key ID.
fn has_key(body: &[u8]) -> bool {
    const MAX_DIGITS: usize = 15;
    body.split(|byte| !byte.is_ascii_hexdigit())
        .any(|digits| digits.len() > MAX_DIGITS)
}

/// Replaces a secret in the audit log.
const HIDDEN: &str = "(not shown)";

/// Replaces all secrets, so that they cannot be read later.
pub(super) fn without_secrets(mut value: Value) -> Value {
    hide(&mut value);
    value
}

fn hide(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                if is_secret(name) && !value.is_null() {
                    *value = Value::String(HIDDEN.to_owned());
                } else {
                    hide(value);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(hide),
        _ => {}
    }
}

fn is_secret(name: &str) -> bool {
    name == "code"
        || ["password", "secret", "token", "hash"]
            .iter()
            .any(|word| name.to_ascii_lowercase().contains(word))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn secrets_are_hidden_in_nested_values() {
        let body = json!([{ "address": "a@x.example", "password": "x", "Password_Hash": null,
            "more": { "token": ["x"], "days": 3 } }]);
        let shown = json!([{ "address": "a@x.example", "password": HIDDEN, "Password_Hash": null,
            "more": { "token": HIDDEN, "days": 3 } }]);
        assert_eq!(without_secrets(body), shown);
    }
}
