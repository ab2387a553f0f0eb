//! The schema: creates the keyspace and its tables, and checks their version.
//!
//! Read this file first; `versions.rs` says which programs may start, `migrate.rs` upgrades the
//! schema of an earlier version, and the tables are in the files `*.cql`.
//!
//! Two processes that run this at once converge: every statement can be repeated without harm, and
//! each table has an ID that is derived from its name, so that both create the same table (two IDs
//! for one table are what splits a schema). The files are numbered, and never edited after a
//! release.
//!
//! So a keyspace that is created again after DROP KEYSPACE has the tables of the dropped one: nodes
//! that were down then bring old rows back. A keyspace with another name is another store.

pub(crate) mod compaction;
pub(crate) mod finish;
pub(crate) mod migrate;
pub(crate) mod upgrade;
pub(crate) mod versions;

use std::fmt::{self, Write};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Clock;
use cassmail_store::folders::UidEpoch;
use scylla::client::execution_profile::{ExecutionProfile, ExecutionProfileHandle};
use scylla::client::session::Session;
use scylla::cluster::Node;
use scylla::errors::ExecutionError;
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::statement::{Consistency, Statement};
use sha2::{Digest, Sha256};

use crate::Options;
use crate::cluster::contact::connect;
use crate::cluster::node_query::{QueryError, grant_keyspace};
use crate::error::{OpenError, Verdict, attempt_of, is_invalid};
use crate::folders::epoch::{EPOCH_KEY, reset_time};
use crate::replicas::canaries;
use crate::replicas::record::ReplicaRecord;
use crate::replicas::stored::{self, RECORD_TABLE};
use crate::rows::{bigint, octets};
use crate::schema::compaction::Compaction;
use crate::schema::versions::{FINISHED, Fact, KEYS, OLDEST, TABLES, Versions};
use crate::statements::Cql;

/// A file of the schema.
pub(crate) struct SchemaFile {
    pub(crate) name: &'static str,
    pub(crate) text: &'static str,
}

/// All files, in the order in which they are applied; their number is the version.
pub(crate) const FILES: [SchemaFile; 25] = [
    SchemaFile {
        name: "0001_accounts.cql",
        text: include_str!("0001_accounts.cql"),
    },
    SchemaFile {
        name: "0002_maildrops.cql",
        text: include_str!("0002_maildrops.cql"),
    },
    SchemaFile {
        name: "0003_nodes.cql",
        text: include_str!("0003_nodes.cql"),
    },
    SchemaFile {
        name: "0004_scrub.cql",
        text: include_str!("0004_scrub.cql"),
    },
    SchemaFile {
        name: "0005_surrogates.cql",
        text: include_str!("0005_surrogates.cql"),
    },
    SchemaFile {
        name: "0006_directory.cql",
        text: include_str!("0006_directory.cql"),
    },
    SchemaFile {
        name: "0007_administration.cql",
        text: include_str!("0007_administration.cql"),
    },
    SchemaFile {
        name: "0008_usage.cql",
        text: include_str!("0008_usage.cql"),
    },
    SchemaFile {
        name: "0009_traces.cql",
        text: include_str!("0009_traces.cql"),
    },
    SchemaFile {
        name: "0010_outbound.cql",
        text: include_str!("0010_outbound.cql"),
    },
    SchemaFile {
        name: "0011_notes.cql",
        text: include_str!("0011_notes.cql"),
    },
    SchemaFile {
        name: "0012_items.cql",
        text: include_str!("0012_items.cql"),
    },
    SchemaFile {
        name: "0013_account_copies.cql",
        text: include_str!("0013_account_copies.cql"),
    },
    SchemaFile {
        name: "0014_seen.cql",
        text: include_str!("0014_seen.cql"),
    },
    SchemaFile {
        name: "0015_caps.cql",
        text: include_str!("0015_caps.cql"),
    },
    SchemaFile {
        name: "0016_public_port.cql",
        text: include_str!("0016_public_port.cql"),
    },
    SchemaFile {
        name: "0017_edits.cql",
        text: include_str!("0017_edits.cql"),
    },
    SchemaFile {
        name: "0018_zstd.cql",
        text: include_str!("0018_zstd.cql"),
    },
    SchemaFile {
        name: "0019_trash.cql",
        text: include_str!("0019_trash.cql"),
    },
    SchemaFile {
        name: "0020_ldap.cql",
        text: include_str!("0020_ldap.cql"),
    },
    SchemaFile {
        name: "0021_replicas.cql",
        text: include_str!("0021_replicas.cql"),
    },
    SchemaFile {
        name: "0022_large_clusters.cql",
        text: include_str!("0022_large_clusters.cql"),
    },
    SchemaFile {
        name: "0023_encryption.cql",
        text: include_str!("0023_encryption.cql"),
    },
    SchemaFile {
        name: "0024_imap.cql",
        text: include_str!("0024_imap.cql"),
    },
    SchemaFile {
        name: "0025_folders.cql",
        text: include_str!("0025_folders.cql"),
    },
];

