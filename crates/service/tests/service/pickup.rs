//! Mail of local users, from the drop folder to mailboxes and to the queue.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use cassmail_mail::Clock as _;
use cassmail_sendmail::{DropFolder, Invocation, Mode, submit, user_name};
use cassmail_service::{Pickup, PickupOptions, RelayClient, ServiceOptions};
use cassmail_smtp::server::Limits;
use cassmail_store::directory::AccountState;
use cassmail_wire::Rate;
use tempfile::TempDir;
use tokio::sync::watch;

use crate::node::{TestNode, address, hostname};
use crate::remote::{queued, sent_octets, switch_on};

/// The postmaster.
const BOB: &str = "bob@here.example";
const CAROL: &str = "carol@here.example";
const HOUR: Duration = Duration::from_hours(1);

/// A drop folder with its pickup.
pub(crate) struct Spool {
    root: TempDir,
    pickup: Pickup,
    /// The name of the user who runs the tests.
    pub(crate) user: String,
}

impl Spool {
    pub(crate) fn of(node: &TestNode) -> Self {
        let root = tempfile::tempdir().unwrap();
        let options = PickupOptions {
            folder: root.path().to_owned(),
            hostname: hostname(),
            machine_names: vec!["vm7.provider.example".parse().unwrap()],
            limits: Limits {
                message_octets: 100_000,
                ..Limits::default()
            },
        };
        let (_, stopping) = watch::channel(false);
        Self {
            user: user_name(root.path().metadata().unwrap().uid()),
            pickup: Pickup::new(node.smtp_service.clone(), options, stopping),
            root,
        }
    }

    /// Calls `sendmail`, and lets the server try all that is due.
    pub(crate) async fn send(&mut self, node: &TestNode, options: &str, message: &str) {
        let words: Vec<_> = options.split(' ').map(OsString::from).collect();
        let call = Invocation::parse(Mode::Submit, &words).unwrap();
        submit(&self.folder(), call, &mut message.as_bytes(), &|| {
            node.clock.wall()
        })
        .unwrap();
        self.pass(node, Duration::ZERO).await;
    }

    pub(crate) async fn pass(&mut self, node: &TestNode, time: Duration) {
        node.advance(time);
        assert!(self.pickup.round().await);
    }

    fn folder(&self) -> DropFolder {
        DropFolder::open(self.root.path()).unwrap()
    }

    pub(crate) fn waiting(&self, node: &TestNode) -> usize {
        let scan = self.folder().scan(node.clock.wall()).unwrap();
        scan.waiting.values().flatten().count()
    }

    async fn relay_as(&self, node: &TestNode, account: &str) {
        let (user, account) = (
            RelayClient::User(self.user.parse().unwrap()),
            address(account),
        );
        node.administration
            .set_relay(&user, &account)
            .await
            .unwrap();
    }
}

async fn adjusted(adjust: impl FnOnce(&mut ServiceOptions)) -> (Spool, TestNode) {
    let node = TestNode::adjusted(|options| {
        switch_on(options);
        adjust(options);
    });
    let node = node.await;
    (Spool::of(&node), node)
}

#[track_caller]
fn assert_has(message: &str, parts: &[&str]) {
    for part in parts {
        assert!(message.contains(part), "{part}: {message}");
    }
}

#[tokio::test]
async fn mail_of_cron_reaches_the_postmaster_from_the_owner_of_its_file() {
    let (mut spool, node) = adjusted(|_| ()).await;
    let message = "From: admin (Cron Daemon)\nTo: root\nSubject: Cron\n\n.\n50%\r100%\0\n";
    spool
        .send(&node, "-FCronDaemon -i -f ceo@here.example root", message)
        .await;
    let own = format!("<{}@mx.here.example>", spool.user);
    let [message] = &node.maildrop(BOB).await[..] else {
        panic!("expected one message");
    };
    assert_has(
        message,
        &[
            &format!("Return-Path: {own}\r\n"),
            " (sendmail, from userid ",
            &format!("\r\nFrom: {own} (Cron Daemon)\r\nTo: root@mx.here.example\r\n"),
            "\r\nMessage-ID: ",
            "\r\n\r\n.\r\n50% 100%?\r\n",
        ],
    );
    assert_eq!(spool.waiting(&node), 0);
}

#[tokio::test]
async fn a_local_name_means_the_postmaster_unless_an_account_has_it() {
    let (mut spool, node) = adjusted(|_| ()).await;
    let hosts = [
        "",
        "@localhost",
        "@vm7",
        "@mx",
        "@MX.here.example",
        "@vm7.provider.example",
    ];
    for host in hosts {
        // A user of every machine, an account and a role.
        for name in ["daemon", "carol", "MAILER-DAEMON"] {
            spool
                .send(&node, &format!("{name}{host}"), "\ntext\n")
                .await;
        }
    }
    assert_eq!(node.maildrop(CAROL).await.len(), hosts.len());
    let messages = node.maildrop(BOB).await;
    assert_eq!(messages.len(), 2 * hosts.len());
    assert!(
        messages
            .iter()
            .all(|message| !message.contains("Undelivered"))
    );
    assert_eq!(queued(&node).await.len(), 0);
}

