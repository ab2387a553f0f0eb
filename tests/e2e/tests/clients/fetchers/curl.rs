//! curl: one process for all messages, on one connection.

use std::fmt::Write as _;

use super::{Fetcher, count};
use crate::endpoint::{ClientRun, TlsMode, files, login};

/// curl unstuffs dots and changes nothing else.
pub(super) struct Curl;

impl Fetcher for Curl {
    const NAME: &'static str = "curl";

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let (folder, _) = client.collector();
        let scheme = client.endpoint.scheme("pop3");
        let url = format!("{scheme}://127.0.0.1:{}", client.port());
        let mut config = format!("insecure\nuser = \"{}\"\n", login(client.endpoint.account));
        if client.endpoint.tls == TlsMode::Upgrade {
            config.push_str("ssl-reqd\n");
        }
        for number in 1..=count(client.server, client.endpoint.account) {
            let file = folder.join(format!("{number:06}"));
            let file = file.display();
            let _ = writeln!(config, "url = \"{url}/{number}\"\noutput = \"{file}\"");
        }
        client.curl(&config);
        files(&folder)
    }
}
