//! `mailbox import`, `export`, `compare` and `restore`: nothing is lost, doubled or brought back.

mod export;
mod import;
mod model;
mod python;
mod restore;

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::directory::CommandTarget;
use crate::old_server::{OLD_PASSWORD, OldServer};
use crate::run::{CommandResult, ServerFolder};

const ANN: &str = "ann@here.example";

const SEPARATOR: &str = "From ann@far.example Fri Nov 27 07:30:00 2020\n";

/// A server with bob, and with an account that awaits its import.
struct Move {
    server: ServerFolder,
    address: String,
}

impl Move {
    fn new(target: CommandTarget) -> Self {
        let server = target.furnished();
        let words = ["account", "import", "-", "--await-import"];
        server
            .run_with(&words, &format!("{ANN},three blue trams\n"))
            .done();
        let address = ANN.to_owned();
        Self { server, address }
    }

    fn path(&self, name: &str) -> String {
        self.server.path(name).to_str().unwrap().to_owned()
    }

    /// Writes a file, and returns its path.
    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        fs::create_dir_all(Path::new(&path).parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        path
    }

    /// Writes an mbox with these unique IDs and texts.
    fn mbox(&self, name: &str, messages: &[(impl AsRef<str>, String)]) -> String {
        let mut file = String::new();
        for (unique_id, text) in messages {
            file.extend([SEPARATOR, "X-UIDL: ", unique_id.as_ref(), "\n", text, "\n"]);
        }
        self.write(name, file)
    }

    /// Writes a Maildir of Dovecot with these UIDs and texts, in place of what it had.
    fn maildir(&self, name: &str, validity: u32, messages: &[(usize, String)]) -> String {
        let cur = self.server.path(name).join("cur");
        let _ = fs::remove_dir_all(&cur);
        fs::create_dir_all(cur).unwrap();
        let mut list = vec![format!("3 V{validity} N999\n")];
        for (uid, text) in messages {
            self.write(&format!("{name}/cur/{uid}.old:2,S"), text);
            list.push(format!("{uid} :{uid}.old\n"));
        }
        self.write(&format!("{name}/dovecot-uidlist"), list.concat());
        self.path(name)
    }

    /// Runs `cassmail mailbox COMMAND ADDRESS`, with the password of the old server as its input.
    fn mailbox(&self, command: &str, words: &[&str]) -> CommandResult {
        let words = [&["mailbox", command, &self.address], words].concat();
        self.server.run_with(&words, OLD_PASSWORD)
    }

    fn import(&self, words: &[&str]) -> CommandResult {
        self.mailbox("import", words)
    }

    fn import_from(&self, old: &OldServer, words: &[&str]) -> CommandResult {
        let login = ["--from", &old.url(), "--user", "ann", "--password-stdin"];
        self.import(&[&login, words].concat())
    }

    /// The messages as `mailbox list` shows them.
    fn list(&self) -> Vec<Value> {
        let listed = self.mailbox("list", &["--json"]);
        let lines = listed.done().lines();
        lines.map(|line| line.parse().unwrap()).collect()
    }

    /// A text field of each message.
    fn field(&self, name: &str) -> Vec<String> {
        let text = |message: &Value| message[name].as_str().unwrap().to_owned();
        self.list().iter().map(text).collect()
    }

    fn sorted_unique_ids(&self) -> Vec<String> {
        let mut all = self.field("uidl");
        all.sort();
        all
    }

    fn texts(&self) -> Vec<String> {
        let raw = |id: &String| self.mailbox("raw", &[id]).done().to_owned();
        self.field("id").iter().map(raw).collect()
    }
}

/// A message with this subject.
fn letter(subject: impl std::fmt::Display) -> String {
    format!("Subject: {subject}\n\ntext\n")
}

impl CommandResult {
    /// Asserts the exit code, and a text on standard error.
    #[track_caller]
    fn says(&self, code: i32, remark: &str) {
        assert!(
            self.code == Some(code) && self.stderr.contains(remark),
            "{self:?}"
        );
    }
}