#[tokio::test]
async fn a_mistyped_or_disabled_recipient_is_rejected_with_a_notice() {
    let (mut spool, node) = adjusted(|_| ()).await;
    // Dave is disabled.
    let mut notices = 0;
    for recipient in ["crl", "crl@localhost", "dave", "dave@vm7"] {
        spool.send(&node, recipient, "\ntext\n").await;
        let reason = format!("  {recipient}\r\n    55");
        assert_has(&node.maildrop(BOB).await[notices], &[&reason]);
        notices += 1;
    }
    let unquoted_name = format!("To: Miller, Carol <{CAROL}>\n\ntext\n");
    spool.send(&node, "-t", &unquoted_name).await;
    let notice = &node.maildrop(BOB).await[notices];
    assert_has(notice, &["  Miller\r\n    550 5.1.1 "]);
    spool.send(&node, "carol@gmailcom", "\ntext\n").await;
    assert_eq!(node.maildrop(CAROL).await.len(), 1);
}

/// Serves the hostname as a domain, with a disabled account that has this name.
async fn disable_at_hostname(node: &TestNode, name: &str) {
    let administration = &node.administration;
    administration.add_domain(hostname(), None).await.unwrap();
    let account = format!("{name}@{}", hostname());
    node.add_account(&account).await;
    let account = address(&account);
    let disabled = administration.set_state(&account, AccountState::Disabled);
    disabled.await.unwrap();
}

#[tokio::test]
async fn an_address_at_a_served_hostname_is_rejected_like_any_other() {
    let (mut spool, node) = adjusted(|_| ()).await;
    disable_at_hostname(&node, "news").await;
    let recipients = "news@mx.here.example carol@mx.here.example daemon@mx.here.example";
    spool.send(&node, recipients, "\ntext\n").await;
    let [message, notice] = &node.maildrop(BOB).await[..] else {
        panic!("expected the message for daemon, and a notice");
    };
    assert!(!message.contains("Undelivered"), "{message}");
    assert_has(
        notice,
        &["  news@mx.here.example\r", "  carol@mx.here.example\r"],
    );
    assert_eq!(node.maildrop(CAROL).await.len(), 0);
}

#[tokio::test]
async fn a_user_cannot_send_from_the_address_of_a_disabled_account() {
    let (mut spool, node) = adjusted(|_| ()).await;
    disable_at_hostname(&node, &spool.user).await;
    spool.send(&node, "ann@far.example", "\ntext\n").await;
    let notice = &node.maildrop(BOB).await[0];
    assert_has(notice, &["@mx.here.example is disabled"]);
    assert_eq!(queued(&node).await.len(), 0);
}

