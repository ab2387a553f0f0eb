//! Compares cassmail with Debian's Postfix (mail from servers and from users, delivered to Dovecot)
//! and Dovecot (LMTP, POP3): the same bytes for each.
//!
//! The test compares what they accept, refuse, store and deliver. `docs/engineering/differences.md`
//! has a reason for each difference; `cargo lab compare` prints them all. [`sending`] is the
//! comparison for mail to other servers, and [`imap`] that for IMAP.
//!
//! Read first: [`exchange`], [`difference`].

mod difference;
pub(crate) mod dovecot;
mod exchange;
mod imap;
mod messages;
mod postfix;
mod reply;
mod sending;
mod sessions;
mod variants;

use cassmail_testbed::{Configuration, Port, Server};

use crate::skip::installed;
use dovecot::Dovecot;
use postfix::ReceivingPostfix;

/// The accounts on both sides.
const PEOPLE: [&str; 13] = [
    "bob", "carol", "member0", "member1", "member2", "member3", "member4", "member5", "member6",
    "member7", "member8", "member9", "member10",
];

#[test]
fn each_difference_to_postfix_and_dovecot_has_a_reason() {
    let layers = ["dovecot", "postfix"].map(installed);
    let [Some(dovecot), Some(postfix)] = layers else {
        return;
    };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dovecot = Dovecot::start(dovecot, &folder.path().join("dovecot"));
    let postfix = ReceivingPostfix::start(postfix, &folder.path().join("postfix"), &dovecot);
    let other_servers = OtherServers { dovecot, postfix };
    let server = populated("secret");
    let mut outcome = sessions::of_mail(&server, &other_servers);
    outcome += messages::stored(&server, &other_servers);
    outcome += sessions::of_pop3(&populated("sesame"), &other_servers.dovecot);
    difference::judge(&outcome);
}

/// The servers to compare with.
struct OtherServers {
    dovecot: Dovecot,
    postfix: ReceivingPostfix,
}

impl OtherServers {
    fn port(&self, port: Port) -> u16 {
        let of_postfix = self.postfix.port(port);
        of_postfix.unwrap_or_else(|| self.dovecot.port(port))
    }
}

/// cassmail with the same accounts.
fn populated(password: &str) -> Server {
    let server = Server::configured(&Configuration::default());
    let people = PEOPLE.map(|name| format!("{name}@here.example,{password}\n"));
    server.administer(&["domain", "add", "here.example"], "");
    server.administer(&["account", "import", "-"], &people.concat());
    let postmaster = ["--postmaster", "bob@here.example"];
    server.administer(
        &[&["domain", "add", "here.example"], &postmaster[..]].concat(),
        "",
    );
    server
}