/// How often a query or a change is tried while another change of the schema disturbs it.
const MAX_ATTEMPTS: u32 = 10;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// How many replicas each data center has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replication(pub Vec<(String, u32)>);

impl fmt::Display for Replication {
    /// As in the configuration.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let centers = self
            .0
            .iter()
            .map(|(name, count)| format!("{name:?} = {count}"));
        write!(f, "{{ {} }}", centers.collect::<Vec<_>>().join(", "))
    }
}

/// Creates the keyspace and the missing tables, and returns when all nodes agree on them.
///
/// Harmless if they exist already, and if two processes do it at once.
pub async fn init(options: &Options, replication: &Replication) -> Result<(), OpenError> {
    create(options, replication, FirstRecord::Complete).await
}

/// Like [`init`], but no store opens on the keyspace before its replicas are confirmed.
pub async fn init_for_restore(
    options: &Options,
    replication: &Replication,
) -> Result<(), OpenError> {
    create(options, replication, FirstRecord::Empty).await
}

/// What the record of replicas says when its table is created. An existing record always stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FirstRecord {
    Complete,
    Empty,
}

async fn create(
    options: &Options,
    replication: &Replication,
    first_record: FirstRecord,
) -> Result<(), OpenError> {
    checked_keyspace(&options.keyspace)?;
    let session = connect(options).await?;

    // A schema of another version needs a migration, which says first what it changes.
    let versions = find_versions(&session, options).await?;
    if let Some(versions) = versions {
        versions.check()?;
    }
    if first_record == FirstRecord::Empty && stored::read(&session, options).await?.has_data() {
        return Err(OpenError::NotForRestore(options.keyspace.clone()));
    }

    let compaction = Compaction::choose(&session).await?;

    // A role that may create tables in a keyspace need not be allowed to create keyspaces.
    let state = session.get_cluster_state();
    if state.get_keyspace(&options.keyspace).is_none() {
        let editor = SchemaEditor::new(&session, options);
        editor.change(&keyspace(options, replication)?).await?;
    }
    apply(&session, options, 0, first_record, compaction).await?;

    // Only all data centers together show that a keyspace is new.
    let is_new = versions.is_none()
        && read_versions(&session, options, Consistency::EachQuorum)
            .await?
            .is_none();
    if is_new || first_record == FirstRecord::Empty {
        void_address_marks(&session, options, None).await?;
    }

    // No older program has used a new keyspace.
    if is_new {
        // A snapshot says itself whether its upgrade was finished, and so what its indexes have.
        if first_record == FirstRecord::Complete {
            write_version(&session, &options.keyspace, FINISHED).await?;
        }
        write_version(&session, &options.keyspace, OLDEST).await?;

        if let Err(error) = canaries::place(&session, options).await {
            tracing::debug!(?error, "canary rows not written, left to the servers");
        }
    }
    Ok(())
}

/// Applies the files after a version, waits until all nodes agree, and writes the new version.
pub(crate) async fn apply(
    session: &Session,
    options: &Options,
    version: usize,
    first_record: FirstRecord,
    compaction: Compaction,
) -> Result<(), OpenError> {
    let editor = SchemaEditor::new(session, options);
    editor.use_keyspace(&options.keyspace).await?;
    let record = match first_record {
        FirstRecord::Complete => ReplicaRecord::of(stored::read(session, options).await?.actual),
        FirstRecord::Empty => ReplicaRecord::default(),
    };

    for file in FILES.iter().skip(version) {
        for statement in statements(file.text) {
            let mut statement = compaction.applied_to(statement);
            if statement.starts_with(&format!("CREATE TABLE IF NOT EXISTS {RECORD_TABLE} ")) {
                statement = format!("{statement} AND {}", stored::table_options(&record, None));
            }
            editor
                .change(&with_id(&statement, &options.keyspace))
                .await?;
        }
        tracing::debug!(file = file.name, "schema file applied");
    }
    editor.agree().await?;
    write_version(session, &options.keyspace, TABLES).await
}

