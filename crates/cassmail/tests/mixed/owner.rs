//! The owner of a mailbox, who changes her password and keeps her mail on the server.

use cassmail_testbed::{Conversation, Maildrop, PASSWORD, Port, Server, Wire, letter, stuffed};

const ANN: &str = "ann@here.example";

/// What the owner has been promised.
pub(crate) struct Owner {
    password: String,
    messages: Vec<Vec<u8>>,
}

impl Owner {
    pub(crate) fn created_on(node: &Server) -> Self {
        node.administer(&["account", "import", "-"], &format!("{ANN},{PASSWORD}\n"));
        Self {
            password: PASSWORD.to_owned(),
            messages: Vec::new(),
        }
    }

    /// Gets a message and a new password on one node. The other one refuses the old password.
    pub(crate) fn change(&mut self, one: &Server, other: &Server) {
        let number = self.messages.len();
        let message = letter("bob@far.example", &format!("number {number}"), 1000, 1);
        let mut conversation = Conversation::open(one.port(Port::Mx)).expect("a greeting");
        let reply = conversation.offer_to(ANN, &stuffed(&message));
        assert!(reply.expect("a reply").starts_with("250 "));
        self.messages.push(message);
        // The other node caches the password that is about to end.
        self.check(other);

        let old = std::mem::replace(&mut self.password, format!("password number {number}"));
        let input = format!("{}\n", self.password);
        one.administer(&["account", "password", ANN, "--password-stdin"], &input);
        let refusal = log_in(other, &old).expect_err("the old password");
        assert!(refusal.to_string().contains("[AUTH]"), "{refusal}");
        self.check(other);
    }

    /// The last password opens the mailbox, which has every message once.
    pub(crate) fn check(&self, node: &Server) {
        let mut maildrop = log_in(node, &self.password).expect("the last password");
        let fetched = maildrop.retrieve_all().expect("the messages");
        assert_eq!(fetched.len(), self.messages.len());
        for message in &self.messages {
            assert!(fetched.iter().any(|one| one.ends_with(message)));
        }
    }
}

fn log_in(node: &Server, password: &str) -> std::io::Result<Maildrop> {
    Maildrop::over(Wire::connect(node.port(Port::Pop3))?, ANN, password)
}
