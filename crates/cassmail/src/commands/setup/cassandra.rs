//! `setup --cassandra`: checks a cluster without any change; then creates the keyspace, or joins
//! the servers that use it.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, anyhow};
use cassmail_admin::is_imap_served;
use cassmail_mail::Domain;
use cassmail_net::ProcessClock;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_server::runtime::runtime;
use cassmail_server::wiring::cluster::{open_failure, print_findings, refuse};
use cassmail_service::administration::administrators::draw_secret;
use cassmail_store::copy::is_marked;
use cassmail_store::directory::DomainEntry;
use cassmail_store::{Accounts as _, Records as _, is_shared_secret};
use cassmail_store_cassandra::{
    Cassandra, CommitLog, Encryption, EncryptionFiles, Finding, Login, OpenError, Options,
    Readiness, Replication, State, check_readiness, init,
};
use serde_json::json;

use super::service_user::ServiceUser;
use crate::cli::SetupArgs;
use crate::commands::password::PasswordSource;

/// The files for the connection, next to the configuration.
const PASSWORD: &str = "cassandra-password";
const AUTHORITY: &str = "cassandra-ca.pem";
const CERTIFICATE: &str = "cassandra-certificate.pem";
const KEY: &str = "cassandra-key.pem";

/// The files that must be the same on all servers.
const STORE_SECRET: &str = "store-secret";
const SALT_SECRET: &str = "salt-secret";

/// With this many contact points, a start depends on no single node.
const MAX_CONTACT_POINTS: usize = 3;

/// A Cassandra cluster that has passed all checks.
pub(super) struct Cluster {
    /// The folder of the configuration.
    folder: PathBuf,
    options: Options,
    readiness: Readiness,
    /// The domains of the servers that this one joins; empty if it is the first.
    pub(super) domains: Vec<Domain>,
    /// Whether those servers serve IMAP.
    pub(super) serves_imap: bool,
}

impl Cluster {
    /// Checks the cluster to which `host` belongs, and prints all its problems.
    pub(super) fn examine(host: &str, args: &SetupArgs, folder: &Path) -> Outcome<Self> {
        let runtime = runtime()?;
        let options = runtime.block_on(log_in(host, args, folder))?;
        let readiness = runtime
            .block_on(check_readiness(&options, Replication(Vec::new())))
            .map_err(open_failure)?;
        let mut cluster = Self {
            folder: folder.to_owned(),
            readiness,
            options,
            domains: Vec::new(),
            serves_imap: false,
        };

        let Readiness {
            findings,
            obstacles,
            ..
        } = cluster.readiness.clone();
        let (mut problems, warnings): (Vec<_>, Vec<_>) = findings
            .into_iter()
            .partition(|finding| finding.state == State::Failed);
        print_findings(&warnings);
        if cluster.readiness.lacks_settings {
            print::remark(
                "/usr/share/cassmail/cassandra/cassandra.yaml has all settings that cassmail \
                 advises; see \"Settings of Cassandra\" in docs/manual/cassandra.md",
            );
        }

        if obstacles.is_empty() {
            match runtime.block_on(cluster.read_keyspace()) {
                Ok(secret_problems) => problems.extend(secret_problems),
                Err(failure) => {
                    print_findings(&problems);
                    return Err(failure);
                }
            }
        }
        problems.extend(obstacles);
        if !problems.is_empty() {
            return Err(refuse(&problems));
        }

        print::remark(format!(
            "Cassandra: data center {} with {}; keyspace {} with the replicas {}",
            cluster.options.data_center,
            print::count(cluster.readiness.local_nodes.len() as u64, "node", "nodes"),
            cluster.options.keyspace,
            cluster.readiness.replication
        ));
        if args.keyspace != "cassmail" {
            print::remark(
                "on the machines of Cassandra, put the name of this keyspace into excluded_tables \
                 of cassandra.yaml, and into /etc/default/cassmail-cassandra",
            );
        }
        Ok(cluster)
    }

