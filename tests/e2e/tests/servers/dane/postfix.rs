//! Postfix: the server for all domains, and one that sends to them as cassmail does.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use cassmail_testbed::{EnclosedProgram, Enclosure, free_port};

use super::Decision;
use super::certificates::Certificates;

/// The time limit of each command.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);

/// A running server.
pub(super) struct Postfix {
    /// Postfix accepts mail for everywhere at this port of the loopback.
    pub(super) port: u16,
    enclosure: Enclosure,
    _program: EnclosedProgram,
}

impl Postfix {
    /// Accepts mail for all domains at port 25 of this address, and keeps none of it.
    pub(super) fn receiver(
        layers: &Path,
        folder: &Path,
        address: Ipv4Addr,
        certificates: &Certificates,
    ) -> Self {
        let enclosure = Enclosure::new(layers.to_owned(), folder.to_owned());
        enclosure.write("/etc/postfix/chain.pem", &certificates.chain);
        enclosure.write("/etc/postfix/key.pem", &certificates.private_key);
        let settings = [
            "myhostname=receiver.example",
            "default_transport=discard",
            "smtpd_tls_security_level=may",
            "smtpd_tls_cert_file=/etc/postfix/chain.pem",
            "smtpd_tls_key_file=/etc/postfix/key.pem",
        ];
        Self::start(enclosure, folder, &settings, &[format!("{address}:25")])
    }

    /// Sends mail with DANE, and asks the name server at this address.
    pub(super) fn sender(layers: &Path, folder: &Path, names: Ipv4Addr) -> Self {
        let enclosure = Enclosure::new(layers.to_owned(), folder.to_owned());
        enclosure.write("/etc/resolv.conf", &format!("nameserver {names}\n"));
        let settings = [
            "myhostname=sender.example",
            "smtp_dns_support_level=dnssec",
            "smtp_tls_security_level=dane",
            "smtp_tls_loglevel=1",
        ];
        Self::start(enclosure, folder, &settings, &[])
    }

    fn start(enclosure: Enclosure, folder: &Path, settings: &[&str], services: &[String]) -> Self {
        let port = free_port();
        let common = [
            "postconf",
            "-e",
            "mydestination=",
            "inet_protocols=ipv4",
            "maillog_file=/var/log/postfix.log",
        ];
        let run = |words: &[&str]| drop(enclosure.run(words, COMMAND_TIMEOUT).assert_success());
        run(&[common.as_slice(), settings].concat());
        run(&["postconf", "-MX", "smtp/inet"]);
        // The chroot folder of Postfix has no copy of resolv.conf.
        run(&["postconf", "-F", "smtp/unix/chroot=n"]);
        for own in [services, &[format!("127.0.0.1:{port}")]].concat() {
            run(&[
                "postconf",
                "-M",
                &format!("{own}/inet={own} inet n - n - - smtpd"),
            ]);
        }
        let words = ["postfix", "start-fg"];
        let program = enclosure.serve(&words, &folder.join("output"), port);
        Self {
            port,
            enclosure,
            _program: program,
        }
    }

    /// What it has decided about a recipient.
    pub(super) fn decision(&self, recipient: &str) -> Decision {
        let log = self.log();
        let to = format!("to=<{recipient}>");
        let line = log.lines().find(|line| line.contains(&to))?;
        Some(line.contains("status=sent"))
    }

    pub(super) fn log(&self) -> String {
        let log = fs::read(self.enclosure.file("/var/log/postfix.log"));
        String::from_utf8_lossy(&log.unwrap_or_default()).into_owned()
    }
}
