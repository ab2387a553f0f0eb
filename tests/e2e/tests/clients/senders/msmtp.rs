//! msmtp: one process for each message, which it reads from standard input with the line ends of
//! Unix.

use cassmail_testbed::Message;

use super::Sender;
use crate::endpoint::{ClientRun, run_successfully, with_lf};

/// msmtp is told not to change the header.
pub(super) struct Msmtp;

impl Sender for Msmtp {
    const PROGRAM: &'static str = "msmtp";

    fn send(client: &ClientRun<'_>, messages: &[Message]) {
        let settings = "domain client.example\nset_from_header off\nset_date_header off\n\
            set_msgid_header off\nremove_bcc_headers off\nundisclosed_recipients off\n";
        let mut command = client.msmtp("plain", settings);
        for message in messages {
            run_successfully(&mut command, &with_lf(&message.octets));
        }
    }
}
