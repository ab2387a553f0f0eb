//! swaks: one process for each message.

use cassmail_testbed::{Message, PASSWORD, stuffed};

use super::Sender;
use crate::endpoint::{ClientRun, TlsMode, run_successfully};

/// swaks sends its data unchanged, so the test stuffs dots and adds the end of data.
pub(super) struct Swaks;

impl Sender for Swaks {
    const PROGRAM: &'static str = "swaks";

    fn send(client: &ClientRun<'_>, messages: &[Message]) {
        // Each process would load all authorities of the system, which takes a quarter of its time.
        let authority = client.certificate();
        for message in messages {
            let wire = [stuffed(&message.octets).as_slice(), b".\r\n"].concat();
            let file = client.write("wire", &wire);
            let mut command = client.command("swaks");
            command.env("SSL_CERT_FILE", &authority);
            command.args([
                "--server",
                "127.0.0.1",
                "--port",
                &client.port().to_string(),
            ]);
            command.args(["--ehlo", "client.example", "--from", "alice@example.org"]);
            command.args([
                "--to",
                &client.endpoint.address(),
                "--timeout",
                "60",
                "--silent",
                "2",
            ]);
            command
                .args(["--no-data-fixup", "--data"])
                .arg(format!("@{}", file.display()));
            match client.endpoint.tls {
                TlsMode::Clear => &mut command,
                TlsMode::Upgrade => command.arg("--tls"),
                TlsMode::Implicit => command.arg("--tls-on-connect"),
            };
            if client.endpoint.is_submission() {
                command.args(["--auth", "PLAIN", "--auth-user", "alice@example.org"]);
                command.args(["--auth-password", PASSWORD]);
            }
            run_successfully(&mut command, b"");
        }
    }
}