/// Refuses a keyspace that this program cannot use.
pub(crate) async fn check(session: &Session, options: &Options) -> Result<(), OpenError> {
    stored_versions(session, options).await?.check()
}

/// The versions of the keyspace. Works also while another data center is away.
pub(crate) async fn stored_versions(
    session: &Session,
    options: &Options,
) -> Result<Versions, OpenError> {
    if let Some(versions) = find_versions(session, options).await? {
        return Ok(versions);
    }

    // The canary rows are written after the version.
    if stored::read(session, options).await?.record.has_canaries() {
        return Err(OpenError::LostVersion);
    }
    Err(OpenError::NoSchema {
        keyspace: options.keyspace.clone(),
    })
}

/// The versions, from replicas that would have them; none if there is no schema of cassmail.
pub(crate) async fn find_versions(
    session: &Session,
    options: &Options,
) -> Result<Option<Versions>, OpenError> {
    let replicas = stored::read(session, options).await?;

    // An older schema has no record. In any case, only all replicas show that there is no version.
    let trusts_quorum = replicas.trusts_quorum(&options.data_center);
    if (replicas.record_at.is_none() || trusts_quorum)
        && let Some(versions) = read_versions(session, options, Consistency::LocalQuorum).await?
    {
        return Ok(Some(versions));
    }
    if trusts_quorum {
        stored::note_missing_version(session, options, replicas.clone()).await?;
    }

    let versions = read_versions(session, options, Consistency::All).await;
    match (versions, replicas.incomplete().pop()) {
        (Err(OpenError::Other { source, .. }), Some(center)) if replicas.record_at.is_some() => {
            let reason = format!(
                "{source}. {center}. First start or replace any missing Cassandra node. {}",
                center.remedy
            );
            Err(OpenError::other("read all replicas")(reason))
        }
        (versions, _) => versions,
    }
}

/// Repeats a query while it fails with a temporary error, for some seconds.
pub(crate) async fn with_retries<T, F>(
    options: &Options,
    query: impl Fn() -> F,
) -> Result<T, ExecutionError>
where
    F: Future<Output = Result<T, ExecutionError>>,
{
    for _ in 1..MAX_ATTEMPTS {
        match query().await {
            Err(error) if is_temporary(&error) => options.clock.sleep(RETRY_DELAY).await,
            result => return result,
        }
    }
    query().await
}

/// The versions that are found at this level; none if there is no schema of cassmail.
async fn read_versions(
    session: &Session,
    options: &Options,
    level: Consistency,
) -> Result<Option<Versions>, OpenError> {
    let mut facts: Vec<Fact> = Vec::new();
    for key in KEYS {
        let value = read_fact(session, options, level, key).await?;
        facts.push((key.to_owned(), value));
    }
    Ok(Versions::among(&facts))
}

async fn read_fact(
    session: &Session,
    options: &Options,
    level: Consistency,
    key: &str,
) -> Result<Option<String>, OpenError> {
    const READ: &str = "read the version of the schema";
    let mut read = Statement::new(Cql::ReadMeta.text_in(&options.keyspace));
    read.set_consistency(level);
    let mut attempt = 1;
    let read = loop {
        match session.query_unpaged(read.clone(), (key,)).await {
            Ok(read) => break read,
            Err(error) if attempt_of(&error).is_some_and(is_invalid) => return Ok(None),
            // Also a refusal: nodes cache permissions for some seconds.
            Err(_) if attempt < MAX_ATTEMPTS => attempt += 1,
            Err(error) => {
                return Err(match error.into() {
                    QueryError::Forbidden => OpenError::Forbidden(grant_keyspace(options)),
                    error @ QueryError::Failed(_) => OpenError::other(READ)(error),
                });
            }
        }
        options.clock.sleep(RETRY_DELAY).await;
    };
    let rows = read.into_rows_result().map_err(OpenError::other(READ))?;
    let row = rows.maybe_first_row::<(Option<String>,)>();
    let row = row.map_err(OpenError::other(READ))?;
    Ok(row.and_then(|(value,)| value))
}

/// Changes a schema, statement by statement.
pub(crate) struct SchemaEditor<'a> {
    session: &'a Session,
    clock: &'a dyn Clock,
    one_node: ExecutionProfileHandle,
}

