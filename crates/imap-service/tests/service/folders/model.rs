//! The model test of folders: random commands of two sessions and of POP3, beside a map that says
//! where each message has to be.

use std::sync::Arc;

use cassmail_mail::Random;
use cassmail_store::Usage;
use cassmail_store_embedded::{Embedded, Options};

use super::Contents;
use crate::connection::Imap;
use crate::node::{TestNode, address, message};

const STEPS: usize = 150;

const GIVEN_NAMES: [&str; 3] = ["INBOX", "Archive", "Trash"];

const OWN_NAMES: [&str; 5] = ["a", "a/b", "a/b/c", "d", "d/b"];

struct Model {
    random: Random,
    /// Also the folders without mail.
    folders: Contents,
    subjects: usize,
}

impl Model {
    fn new(seed: u64) -> Self {
        Self {
            random: Random::new(seed),
            folders: GIVEN_NAMES.map(|name| (name.to_owned(), Vec::new())).into(),
            subjects: 0,
        }
    }

    fn any_folder(&mut self) -> String {
        let place = self.random.below(self.folders.len());
        self.folders.keys().nth(place).unwrap().clone()
    }

    fn own_name(&mut self) -> &'static str {
        OWN_NAMES[self.random.below(OWN_NAMES.len())]
    }

    fn mail_of(&mut self, name: &str) -> &mut Vec<String> {
        self.folders.get_mut(name).unwrap()
    }

    fn add_message(&mut self, name: &str) -> String {
        self.subjects += 1;
        let subject = format!("m{}", self.subjects);
        self.mail_of(name).push(subject.clone());
        subject
    }

    async fn step(&mut self, node: &TestNode, imap: &mut Imap) {
        match self.random.below(12) {
            0 | 1 => node.deliver(&message(&self.add_message("INBOX"))).await,
            2 => {
                let name = self.any_folder();
                imap.append_to(&name, &self.add_message(&name)).await;
            }
            3 | 4 => {
                let name = self.own_name();
                let is_new = !self.folders.contains_key(name);
                assert_eq!(imap.run(&format!("CREATE {name}")).await.is_ok(), is_new);
                self.folders.entry(name.to_owned()).or_default();
            }
            5 => {
                let name = self.own_name();
                let is_deleted = imap.run(&format!("DELETE {name}")).await.is_ok();
                assert_eq!(is_deleted, self.folders.remove(name).is_some());
            }
            6 => self.rename(imap).await,
            7 => self.move_before_quit(node, imap).await,
            _ => self.transfer(imap).await,
        }
    }

    async fn rename(&mut self, imap: &mut Imap) {
        let from = self.own_name();
        let to = self.own_name();
        if !imap.run(&format!("RENAME {from} {to}")).await.is_ok() {
            return;
        }

        let is_within =
            |name: &String, _: &mut _| format!("{name}/").starts_with(&format!("{from}/"));
        let renamed: Vec<_> = self.folders.extract_if(.., is_within).collect();
        for (name, mail) in renamed {
            let replaced = self.folders.insert(name.replacen(from, to, 1), mail);
            assert_eq!(replaced, None);
        }
    }

    async fn transfer(&mut self, imap: &mut Imap) {
        let source = self.any_folder();
        let target = self.any_folder();
        let count = self.mail_of(&source).len().min(1 + self.random.below(3));
        if count == 0 {
            return;
        }

        imap.ok(&format!("SELECT {source}")).await;
        let chosen = self.mail_of(&source)[..count].to_vec();
        let verb = ["COPY", "MOVE", "MOVE"][self.random.below(3)];
        imap.ok(&format!("{verb} 1:{count} {target}")).await;
        if verb == "MOVE" {
            self.mail_of(&source).drain(..count);
        }
        self.mail_of(&target).extend(chosen);
    }

    /// POP3 deletes a message, and IMAP files it before the QUIT.
    async fn move_before_quit(&mut self, node: &TestNode, imap: &mut Imap) {
        if self.mail_of("INBOX").is_empty() {
            return;
        }
        let mut pop3 = node.pop3().await;
        pop3.send("DELE 1\r\n").await;

        let target = self.any_folder();
        imap.ok("SELECT INBOX").await;
        imap.ok(&format!("MOVE 1 {target}")).await;
        assert!(pop3.send("QUIT\r\n").await.starts_with("+OK"));

        let subject = self.mail_of("INBOX").remove(0);
        self.mail_of(&target).push(subject);
    }

    async fn check(&self, node: &TestNode) {
        let mut expected = self.folders.clone();
        expected.retain(|_, mail| !mail.is_empty());
        assert_eq!(node.contents().await, expected);

        let size = |subject: &String| Usage::of_one(message(subject).len() as u64);
        let sizes = expected.values().flatten().map(size);
        let bob = address("bob");
        let report = node.services.administration.mailbox(&bob).await.unwrap();
        let usage = sizes.fold(Usage::default(), Usage::plus);
        assert_eq!(report.quota_usage.used, Some(usage));
    }
}

async fn run(seed: u64, node: &TestNode) {
    let mut model = Model::new(seed);
    let mut sessions = [node.select().await, node.select().await];
    for step in 0..STEPS {
        let imap = &mut sessions[model.random.below(2)];
        Box::pin(model.step(node, imap)).await;
        if step % 10 == 9 {
            model.check(node).await;
        }
    }
}

#[tokio::test]
async fn each_message_is_where_random_commands_have_put_it_in_memory() {
    for seed in 0..6 {
        run(seed, &TestNode::new().await).await;
    }
}

#[tokio::test]
async fn each_message_is_where_random_commands_have_put_it_in_the_embedded_store() {
    for seed in 100..103 {
        let folder = tempfile::tempdir().unwrap();
        let store = Arc::new(Embedded::open(&Options::small(folder.path())).unwrap());
        let node = TestNode::over(store.clone()).await;
        node.services
            .administration
            .set_trash_days(1)
            .await
            .unwrap();

        run(seed, &node).await;

        let report = store.check().await.unwrap();
        assert!(report.faults.is_empty(), "{report:?}");
        node.store.close().await.unwrap();
    }
}
