//! A Cassandra cluster with logins and TLS.
//!
//! Runs where `CASSMAIL_CASSANDRA` names the contact points of one that was started with
//! `cargo lab cassandra start 1x1 --tls`, and `CASSMAIL_CASSANDRA_CERTIFICATES` the folder
//! of its certificates.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use cassmail_testbed::set_mode;
use tempfile::TempDir;

use crate::run::{CommandResult, run};

/// The exit code if the store cannot be reached.
const UNAVAILABLE: i32 = 69;

/// The contact points of the cluster, and its certificates.
struct SecuredCluster {
    points: Vec<String>,
    certificates: PathBuf,
}

/// The settings of a configuration for login and TLS.
struct ClientAccess<'a> {
    password: &'a str,
    authority: &'a Path,
    shows_certificate: bool,
}

#[expect(clippy::disallowed_methods, reason = "tests have no configuration")]
fn cluster() -> SecuredCluster {
    let folder = std::env::var("CASSMAIL_CASSANDRA_CERTIFICATES");
    let folder = folder.expect("CASSMAIL_CASSANDRA_CERTIFICATES must name a folder");
    SecuredCluster {
        points: crate::contact_points(),
        certificates: folder.into(),
    }
}

impl SecuredCluster {
    fn authority(&self) -> PathBuf {
        self.certificates.join("authority.pem")
    }

    /// Runs a command with these settings for the cluster.
    fn run(&self, access: &ClientAccess<'_>, words: &[&str]) -> CommandResult {
        let folder = self.configuration(access);
        let file = folder.path().join("cassmail.toml");
        let file = file.to_str().unwrap();
        run(&[words, &["--config", file]].concat())
    }

    fn configuration(&self, access: &ClientAccess<'_>) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        let password = folder.path().join("password");
        fs::write(&password, access.password).unwrap();
        set_mode(&password, 0o600);
        let mut text = format!(
            "[store]\nkind = \"cassandra\"\n[store.cassandra]\ncontact_points = {:?}\n\
             local_datacenter = \"dc1\"\nkeyspace = \"secured_{}\"\nreplication = {{ dc1 = 1 }}\n\
             user = \"cassmail\"\npassword_file = \"{}\"\nca_certificate = \"{}\"\n",
            self.points,
            std::process::id(),
            password.display(),
            access.authority.display(),
        );
        if access.shows_certificate {
            let [certificate, key] = ["client.pem", "client.key"].map(|name| self.path(name));
            let _ = writeln!(text, "certificate = \"{}\"", certificate.display());
            let _ = writeln!(text, "key = \"{}\"", key.display());
        }
        fs::write(folder.path().join("cassmail.toml"), text).unwrap();
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.certificates.join(name)
    }
}

#[test]
fn a_secured_cluster_accepts_only_valid_credentials() {
    let cluster = cluster();
    let authority = cluster.authority();
    let right = ClientAccess {
        password: "cassmail",
        authority: &authority,
        shows_certificate: true,
    };
    cluster.run(&right, &["store", "init"]).done();
    let checked = cluster.run(&right, &["store", "check", "--connect"]);
    assert!(!checked.done().is_empty(), "{checked:?}");

    let wrong_password = ClientAccess {
        password: "guessed",
        ..right
    };
    let anonymous = ClientAccess {
        shows_certificate: false,
        ..right
    };
    // This certificate is self-signed, and did not sign that of the cluster.
    let stranger = ClientAccess {
        authority: &cluster.path("client.pem"),
        ..right
    };
    for (wrong, said) in [
        (wrong_password, "incorrect"),
        (anonymous, "certificate"),
        (stranger, "certificate"),
    ] {
        let refused = cluster.run(&wrong, &["store", "init"]);
        let error = refused.error(UNAVAILABLE);
        assert!(error.to_lowercase().contains(said), "{error}");
    }
}
