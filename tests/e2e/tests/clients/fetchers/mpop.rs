//! mpop, with a script of the tests as its delivery agent.

use super::Fetcher;
use crate::endpoint::{ClientRun, files, with_crlf};

/// mpop converts line ends to those of Unix. Its setting: add no `Received`.
pub(super) struct Mpop;

impl Fetcher for Mpop {
    const NAME: &'static str = "mpop";

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let (folder, collect) = client.collector();
        let settings = format!("received_header off\ndelivery mda {collect}\n");
        client.mpop("user", &settings);
        files(&folder)
            .iter()
            .map(|message| with_crlf(message))
            .collect()
    }
}
