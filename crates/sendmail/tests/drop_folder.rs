//! Messages on their way into the drop folder, and what a scan finds there.

use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::PathBuf;

use cassmail_mail::UnixTime;
use cassmail_sendmail::{
    DropFolder, Entry, Invocation, MAX_WAITING_BYTES, MAX_WAITING_MESSAGES, Mode, Scan,
    SendmailError, serve_smtp, submit,
};
use rustix::fs::{CWD, FileType, mknodat};
use tempfile::TempDir;

const NOW: UnixTime = UnixTime::from_micros(1_700_000_000_000_000);

struct Spool {
    root: TempDir,
    folder: DropFolder,
}

impl Spool {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let folder = DropFolder::open(root.path()).unwrap();
        Self { root, folder }
    }

    fn send(&self, options: &str, mut input: impl io::BufRead) -> Result<(), SendmailError> {
        let words: Vec<_> = options.split(' ').map(OsString::from).collect();
        let call = Invocation::parse(Mode::Submit, &words)?;
        submit(&self.folder, call, &mut input, &|| NOW)
    }

    /// The spool after one message for root, and that message.
    fn with_message() -> (Self, Entry) {
        let spool = Self::new();
        spool.send("root", &b"Subject: x\n\ntext\n"[..]).unwrap();
        let entry = spool.waiting().remove(0);
        (spool, entry)
    }

    fn scan(&self) -> Scan {
        self.folder.scan(NOW).unwrap()
    }

    fn waiting(&self) -> Vec<Entry> {
        self.scan().waiting.into_values().flatten().collect()
    }

    fn path(&self, entry: &Entry) -> PathBuf {
        self.root.path().join(entry.path())
    }

    /// The path of an older message next to this one.
    fn sibling(&self, entry: &Entry, number: usize) -> PathBuf {
        self.path(entry)
            .with_file_name(format!("{number:016x}-{number:016x}"))
    }

    /// The files of all waiting messages, without their first lines, sorted.
    fn files(&self) -> Vec<String> {
        let read = |entry| {
            fs::read_to_string(self.path(&entry))
                .unwrap()
                .replace("cassmail 1\n", "")
        };
        let mut files: Vec<_> = self.waiting().into_iter().map(read).collect();
        files.sort();
        files
    }
}

fn dropped(options: &str, input: &str) -> String {
    let spool = Spool::new();
    spool.send(options, input.as_bytes()).unwrap();
    spool.files().concat()
}

#[test]
fn recipients_are_read_from_the_header_and_blind_copies_are_removed() {
    let message = "To: \"Doe, Ann\" <ann@x.example>,\n\troot (the boss)\nCc: Team: ben@x.example;\n\
                   BCC: eve@x.example,\n ann@x.example\nSubject: x\n\nBcc: text\n";
    assert_eq!(
        dropped("-t carl", message),
        "T carl\nT ann@x.example\nT root\nT ben@x.example\nT eve@x.example\n\n\
         To: \"Doe, Ann\" <ann@x.example>,\r\n\troot (the boss)\r\nCc: Team: ben@x.example;\r\n\
         Subject: x\r\n\r\nBcc: text\r\n"
    );
    let resent = dropped("-t", "Resent-Bcc: ben\nTo: ann\n");
    assert_eq!(resent, "T ben\n\nTo: ann\r\n\r\n");
    assert_eq!(dropped("ben", "To: ann\nBcc: eve\n"), resent);
}

#[test]
fn a_message_is_the_same_however_its_file_was_saved() {
    for input in [
        "To: root\n\ntext\n",
        "To: root\r\n\r\ntext\r\n",
        "\u{feff}To: root\n\ntext",
        "To: root\ntext\n",
        "From ann Mon Sep 17 00:00:00 2001\nTo: root\n\ntext\n",
        "To: root\n\ntext\n.\nafter the end\n",
        "To: root\n\ntext\n.",
    ] {
        assert_eq!(
            dropped("-t", input),
            "T root\n\nTo: root\r\n\r\ntext\r\n",
            "{input:?}"
        );
    }
    assert_eq!(
        dropped("-i root", "From now on\n.\n..\n"),
        "T root\n\n\r\nFrom now on\r\n.\r\n..\r\n"
    );
    let long = "x".repeat(1 << 20);
    assert!(dropped("root", &long) == format!("T root\n\n\r\n{long}\r\n"));
}

