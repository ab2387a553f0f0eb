//! Starts the directory servers of clinic.example, and cassmail with settings for them.

use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use cassmail_testbed::{
    Authority, Configuration, EnclosedProgram, Enclosure, Record, Samba, Server, Slapd, free_port,
    serve_names, set_mode,
};
use rcgen::{ExtendedKeyUsagePurpose, SanType};
use tempfile::TempDir;

use crate::skip::installed;

pub(super) const HOST: &str = "dc1.clinic.example";
pub(super) const ANN: &str = "ann@clinic.example";
pub(super) const BOB: &str = "bob@clinic.example";
pub(super) const CAROL: &str = "carol@clinic.example";

/// The password of the users. A directory compares its bytes, so it must arrive unchanged.
pub(super) const PASSWORD: &str = "Three gr\u{fc}ne trams \u{b2} 1";
pub(super) const SERVICE_PASSWORD: &str = "Only-for-searches-1";

/// The lines of `[[login.ldap]]` for searches as an ordinary user.
pub(super) const SERVICE_LOGIN: &str =
    "bind_dn = 'cn=cassmail,cn=Users,dc=clinic,dc=example'\npassword_file = \"ldap-password\"\n";

/// The login throttle counts wrong passwords, as on a real server.
pub(super) const CONFIGURATION: Configuration = Configuration {
    exempt: false,
    ..Configuration::DEFAULT
};

/// The ports of a slapd on the loopback.
#[derive(Clone, Copy)]
pub(super) struct SlapdPorts {
    pub(super) ldap: u16,
    pub(super) ldaps: u16,
}

impl SlapdPorts {
    pub(super) fn free() -> Self {
        Self {
            ldap: free_port(),
            ldaps: free_port(),
        }
    }
}

/// The files of a test: a CA, its certificate for [`HOST`], and the service's password.
pub(super) struct Site {
    layers: PathBuf,
    folder: TempDir,
}

impl Site {
    pub(super) fn with(package: &str) -> Option<Self> {
        let site = Self {
            layers: installed(package)?,
            folder: tempfile::tempdir().unwrap(),
        };

        let authority = Authority::root("Clinic CA");
        let certificate = authority.issue_with(HOST, |parameters| {
            parameters.subject_alt_names = vec![SanType::DnsName(HOST.try_into().unwrap())];
            parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        });

        certificate.write(site.folder.path(), "dc1");
        site.write("ca.pem", &authority.pem());
        site.write("ldap-password", SERVICE_PASSWORD);
        Some(site)
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
        set_mode(self.path(name), 0o600);
    }

    /// Starts Samba with the service's user, Ann, Bob and Carol.
    pub(super) fn samba(&self) -> Samba {
        let samba = Samba::start(
            &self.enclosure(),
            &self.path("dc1.pem"),
            &self.path("dc1.key"),
        );

        samba.user(&["create", "cassmail", SERVICE_PASSWORD]);
        for (name, address) in [("ann", ANN), ("bob", BOB), ("carol", CAROL)] {
            samba.user(&["create", name, PASSWORD, "--mail-address", address]);
        }
        samba
    }

    /// Adds the service's user, Ann and Bob to a slapd, and starts it.
    pub(super) fn slapd(&self, slapd: Slapd, ports: SlapdPorts) -> EnclosedProgram {
        slapd
            .certificate(&self.path("dc1.pem"), &self.path("dc1.key"))
            .user("cassmail", "cassmail@other.example", SERVICE_PASSWORD)
            .user("ann", ANN, PASSWORD)
            .user("bob", BOB, PASSWORD)
            .start(&self.enclosure(), ports.ldap, ports.ldaps)
    }

    /// Completes a `[[login.ldap]]` with the CA, and with a name server that resolves [`HOST`].
    pub(super) fn settings(&self, address: Ipv4Addr, table: &str) -> String {
        format!(
            "ca_certificates = '{}'\n[dns]\nname_servers = ['127.0.0.1:{}']\n{}",
            self.path("ca.pem").display(),
            serve_names(vec![(HOST, Record::Address(address))]),
            table.replace(
                "ldap-password",
                self.path("ldap-password").to_str().unwrap()
            )
        )
    }

    /// Starts cassmail with the domain, but without accounts.
    pub(super) fn cassmail(&self, address: Ipv4Addr, table: &str) -> Server {
        let server = Server::configured_with(&CONFIGURATION, &self.settings(address, table));
        server.administer(&["domain", "add", "clinic.example"], "");
        server
    }

    fn enclosure(&self) -> Enclosure {
        let folder = tempfile::tempdir_in(&self.folder).unwrap();
        Enclosure::new(self.layers.clone(), folder.keep())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}

/// A `[[login.ldap]]` with these servers and additional lines.
pub(super) fn table(urls: &[String], extra_lines: &str) -> String {
    format!(
        "[[login.ldap]]\ndomains = ['clinic.example']\nbase = 'dc=clinic,dc=example'\n\
         urls = {urls:?}\n{extra_lines}"
    )
}

/// Runs a command; returns whether it succeeded, and all that a terminal would show.
pub(super) fn typed(server: &Server, line: &str) -> (bool, String) {
    let result = server.command(&line.split(' ').collect::<Vec<_>>(), "");
    (result.status.success(), result.text() + &result.stderr)
}

#[track_caller]
pub(super) fn assert_prints(server: &Server, line: &str, words: &str) {
    let (is_success, printed) = typed(server, line);
    assert!(is_success && printed.contains(words), "{line}: {printed}");
}

#[track_caller]
pub(super) fn import(server: &Server) -> String {
    server.answer(&["ldap", "import", "clinic.example"], "")
}
