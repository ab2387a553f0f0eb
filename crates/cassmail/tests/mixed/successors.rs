//! Addresses that change hands: an account is renamed, and a new one gets its old address.

use std::time::Duration;

use cassmail_testbed::{Conversation, PASSWORD, Port, Server, letter, stuffed};

use crate::team::fetch;

/// A node uses what it has read of an address for this time.
const ADDRESS_TTL: Duration = Duration::from_secs(1);

/// The mailboxes, each with its present address and all mail that it has to have.
#[derive(Default)]
pub(crate) struct Successors(Vec<(String, Vec<Vec<u8>>)>);

impl Successors {
    /// One node creates an account and delivers to it. The other gives its address to a successor.
    pub(crate) fn hand_over(&mut self, delivering: &Server, renaming: &Server) {
        let [role, former, alias] =
            ["role", "former", "alias"].map(|name| format!("{name}{}@here.example", self.0.len()));
        let create = ["account", "add", &role, "--password-stdin"];
        delivering.administer(&create, PASSWORD);
        delivering.administer(&["alias", "add", &alias, &role], "");
        let before = deliver(delivering, &role, "before");

        renaming.administer(&["account", "rename", &role, &former], "");
        renaming.administer(&["alias", "remove", &role], "");
        renaming.administer(&create, PASSWORD);
        std::thread::sleep(ADDRESS_TTL);

        // The alias has followed the account.
        self.0
            .push((former, vec![before, deliver(delivering, &alias, "after")]));
        let after = deliver(delivering, &role, "after");
        self.0.push((role, vec![after]));
    }

    /// Delivers to each address once more, and compares all mailboxes.
    pub(crate) fn check(&mut self, node: &Server) {
        for (address, messages) in &mut self.0 {
            messages.push(deliver(node, address, &messages.len().to_string()));
            fetch(node, address, messages);
        }
    }
}

fn deliver(node: &Server, recipient: &str, remark: &str) -> Vec<u8> {
    let message = letter("ann@far.example", &format!("{recipient} {remark}"), 500, 1);
    let mut conversation = Conversation::open(node.port(Port::Mx)).expect("a greeting");
    let reply = conversation.offer_to(recipient, &stuffed(&message));
    assert!(reply.expect("a reply").starts_with("250 "));
    message
}
