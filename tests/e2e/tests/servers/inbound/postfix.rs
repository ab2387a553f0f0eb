//! Postfix as a host of the scene.

use std::net::Ipv4Addr;

use cassmail_testbed::{Conversation, EnclosedProgram, Postfix, free_port, stuffed};

use super::scene::{Scene, WAIT, assert_has, first_file};

pub(super) struct PostfixHost {
    /// It also listens at this port of the loopback.
    port: u16,
    program: EnclosedProgram,
}

impl PostfixHost {
    /// Starts `mx.DOMAIN` at this address, with Debian's settings and these. Mail for its local
    /// user `inbox` is kept.
    pub(super) fn start(scene: &Scene, domain: &str, address: Ipv4Addr, settings: &[&str]) -> Self {
        let enclosure = scene.machine("postfix", domain);
        let port = free_port();
        let inbox = ["install", "-d", "-o", "nobody", "/var/inbox"];
        enclosure.run(&inbox).assert_success();
        let program = Postfix::new(&format!("mx.{domain}"))
            .set("myorigin", domain)
            .set("mydestination", domain)
            .set("inet_protocols", "ipv4")
            .set("smtp_bind_address", address)
            .set("proxy_interfaces", address)
            .set("alias_maps", "inline:{inbox=/var/inbox/}")
            .set_all(settings)
            .without_chroot("*/*")
            .listen_as_mx(address)
            .listen(port, "")
            .start(&enclosure, port);
        Self { port, program }
    }

    /// Hands a message over, as the server at this address.
    pub(super) fn receive(&self, client: Ipv4Addr, [from, to]: [&str; 2], message: &[u8]) {
        let mut conversation = Conversation::open_from(client, self.port).expect("a greeting");
        let (from, to) = (format!("<{from}>"), format!("<{to}>"));
        let reply = conversation.hand_over(&from, &to, &stuffed(message));
        assert_has(&reply.expect("a reply"), &["250 2.0.0"]);
    }

    /// Waits for a message in `inbox`.
    pub(super) fn first_message(&self) -> Vec<u8> {
        let folder = || self.program.enclosure.file("/var/inbox/new");
        WAIT.until_some("message at Postfix", || first_file(folder()))
    }
}
