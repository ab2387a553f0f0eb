//! A POP3 client that remembers messages by their unique IDs.

use std::collections::HashMap;

use anyhow::{Context as _, Result, ensure};
use cassmail_testbed::{Maildrop, Wire};

use super::actors::{Client, Scene};
use super::ledger::{CachedCopy, MessageNumber, ServerName};
use super::plan::{Folder, Step};
use super::servers::{ServerPorts, address};
use crate::bench::generator::PASSWORD;

pub(super) struct Pop3Cache {
    account: usize,
    messages: HashMap<String, MessageNumber>,
}

impl Pop3Cache {
    pub(super) fn new(account: usize) -> Self {
        Self {
            account,
            messages: HashMap::new(),
        }
    }

    /// Logs in, and fetches the new messages. Returns all messages in the order of the listing.
    fn update(&mut self, scene: &Scene, ports: ServerPorts) -> Result<(Maildrop, Vec<CachedCopy>)> {
        let wire = Wire::connect(ports.pop3)?;
        let mut maildrop = Maildrop::over(wire, &address(self.account), PASSWORD)?;

        let mut listed = Vec::new();
        for (position, id) in (1..).zip(maildrop.identifiers()?) {
            if !self.messages.contains_key(&id) {
                let text = maildrop.retrieve(position)?;
                let name = ServerName::UniqueId(id.clone());
                let number = scene.ledger().identify(self.account, &name, &text);
                self.messages
                    .insert(id.clone(), number.context("a wrong text")?);
            }
            listed.push(CachedCopy {
                number: self.messages[&id],
                folder: Folder::Inbox,
                is_flagged: None,
            });
        }
        Ok((maildrop, listed))
    }
}

impl Client for Pop3Cache {
    fn work(&mut self, scene: &Scene, ports: ServerPorts) -> Result<()> {
        let (mut maildrop, listed) = self.update(scene, ports)?;

        let mut deleted = Vec::new();
        for (position, copy) in (1..).zip(listed) {
            if scene.ledger().next_step(copy) == Some(Step::Delete) {
                let reply = maildrop.say(&format!("DELE {position}"))?;
                ensure!(reply.starts_with("+OK"), "{reply}");
                deleted.push(copy.number);
            }
        }

        scene.ledger().begin(&deleted);
        maildrop.quit()?;
        scene.ledger().acknowledge(&deleted);
        Ok(())
    }

    fn compare(&mut self, scene: &Scene, ports: ServerPorts) -> Result<()> {
        let (_, listed) = self.update(scene, ports)?;
        scene
            .ledger()
            .compare(self.account, &[Folder::Inbox], &listed)
    }
}
