//! Cyrus as Debian installs it, with the mailbox of bob and a user who may open all mailboxes.

use std::path::{Path, PathBuf};

use cassmail_testbed::{Conversation, EnclosedProgram, Enclosure, free_port, stuffed, written};

use crate::compared::dovecot::MASTER;

/// A running Cyrus with a port for POP3.
pub(super) struct Cyrus {
    pub(super) port: u16,
    _home: EnclosedProgram,
}

const SETTINGS: &str = "\
configdirectory: /var/lib/cyrus
proc_path: /run/cyrus/proc
mboxname_lockpath: /run/cyrus/lock
defaultpartition: default
partition-default: /var/spool/cyrus/mail
servername: here.example
defaultdomain: here.example
sasl_pwcheck_method: auxprop
sasl_mech_list: PLAIN
allowplaintext: yes
autocreate_quota: 0
autocreate_post: yes
munge8bit: no
";

/// `$1` is the master user, `$2` their password.
const START: &str = r#"
printf %s "$2" | saslpasswd2 -p -c -u here.example "$1"
printf %s secret | saslpasswd2 -p -c -u here.example bob
install --directory --owner=cyrus --group=mail /run/cyrus /run/cyrus/proc /run/cyrus/lock
exec cyrmaster
"#;

impl Cyrus {
    pub(super) fn start(layers: PathBuf, folder: &Path) -> Self {
        let enclosure = Enclosure::new(layers, folder.to_owned());
        let [master, password] = MASTER;
        let settings = format!("{SETTINGS}proxyservers: {master}\n");
        enclosure.write("/etc/imapd.conf", &settings);
        let [port, lmtp] = [(); 2].map(|()| free_port());
        let services = format!(
            "START {{\n recover cmd=\"/usr/sbin/cyrus ctl_cyrusdb -r\"\n}}\nSERVICES {{\n \
             pop3 cmd=\"pop3d\" listen=\"127.0.0.1:{port}\"\n \
             lmtp cmd=\"lmtpd -a\" listen=\"127.0.0.1:{lmtp}\"\n}}\nEVENTS {{\n}}\n"
        );
        enclosure.write("/etc/cyrus.conf", &services);
        let words = ["sh", "-euc", START, "start", master, password];
        let home = enclosure.serve(&words, port);
        fill(lmtp);
        Self { port, _home: home }
    }
}

/// Delivers the messages of these tests. Cyrus refuses some with an unusual header.
fn fill(lmtp: u16) {
    let mut conversation = Conversation::open_lmtp(lmtp).expect("a greeting");
    let replies = written().into_iter().map(|message| {
        let reply =
            conversation.hand_over("<alice@here.example>", "<bob>", &stuffed(&message.octets));
        reply.expect("answers")
    });
    let accepted = replies.filter(|reply| reply.starts_with("250")).count();
    assert!(accepted > 100, "{accepted}");
}
