//! Finds checked mail in the trace by each address and domain that was involved.

use cassmail_service::InboundMode::Mark;
use cassmail_service::administration::search::TraceCriteria;
use cassmail_store::sets::Access::Block;
use cassmail_store::sets::SenderPattern;
use cassmail_store::traces::TraceEvent;

use super::entries::set;
use super::{BOB, CAROL, LIST, SHOP, SPAM, checking, last_mark, message, send};
use crate::forwarding_accounts::forward;
use crate::message_trace::id_in;
use crate::node::{TestNode, address};
use crate::remote::submit;

/// The search for an address or a domain.
fn criteria(text: &str) -> TraceCriteria {
    TraceCriteria {
        address: text.parse().ok(),
        domain: text.parse().ok().filter(|_| !text.contains('@')),
        limit: 100,
        ..TraceCriteria::default()
    }
}

/// What the users' page offers for each message that was marked or refused for an account.
pub(super) async fn affected(node: &TestNode, name: &str) -> Vec<Option<SenderPattern>> {
    assert!(node.recorder.flush().await);
    let account = node.directory.account_at(&address(name)).await.unwrap();
    let events = node
        .trace_search
        .find(&criteria(name))
        .await
        .unwrap()
        .events;

    events
        .iter()
        .filter_map(TraceEvent::details)
        .flat_map(|details| &details.affected)
        .filter(|entry| Some(entry.account) == account)
        .map(|entry| entry.remedy.clone())
        .collect()
}

async fn with_aliases() -> TestNode {
    let node = checking(Mark).await;
    let administration = &node.administration;
    administration
        .add_domain_alias(
            "old.example".parse().unwrap(),
            &"here.example".parse().unwrap(),
        )
        .await
        .unwrap();

    for (alias, targets) in [
        ("sales@here.example", &[BOB][..]),
        ("team@here.example", &[BOB, CAROL]),
    ] {
        administration
            .add_alias(
                &address(alias),
                targets.iter().copied().map(address).collect::<Vec<_>>(),
            )
            .await
            .unwrap();
    }
    node
}

#[tokio::test]
async fn a_refusal_or_mark_is_recorded_once_for_its_account_by_whichever_address() {
    let node = with_aliases().await;
    let sender = "a@shop.example";
    set(&node, BOB, Block, sender).await;

    for to in [
        "sales@here.example",
        "bob+x@here.example",
        "bob@old.example",
        "team@here.example",
    ] {
        send(&node, (SHOP, sender), &[to], &message(sender)).await;
    }

    assert_eq!(affected(&node, BOB).await, [None, None, None, None]);
    assert_eq!(affected(&node, CAROL).await, []);
}

#[tokio::test]
async fn a_message_is_found_once_by_each_address_and_domain_and_only_by_its_customer() {
    let node = with_aliases().await;
    forward(&node, CAROL, &["carol@far.example"], None).await;

    let reply = send(
        &node,
        (LIST, "b-77@list.example"),
        &["team@old.example"],
        &message("news@mail.plain.example"),
    )
    .await;
    assert!(node.recorder.flush().await);

    for text in [
        "b-77@list.example",
        "list.example",
        "news@mail.plain.example",
        "plain.example",
        "team@old.example",
        "old.example",
        "here.example",
        BOB,
        CAROL,
    ] {
        for (customer, count) in [
            (None, 1),
            (Some("here.example"), 1),
            (Some("also.example"), 0),
        ] {
            let visible = customer.map(|name| [name.parse().unwrap()].into());
            let search = TraceCriteria {
                visible,
                ..criteria(text)
            };
            let histories = node.trace_search.find_messages(&search).await.unwrap();
            assert_eq!(histories.messages.len(), count, "{text} {customer:?}");
        }
    }

    let trace = node.trace_search.message(id_in(&reply)).await.unwrap();
    assert!(trace.locations[0].is_listed, "the copy has another ID");
}

#[tokio::test]
async fn the_mail_of_a_user_is_blocked_and_found_by_its_author_and_found_after_a_renaming() {
    let node = with_aliases().await;
    let author = "sales@here.example";
    let new_address = "robert@here.example";
    set(&node, CAROL, Block, author).await;

    submit(&node, &[CAROL], &message(author)).await;
    assert_eq!(last_mark(&node, CAROL).await, SPAM);
    assert!(node.recorder.flush().await);

    node.administration
        .rename_account(&address(BOB), &address(new_address))
        .await
        .unwrap();
    let old = "here.example".parse().unwrap();
    let new = "new.example".parse().unwrap();
    node.administration.rename_domain(&old, new).await.unwrap();

    for text in [author, "sales@new.example", "robert@new.example"] {
        let histories = node.trace_search.find_messages(&criteria(text)).await;
        assert_eq!(histories.unwrap().messages.len(), 1, "{text}");
    }
}
