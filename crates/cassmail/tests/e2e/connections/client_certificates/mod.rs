//! Client certificates on listeners and toward smarthosts.

mod listeners;
mod smarthosts;

use std::net::Ipv4Addr;

use cassmail_testbed::{Configuration, Port, Server, free_port, monitoring_page};
use tempfile::TempDir;

const BOB: &str = "bob@here.example";

/// A server with an additional listener, `devices`, that requires client certificates.
struct Clinic {
    server: Server,
    port: u16,
    files: TempDir,
}

impl Clinic {
    /// Starts the server. `lines` are additional settings of the listener; `authorities` and
    /// `lists` are the contents of its CA file and its CRL file.
    fn start(configuration: &Configuration, lines: &str, authorities: &str, lists: &str) -> Self {
        let port = free_port();
        let files = tempfile::tempdir().unwrap();
        std::fs::write(files.path().join("ca.pem"), authorities).unwrap();
        std::fs::write(files.path().join("ca.crl"), lists).unwrap();

        let folder = files.path().display();
        let listener = format!(
            "[[listener]]\nname = 'devices'\naddresses = ['127.0.0.1:{port}']\n\
             client_ca = '{folder}/ca.pem'\nclient_crl = '{folder}/ca.crl'\n{lines}\n"
        );
        let server = Server::configured_with(configuration, &listener);
        server.add_domain_with(BOB);

        Self {
            server,
            port,
            files,
        }
    }

    fn write(&self, file: &str, content: impl AsRef<[u8]>) {
        std::fs::write(self.files.path().join(file), content).unwrap();
    }
}

/// Runs a command, which has to print these words; returns whether it has succeeded.
#[track_caller]
fn prints(server: &Server, command: &str, words: &str) -> bool {
    let result = server.command(&command.split(' ').collect::<Vec<_>>(), "");
    let text = result.text() + &result.stderr;
    assert!(text.contains(words), "{command}: no {words:?} in {text}");
    result.status.success()
}

#[track_caller]
fn has_metric(server: &Server, line: &str) {
    let address = (Ipv4Addr::LOCALHOST, server.port(Port::Admin));
    let (_, page) = monitoring_page(address.into(), "/metrics").unwrap();
    assert!(
        page.contains(&format!("\ncassmail_tls_client_{line}\n")),
        "{line}"
    );
}
