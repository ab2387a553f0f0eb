//! msmtp: one process for each message, which it reads from standard input with the line ends of
//! Unix.

use std::fmt::Write as _;

use cassmail_testbed::{Message, PASSWORD};

use super::Sender;
use crate::endpoint::{ClientRun, TlsMode, run_successfully, with_lf};

/// msmtp is told not to change the header.
pub(super) struct Msmtp;

impl Sender for Msmtp {
    const PROGRAM: &'static str = "msmtp";

    fn send(client: &ClientRun<'_>, messages: &[Message]) {
        let config = client.write("msmtprc", config(client).as_bytes());
        for message in messages {
            let mut command = client.command("msmtp");
            command
                .arg(format!("--file={}", config.display()))
                .args(["-f", "alice@example.org"]);
            run_successfully(
                command.args(["--", &client.endpoint.address()]),
                &with_lf(&message.octets),
            );
        }
    }
}

fn config(client: &ClientRun<'_>) -> String {
    let on = |yes: bool| if yes { "on" } else { "off" };
    let tls = client.endpoint.tls;
    let mut config = format!(
        "account default\nhost 127.0.0.1\nport {}\ndomain client.example\ntimeout 60\n\
         from alice@example.org\ntls {}\ntls_starttls {}\ntls_certcheck off\n\
         set_from_header off\nset_date_header off\nset_msgid_header off\n\
         remove_bcc_headers off\nundisclosed_recipients off\n",
        client.port(),
        on(tls != TlsMode::Clear),
        on(tls == TlsMode::Upgrade),
    );
    if client.endpoint.is_submission() {
        let user = "alice@example.org";
        let _ = writeln!(config, "auth plain\nuser {user}\npassword {PASSWORD}");
    }
    config
}
