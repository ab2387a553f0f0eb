//! curl: one process for all messages, which reuses its connections.

use cassmail_testbed::Message;

use super::Sender;
use crate::endpoint::{ClientRun, TlsMode, login};

/// curl stuffs dots itself and changes nothing else.
pub(super) struct Curl;

impl Sender for Curl {
    const PROGRAM: &'static str = "curl";

    fn send(client: &ClientRun<'_>, messages: &[Message]) {
        let transfers: Vec<String> = messages
            .iter()
            .map(|message| transfer(client, message))
            .collect();
        client.curl(&transfers.join("next\n"));
    }
}

fn transfer(client: &ClientRun<'_>, message: &Message) -> String {
    let file = client.write(&format!("{}.eml", message.name), &message.octets);
    let scheme = client.endpoint.scheme("smtp");
    let mut lines = vec![
        format!(
            "url = \"{scheme}://127.0.0.1:{}/client.example\"",
            client.port()
        ),
        "mail-from = \"alice@example.org\"".into(),
        format!("mail-rcpt = \"{}\"", client.endpoint.address()),
        format!("upload-file = \"{}\"", file.display()),
        "max-time = 60\ninsecure".into(),
    ];
    if client.endpoint.tls == TlsMode::Upgrade {
        lines.push("ssl-reqd".into());
    }
    if client.endpoint.is_submission() {
        lines.push(format!("user = \"{}\"", login("alice")));
    }
    lines.join("\n") + "\n"
}
