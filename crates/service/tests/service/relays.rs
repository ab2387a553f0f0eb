//! Devices that send as an account because of their network.

use std::net::IpAddr;
use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_service::administration::accounts::SendingLimitsChange;
use cassmail_service::{Proxies, RelayClient, ServiceOptions};
use cassmail_smtp::server::{AuthOffer, Options, Session};
use cassmail_store::directory::{AccountState, Bound};
use cassmail_store::{ErrorKind, MemoryStore, Reason};
use cassmail_wire::{Peer, Rate, Source};

use crate::node::{TestDialogue, TestNode, address, hostname, peer, tls};
use crate::remote::{queued, switch_on};

const BOB: &str = "bob@here.example";
const LOGIN: &str = "AUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==\r\n";
const CAROL: &str = "carol@here.example";
const SCANNER: &str = "192.0.2.7";
const STORED: &str = "\r\n250 2.0.0 OK: stored as ";
const DENIED: &str = "\r\n550 5.7.1 Relay access denied";

fn network(text: &str) -> RelayClient {
    RelayClient::Network(text.parse().unwrap())
}

async fn set(node: &TestNode, text: &str, account: &str) {
    let (client, account) = (network(text), address(account));
    node.administration
        .set_relay(&client, &account)
        .await
        .unwrap();
}

/// A node on which 192.0.2.0/24 sends as carol.
async fn with_relay(adjust: impl FnOnce(&mut ServiceOptions)) -> TestNode {
    let node = TestNode::adjusted(|options| {
        switch_on(options);
        adjust(options);
    });
    let node = node.await;
    set(&node, "192.0.2.0/24", CAROL).await;
    node
}

/// The replies to a message for another server, on port 25.
async fn scan(node: &TestNode, client: &str, sender: &str, author: &str) -> String {
    let client: IpAddr = client.parse().unwrap();
    let peer = Peer {
        address: (client, 4000).into(),
        source: Source::of(client),
        ..peer(None)
    };
    let session = Session::new(Arc::new(Options::mx(hostname())), &peer);
    let handler = node.smtp_service.handler(peer).with_relay_networks();
    let input = format!(
        "HELO scanner\r\nMAIL FROM:<{sender}>\r\nRCPT TO:<ann@far.example>\r\nDATA\r\n\
         From: {author}\r\n\r\nscan\r\n.\r\nQUIT\r\n"
    );
    let dialogue = TestDialogue::begin(session, handler);
    dialogue.whole(input.as_bytes()).await
}

async fn relays_as(node: &TestNode, client: &str, account: &str) -> bool {
    let replies = scan(node, client, account, account).await;
    assert!(
        replies.contains(STORED) || replies.contains(DENIED),
        "{replies}"
    );
    replies.contains(STORED)
}

#[tokio::test]
async fn a_device_relays_as_the_account_of_its_smallest_network() {
    let node = with_relay(|_| ()).await;
    set(&node, "192.0.2.8", "bob@here.example").await;
    assert!(relays_as(&node, SCANNER, CAROL).await);
    let carol = node.directory.account(&address(CAROL)).await.unwrap();
    assert_eq!(queued(&node).await[0].account, carol);
    assert!(relays_as(&node, "::ffff:192.0.2.7", CAROL).await);
    assert!(relays_as(&node, "192.0.2.8", "bob@here.example").await);
    assert!(!relays_as(&node, "192.0.3.7", CAROL).await);
}

#[tokio::test]
async fn a_device_has_the_addresses_and_limits_of_its_account() {
    let node = with_relay(|options| {
        options.smtp.rates.remote_recipients_per_account = Rate::per_day(1);
    });
    let node = node.await;
    let replies = scan(&node, SCANNER, "bob@here.example", CAROL).await;
    assert!(replies.contains("\r\n553 5.7.1 "), "{replies}");
    let replies = scan(&node, SCANNER, CAROL, "bob@here.example").await;
    assert!(replies.contains("From address rejected"), "{replies}");
    assert!(relays_as(&node, SCANNER, CAROL).await);
    let replies = scan(&node, "192.0.2.9", CAROL, CAROL).await;
    assert!(replies.contains("\r\n450 4.7.1 "), "{replies}");
}

#[tokio::test]
async fn a_redirected_message_gets_the_advice_to_forward_it() {
    let node = with_relay(|_| ()).await;
    for field in ["Resent-From", "Sender"] {
        let authors = format!("stranger@far.example\r\n{field}: {CAROL}");
        let replies = scan(&node, SCANNER, CAROL, &authors).await;
        assert!(replies.contains("instead of redirecting it"), "{replies}");
        assert!(!replies.contains("stranger"), "{replies}");
    }
}

/// The replies of port 25 with TLS to a message for another server.
async fn send_on_mx(node: &TestNode, auth: AuthOffer, login: &str, sender: &str) -> String {
    let options = Options {
        auth,
        submission_ports: vec![465, 587],
        ..Options::mx(hostname())
    };
    let peer = peer(Some(tls()));
    let session = Session::new(Arc::new(options), &peer);
    let handler = node.smtp_service.handler(peer).with_relay_networks();

    let input = format!(
        "EHLO shop\r\n{login}MAIL FROM:<{sender}>\r\nRCPT TO:<ann@far.example>\r\nDATA\r\n\
         From: {sender}\r\n\r\norder\r\n.\r\nQUIT\r\n"
    );
    TestDialogue::begin(session, handler)
        .whole(input.as_bytes())
        .await
}

