//! The memory that large messages take while they are checked.

use std::thread;

use cassmail_testbed::{Conversation, Maildrop, Port, letter, stuffed};

use super::scene::{ANN, BANK, BOB, assert_has, in_scene};

/// The clients that send at once.
const CLIENTS: usize = 10;

const RESULTS: [&str; 3] = ["spf=pass", "dkim=pass", "dmarc=pass"];

#[test]
fn large_messages_do_not_wait_in_memory() {
    in_scene(&[], "", |scene| {
        let message = scene.signed(&letter(ANN, "large", 25_000_000, 1));
        let wire = stuffed(&message);
        let port = scene.server.port(Port::Mx);
        thread::scope(|scope| {
            for _ in 0..CLIENTS {
                scope.spawn(|| send(port, &wire));
            }
        });

        let peak = scene.server.process().peak().expect("it runs") / (1024 * 1024);
        assert!(peak <= 200, "{peak} MiB");

        let mut maildrop = Maildrop::open(scene.server.port(Port::Pop3), BOB).expect("a login");
        assert_eq!(maildrop.sizes().expect("a list").len(), CLIENTS);
        let first = maildrop.retrieve(1).expect("a message");
        assert!(first.ends_with(&message));
        assert_has(&String::from_utf8_lossy(&first[..1000]), &RESULTS);
    });
}

fn send(port: u16, wire: &[u8]) {
    let mut conversation = Conversation::open_from(BANK, port).expect("a greeting");
    let reply = conversation.hand_over(&format!("<{ANN}>"), &format!("<{BOB}>"), wire);
    assert_has(&reply.expect("a reply"), &["250 2.0.0"]);
}
