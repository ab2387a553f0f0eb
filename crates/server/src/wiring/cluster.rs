//! Opens the store on Cassandra with the options of the configuration.

use std::sync::Arc;

use cassmail_config::Settings;
use cassmail_mail::IdMinter;
use cassmail_net::ProcessClock;
use cassmail_store_cassandra::{
    Cassandra, CommitLog, Encryption, EncryptionFiles, Login, OpenError, Options, Replication, init,
};

use crate::exit::{Failure, Outcome};

/// Turns the settings of `[store.cassandra]` into the options of the store; `ids` creates the
/// message IDs of this process.
pub fn options(settings: &Settings, ids: Option<&Arc<IdMinter>>) -> Outcome<Options> {
    let cassandra = &settings.cassandra;
    Ok(Options {
        login: login(settings)?,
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
    let encryption = Encryption::from_files(&files);
    encryption.map(Some).map_err(Failure::configuration)
}

/// The configured number of replicas in each data center.
pub fn replication(settings: &Settings) -> Outcome<Replication> {
    let replicas = &settings.cassandra.replication.0;
    if replicas.is_empty() {
        return Err(Failure::configuration(anyhow::anyhow!(
            "store.cassandra.replication: expected the number of replicas of each data center, \
             such as {{ dc1 = 3, dc2 = 3 }}, got none"
        )));
    }
    let replicas = replicas.iter();
    let replicas = replicas.map(|(center, count)| (center.clone(), *count));
    Ok(Replication(replicas.collect()))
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
    missing_schema: MissingSchema,
) -> Outcome<Cassandra> {
    let options = options(settings, Some(ids))?;
    match Cassandra::open(&options).await {
        Err(OpenError::NoSchema { .. }) if missing_schema == MissingSchema::Create => {
            init(&options, &replication(settings)?)
                .await
                .map_err(open_failure)?;
            Cassandra::open(&options).await.map_err(open_failure)
        }
        opened => opened.map_err(open_failure),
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
        | OpenError::BadCenter(_) => Failure::configuration(error),
        _ => Failure::unavailable(error),
    }
}
