//! The model test: IMAP sessions, POP3 sessions and deliveries act on one mailbox at random.
//!
//! | what is checked | file |
//! |---|---|
//! | no session is told what RFC 3501 forbids, and all end with the same view | `client_view.rs` |
//! | acknowledged changes hold, and no message vanishes without a reason | `history.rs` |
//!
//! All tasks run on one thread. They change places after each question of a session, and in the
//! store in memory also before and after its operations; there, a seed repeats its run exactly.

mod client;
mod client_view;
mod history;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use cassmail_faulty_store::{At, InjectedFault, Side};
use cassmail_mail::Random;
use cassmail_store::ErrorKind;
use cassmail_store_embedded::{Embedded, Options};
use futures_util::future::join_all;

use self::client::Client;
use self::history::History;
use crate::connection::give_turns;
use crate::node::{OUTAGE, PASSWORD, TestNode};
use crate::reply::number_after;

const IMAP_CLIENTS: usize = 4;

const COMMANDS_PER_CLIENT: usize = 100;

/// Maximum number of turns that the other tasks get between two commands of a client.
const MAX_PAUSE: usize = 8;

const FAULTS: [InjectedFault; 3] = [
    OUTAGE,
    InjectedFault::Before(ErrorKind::Indeterminate),
    InjectedFault::After(ErrorKind::Indeterminate),
];

/// What happens to the operations of the store.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Disturbance {
    None,
    Delays,
    DelaysAndFaults,
}

/// What the tasks of one run share.
struct World {
    node: TestNode,
    history: RefCell<History>,
    random: RefCell<Random>,
    disturbance: Disturbance,
}

impl World {
    fn below(&self, end: usize) -> usize {
        self.random.borrow_mut().below(end)
    }

    fn once_in(&self, times: usize) -> bool {
        self.below(times) == 0
    }

    fn choose<T: Copy>(&self, items: &[T]) -> T {
        items[self.below(items.len())]
    }

    async fn pause(&self) {
        give_turns(self.below(MAX_PAUSE)).await;
    }

    /// What a connection does after each answer of its handler.
    fn after_answer(self: &Rc<Self>) -> Box<dyn FnMut() -> usize> {
        let world = Rc::clone(self);
        Box::new(move || {
            world.history.borrow_mut().observe();
            world.choose(&[0, 0, 1, 2, 5, 12])
        })
    }
}

/// The message of this size. Each new message has another size, which so identifies its copies.
fn text_of(size: u32) -> String {
    let parity = if size % 2 == 1 { "odd" } else { "even" };
    let start = format!("Subject: {size}\r\n\r\n{parity}");
    format!("{start:-<width$}\r\n", width = size as usize - 2)
}

async fn deliver(world: &World) {
    let size = world.history.borrow_mut().new_size();
    world.node.deliver(&text_of(size)).await;
    world.history.borrow_mut().note_accepted(size);
}

async fn keep_delivering(world: &World) {
    for _ in 0..COMMANDS_PER_CLIENT / 4 {
        deliver(world).await;
        give_turns(world.below(12 * MAX_PAUSE)).await;
    }
}

async fn keep_deleting_by_pop3(world: &Rc<World>) {
    for _ in 0..COMMANDS_PER_CLIENT / 8 {
        give_turns(world.below(16 * MAX_PAUSE)).await;
        let mut pop3 = world.node.connect_pop3().await;
        pop3.after_answer = world.after_answer();
        let login = pop3.send(&format!("USER bob\r\nPASS {PASSWORD}\r\n")).await;
        let Some(count @ 1..) = number_after(&login, " has ") else {
            continue;
        };

        let number = 1 + world.below(count as usize);
        let prefix = format!("+OK {number} ");
        let size = number_after(&pop3.send(&format!("LIST {number}\r\n")).await, &prefix);
        let unique_id = pop3.send(&format!("UIDL {number}\r\n")).await;
        let id = unique_id[prefix.len()..].trim_end().parse().unwrap();
        pop3.send(&format!("DELE {number}\r\n")).await;
        world.pause().await;

        world
            .history
            .borrow_mut()
            .note_pop3_deletion(id, size.unwrap());
        if pop3.send("QUIT\r\n").await.starts_with("+OK") {
            let listed = world.node.store.list(world.node.bob.inbox()).await.unwrap();
            assert!(listed.iter().all(|entry| entry.id != id));
        }
    }
}

/// Delays and fails operations of the store, until it is dropped.
async fn disturb(world: &World) {
    if world.disturbance == Disturbance::None {
        return std::future::pending().await;
    }

    let script = &world.node.script;
    let soon = || At::Operation(1 + world.below(6) as u64);
    loop {
        script.restart();
        if world.disturbance == Disturbance::DelaysAndFaults && world.once_in(2) {
            script.fail(soon(), world.choose(&FAULTS));
        }
        let _delay = script.hold(soon(), world.choose(&[Side::Before, Side::After]));
        give_turns(1 + world.below(MAX_PAUSE)).await;
    }
}

async fn run(seed: u64, node: TestNode, disturbance: Disturbance) {
    // The first login lets the store give UIDs.
    node.select().await;
    let folder = node.store.folders().open_folder(node.bob.inbox());
    let history = History::new(seed, folder.await.unwrap());
    let world = Rc::new(World {
        node,
        history: RefCell::new(history),
        random: RefCell::new(Random::new(seed)),
        disturbance,
    });
    for _ in 0..8 {
        deliver(&world).await;
    }

    let use_imap = async |number| {
        let mut client = Client::new(Rc::clone(&world), number).await;
        for _ in 0..COMMANDS_PER_CLIENT {
            client.act().await;
            world.pause().await;
        }
        client
    };
    let work = async {
        let imap = join_all((0..IMAP_CLIENTS).map(use_imap));
        tokio::join!(imap, keep_delivering(&world), keep_deleting_by_pop3(&world)).0
    };
    let clients = tokio::select! {
        biased;
        clients = Box::pin(work) => clients,
        () = disturb(&world) => unreachable!(),
    };

    world.node.script.restart();
    for client in clients {
        client.finish().await;
    }
    let entries = world.node.store.list(world.node.bob.inbox()).await.unwrap();
    world.history.borrow().check(&entries);
    world.node.store.close().await.unwrap();
}

#[tokio::test]
async fn random_sessions_agree_on_a_store_in_memory() {
    for seed in 0..8 {
        run(seed, TestNode::new().await, Disturbance::Delays).await;
    }
}

#[tokio::test]
async fn random_sessions_agree_on_a_store_that_fails_at_random() {
    for seed in 100..108 {
        run(seed, TestNode::new().await, Disturbance::DelaysAndFaults).await;
    }
}

#[tokio::test]
async fn random_sessions_agree_on_the_embedded_store() {
    for seed in 200..202 {
        let folder = tempfile::tempdir().unwrap();
        let store = Embedded::open(&Options::small(folder.path())).unwrap();
        run(
            seed,
            TestNode::over(Arc::new(store)).await,
            Disturbance::None,
        )
        .await;
    }
}
