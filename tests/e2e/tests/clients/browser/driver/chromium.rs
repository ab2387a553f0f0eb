//! Chromium, driven over the WebDriver protocol (W3C) by chromedriver.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use cassmail_testbed::{Port, Process, free_offset};
use serde_json::{Value, json};

use super::{REQUEST_TIMEOUT, Verb};

/// A browser with one window; dropping it ends the browser.
#[derive(Debug)]
pub(super) struct Chromium {
    port: u16,
    session: String,
    _driver: Process,
    /// The profile and cache of the browser; removed with it.
    _profile: tempfile::TempDir,
}

impl Chromium {
    pub(super) fn start() -> Self {
        let profile = tempfile::tempdir().expect("a temporary folder");
        let port = Port::Mx as u16 + free_offset();
        let mut command = Command::new("chromedriver");
        command
            .env("HOME", profile.path())
            // A browser that is killed does not remove its folders.
            .env("TMPDIR", profile.path())
            .arg(format!("--port={port}"))
            .process_group(0)
            .stdout(Stdio::null());
        let driver = Process::spawn(&mut command).expect("chromedriver starts");
        driver.wait_for_port(port).expect("chromedriver listens");
        let arguments = [
            "--headless=new",
            // The tests of CI run as root, for whom the browser has no sandbox.
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--no-first-run",
            // As on a phone, they take no room.
            "--hide-scrollbars",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            // The browser can reach only the service under test.
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
            // The certificate of the test is self-signed.
            "--ignore-certificate-errors",
        ];
        let mut arguments: Vec<String> = arguments.map(str::to_owned).into();
        arguments.push(format!("--user-data-dir={}", profile.path().display()));
        let wanted = json!({ "capabilities": { "alwaysMatch": {
            "acceptInsecureCerts": true,
            "goog:chromeOptions": { "args": arguments },
            "goog:loggingPrefs": { "browser": "ALL" },
        } } });
        let made = request(port, "/session", &wanted).expect("Chromium starts");
        let session = made["sessionId"].as_str().expect("a session").to_owned();
        Self {
            port,
            session,
            _driver: driver,
            _profile: profile,
        }
    }

    /// Returns the value of the answer, or the text of its error.
    pub(super) fn send(&self, verb: Verb, parameters: &Value) -> Result<Value, String> {
        let element = parameters["id"].as_str().unwrap_or_default();
        let command = match verb {
            Verb::Navigate => "url".to_owned(),
            Verb::ExecuteScript => "execute/sync".to_owned(),
            Verb::PerformActions => "actions".to_owned(),
            Verb::ElementClear => format!("element/{element}/clear"),
            Verb::ElementClick => format!("element/{element}/click"),
            Verb::ElementSendKeys => format!("element/{element}/value"),
        };
        self.post(&command, parameters)
    }

    /// Sends a command of the protocol of the developer tools.
    #[track_caller]
    pub(super) fn command(&self, command: &str, parameters: &Value) -> Value {
        let body = json!({ "cmd": command, "params": parameters });
        self.post("goog/cdp/execute", &body).expect(command)
    }

    /// What the browser has logged since the last call.
    pub(super) fn log(&self) -> Vec<String> {
        let log = self.post("se/log", &json!({ "type": "browser" }));
        let log = log.expect("there is a log");
        let lines = log.as_array().expect("a list").iter();
        lines.map(|line| line["message"].to_string()).collect()
    }

    fn post(&self, command: &str, body: &Value) -> Result<Value, String> {
        let path = format!("/session/{}/{command}", self.session);
        request(self.port, &path, body)
    }
}

impl Drop for Chromium {
    fn drop(&mut self) {
        // Otherwise the driver would leave the browser running. After a failed test its error is
        // ignored.
        let path = format!("/session/{}", self.session);
        drop(exchange(self.port, "DELETE", &path, &json!({})));
    }
}

fn request(port: u16, path: &str, body: &Value) -> Result<Value, String> {
    let mut answer = exchange(port, "POST", path, body).expect("the driver answers");
    match answer["value"].take() {
        value if value["error"].is_null() => Ok(value),
        value => Err(value["message"].to_string()),
    }
}

/// Reads the response by its length, without waiting for the end of the connection.
fn exchange(port: u16, method: &str, path: &str, body: &Value) -> std::io::Result<Value> {
    let body = body.to_string();
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(REQUEST_TIMEOUT))?;
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\
         Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )?;
    let mut reader = BufReader::new(stream);
    let mut length = 0;
    loop {
        let mut line = String::new();
        reader.read_line(&mut line)?;
        let Some((name, value)) = line.trim_end().split_once(':') else {
            match line.trim_end() {
                "" => break,
                _ => continue,
            }
        };
        if name.eq_ignore_ascii_case("content-length") {
            length = value.trim().parse().expect("a length");
        }
    }
    let mut answer = vec![0; length];
    reader.read_exact(&mut answer)?;
    Ok(serde_json::from_slice(&answer)?)
}
