//! Kills a process with SIGKILL under load: everything that it acknowledged must be true.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use cassmail_mail::{AccountId, IdMinter, MessageId, NodeId, Owner, UnixTime};
use cassmail_store::folders::MailFolders as _;
use cassmail_store::{Accounts as _, Maildrops as _, Store as _};
use cassmail_store_embedded::Embedded;

use crate::child::{ChildProcess, say};
use crate::killed_sessions::{NOW, ToldToSessions, attributes_at_commit, read_new_mail};
use crate::options;
use crate::test_store::{STORE_TIMEOUT, TestStore, address, new_account, noise, owner, submit};

const ROUNDS: u32 = 10;

/// Number of tasks that deliver at the same time.
const WRITERS: u64 = 8;

/// Delivers, flags and removes mail; prints each step before and after it.
pub(crate) fn deliver_until_killed(folder: &Path) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let store = Embedded::open(&options(folder)).expect("opening");
        let account = store.create_account(new_account("alice")).await;
        let account = account.expect("the account");
        store.begin_uids(NOW).await.expect("an epoch");
        let old = store.list(account.inbox()).await.expect("a listing");
        let old: Vec<_> = old.into_iter().map(|entry| entry.id).collect();
        // Ids must be new in each process.
        let node = u64::from(std::process::id());
        let writers = (0..WRITERS).map(|writer| {
            let first = usize::try_from(writer).unwrap_or_default();
            let old = old.iter().copied().skip(first).step_by(8).collect();
            deliver(&store, account, node * WRITERS + writer, old)
        });
        futures_util::future::join_all(writers).await;
    });
}

/// Delivers mails of all sizes; after every second one, removes an older one. Three of four are
/// read by IMAP.
async fn deliver(store: &Embedded, account: AccountId, node: u64, mut there: Vec<MessageId>) {
    let minter = IdMinter::new(NodeId::from_random(node));
    let inbox = store.open_folder(account.inbox()).await;
    let inbox = inbox.expect("an open folder");
    for n in 0_u64.. {
        let octets = match n % 16 {
            0 => 300_000,
            even if even % 2 == 0 => 20_000,
            _ => 700,
        };
        let id = minter.mint(UnixTime::from_micros(1_700_000_000_000_000 + n));
        say(&format!("delivering {id} {octets} {n}"));
        let body = noise(octets, n);
        let owner = Owner {
            attributes: attributes_at_commit(id),
            ..owner(account)
        };
        let done = submit(store, id, &body, vec![owner]).await;
        done.expect("a receipt");
        say(&format!("delivered {id}"));
        if n % 4 != 3 {
            read_new_mail(store, &*inbox, account, id).await;
        }
        if n % 2 == 0
            && let Some(old) = there.pop()
        {
            say(&format!("removing {old}"));
            let removed = store
                .remove(account.inbox(), vec![old], STORE_TIMEOUT)
                .await;
            assert_eq!(removed.expect("a receipt").count(), 1);
            say(&format!("removed {old}"));
        }
        there.push(id);
    }
}

/// What the killed processes printed.
#[derive(Default)]
struct PrintedSteps {
    /// Size and seed of each body.
    delivering: BTreeMap<MessageId, (usize, u64)>,
    delivered: BTreeSet<MessageId>,
    removing: BTreeSet<MessageId>,
    removed: BTreeSet<MessageId>,
    imap: ToldToSessions,
}

impl PrintedSteps {
    fn note(&mut self, line: &str) {
        let mut words = line.split(' ');
        let (Some(verb), Some(id)) = (words.next(), words.next()) else {
            return;
        };
        let id: MessageId = id.parse().expect("an id");
        match verb {
            "delivering" => {
                let mut number = || words.next().and_then(|word| word.parse().ok());
                let octets = number().expect("a size");
                let seed = number().expect("a seed");
                let octets = usize::try_from(octets).expect("a size");
                self.delivering.insert(id, (octets, seed));
            }
            "delivered" => drop(self.delivered.insert(id)),
            "removing" => drop(self.removing.insert(id)),
            "removed" => drop(self.removed.insert(id)),
            _ => {
                let numbers = words.map(|word| word.parse().expect("a number"));
                self.imap.note(verb, id, &numbers.collect::<Vec<_>>());
            }
        }
    }

    async fn assert_true(&mut self, test: &TestStore) {
        test.assert_sound().await;
        let account = AccountId::of(&address("alice"), 1);
        let listed = test.ids(account).await;
        let set: BTreeSet<_> = listed.iter().copied().collect();
        assert_eq!(listed.len(), set.len(), "nothing is listed twice");
        for id in self.delivered.difference(&self.removing) {
            assert!(set.contains(id), "{id} was acknowledged");
        }
        for id in &self.removed {
            assert!(!set.contains(id), "{id} was removed");
        }
        for id in listed {
            let (octets, seed) = self.delivering[&id];
            let body = test.read(account, id).await.expect("the body");
            assert!(body == noise(octets, seed), "{id} is another body");
        }

        let view = test.view(account, NOW).await;
        assert_eq!(view.messages().len(), set.len());
        self.imap.assert_true(&view);
    }
}

#[tokio::test]
async fn all_acknowledged_mail_exists_after_kill_9() {
    let folder = tempfile::tempdir().unwrap();
    let mut printed = PrintedSteps::default();
    for round in 0..ROUNDS {
        let mut child = ChildProcess::start("deliver", folder.path(), |_| {});
        let before = printed.delivered.len();
        while printed.delivered.len() < before + 20 {
            let line = child.next().expect("it delivers until it is killed");
            printed.note(&line);
        }
        // So that each round kills at another point of a group.
        tokio::time::sleep(Duration::from_millis(u64::from(round) * 13)).await;
        for line in child.kill() {
            printed.note(&line);
        }
        let test = TestStore::open(folder.path());
        printed.assert_true(&test).await;
        match round % 2 {
            0 => test.store.close().await.expect("closing"),
            _ => test.store.abandon(),
        }
    }
    assert!(!printed.removed.is_empty());
    assert!(!printed.imap.flagged.is_empty());
}
