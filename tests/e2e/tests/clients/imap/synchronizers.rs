//! mbsync and offlineimap, which keep Maildirs equal to the folders.

use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{ImapClient, PASSWORD, Server, deliver_to_bob, message_about, run};

use super::mbsync::{Maildir, mbsync, mbsync_all};
use super::{at_both_ports, at_port, overview};
use crate::endpoint::{ClientRun, IMAPS, TlsMode, run_successfully};
use crate::skip::{keeps, present};

fn offlineimap(client: &ClientRun<'_>) -> Command {
    let tls = match client.endpoint.tls {
        TlsMode::Implicit => "",
        TlsMode::Clear | TlsMode::Upgrade => "ssl = no\n",
    };
    let config = format!(
        "[general]\naccounts = bob\n\
         [Account bob]\nlocalrepository = laptop\nremoterepository = server\n\
         [Repository laptop]\ntype = Maildir\nlocalfolders = ~/mail\n\
         [Repository server]\ntype = IMAP\nremotehost = localhost\nremoteport = {}\n\
         remoteuser = {}\nremotepass = {PASSWORD}\nsslcacertfile = {}\n{tls}",
        client.port(),
        client.endpoint.address(),
        client.certificate().display(),
    );
    client.write(".offlineimaprc", config.as_bytes());

    client.command("offlineimap")
}

fn changes_travel_both_ways(
    client: &ClientRun<'_>,
    other_node: &Server,
    command: fn(&ClientRun<'_>) -> Command,
) {
    let synchronize = || run_successfully(&mut command(client), b"");
    let maildir = Maildir::of(client);

    deliver_to_bob(other_node, &["first", "second", "large"]);
    synchronize();
    assert_eq!(maildir.overview(), ["first", "large", "second"]);
    assert_eq!(overview(other_node), ["first", "second", "large"]);

    maildir.set_flags("first", "FS");
    maildir.remove("second");
    maildir.add("draft", "D");
    synchronize();
    let expected = ["first \\Flagged \\Seen", "large", "draft \\Draft"];
    assert_eq!(overview(other_node), expected);

    let mut phone = ImapClient::open(other_node, client.endpoint.account);
    phone.command("STORE 1 FLAGS (\\Answered)");
    phone.command("STORE 2 FLAGS (\\Deleted)");
    phone.command("EXPUNGE");
    deliver_to_bob(other_node, &["third"]);
    synchronize();
    assert_eq!(maildir.overview(), ["draft D", "first R", "third"]);
    assert_eq!(
        overview(other_node),
        ["first \\Answered", "draft \\Draft", "third"]
    );
}

#[test]
fn mbsync_carries_mail_flags_and_removals_both_ways() {
    at_both_ports("mbsync", |client, other_node| {
        changes_travel_both_ways(client, other_node, mbsync);
    });
}

/// mbsync would continue, and delete its copies of lost mail, if the old UIDs still had their
/// Message-IDs.
#[test]
fn mbsync_stops_after_a_restore_of_the_store() {
    if !present("mbsync") || !keeps() {
        return;
    }
    let mut server = Server::plain();
    let home = tempfile::tempdir().unwrap();
    let synchronize = |server: &Server| {
        let client = ClientRun {
            server,
            endpoint: IMAPS,
            home: home.path(),
        };
        run(&mut mbsync(&client), b"", Duration::from_mins(5))
    };

    let message = format!(
        "Message-ID: <first@example.org>\r\n{}",
        message_about("first")
    );
    ImapClient::open(&server, "bob").append("()", message.as_bytes());
    synchronize(&server).assert_success();

    server.terminate();
    server.wait_until_ended();
    let data = server.folder().join("data").display().to_string();
    server.administer(&["store", "reset-uids", "--data", &data], "");
    server.start_again();

    let report = synchronize(&server).stderr;
    assert!(
        report.contains("Unable to recover from UIDVALIDITY change"),
        "{report}"
    );
}

#[test]
fn offlineimap_carries_mail_flags_and_removals_both_ways() {
    at_both_ports("offlineimap", |client, other_node| {
        changes_travel_both_ways(client, other_node, offlineimap);
    });
}

/// Neither program can rename a folder, but each follows when another device does.
fn folders_travel_both_ways(
    client: &ClientRun<'_>,
    phone: &mut ImapClient,
    command: fn(&ClientRun<'_>) -> Command,
) {
    let synchronize = || run_successfully(&mut command(client), b"");
    let maildir = |name| Maildir::named(client, name);
    synchronize();

    maildir("INBOX").move_to("first", &Maildir::create(client, "Work"));
    maildir("Drafts").add("draft", "D");
    maildir("Sent").add("sent", "S");
    synchronize();
    let expected = [
        "Drafts: draft \\Draft",
        "INBOX: second",
        "Sent: sent \\Seen",
        "Work: first \\Seen",
    ];
    assert_eq!(phone.overview_of_all(), expected);

    phone.command("CREATE Bills");
    phone.command("MOVE 1 Bills");
    phone.command("RENAME Bills Paid");
    synchronize();
    assert_eq!(maildir("Paid").overview(), ["second"]);
    assert_eq!(maildir("INBOX").overview(), [""; 0]);
}

#[test]
fn mbsync_creates_fills_and_deletes_folders() {
    at_port(IMAPS, "mbsync", |client, other_node| {
        deliver_to_bob(other_node, &["first", "second"]);
        let mut phone = ImapClient::open(other_node, client.endpoint.account);
        folders_travel_both_ways(client, &mut phone, mbsync_all);

        // To mbsync, a new name is a new folder. It deletes only empty ones.
        let work = Maildir::named(client, "Work");
        work.move_to("first", &Maildir::create(client, "Job/2026"));
        run_successfully(&mut mbsync_all(client), b"");
        work.delete();
        run_successfully(&mut mbsync_all(client), b"");

        assert!(!phone.folders().contains(&"Work".to_owned()));
        let filed = "Job/2026: first \\Seen".to_owned();
        assert!(phone.overview_of_all().contains(&filed));
    });
}

#[test]
fn offlineimap_creates_fills_and_deletes_folders() {
    at_port(IMAPS, "offlineimap", |client, other_node| {
        deliver_to_bob(other_node, &["first", "second"]);
        let mut phone = ImapClient::open(other_node, client.endpoint.account);
        folders_travel_both_ways(client, &mut phone, offlineimap);

        run_successfully(offlineimap(client).arg("--delete-folder=Work"), b"");

        assert!(!phone.folders().contains(&"Work".to_owned()));
    });
}
