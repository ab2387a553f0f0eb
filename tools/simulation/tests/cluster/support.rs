//! The real time, and keyspaces on a real cluster.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use cassmail_mail::{Clock, Moment, UnixTime};
use cassmail_store_cassandra::{Login, Options, Replication, init};
use futures_util::future::BoxFuture;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;

/// The name and the password of cassmail's role in test clusters.
const ROLE: &str = "cassmail";

/// Time limit of a statement: on a busy machine, dropping a keyspace takes longer than the 30
/// seconds that the driver waits by default.
const STATEMENT_TIMEOUT: Duration = Duration::from_mins(5);

pub(crate) struct SystemClock;

impl Clock for SystemClock {
    fn wall(&self) -> UnixTime {
        UnixTime::from_micros(u64::try_from(self.now().0.as_micros()).expect("a time that fits"))
    }

    fn now(&self) -> Moment {
        Moment(SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970"))
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(tokio::time::sleep(duration))
    }
}

#[expect(clippy::disallowed_methods, reason = "tests have no configuration")]
pub(crate) fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("this test needs Cassandra; set {name}"))
}

/// For a keyspace that no other test uses.
pub(crate) fn options(test: &str, contact_point: String, data_center: &str) -> Options {
    let keyspace = format!("model_{test}_{}", std::process::id());
    let login = Login {
        user: ROLE.to_owned(),
        password: ROLE.to_owned(),
    };
    Options {
        login: Some(login),
        ..Options::new(
            vec![contact_point],
            data_center,
            keyspace,
            Arc::new(SystemClock),
        )
    }
}

pub(crate) async fn create_keyspace(options: &Options, data_centers: &[&str], replicas: u32) {
    let centers = data_centers.iter().map(|&name| (name.to_owned(), replicas));
    let created = init(options, &Replication(centers.collect())).await;
    created.expect("a schema");
}

/// For statements that the store does not have.
pub(crate) async fn session(options: &Options) -> Session {
    let profile = ExecutionProfile::builder().request_timeout(Some(STATEMENT_TIMEOUT));
    let builder = SessionBuilder::new()
        .default_execution_profile_handle(profile.build().into_handle())
        .known_nodes(&options.contact_points)
        .user(ROLE, ROLE)
        .fetch_schema_metadata(false)
        .use_keyspace(&options.keyspace, true);
    builder.build().await.expect("a session")
}
