//! cassmail as the MX of here.example, the DNS, and a bank that signs its mail.

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, Enclosure, Maildrop, Port, Server, Wait, run, stuffed,
};
use tempfile::TempDir;

use super::names::{Names, text_record};
use crate::namespace::in_own_network;
use crate::skip::installed;

/// The time limit of each command, and for what a test waits for.
pub(super) const COMMAND_TIMEOUT: Duration = Duration::from_mins(3);
pub(crate) const WAIT: Wait = Wait::up_to(COMMAND_TIMEOUT);

pub(super) const BOB: &str = "bob@here.example";
pub(super) const ANN: &str = "ann@bank.example";

/// The hosts of [`ZONE`], and one without a name.
pub(super) const BANK: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 10);
pub(super) const LIST: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 20);
pub(super) const BACKUP: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 26);
pub(super) const SCHOOL: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 30);
pub(super) const NAMELESS: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 66);

pub(super) const ENFORCE: &str = "[inbound]\nmode = \"enforce\"\n";

/// Both domains have the strictest policies.
const ZONE: &str = r#"
here.example. MX 10 mx.here.example.
here.example. MX 20 mx.backup.example.
here.example. TXT "v=spf1 ip4:198.18.0.25 -all"
_dmarc.here.example. TXT "v=DMARC1; p=reject"
mx.here.example. A 198.18.0.25
mx.backup.example. A 198.18.0.26
bank.example. MX 10 mx.bank.example.
bank.example. TXT "v=spf1 mx -all"
_dmarc.bank.example. TXT "v=DMARC1; p=reject"
mx.bank.example. A 198.18.0.10
10.0.18.198.in-addr.arpa. PTR mx.bank.example.
list.example. TXT "v=spf1 a:mx.list.example -all"
mx.list.example. A 198.18.0.20
20.0.18.198.in-addr.arpa. PTR mx.list.example.
mx.school.example. A 198.18.0.30
30.0.18.198.in-addr.arpa. PTR mx.school.example.
"#;

const NETWORK: &str = "[[listener]]\nname = \"public\"\nrole = \"mx\"\n\
                       addresses = [\"198.18.0.25:25\"]\n\
                       [dns]\nname_servers = [\"127.0.0.1:53\"]\n";

/// Writes a private key into the file `$1`, and prints its public key.
const CREATE_KEY: &str =
    r#"openssl genrsa -out "$1" 2048; openssl rsa -in "$1" -pubout -outform der | base64 -w 0"#;

pub(super) struct Scene {
    pub(super) server: Server,
    pub(super) names: Names,
    /// The name and the record of the DKIM key of here.example.
    pub(super) own_key: [String; 2],
    folder: TempDir,
}

/// Runs the current test in a network of its own, if these layers are installed. `more` are further
/// tables of the configuration.
pub(super) fn in_scene(layers: &[&str], more: &str, test: impl FnOnce(&mut Scene)) {
    let mut needed = ["knot", "unbound"].iter().chain(layers);
    if needed.all(|name| installed(name).is_some()) {
        in_own_network(|| test(&mut Scene::start(more)));
    }
}

fn layers_of(package: &str) -> PathBuf {
    installed(package).expect("the test has named its layers")
}

impl Scene {
    fn start(more: &str) -> Self {
        let configuration = Configuration {
            outbound: true,
            outbound_settings: "allowed_networks = [\"198.18.0.0/16\"]",
            ..Configuration::DEFAULT
        };
        let mut server = Server::configured_with(&configuration, &format!("{NETWORK}{more}"));
        server.add_domain_with(BOB);
        let own_key = own_key(&server);
        let folder = tempfile::tempdir().expect("a temporary folder");
        let mut create = Command::new("sh");
        create.args(["-euc", CREATE_KEY, "key"]);
        let public = output(create.arg(folder.path().join("key")), b"");
        let public = format!("v=DKIM1; p={}", String::from_utf8_lossy(&public));
        let records = [
            ZONE,
            &text_record("mail._domainkey.bank.example", &public),
            &text_record(&own_key[0], &own_key[1]),
        ];
        let layers = ["knot", "unbound"].map(layers_of);
        let names = Names::start(layers, folder.path(), &records.concat());
        // So that it does not remember the time without a DNS.
        server.start_again_after(Duration::ZERO);
        Self {
            server,
            names,
            own_key,
            folder,
        }
    }

