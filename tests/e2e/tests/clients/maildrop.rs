//! Several POP3 sessions on one maildrop, restarts, and the defaults of development mode.

use cassmail_testbed::{Conversation, Maildrop, Options, Port, Server};

use crate::endpoint::subjects;
use crate::skip::keeps;

#[test]
fn two_sessions_read_and_remove_in_one_mailbox() {
    let server = holding(3);
    let mut first = open(&server);
    let mut second = open(&server);
    assert_eq!(first.retrieve_all().expect("fetches").len(), 3);
    assert_eq!(second.retrieve_all().expect("fetches").len(), 3);
    assert_ok(&first.say("DELE 1").expect("answers"));
    assert_ok(&second.say("DELE 1").expect("answers"));
    assert_ok(&second.say("DELE 2").expect("answers"));
    first.quit().expect("what was marked is removed");
    second
        .quit()
        .expect("QUIT succeeds if another session has removed the message");
    assert_eq!(subjects(&server, "bob"), ["3"]);
}

#[test]
fn mail_that_arrives_during_a_session_appears_in_the_next_one() {
    let server = holding(1);
    let mut session = open(&server);
    deliver(&server, 2);
    assert_eq!(session.sizes().expect("lists").len(), 1);
    session.quit().expect("nothing was marked");
    assert_eq!(subjects(&server, "bob"), ["1", "2"]);
}

#[test]
fn messages_removed_by_quit_stay_removed_after_a_crash() {
    if !keeps() {
        return;
    }
    let mut server = holding(2);
    let mut session = open(&server);
    assert_ok(&session.say("DELE 1").expect("answers"));
    session.quit().expect("removes");
    server.kill();
    server.start_again();
    assert_eq!(subjects(&server, "bob"), ["2"]);
}

#[test]
fn identifiers_are_the_same_in_every_session_and_after_a_restart() {
    if !keeps() {
        return;
    }
    let mut server = holding(3);
    let identifiers = open(&server).identifiers().expect("lists");
    assert_eq!(open(&server).identifiers().expect("lists"), identifiers);
    server.terminate();
    server.wait_until_ended();
    server.start_again();
    assert_eq!(open(&server).identifiers().expect("lists"), identifiers);
}

#[test]
fn a_login_works_with_and_without_a_domain() {
    let server = holding(1);
    for user in ["bob", "bob@example.org", "BOB@Example.ORG"] {
        let mut maildrop = Maildrop::open(server.port(Port::Pop3), user).expect(user);
        assert_eq!(maildrop.sizes().expect("lists").len(), 1, "{user}");
    }
}

#[test]
fn mail_for_postmaster_is_mail_for_alice() {
    let server = Server::plain();
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let reply = conversation
        .offer("postmaster", b"Subject: 1\r\n\r\n")
        .expect("answers");
    assert!(reply.starts_with("250"), "{reply}");
    let mut alice = Maildrop::open(server.port(Port::Pop3), "alice").expect("logs in");
    assert_eq!(alice.sizes().expect("lists").len(), 1);
}

#[test]
fn passwords_without_tls_are_refused_unless_configured() {
    let server = Server::start(Options::default());
    let error = Maildrop::open(server.port(Port::Pop3), "bob").expect_err("TLS is needed");
    assert!(error.to_string().starts_with("-ERR"), "{error}");
}

#[test]
fn the_first_output_names_the_ports_for_sending_and_fetching() {
    let server = Server::start(Options::default());
    let stdout = server.stdout();
    for port in [
        Port::Mx,
        Port::Submission,
        Port::Submissions,
        Port::Pop3,
        Port::Pop3s,
    ] {
        let number = server.port(port).to_string();
        assert!(
            stdout.contains(&number),
            "{port:?} {number} is not in:\n{stdout}"
        );
    }
}

#[test]
fn a_store_in_memory_needs_no_data_folder_beforehand() {
    let server = Server::start(Options {
        plaintext: true,
        memory: true,
    });
    deliver(&server, 1);
    assert_eq!(subjects(&server, "bob"), ["1"]);
}

/// A server with this number of messages for bob; each has its number as its subject.
fn holding(messages: usize) -> Server {
    let server = Server::plain();
    for number in 1..=messages {
        deliver(&server, number);
    }
    server
}

fn deliver(server: &Server, number: usize) {
    let message = format!("Subject: {number}\r\n\r\nbody\r\n");
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let reply = conversation
        .offer("bob", message.as_bytes())
        .expect("answers");
    assert!(reply.starts_with("250"), "{reply}");
}

fn open(server: &Server) -> Maildrop {
    Maildrop::open(server.port(Port::Pop3), "bob").expect("logs in")
}

fn assert_ok(answer: &str) {
    assert!(answer.starts_with("+OK"), "{answer}");
}
