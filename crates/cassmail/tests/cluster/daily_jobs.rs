//! What an administrator changes on one node takes effect on another one.

use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, Maildrop, PASSWORD, Port, Server, Wait, settings,
};

const BOB: &str = "bob@here.example";

/// The other node has caches, and checks logins periodically.
pub(crate) const WAIT: Wait = Wait::up_to(Duration::from_mins(3)).every(Duration::from_millis(500));

/// The reply to a stranger's message.
fn offer(node: &Server, recipient: &str) -> String {
    let mut conversation = Conversation::open(node.port(Port::Mx)).expect("a greeting");
    let offered = conversation.offer_to(recipient, b"Subject: x\r\n\r\nx\r\n");
    offered.unwrap_or_else(|refused| refused.to_string())
}

#[test]
fn settings_and_withdrawn_logins_reach_the_other_node() {
    let configuration = Configuration::default();
    let first = Server::configured_with(&configuration, "");
    let run = |command: &str| {
        first
            .command(&command.split(' ').collect::<Vec<_>>(), "")
            .assert_success()
    };
    run("domain add here.example");
    let accounts = format!("{BOB},{PASSWORD}\nann@here.example,{PASSWORD}\n");
    first.administer(&["account", "import", "-"], &accounts);
    run("account forward ann@here.example bob@here.example");
    run("account sending-limits bob@here.example --messages-per-hour 5");
    run("alias add staff@here.example bob@here.example --senders logged-in");
    let second = first
        .next_to(&configuration, "")
        .expect("the store is on a cluster");

    assert!(offer(&second, "staff@here.example").contains("550 5.7.2 "));
    assert!(offer(&second, "ann@here.example").starts_with("250 "));
    let usage = String::from_utf8(run("domain list --usage").stdout).expect("text");
    assert!(
        usage.contains("2 accounts and 1 alias\t1 message,"),
        "{usage}"
    );

    for command in [
        "session end bob@here.example",
        "domain disable here.example",
    ] {
        let mut session = Maildrop::open_under_tls(second.port(Port::Pop3s), BOB).expect("a login");
        assert_eq!(session.sizes().expect("a listing").len(), 1);
        run(command);
        WAIT.until(command, || session.sizes().is_err());
    }
    WAIT.until("mail is rejected", || {
        offer(&second, BOB).contains("550 5.2.1 ")
    });
    run("domain remove here.example --with-accounts");
}

#[test]
fn another_node_finds_accounts_with_their_logins_keeps_caps_and_shows_the_cluster() {
    let configuration = Configuration::default();
    let mut first = Server::configured_with(&configuration, "");
    first.administer(&["domain", "add", "here.example"], "");
    let accounts = format!("{BOB},{PASSWORD}\nann@here.example,{PASSWORD}\n");
    first.administer(&["account", "import", "-"], &accounts);
    first.administer(&["domain", "caps", "here.example", "--accounts", "2"], "");
    Maildrop::open_under_tls(first.port(Port::Pop3s), BOB).expect("a login");
    // A node saves logins when it stops.
    first.restart_as(settings::binary());
    let second = first
        .next_to(&configuration, "")
        .expect("the store is on a cluster");
    let printed = |command: &str| {
        let done = second.command(&command.split(' ').collect::<Vec<_>>(), "");
        String::from_utf8(done.assert_success().stdout).expect("text")
    };
    assert_eq!(printed("search bob"), format!("account\t{BOB}\n"));
    let listed = printed("account list --domain here.example --sort last-login");
    let has_none: Vec<_> = listed
        .lines()
        .map(|line| line.contains("not recorded"))
        .collect();
    assert_eq!(has_none, [true, false], "{listed}");
    let refused = second.command(&["account", "import", "-"], "eve@here.example,*\n");
    assert!(
        format!("{refused:?}").contains("capped at 2"),
        "{refused:?}"
    );
    let cluster = printed("cluster");
    let node = &settings::cassandra().contact_points[0];
    assert!(cluster.contains(node), "{cluster}");
}
