//! Runs Dovecot's POP3 on the Maildirs that Postfix writes, with settings in its favour: no logs,
//! plain passwords, processes that serve many sessions, no flags and no needless scans.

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
    protocols = pop3
    disable_plaintext_auth = no
    default_client_limit = 4096
    first_valid_uid = 1
    mail_max_userip_connections = 0
    maildir_very_dirty_syncs = yes
    pop3_no_flag_updates = yes
    verbose_proctitle = no
    auth_cache_size = 1M
    auth_mechanisms = plain";

/// Starts it on the Maildirs in `mail`, which are named like these addresses up to the @.
/// With a certificate, its port has TLS from the first byte.
pub(super) fn start(
    place: &Place,
    mail: &Path,
    users: impl Iterator<Item = String>,
    certificate: Option<&Certificate>,
) -> Result<Instance> {
    let version = output(command("dovecot", &["--version"]))?;
    if !version.starts_with("2.3.") {
        // The configuration format changed with 2.4, and no file works for both versions.
        bail!(
            "this is Dovecot {}, and 2.3 is what we know",
            version.trim()
        );
    }
    let folder = place.folder("dovecot")?;
    let users = users.map(|address| format!("{address}:{{PLAIN}}{PASSWORD}::::::\n"));
    let passwords = folder.join("users");
    fs::write(&passwords, users.collect::<String>())?;
    let (passwords, home) = (passwords.display(), format!("{}/%n", mail.display()));
    let [port] = free_ports()?;
    let dovecot = Dovecot::new(SETTINGS);
    let (dovecot, pop3, pop3s) = match certificate {
        Some(Certificate { chain, key }) => {
            (dovecot.certificate(chain.display(), key.display()), 0, port)
        }
        None => (dovecot.set("ssl", "no"), port, 0),
    };
    dovecot
        .set("mail_location", format!("maildir:{home}"))
        .set("mail_uid", OWNER)
        .set("mail_gid", OWNER)
        .password_file(&format!("scheme=PLAIN username_format=%u {passwords}"))
        .users(OWNER, &home)
        .section(
            "service pop3-login",
            "service_count = 0\nprocess_min_avail = 2",
        )
        .section("service pop3", "service_count = 1000")
        .listen("pop3-login", "pop3", pop3)
        .listen("pop3-login", "pop3s", pop3s)
        .start_instance(&folder, port)
}
