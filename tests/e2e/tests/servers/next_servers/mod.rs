//! Common mail servers that receive the mail of cassmail's users: as a smarthost with TLS and a
//! login, and as the MX host of a domain in the DNS.
//!
//! Each is the package of Debian. It has mailboxes in far.example, and refuses some recipients as
//! real servers do.

mod exim;
mod opensmtpd;
mod postfix;
mod scene;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use cassmail_testbed::{
    EnclosedProgram, Enclosure, Postfix, create_folder, free_address, free_port, say,
    write_certificate,
};

use crate::skip::installed;
use scene::{Route, Scene};

#[test]
fn exim_takes_mail_as_smarthost_and_refuses_with_reports() {
    is_sent_to::<exim::Exim>(Route::Smarthost);
}

#[test]
fn exim_takes_mail_as_mail_host_and_refuses_with_reports() {
    is_sent_to::<exim::Exim>(Route::MailHost);
}

#[test]
fn opensmtpd_takes_mail_as_smarthost_and_refuses_with_reports() {
    is_sent_to::<opensmtpd::OpenSmtpd>(Route::Smarthost);
}

#[test]
fn opensmtpd_takes_mail_as_mail_host_and_refuses_with_reports() {
    is_sent_to::<opensmtpd::OpenSmtpd>(Route::MailHost);
}

#[test]
fn postfix_takes_mail_as_smarthost_and_refuses_with_reports() {
    is_sent_to::<Postfix>(Route::Smarthost);
}

#[test]
fn postfix_takes_mail_as_mail_host_and_refuses_with_reports() {
    is_sent_to::<Postfix>(Route::MailHost);
}

#[test]
fn mail_waits_for_a_smarthost_with_a_wrong_certificate_and_its_sender_is_told() {
    if let Some(scene) = Scene::start::<Postfix>(Route::OtherName) {
        scene.waits_for_a_certificate();
    }
}

fn is_sent_to<S: NextServer>(route: Route) {
    if let Some(scene) = Scene::start::<S>(route) {
        scene.sends_and_reports::<S>();
        say(&format!("{} as {route:?}: all as expected", S::PACKAGE));
    }
}

/// The name of the server, which is in its certificate.
const NAME: &str = "mx.far.example";

/// The login for a smarthost.
const USER: &str = "relay";
const PASSWORD: &str = "of-the-smarthost";

/// The mailboxes in far.example: folders below the mail folder.
const MAILBOXES: [&str; 4] = ["ann", "full", "grey", "busy"];

/// The folder of the mailboxes, as the test sees it.
const MAIL: &str = "/run/mail";

/// A mail server with mailboxes in far.example. It refuses `full` for good, `grey` and `busy` for
/// now, the latter with 421, and does not know other names.
trait NextServer {
    /// Debian's name for it.
    const PACKAGE: &'static str;

    /// Whether it can use its certificate.
    const HAS_TLS: bool = true;

    /// Writes its configuration, and starts it. Its certificate exists already.
    fn start(enclosure: &Enclosure, place: &Place) -> Vec<EnclosedProgram>;

    /// From now on it accepts mail for all of its mailboxes.
    fn accept_all(home: &EnclosedProgram);
}

/// The addresses and folders of a server.
struct Place {
    /// Port 25 here is for other servers.
    address: Ipv4Addr,
    /// This port of the loopback is for users. If the server supports TLS, it has STARTTLS and
    /// logins.
    submission: u16,
    /// The folder for its files.
    folder: PathBuf,
}

impl Place {
    fn new(folder: &Path) -> Self {
        Self {
            address: free_address(25).expect("enclosures need root, too"),
            submission: free_port(),
            folder: folder.to_owned(),
        }
    }
}

/// Starts a server with a certificate and empty mailboxes, if it is installed.
fn start<S: NextServer>(place: &Place) -> Option<(Enclosure, Vec<EnclosedProgram>)> {
    let layers = installed(S::PACKAGE)?;
    let enclosure = Enclosure::new(layers, place.folder.join("enclosure"));
    let [chain, key] = [CHAIN, KEY].map(|path| enclosure.file(path));
    enclosure.write(CHAIN, "");
    write_certificate(&[NAME], &chain, &key);
    create_folder(&enclosure.file(MAIL), 0o777);
    let programs = S::start(&enclosure, place);
    Some((enclosure, programs))
}

/// The certificate and its key in an enclosure.
const CHAIN: &str = "/etc/next-server/chain.pem";
const KEY: &str = "/etc/next-server/key.pem";
