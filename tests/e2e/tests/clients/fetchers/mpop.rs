//! mpop, with a script of the tests as its delivery agent.

use cassmail_testbed::PASSWORD;

use super::Fetcher;
use crate::endpoint::{ClientRun, TlsMode, files, run_successfully, with_crlf};

/// mpop converts line ends to those of Unix. Its setting: add no `Received`.
pub(super) struct Mpop;

impl Fetcher for Mpop {
    const NAME: &'static str = "mpop";

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let (folder, collect) = client.collector();
        let on = |yes: bool| if yes { "on" } else { "off" };
        let tls = client.endpoint.tls;
        let config = format!(
            "account default\nhost 127.0.0.1\nport {}\ntimeout 60\nauth user\nuser {}\n\
             password {PASSWORD}\ntls {}\ntls_starttls {}\ntls_certcheck off\nkeep on\n\
             received_header off\ndelivery mda {collect}\nuidls_file {}\n",
            client.port(),
            client.endpoint.address(),
            on(tls != TlsMode::Clear),
            on(tls == TlsMode::Upgrade),
            client.home.join("uidls").display(),
        );
        let config = client.write("mpoprc", config.as_bytes());
        let mut command = client.command("mpop");
        run_successfully(
            command
                .arg(format!("--file={}", config.display()))
                .arg("--quiet"),
            b"",
        );
        files(&folder)
            .iter()
            .map(|message| with_crlf(message))
            .collect()
    }
}
