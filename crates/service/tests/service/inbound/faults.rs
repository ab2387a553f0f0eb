//! A fault at each step of a checked message.

use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_service::InboundMode::Enforce;
use cassmail_service::administration::mail::{Marked, RulesScope};
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use super::{BOB, CAROL, LIST, NAMELESS, checking_beside, message, send};
use crate::node::{TestNode, address};

const FAULTS: [InjectedFault; 3] = [
    InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine)),
    InjectedFault::Before(ErrorKind::Unavailable(Reason::Full)),
    InjectedFault::After(ErrorKind::Indeterminate),
];

/// Bob and Carol have different marks, so a marked message is written twice.
async fn scripted() -> (TestNode, Script) {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let first = TestNode::adjusted_over(Arc::new(store), |_| {}).await;
    let carol = RulesScope::Account(address(CAROL));
    let marked = first
        .administration
        .set_marked(&carol, Some(Marked::Header));
    marked.await.unwrap();
    let node = checking_beside(&first, Enforce, |_| {});
    script.restart();
    (node, script)
}

#[tokio::test]
async fn a_fault_at_any_step_defers_a_message_or_leaves_it_whole_and_marked() {
    let body = "0123456789\r\n".repeat(25_000);
    for (client, author, is_marked) in [
        (LIST, "a@shop.example", true),
        (NAMELESS, "a@plain.example", false),
    ] {
        let text = message(author) + &body;
        let deliver =
            async |node: &TestNode| send(node, (client, author), &[BOB, CAROL], &text).await;
        let (node, script) = scripted().await;
        deliver(&node).await;
        let steps = 1..=script.operations();
        assert!(*steps.end() >= 6, "there is something to fail");
        for (step, fault) in steps.flat_map(|step| FAULTS.map(|fault| (step, fault))) {
            let (node, script) = scripted().await;
            script.fail(At::Operation(step), fault);
            let reply = deliver(&node).await;
            script.restart();
            let scene = format!("{author}, {fault:?} at {step}: {reply}");
            assert!(reply.starts_with(['2', '4']), "{scene}");
            for account in [BOB, CAROL] {
                let copies = node.maildrop(account).await;
                let least = usize::from(reply.starts_with('2'));
                assert!((least..=1).contains(&copies.len()), "{scene}");
                for copy in copies {
                    assert!(copy.ends_with(&body), "{scene}");
                    assert_eq!(copy.contains("X-Spam-Flag"), is_marked, "{scene}");
                }
            }
        }
    }
}