impl<'a> SchemaEditor<'a> {
    /// All statements go to one node: another one may not know yet what the last statement created.
    pub(crate) fn new(session: &'a Session, options: &'a Options) -> Self {
        let state = session.get_cluster_state();
        let is_near = |node: &&Arc<Node>| {
            node.is_connected() && node.datacenter.as_ref() == Some(&options.data_center)
        };
        let node = state.get_nodes_info().iter().find(is_near);
        let profile = ExecutionProfile::builder().request_timeout(Some(Duration::from_secs(20)));
        let profile = match node {
            Some(node) => {
                let node = NodeIdentifier::Node(Arc::clone(node));
                profile.load_balancing_policy(SingleTargetLoadBalancingPolicy::new(node, None))
            }
            None => profile,
        };
        Self {
            session,
            clock: &*options.clock,
            one_node: profile.build().into_handle(),
        }
    }

    /// Changes the schema; the driver waits until all nodes agree. While they do not, for a moment
    /// after another change, nodes answer with temporary errors.
    async fn change(&self, statement: &str) -> Result<(), OpenError> {
        let mut attempt = 1;
        loop {
            let mut once = Statement::new(statement);
            once.set_execution_profile_handle(Some(self.one_node.clone()));
            match self.session.query_unpaged(once, ()).await {
                Ok(_) => return Ok(()),
                Err(error) if attempt < MAX_ATTEMPTS && is_temporary(&error) => attempt += 1,
                Err(error) => return Err(OpenError::other("change the schema")(error)),
            }
            self.clock.sleep(RETRY_DELAY).await;
        }
    }

    /// On all connections, also to nodes that do not know the keyspace yet.
    async fn use_keyspace(&self, keyspace: &str) -> Result<(), OpenError> {
        let mut attempt = 1;
        loop {
            match self.session.use_keyspace(keyspace, true).await {
                Ok(()) => return Ok(()),
                Err(_) if attempt < MAX_ATTEMPTS => attempt += 1,
                Err(error) => return Err(OpenError::other("use the keyspace")(error)),
            }
            self.clock.sleep(RETRY_DELAY).await;
        }
    }

    pub(crate) async fn agree(&self) -> Result<(), OpenError> {
        let agreed = self.session.await_schema_agreement().await;
        agreed.map_err(OpenError::other("wait until all nodes agree on the schema"))?;
        Ok(())
    }
}

fn keyspace(options: &Options, replication: &Replication) -> Result<String, OpenError> {
    let mut centers = String::new();
    for (center, replicas) in &replication.0 {
        let center = checked_center(center)?;
        let _ = write!(centers, ", '{center}': {replicas}");
    }
    Ok(format!(
        "CREATE KEYSPACE IF NOT EXISTS \"{}\" WITH replication = \
         {{'class': 'NetworkTopologyStrategy'{centers}}} AND durable_writes = true",
        options.keyspace
    ))
}

/// Checks that Cassandra accepts the name of a keyspace, and that it is safe in a statement.
pub(crate) fn checked_keyspace(name: &str) -> Result<&str, OpenError> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    if name.is_empty() || name.len() > 48 || !name.chars().all(is_word) {
        return Err(OpenError::BadKeyspace(name.to_owned()));
    }
    Ok(name)
}

/// Checks that the name of a data center is safe in a statement.
fn checked_center(name: &str) -> Result<&str, OpenError> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    if name.is_empty() || !name.chars().all(is_plain) {
        return Err(OpenError::BadCenter(name.to_owned()));
    }
    Ok(name)
}

/// The statements of a file, without comments.
pub(crate) fn statements(text: &str) -> impl Iterator<Item = String> {
    let lines = text
        .lines()
        .filter(|line| !line.trim_start().starts_with("--"));
    let bare: Vec<_> = lines.collect();
    let bare = bare.join("\n");
    let split: Vec<_> = bare.split(';').map(|part| part.trim().to_owned()).collect();
    split.into_iter().filter(|part| !part.is_empty())
}

