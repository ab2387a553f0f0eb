//! A model of ann's mailbox on an IMAP server, and the calls with which the command imports it.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use cassmail_mail::{Attributes, Flags, Random, Uid, UidValidity, Uidl, UnixTime};
use cassmail_service::administration::AdministrationError;
use cassmail_service::{
    ImportReport, ImportState, OldFolder, OldFolderList, OldMailbox, OldMessage, Opening,
};
use cassmail_store::sets::OldNumbering;

use crate::node::{START, TestNode, address, message};

const SOURCE: &str = "/var/vmail/ann";

const NAMES: [&str; 6] = ["INBOX", "Gesendet", "Trash", "Work", "Work/2026", "a/b"];

const FLAGS: [&str; 4] = ["", "\\Seen", "\\Flagged \\Seen work", "\\Deleted"];

#[derive(Debug, Clone, Default)]
pub(super) struct OldServer {
    folders: BTreeMap<&'static str, Folder>,
    /// The source of the numbers of files and of UIDVALIDITY.
    counter: u32,
}

#[derive(Debug, Clone)]
struct Folder {
    validity: u32,
    last_uid: u32,
    /// By their UIDs.
    messages: BTreeMap<u32, File>,
}

/// A message, whose subject is its number.
#[derive(Debug, Clone, Copy)]
struct File {
    number: u32,
    flags: &'static str,
}

impl OldServer {
    /// An INBOX, and one new message for each of these names of folders.
    pub(super) fn with_mail(names: &[&'static str]) -> Self {
        let mut server = Self::default();
        server.folder("INBOX");
        for name in names {
            server.deliver(name);
        }
        server
    }

    pub(super) fn deliver(&mut self, name: &'static str) {
        self.counter += 1;
        let number = self.counter;
        self.folder(name).add(File {
            number,
            flags: FLAGS[1],
        });
    }

    pub(super) fn rename(&mut self, name: &str, new_name: &'static str) {
        let folder = self.folders.remove(name).unwrap();
        self.folders.insert(new_name, folder);
    }

    pub(super) fn skip_uids(&mut self, name: &'static str, count: u32) {
        self.folder(name).last_uid += count;
    }

    /// Does what a user might do.
    pub(super) fn change(&mut self, random: &mut Random) {
        let [name, other] = [(); 2].map(|()| NAMES[random.below(NAMES.len())]);
        let uids = Vec::from_iter(self.folder(name).messages.keys().copied());
        let Some(uid) = random.choose(&uids) else {
            return self.deliver(name);
        };

        let messages = &mut self.folder(name).messages;
        let file = messages[uid];
        match random.below(8) {
            0 => drop(messages.remove(uid)),
            1 | 2 => {
                let flags = FLAGS[random.below(FLAGS.len())];
                messages.insert(*uid, File { flags, ..file });
            }
            3 => {
                messages.remove(uid);
                self.folder(other).add(file);
            }
            4 if name != "INBOX" => {
                let folder = self.folders.remove(name).unwrap();
                self.folders.entry(other).or_insert(folder);
                self.folders.remove(name);
            }
            _ => self.deliver(name),
        }
    }

    /// For each message: folder, UIDVALIDITY, UID, subject and flags.
    pub(super) fn overview(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (name, folder) in &self.folders {
            for (uid, File { number, flags }) in &folder.messages {
                lines.push(format!(
                    "{name} {} {uid} {number} ({flags})",
                    folder.validity
                ));
            }
        }
        lines
    }

    pub(super) async fn import(
        &self,
        node: &TestNode,
        opening: Opening,
    ) -> Result<ImportReport, AdministrationError> {
        let importer = &node.services.importer;
        let with_size =
            |(name, folder): (&&str, &Folder)| (folder.head(name), folder.messages.len());
        let list = OldFolderList {
            source: SOURCE.to_owned(),
            folders: self.folders.iter().map(with_size).collect(),
            subscriptions: self
                .folders
                .keys()
                .map(|name| name.parse().unwrap())
                .collect(),
            vanished: None,
            is_last: opening == Opening::Now,
        };
        importer.begin_folders(&address("ann"), &list).await?;

        for (name, folder) in &self.folders {
            Box::pin(folder.import(node, name)).await?;
        }
        Box::pin(importer.end(&address("ann"), opening)).await
    }

    fn folder(&mut self, name: &'static str) -> &mut Folder {
        self.counter += 1;
        self.folders.entry(name).or_insert(Folder {
            validity: 1_600_000_000 + self.counter,
            last_uid: 0,
            messages: BTreeMap::new(),
        })
    }
}

impl Folder {
    /// A file keeps its name in another folder, and replaces one with that name.
    fn add(&mut self, file: File) {
        self.messages.retain(|_, other| other.number != file.number);
        self.last_uid += 2;
        self.messages.insert(self.last_uid, file);
    }

    fn head(&self, name: &str) -> OldFolder {
        OldFolder {
            name: name.parse().unwrap(),
            numbering: Some(OldNumbering {
                validity: UidValidity(NonZeroU32::new(self.validity).unwrap()),
                uid_next: Uid::new(self.last_uid + 1).unwrap(),
            }),
        }
    }

    async fn import(&self, node: &TestNode, name: &str) -> Result<(), AdministrationError> {
        let importer = &node.services.importer;
        let ann = address("ann");
        let listed = |(&uid, file): (&u32, &File)| {
            let unique_id = if name == "INBOX" {
                format!("{uid:08x}{:08x}", self.validity)
            } else {
                format!("{}.old", file.number)
            };
            OldMessage {
                uid: Uid::new(uid),
                flags: Flags::from_names(file.flags.split_whitespace()).unwrap(),
                ..OldMessage::from(unique_id.parse::<Uidl>().unwrap())
            }
        };
        let old = OldMailbox {
            messages: self.messages.iter().map(listed).collect(),
            is_whole: true,
            source: SOURCE.to_owned(),
            folder: Some(self.head(name)),
            ..OldMailbox::default()
        };
        let plan = importer.begin(&ann, &old).await?;

        let name = name.parse().unwrap();
        let messages = old.messages.into_iter().zip(self.messages.values());
        for ((listed, file), state) in messages.zip(plan.messages) {
            if state != ImportState::Missing {
                continue;
            }
            let time = UnixTime::from_secs(START.as_secs() - 86_400 + u64::from(file.number));
            let attributes = Attributes {
                flags: listed.flags,
                ..Attributes::of_new_mail()
            };
            let writer = importer.folder_message(&ann, &name, listed.unique_id, time, attributes);
            let mut writer = writer.await?;
            writer
                .write(message(&file.number.to_string()).into())
                .await?;
            importer.commit(writer).await?;
        }
        Ok(())
    }
}
