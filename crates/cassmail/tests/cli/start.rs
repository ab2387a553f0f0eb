//! Difficult starts: signals while a journal is read, and domains that cannot be listed.

use std::os::unix::process::ExitStatusExt as _;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Attributes, Delivery, IdMinter, NodeId, Owner, ReversePath, UnixTime};
use cassmail_store::directory::{Credentials, DomainEntry};
use cassmail_store::{
    Accounts as _, ListedKind, Maildrops as _, NewAccount, RecordRows as _, Records as _,
    Store as _, Timeout,
};
use cassmail_store_embedded::{Embedded, Options};
use cassmail_testbed::{Process, STARTUP};
use rustix::process::Signal;
use tokio::task::JoinSet;

use crate::directory::ALONE;
use crate::run::{ServerFolder, exit_status, stop};

/// The number of messages in the killed store, and how many were delivered at the same time.
const MESSAGE_COUNT: usize = 600;
const SENDER_COUNT: usize = 20;

/// The number of times during the start at which a signal is sent, the first right after execve.
const SIGNAL_TIME_COUNT: u32 = 6;

const RECEIVED_AT: UnixTime = UnixTime::from_micros(1_700_000_000_000_000);

/// On Cassandra, the list fails in the same way while any range of the ring has no quorum.
#[test]
fn the_service_starts_although_the_domains_cannot_be_listed() {
    let mut server = ALONE.furnished();
    add_unreadable_domain(&server);
    server.start();
    server.log_with("WARN failed to check the domains and their postmasters");
    let add = ["account", "add", "carol@here.example", "--password-stdin"];
    server.run_with(&add, "three blue trams\n").done();
    assert_eq!(server.stop().0, Some(0));
}

#[tokio::main(flavor = "current_thread")]
async fn add_unreadable_domain(server: &ServerFolder) {
    let store = Embedded::open(&Options::small(server.path("data"))).unwrap();
    let (kind, name) = (ListedKind::Domain.into(), "damaged.example".to_owned());
    store.put_row(kind, name, b"{".to_vec()).await.unwrap();
    store.close().await.unwrap();
}

#[test]
fn a_reload_at_any_moment_of_the_start_takes_effect() {
    at_many_moments(Signal::HUP, |server, mut server_process| {
        if server_process.wait_for_log("service.reloaded").is_err() {
            let status = exit_status(&server_process);
            // Only before the program has done anything can a signal end it. The unit then starts
            // the service again.
            assert_eq!(status.signal(), Some(Signal::HUP.as_raw()), "{status}");
            assert_eq!(server_process.log(), "");
            server_process = begin(server);
            server_process.wait_for_log("service.started").unwrap();
        }
        assert_eq!(stop(&server_process), Some(0));
    });
}

#[test]
fn a_stop_at_any_moment_of_the_start_ends_the_service() {
    at_many_moments(Signal::TERM, |_, server_process| {
        let status = exit_status(&server_process);
        if !status.success() {
            assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{status}");
            assert_eq!(server_process.log(), "");
        }
    });
}

/// Starts copies of a killed store, sends the signal a little later each time, and checks that all
/// mail is there afterwards.
fn at_many_moments(signal: Signal, check: impl Fn(&ServerFolder, Process)) {
    let killed = ALONE.empty();
    fill(&killed);
    let undisturbed = copy(&killed);
    let mut pauses = 0;
    let server_process = begin(&undisturbed);
    STARTUP.until("the start", || {
        pauses += 1;
        server_process.log().contains("service.started")
    });
    drop(server_process);
    for moment in 0..=SIGNAL_TIME_COUNT {
        let server = copy(&killed);
        let server_process = begin(&server);
        let mut left = pauses * moment / SIGNAL_TIME_COUNT;
        STARTUP.until("the moment", || {
            left = left.saturating_sub(1);
            left == 0
        });
        server_process.signal(signal);
        check(&server, server_process);
        let checked = server.run(&["store", "check"]);
        let expected = format!("read {MESSAGE_COUNT} messages, ");
        assert!(checked.done().starts_with(&expected), "{checked:?}");
    }
}

/// `nohup` lets SIGHUP be ignored, which child processes inherit. Here it has its usual effect, as
/// soon as `env` has started the service in its place.
fn begin(server: &ServerFolder) -> Process {
    let serve = server.command(&["serve"]);
    let mut command = Command::new("env");
    command.arg("--default-signal=HUP");
    command.arg(serve.get_program()).args(serve.get_args());
    let process = server.cassmail.spawn(&mut command).unwrap();
    let expected = std::fs::canonicalize(serve.get_program()).unwrap();
    let program = format!("/proc/{}/exe", process.id());
    let is_replaced = || std::fs::read_link(&program).is_ok_and(|found| found == expected);
    process.wait_until(STARTUP, is_replaced).unwrap();
    process
}

/// Copies the store to a new folder with a configuration.
fn copy(server: &ServerFolder) -> ServerFolder {
    let copy = ALONE.empty();
    let mut command = Command::new("cp");
    command.args(["-r", "--sparse=always"]);
    command.args([server.path("data"), copy.path("data")]);
    assert!(command.status().unwrap().success());
    copy
}

/// Delivers mail, and leaves the store as after a kill.
#[tokio::main(flavor = "current_thread")]
async fn fill(server: &ServerFolder) {
    let store = Embedded::open(&Options::small(server.path("data"))).unwrap();
    let store = Arc::new(store);
    let domain = DomainEntry::new("here.example".parse().unwrap());
    store.put_record(&domain).await.unwrap();
    let bob = NewAccount::new(
        "bob@here.example".parse().unwrap(),
        Credentials::of_hash("none".to_owned()),
        RECEIVED_AT,
    );
    let bob = store.create_account(bob).await.unwrap();
    let minter = Arc::new(IdMinter::new(NodeId::from_random(7)));
    let mut senders = JoinSet::new();
    for _ in 0..SENDER_COUNT {
        let (store, minter) = (Arc::clone(&store), Arc::clone(&minter));
        senders.spawn(async move {
            for _ in 0..MESSAGE_COUNT / SENDER_COUNT {
                let mut writer = store.begin(minter.mint(RECEIVED_AT)).await.unwrap();
                writer
                    .write("Subject: x\r\n\r\nx\r\n".into())
                    .await
                    .unwrap();
                let delivery = Delivery {
                    reverse_path: ReversePath::Null,
                    received_at: RECEIVED_AT,
                    surrogate_size: None,
                    remote: None,
                    owners: vec![Owner {
                        folder: bob.inbox(),
                        recipient: None,
                        uidl: None,
                        attributes: Attributes::of_new_mail(),
                    }],
                };
                let timeout = Timeout(Duration::from_mins(1));
                let _acknowledged = writer.commit(delivery, timeout).await.unwrap();
            }
        });
    }
    senders.join_all().await;
    store.abandon();
}
