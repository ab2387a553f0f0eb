//! Runs Postfix and Dovecot for comparison, if they can be installed.

use std::os::unix::fs::chown;
use std::path::Path;

use anyhow::{Result, bail};
use cassmail_testbed::Instance;
use xtask::command::{command, output, say};
use xtask::setup::{is_there, run_apt};

use super::certificate::Certificate;
use super::generator::{MeasuredPort, Target};
use super::options::Options;
use super::place::Place;
use super::postfix::OWNER;
use super::{dovecot, postfix};

/// Commands that succeed if a program is installed, and the Debian packages for them.
const PROGRAMS: [(&str, &str); 3] = [
    ("command -v postfix", "postfix"),
    ("command -v dovecot", "dovecot-core"),
    ("command -v /usr/lib/dovecot/pop3", "dovecot-pop3d"),
];

/// What IMAP needs of them.
const IMAP_PROGRAMS: [(&str, &str); 2] = [
    PROGRAMS[1],
    ("command -v /usr/lib/dovecot/imap", "dovecot-imapd"),
];

/// Both servers while they run; dropping this stops them.
#[derive(Debug)]
pub(super) struct Peers {
    postfix: Instance,
    dovecot: Instance,
    /// Their names and versions.
    pub(super) versions: String,
}

impl Peers {
    /// Starts them with these addresses, or prints why the comparisons are left out. With a
    /// certificate, SMTP offers STARTTLS, and POP3 has TLS from the first byte.
    pub(super) fn start(
        options: &Options,
        place: &Place,
        users: &[String],
        certificate: Option<&Certificate>,
    ) -> Result<Option<Self>> {
        if_possible(
            options,
            "comparisons with Postfix and Dovecot",
            &PROGRAMS,
            || {
                let mail = place.folder("mail")?;
                Ok(Self {
                    postfix: postfix::start(place, &mail, users, certificate)?,
                    dovecot: dovecot::start(place, &mail, users.iter().cloned(), certificate)?,
                    versions: format!("{}, {}", postfix_version()?, dovecot_version()?),
                })
            },
        )
    }

    pub(super) fn target(&self) -> Target {
        Target {
            smtp: measured_port(&self.postfix),
            pop3: measured_port(&self.dovecot),
        }
    }
}

/// One of the servers, while it runs.
#[derive(Debug)]
pub(super) struct Peer {
    instance: Instance,
    /// The name and version of the server.
    pub(super) version: String,
}

impl Peer {
    /// Starts Postfix as a relay, or prints why it is left out. It sends all mail to `next`.
    pub(super) fn relay(
        options: &Options,
        place: &Place,
        next: u16,
        certificate: &Certificate,
    ) -> Result<Option<Self>> {
        if_possible(options, "Postfix", &PROGRAMS[..1], || {
            Ok(Self {
                instance: postfix::start_relay(place, next, certificate)?,
                version: postfix_version()?,
            })
        })
    }

    /// Starts Dovecot as the server from which these Maildirs move, or prints why it is left out.
    pub(super) fn old_server(
        options: &Options,
        place: &Place,
        mail: &Path,
        users: impl Iterator<Item = String>,
    ) -> Result<Option<Self>> {
        if_possible(options, "Dovecot", &PROGRAMS[1..], || {
            Ok(Self {
                instance: dovecot::start(place, mail, users, None)?,
                version: dovecot_version()?,
            })
        })
    }

    /// Starts Dovecot for IMAP on the mail in this folder, or prints why it is left out.
    pub(super) fn imap_server(
        options: &Options,
        place: &Place,
        mail: &Path,
        user: &str,
        certificate: &Certificate,
    ) -> Result<Option<Self>> {
        if_possible(options, "Dovecot", &IMAP_PROGRAMS, || {
            chown(mail, Some(OWNER), Some(OWNER))?;
            let users = [user.to_owned()].into_iter();
            Ok(Self {
                instance: dovecot::start_imap(place.path(), mail, users, certificate)?,
                version: dovecot_version()?,
            })
        })
    }

    pub(super) fn measured_port(&self) -> MeasuredPort {
        measured_port(&self.instance)
    }
}

fn measured_port(instance: &Instance) -> MeasuredPort {
    MeasuredPort {
        port: instance.port,
        process: instance.process.id(),
    }
}

/// Installs the programs and starts them, or prints why `what` is left out. A table for the
/// documents must have the comparison, so `--write` fails instead.
fn if_possible<T>(
    options: &Options,
    what: &str,
    programs: &[(&str, &'static str)],
    start: impl FnOnce() -> Result<T>,
) -> Result<Option<T>> {
    if !options.peers {
        return Ok(None);
    }

    match install(programs).and_then(|()| start()) {
        Ok(started) => Ok(Some(started)),
        Err(error) if options.write => Err(error.context(format!("--write needs {what}"))),
        Err(error) => {
            say(&format!("left out: {what} ({error:#})"));
            Ok(None)
        }
    }
}

fn install(programs: &[(&str, &'static str)]) -> Result<()> {
    if !rustix::process::geteuid().is_root() {
        bail!("mail servers have to be started by root");
    }
    let missing = programs.iter().filter(|(probe, _)| !is_there(probe));
    let packages: Vec<&str> = missing.map(|(_, package)| *package).collect();
    if packages.is_empty() {
        return Ok(());
    }
    run_apt(&packages)
}

fn dovecot_version() -> Result<String> {
    let version = output(command("dovecot", &["--version"]))?;
    let version = version.split(' ').next().unwrap_or_default();
    Ok(format!("Dovecot {}", version.trim()))
}

fn postfix_version() -> Result<String> {
    let version = output(command("postconf", &["-d", "-h", "mail_version"]))?;
    Ok(format!("Postfix {}", version.trim()))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: Options,
    }

    fn start_broken_peer(line: &[&str]) -> Result<Option<()>> {
        let options = Line::try_parse_from(line)?.options;
        if_possible(&options, "a peer", &[], || bail!("it does not start"))
    }

    #[test]
    fn no_table_is_written_without_its_peer() {
        assert!(start_broken_peer(&["bench"]).unwrap().is_none());
        assert!(start_broken_peer(&["bench", "--write"]).is_err());
        assert!(start_broken_peer(&["bench", "--write", "--no-peers"]).is_err());
    }
}