    /// A file or folder of this test.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A machine with a package, which asks the DNS of the scene.
    pub(super) fn machine(&self, package: &str, name: &str) -> Enclosure {
        let enclosure = Enclosure::new(layers_of(package), self.path(name));
        enclosure.write("/etc/resolv.conf", "nameserver 127.0.0.1\n");
        enclosure
    }

    /// A message with the signature that dkimpy makes for the bank.
    pub(super) fn signed(&self, message: &[u8]) -> Vec<u8> {
        let mut sign = Command::new("dkimsign");
        output(
            sign.args(["mail", "bank.example"]).arg(self.path("key")),
            message,
        )
    }

    /// The reply to a message for Bob from this client.
    pub(super) fn send(&self, client: Ipv4Addr, sender: &str, message: &[u8]) -> String {
        let conversation = Conversation::open_from(client, self.server.port(Port::Mx));
        let (from, to) = (format!("<{sender}>"), format!("<{BOB}>"));
        let reply = conversation.and_then(|mut open| open.hand_over(&from, &to, &stuffed(message)));
        reply.expect("a reply to the message")
    }

    /// Waits until Bob has a message, and removes it.
    pub(super) fn take_message(&self) -> String {
        let message = WAIT.until_some("message for Bob", || {
            let mut maildrop = Maildrop::open(self.server.port(Port::Pop3), BOB).expect("a login");
            let mut messages = maildrop.retrieve_all().expect("messages");
            assert!(messages.len() < 2, "{} messages", messages.len());
            maildrop.empty().expect("messages can be deleted");
            messages.pop()
        });
        String::from_utf8_lossy(&message).into_owned()
    }

    /// What Bob gets of a message that has to be accepted.
    #[track_caller]
    pub(super) fn delivered(&self, client: Ipv4Addr, sender: &str, message: &[u8]) -> String {
        assert_has(&self.send(client, sender, message), &["250 2.0.0"]);
        self.take_message()
    }

    pub(super) fn status(&self) -> String {
        let ended = self.server.command(&["inbound", "status"], "");
        ended.text() + &ended.stderr
    }
}

fn own_key(server: &Server) -> [String; 2] {
    let records = server.command(&["domain", "records", "here.example"], "");
    let records = records.text();
    let line = records.lines().find(|line| line.contains("._domainkey."));
    let columns: Vec<_> = line.expect("the domain has a key").split('\t').collect();
    [columns[2], columns[3]].map(str::to_owned)
}

/// The output of a command that has to succeed.
pub(super) fn output(command: &mut Command, input: &[u8]) -> Vec<u8> {
    run(command, input, COMMAND_TIMEOUT).assert_success().stdout
}

/// A short message as a mail program writes it.
pub(super) fn message(author: &str, to: &str, subject: &str, body: &str) -> Vec<u8> {
    let date = output(Command::new("date").arg("--rfc-email"), b"");
    let date = String::from_utf8_lossy(date.trim_ascii());
    let text = format!(
        "From: {author}\nTo: {to}\nSubject: {subject}\nDate: {date}\n\
         Message-ID: <{}@bank.example>\nMIME-Version: 1.0\nContent-Type: text/plain\n\n{body}\n",
        subject.len()
    );
    text.replace('\n', "\r\n").into_bytes()
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}

#[track_caller]
pub(super) fn assert_unmarked(message: &str) {
    assert!(!message.contains("X-Spam-Flag"), "{message}");
}

/// The content of the first file in a folder, if there is one.
pub(super) fn first_file(folder: PathBuf) -> Option<Vec<u8>> {
    let file = fs::read_dir(folder).ok()?.next()?.ok()?;
    fs::read(file.path()).ok()
}
