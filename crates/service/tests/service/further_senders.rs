//! The addresses in other domains that an account may write in `From`.

use cassmail_service::AdministrationError;
use cassmail_service::administration::accounts::SendersChange;

use crate::node::{TestNode, address};

fn added(addresses: &[&str]) -> SendersChange {
    SendersChange {
        add: addresses.iter().map(|text| address(text)).collect(),
        remove: Vec::new(),
    }
}

fn removed(text: &str) -> SendersChange {
    SendersChange {
        add: Vec::new(),
        remove: vec![address(text)],
    }
}

async fn change(node: &TestNode, change: SendersChange) -> Result<Vec<String>, String> {
    let bob = address("bob@here.example");
    let changed = node.administration.change_further_senders(&bob, change);
    let texts = |all: Vec<cassmail_mail::Address>| all.iter().map(ToString::to_string).collect();
    let texts = changed.await.map(texts);
    texts.map_err(|error: AdministrationError| error.to_string())
}

#[tokio::test]
async fn further_senders_are_added_once_and_removed_in_any_spelling() {
    let node = TestNode::build().await;
    let both = ["bob@old.example", "bob@b\u{fc}cher.example"];
    assert_eq!(change(&node, added(&both)).await.unwrap(), both);
    let again = added(&["BOB@old.example", "bob@xn--bcher-kva.example"]);
    assert_eq!(change(&node, again).await.unwrap(), both);
    let other = removed("bob@xn--bcher-kva.example");
    assert_eq!(change(&node, other.clone()).await.unwrap(), both[..1]);
    let bob = address("bob@here.example");
    let left = node.administration.further_senders(&bob).await.unwrap();
    assert_eq!(left, [address(both[0])]);
    let missing = change(&node, other).await.unwrap_err();
    assert!(
        missing.ends_with("cassmail account senders bob@here.example"),
        "{missing}"
    );
}

/// Users of another domain of the same server are strangers, too.
#[tokio::test]
async fn an_address_of_this_server_is_no_further_sender() {
    let node = TestNode::build().await;
    let refused = change(&node, added(&["boss@also.example"]))
        .await
        .unwrap_err();
    assert!(
        refused.ends_with("cassmail alias add boss@also.example bob@here.example"),
        "{refused}"
    );
    assert_eq!(
        change(&node, SendersChange::default()).await.unwrap(),
        [""; 0]
    );
}

#[tokio::test]
async fn further_senders_are_limited() {
    let node = TestNode::build().await;
    let many: Vec<String> = (0..101).map(|n| format!("bob{n}@old.example")).collect();
    let many: Vec<&str> = many.iter().map(String::as_str).collect();
    assert_eq!(change(&node, added(&many[..100])).await.unwrap().len(), 100);
    let refused = change(&node, added(&many[100..])).await.unwrap_err();
    assert!(refused.starts_with("expected at most 100 "), "{refused}");
}

/// An earlier version writes the profile without these addresses, as this one does if there are
/// none.
#[tokio::test]
async fn further_senders_survive_changes_of_the_account_and_go_with_it() {
    let node = TestNode::build().await;
    let bob = address("bob@here.example");
    change(&node, added(&["bob@old.example"])).await.unwrap();
    let id = node.directory.account(&bob).await.unwrap().unwrap();
    node.administration.set_logins(&bob, true).await.unwrap();
    let left = node.administration.further_senders(&bob).await.unwrap();
    assert_eq!(left.len(), 1);
    node.administration.remove_account(&bob).await.unwrap();
    let left = cassmail_store::sets::further_senders(&*node.store, id).await;
    assert_eq!(left.unwrap(), []);
    node.add_account("bob@here.example").await;
    let left = node.administration.further_senders(&bob).await.unwrap();
    assert_eq!(left, []);
}
