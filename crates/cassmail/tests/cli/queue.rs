//! `queue` and `account senders`. The services of these tests send no mail.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Delivery, IdMinter, Needs, NodeId, QueueHint, QueuePart, RemoteDelivery,
    ReversePath, SenderOptions, UnixTime,
};
use cassmail_store::{Maildrops as _, Store as _, Timeout};
use cassmail_store_embedded::{Embedded, Options};

use crate::directory::{ALONE, CommandTarget, SERVED, on_each_way};
use crate::run::ServerFolder;
use crate::serve::MEMORY;

const BOB: &str = "bob@here.example";

/// A store in which mail of bob waits for ann and for ben; returns the IDs of the entries.
fn with_queue(target: CommandTarget) -> (ServerFolder, [String; 2]) {
    let text = MEMORY.replace("\"memory\"", "\"embedded\"");
    let text = format!("{text}[outbound]\nmode = \"hold\"\n");
    let mut server = ServerFolder::configured(&text);
    server.run(&["domain", "add", "here.example"]).done();
    let ids = fill(&server);
    if target.is_served {
        server.start();
    }
    (server, ids)
}

#[tokio::main(flavor = "current_thread")]
async fn fill(server: &ServerFolder) -> [String; 2] {
    let store = Embedded::open(&Options::new(server.path("data"))).unwrap();
    let minter = IdMinter::new(NodeId::from_random(1));
    let ids = [
        enqueue(&store, &minter, "ann@far.example").await,
        enqueue(&store, &minter, "ben@other.example").await,
    ];
    store.close().await.unwrap();
    ids
}

