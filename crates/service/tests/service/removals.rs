//! A command that has removed an account returns only when other nodes have forgotten its address.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::node::{TestNode, address};

const ADDRESS_TTL: Duration = Duration::from_millis(1234);
const ACCOUNTS: [&str; 2] = ["ann@also.example", "eve@also.example"];

/// Runs `remove` without a fault, and then with each of its operations failing after its effect.
/// `remove` says whether it has succeeded.
async fn assert_waits_with_a_fault_at_every_step(remove: impl AsyncFn(&TestNode) -> bool) {
    let run = async |failing: Option<u64>| {
        let script = Script::new();
        script.set_address_ttl(ADDRESS_TTL);
        let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
        let node = TestNode::adjusted_over(Arc::new(store), |_| ()).await;
        for account in ACCOUNTS {
            node.add_account(account).await;
        }
        node.clock.slept.lock().clear();
        script.restart();
        if let Some(step) = failing {
            let fault = InjectedFault::After(ErrorKind::Unavailable(Reason::Engine));
            script.fail(At::Operation(step), fault);
        }
        let has_succeeded = remove(&node).await;
        let steps = script.operations();
        script.restart();
        let mut has_removed = false;
        for account in ACCOUNTS {
            let summary = node.administration.account_summary(&address(account)).await;
            has_removed |= summary.is_err();
        }
        let has_waited = node.clock.slept.lock().contains(&ADDRESS_TTL);
        assert!(has_waited || !has_removed, "failing step: {failing:?}");
        (steps, has_removed && !has_succeeded)
    };
    let (steps, _) = run(None).await;
    let mut has_failed_after_a_removal = false;
    for step in 1..=steps {
        has_failed_after_a_removal |= run(Some(step)).await.1;
    }
    assert!(has_failed_after_a_removal);
}

#[tokio::test]
async fn the_removal_of_an_account_waits_also_if_it_fails() {
    assert_waits_with_a_fault_at_every_step(async |node| {
        let ann = address(ACCOUNTS[0]);
        node.administration.remove_account(&ann).await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn the_removal_of_a_domain_with_its_accounts_waits_also_if_it_fails() {
    assert_waits_with_a_fault_at_every_step(async |node| {
        let domain = "also.example".parse().unwrap();
        node.administration.purge_domain(&domain).await.is_ok()
    })
    .await;
}
