//! Opens the store on Cassandra with the options of the configuration.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use cassmail_config::{Settings, StoreKind};
use cassmail_mail::IdMinter;
use cassmail_net::ProcessClock;
use cassmail_store::encryption::Keyring;
use cassmail_store::{Store, note_shared_secret};
use cassmail_store_cassandra::{
    Cassandra, CommitLog, Encryption, EncryptionFiles, Finding, Login, OpenError, Options,
    PasswordSource, Readiness, Replication, State, check_readiness, init, init_for_restore,
};

use crate::exit::{Failure, Outcome};
use crate::{print, settings};

/// Turns the settings of `[store.cassandra]` into the options of the store; `ids` creates the
/// message IDs of this process. Asks the cluster for the data center, if that is not set.
pub async fn options(settings: &Settings, ids: Option<&Arc<IdMinter>>) -> Outcome<Options> {
    let options = configured_options(settings, ids)?;
    options.located().await.map_err(open_failure)
}

/// Like [`options`], but does not contact the cluster. Reads the password and the certificates.
pub fn configured_options(settings: &Settings, ids: Option<&Arc<IdMinter>>) -> Outcome<Options> {
    let cassandra = &settings.cassandra;
    Ok(Options {
        login: login(settings)?,
        password_source: cassandra.password_file.clone().map(password_source),
        encryption: encryption(settings)?,
        commit_log: if cassandra.allow_periodic_commit_log {
            CommitLog::MayBePeriodic
        } else {
            CommitLog::MustBeSynced
        },
        in_flight: cassandra.requests_in_flight as usize,
        minted_by: ids.cloned(),
        ..Options::new(
            cassandra.contact_points.clone(),
            &*cassandra.local_datacenter,
            &*cassandra.keyspace,
            Arc::new(ProcessClock::system()),
        )
    })
}

fn login(settings: &Settings) -> Outcome<Option<Login>> {
    let cassandra = &settings.cassandra;
    let (Some(user), Some(file)) = (&cassandra.user, &cassandra.password_file) else {
        return Ok(None);
    };

    let password = cassmail_config::read_secret(file)
        .map_err(|error| Failure::configuration(error).about("store.cassandra.password_file:"))?;
    Ok(Some(Login {
        user: user.clone(),
        password: password.expose().to_owned(),
    }))
}

fn password_source(file: PathBuf) -> PasswordSource {
    Arc::new(move || match cassmail_config::read_secret(&file) {
        Ok(password) => Ok(password.expose().to_owned()),
        Err(error) => Err(error.to_string()),
    })
}

fn encryption(settings: &Settings) -> Outcome<Option<Encryption>> {
    let cassandra = &settings.cassandra;
    let Some(authorities) = &cassandra.ca_certificate else {
        return Ok(None);
    };

    let own = cassandra.certificate.clone().zip(cassandra.key.clone());
    if let Some((_, key)) = &own {
        cassmail_config::check_secret_file(key)
            .map_err(|error| Failure::configuration(error).about("store.cassandra.key:"))?;
    }

    let files = EncryptionFiles {
        authorities: authorities.clone(),
        own,
    };
    Encryption::from_files(&files)
        .map(Some)
        .map_err(Failure::configuration)
}

/// What a keyspace is created for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyspacePurpose {
    /// Servers or a copy use it at once.
    Service,
    /// Snapshots are loaded into it first.
    Restore,
}

/// Checks the cluster, and creates the keyspace and its tables unless that cannot succeed. Returns
/// the problems that remain.
pub async fn create_tables(
    settings: &Settings,
    options: &Options,
    purpose: KeyspacePurpose,
) -> Outcome<Vec<Finding>> {
    let configured_replication = Replication(
        settings
            .cassandra
            .replication
            .0
            .clone()
            .into_iter()
            .collect(),
    );
    let Readiness {
        replication,
        mut obstacles,
        mut findings,
        ..
    } = check_readiness(options, configured_replication)
        .await
        .map_err(open_failure)?;

    // Of the warnings, only those about the replicas of a keyspace belong to this step.
    let keyspaces = ["system_auth", &options.keyspace];
    findings
        .retain(|finding| finding.state == State::Failed || keyspaces.contains(&&*finding.about));
    if !obstacles.is_empty() {
        obstacles.append(&mut findings);
        return Err(refuse(&obstacles));
    }

    let created = match purpose {
        KeyspacePurpose::Service => init(options, &replication).await,
        KeyspacePurpose::Restore => init_for_restore(options, &replication).await,
    };
    created.map_err(open_failure)?;
    if settings.cassandra.replication.0.is_empty() {
        print::remark(format!("replicas: {replication}"));
    }
    Ok(findings)
}