    /// Whether other servers use the keyspace already.
    pub(super) fn is_joined(&self) -> bool {
        !self.domains.is_empty()
    }

    /// Reads the domains if other servers use the keyspace. Returns the problems with the secrets
    /// that this server needs to join them.
    async fn read_keyspace(&mut self) -> Outcome<Vec<Finding>> {
        let options = Options {
            commit_log: CommitLog::MayBePeriodic,
            ..self.options.clone()
        };
        let store = match Cassandra::open_to_read(&options).await {
            Err(OpenError::NoSchema { .. }) => return Ok(Vec::new()),
            opened => opened.map_err(open_failure)?,
        };

        let (addresses, domains, is_moving) = tokio::try_join!(
            store.records(None, 1),
            store.list_records::<DomainEntry>(),
            is_marked(&store)
        )
        .map_err(Failure::unavailable)?;
        if is_moving {
            return Err(Failure::failed(anyhow!(
                "mail is being moved into this keyspace; run setup after: cassmail copy --pass last"
            )));
        }
        // Without addresses the keyspace is new, or its setup was interrupted.
        if addresses.is_empty() {
            return Ok(Vec::new());
        }

        self.domains = domains.into_iter().map(|domain| domain.name).collect();
        self.serves_imap = is_imap_served(&store).await.map_err(Failure::unavailable)?;
        self.check_secrets(&store).await
    }

    /// Returns a finding for each secret file that is missing, or differs from the other servers.
    async fn check_secrets(&self, store: &Cassandra) -> Outcome<Vec<Finding>> {
        let mut problems = Vec::new();
        for (name, setting) in [
            (STORE_SECRET, "store.secret_file"),
            (SALT_SECRET, "login.salt_secret_file"),
        ] {
            let file = self.folder.join(name);
            let problem = if file.exists() {
                let is_same = is_shared_secret(store, setting, &secret_in(&file)?)
                    .await
                    .map_err(Failure::unavailable)?;
                if is_same != Some(false) {
                    continue;
                }
                "differs from that of the server that has started last"
            } else {
                "missing"
            };

            problems.push(Finding {
                state: State::Failed,
                about: file.display().to_string(),
                found: format!("{problem}; all servers of a keyspace need the same"),
                remedy: Some(format!(
                    "copy it from another server, where {setting} names it; if that is not set, \
                     copy its configuration instead of running setup"
                )),
            });
        }
        Ok(problems)
    }

    /// Writes the secrets, so that only the service can read them, and creates the tables.
    pub(super) fn prepare(&self, user: ServiceUser) -> Outcome {
        self.write_secrets(user)?;
        if self.is_joined() {
            return Ok(());
        }

        runtime()?
            .block_on(init(&self.options, &self.readiness.replication))
            .map_err(open_failure)?;

        let folder = self.folder.display();
        print::remark(format!(
            "copy these secret files to each further server before its setup, and to your backup: \
             {folder}/{STORE_SECRET} {folder}/{SALT_SECRET}"
        ));
        Ok(())
    }

    /// Restricts the permissions of the files that exist, and creates the missing secrets.
    fn write_secrets(&self, user: ServiceUser) -> Outcome {
        for name in [
            STORE_SECRET,
            SALT_SECRET,
            PASSWORD,
            AUTHORITY,
            CERTIFICATE,
            KEY,
        ] {
            let file = self.folder.join(name);
            if file.exists() {
                user.restrict(&file)?;
                continue;
            }

            let secret = match (name, &self.options.login) {
                (STORE_SECRET | SALT_SECRET, _) => draw_secret().map_err(Failure::software)?,
                (PASSWORD, Some(login)) => login.password.clone(),
                _ => continue,
            };
            user.write(&file, 0o640, secret.as_bytes())?;
        }
        Ok(())
    }

