//! Folders, and what each feature does with them.

mod faults;
mod features;
mod model;
mod names;
mod quota;
mod restores;

use std::collections::BTreeMap;

use crate::connection::Imap;
use crate::node::{TestNode, message};
use crate::reply::{between, number_after};

/// The subjects of the mail in each folder that has any, in the order of their UIDs.
type Contents = BTreeMap<String, Vec<String>>;

impl Imap {
    /// The names that a LIST or an LSUB shows, without those that cannot be selected.
    async fn names(&mut self, command: &str) -> Vec<String> {
        let reply = self.ok(command).await;
        let lines = reply.lines().into_iter();
        let selectable = lines.filter(|line| !line.contains("\\Noselect"));
        let names = selectable.filter_map(|line| line.split_once(" \"/\" "));
        names
            .map(|(_, name)| name.trim_matches('"').to_owned())
            .collect()
    }

    async fn validity_of(&mut self, name: &str) -> u32 {
        let reply = self.ok(&format!("STATUS \"{name}\" (UIDVALIDITY)")).await;
        number_after(reply.lines()[0], "UIDVALIDITY ").unwrap()
    }

    async fn append_to(&mut self, name: &str, subject: &str) {
        self.ok(&append_to(name, &message(subject))).await;
    }

    async fn contents(&mut self) -> Contents {
        let mut contents = Contents::new();
        for name in self.names("LIST \"\" *").await {
            self.ok(&format!("EXAMINE \"{name}\"")).await;
            for text in self.ok("UID FETCH 1:* BODY.PEEK[]").await.literals() {
                let subject = between(text, "Subject: ", "\r\n").unwrap();
                assert_eq!(text, message(subject));
                let subjects = contents.entry(name.clone()).or_default();
                subjects.push(subject.to_owned());
            }
        }
        contents
    }
}

impl TestNode {
    /// What a new client of bob finds.
    async fn contents(&self) -> Contents {
        self.select().await.contents().await
    }

    /// Gives bob the message `new` in the INBOX, and `filed` in the folder Work.
    async fn file_a_message(&self) -> Imap {
        self.deliver(&message("filed")).await;
        self.deliver(&message("new")).await;
        let mut imap = self.select().await;
        imap.ok("CREATE Work").await;
        imap.ok("MOVE 1 Work").await;
        imap
    }
}

fn append_to(name: &str, text: &str) -> String {
    format!("APPEND \"{name}\" {{{}+}}\r\n{text}", text.len())
}

/// Reads a text like `INBOX: one two; Work: three`.
fn contents(text: &str) -> Contents {
    let folder = |text: &str| {
        let (name, subjects) = text.split_once(": ")?;
        let subjects = subjects.split(' ').map(str::to_owned).collect();
        Some((name.to_owned(), subjects))
    };
    text.split("; ").filter_map(folder).collect()
}
