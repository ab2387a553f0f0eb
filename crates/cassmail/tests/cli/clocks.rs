//! A service whose clock differs by years from the time in its store.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Attributes, Delivery, IdMinter, NodeId, Owner, ReversePath, UnixTime};
use cassmail_store::directory::AddressEntry;
use cassmail_store::{Accounts as _, Maildrops as _, Store as _, Timeout};
use cassmail_store_embedded::{Embedded, Options};

use crate::directory::add;
use crate::mailbox::{deliver, mx};
use crate::run::ServerFolder;
use crate::serve::MEMORY;

const BOB: &str = "bob@here.example";

const CLOCK_OFFSET: Duration = Duration::from_hours(6 * 365 * 24);

fn now() -> UnixTime {
    UnixTime::from_micros(cassmail_net::ProcessClock::system().wall_micros())
}

/// A store in which bob has two messages of this time. Mail is removed after 90 days.
fn house_of(time: UnixTime) -> ServerFolder {
    let text = MEMORY.replace("\"memory\"", "\"embedded\"");
    let server = ServerFolder::configured(&format!(
        "{text}[retention]\nmode = \"remove\"\ndays = 90\n"
    ));
    server.run(&["domain", "add", "here.example"]).done();
    add(&server, BOB);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .build()
        .unwrap();
    runtime.block_on(async {
        let store = Embedded::open(&Options::new(server.path("data"))).unwrap();
        let minter = IdMinter::new(NodeId::from_random(1));
        for _ in 0..2 {
            put(&store, &minter, time).await;
        }
        store.close().await.unwrap();
    });
    server
}

async fn put(store: &Embedded, minter: &IdMinter, time: UnixTime) {
    let bob = store.resolve(BOB.parse().unwrap()).await.unwrap();
    let Some(AddressEntry::Account { id: account, .. }) = bob else {
        panic!("bob is there: {bob:?}");
    };
    let mut writer = store.begin(minter.mint(time)).await.unwrap();
    let text = Bytes::from_static(b"Subject: hello\r\n\r\n");
    writer.write(text).await.unwrap();
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: time,
        surrogate_size: None,
        remote: None,
        owners: vec![Owner {
            folder: account.inbox(),
            recipient: None,
            uidl: None,
            attributes: Attributes::of_new_mail(),
        }],
    };
    let timeout = Timeout(Duration::from_mins(1));
    let _ = writer.commit(delivery, timeout).await.unwrap();
}

/// The IDs of bob's messages.
fn ids(server: &ServerFolder) -> Vec<String> {
    let listed = server.run(&["mailbox", "list", BOB]);
    let ids = listed
        .done()
        .lines()
        .filter_map(|line| line.split('\t').next());
    ids.map(str::to_owned).collect()
}

#[test]
fn retention_removes_nothing_while_the_clock_is_years_ahead() {
    let before = now().as_micros() - u64::try_from(CLOCK_OFFSET.as_micros()).unwrap();
    let mut server = house_of(UnixTime::from_micros(before));
    server.start();
    let log = server.log_with("clock.checked");
    assert!(log.contains("cassmail retention --confirm-clock"), "{log}");
    let shown = server.run(&["retention"]);
    shown.done();
    let text = "retention is paused: the clock says ";
    assert!(shown.stderr.contains(text), "{shown:?}");
    assert_eq!(ids(&server).len(), 2);

    let confirmed = server.run(&["retention", "--confirm-clock"]);
    confirmed.done();
    assert!(
        confirmed.stderr.starts_with("clock confirmed"),
        "{confirmed:?}"
    );
    assert!(!server.run(&["retention"]).stderr.contains(text));
    server.stop();
    server.start();
    let log = server.log_with("retention.passed");
    assert!(
        log.contains("removed=0") && !log.contains("clock.checked"),
        "{log}"
    );
    assert_eq!(ids(&server).len(), 2, "they stay for shortest_days");
}

#[test]
fn message_ids_never_go_back_if_the_clock_is_years_behind() {
    let ahead = now().as_micros() + u64::try_from(CLOCK_OFFSET.as_micros()).unwrap();
    let mut server = house_of(UnixTime::from_micros(ahead));
    let there = ids(&server);
    server.start();
    server.log_with("clock.checked");
    let address = mx(&mut server);
    let answers = deliver(address, "new");
    let (_, stored) = answers.split_once("250 2.0.0 OK: stored as ").unwrap();
    let listed = ids(&server);
    assert_eq!(listed[..2], there);
    assert_eq!(listed[2], stored.lines().next().unwrap());
}