    /// The lines for `[login]`, followed by the tables of the store.
    pub(super) fn configuration(&self, key_file_line: &str) -> String {
        // A JSON string is also a valid TOML string.
        let file = |name| json!(self.folder.join(name));
        let nodes = self.readiness.local_nodes.iter().take(MAX_CONTACT_POINTS);
        // A host name is kept, since it stays valid when the IP addresses change.
        let names = self
            .options
            .contact_points
            .iter()
            .filter(|host| host.starts_with(char::is_alphabetic));

        let mut text = format!(
            "# This file and the next one must be the same on all servers.\n\
             salt_secret_file = {}\n\
             \n\
             [store]\n\
             secret_file = {}\n\
             {key_file_line}\
             kind = \"cassandra\"\n\
             \n\
             [store.cassandra]\n\
             contact_points = {}\n\
             local_datacenter = {}\n\
             keyspace = {}\n",
            file(SALT_SECRET),
            file(STORE_SECRET),
            json!(names.chain(nodes).collect::<Vec<_>>()),
            json!(self.options.data_center),
            json!(self.options.keyspace),
        );

        if let Some(login) = &self.options.login {
            let _ = writeln!(
                text,
                "user = {}\npassword_file = {}",
                json!(login.user),
                file(PASSWORD)
            );
        }
        for (setting, name) in [
            ("ca_certificate", AUTHORITY),
            ("certificate", CERTIFICATE),
            ("key", KEY),
        ] {
            if self.folder.join(name).exists() {
                let _ = writeln!(text, "{setting} = {}", file(name));
            }
        }
        text
    }
}

/// Connects to the cluster, and returns the options that worked. Asks for the password if Cassandra
/// requires a login and there is no password file.
async fn log_in(host: &str, args: &SetupArgs, folder: &Path) -> Outcome<Options> {
    let clock = Arc::new(ProcessClock::system());
    let mut options = Options::new(vec![host.to_owned()], "", &*args.keyspace, clock);

    let authorities = folder.join(AUTHORITY);
    let certificate = folder.join(CERTIFICATE);
    let key = folder.join(KEY);
    let own = (certificate.exists() || key.exists()).then_some((certificate, key));
    if authorities.exists() || own.is_some() {
        let encryption = Encryption::from_files(&EncryptionFiles { authorities, own })
            .map_err(Failure::configuration)?;
        options.encryption = Some(encryption);
    }

    let explain_failure = |error| {
        let folder = folder.display();
        print::remark(format!(
            "setup logs in as {}, with these files of {folder} if they exist: {PASSWORD}, \
             {AUTHORITY}, {CERTIFICATE}, {KEY}",
            args.cassandra_user
        ));
        open_failure(error)
    };

    // Try without a login first.
    match options.clone().located().await {
        Err(error) if error.needs_login() => {}
        result => return result.map_err(explain_failure),
    }

    let user = args.cassandra_user.clone();
    let password = password_of(&user, &folder.join(PASSWORD))?;
    options.login = Some(Login { user, password });
    options.located().await.map_err(explain_failure)
}

fn password_of(user: &str, file: &Path) -> Outcome<String> {
    if file.exists() {
        return secret_in(file);
    }

    if PasswordSource::Terminal.check().is_err() {
        return Err(Failure::configuration(anyhow!(
            "Cassandra requires a login; write the password of the role {user} into {}",
            file.display()
        )));
    }
    let password = PasswordSource::Terminal.ask(&format!("password of the role {user}: "))?;
    Ok(password.expose().to_owned())
}

/// Reads a secret as the server will, but does not check the permissions of the file.
fn secret_in(file: &Path) -> Outcome<String> {
    let text = fs::read_to_string(file)
        .with_context(|| format!("failed to read {}", file.display()))
        .map_err(Failure::configuration)?;

    let line = text.strip_suffix('\n').unwrap_or(&text);
    Ok(line.strip_suffix('\r').unwrap_or(line).to_owned())
}
