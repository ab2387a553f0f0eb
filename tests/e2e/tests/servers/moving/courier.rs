//! Courier as Debian installs it, with the mailbox of bob.

use std::path::{Path, PathBuf};

use cassmail_testbed::{EnclosedProgram, Enclosure, free_port};

use crate::compared::dovecot::write_maildir;

/// A running Courier with a port for POP3.
pub(super) struct Courier {
    pub(super) port: u16,
    /// The files of the mailbox.
    pub(super) maildir: PathBuf,
    _home: EnclosedProgram,
}

/// `$1` is the port. Accounts are in a file, and belong to the user `mail` of the system.
const START: &str = r#"
sed -i 's/^authmodulelist=.*/authmodulelist=authuserdb/' /etc/courier/authdaemonrc
sed -i "s/^ADDRESS=.*/ADDRESS=127.0.0.1/; s/^PORT=.*/PORT=$1/" /etc/courier/pop3d
umask 077
hash=$(echo secret | userdbpw -md5)
printf 'bob\tuid=8|gid=8|home=/run/bob|systempw=%s\n' "$hash" > /etc/courier/userdb
makeuserdb
umask 022
install --directory --owner=courier --group=courier /run/courier /run/courier/authdaemon
authdaemond start
pop3d start
exec sleep infinity
"#;

impl Courier {
    /// Starts it with these messages, whose lines end in LF.
    pub(super) fn start(layers: PathBuf, folder: &Path, messages: &[Vec<u8>]) -> Self {
        let enclosure = Enclosure::new(layers, folder.to_owned());
        let home = enclosure.file("/run/bob");
        write_maildir(&home, messages);
        let port = free_port();
        let words = ["sh", "-euc", START, "start", &port.to_string()];
        Self {
            port,
            maildir: home.join("Maildir"),
            _home: enclosure.serve(&words, port),
        }
    }
}
