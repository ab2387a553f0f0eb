//! mbsync, and the Maildirs that it keeps equal to the folders.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use cassmail_testbed::{PASSWORD, last_line, message_about};

use crate::endpoint::{ClientRun, TlsMode, with_lf};

/// The local copy of a folder.
pub(crate) struct Maildir(PathBuf);

impl Maildir {
    pub(crate) fn of(client: &ClientRun<'_>) -> Self {
        Self::named(client, "INBOX")
    }

    pub(crate) fn named(client: &ClientRun<'_>, name: &str) -> Self {
        Self(client.home.join("mail").join(name))
    }

    pub(crate) fn create(client: &ClientRun<'_>, name: &str) -> Self {
        let maildir = Self::named(client, name);
        for part in ["cur", "new", "tmp"] {
            fs::create_dir_all(maildir.0.join(part)).unwrap();
        }
        maildir
    }

    /// Deletes the folder in the way that mbsync passes on.
    pub(crate) fn delete(&self) {
        fs::remove_dir_all(self.0.join("cur")).unwrap();
    }

    /// Moves a message as a mail reader does, which gives its file a new name.
    pub(crate) fn move_to(&self, subject: &str, target: &Self) {
        let path = target
            .0
            .join(format!("cur/1600000000.{subject}.laptop:2,S"));
        fs::rename(self.path_of(subject), path).unwrap();
    }

    /// The subject of each whole message, followed by the letters of its flags, in the order of the
    /// alphabet.
    pub(crate) fn overview(&self) -> Vec<String> {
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
    pub(crate) fn set_flags(&self, subject: &str, flags: &str) {
        let path = self.path_of(subject);
        let name = path.file_name().unwrap().to_str().unwrap();
        let unique = name.split(':').next().unwrap();
        fs::rename(&path, self.0.join(format!("cur/{unique}:2,{flags}"))).unwrap();
    }

    pub(crate) fn add(&self, subject: &str, flags: &str) {
        let path = self
            .0
            .join(format!("cur/1600000000.{subject}.laptop:2,{flags}"));
        fs::write(path, with_lf(message_about(subject).as_bytes())).unwrap();
    }

    pub(crate) fn remove(&self, subject: &str) {
        fs::remove_file(self.path_of(subject)).unwrap();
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
pub(crate) fn mbsync(client: &ClientRun<'_>) -> Command {
    with_channel(client, "Create Near")
}

/// mbsync for all folders, which it creates and deletes on both sides.
pub(crate) fn mbsync_all(client: &ClientRun<'_>) -> Command {
    with_channel(client, "Patterns *\nCreate Both\nRemove Both")
}

fn with_channel(client: &ClientRun<'_>, channel: &str) -> Command {
    let tls = match client.endpoint.tls {
        TlsMode::Implicit => "SSLType IMAPS\n",
        TlsMode::Clear | TlsMode::Upgrade => "",
    };
    let config = format!(
        "IMAPStore server\nHost localhost\nPort {}\nUser {}\nPass {PASSWORD}\n\
         CertificateFile {}\n{tls}\n\
         MaildirStore laptop\nPath ~/mail/\nInbox ~/mail/INBOX\nSubFolders Verbatim\n\n\
         Channel mail\nFar :server:\nNear :laptop:\n{channel}\nExpunge Both\n",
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

/// The subject of a message of the tests, unless its last line is missing.
pub(crate) fn subject_if_whole(message: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(message);
    let subject = text
        .lines()
        .find_map(|line| line.strip_prefix("Subject: "))?;
    text.contains(&last_line(subject))
        .then(|| subject.to_owned())
}