async fn enqueue(store: &Embedded, minter: &IdMinter, to: &str) -> String {
    let now = UnixTime::from_micros(cassmail_net::ProcessClock::system().wall_micros());
    let (bob, to): (Address, Address) = (BOB.parse().unwrap(), to.parse().unwrap());
    let account = Some(AccountId::of(&bob, 1));
    let id = minter.mint(now);
    let mut writer = store.begin(id).await.unwrap();
    let text = Bytes::from_static(b"Subject: hello\r\n\r\n");
    writer.write(text).await.unwrap();
    let delivery = Delivery {
        reverse_path: ReversePath::Mailbox(bob),
        received_at: now,
        surrogate_size: None,
        owners: Vec::new(),
        remote: Some(Box::new(RemoteDelivery {
            account,
            skipped: 0,
            prepended: Box::default(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: vec![QueuePart {
                hint: QueueHint::new(to.domain(), account),
                recipients: vec![to],
            }],
        })),
    };
    let timeout = Timeout(Duration::from_mins(1));
    let _ = writer.commit(delivery, timeout).await.unwrap();
    format!("{id}-0")
}

fn the_queue_is_shown_by_destination_and_entry(target: CommandTarget) {
    let (server, [anns, bens]) = with_queue(target);
    let table = server.run(&["queue"]).done().to_owned();
    let lines: Vec<_> = table.lines().collect();
    assert_eq!(lines.len(), 3, "{table}");
    assert!(
        lines[0].starts_with("to  ") && lines[0].ends_with("  now"),
        "{table}"
    );
    assert!(
        table.contains("\nfar.example    ") && table.contains("\nother.example  "),
        "{table}"
    );
    let json = server.run(&["queue", "--json"]);
    assert!(json.done().contains("\"destinations\": ["), "{json:?}");

    let listed = server.run(&["queue", "list"]);
    let expected = format!(
        "{anns}\t{BOB}\tann@far.example\tnot sent now, see outbound.mode\n\
         {bens}\t{BOB}\tben@other.example\tnot sent now, see outbound.mode\n"
    );
    assert_eq!(listed.done(), expected);
    for (filter, found) in [
        (["--to", "far.example"], Some(&anns)),
        (["--to", "ben@other.example"], Some(&bens)),
        (["--message", &bens[..26]], Some(&bens)),
        (["--from", "carol@here.example"], None),
        (["--older", "2h"], None),
    ] {
        let listed = server.run(&[&["queue", "list", "--json"], &filter[..]].concat());
        assert_eq!(
            listed.done().lines().count(),
            usize::from(found.is_some()),
            "{filter:?}"
        );
        assert!(
            found.is_none_or(|id| listed.stdout.contains(id)),
            "{filter:?}"
        );
    }
    let shown = server.run(&["queue", "show", &anns]);
    assert!(
        shown
            .done()
            .contains("\nto        ann@far.example, waiting\n"),
        "{shown:?}"
    );
    server.run(&["queue", "show", "x"]).error(1);
    server.run(&["queue", "list", "--older", "soon"]).error(2);
}

fn entries_are_held_released_retried_and_cancelled(target: CommandTarget) {
    let (server, [anns, bens]) = with_queue(target);
    let run = |words: &[&str]| {
        let result = server.run(&[&["queue"], words].concat());
        assert_eq!(result.done(), "");
        result.stderr
    };
    assert_eq!(run(&["hold", &anns]), "1 entry held\n");
    assert_eq!(run(&["hold", "--all"]), "1 entry to hold\n1 entry held\n");
    let held = server.run(&["queue", "list", "--held"]);
    assert_eq!(held.done().matches("\theld\n").count(), 2, "{held:?}");
    let table = server.run(&["queue"]);
    assert!(
        table.done().lines().last().unwrap().starts_with("held  "),
        "{table:?}"
    );
    let release = run(&["release", "--to", "far.example"]);
    assert_eq!(release, "1 entry to release\n1 entry released\n");
    assert_eq!(run(&["retry", &anns]), "1 entry due now\n");
    assert_eq!(
        run(&["cancel", "--no-report", &bens]),
        "1 entry cancelled\n"
    );
    let shown = server.run(&["queue", "show", &bens]);
    assert!(
        shown.done().contains("\nnow       cancelled\n"),
        "{shown:?}"
    );

    let senders = server.run(&["queue", "senders"]);
    assert_eq!(senders.done(), "");
    let refused = server.run(&["queue", "senders", "--release", BOB]);
    assert!(refused.error(1).contains("may send"), "{refused:?}");

    assert_eq!(server.run(&["queue", "suppressed"]).done(), "");
    let refused = server.run(&["queue", "suppressed", "--remove", "x@far.example"]);
    assert!(refused.error(1).contains("not suppressed"), "{refused:?}");

    let missing = format!("{}-0", "0".repeat(26));
    let refused = server.run(&["queue", "hold", &missing]);
    assert_eq!(refused.error(1), format!("not in the queue: {missing}"));
    for wrong in [&["hold"][..], &["cancel", &anns, "--all"]] {
        let refused = server.run(&[&["queue"], wrong].concat());
        assert_eq!(refused.code, Some(2), "{refused:?}");
    }
}

fn further_senders_are_added_listed_and_removed(target: CommandTarget) {
    let server = target.furnished();
    let run = |words: &[&str]| {
        let words = [&["account", "senders", BOB], words].concat();
        server.run(&words).done().to_owned()
    };
    assert_eq!(run(&[]), "");
    let both = ["--add", "bob@old.example", "--add", "info@old.example"];
    assert_eq!(run(&both), "bob@old.example\ninfo@old.example\n");
    assert_eq!(run(&["--remove", "bob@old.example"]), "info@old.example\n");
    assert!(run(&["--json"]).contains("\"info@old.example\""));
    let local = ["account", "senders", BOB, "--add", "x@here.example"];
    let refused = server.run(&local);
    assert!(
        refused.error(1).contains("cassmail alias add"),
        "{refused:?}"
    );
}

#[test]
fn the_queue_of_a_running_and_of_a_stopped_service_is_shown() {
    for target in [SERVED, ALONE] {
        the_queue_is_shown_by_destination_and_entry(target);
    }
}

#[test]
fn entries_are_changed_with_and_without_a_running_service() {
    for target in [SERVED, ALONE] {
        entries_are_held_released_retried_and_cancelled(target);
    }
}

on_each_way!(further_senders_are_added_listed_and_removed);
