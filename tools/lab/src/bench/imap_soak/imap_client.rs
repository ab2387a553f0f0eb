//! An IMAP client that trusts its cache as mbsync does: it fetches only above the highest UID that
//! it has ever seen. So it never recovers from a listing that has left a message out.

use std::collections::{BTreeMap, HashMap};

use anyhow::{Context as _, Result};
use cassmail_testbed::{FetchedItems, ImapConnection, Responses, fetched_items};

use super::actors::{Client, IMAP_CLIENT_COUNT, Scene};
use super::ledger::{CachedCopy, MessageNumber, ServerName};
use super::plan::{Folder, Step};
use super::servers::{ServerPorts, address};
use crate::bench::imap::log_in;

/// How often a session idles in the INBOX before it goes to the archive.
const IDLE_COUNT: usize = 5;

type Uid = usize;

pub(super) struct ImapCache {
    account: usize,
    /// This client changes the messages whose numbers leave this remainder.
    share: usize,
    folders: HashMap<Folder, FolderCache>,
}

#[derive(Default)]
struct FolderCache {
    uid_validity: Option<String>,
    highest_uid: Uid,
    copies: BTreeMap<Uid, CachedCopy>,
}

impl ImapCache {
    pub(super) fn new(account: usize, share: usize) -> Self {
        Self {
            account,
            share,
            folders: HashMap::new(),
        }
    }

    fn select(
        &mut self,
        scene: &Scene,
        session: &mut ImapConnection,
        folder: Folder,
    ) -> Result<()> {
        let responses = session.command(format!("SELECT {}", folder.name()))?;
        let validity = codes(&responses, "UIDVALIDITY").pop();

        let cache = self.folders.entry(folder).or_default();
        if cache.uid_validity.is_some() && cache.uid_validity != validity {
            let violation = format!(
                "{folder:?} of account {} has a new UIDVALIDITY",
                self.account
            );
            scene.ledger().report(violation);
        }
        cache.uid_validity = validity;
        Ok(())
    }

    /// Fetches the new messages of the selected folder, and takes over its flags and removals.
    fn update(
        &mut self,
        scene: &Scene,
        session: &mut ImapConnection,
        folder: Folder,
    ) -> Result<()> {
        let cache = self.folders.entry(folder).or_default();

        let command = format!("UID FETCH {}:* (BODY.PEEK[])", cache.highest_uid + 1);
        for items in fetched_items(&session.command(command)?) {
            let Some(text) = items.get("BODY[]") else {
                continue;
            };
            let uid = items["UID"].number();
            let name = ServerName::Uid(folder, uid);
            let number = scene.ledger().identify(self.account, &name, text.bytes());

            // A range that ends with * always has the last message.
            if uid > cache.highest_uid {
                let copy = CachedCopy {
                    number: number.context("a wrong text")?,
                    folder,
                    is_flagged: None,
                };
                cache.copies.insert(uid, copy);
                cache.highest_uid = uid;
            }
        }

        let listed = flags_by_uid(&session.command("UID FETCH 1:* (FLAGS)")?);
        cache.copies.retain(|uid, copy| {
            copy.is_flagged = listed.get(uid).copied();
            copy.is_flagged.is_some()
        });
        Ok(())
    }

    /// Takes the steps that are due in the selected folder, with one command for each kind.
    fn take_steps(
        &self,
        scene: &Scene,
        session: &mut ImapConnection,
        folder: Folder,
    ) -> Result<()> {
        let mut due: BTreeMap<Step, BTreeMap<Uid, MessageNumber>> = BTreeMap::new();
        for (&uid, &copy) in &self.folders[&folder].copies {
            let is_own = copy.number % IMAP_CLIENT_COUNT == self.share;
            let step = scene.ledger().next_step(copy);
            if let Some(step) = step.filter(|&step| is_own && step != Step::Delete) {
                due.entry(step).or_default().insert(uid, copy.number);
            }
        }

        for (step, messages) in due {
            let numbers: Vec<_> = messages.values().copied().collect();
            scene.ledger().begin(&numbers);

            let uids: Vec<_> = messages.keys().map(Uid::to_string).collect();
            let changed = run(session, step, &uids.join(","))?;
            let numbers = changed.iter().filter_map(|uid| messages.get(uid).copied());
            scene.ledger().acknowledge(&numbers.collect::<Vec<_>>());
        }
        Ok(())
    }