/// Prints the findings about a cluster, each with its remedy.
pub fn print_findings(findings: &[Finding]) {
    for Finding {
        state,
        about,
        found,
        remedy,
    } in findings
    {
        let remedy = remedy.as_deref().unwrap_or_default();
        print::remark(format!("{state}  {about}: {found}\n      -> {remedy}"));
    }
}

/// Prints the problems of a cluster, and returns the failure for them.
pub fn refuse(problems: &[Finding]) -> Failure {
    print_findings(problems);
    Failure::unavailable(anyhow::anyhow!(
        "nothing was written; fix the lines marked \"fail\", then run this command again"
    ))
}

/// Opens the keyspace of a configuration, into which a snapshot was loaded. `keyring` decrypts its
/// mail, unless the configuration names a key file.
pub(super) async fn open_snapshot(file: &Path, keyring: &Keyring) -> Outcome<Cassandra> {
    let mut loaded = settings::load_other(file)?;
    loaded.settings.store.kind = StoreKind::Cassandra;
    // The keyspace is only read, so its durability does not matter.
    loaded.settings.cassandra.allow_periodic_commit_log = true;
    settings::check(&loaded, &[])?;

    let mut options = options(&loaded.settings, None).await?;
    options.keyring = match loaded.settings.store.mail_key_file {
        Some(_) => super::mail_keys::load(&loaded.settings)?,
        None => keyring.clone(),
    };
    Cassandra::open_to_read(&options)
        .await
        .map_err(open_failure)
}

/// Stores fingerprints of the shared secrets, so that `setup` on other machines can check theirs.
pub(crate) async fn note_secrets(settings: &Settings, store: &dyn Store) {
    for (setting, file) in [
        ("store.secret_file", &settings.store.secret_file),
        ("login.salt_secret_file", &settings.login.salt_secret_file),
    ] {
        if settings.store.kind == StoreKind::Cassandra
            && let Some(Ok(secret)) = file.as_deref().map(cassmail_config::read_secret)
        {
            // Mail does not depend on the fingerprint, and the next start tries again.
            let _ = note_shared_secret(store, setting, secret.expose()).await;
        }
    }
}

/// What to do if the keyspace does not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MissingSchema {
    /// Fail: only `store init` creates it. A mistyped name would begin a new, empty store.
    Refuse,
    /// Create the keyspace, in development mode.
    Create,
}

/// Opens the store.
pub(crate) async fn open(
    settings: &Settings,
    ids: &Arc<IdMinter>,
    keyring: &Keyring,
    missing_schema: MissingSchema,
) -> Outcome<Cassandra> {
    let options = Options {
        keyring: keyring.clone(),
        folder_cache: settings.imap.cache_size.0,
        ..options(settings, Some(ids)).await?
    };
    match Cassandra::open(&options).await {
        Err(OpenError::NoSchema { .. }) if missing_schema == MissingSchema::Create => {
            create_tables(settings, &options, KeyspacePurpose::Service).await?;
            Cassandra::open(&options).await.map_err(open_failure)
        }
        result => result.map_err(open_failure),
    }
}

/// The failure for a store that cannot be opened. Its exit code tells errors of the configuration
/// from errors of the cluster.
pub fn open_failure(error: OpenError) -> Failure {
    match error {
        OpenError::CommitLog { .. }
        | OpenError::NoDurableWrites(_)
        | OpenError::HiddenCommitLog { .. }
        | OpenError::BadKeyspace(_)
        | OpenError::UnclearCenter(_)
        | OpenError::BadCenter(_) => Failure::configuration(error),
        _ => Failure::unavailable(error),
    }
}
