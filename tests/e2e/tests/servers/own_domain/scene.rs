//! cassmail for here.example with a public port and a certificate of an authority, and knot with
//! the records that cassmail proposes.

use std::fs;
use std::path::PathBuf;

use cassmail_testbed::{Configuration, Maildrop, Port, Server, set_mode};
use tempfile::TempDir;

use crate::dane::certificates::Certificates;
use crate::inbound::scene::WAIT;
use crate::knot::Knot;
use crate::namespace::in_own_network;
use crate::skip::installed;

pub(super) const BOB: &str = "bob@here.example";

pub(super) const NAME_SERVER: &str = "198.18.0.53";

/// The one record that cassmail cannot propose.
const ADDRESS: &str = "mx.here.example. A 198.18.0.25\n";

const NAMES: [&str; 3] = [
    "mx.here.example",
    "autoconfig.here.example",
    "mta-sts.here.example",
];

/// The ports are not the standard ones, so that a mail program cannot guess them.
const PUBLIC_PORTS: &str = r#"
[[listener]]
name = "public-mx"
role = "mx"
addresses = ["198.18.0.25:25"]
[[listener]]
name = "public-pop3s"
role = "pop3s"
addresses = ["198.18.0.25:1995"]
[[listener]]
name = "public-submissions"
role = "submissions"
addresses = ["198.18.0.25:1465"]
[web]
listen = ["198.18.0.25:443"]
listen_in_clear = ["198.18.0.25:80"]
"#;

pub(super) struct Scene {
    pub(super) server: Server,
    knot: Knot,
    folder: TempDir,
}

/// Runs the current test in a network of its own, if knot is installed.
pub(super) fn in_scene(test: impl FnOnce(&mut Scene)) {
    if let Some(layers) = installed("knot") {
        in_own_network(|| test(&mut Scene::start(layers)));
    }
}

/// The table of a configuration that names knot.
pub(super) fn dns_table() -> String {
    format!("[dns]\nname_servers = [\"{NAME_SERVER}:53\"]\n")
}

impl Scene {
    fn start(layers: PathBuf) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let knot = Knot::start(layers, folder.path(), ADDRESS);
        let write = |name, text| {
            let file = folder.path().join(name);
            fs::write(&file, text).expect("a temporary folder");
            set_mode(&file, 0o600);
            file.display().to_string()
        };
        let certificates = Certificates::new(&NAMES);
        let authority = write("authority.pem", certificates.authority_pem);
        let chain = write("chain.pem", certificates.chain);
        let key = write("key.pem", certificates.private_key);
        let tls = format!(
            "[tls]\ncertificate = \"{chain}\"\nkey = \"{key}\"\n\
             ca_certificates = \"{authority}\"\n"
        );
        let configuration = Configuration {
            hostname: NAMES[0],
            certificate: false,
            ..Configuration::DEFAULT
        };
        let server = Server::configured_with(&configuration, &(tls + PUBLIC_PORTS + &dns_table()));
        server.add_domain_with(BOB);
        let mut scene = Self {
            server,
            knot,
            folder,
        };
        scene.publish(&scene.proposed_zone());
        scene
    }

    /// A file or folder of this test.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The file with the certificate of the authority.
    pub(super) fn authority(&self) -> PathBuf {
        self.path("authority.pem")
    }

    pub(super) fn proposed_zone(&self) -> String {
        self.server
            .answer(&["domain", "records", "here.example", "--zone"], "")
    }

    /// Replaces the records of here.example.
    pub(super) fn publish(&mut self, records: &str) {
        self.knot.publish(&format!("{ADDRESS}{records}"));
    }

    /// The output of `domain records`.
    pub(super) fn records(&self) -> String {
        self.server
            .answer(&["domain", "records", "here.example"], "")
    }

    /// Waits until Bob has a message.
    pub(super) fn first_message(&self) -> String {
        let message = WAIT.until_some("message for Bob", || {
            let mut maildrop = Maildrop::open(self.server.port(Port::Pop3), BOB).expect("a login");
            let messages = maildrop.retrieve_all().expect("messages");
            maildrop.quit().expect("the session ends");
            messages.into_iter().next()
        });
        String::from_utf8_lossy(&message).into_owned()
    }
}
