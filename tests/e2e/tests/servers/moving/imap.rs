//! Types "Move IMAP users" for a mailbox on Debian's Dovecot, with which Thunderbird, mbsync and
//! mpop are in step.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use cassmail_testbed::{
    Configuration, ImapClient, ManualStep, PASSWORD, Port, Server, Wire, deliver_to_bob, is_alike,
    manual_section, message_about, set_mode,
};
use tempfile::TempDir;

use crate::compared::dovecot::Dovecot;
use crate::endpoint::run_successfully;
use crate::folders::{client_cache, files_in};
use crate::skip::installed;
use crate::thunderbird::Thunderbird;

const BOB: &str = "bob@example.org";

/// The folders in modified UTF-7, with the numbers of their messages.
const FOLDERS: [(&str, usize); 6] = [
    ("INBOX", 2_000),
    ("Gesendet", 1_500),
    ("Entw&APw-rfe", 10),
    ("Neu", 40),
    ("B&APw-ro", 450),
    ("B&APw-ro/Rechnungen M&AOQ-rz", 6_000),
];

const TOTAL: usize = 10_000;

const FLAGS: [&str; 4] = [
    "\\Seen",
    "",
    "\\Seen \\Answered $label1",
    "\\Flagged $Forwarded wichtig",
];

/// The mail programs of bob.
struct Programs {
    thunderbird: Thunderbird,
    home: TempDir,
}

impl Programs {
    /// Lets Thunderbird list and download all folders; returns how many messages it has.
    #[track_caller]
    fn thunderbird(&self, port: u16) -> usize {
        let counts = self
            .thunderbird
            .works_by_imap(port, &["open-all", "download-all"]);
        assert_eq!(counts[0], counts[1], "listed and downloaded");
        counts[0]
    }

    /// Runs mbsync; returns the name and the inode of each message that it has.
    fn mbsync(&self, port: u16) -> Vec<(PathBuf, u64)> {
        let mail = self.home.path().join("mbsync");
        fs::create_dir_all(&mail).unwrap();
        let settings = format!(
            "FSync no\n\nIMAPStore server\nHost 127.0.0.1\nPort {port}\nUser {BOB}\n\
             Pass {PASSWORD}\nSSLType None\nAuthMechs LOGIN\n\n\
             MaildirStore laptop\nPath ~/mbsync/\nInbox ~/mbsync/INBOX\nSubFolders Verbatim\n\n\
             Channel mail\nFar :server:\nNear :laptop:\nPatterns *\nCreate Both\nExpunge Both\n"
        );
        self.run("mbsync", &settings, &["--all"]);

        let mut files = files_in(&mail);
        files.retain(|path| path.to_string_lossy().contains(",U="));
        let with_inode = |path: PathBuf| (path.clone(), path.metadata().unwrap().ino());
        files.into_iter().map(with_inode).collect()
    }

    /// Runs mpop, which leaves mail on the server; returns how many messages it has fetched so far.
    fn mpop(&self, port: u16) -> usize {
        let mail = self.home.path().join("mpop");
        for part in ["cur", "new", "tmp"] {
            fs::create_dir_all(mail.join(part)).unwrap();
        }
        let settings = format!(
            "account default\nhost 127.0.0.1\nport {port}\nauth user\nuser {BOB}\n\
             password {PASSWORD}\nkeep on\ndelivery maildir ~/mpop\n"
        );
        self.run("mpop", &settings, &["--quiet"]);
        files_in(&mail).len()
    }

    fn run(&self, program: &str, settings: &str, arguments: &[&str]) {
        let file = self.home.path().join(format!(".{program}rc"));
        fs::write(&file, settings).unwrap();
        set_mode(&file, 0o600);

        let mut command = Command::new(program);
        command.env("HOME", self.home.path()).args(arguments);
        run_successfully(&mut command, b"");
    }
}

fn open(dovecot: &Dovecot) -> ImapClient {
    ImapClient::over(
        Wire::connect(dovecot.port(Port::Imap)).unwrap(),
        BOB,
        PASSWORD,
    )
}

/// Lets Dovecot write its files. The first message of each folder is removed again.
fn fill(imap: &mut ImapClient) {
    for (name, count) in FOLDERS {
        if name != "INBOX" {
            imap.command(format!("CREATE \"{name}\""));
            imap.command(format!("SUBSCRIBE \"{name}\""));
        }
        for number in 0..=count {
            let (flags, year) = (FLAGS[number % FLAGS.len()], 2016 + number % 10);
            let attributes = format!("({flags}) \"01-Feb-{year} 11:00:00 +0000\"");
            imap.append_to(
                name,
                &attributes,
                message_about(&number.to_string()).as_bytes(),
            );
        }

        imap.command(format!("SELECT \"{name}\""));
        imap.command("STORE 1 +FLAGS (\\Deleted)");
        imap.command("CLOSE");
    }
}

