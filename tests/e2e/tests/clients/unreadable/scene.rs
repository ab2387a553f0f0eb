//! A server with three unreadable messages between sound ones.

use std::fs;
use std::path::PathBuf;

use cassmail_testbed::{
    Configuration, Conversation, Maildrop, PASSWORD, Port, ProgramResult, Server, StoredByte,
    last_line, message_about, set_mode,
};
use tempfile::TempDir;

/// The subjects of the mail, in its order. An error at the small message does not show the damage
/// of the large one, so this order needs the most polls.
pub(super) const SUBJECTS: [&str; 7] = [
    "first", "small", "second", "large", "third", "keyless", "fourth",
];

/// The subjects of the messages that cannot be read.
pub(super) const UNREADABLE: [&str; 3] = ["small", "large", "keyless"];

/// A server on the embedded store. Bob and Carol share all messages.
pub(super) struct Scene {
    pub(super) server: Server,
    /// Has the key file and backups.
    pub(super) folder: TempDir,
    key_id: String,
    /// The bytes that the damage changes.
    damage: Vec<StoredByte>,
}

impl Scene {
    /// All mail can still be read.
    pub(super) fn sound() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let key_file = write_key(&folder, "1");
        let store = format!("[store]\nmail_key_file = \"{}\"\n", key_file.display());
        let mut scene = Self {
            server: Server::over(&Configuration::default(), &store, |_| None),
            folder,
            key_id: String::new(),
            damage: Vec::new(),
        };

        scene.answer("domain add example.org");
        let accounts = format!("bob@example.org,{PASSWORD}\ncarol@example.org,{PASSWORD}\n");
        scene
            .server
            .administer(&["account", "import", "-"], &accounts);
        scene.key_id = scene.answer("encryption status").chars().take(8).collect();

        for subject in SUBJECTS {
            let key = match subject {
                "keyless" => &scene.key_id,
                _ => "none",
            };
            scene.answer(&format!("encryption use {key}"));
            scene.deliver(subject);
        }
        scene.damage = ["small", "large"]
            .map(|subject| StoredByte::of(&scene.server, &last_line(subject)))
            .into();
        scene
    }

    /// Damages two messages in their last lines, and loses the key of the third.
    pub(super) fn spoil(&mut self) {
        self.server.terminate();
        self.server.wait_until_ended();

        write_key(&self.folder, "2");
        self.answer(&format!("encryption retire {} --yes", self.key_id));
        self.server.start_again();
        self.flip_bits();
    }

    /// Undoes the damage, and puts the key back. The server keeps running.
    pub(super) fn repair(&self) {
        self.flip_bits();
        write_key(&self.folder, "1");
        self.answer("config reload");
    }

    /// Runs a command that may fail.
    pub(super) fn command(&self, line: &str) -> ProgramResult {
        self.server
            .command(&line.split(' ').collect::<Vec<_>>(), "")
    }

    /// The output of a command that has to succeed.
    #[track_caller]
    pub(super) fn answer(&self, line: &str) -> String {
        self.command(line).assert_success().text()
    }

    /// The IDs of all stored messages of an account, in their order.
    pub(super) fn message_ids(&self, address: &str) -> Vec<String> {
        let listing = self.answer(&format!("mailbox list {address}"));
        let id = |line: &str| line.split('\t').next().unwrap().to_owned();
        listing.lines().map(id).collect()
    }

    pub(super) fn log_in(&self, address: &str) -> Maildrop {
        Maildrop::open(self.server.port(Port::Pop3), address).unwrap()
    }

    fn deliver(&self, subject: &str) {
        let recipients = ["<bob@example.org>", "<carol@example.org>"].map(str::to_owned);
        let mut sender = Conversation::open(self.server.port(Port::Mx)).unwrap();
        let wire = cassmail_testbed::stuffed(message_about(subject).as_bytes());
        let reply = sender.hand_over_to_all("<ann@there.example>", &recipients, &wire);
        assert!(reply.unwrap().starts_with("250"));
    }

    fn flip_bits(&self) {
        self.damage.iter().for_each(StoredByte::flip);
    }
}

/// Writes a key file with one key, which repeats this digit.
fn write_key(folder: &TempDir, digit: &str) -> PathBuf {
    let path = folder.path().join("mail-keys");
    fs::write(&path, digit.repeat(64)).unwrap();
    set_mode(&path, 0o600);
    path
}
