//! Random sequences of imports, removals, renames, kills and exports, compared with a model: no
//! message is lost, is there twice, or comes back after its owner has removed it.
//!
//! All sources count their unique IDs from 1, and each message has a size of its own, by which the
//! test knows it.

use std::collections::BTreeSet;
use std::time::Duration;

use cassmail_mail::Random;
use cassmail_testbed::Process;

use super::Move;
use crate::directory::SERVED;
use crate::old_server::OldServer;

const SEEDS: std::ops::Range<u64> = 0..4;
const STEP_COUNT: usize = 40;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Server,
    Maildir,
    Mbox,
    Folder,
}

/// The second Maildir is a wrong path.
const SOURCES: [Kind; 7] = [
    Kind::Server,
    Kind::Maildir,
    Kind::Maildir,
    Kind::Mbox,
    Kind::Mbox,
    Kind::Folder,
    Kind::Folder,
];

/// Messages, by their numbers.
type Messages = BTreeSet<usize>;

#[derive(Default)]
struct Source {
    /// The unique ID and the number of each message.
    messages: Vec<(usize, usize)>,
    /// All that it ever had.
    ever: Messages,
}

/// What the mailbox has to have.
#[derive(Default)]
struct Model {
    present: Messages,
    removed_by_owner: Messages,
    /// Messages that an export has brought, too: no inbox removes them.
    archived: Messages,
    is_open: bool,
}

struct World {
    account: Move,
    old_server: OldServer,
    sources: [Source; SOURCES.len()],
    model: Model,
    random: Random,
    next_message: usize,
    /// The seed and the steps so far.
    history: Vec<String>,
}

/// The size in bytes of message 0, as POP3 sends it.
const MIN_MESSAGE_SIZE: usize = 20;

fn text(message: usize) -> String {
    format!("Subject: {message:05}\n\n{}\n", "x".repeat(message))
}

fn is_inbox(source: usize) -> bool {
    matches!(SOURCES[source], Kind::Server | Kind::Maildir)
}

#[test]
fn nothing_is_lost_nothing_is_there_twice_and_nothing_comes_back() {
    for seed in SEEDS {
        let mut world = World {
            account: Move::new(SERVED),
            old_server: OldServer::start(&[]),
            sources: Default::default(),
            model: Model::default(),
            random: Random::new(seed),
            next_message: 0,
            history: vec![format!("seed {seed}")],
        };
        for step in 0..STEP_COUNT {
            match world.random.below(12) {
                0 | 1 => world.remove_one(),
                2 => world.rename(step),
                3 => world.export_and_import(step),
                4 => world.kill_an_import(),
                _ => world.import(step > STEP_COUNT / 2),
            }
            let (listed, history) = (world.listed(), &world.history);
            assert_eq!(listed, world.model.present, "{history:#?}");
        }
    }
}

impl World {
    /// The messages of the mailbox, of which none is there twice.
    fn listed(&self) -> Messages {
        let list = self.account.list();
        let sizes = list.iter().map(|one| one["octets"].as_u64().unwrap());
        let listed: Messages = sizes
            .map(|size| usize::try_from(size).unwrap() - MIN_MESSAGE_SIZE)
            .collect();
        assert_eq!(listed.len(), list.len(), "{list:?} {:#?}", self.history);
        listed
    }

    /// Lets mail arrive at a source and disappear from it. Archives may have the same message.
    fn change(&mut self, source: usize) {
        for _ in 0..self.random.below(4) {
            let other = &self.sources[3 + self.random.below(4)].messages;
            let shared = other.last().map(|(_, message)| *message);
            let shared =
                shared.filter(|one| !is_inbox(source) && !self.sources[source].ever.contains(one));
            let message = shared.unwrap_or(self.next_message);
            self.next_message += 1;
            let Source { messages, ever } = &mut self.sources[source];
            ever.insert(message);
            messages.push((ever.len(), message));
        }
        let messages = &mut self.sources[source].messages;
        messages.retain(|_| self.random.below(5) > 0);
    }

    /// Writes a source as it is now, and returns the arguments that import it.
    fn prepare(&mut self, source: usize) -> Vec<String> {
        self.change(source);
        let messages = self.sources[source].messages.iter();
        let messages: Vec<_> = messages.map(|&(id, one)| (id, text(one))).collect();
        let with_ids = messages
            .iter()
            .map(|(id, text)| (id.to_string(), text.clone()));
        let (account, name) = (&self.account, format!("source{source}"));
        let validity = 1_600_000_000 + u32::try_from(source).unwrap();
        let words = match SOURCES[source] {
            Kind::Server => {
                let sent = with_ids.map(|(id, text)| (id, text.replace('\n', "\r\n")));
                self.old_server.set(sent.collect());
                format!(
                    "--from {} --user ann --password-stdin",
                    self.old_server.url()
                )
            }
            Kind::Maildir => {
                let path = account.maildir(&name, validity, &messages);
                let format = ["%u", "%u", "%v-%u"][self.random.below(3)];
                format!("--maildir {path} --uidl-format {format}")
            }
            Kind::Mbox => format!(
                "--mbox {}",
                account.mbox(&name, &with_ids.collect::<Vec<_>>())
            ),
            Kind::Folder => {
                account.maildir(&format!("folders/.{name}"), validity, &messages);
                format!("--maildir {} --folder {name}", account.path("folders"))
            }
        };
        self.history
            .push(format!("{words}: {:?}", self.sources[source].messages));
        words.split(' ').map(str::to_owned).collect()
    }

