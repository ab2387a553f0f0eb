//! Receives and delivers large messages with little memory.

use cassmail_testbed::{Conversation, Maildrop, Port, Server, delivery, large, settings};

/// The size limit of development mode, in bytes.
const MAX_MESSAGE_SIZE: usize = 50 * 1024 * 1024;

/// How much the memory of the server may grow, in KiB, besides the mail of a store in memory.
const MAX_MEMORY_GROWTH_KIB: u64 = 20 * 1024;

#[test]
fn a_message_of_50_mib_needs_less_than_20_mib_of_memory() {
    let server = Server::plain();
    warm_up(&server);
    let message = large("fifty-mebibytes", MAX_MESSAGE_SIZE, 50);
    server.process().forget_peak().expect("it runs");
    let before = server.process().resident().expect("it runs");
    offer(&server, &message.octets);
    let mut maildrop = Maildrop::open(server.port(Port::Pop3), "bob").expect("logs in");
    let fetched = maildrop.retrieve(1).expect("fetches");
    let peak = server.process().peak().expect("it runs");
    let grown = peak.saturating_sub(before) / 1024;
    delivery::unchanged(&message.octets, &fetched).expect("octet for octet");
    let kept = if settings::store_keeps() {
        0
    } else {
        50 * 1024
    };
    assert!(grown < kept + MAX_MEMORY_GROWTH_KIB, "grew by {grown} KiB");
}

#[test]
fn a_message_one_octet_over_the_limit_is_refused() {
    let server = Server::plain();
    let message = large("too-large", MAX_MESSAGE_SIZE + 1, 51);
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let reply = conversation.offer("bob", &message.octets).expect("answers");
    assert!(reply.starts_with("552"), "{reply}");
    let mut maildrop = Maildrop::open(server.port(Port::Pop3), "bob").expect("logs in");
    assert_eq!(maildrop.sizes().expect("lists").len(), 0);
}

/// One delivery and one login allocate what is used again later, such as the memory for checking
/// passwords.
fn warm_up(server: &Server) {
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    conversation
        .offer("carol", b"Subject: first\r\n\r\n")
        .expect("answers");
    let mut maildrop = Maildrop::open(server.port(Port::Pop3), "carol").expect("logs in");
    maildrop.retrieve(1).expect("fetches");
}

fn offer(server: &Server, message: &[u8]) {
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let reply = conversation.offer("bob", message).expect("answers");
    assert!(reply.starts_with("250"), "{reply}");
}
