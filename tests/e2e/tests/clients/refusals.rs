//! Messages that must be refused.

use cassmail_testbed::{ACCOUNTS, Conversation, Maildrop, Message, Port, Server, refused};

#[test]
fn a_message_that_breaks_the_rules_is_refused_and_nothing_of_it_is_delivered() {
    let server = Server::plain();
    for message in refused() {
        is_refused_once(&server, &message);
    }
    for account in ACCOUNTS {
        assert_eq!(count(&server, account), 0, "messages of {account}");
    }
}

/// If the server finds an end of data inside the message, it sends more than one reply, and the
/// last one is not that to NOOP.
fn is_refused_once(server: &Server, message: &Message) {
    let name = &message.name;
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let reply = conversation
        .offer_raw("bob", &message.octets)
        .expect("answers");
    let wanted = if name == "received-101" {
        "554 5.4.6 "
    } else {
        "550 5.6.0 "
    };
    assert!(reply.starts_with(wanted), "{name}: {reply}");
    assert!(
        conversation
            .say("NOOP")
            .expect("answers")
            .starts_with("250"),
        "{name}"
    );
    assert!(
        conversation
            .say("QUIT")
            .expect("answers")
            .starts_with("221"),
        "{name}"
    );
}

#[test]
fn after_a_refused_message_the_session_can_deliver_another() {
    let server = Server::plain();
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let bad = conversation
        .offer_raw("bob", b"Subject: one\ntwo\r\n\r\n")
        .expect("answers");
    assert!(bad.starts_with("550"), "{bad}");
    let good = conversation
        .offer("bob", b"Subject: good\r\n\r\n")
        .expect("answers");
    assert!(good.starts_with("250"), "{good}");
    assert_eq!(count(&server, "bob"), 1);
}

fn count(server: &Server, account: &str) -> usize {
    let maildrop = Maildrop::open(server.port(Port::Pop3), account);
    maildrop
        .and_then(|mut maildrop| maildrop.sizes())
        .expect("lists")
        .len()
}
