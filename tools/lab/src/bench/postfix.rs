//! Runs Postfix, which receives mail and writes it to Maildirs, or relays it, with all writes
//! synced as by default.
//!
//! Only the programs of the system's own Postfix are used: configuration, queue and mail are in the
//! folder of the benchmark, and it listens on a loopback port. Other settings than the defaults
//! only name paths, the owner of the mail, and what works without DNS. A relay logs to a file, as
//! cassmail does; otherwise it logs to the system's log, or nowhere if none runs.

use std::os::unix::fs::chown;
use std::path::Path;

use anyhow::Result;
use cassmail_testbed::{Instance, Postfix};

use super::certificate::Certificate;
use super::place::{Place, free_ports};

/// The user ID that owns the mail. No user of the system has it.
pub(super) const OWNER: u32 = 53_210;

/// What a relay needs of Postfix's own configuration, besides [`SERVICES`]. Without `scache`,
/// it opens a connection for each message.
const RELAY_SERVICES: &str = "smtp unix - - n - - smtp\n\
                              scache unix - - n - 1 scache\n\
                              postlog unix-dgram n - n - 1 postlogd\n";

/// The service that TLS needs.
const TLS_SERVICE: &str = "tlsmgr unix - - n 1000? 1 tlsmgr\n";

/// The required services from Postfix's own configuration, unchanged.
const SERVICES: &str = "pickup unix n - n 60 1 pickup\n\
    cleanup unix n - n - 0 cleanup\n\
    qmgr unix n - n 300 1 qmgr\n\
    rewrite unix - - n - - trivial-rewrite\n\
    bounce unix - - n - 0 bounce\n\
    defer unix - - n - 0 bounce\n\
    trace unix - - n - 0 bounce\n\
    verify unix - - n - 1 verify\n\
    flush unix n - n 1000? 0 flush\n\
    proxymap unix - - n - - proxymap\n\
    error unix - - n - - error\n\
    retry unix - - n - - error\n\
    discard unix - - n - - discard\n\
    virtual unix - n n - - virtual\n\
    anvil unix - - n - 1 anvil\n\
    showq unix n - n - - showq\n";

const SETTINGS: &[&str] = &[
    "compatibility_level=3.6",
    "multi_instance_enable=no",
    "mydestination=",
    "inet_interfaces=127.0.0.1",
    "inet_protocols=ipv4",
    "mynetworks=127.0.0.0/8",
    "alias_maps=",
    "alias_database=",
    "local_recipient_maps=",
    "local_transport=error:none",
    "smtp_dns_support_level=disabled",
    "smtpd_peername_lookup=no",
    "message_size_limit=52428800",
    "mailbox_size_limit=0",
    "virtual_mailbox_limit=0",
];

/// Starts it, with STARTTLS if there is a certificate. Its mail goes to `mail`, a Maildir for each
/// user.
pub(super) fn start(
    place: &Place,
    mail: &Path,
    users: &[String],
    certificate: Option<&Certificate>,
) -> Result<Instance> {
    chown(mail, Some(OWNER), Some(OWNER))?;
    let mailbox = |address: &String| {
        let local = address.split('@').next().unwrap_or_default();
        format!("{{ {address} = {local}/ }}")
    };
    let mailboxes = users.iter().map(mailbox).collect::<Vec<_>>().join(", ");
    let [port] = free_ports()?;
    configuration(port, certificate)
        .set("virtual_mailbox_domains", "example.org")
        .set("virtual_mailbox_base", mail.display())
        .set("virtual_mailbox_maps", format!("inline:{{ {mailboxes} }}"))
        .set("virtual_uid_maps", format!("static:{OWNER}"))
        .set("virtual_gid_maps", format!("static:{OWNER}"))
        .start_instance(&place.folder("postfix")?, port)
}

/// Starts it as a relay for the loopback, with STARTTLS. All mail goes to this port there.
pub(super) fn start_relay(place: &Place, next: u16, certificate: &Certificate) -> Result<Instance> {
    let ([port], folder) = (free_ports()?, place.folder("postfix")?);
    configuration(port, Some(certificate))
        .set("relayhost", format!("[127.0.0.1]:{next}"))
        .set("maillog_file_prefixes", place.path().display())
        .set("maillog_file", folder.join("log").display())
        .services(RELAY_SERVICES)
        .start_instance(&folder, port)
}

fn configuration(port: u16, certificate: Option<&Certificate>) -> Postfix {
    let postfix = Postfix::new("bench.example.org").set_all(SETTINGS);
    let postfix = postfix.listen(port, "").services(SERVICES);
    match certificate {
        Some(Certificate { chain, key }) => postfix
            .certificate(chain.display(), key.display())
            .services(TLS_SERVICE),
        None => postfix,
    }
}
