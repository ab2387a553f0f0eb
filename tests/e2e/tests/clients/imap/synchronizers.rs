//! mbsync and offlineimap, which keep a Maildir equal to the INBOX.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use cassmail_testbed::{ImapClient, PASSWORD, deliver_to_bob, message_about};

use super::{at_both_ports, overview, subject_if_whole};
use crate::endpoint::{ClientRun, TlsMode, run_successfully, with_lf};

/// The local copy of the INBOX.
pub(super) struct Maildir(PathBuf);

impl Maildir {
    pub(super) fn of(client: &ClientRun<'_>) -> Self {
        Self(client.home.join("mail/INBOX"))
    }

    /// The subject of each whole message, followed by the letters of its flags, in the order of the
    /// alphabet.
    pub(super) fn overview(&self) -> Vec<String> {
        let describe = |(subject, path): (String, PathBuf)| {
            let name = path.display().to_string();
            let flags = name.split_once(":2,").map_or("", |(_, flags)| flags);
            format!("{subject} {flags}").trim_end().to_owned()
        };
        let mut overview: Vec<_> = self.messages().map(describe).collect();
        overview.sort();
        overview
    }

    /// Gives a message these flags, as a mail reader does.
    fn set_flags(&self, subject: &str, flags: &str) {
        let path = self.path_of(subject);
        let name = path.file_name().unwrap().to_str().unwrap();
        let unique = name.split(':').next().unwrap();
        fs::rename(&path, self.0.join(format!("cur/{unique}:2,{flags}"))).unwrap();
    }

    fn add(&self, subject: &str, flags: &str) {
        let path = self
            .0
            .join(format!("cur/1600000000.{subject}.laptop:2,{flags}"));
        fs::write(path, with_lf(message_about(subject).as_bytes())).unwrap();
    }

    fn path_of(&self, subject: &str) -> PathBuf {
        let found = self.messages().find(|(known, _)| known == subject);
        found.expect("the message is there").1
    }

    fn messages(&self) -> impl Iterator<Item = (String, PathBuf)> {
        let folders = ["new", "cur"].map(|name| fs::read_dir(self.0.join(name)).unwrap());
        let paths = folders
            .into_iter()
            .flatten()
            .map(|entry| entry.unwrap().path());
        paths.filter_map(|path| Some((subject_if_whole(&fs::read(&path).unwrap())?, path)))
    }
}

/// By default, mbsync neither creates the Maildir nor removes deleted mail.
pub(super) fn mbsync(client: &ClientRun<'_>) -> Command {
    let tls = match client.endpoint.tls {
        TlsMode::Implicit => "SSLType IMAPS\n",
        TlsMode::Clear | TlsMode::Upgrade => "",
    };
    let config = format!(
        "IMAPStore server\nHost localhost\nPort {}\nUser {}\nPass {PASSWORD}\n\
         CertificateFile {}\n{tls}\n\
         MaildirStore laptop\nInbox ~/mail/INBOX\n\n\
         Channel inbox\nFar :server:\nNear :laptop:\nCreate Near\nExpunge Both\n",
        client.port(),
        client.endpoint.address(),
        client.certificate().display(),
    );
    client.write(".mbsyncrc", config.as_bytes());
    fs::create_dir_all(client.home.join("mail")).unwrap();

    let mut command = client.command("mbsync");
    command.arg("--all");
    command
}

fn offlineimap(client: &ClientRun<'_>) -> Command {
    let tls = match client.endpoint.tls {
        TlsMode::Implicit => "",
        TlsMode::Clear | TlsMode::Upgrade => "ssl = no\n",
    };
    let config = format!(
        "[general]\naccounts = bob\n\
         [Account bob]\nlocalrepository = laptop\nremoterepository = server\n\
         [Repository laptop]\ntype = Maildir\nlocalfolders = ~/mail\n\
         [Repository server]\ntype = IMAP\nremotehost = localhost\nremoteport = {}\n\
         remoteuser = {}\nremotepass = {PASSWORD}\nsslcacertfile = {}\n{tls}",
        client.port(),
        client.endpoint.address(),
        client.certificate().display(),
    );
    client.write(".offlineimaprc", config.as_bytes());

    client.command("offlineimap")
}

fn changes_travel_both_ways(client: &ClientRun<'_>, command: fn(&ClientRun<'_>) -> Command) {
    let synchronize = || run_successfully(&mut command(client), b"");
    let maildir = Maildir::of(client);

    deliver_to_bob(client.server, &["first", "second", "large"]);
    synchronize();
    assert_eq!(maildir.overview(), ["first", "large", "second"]);
    assert_eq!(overview(client), ["first", "second", "large"]);

    maildir.set_flags("first", "FS");
    fs::remove_file(maildir.path_of("second")).unwrap();
    maildir.add("draft", "D");
    synchronize();
    let expected = ["first \\Flagged \\Seen", "large", "draft \\Draft"];
    assert_eq!(overview(client), expected);

    let mut phone = ImapClient::open(client.server, client.endpoint.account);
    phone.command("STORE 1 FLAGS (\\Answered)");
    phone.command("STORE 2 FLAGS (\\Deleted)");
    phone.command("EXPUNGE");
    deliver_to_bob(client.server, &["third"]);
    synchronize();
    assert_eq!(maildir.overview(), ["draft D", "first R", "third"]);
    assert_eq!(
        overview(client),
        ["first \\Answered", "draft \\Draft", "third"]
    );
}

#[test]
fn mbsync_carries_mail_flags_and_removals_both_ways() {
    at_both_ports("mbsync", |client| changes_travel_both_ways(client, mbsync));
}

#[test]
fn offlineimap_carries_mail_flags_and_removals_both_ways() {
    at_both_ports("offlineimap", |client| {
        changes_travel_both_ways(client, offlineimap);
    });
}