    /// The messages that a source has, and that the owner has not removed here.
    fn offered(&self, source: usize) -> Messages {
        let messages = self.sources[source].messages.iter();
        let messages: Messages = messages.map(|(_, message)| *message).collect();
        &messages - &self.model.removed_by_owner
    }

    fn import(&mut self, may_open: bool) {
        let source = self.random.below(SOURCES.len());
        let mut words = self.prepare(source);
        let (offered, model) = (self.offered(source), &mut self.model);
        let mut is_doubtful = false;
        if is_inbox(source) && !model.is_open {
            let unlisted = &(&model.present - &offered) - &model.archived;
            let of_inboxes = self.sources[..3].iter().flat_map(|one| one.ever.clone());
            let unlisted = &unlisted & &of_inboxes.collect();
            let own = &unlisted & &self.sources[source].ever;
            let decision = [None, None, Some("keep"), Some("remove")][self.random.below(4)];
            words.extend(decision.map(|decision| format!("--vanished={decision}")));
            is_doubtful = decision.is_none() && own != unlisted;
            match decision {
                None => model.present = &model.present - &own,
                Some("remove") => model.present = &model.present - &unlisted,
                Some(_) => {}
            }
        }
        model.present.extend(offered);
        let is_final = may_open && SOURCES[source] != Kind::Folder && self.random.below(4) == 0;
        words.extend(is_final.then(|| "--final".to_owned()));
        model.is_open |= is_final && !is_doubtful;
        let result = self
            .account
            .import(&words.iter().map(String::as_str).collect::<Vec<_>>());
        self.history.push(format!("{:?} {result:?}", words.last()));
        let code = i32::from(is_final && is_doubtful);
        assert_eq!(result.code, Some(code), "{:#?}", self.history);
    }

    /// Kills an import of files after up to 70 ms.
    fn kill_an_import(&mut self) {
        let source = 1 + self.random.below(SOURCES.len() - 1);
        let words = self.prepare(source);
        let server = &self.account.server;
        let mut command = server.command(&["mailbox", "import", &self.account.address]);
        let import = Process::start(command.args(words), &server.path("import.log")).unwrap();
        let pauses = u64::try_from(self.random.below(8)).unwrap();
        import.wait(Duration::from_millis(10 * pauses));
        drop(import);
        // Requests that have begun end before the service does.
        self.account.server.stop();
        self.account.server.start();
        let (listed, model) = (self.listed(), &self.model);
        let lost = &model.present - &listed;
        let is_fine = (&listed - &model.present).is_subset(&self.offered(source))
            && lost.is_subset(&self.sources[source].ever)
            && (lost.is_empty() || !model.is_open);
        self.history.push(format!("killed: {listed:?}"));
        assert!(is_fine, "{:#?}", self.history);
        self.model.present = listed;
    }

    fn remove_one(&mut self) {
        let list = self.account.list();
        let Some(one) = list.get(self.random.below(1000) % list.len().max(1)) else {
            return;
        };
        self.account
            .mailbox("remove", &[one["id"].as_str().unwrap()])
            .done();
        let message = usize::try_from(one["octets"].as_u64().unwrap()).unwrap() - MIN_MESSAGE_SIZE;
        self.model.present.remove(&message);
        self.model.removed_by_owner.insert(message);
        self.history.push(format!("removed {message}"));
    }

    fn rename(&mut self, step: usize) {
        let address = format!("ann{step}@here.example");
        let account = &mut self.account;
        account
            .server
            .run(&["account", "rename", &account.address, &address])
            .done();
        account.address = address;
    }

    fn export_and_import(&mut self, step: usize) {
        let path = self.account.path(&format!("export{step}"));
        let exported = self.account.mailbox("export", &["--mbox", &path]);
        let number = format!(": {} message", self.model.present.len());
        assert!(exported.done().contains(&number), "{exported:?}");
        self.account.import(&["--mbox", &path]).done();
        self.model.archived.extend(&self.model.present);
        self.history.push("exported and imported".to_owned());
    }
}