/// Gives a table its keyspace, and an ID that is the same for every creator.
fn with_id(statement: &str, keyspace: &str) -> String {
    const START: &str = "CREATE TABLE IF NOT EXISTS ";
    let Some(rest) = statement.strip_prefix(START) else {
        return statement.to_owned();
    };
    let table = rest.split([' ', '(']).next().unwrap_or_default();
    let statement = statement.replacen(START, &format!("{START}\"{keyspace}\"."), 1);
    let digest = Sha256::digest(format!("{keyspace}.{table}"));
    let mut bytes = [0; 16];
    for (to, from) in bytes.iter_mut().zip(digest) {
        *to = from;
    }
    let id = uuid::Builder::from_custom_bytes(bytes).into_uuid();
    statement.replacen("WITH ", &format!("WITH ID = {id} AND "), 1)
}

fn is_temporary(error: &ExecutionError) -> bool {
    Verdict::of(error).is_temporary()
}

/// Raises one of the stored versions to that of this program.
async fn write_version(session: &Session, keyspace: &str, key: &str) -> Result<(), OpenError> {
    raise_number(session, keyspace, key, octets(FILES.len()), None).await
}

/// Makes nodes that start later ignore the address marks that were confirmed before now.
pub(crate) async fn void_address_marks(
    session: &Session,
    options: &Options,
    level: Option<Consistency>,
) -> Result<(), OpenError> {
    let now = options.clock.wall().as_secs();
    raise_number(session, &options.keyspace, upgrade::CREATED_AT, now, level).await
}

/// The epoch of UIDs; none if the keyspace has never served IMAP.
pub(crate) async fn read_epoch(
    session: &Session,
    options: &Options,
    level: Consistency,
) -> Result<Option<UidEpoch>, OpenError> {
    let stored = read_fact(session, options, level, EPOCH_KEY).await?;
    Ok(stored.and_then(|text| text.parse().ok()).map(UidEpoch))
}

/// Gives all folders a new UIDVALIDITY.
pub(crate) async fn write_epoch(
    session: &Session,
    options: &Options,
    epoch: UidEpoch,
    level: Consistency,
) -> Result<(), OpenError> {
    let row = (EPOCH_KEY, epoch.0.to_string(), reset_time(epoch));
    write_fact(session, &options.keyspace, row, Some(level)).await
}

/// Writes a number into the table `meta`. It is its own timestamp, so the greatest one stays.
async fn raise_number(
    session: &Session,
    keyspace: &str,
    key: &str,
    number: u64,
    level: Option<Consistency>,
) -> Result<(), OpenError> {
    let row = (key, number.to_string(), bigint(number));
    write_fact(session, keyspace, row, level).await
}

/// Writes a key, its value and their timestamp into the table `meta`. Without a level, that of the
/// session applies.
async fn write_fact(
    session: &Session,
    keyspace: &str,
    row: (&str, String, i64),
    level: Option<Consistency>,
) -> Result<(), OpenError> {
    const WRITE: &str = "write the version of the schema";
    let put = session.prepare(Cql::PutMeta.text_in(keyspace)).await;
    let mut put = put.map_err(OpenError::other(WRITE))?;
    if let Some(level) = level {
        put.set_consistency(level);
    }

    let written = session.execute_unpaged(&put, row).await;
    written.map_err(OpenError::other(WRITE))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_table_gets_an_id_of_its_own() {
        let mut ids = std::collections::BTreeSet::new();
        let mut tables = 0;
        for file in &FILES {
            let creates_table = |statement: &String| statement.starts_with("CREATE TABLE");
            for statement in statements(file.text).filter(creates_table) {
                let changed = with_id(&statement, "cassmail");
                let id = changed
                    .split("ID = ")
                    .nth(1)
                    .expect("an id")
                    .split(' ')
                    .next();
                assert_ne!(changed, with_id(&statement, "other"));
                assert!(changed.contains(") \n  WITH") || changed.contains("WITH ID"));
                ids.insert(id.expect("an id").to_owned());
                tables += 1;
            }
        }
        assert_eq!(ids.len(), tables);
        assert_eq!(tables, 36);
    }

    #[test]
    fn names_with_cql_syntax_are_refused() {
        for name in ["", "a\"b", "a'b", "a b", "a;b"] {
            assert!(checked_keyspace(name).is_err(), "{name}");
            assert!(checked_center(name).is_err(), "{name}");
        }
        assert!(checked_keyspace("cassmail_2").is_ok());
        assert!(checked_center("eu-west_1.b").is_ok());
    }

    #[test]
    fn a_keyspace_has_no_name_that_cassandra_refuses() {
        for name in ["mail-2", "mail.2", &"m".repeat(49)] {
            assert!(checked_keyspace(name).is_err(), "{name}");
        }
    }
}
