//! Thunderbird with an account for IMAP. `imap.js` has the steps.

use std::fs;
use std::thread;

use cassmail_testbed::{
    FetchedItems, ImapClient, PASSWORD, Port, STARTUP, Server, ServerPair, StoredByte, Wire,
    deliver_to_bob, last_line, message_about, read_log, written,
};
use tempfile::TempDir;

use super::{Thunderbird, TlsMode, base64};
use crate::skip::installed;

/// The account has the defaults of Thunderbird, except that only the steps ask for mail: a step
/// would take the end of another command for its own. The log shows when it idles.
const PREFERENCES: &str = r#"
user_pref("mail.accountmanager.accounts", "account1");
user_pref("mail.account.account1.server", "server1");
user_pref("mail.account.account1.identities", "id1");
user_pref("mail.identity.id1.useremail", "bob@example.org");
user_pref("mail.identity.id1.smtpServer", "smtp1");
user_pref("mail.smtpservers", "smtp1");
user_pref("mail.smtpserver.smtp1.hostname", "127.0.0.1");
user_pref("mail.smtpserver.smtp1.authMethod", 1);
user_pref("mail.server.server1.type", "imap");
user_pref("mail.server.server1.hostname", "127.0.0.1");
user_pref("mail.server.server1.userName", "bob@example.org");
user_pref("mail.server.server1.login_at_startup", false);
user_pref("mail.server.server1.check_new_mail", false);
user_pref("mail.server.server1.autosync_offline_stores", false);
user_pref("mail.biff.show_alert", false);
user_pref("mail.biff.alert.show_preview", false);
user_pref("mail.shell.checkDefaultClient", false);
user_pref("logging.IMAP", 3);
user_pref("logging.config.sync", true);
user_pref("logging.config.clear_on_startup", false);
"#;

impl Thunderbird {
    /// Runs the steps with the account of bob on any server, without TLS and without a log.
    #[track_caller]
    pub(crate) fn works_by_imap(&self, port: u16, steps: &[&str]) -> Vec<usize> {
        let preferences = format!(
            "{PREFERENCES}user_pref(\"mail.server.server1.port\", {port});\n\
             user_pref(\"logging.IMAP\", 0);\n"
        );
        self.runs(&preferences, &format!("\"password\":\"{PASSWORD}\""), steps)
    }
}

/// The account of bob, and his Thunderbird. It uses the first server, and all else the second.
pub(super) struct Scene {
    pub(super) servers: ServerPair,
    pub(super) thunderbird: Thunderbird,
    pub(super) folder: TempDir,
}

impl Scene {
    pub(super) fn new() -> Option<Self> {
        let layers = installed("thunderbird")?;
        let servers = ServerPair::start();

        let folder = tempfile::tempdir().expect("a temporary folder");
        Some(Self {
            servers,
            thunderbird: Thunderbird::new(layers, folder.path()),
            folder,
        })
    }

    /// Starts Thunderbird, runs the steps, and returns their results when it has ended.
    #[track_caller]
    fn works(&self, tls: TlsMode, steps: &[&str]) -> Vec<usize> {
        self.works_on(self.servers.first(), tls, steps)
    }

    /// Like [`Self::works`], on either server.
    #[track_caller]
    pub(super) fn works_on(&self, server: &Server, tls: TlsMode, steps: &[&str]) -> Vec<usize> {
        let port = server.port(match tls {
            TlsMode::Clear | TlsMode::Upgrade => Port::Imap,
            TlsMode::Implicit => Port::Imaps,
        });
        let preferences = format!(
            "{PREFERENCES}user_pref(\"mail.server.server1.port\", {port});\n\
             user_pref(\"mail.server.server1.socketType\", {});\n\
             user_pref(\"mail.smtpserver.smtp1.port\", {});\n\
             user_pref(\"logging.config.LOG_FILE\", \"{}/imap\");\n",
            tls as u8,
            server.port(Port::Mx),
            self.folder.path().display(),
        );

        let wire = Wire::connect(server.port(Port::Imaps)).and_then(Wire::into_tls);
        let certificate = base64(&wire.expect("there is TLS").certificate());
        let fields = format!(
            "\"host\":\"127.0.0.1\",\"port\":{port},\
             \"certificate\":\"{certificate}\",\"password\":\"{PASSWORD}\""
        );
        self.thunderbird.runs(&preferences, &fields, steps)
    }

    /// Another device of bob.
    fn phone(&self) -> ImapClient {
        ImapClient::open(self.servers.second(), "bob@example.org")
    }

    /// For each message, from UID 1 on, whether the step `read` has got exactly its bytes.
    fn has_read(&self, messages: &[Vec<u8>]) -> Vec<bool> {
        let has_read = |(uid, message): (usize, &Vec<u8>)| {
            let path = self.thunderbird.profile.join(format!("answer.{uid}"));
            let source = fs::read(path).unwrap_or_default();

            // A message from the offline store begins with the flags of Thunderbird.
            source
                .strip_suffix(message.as_slice())
                .is_some_and(|front| {
                    let mut lines = front.split_inclusive(|&byte| byte == b'\n');
                    lines.all(|line| line.starts_with(b"X-Mozilla-Status"))
                })
        };
        (1..).zip(messages).map(has_read).collect()
    }

    /// All messages as the server has them.
    fn stored(&self) -> Vec<Vec<u8>> {
        let messages = self.phone().fetch("1:*", "BODY.PEEK[]");
        let bytes = |items: &FetchedItems| items["BODY[]"].bytes().to_vec();
        messages.iter().map(bytes).collect()
    }

