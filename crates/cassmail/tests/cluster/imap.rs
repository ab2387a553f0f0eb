//! IMAP with two servers on one keyspace.

use cassmail_testbed::{ImapClient, STARTUP, Server, ServerPair, deliver_to_bob, message_about};

#[test]
fn sessions_on_two_nodes_see_each_others_changes_under_the_same_uids() {
    let servers = ServerPair::start();
    deliver_to_bob(servers.first(), &["first", "second"]);
    let [mut laptop, mut phone] = servers.both().map(|node| ImapClient::open(node, "bob"));
    assert_eq!(laptop.uid_validity(), phone.uid_validity());

    laptop.command("STORE 1 +FLAGS (\\Flagged)");
    phone.command("STORE 1 +FLAGS (\\Seen)");
    laptop.append("(\\Draft)", message_about("draft").as_bytes());
    phone.command("STORE 2 +FLAGS (\\Deleted)");
    laptop.command("EXPUNGE");
    phone.command("COPY 1 INBOX");

    for session in [&mut laptop, &mut phone] {
        session.command("NOOP");
        let first = "first \\Flagged \\Seen";
        assert_eq!(session.overview(), [first, "draft \\Draft", first]);
    }
    assert_eq!(laptop.subjects("1:*"), phone.subjects("1:*"));
}

#[test]
fn an_idling_session_hears_of_mail_flags_and_removals_on_another_node() {
    let servers = ServerPair::start();
    let [mut laptop, mut phone] = servers.both().map(|node| ImapClient::open(node, "bob"));

    phone.idle_until("1 EXISTS", || deliver_to_bob(servers.first(), &["new"]));
    laptop.command("NOOP");
    phone.idle_until("(\\Deleted))", || {
        laptop.command("STORE 1 +FLAGS (\\Deleted)");
    });
    phone.idle_until("1 EXPUNGE", || {
        laptop.command("EXPUNGE");
    });
}

#[test]
fn a_node_lists_a_folder_completely_only_once() {
    let servers = ServerPair::start();
    deliver_to_bob(servers.second(), &["first"]);
    for _ in 0..3 {
        ImapClient::open(servers.first(), "bob").command("NOOP");
    }

    let listings = servers
        .first()
        .metric("cassmail_store_whole_listings_total");
    assert_eq!(listings, 1);
}

#[test]
fn reset_uids_raises_uidvalidity_on_all_nodes_and_keeps_mail_and_flags() {
    assert_new_validity_after(&["store", "reset-uids"]);
}

#[test]
fn a_confirmation_by_force_raises_uidvalidity_since_it_may_follow_a_restore() {
    assert_new_validity_after(&["store", "confirm-replicas", "--force"]);
}

/// A snapshot from before the first login cannot tell which UIDs were given after it.
#[test]
fn uids_follow_the_clock_if_the_replicas_were_confirmed_by_force_before_the_first_login() {
    let mut server = Server::plain();
    deliver_to_bob(&server, &["first"]);
    server.terminate();
    server.wait_until_ended();

    let confirmation = server.command(&["store", "confirm-replicas", "--force"], "");
    confirmation.assert_success();
    server.start_again();

    let subjects = ImapClient::open(&server, "bob").subjects("1:*").unwrap();
    let (&uid, _) = subjects.first_key_value().unwrap();
    assert!(uid > 1_000_000, "{uid}");
}

fn assert_new_validity_after(command: &[&str]) {
    let servers = ServerPair::start();
    deliver_to_bob(servers.first(), &["first"]);
    let mut sessions = servers.both().map(|node| ImapClient::open(node, "bob"));
    sessions[0].command("STORE 1 +FLAGS (\\Flagged)");
    let before = sessions[0].uid_validity();

    let result = servers.second().command(command, "").assert_success();
    assert!(result.stderr.contains("UIDVALIDITY changed"));

    for (node, mut old) in servers.both().into_iter().zip(sessions) {
        let end = STARTUP.until_some("the end of a session", || old.try_command("NOOP").err());
        assert!(end.starts_with("* BYE"), "{end}");

        let mut session = ImapClient::open(node, "bob");
        assert!(session.uid_validity() > before);
        assert_eq!(session.overview(), ["first \\Flagged"]);
    }
}
