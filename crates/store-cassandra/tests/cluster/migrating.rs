//! Upgrades an earlier schema, on a real Cassandra.

use std::path::Path;
use std::sync::Arc;

use cassmail_store::Records as _;
use cassmail_store::directory::DomainEntry;
use cassmail_store_cassandra::{Cassandra, OpenError, Options, Replication, init, migrate, plan};

use crate::support::{OffsetClock, contact_points, options_for, session_builder};

/// The schema as version 3 had it, whatever the current one is.
const SCHEMA_3: [&str; 3] = [
    include_str!("../../src/schema/0001_accounts.cql"),
    include_str!("../../src/schema/0002_maildrops.cql"),
    include_str!("../../src/schema/0003_nodes.cql"),
];

const LAST_RELEASED_SCHEMA: usize = 20;

fn options(name: &str) -> Options {
    let keyspace = format!("migrate_{name}_{}", std::process::id());
    let clock = Arc::new(OffsetClock::default());
    options_for(contact_points(), "dc1", &keyspace, clock)
}

fn one_replica() -> Replication {
    Replication(vec![("dc1".to_owned(), 1)])
}

/// Makes a keyspace that has the tables of version 2 and the table of facts, and stores version 2.
async fn make_older(options: &Options) {
    let is_later = |statement: &String| {
        let mut tables = ["spool", "node"].iter();
        tables.any(|table| statement.contains(&format!("EXISTS {table}")))
    };
    let mut all = statements(&SCHEMA_3.concat());
    all.retain(|statement| !is_later(statement));
    make(options, all, 2).await;
}

/// The schema files of the last release, in their order.
fn files_before() -> Vec<String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/schema");
    let files = std::fs::read_dir(folder).expect("the schema");
    let mut files: Vec<_> = files.map(|file| file.expect("a file").path()).collect();
    files.retain(|file| file.extension().is_some_and(|end| end == "cql"));
    files.sort();
    files.truncate(LAST_RELEASED_SCHEMA);
    let read = |file| std::fs::read_to_string(file).expect("a schema file");
    files.into_iter().map(read).collect()
}

fn statements(files: &str) -> Vec<String> {
    let lines = files.lines().filter(|line| !line.starts_with("--"));
    let all = lines.collect::<Vec<_>>().join("\n");
    let statements = all.split(';').map(|statement| statement.trim().to_owned());
    statements
        .filter(|statement| !statement.is_empty())
        .collect()
}

/// Makes a keyspace with these tables, and stores its version.
async fn make(options: &Options, statements: Vec<String>, version: usize) {
    let builder = session_builder(&contact_points());
    let session = builder.build().await.expect("a session");
    let run = async |statement: String| {
        let done = session.query_unpaged(statement.clone(), ()).await;
        done.expect(&statement);
    };
    let keyspace = &options.keyspace;
    run(format!(
        "CREATE KEYSPACE \"{keyspace}\" WITH replication = \
         {{'class': 'NetworkTopologyStrategy', 'dc1': 1}}"
    ))
    .await;
    let used = session.use_keyspace(keyspace, true).await;
    used.expect("the keyspace");
    for statement in statements {
        run(statement).await;
    }
    run(format!(
        "INSERT INTO meta (k, v) VALUES ('schema', '{version}') USING TIMESTAMP {version}"
    ))
    .await;
}

async fn refusal(options: &Options) -> OpenError {
    let opened = Cassandra::open(options).await;
    opened.err().expect("it is not opened")
}

#[tokio::test]
async fn an_older_schema_is_not_opened_until_it_is_migrated() {
    let options = options("older");
    make_older(&options).await;
    // The store is not opened, whichever is noticed first: the version, or the missing tables.
    let error = refusal(&options).await;
    assert!(
        matches!(error, OpenError::OtherSchema { .. }),
        "{error:?}: {error}"
    );
    assert!(error.to_string().contains("cassmail store migrate"));
    let error = init(&options, &one_replica()).await;
    assert!(matches!(error, Err(OpenError::OtherSchema { .. })));

    let planned = plan(&options).await.expect("a plan");
    assert_eq!(planned.found, 2);
    assert!(planned.can_be_done_while_serving());
    let created = planned.steps.iter().map(|step| &*step.what);
    let created: Vec<_> = created.collect();
    assert!(
        created.contains(&"CREATE TABLE IF NOT EXISTS spool"),
        "{created:?}"
    );
    // A plan changes nothing.
    assert!(matches!(
        refusal(&options).await,
        OpenError::OtherSchema { .. }
    ));

    let (first, second) = tokio::join!(migrate(&options), migrate(&options));
    first.expect("a migration");
    second.expect("a migration");
    let store = Cassandra::open(&options).await.expect("opening");
    let domains = store.list_records::<DomainEntry>().await;
    assert_eq!(domains.expect("the domains"), []);
    assert_eq!(plan(&options).await.expect("a plan").steps, []);
}

#[tokio::test]
async fn the_schema_of_the_last_version_is_migrated_while_its_nodes_serve() {
    let options = options("last");
    let files = files_before();
    make(&options, statements(&files.concat()), files.len()).await;
    let migrated = migrate(&options).await.expect("a migration");
    assert_eq!(migrated.found, files.len());
    assert!(migrated.can_be_done_while_serving());
    Cassandra::open(&options).await.expect("opening");
}

/// Also runs on Cassandra 4.1, which cannot apply the schema files as they are written.
#[tokio::test]
async fn a_migration_can_apply_every_schema_file() {
    let options = options("every");
    let meta = "CREATE TABLE meta (k text PRIMARY KEY, v text)";
    make(&options, vec![meta.to_owned()], 0).await;

    migrate(&options).await.expect("a migration");

    Cassandra::open(&options).await.expect("opening");
}

#[tokio::test]
async fn a_missing_keyspace_is_not_migrated() {
    let options = options("nothing");
    for error in [plan(&options).await, migrate(&options).await] {
        assert!(matches!(error, Err(OpenError::NoSchema { .. })));
    }
}

#[tokio::test]
async fn a_schema_of_a_later_version_is_left_alone() {
    let options = options("later");
    init(&options, &one_replica()).await.expect("a schema");
    let builder = session_builder(&contact_points());
    let session = builder.build().await.expect("a session");
    let later = format!(
        "INSERT INTO \"{}\".meta (k, v) VALUES ('schema', '999') USING TIMESTAMP 999",
        options.keyspace
    );
    let done = session.query_unpaged(later, ()).await;
    done.expect("a later version");
    for error in [
        plan(&options).await.map(drop),
        migrate(&options).await.map(drop),
        init(&options, &one_replica()).await,
        Cassandra::open(&options).await.map(drop),
    ] {
        assert!(matches!(error, Err(OpenError::NewerSchema { .. })));
    }
}
