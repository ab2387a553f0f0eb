//! An account with folders changes its store, and leaves: by an export to Dovecot, or for good.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use cassmail_skip::skip;
use cassmail_testbed::{
    Configuration, ImapClient, Keyspace, PASSWORD, Port, Server, Wire, last_line, message_about,
    set_mode, settings,
};

use crate::compared::dovecot::Dovecot;
use crate::endpoint::{ClientRun, IMAPS, run_successfully};
use crate::mbsync::{Maildir, mbsync_all};
use crate::skip::installed;

const BOB: &str = "bob@example.org";

const WITH_IMAP: Configuration = Configuration {
    imap: true,
    ..Configuration::DEFAULT
};

/// The subjects of the mail that [`file_mail`] stores; it removes the last one.
const SUBJECTS: [&str; 6] = ["first", "second", "large", "draft", "sent", "removed"];

/// Starts a server on the embedded store, on which bob has used folders, flags and keywords.
fn with_filed_mail(extra_tables: &str, prepare: impl FnOnce(&Server)) -> Server {
    let server = Server::over(&WITH_IMAP, extra_tables, |_| None);
    server.administer(&["domain", "add", "example.org"], "");
    server.administer(&["account", "import", "-"], &format!("{BOB},{PASSWORD}\n"));
    prepare(&server);
    file_mail(&mut ImapClient::open(&server, BOB));
    server
}

fn file_mail(imap: &mut ImapClient) {
    let attributes = r#"(\Seen $Forwarded) "01-Feb-2020 11:00:00 +0000""#;
    for subject in ["removed", "first", "second", "large"] {
        imap.append(attributes, message_about(subject).as_bytes());
    }
    imap.append_to("Drafts", "(\\Draft)", message_about("draft").as_bytes());
    imap.append_to("Sent", "()", message_about("sent").as_bytes());

    for command in [
        "CREATE Work",
        "CREATE Work/Entw&APw-rfe",
        "CREATE Empty",
        "SUBSCRIBE Job",
        "STORE 3 FLAGS (\\Flagged urgent)",
        "COPY 1:2 Work",
        "MOVE 3:4 Work/Entw&APw-rfe",
        "RENAME Work Job",
        "STORE 1 FLAGS (\\Deleted)",
        "EXPUNGE",
        "SELECT Job",
        "STORE 1 FLAGS (\\Deleted)",
        "EXPUNGE",
    ] {
        imap.command(command);
    }
}

/// All that a client can know of the folders with mail, and the names of the subscribed ones.
pub(crate) fn client_cache(imap: &mut ImapClient) -> Vec<String> {
    let mut lines = imap.overview_of_all();
    for name in imap.folders() {
        imap.command(format!("EXAMINE \"{name}\""));
        let messages = imap.fetch("1:*", "INTERNALDATE BODY.PEEK[]");
        if !messages.is_empty() {
            let status = imap.command(format!("STATUS \"{name}\" (UIDNEXT UIDVALIDITY)"));
            let status = String::from_utf8_lossy(&status.concat()).into_owned();
            let (_, numbers) = status.rsplit_once('(').expect("a list");
            lines.push(format!("{name}: {numbers}"));
        }
        for items in messages {
            let size = items["BODY[]"].bytes().len();
            let date = items["INTERNALDATE"].text();
            lines.push(format!("{name}: {} {date} {size}", items["UID"].number()));
        }
    }

    let subscribed = imap.command("LSUB \"\" J*");
    lines.push(format!("{} subscriptions with J", subscribed.len()));
    lines
}

