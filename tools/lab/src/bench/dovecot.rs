//! Runs Dovecot with settings in its favour: no logs, plain passwords, processes that serve many
//! sessions, no flags for POP3, and no needless scans or conversions.

use std::fs;
use std::path::Path;

use anyhow::{Result, bail};
use cassmail_testbed::{Dovecot, Instance};
use xtask::command::{command, output};

use super::certificate::Certificate;
use super::generator::PASSWORD;
use super::place::{Place, free_ports};
use super::postfix::OWNER;

const SETTINGS: &str = "log_path = /dev/null
    disable_plaintext_auth = no
    default_client_limit = 4096
    first_valid_uid = 1
    mail_max_userip_connections = 0
    mail_save_crlf = yes
    maildir_very_dirty_syncs = yes
    pop3_no_flag_updates = yes
    verbose_proctitle = no
    auth_cache_size = 1M
    auth_mechanisms = plain";

/// Starts POP3 on the Maildirs in `mail`, which are named like these addresses up to the @.
/// With a certificate, its port has TLS from the first byte.
pub(super) fn start(
    place: &Place,
    mail: &Path,
    users: impl Iterator<Item = String>,
    certificate: Option<&Certificate>,
) -> Result<Instance> {
    let folder = place.folder("dovecot")?;
    let dovecot = configured(&folder, ("maildir", mail), users)?;
    let [port] = free_ports()?;
    let (dovecot, pop3, pop3s) = match certificate {
        Some(Certificate { chain, key }) => {
            (dovecot.certificate(chain.display(), key.display()), 0, port)
        }
        None => (dovecot.set("ssl", "no"), port, 0),
    };
    serving(dovecot, "pop3")
        .listen("pop3-login", "pop3", pop3)
        .listen("pop3-login", "pop3s", pop3s)
        .start_instance(&folder, port)
}

/// Starts IMAP with TLS from the first byte, and with its mail in the format mdbox in `mail`.
pub(super) fn start_imap(
    folder: &Path,
    mail: &Path,
    users: impl Iterator<Item = String>,
    certificate: &Certificate,
) -> Result<Instance> {
    let dovecot = configured(folder, ("mdbox", mail), users)?;
    let [port] = free_ports()?;
    serving(dovecot, "imap")
        .certificate(certificate.chain.display(), certificate.key.display())
        .listen("imap-login", "imap", 0)
        .listen("imap-login", "imaps", port)
        .start_instance(folder, port)
}

/// The settings for all protocols. Writes the passwords to a file in `folder`.
fn configured(
    folder: &Path,
    (format, mail): (&str, &Path),
    users: impl Iterator<Item = String>,
) -> Result<Dovecot> {
    let version = output(command("dovecot", &["--version"]))?;
    if !version.starts_with("2.3.") {
        // The configuration format changed with 2.4, and no file works for both versions.
        bail!(
            "this is Dovecot {}, and 2.3 is what we know",
            version.trim()
        );
    }

    let users = users.map(|address| format!("{address}:{{PLAIN}}{PASSWORD}::::::\n"));
    let passwords = folder.join("users");
    fs::write(&passwords, users.collect::<String>())?;

    let passwords = passwords.display();
    let home = format!("{}/%n", mail.display());
    Ok(Dovecot::new(SETTINGS)
        .set("mail_location", format!("{format}:{home}"))
        .set("mail_uid", OWNER)
        .set("mail_gid", OWNER)
        .password_file(&format!("scheme=PLAIN username_format=%u {passwords}"))
        .users(OWNER, &home))
}

fn serving(dovecot: Dovecot, protocol: &str) -> Dovecot {
    dovecot
        .set("protocols", protocol)
        .section(
            &format!("service {protocol}-login"),
            "service_count = 0\nprocess_min_avail = 2",
        )
        .section(&format!("service {protocol}"), "service_count = 1000")
}