#[test]
fn a_refused_message_leaves_no_file() {
    let spool = Spool::new();
    let endless = "X: y\n".repeat(30_000);
    for (input, cause) in [
        (&b"Subject: x\n\nTo: root\n"[..], "no recipients"),
        (b"To: undisclosed-recipients:;\n", "no recipients"),
        (b"To: Ann Doe\n", "To: expected an address"),
        (b"\xff\xfeT\0o\0:\0", "UTF-16"),
        (b"To: root\r\rtext\r", "CR alone"),
        (endless.as_bytes(), "120 KiB"),
    ] {
        let error = spool.send("-t", input).unwrap_err();
        assert_eq!(error.exit_code(), 65);
        assert!(error.to_string().contains(cause), "{error}");
    }
    let unreadable = b"To: root\n\ntext\n".chain(File::open(spool.root.path()).unwrap());
    let error = spool
        .send("-t", io::BufReader::new(unreadable))
        .unwrap_err();
    assert_eq!(error.exit_code(), 75);
    let own = fs::read_dir(spool.root.path())
        .unwrap()
        .next()
        .unwrap()
        .unwrap();
    assert_eq!(fs::read_dir(own.path()).unwrap().count(), 0);
}

#[test]
fn smtp_on_standard_input_drops_each_complete_message() {
    let spool = Spool::new();
    let input = "EHLO [127.0.0.1]\r\nDATA\r\nMAIL FROM:<a@x.example> BODY=8BITMIME\r\n\
                 RCPT TO:<a b>\r\nRCPT TO:<root>\r\nDATA\r\nBcc: root\r\n\r\n..dot\r\n.\r\n\
                 mail from: <>\r\nRCPT TO:<root>\r\nDATA\r\ncut off";
    let mut output = Vec::new();
    serve_smtp(&spool.folder, &mut input.as_bytes(), &mut output, &|| NOW).unwrap_err();
    let output = String::from_utf8(output).unwrap();
    let codes: Vec<_> = output.lines().map(|line| &line[..3]).collect();
    assert_eq!(
        codes.join(" "),
        "220 250 250 250 503 250 501 250 354 250 250 250 354"
    );
    assert_eq!(spool.files(), ["F a@x.example\nT root\n\n\r\n.dot\r\n"]);
}

#[test]
fn the_number_of_messages_of_a_user_is_limited() {
    let (spool, entry) = Spool::with_message();
    let copy = |number| fs::copy(spool.path(&entry), spool.sibling(&entry, number)).unwrap();
    for number in 2..MAX_WAITING_MESSAGES {
        copy(number);
    }
    spool.send("root", io::empty()).unwrap();
    assert!(matches!(
        spool.send("root", io::empty()),
        Err(SendmailError::Full)
    ));
    // The server cannot tell whether `sendmail` has accepted one more.
    copy(1);
    assert_eq!(spool.waiting().len(), MAX_WAITING_MESSAGES + 1);
}

#[test]
fn the_size_of_the_messages_of_a_user_is_limited() {
    let (spool, entry) = Spool::with_message();
    let file = File::options()
        .write(true)
        .open(spool.path(&entry))
        .unwrap();
    file.set_len(MAX_WAITING_BYTES - 100).unwrap();
    let endless = io::BufReader::new(io::repeat(b'x'));
    assert!(matches!(
        spool.send("root", endless),
        Err(SendmailError::Full)
    ));
    spool.send("root", io::empty()).unwrap();
    assert_eq!(spool.waiting().len(), 2);
}