/// The files in a folder and below it.
pub(crate) fn files_in(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else if path.is_file() {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// Runs mbsync, and returns the name and the inode of each message that it has afterwards.
fn synchronize(server: &Server, home: &Path) -> Vec<(PathBuf, u64)> {
    let client = ClientRun {
        server,
        endpoint: IMAPS,
        home,
    };
    run_successfully(&mut mbsync_all(&client), b"");
    assert_eq!(Maildir::named(&client, "Drafts").overview(), ["draft D"]);

    let mut files = files_in(&home.join("mail"));
    files.retain(|path| path.to_string_lossy().contains(",U="));
    let with_inode = |path: PathBuf| (path.clone(), path.metadata().unwrap().ino());
    files.into_iter().map(with_inode).collect()
}

/// Stops a server, and copies its store: into the keyspace, or else into an embedded store.
fn copy_of(old: &Server, from: &str, keyspace: Option<&Keyspace>) -> (Server, String) {
    old.terminate();
    old.wait_until_ended();

    let mut to = String::new();
    let new = Server::over(&WITH_IMAP, "", |folder| {
        to = format!("embedded:{}", folder.join("data").display());
        let store = keyspace.map(Keyspace::configuration);
        if let Some(store) = &store {
            let file = folder.join("target.toml");
            fs::write(&file, format!("hostname = \"here.example\"\n{store}")).unwrap();
            let mut init = Command::new(settings::binary());
            init.env_clear().arg("--config").arg(&file);
            run_successfully(init.args(["store", "init"]), b"");
            to = format!("cassandra:{}", file.display());
        }
        old.administer(&["copy", "--from", from, "--to", &to], "");
        store
    });
    (new, to)
}

/// With Cassandra as the store under test, the other store is that.
#[test]
fn clients_notice_nothing_of_a_copy_to_another_store_and_back() {
    if !cassmail_testbed::installed("mbsync") {
        return skip("mbsync is not installed");
    }
    let home = tempfile::tempdir().unwrap();
    let mut server = with_filed_mail("", |_| ());
    let cache = client_cache(&mut ImapClient::open(&server, BOB));
    let files = synchronize(&server, home.path());
    assert_eq!(files.len(), 6);

    let keyspace = Keyspace::take();
    let mut store = format!("embedded:{}", server.folder().join("data").display());
    for target in [keyspace.as_ref(), None] {
        (server, store) = copy_of(&server, &store, target);

        assert_eq!(synchronize(&server, home.path()), files);
        assert_eq!(client_cache(&mut ImapClient::open(&server, BOB)), cache);
    }
}

#[test]
fn dovecot_shows_an_export_with_the_same_folders_flags_and_uids() {
    let Some(layers) = installed("dovecot") else {
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let dovecot = Dovecot::start(layers, &folder.path().join("dovecot"));
    let server = with_filed_mail("", |_| ());

    let maildir = dovecot.maildir("bob").display().to_string();
    server.administer(&["mailbox", "export", BOB, "--maildir", &maildir], "");
    dovecot.adopt("bob");

    let wire = Wire::connect(dovecot.port(Port::Imap)).unwrap();
    let mut theirs = ImapClient::over(wire, "bob", "secret");
    let mut ours = ImapClient::open(&server, BOB);
    // Debian's Dovecot separates levels by dots.
    let with_dots = |line: &String| line.replace('/', ".");
    assert!(theirs.folders().contains(&"Empty".to_owned()));
    assert_eq!(
        client_cache(&mut theirs),
        Vec::from_iter(client_cache(&mut ours).iter().map(with_dots))
    );
}

/// The subjects of the mail whose text is in the files of a server.
fn readable_mail(server: &Server) -> Vec<&'static str> {
    let files = files_in(&server.folder().join("data"));
    let read = |path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
    let contents: Vec<_> = files.iter().map(read).collect();

    let has_text = |text: &str| contents.iter().any(|content| content.contains(text));
    let is_readable =
        |subject: &&str| has_text(&last_line(subject)) || has_text(&format!("Subject: {subject}"));
    SUBJECTS.into_iter().filter(is_readable).collect()
}

#[test]
fn the_files_have_no_mail_of_any_folder_after_the_account_is_removed_and_erased() {
    let server = with_filed_mail("", |server| {
        server.administer(&["trash", "set", "--days", "30"], "");
    });
    server.administer(&["store", "erase"], "");
    assert_eq!(readable_mail(&server), SUBJECTS);

    server.administer(&["account", "remove", BOB, "--yes"], "");
    server.administer(&["store", "erase"], "");

    assert_eq!(readable_mail(&server), [""; 0]);
}

#[test]
fn with_encryption_the_files_have_no_mail_of_any_folder() {
    let folder = tempfile::tempdir().unwrap();
    let key_file = folder.path().join("mail-keys");
    fs::write(&key_file, "1".repeat(64)).unwrap();
    set_mode(&key_file, 0o600);

    let store = format!("[store]\nmail_key_file = \"{}\"\n", key_file.display());
    let server = with_filed_mail(&store, |server| {
        let status = server.answer(&["encryption", "status"], "");
        server.administer(&["encryption", "use", &status[..8]], "");
    });

    assert_eq!(ImapClient::open(&server, BOB).overview_of_all().len(), 6);
    assert_eq!(readable_mail(&server), [""; 0]);
}