    fn append(&self, scene: &Scene, session: &mut ImapConnection) -> Result<()> {
        let (number, text) = scene.ledger().create(self.account, Step::Append);
        let line = format!("APPEND {} {{{}+}}\r\n", Folder::Archive.name(), text.len());
        session.command([line.as_bytes(), &text].concat())?;
        scene.ledger().acknowledge(&[number]);
        Ok(())
    }
}

impl Client for ImapCache {
    fn work(&mut self, scene: &Scene, ports: ServerPorts) -> Result<()> {
        let session = &mut log_in(ports.imaps, &address(self.account))?;

        self.select(scene, session, Folder::Inbox)?;
        for _ in 0..IDLE_COUNT {
            self.update(scene, session, Folder::Inbox)?;
            self.take_steps(scene, session, Folder::Inbox)?;

            session.begin_idle()?;
            scene.pause();
            session.end_idle()?;
        }

        self.append(scene, session)?;
        self.select(scene, session, Folder::Archive)?;
        self.update(scene, session, Folder::Archive)?;
        self.take_steps(scene, session, Folder::Archive)
    }

    fn compare(&mut self, scene: &Scene, ports: ServerPorts) -> Result<()> {
        let session = &mut log_in(ports.imaps, &address(self.account))?;

        let mut copies = Vec::new();
        for folder in Folder::ALL {
            self.select(scene, session, folder)?;
            self.update(scene, session, folder)?;
            copies.extend(self.folders[&folder].copies.values());
        }
        scene.ledger().compare(self.account, &Folder::ALL, &copies)
    }
}

/// Runs a step, and returns the UIDs for which the server has confirmed it. OK alone does not: it
/// is also the answer for a UID that the end of a cut has replaced.
fn run(session: &mut ImapConnection, step: Step, uids: &str) -> Result<Vec<Uid>> {
    let mut store = |flag: &str| -> Result<Vec<Uid>> {
        let responses = session.command(format!("UID STORE {uids} +FLAGS ({flag})"))?;
        Ok(flags_by_uid(&responses).into_keys().collect())
    };

    match step {
        Step::Flag(_) => store("\\Flagged"),
        Step::Expunge(_) => {
            let marked = store("\\Deleted")?;
            session.command("EXPUNGE")?;
            Ok(marked)
        }
        Step::Copy => transfer(session, "COPY", uids),
        Step::Move => transfer(session, "MOVE", uids),
        Step::Deliver | Step::Append | Step::Delete => unreachable!("{step:?} takes no UIDs"),
    }
}

/// Copies or moves messages into the archive, and returns the originals that COPYUID names.
fn transfer(session: &mut ImapConnection, verb: &str, uids: &str) -> Result<Vec<Uid>> {
    let command = format!("UID {verb} {uids} {}", Folder::Archive.name());
    let responses = session.command_with_completion(command)?;

    let mut originals = Vec::new();
    for code in codes(&responses, "COPYUID") {
        let set = code
            .split(' ')
            .nth(1)
            .context("COPYUID without originals")?;
        for range in set.split(',') {
            let (first, last) = range.split_once(':').unwrap_or((range, range));
            originals.extend(first.parse::<Uid>()?..=last.parse()?);
        }
    }
    Ok(originals)
}

/// The arguments of each response code with this name.
fn codes(responses: &Responses, name: &str) -> Vec<String> {
    let arguments = |response: &Vec<u8>| {
        let (_, rest) = str::from_utf8(response)
            .ok()?
            .split_once(&format!("[{name} "))?;
        Some(rest.split_once(']')?.0.to_owned())
    };
    responses.iter().filter_map(arguments).collect()
}

/// Whether each message that the responses name is flagged.
fn flags_by_uid(responses: &Responses) -> HashMap<Uid, bool> {
    let uid_and_flag = |items: &FetchedItems| {
        let flags = items.get("FLAGS")?.list();
        let is_flagged = flags.iter().any(|flag| flag.bytes() == b"\\Flagged");
        Some((items.get("UID")?.number(), is_flagged))
    };
    fetched_items(responses)
        .iter()
        .filter_map(uid_and_flag)
        .collect()
}
