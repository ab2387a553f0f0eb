//! IMAP has limits of its own, and leaves room for SMTP and POP3.

use std::io::Write as _;

use super::{BOB, Client, PASSWORD, deliver, with_bob};
use crate::run::ServerFolder;

#[track_caller]
fn assert_pop3_logs_in(server: &mut ServerFolder) -> Client {
    let mut pop3 = Client::connect(server, "pop3");
    pop3.say(&format!("USER {BOB}"));
    let reply = pop3.say(&format!("PASS {PASSWORD}"));
    assert!(reply.starts_with("+OK"), "{reply}");
    pop3
}

#[track_caller]
fn assert_imap_is_refused(server: &mut ServerFolder, limit: &str) {
    let greeting = Client::connect(server, "imap").greeting;
    assert!(greeting.starts_with("* BYE"), "{greeting}");
    server.log_with(&format!("limit=\"{limit}\""));
}

#[test]
fn imap_gets_half_of_the_connections() {
    let mut server = with_bob("limits.connections = 6");
    let _phones = [(); 3].map(|()| Client::logged_in(&mut server));

    assert_imap_is_refused(&mut server, "connections");
    assert_pop3_logs_in(&mut server);
    deliver(&mut server);
}

#[test]
fn the_imap_connections_of_a_source_are_counted_apart() {
    let mut server = with_bob("limits.per_source = 2\nimap.per_source = 3");
    let _phones = [(); 3].map(|()| Client::logged_in(&mut server));

    assert_imap_is_refused(&mut server, "connections_per_source");
    assert_pop3_logs_in(&mut server);
    deliver(&mut server);
}

#[test]
fn the_imap_sessions_of_an_account_are_counted_and_listed_apart() {
    let mut server = with_bob("limits.sessions_per_account = 1\nimap.sessions_per_account = 2");
    let _phones = [(); 2].map(|()| Client::logged_in(&mut server));

    let response = Client::connect(&mut server, "imap").log_in(PASSWORD);
    assert!(response.contains("a NO"), "{response}");
    server.log_with("limit=\"sessions_per_account\"");

    let _pop3 = assert_pop3_logs_in(&mut server);
    let sessions = server.run(&["session", "list"]);
    assert_eq!(sessions.done(), format!("{BOB}\tpop3\t1\n{BOB}\timap\t2\n"));
}

#[test]
fn unfinished_commands_are_evicted_and_put_no_load_on_other_protocols() {
    let mut server = with_bob("limits.octets_in_flight = '1 MiB'");
    let mut idle = Client::logged_in(&mut server);
    let mut large = Client::logged_in(&mut server);

    let unfinished = format!("a UID FETCH {}", "1,".repeat(400_000));
    // The server may close the connection before it has read everything.
    let _ = large.stream.get_mut().write_all(unfinished.as_bytes());
    let log = server.log_with("net.connection.evicted");

    let mut changes = log.lines().filter(|line| line.contains("net.load.changed"));
    assert!(changes.all(|line| line.contains("pool=\"imap\"")), "{log}");
    assert!(idle.command("NOOP").contains("a OK"));
    deliver(&mut server);
}

#[test]
fn connections_without_a_login_have_the_limit_of_other_protocols() {
    let mut server = with_bob("limits.per_source = 2");
    let _phones = [(); 3].map(|()| Client::logged_in(&mut server));
    let mut strangers = [(); 2].map(|()| Client::connect(&mut server, "imap"));

    assert_imap_is_refused(&mut server, "connections_per_source");

    assert!(strangers[0].log_in(PASSWORD).contains("a OK"));
    Client::logged_in(&mut server);
}

#[test]
fn an_account_that_does_not_read_loses_its_own_connections_before_the_pool_is_full() {
    let mut server = with_bob("limits.octets_in_flight = '16 MiB'");
    let mut uploader = Client::logged_in(&mut server);
    let size = 12 << 20;
    let upload = format!("APPEND INBOX {{{size}+}}\r\n{}", "x".repeat(size));
    assert!(uploader.command(&upload).contains("a OK"));

    let fetch = format!("a UID FETCH {}1:* BODY.PEEK[]\r\n", "1,".repeat(200_000));
    let mut readers = Vec::new();
    for _ in 0..20 {
        let mut reader = Client::logged_in(&mut server);
        reader.command("EXAMINE INBOX");
        // The server may close the connection before it has read everything.
        let _ = reader.stream.get_mut().write_all(fetch.as_bytes());
        readers.push(reader);
    }

    let log = server.log_with("net.connection.evicted");
    assert!(!log.contains("load=\"full\""), "{log}");
    assert!(uploader.command("NOOP").contains("a OK"));
}

#[test]
fn a_shutdown_ends_idle_sessions_with_bye() {
    let mut server = with_bob("");
    let mut phone = Client::logged_in(&mut server);

    let (code, log) = server.stop();
    assert_eq!(code, Some(0));
    assert!(log.contains("open=1") && log.contains("cut_off=0"), "{log}");
    assert!(phone.line().starts_with("* BYE"));
}
