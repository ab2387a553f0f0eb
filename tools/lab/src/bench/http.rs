//! Sends requests to the admin port.

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::{Wire, http_request};
use serde_json::{Value, json};

use crate::bench::generator::PASSWORD;

/// The admin port without TLS, with a connection for each request as on the command line.
pub(super) struct HttpApi {
    pub(super) port: u16,
    /// The header field that logs in.
    pub(super) login: String,
}

impl HttpApi {
    pub(super) fn get(&self, path: &str) -> Result<String> {
        self.ask("GET", path, "")
    }

    pub(super) fn post(&self, path: &str, body: &Value) -> Result<String> {
        self.ask("POST", path, &body.to_string())
    }

    /// Sends a request; returns the body of a successful reply.
    fn ask(&self, method: &str, path: &str, body: &str) -> Result<String> {
        let answer = self.exchange(method, path, ("application/json", body))?;
        let is_well = answer.starts_with("HTTP/1.1 20");
        match answer.split_once("\r\n\r\n") {
            Some((_, body)) if is_well => Ok(body.to_owned()),
            _ => bail!("{method} {path}: {answer}"),
        }
    }

    /// Sends a request with the type and the text of its body; returns the whole reply.
    pub(super) fn exchange(
        &self,
        method: &str,
        path: &str,
        (kind, body): (&str, &str),
    ) -> Result<String> {
        let login = &self.login;
        let header = format!("Host: localhost\r\n{login}\r\nContent-Type: {kind}\r\n");
        let request = format!("{method} {path}");
        http_request(Wire::connect(self.port)?, &request, &header, body)
    }
}

/// Creates an administrator, and opens a session.
pub(super) fn log_in(api: &HttpApi) -> Result<HttpApi> {
    api.post(
        "/v1/administrators",
        &json!({ "name": "bench", "password": PASSWORD }),
    )?;
    let form = format!("name=bench&password={PASSWORD}");
    let answer = api.exchange(
        "POST",
        "/login",
        ("application/x-www-form-urlencoded", &form),
    )?;
    let cookie = answer
        .lines()
        .find_map(|line| line.strip_prefix("set-cookie: "));
    let cookie = cookie.and_then(|cookie| cookie.split(';').next());
    Ok(HttpApi {
        port: api.port,
        login: format!("Cookie: {}", cookie.context("the login gave no cookie")?),
    })
}
