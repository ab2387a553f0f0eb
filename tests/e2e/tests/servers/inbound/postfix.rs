//! Postfix as a host of the scene.

use std::net::Ipv4Addr;

use cassmail_testbed::{Conversation, EnclosedProgram, Enclosure, free_port, stuffed};

use super::scene::{COMMAND_TIMEOUT, Scene, assert_has, first_file, wait_for};

pub(super) struct Postfix {
    /// It also listens at this port of the loopback.
    pub(super) port: u16,
    pub(super) program: EnclosedProgram,
    enclosure: Enclosure,
}

impl Postfix {
    /// Starts `mx.DOMAIN` at this address, with Debian's settings and these. Mail for its local
    /// user `inbox` is kept.
    pub(super) fn start(scene: &Scene, domain: &str, address: Ipv4Addr, settings: &[&str]) -> Self {
        let enclosure = scene.machine("postfix", domain);
        let port = free_port();
        let set_up = format!(
            "postconf -e myhostname=mx.{domain} myorigin={domain} mydestination={domain} \
                 inet_protocols=ipv4 smtp_bind_address={address} proxy_interfaces={address} \
                 maillog_file=/var/log/postfix.log alias_maps=inline:{{inbox=/var/inbox/}} \"$@\"
             postconf -F '*/*/chroot=n'
             postconf -MX smtp/inet
             for own in {address}:25 127.0.0.1:{port}; do
                 postconf -M \"$own/inet=$own inet n - n - - smtpd\"
             done
             install -d -o nobody /var/inbox"
        );
        let words = [&["sh", "-euc", &set_up, "postfix"], settings].concat();
        enclosure.run(&words, COMMAND_TIMEOUT).assert_success();
        let program = enclosure.serve(&["postfix", "start-fg"], &scene.path("postfix.log"), port);
        Self {
            port,
            program,
            enclosure,
        }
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
        let folder = || self.enclosure.file("/var/inbox/new");
        wait_for("message at Postfix", || first_file(folder()))
    }
}
