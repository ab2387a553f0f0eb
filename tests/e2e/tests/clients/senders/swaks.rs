//! swaks: one process for each message.

use cassmail_testbed::{Message, stuffed};

use super::Sender;
use crate::endpoint::{ClientRun, run_successfully};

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
            let mut command = client.swaks("PLAIN");
            command.env("SSL_CERT_FILE", &authority);
            command.args(["--silent", "2", "--no-data-fixup", "--data"]);
            run_successfully(command.arg(format!("@{}", file.display())), b"");
        }
    }
}
