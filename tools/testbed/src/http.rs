//! Sends HTTP requests, each on a connection of its own.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::Wire;

/// Time limit for an answer of the monitoring port.
const MONITORING_TIMEOUT: Duration = Duration::from_secs(10);

/// Sends a request such as `GET /v1/self`, and returns the whole response. `header` has the lines
/// other than `Content-Length` and `Connection`, each with its line end.
pub fn http_request(
    mut stream: impl Read + Write,
    request: &str,
    header: &str,
    body: &str,
) -> Result<String> {
    let length = body.len();
    let header = format!("{header}Content-Length: {length}\r\nConnection: close\r\n");
    stream.write_all(format!("{request} HTTP/1.1\r\n{header}\r\n{body}").as_bytes())?;

    let mut response = Vec::new();
    match stream.read_to_end(&mut response) {
        Err(error) if error.kind() == ErrorKind::WouldBlock => Err(error).context("timeout"),
        // Some connections end with a reset, or without `close_notify`.
        _ => Ok(String::from_utf8(response)?),
    }
}

/// The status code and the body of a page of the monitoring port.
pub fn monitoring_page(address: SocketAddr, path: &str) -> Result<(u16, String)> {
    let stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(MONITORING_TIMEOUT))?;
    let response = http_request(stream, &format!("GET {path}"), "Host: localhost\r\n", "")?;

    let (header, body) = response.split_once("\r\n\r\n").context("no response")?;
    let status = header.split(' ').nth(1).context("no status")?;
    Ok((status.parse()?, body.to_owned()))
}

/// The whole response to a request such as `GET /v1/self`, with its header; `token` may be empty.
pub fn ask(wire: Wire, request: &str, token: &str) -> String {
    ask_with(wire, request, token, "", "")
}

/// Sends a request like [`ask`], with additional header lines, each with its line end, and a JSON
/// body.
pub fn ask_with(wire: Wire, request: &str, token: &str, extra_header: &str, body: &str) -> String {
    let authorization = if token.is_empty() {
        String::new()
    } else {
        format!("Authorization: Bearer {token}\r\n")
    };
    let header = format!(
        "Host: here.example\r\n{authorization}{extra_header}Content-Type: application/json\r\n"
    );
    http_request(wire, request, &header, body).expect("a response")
}
