//! Two mailboxes that get the same mail, in each stored form. One keeps it, the other removes it.

use cassmail_testbed::{Conversation, Maildrop, PASSWORD, Port, Server, letter, stuffed};

const TEAM: &str = "both@here.example";
const KEEPER: &str = "keeper@here.example";
const REMOVER: &str = "remover@here.example";

/// Bodies that are stored inline, in one chunk, and in several.
const SIZES: [usize; 3] = [10_000, 100_000, 1_000_000];

pub(crate) struct Team {
    messages: Vec<Vec<u8>>,
}

impl Team {
    pub(crate) fn created_on(node: &Server) -> Self {
        let accounts = format!("{KEEPER},{PASSWORD}\n{REMOVER},{PASSWORD}\n");
        node.administer(&["account", "import", "-"], &accounts);
        node.administer(&["alias", "add", TEAM, KEEPER, REMOVER], "");
        Self {
            messages: Vec::new(),
        }
    }

    /// One node accepts new mail. The other removes it for one owner, and has all for the other.
    pub(crate) fn exchange(&mut self, accepting: &Server, polled: &Server) {
        for size in SIZES {
            let subject = format!("number {}", self.messages.len());
            let message = letter("ann@far.example", &subject, size, 1);
            let mut conversation =
                Conversation::open(accepting.port(Port::Mx)).expect("a greeting");
            let reply = conversation.offer_to(TEAM, &stuffed(&message));
            assert!(reply.expect("a reply").starts_with("250 "));
            self.messages.push(message);
        }

        let new_messages = &self.messages[self.messages.len() - SIZES.len()..];
        fetch(polled, REMOVER, new_messages)
            .empty()
            .expect("a removal");
        fetch(polled, KEEPER, &self.messages);
    }
}

pub(crate) fn fetch(node: &Server, mailbox: &str, expected: &[Vec<u8>]) -> Maildrop {
    let mut maildrop = Maildrop::open(node.port(Port::Pop3), mailbox).expect("a login");
    let fetched = maildrop.retrieve_all().expect("the messages");

    assert_eq!(fetched.len(), expected.len());
    for message in expected {
        assert!(fetched.iter().any(|text| text.ends_with(message)));
    }
    maildrop
}