/// Types a section of the page. The files of the old server are in `old`, and their copy in `new`.
fn follow(heading: &str, server: &Server, old: &Path, new: &Path) {
    for step in manual_section("manual/moving-imap.md", heading) {
        let ManualStep::Run { command, output } = step else {
            panic!("{heading} writes a file");
        };
        let for_this_test = |word: &str| match word.split_once(':') {
            Some((_host, _path)) => format!("{}/", old.display()),
            None => word
                .replace("clinic.example", "example.org")
                .replace("/var/vmail", &new.display().to_string())
                .replace("%d/", ""),
        };
        let words: Vec<_> = command.split_whitespace().map(for_this_test).collect();
        let words: Vec<_> = words.iter().map(String::as_str).collect();

        let printed = match &words[..] {
            ["sudo", "cassmail", arguments @ ..] => {
                run_successfully(&mut server.prepared_command(arguments), b"")
            }
            ["sudo", program, arguments @ ..] => {
                run_successfully(Command::new(program).args(arguments), b"")
            }
            _ => panic!("{command}"),
        };
        assert!(
            output.is_empty() || is_alike(&output, &printed.text()),
            "{printed:?}"
        );
    }
}

/// What a client knows of all folders, without UIDNEXT, which rises in a move.
fn known_to_clients(imap: &mut ImapClient) -> Vec<String> {
    let without_uid_next = |line: String| match line.split_once("UIDNEXT") {
        Some((name, rest)) => format!("{name}{}", rest.split_once("UIDVALIDITY").unwrap().1),
        None => line,
    };
    client_cache(imap)
        .into_iter()
        .map(without_uid_next)
        .collect()
}

#[test]
fn no_mail_program_downloads_anything_again_after_a_move_with_folders() {
    let [Some(of_dovecot), Some(of_thunderbird)] = ["dovecot", "thunderbird"].map(installed) else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let settings = format!(
        "mail_fsync = never\nnamespace inbox {{\nseparator = /\n}}\n\
         passdb {{\ndriver = static\nargs = password={PASSWORD}\n}}"
    );
    let dovecot = Dovecot::start_with(of_dovecot, &folder.path().join("dovecot"), &settings);
    fill(&mut open(&dovecot));

    let server = Server::configured(&Configuration {
        imap: true,
        ..Configuration::DEFAULT
    });
    server.administer(&["domain", "add", "example.org"], "");
    let account = format!("{BOB},{PASSWORD}\n");
    server.administer(&["account", "import", "-", "--await-import"], &account);

    let old = dovecot
        .maildir("bob")
        .ancestors()
        .nth(2)
        .unwrap()
        .to_owned();
    let new = folder.path().join("vmail");
    follow("Copy and check the files", &server, &old, &new);
    follow("Import while Dovecot runs", &server, &old, &new);

    // Bob goes on working.
    let mut phone = open(&dovecot);
    phone.command("STORE 1:20 FLAGS (\\Seen later)");
    phone.command("MOVE 10:14 B&APw-ro");
    phone.command("RENAME Neu Erledigt");
    phone.command("SUBSCRIBE Erledigt");
    phone.command("UNSUBSCRIBE Neu");
    phone.command("CREATE Junk");
    phone.command("SUBSCRIBE Junk");

    let home = tempfile::tempdir().unwrap();
    let thunderbird = Thunderbird::new(of_thunderbird, home.path());
    let programs = Programs { thunderbird, home };
    let in_inbox = programs.mpop(dovecot.port(Port::Pop3));
    assert_eq!(programs.thunderbird(dovecot.port(Port::Imap)), TOTAL);
    let files = programs.mbsync(dovecot.port(Port::Imap));
    assert_eq!(files.len(), TOTAL);
    let known = known_to_clients(&mut open(&dovecot));

    drop(dovecot);
    follow("On the day", &server, &old, &new);

    let fetches = || server.metric("cassmail_imap_fetched_total");
    assert_eq!(programs.thunderbird(server.port(Port::Imap)), TOTAL);
    assert!(programs.mbsync(server.port(Port::Imap)) == files);
    assert_eq!(programs.mpop(server.port(Port::Pop3)), in_inbox);
    assert_eq!(fetches(), 0);
    let here = known_to_clients(&mut ImapClient::open(&server, BOB));
    assert_eq!(here.iter().zip(&known).find(|(new, old)| new != old), None);
    assert_eq!(here.len(), known.len());

    deliver_to_bob(&server, &["new"]);
    assert_eq!(programs.thunderbird(server.port(Port::Imap)), TOTAL + 1);
    assert_eq!(programs.mbsync(server.port(Port::Imap)).len(), TOTAL + 1);
    assert_eq!(programs.mpop(server.port(Port::Pop3)), in_inbox + 1);
}
