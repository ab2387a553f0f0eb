//! Stores each kind of mail with encryption on and off, and searches files for its text.

use std::fs;
use std::time::Duration;

use cassmail_testbed::Wait;

use crate::machine::{DebianMachine, until_listening};
use crate::setup::CURL;

/// The kinds of `kinds.sh`, in alphabetical order.
const KINDS: &str = "bounced imported large queued restored shared small";

/// The random beginnings of the markers in a store.
pub(crate) struct Markers<'m> {
    machine: &'m DebianMachine,
    encrypted: String,
    clear: String,
}

impl<'m> Markers<'m> {
    /// Stores the encrypted mail first, so that files with all mail in clear have all of it, too.
    pub(crate) fn store(machine: &'m DebianMachine) -> Self {
        prepare_markers(machine);
        machine.typed("cassmail encryption use $(cassmail encryption status | cut -f 1)");
        let encrypted = store_each_kind(machine);

        machine.typed("cassmail encryption use none");
        let clear = store_each_kind(machine);
        Self {
            machine,
            encrypted,
            clear,
        }
    }

    /// Waits until these folders show each kind of mail in clear. Then they show no encrypted one.
    #[track_caller]
    pub(crate) fn assert_hidden_in(&self, folders: &str) {
        let search = |prefix| kinds_in(self.machine, prefix, folders);
        Wait::up_to(Duration::from_mins(2)).until_contains(KINDS, || search(&self.clear));
        assert_eq!(search(&self.encrypted), "", "{folders}");
    }

    /// Decrypts the mailboxes with a reader that follows the documented format.
    pub(crate) fn assert_readable_with_key(&self, store: &str) {
        let mail = self.machine.typed(&format!(
            "/usr/bin/python3 /run/read_mail.py /etc/cassmail/mail-keys {store}"
        ));
        for kind in ["imported", "large", "restored", "shared", "small"] {
            assert!(
                mail.contains(&format!("\n{}-{kind}\r\n", self.encrypted)),
                "{kind}"
            );
        }
        assert!(mail.contains("report-type=delivery-status"));
    }
}

/// The kinds of mail whose markers with this beginning are in these folders.
pub(crate) fn kinds_in(machine: &DebianMachine, prefix: &str, folders: &str) -> String {
    let search = format!("/usr/bin/python3 /run/find_markers.py {prefix} {folders}");
    machine.typed(&search).trim().to_owned()
}

pub(crate) fn new_prefix(machine: &DebianMachine) -> String {
    machine.typed("openssl rand -hex 16").trim().to_owned()
}

/// Installs the scripts and a key, adds Bob, and turns the trash on.
pub(crate) fn prepare_markers(machine: &DebianMachine) {
    for (file, text) in [
        ("/run/find_markers.py", include_str!("find_markers.py")),
        ("/run/read_mail.py", include_str!("read_mail.py")),
    ] {
        fs::write(machine.file(file), text).unwrap();
    }

    machine.typed(&format!(
        r#"cd /etc/cassmail
        openssl rand -hex 32 | install -m 640 -g cassmail /dev/stdin mail-keys
        grep -qxF '[store]' cassmail.toml || echo '[store]' >> cassmail.toml
        sed -i '/^\[store\]/a mail_key_file = "/etc/cassmail/mail-keys"' cassmail.toml
        printf '%s\n' '[store.embedded]' 'codec = "zstd"' \
            '[outbound.smarthost]' 'host = "127.0.0.1:2525"' 'tls = "off"' >> cassmail.toml
        systemctl restart cassmail
        {}
        echo 'three blue trams' | cassmail account add bob@clinic.example --password-stdin
        cassmail trash set --days 30"#,
        until_listening(465)
    ));
}

/// Returns the beginning of the markers.
fn store_each_kind(machine: &DebianMachine) -> String {
    let prefix = new_prefix(machine);
    let count = || {
        machine
            .typed("cassmail mailbox list ann@clinic.example")
            .lines()
            .count()
    };
    let before = count();

    let kinds = include_str!("kinds.sh");
    machine.typed(&format!(
        "prefix={prefix}\nas_ann() {{ {CURL} \"$@\"; }}\n{kinds}"
    ));
    Wait::up_to(Duration::from_mins(2)).until("the DSN arrives", || count() == before + 5);
    prefix
}
