//! Sends requests to the HTTP API as octets.

use std::io::{Read as _, Write as _};

use crate::Wire;

/// The whole response to a request such as `GET /v1/self`, with its header; `token` may be empty.
///
/// # Panics
///
/// If the connection fails, or the response is not UTF-8.
pub fn ask(wire: Wire, request: &str, token: &str) -> String {
    ask_with(wire, request, token, "", "")
}

/// Sends a request like [`ask`], with additional header lines, each with its line end, and a JSON
/// body.
///
/// # Panics
///
/// If the connection fails, or the response is not UTF-8.
pub fn ask_with(mut wire: Wire, request: &str, token: &str, more: &str, body: &str) -> String {
    let authorization = if token.is_empty() {
        String::new()
    } else {
        format!("Authorization: Bearer {token}\r\n")
    };
    let words = format!(
        "{request} HTTP/1.1\r\nHost: here.example\r\n{authorization}{more}\
         Content-Type: application/json\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
        body.len()
    );
    wire.write_all(words.as_bytes()).expect("it listens");
    let mut answer = Vec::new();
    // Some connections end without `close_notify`.
    let _ = wire.read_to_end(&mut answer);
    String::from_utf8(answer).expect("answers are text")
}
