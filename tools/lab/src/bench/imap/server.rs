//! Installs cassmail with IMAP, and connects to IMAP servers under TLS.

use std::io;

use anyhow::Result;
use cassmail_testbed::{ImapConnection, Wire};

use super::Bench;
use crate::bench::cassmail::{Cassmail, Installation, Ports};
use crate::bench::certificate::Certificate;
use crate::bench::generator::PASSWORD;
use crate::bench::place::{Place, free_ports};

/// cassmail on the embedded store.
pub(super) struct EmbeddedServer {
    pub(super) cassmail: Cassmail,
    pub(super) imaps: u16,
}

impl EmbeddedServer {
    /// Writes a configuration. The first start creates these accounts.
    pub(super) fn install(bench: &Bench, place: &Place, accounts: &[&str]) -> Result<Self> {
        let [smtp, pop3, imaps] = free_ports()?;
        let installation = Installation {
            name: "cassmail",
            store: "embedded",
            accounts: accounts.iter().map(ToString::to_string).collect(),
            ports: Ports { smtp, pop3 },
            more: &imap_settings(&bench.certificate, imaps),
        };
        Ok(Self {
            cassmail: Cassmail::install_as(place, installation)?,
            imaps,
        })
    }
}

/// Sections for the end of a configuration.
pub(in crate::bench) fn imap_settings(certificate: &Certificate, imaps: u16) -> String {
    let tls = certificate.configuration();
    format!(
        r#"[[listener]]
name = "imaps"
role = "imaps"
addresses = ["127.0.0.1:{imaps}"]
max_connections = 15000

[imap]
enabled = true

{tls}"#
    )
}

pub(in crate::bench) fn log_in(port: u16, user: &str) -> io::Result<ImapConnection> {
    log_in_over(Wire::connect(port)?, user)
}

pub(super) fn log_in_over(wire: Wire, user: &str) -> io::Result<ImapConnection> {
    let mut session = ImapConnection::greeted(wire.into_tls()?)?;
    session.command(format!("LOGIN {user} {PASSWORD}"))?;
    Ok(session)
}

/// Logs in, and selects the INBOX.
pub(super) fn open_inbox(port: u16, user: &str) -> io::Result<ImapConnection> {
    let mut session = log_in(port, user)?;
    session.command("SELECT INBOX")?;
    Ok(session)
}

/// The number of messages that the last EXISTS among these responses has announced.
pub(super) fn announced_count(responses: &[Vec<u8>]) -> Option<u32> {
    responses.iter().rev().find_map(|response| {
        let number = response.strip_prefix(b"* ")?.strip_suffix(b" EXISTS\r\n")?;
        str::from_utf8(number).ok()?.parse().ok()
    })
}