#[tokio::test]
async fn a_login_on_port_25_counts_inside_and_outside_the_network_of_a_relay() {
    for node in [
        with_relay(|_| ()).await,
        TestNode::adjusted(switch_on).await,
    ] {
        let replies = send_on_mx(&node, AuthOffer::UnderTls, LOGIN, BOB).await;
        assert!(replies.contains(STORED), "{replies}");
        let bob = node.directory.account(&address(BOB)).await.unwrap();
        assert_eq!(queued(&node).await[0].account, bob);

        let replies = send_on_mx(&node, AuthOffer::UnderTls, LOGIN, CAROL).await;
        assert!(replies.contains("\r\n553 5.7.1 "), "{replies}");
    }
}

#[tokio::test]
async fn refusals_on_port_25_tell_only_users_where_to_log_in() {
    let node = TestNode::adjusted(switch_on).await;
    for (auth, login, sender, expected) in [
        (AuthOffer::Never, LOGIN, BOB, "here, use port 465 or 587"),
        (
            AuthOffer::Never,
            "",
            BOB,
            "denied: log in on port 465 or 587",
        ),
        (AuthOffer::UnderTls, "", BOB, "denied: log in first"),
        (AuthOffer::Never, "", "ben@far.example", "denied\r\n"),
    ] {
        let replies = send_on_mx(&node, auth, login, sender).await;
        assert!(replies.contains(expected), "{replies}");
    }
    assert_eq!(queued(&node).await, []);
}

#[tokio::test]
async fn a_proxy_never_relays() {
    let is_proxy = |address| address == IpAddr::from([192, 0, 2, 5]);
    let node = with_relay(|options| options.smtp.proxies = Proxies::new(is_proxy)).await;
    assert!(!relays_as(&node, "192.0.2.5", CAROL).await);
    assert!(relays_as(&node, SCANNER, CAROL).await);
    let (proxy, carol) = (network("192.0.2.5"), address(CAROL));
    let refused = node.administration.set_relay(&proxy, &carol).await;
    assert!(refused.unwrap_err().to_string().contains("proxy"));
}

#[tokio::test]
async fn a_disabled_account_does_not_relay() {
    let node = with_relay(|_| ()).await;
    let carol = address(CAROL);
    for (state, relays) in [
        (AccountState::Disabled, false),
        (AccountState::Enabled, true),
    ] {
        node.administration.set_state(&carol, state).await.unwrap();
        assert_eq!(relays_as(&node, SCANNER, CAROL).await, relays);
        assert_eq!(
            node.administration.relays().await.unwrap()[0].may_send,
            relays
        );
    }
}

#[tokio::test]
async fn a_relay_works_without_logins_and_not_in_a_disabled_domain() {
    let node = with_relay(|_| ()).await;
    let (administration, carol) = (&node.administration, address(CAROL));
    administration.set_logins(&carol, false).await.unwrap();
    assert!(relays_as(&node, SCANNER, CAROL).await);
    let disabled = administration.set_state_of(carol.domain(), AccountState::Disabled);
    disabled.await.unwrap();
    assert!(!relays_as(&node, SCANNER, CAROL).await);
}

#[tokio::test]
async fn the_own_sending_limits_of_an_account_hold_for_its_devices() {
    let node = with_relay(|_| ()).await;
    let limits = SendingLimitsChange {
        messages: Some(Some(Bound::from(1))),
        ..SendingLimitsChange::default()
    };
    node.administration
        .set_sending_limits(&address(CAROL), limits)
        .await
        .unwrap();
    assert!(relays_as(&node, SCANNER, CAROL).await);
    let replies = scan(&node, SCANNER, CAROL, CAROL).await;
    assert!(replies.contains("\r\n450 4.7.1 "), "{replies}");
}

#[tokio::test]
async fn a_removed_relay_ends_at_once_and_on_other_nodes_with_their_cache() {
    let node = with_relay(|_| ()).await;
    let other = TestNode::adjusted_beside(&node, switch_on);
    assert!(relays_as(&node, SCANNER, CAROL).await && relays_as(&other, SCANNER, CAROL).await);
    let office = network("192.0.2.0/24");
    node.administration.remove_relay(&office).await.unwrap();
    assert!(!relays_as(&node, SCANNER, CAROL).await);
    other.advance(other.options.directory.cache_ttl.found);
    assert!(!relays_as(&other, SCANNER, CAROL).await);
}

#[tokio::test]
async fn a_later_account_at_the_same_address_gets_no_relay() {
    let node = with_relay(|_| ()).await;
    node.administration
        .remove_account(&address(CAROL))
        .await
        .unwrap();
    node.add_account(CAROL).await;
    assert!(!relays_as(&node, SCANNER, CAROL).await);
    assert!(
        cassmail_store::sets::relays(&*node.store)
            .await
            .unwrap()
            .is_empty()
    );
}

#[tokio::test]
async fn unreadable_relays_defer_mail_only_until_they_were_read_once() {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::default()), &script);
    let fail = || {
        let away = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        script.fail(At::Every(Verb::Items), away);
    };
    let node = TestNode::adjusted_over(Arc::new(store), switch_on).await;
    set(&node, SCANNER, CAROL).await;
    fail();
    let replies = scan(&node, SCANNER, CAROL, CAROL).await;
    assert!(replies.contains("\r\n451 4.3.0 "), "{replies}");
    script.restart();
    assert!(relays_as(&node, SCANNER, CAROL).await);
    node.advance(node.options.directory.cache_ttl.found);
    fail();
    assert!(relays_as(&node, SCANNER, CAROL).await);
}