    /// Whether the step `wait` has begun, and IDLE is the last command.
    fn is_idle(&self) -> bool {
        let entries = fs::read_dir(self.folder.path()).expect("the folder is there");
        let paths = entries.map(|entry| entry.expect("the folder is there").path());
        let mut logs = paths.filter(|path| path.extension().is_some_and(|name| name == "moz_log"));
        let ends_in_idle = |log: String| {
            let last_command = log.rsplit("SendData: ").next();
            last_command.is_some_and(|lines| lines.contains("+ idling"))
        };
        self.thunderbird.profile.join("answer.waiting").exists()
            && logs.any(|path| ends_in_idle(read_log(&path)))
    }
}

#[test]
fn thunderbird_reads_every_message_unchanged() {
    let Some(scene) = Scene::new() else { return };
    let messages = written();
    let mut phone = scene.phone();
    for message in &messages {
        phone.append("()", &message.octets);
    }

    let results = scene.works(TlsMode::Implicit, &["open", "read"]);

    assert_eq!(results, [messages.len(); 2]);
    let changed: Vec<&str> = messages
        .iter()
        .zip(scene.has_read(&scene.stored()))
        .filter_map(|(message, is_read)| (!is_read).then_some(message.name.as_str()))
        .collect();
    assert_eq!(changed, [""; 0]);
}

#[test]
fn thunderbird_searches_flags_tags_uploads_and_deletes() {
    let Some(scene) = Scene::new() else { return };
    deliver_to_bob(scene.servers.second(), &["first", "second", "large"]);
    let draft = scene.folder.path().join("draft.eml");
    fs::write(&draft, message_about("draft") + "K\u{fc}hl\r\n").unwrap();

    let upload = format!("upload {}", draft.display());
    // Commands for one folder run in turn, so the search also waits for the flags.
    let steps = [
        "open",
        "star",
        "tag $label1",
        &upload,
        "search end of first",
    ];
    assert_eq!(scene.works(TlsMode::Upgrade, &steps).last(), Some(&1));
    let mut phone = scene.phone();
    let first = "first $label1 \\Flagged \\Seen";
    assert_eq!(phone.overview(), [first, "second", "large", "draft \\Seen"]);

    // After a restart, Thunderbird learns what another device has done.
    phone.command("STORE 2 +FLAGS (\\Deleted)");
    phone.command("STORE 3 +FLAGS (\\Flagged)");
    phone.command("EXPUNGE");
    let steps = [
        "open",
        "count-starred",
        "search end of",
        "search end of large",
        "search K\u{dc}HL",
        "delete",
        "compact",
        "search end of",
    ];
    assert_eq!(
        scene.works(TlsMode::Implicit, &steps),
        [3, 2, 3, 1, 1, 2, 2, 2]
    );
    assert_eq!(
        scene.phone().overview(),
        ["large \\Flagged", "draft \\Seen"]
    );
}

#[test]
fn thunderbird_creates_renames_and_deletes_folders_and_files_its_mail() {
    let Some(scene) = Scene::new() else { return };
    deliver_to_bob(scene.servers.second(), &["first", "second", "third"]);

    let steps = [
        "open",
        "create Work",
        "create Old",
        "create Unwanted",
        "move first Work",
        "move second Old",
        "rename Work Job",
        "trash-folder Old",
        "delete-folder Unwanted",
        "save-draft draft",
        "send sent",
    ];
    scene.works(TlsMode::Implicit, &steps);

    let mut phone = scene.phone();
    assert!(!phone.folders().contains(&"Unwanted".to_owned()));
    let expected = [
        "Drafts: draft \\Draft",
        "INBOX: third",
        "Job: first",
        "Sent: sent \\Seen",
        "Trash/Old: second",
    ];
    assert_eq!(phone.overview_of_all(), expected);
}

#[test]
fn thunderbird_sees_new_mail_while_it_idles() {
    let Some(scene) = Scene::new() else { return };
    deliver_to_bob(scene.servers.second(), &["first"]);

    thread::scope(|scope| {
        scope.spawn(|| {
            STARTUP.until("Thunderbird idles", || scene.is_idle());
            deliver_to_bob(scene.servers.second(), &["second"]);
        });
        let results = scene.works(TlsMode::Implicit, &["open", "wait", "read"]);
        assert_eq!(results, [1, 2, 2]);
    });
    assert_eq!(scene.has_read(&scene.stored()), [true; 2]);
}

#[test]
fn a_damaged_message_does_not_keep_thunderbird_from_reading_the_others() {
    for subject in ["small", "large"] {
        let Some(scene) = Scene::new() else { return };
        deliver_to_bob(scene.servers.second(), &["first", subject, "second"]);
        let stored = scene.stored();
        let byte = StoredByte::of(scene.servers.first(), &last_line(subject));

        // The large message breaks off a session. The second time, its damage is known.
        byte.flip();
        scene.works(TlsMode::Implicit, &["open", "read", "read"]);
        assert_eq!(scene.has_read(&stored), [true, false, true], "{subject}");

        // Thunderbird has neither deleted the message nor cached anything in its place.
        byte.flip();
        assert_eq!(scene.works(TlsMode::Implicit, &["open", "read"]), [3, 3]);
        assert_eq!(scene.has_read(&stored), [true; 3], "{subject}");
    }
}

#[test]
fn a_damaged_message_does_not_keep_thunderbird_from_downloading_the_others() {
    for subject in ["small", "large"] {
        let Some(scene) = Scene::new() else { return };
        deliver_to_bob(scene.servers.second(), &["first", subject, "second"]);
        let stored = scene.stored();

        StoredByte::of(scene.servers.first(), &last_line(subject)).flip();
        let steps = ["open", "try-download", "try-download", "read"];
        let results = scene.works(TlsMode::Implicit, &steps);

        assert_eq!(results[2], 2, "{subject}: messages for offline use");
        assert_eq!(scene.has_read(&stored), [true, false, true], "{subject}");
    }
}
