//! Postfix: the server for all domains, and one that sends to them as cassmail does.

use std::net::Ipv4Addr;

use cassmail_testbed::{EnclosedProgram, Enclosure, Postfix, free_port};

use super::Decision;
use super::certificates::Certificates;

/// Accepts mail for all domains at port 25 of this address, and keeps none of it.
pub(super) fn receiver(
    enclosure: &Enclosure,
    address: Ipv4Addr,
    certificates: &Certificates,
) -> EnclosedProgram {
    let (chain, key) = ("/etc/postfix/chain.pem", "/etc/postfix/key.pem");
    enclosure.write(chain, &certificates.chain);
    enclosure.write(key, &certificates.private_key);
    let postfix = Postfix::new("receiver.example")
        .set("default_transport", "discard")
        .certificate(chain, key)
        .listen_as_mx(address);
    start(postfix, enclosure, free_port())
}

/// Sends with DANE what it gets at `port`, and asks the name server at the address `names`.
pub(super) fn sender(enclosure: &Enclosure, port: u16, names: Ipv4Addr) -> EnclosedProgram {
    enclosure.write("/etc/resolv.conf", &format!("nameserver {names}\n"));
    let postfix = Postfix::new("sender.example")
        .set("smtp_dns_support_level", "dnssec")
        .set("smtp_tls_security_level", "dane")
        .set("smtp_tls_loglevel", 1);
    start(postfix, enclosure, port)
}

fn start(postfix: Postfix, enclosure: &Enclosure, port: u16) -> EnclosedProgram {
    postfix
        .set_all(&["mydestination=", "inet_protocols=ipv4"])
        .without_chroot("smtp/unix")
        .listen(port, "")
        .start(enclosure, port)
}

/// What the sender has decided about a recipient.
pub(super) fn decision(sender: &EnclosedProgram, recipient: &str) -> Decision {
    let log = Postfix::log(sender);
    let to = format!("to=<{recipient}>");
    let line = log.lines().find(|line| line.contains(&to))?;
    Some(line.contains("status=sent"))
}