#[test]
fn only_regular_files_with_one_link_are_picked_up() {
    let (spool, entry) = Spool::with_message();
    let (path, outside) = (spool.path(&entry), tempfile::tempdir().unwrap());
    let copy = outside.path().join("copy");
    fs::copy(&path, &copy).unwrap();
    let mode = rustix::fs::Mode::from_raw_mode(0o660);
    let replacements: [&dyn Fn() -> io::Result<()>; 4] = [
        &|| symlink(&copy, &path),
        &|| fs::hard_link(&copy, &path),
        &|| Ok(mknodat(CWD, &path, FileType::Fifo, mode, 0)?),
        &|| {
            fs::copy(&copy, &path)
                .and_then(|_| fs::set_permissions(&path, Permissions::from_mode(0o666)))
        },
    ];
    for replace in replacements {
        fs::remove_file(&path).unwrap();
        replace().unwrap();
        // Also if it was replaced after the scan.
        spool.folder.lock_message(&entry).unwrap_err();
        assert_eq!(spool.waiting(), []);
        assert_eq!(spool.scan().ignored[&entry.user].0, entry.path());
    }
}

#[test]
fn the_limits_hold_for_a_user_whose_first_folder_is_unusable() {
    let (spool, entry) = Spool::with_message();
    let first = spool.root.path().join(entry.user.to_string());
    fs::set_permissions(first, Permissions::from_mode(0o700)).unwrap();
    spool.send("root", io::empty()).unwrap();
    let path = spool.path(&spool.waiting()[0]);
    let file = File::options().write(true).open(path).unwrap();
    file.set_len(MAX_WAITING_BYTES).unwrap();
    let refused = spool.send("root", io::empty());
    assert!(matches!(refused, Err(SendmailError::Full)));
}

#[test]
fn a_folder_with_the_name_of_another_user_is_renamed_and_keeps_its_mail() {
    let (spool, entry) = Spool::with_message();
    let [own, taken] = [0, 1].map(|more| spool.root.path().join((entry.user + more).to_string()));
    fs::rename(&own, &taken).unwrap();
    spool.send("root", io::empty()).unwrap();
    spool.folder.free_names(&spool.scan(), NOW);
    assert!(own.exists() && !taken.exists());
    assert_eq!(spool.waiting().len(), 2);
}

#[test]
fn a_user_whose_folder_names_are_all_taken_gets_a_spare_folder() {
    let (spool, outside) = (Spool::new(), tempfile::tempdir().unwrap());
    fs::set_permissions(outside.path(), Permissions::from_mode(0o770)).unwrap();
    let user = rustix::process::geteuid().as_raw();
    for end in ["", ".1", ".2", ".3"] {
        let name = format!("{user}{end}");
        symlink(outside.path(), spool.root.path().join(name)).unwrap();
    }
    spool.send("root", io::empty()).unwrap();
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
    let entry = spool.waiting().remove(0);
    spool.folder.remove(&entry).unwrap();
    let later = spool.folder.scan(UnixTime::from_micros(u64::MAX)).unwrap();
    spool.folder.remove_leftovers(&later);
    assert!(!spool.path(&entry).parent().unwrap().exists());
}

#[test]
fn a_draft_is_never_picked_up_and_is_removed_when_its_writer_has_died() {
    let (spool, entry) = Spool::with_message();
    let draft = spool.sibling(&entry, 1).with_extension("tmp");
    fs::rename(spool.path(&entry), &draft).unwrap();
    assert!(spool.waiting().is_empty() && spool.scan().ignored.is_empty());
    let writer = File::open(&draft).unwrap();
    writer.lock().unwrap();
    spool.folder.remove_leftovers(&spool.scan());
    assert!(draft.exists());
    drop(writer);
    spool.folder.remove_leftovers(&spool.scan());
    assert!(!draft.exists());
}

#[test]
fn a_file_that_changes_after_its_check_has_no_end() {
    let (spool, entry) = Spool::with_message();
    let mut message = spool.folder.lock_message(&entry).unwrap();
    let second = spool.folder.lock_message(&entry).unwrap_err();
    assert_eq!(second.kind(), io::ErrorKind::WouldBlock);
    message.mark_done(&[0]).unwrap();
    assert_eq!(
        io::read_to_string(message.text()).unwrap(),
        "Subject: x\r\n\r\ntext\r\n"
    );
    assert!(spool.folder.envelope(&entry).unwrap().recipients[0].is_done);
    let mut file = File::options()
        .append(true)
        .open(spool.path(&entry))
        .unwrap();
    file.write_all(b"more").unwrap();
    let error = io::read_to_string(message.text()).unwrap_err();
    assert_eq!(error.to_string(), "changed while it was read");
}
