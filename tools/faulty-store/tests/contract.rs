//! Runs the contract against a faulty store with an empty script: the wrapper changes nothing.

use std::sync::Arc;

use cassmail_faulty_store::{FaultyStore, Script};
use cassmail_store::{MemoryStore, Store};
use cassmail_store_contract::{Subject, contract_tests, summary_contract_tests};

struct FaultlessStore(Arc<MemoryStore>);

impl Subject for FaultlessStore {
    const HAS_QUEUE: bool = true;

    async fn fresh() -> Self {
        Self(Arc::new(MemoryStore::new()))
    }

    fn store(&self) -> Arc<dyn Store> {
        Arc::new(FaultyStore::new(self.0.clone(), &Script::new()))
    }

    async fn reopen(&mut self) {
        self.store().close().await.expect("closing");
        self.crash().await;
    }

    async fn crash(&mut self) {
        self.0 = Arc::new(self.0.reopened());
    }

    async fn exhaust(&mut self) {
        self.0.set_room(Some(0));
    }

    async fn relieve(&mut self) {
        self.0.set_room(None);
    }

    async fn damage(&mut self) {
        self.0.damage_bodies();
    }
}

contract_tests!(FaultlessStore);
summary_contract_tests!(FaultlessStore);
