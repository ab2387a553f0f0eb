//! The certificate authority for tests of Let's Encrypt, pebble, on the loopback.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use crate::{Process, free_port, run, supervised, write_certificate};

const TIMEOUT: Duration = Duration::from_mins(2);

/// A running authority, which ends when this value is dropped.
#[derive(Debug)]
pub struct Pebble {
    _process: Process,
    folder: TempDir,
    port: u16,
}

impl Pebble {
    /// Starts it. It asks the name server at one port of the loopback, and fetches the answers to
    /// its challenges from the other.
    pub fn start(name_server: u16, challenge_port: u16) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let file = |name| folder.path().join(name);
        let (chain, key) = (file("own.pem"), file("own.key"));
        write_certificate(&["localhost"], &chain, &key);
        let (port, management) = (free_port(), free_port());
        let configuration = format!(
            r#"{{ "pebble": {{
                "listenAddress": "127.0.0.1:{port}",
                "managementListenAddress": "127.0.0.1:{management}",
                "certificate": "{}", "privateKey": "{}",
                "httpPort": {challenge_port}, "tlsPort": 1, "ocspResponderURL": ""
            }} }}"#,
            chain.display(),
            key.display()
        );
        fs::write(file("pebble.json"), configuration).expect("free disk space");

        let mut command = supervised("pebble");
        command.arg("-config").arg(file("pebble.json"));
        command
            .env("PEBBLE_VA_NOSLEEP", "1")
            .env("PEBBLE_AUTHZREUSE", "0");
        // By default it refuses nonces by chance, and now and then three in a row.
        command.env("PEBBLE_WFE_NONCEREJECT", "0");
        command.args(["-dnsserver", &format!("127.0.0.1:{name_server}")]);
        let process = Process::start(&mut command, &file("log")).expect("pebble starts");
        for port in [port, management] {
            process.wait_for_port(port).expect("pebble listens");
        }
        let mut fetch = Command::new("curl");
        fetch
            .args(["--silent", "--fail", "--noproxy", "*", "--cacert"])
            .arg(&chain);
        fetch.arg(format!("https://localhost:{management}/roots/0"));
        let root = run(&mut fetch, b"", TIMEOUT).assert_success().stdout;
        let own = fs::read(&chain).expect("it was written");
        fs::write(file("trusted.pem"), [own, root.clone()].concat()).expect("free disk space");
        fs::write(file("root.pem"), root).expect("free disk space");
        Self {
            _process: process,
            folder,
            port,
        }
    }

    /// The end of the table `[tls]`, and the table `[tls.acme]`, for a server that orders here.
    pub fn configuration(&self) -> String {
        format!(
            "ca_certificates = \"{}\"\n[tls.acme]\naccept_terms = true\n\
             directory = \"https://localhost:{}/dir\"\n",
            self.file("trusted.pem").display(),
            self.port
        )
    }

    /// The certificate that OpenSSL gets at a port of the loopback; none unless it is from this
    /// authority and has this name. `options` are more of `s_client`.
    pub fn trusted_at(&self, port: u16, name: &str, options: &[&str]) -> Option<String> {
        let mut command = Command::new("openssl");
        command.args(["s_client", "-connect", &format!("127.0.0.1:{port}")]);
        command.args(["-verify_return_error", "-verify_hostname", name]);
        command.args(["-no-CApath", "-no-CAstore", "-CAfile"]);
        command.arg(self.file("root.pem")).args(options);
        let printed = String::from_utf8(run(&mut command, b"", TIMEOUT).stdout).ok()?;
        let (_, certificate) = printed.split_once("-----BEGIN CERTIFICATE-----")?;
        let (certificate, rest) = certificate.split_once("-----END CERTIFICATE-----")?;
        rest.contains("Verification: OK")
            .then(|| certificate.to_owned())
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }
}
