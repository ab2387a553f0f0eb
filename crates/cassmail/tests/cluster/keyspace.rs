//! A keyspace of a real Cassandra.

use std::sync::Arc;

use cassmail_mail::IdMinter;
use cassmail_net::ProcessClock;
use cassmail_store_cassandra::{Cassandra, Login, Options, Replication, init};

/// The role of cassmail on test clusters, and its password.
const ROLE: &str = "cassmail";

/// A keyspace of its own for one test.
pub(crate) struct Keyspace {
    pub(crate) options: Options,
}

impl Keyspace {
    pub(crate) async fn made(name: &str) -> Self {
        let points = crate::contact_points();
        let name = format!("{name}_{}", std::process::id());
        let login = Login {
            user: ROLE.to_owned(),
            password: ROLE.to_owned(),
        };
        let options = Options {
            login: Some(login),
            ..Options::new(points, "dc1", name, Arc::new(ProcessClock::system()))
        };
        let replication = Replication(vec![("dc1".to_owned(), 1)]);
        init(&options, &replication).await.expect("a schema");
        Self { options }
    }

    /// Opens a store on the keyspace, as each node does; `minter` creates the IDs of its messages.
    pub(crate) async fn store(&self, minter: &Arc<IdMinter>) -> Cassandra {
        let options = Options {
            minted_by: Some(Arc::clone(minter)),
            ..self.options.clone()
        };
        Cassandra::open(&options).await.expect("opening")
    }
}
