//! Python's smtplib: one process and one connection for all messages.

use cassmail_testbed::{Message, PASSWORD};

use super::Sender;
use crate::endpoint::{ClientRun, run_successfully};

/// smtplib sends octets unchanged and stuffs dots itself.
pub(super) struct Smtplib;

impl Sender for Smtplib {
    const PROGRAM: &'static str = "python3";

    fn send(client: &ClientRun<'_>, messages: &[Message]) {
        let user = if client.endpoint.is_submission() {
            "alice@example.org"
        } else {
            ""
        };
        let port = client.port().to_string();
        let tls = format!("{:?}", client.endpoint.tls);
        let mut command = client.command("python3");
        command.args(["-c", include_str!("send.py")]);
        command.args([&port, &tls, user, PASSWORD, &client.endpoint.address()]);
        for message in messages {
            command.arg(client.write(&format!("{}.eml", message.name), &message.octets));
        }
        run_successfully(&mut command, b"");
    }
}