#[tokio::test]
async fn a_user_with_a_relay_sends_only_as_its_account() {
    let (mut spool, node) = adjusted(|_| ()).await;
    spool.relay_as(&node, CAROL).await;
    let to_ann = "To: ann@far.example\n\ntext\n";
    spool
        .send(&node, "-t -f carol+shop@here.example -F J\u{f6}rg", to_ann)
        .await;
    spool
        .send(&node, "-t -f bob@here.example -F \"Shop", to_ann)
        .await;
    let carol = node.directory.account(&address(CAROL)).await.unwrap();
    let entries = queued(&node).await;
    assert_eq!(entries.len(), 2);
    let expected = [
        ("<carol+shop@here.example>", "=?UTF-8?B?SsO2cmc=?="),
        ("<carol@here.example>", r#""\"Shop""#),
    ];
    for (entry, (sender, name)) in entries.iter().zip(expected) {
        assert_eq!(
            (entry.account, entry.reverse_path.to_string()),
            (carol, sender.to_owned())
        );
        let text = String::from_utf8(sent_octets(&node, entry).await).unwrap();
        assert_has(&text, &[&format!("\r\nFrom: {name} {sender}\r\n")]);
    }
    spool
        .send(&node, "-t", &format!("From: {BOB}\n{to_ann}"))
        .await;
    assert_eq!((queued(&node).await.len(), spool.waiting(&node)), (2, 0));
    assert_has(
        &node.maildrop(CAROL).await[0],
        &["550 5.7.1 From address rejected"],
    );

    node.administration
        .remove_account(&address(CAROL))
        .await
        .unwrap();
    spool.send(&node, "-t -f <>", to_ann).await;
    let sender = queued(&node).await[2].reverse_path.to_string();
    assert_eq!(sender, format!("<{}@mx.here.example>", spool.user));
}

#[tokio::test]
async fn only_a_user_with_a_relay_can_write_to_a_restricted_alias() {
    let (mut spool, node) = adjusted(|_| ()).await;
    let (staff, for_users) = (
        address("staff@here.example"),
        crate::restrictions::for_users(CAROL),
    );
    node.administration
        .add_alias(&staff, for_users)
        .await
        .unwrap();
    spool.send(&node, "staff", "\ntext\n").await;
    assert_has(&node.maildrop(BOB).await[0], &["550 5.7.2 "]);
    spool.relay_as(&node, BOB).await;
    spool.send(&node, "staff", "\ntext\n").await;
    assert_eq!(node.maildrop(CAROL).await.len(), 1);
}

#[tokio::test]
async fn the_postmaster_gets_each_rejected_message_with_the_reason() {
    let (mut spool, node) = adjusted(|_| ()).await;
    let large = format!("\ntext\n{}", "more\n".repeat(30_000));
    for (recipients, message, reason) in [
        (
            "carol@here.example ghost@here.example",
            "\ntext\n",
            "ghost@here.example\r\n    550 5.1.1 ",
        ),
        (
            "ann@far.example",
            "From: bob@here.example\n\ntext\n",
            "From address rejected",
        ),
        (
            "ann@far.example",
            "From: boss@bank.example\n\ntext\n",
            "From address rejected",
        ),
        ("root", &large, "552 5.3.4 "),
    ] {
        spool.send(&node, recipients, message).await;
        let notice = node.maildrop(BOB).await.pop().unwrap();
        assert_has(&notice, &["Return-Path: <>", reason, "\r\n\r\ntext\r\n"]);
    }
    spool.relay_as(&node, CAROL).await;
    let carol = address(CAROL);
    node.administration
        .set_state(&carol, AccountState::Disabled)
        .await
        .unwrap();
    spool.send(&node, "ann@far.example", "\ntext\n").await;
    assert_has(
        &node.maildrop(BOB).await[4],
        &["carol@here.example is disabled"],
    );
    assert_eq!(node.maildrop(CAROL).await.len(), 1);
    assert_eq!((queued(&node).await.len(), spool.waiting(&node)), (0, 0));
}

#[tokio::test]
async fn a_message_stays_while_no_mailbox_accepts_it_or_its_notice() {
    let (mut spool, node) = adjusted(|_| ()).await;
    node.administration
        .remove_account(&address(BOB))
        .await
        .unwrap();
    spool.send(&node, "root", "\ntext\n").await;
    spool.pass(&node, 1000 * HOUR).await;
    assert_eq!(spool.waiting(&node), 1);
    node.add_account(BOB).await;
    spool.pass(&node, HOUR).await;
    assert_eq!(
        (node.maildrop(BOB).await.len(), spool.waiting(&node)),
        (1, 0)
    );
}

#[tokio::test]
async fn only_deferred_recipients_are_tried_again_until_the_message_is_too_old() {
    let (mut spool, node) = adjusted(|options| {
        options.smtp.rates.remote_recipients_per_account = Rate::per_day(1);
    })
    .await;
    spool
        .send(
            &node,
            "carol a@far.example b@far.example c@far.example",
            "\ntext\n",
        )
        .await;
    let counts = async |spool: &Spool| {
        let mailboxes = [
            node.maildrop(CAROL).await.len(),
            node.maildrop(BOB).await.len(),
        ];
        (mailboxes, queued(&node).await.len(), spool.waiting(&node))
    };
    assert_eq!(counts(&spool).await, ([1, 0], 1, 1));
    spool.pass(&node, HOUR).await;
    assert_eq!(counts(&spool).await, ([1, 0], 1, 1));
    spool.pass(&node, 120 * HOUR).await;
    assert_eq!(counts(&spool).await, ([1, 1], 2, 0));
    assert_has(
        &node.maildrop(BOB).await[0],
        &["  c@far.example\r\n    450 4.7.1 "],
    );
}

#[tokio::test]
async fn only_what_is_stored_counts_for_the_sending_limits() {
    let (mut spool, node) = adjusted(|options| {
        let rates = &mut options.smtp.rates;
        rates.remote_recipients_per_account = Rate::per_day(0);
        rates.messages_per_account = Rate::per_day(2);
        rates.recipients_per_account = Rate::per_day(2);
    })
    .await;
    spool.send(&node, "a@far.example carol", "\ntext\n").await;
    for _ in 0..3 {
        spool.pass(&node, HOUR).await;
    }
    for _ in 0..2 {
        spool.send(&node, "carol", "\ntext\n").await;
    }
    let stored = node.maildrop(CAROL).await.len();
    assert_eq!((stored, spool.waiting(&node)), (2, 2));
}

#[tokio::test]
async fn a_damaged_file_stays_and_blocks_no_other() {
    let (mut spool, node) = adjusted(|options| {
        options.smtp.rates.messages_per_account = Rate::per_hour(1);
    })
    .await;
    for _ in 0..3 {
        spool.send(&node, "root", "\ntext\n").await;
    }
    let scan = spool.folder().scan(node.clock.wall()).unwrap();
    let first = scan.waiting.values().flatten().next().unwrap();
    fs::write(spool.root.path().join(first.path()), "cassmail 1\nT ro").unwrap();
    spool.pass(&node, HOUR).await;
    assert_eq!(
        (node.maildrop(BOB).await.len(), spool.waiting(&node)),
        (2, 1)
    );
}
