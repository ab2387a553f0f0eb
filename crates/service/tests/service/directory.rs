//! Resolves addresses to accounts.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Resolution;
use cassmail_faulty_store::{At, FaultyStore, Script, Side, Verb};
use cassmail_service::AdministrationError;
use cassmail_store::directory::AccountState;
use cassmail_store::{ListedKind, MemoryStore};

use crate::node::{TestNode, address, let_others_work};

async fn resolves_to(node: &TestNode, named: &str) -> Vec<String> {
    match node.directory.resolve(&address(named)).await.unwrap() {
        Resolution::Found(to) => {
            let mut names = Vec::new();
            for receiver in to.accounts {
                let found = node.store.account(receiver.account).await;
                let (profile, _) = found.unwrap().unwrap();
                names.push(profile.address.local().as_str().to_owned());
            }
            names
        }
        other => vec![format!("{other:?}")],
    }
}

#[tokio::test]
async fn case_quotes_and_tags_do_not_matter() {
    let node = TestNode::build().await;
    for named in [
        "bob@here.example",
        "BOB@HERE.EXAMPLE",
        "\"bob\"@here.example",
        "bob+lists@here.example",
        "Bob+@here.example",
    ] {
        assert_eq!(resolves_to(&node, named).await, ["bob"], "{named}");
    }
}

#[tokio::test]
async fn unknown_foreign_and_disabled_recipients_are_distinguished() {
    let node = TestNode::build().await;
    assert_eq!(
        resolves_to(&node, "unknown@here.example").await,
        ["Unknown"]
    );
    assert_eq!(resolves_to(&node, "bob@also.example").await, ["Unknown"]);
    assert_eq!(resolves_to(&node, "bob@far.example").await, ["NotLocal"]);
    assert_eq!(resolves_to(&node, "dave@here.example").await, ["Disabled"]);
    assert_eq!(resolves_to(&node, "+bob@here.example").await, ["Unknown"]);
}

#[tokio::test]
async fn an_address_with_a_tag_of_its_own_comes_first() {
    let node = TestNode::build().await;
    node.add_account("bob+work@here.example").await;
    assert_eq!(
        resolves_to(&node, "bob+work@here.example").await,
        ["bob+work"]
    );
}

#[tokio::test]
async fn postmaster_and_abuse_are_always_there() {
    let node = TestNode::build().await;
    assert_eq!(resolves_to(&node, "postmaster@also.example").await, ["bob"]);
    assert_eq!(resolves_to(&node, "ABUSE@also.example").await, ["bob"]);
    let Resolution::Found(to) = node.directory.resolve_postmaster().await.unwrap() else {
        panic!("there is a postmaster");
    };
    assert_eq!(to.accounts.len(), 1);
}

const LIST_DOMAINS: Verb = Verb::ListRecords(ListedKind::Domain);

/// A node whose store counts its operations from now on. Bob is the postmaster of all domains.
async fn counting_node() -> (TestNode, Script) {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::adjusted_over(Arc::new(store), |_| ()).await;
    script.restart();
    (node, script)
}

async fn has_postmaster(node: &TestNode) -> bool {
    let resolution = node.directory.resolve_postmaster().await.unwrap();
    matches!(resolution, Resolution::Found(_))
}

async fn set_state_of_bob(node: &TestNode, state: AccountState) {
    let bob = address("bob@here.example");
    node.administration.set_state(&bob, state).await.unwrap();
}

#[tokio::test]
async fn clients_that_write_to_postmaster_share_one_search_of_the_domains() {
    let (node, script) = counting_node().await;
    let listing = script.hold(At::Nth(LIST_DOMAINS, 1), Side::Before);
    let release = async {
        let_others_work().await;
        listing.open();
    };
    let (first, second, ()) = tokio::join!(has_postmaster(&node), has_postmaster(&node), release);
    node.advance(Duration::from_mins(4));
    assert!(first && second && has_postmaster(&node).await);
    assert_eq!(script.operations_of(LIST_DOMAINS), 1);
}

#[tokio::test]
async fn a_slow_read_for_one_member_of_an_alias_does_not_delay_those_for_the_others() {
    // The first address that is read is that of the alias.
    for (verb, slow, all) in [(Verb::Resolve, 2, 4), (Verb::Account, 1, 3)] {
        let (node, script) = counting_node().await;
        let members = ["carol", "dave", "bob"].map(|it| address(&format!("{it}@here.example")));
        let team = address("team@here.example");
        let added = node.administration.add_alias(&team, members.to_vec());
        added.await.unwrap();
        script.restart();
        let read = script.hold(At::Nth(verb, slow), Side::Before);
        let release = async {
            let_others_work().await;
            assert_eq!(script.operations_of(verb), all, "{verb:?}");
            read.open();
        };
        let (names, ()) = tokio::join!(resolves_to(&node, "team@here.example"), release);
        assert_eq!(names, ["carol", "bob"]);
    }
}

#[tokio::test]
async fn the_lack_of_a_postmaster_is_cached_for_five_minutes() {
    let (here, script) = counting_node().await;
    let there = TestNode::beside(&here);
    set_state_of_bob(&there, AccountState::Disabled).await;
    assert!(!has_postmaster(&here).await && !has_postmaster(&there).await);
    set_state_of_bob(&there, AccountState::Enabled).await;
    assert!(has_postmaster(&there).await);

    script.restart();
    here.advance(Duration::from_mins(4));
    assert!(!has_postmaster(&here).await);
    assert_eq!(script.operations(), 0);
    here.advance(Duration::from_mins(1));
    assert!(has_postmaster(&here).await);
}

#[tokio::test]
async fn a_cached_postmaster_that_another_node_disables_is_replaced() {
    let here = TestNode::build().await;
    let there = TestNode::beside(&here);
    let of_bob = here.directory.resolve_postmaster().await.unwrap();
    let (name, carol) = ("z.example".parse().unwrap(), address("carol@here.example"));
    let added = there.administration.add_domain(name, Some(carol.clone()));
    added.await.unwrap();
    set_state_of_bob(&there, AccountState::Disabled).await;
    here.advance(Duration::from_secs(30));
    let found = here.directory.resolve_postmaster().await.unwrap();
    assert_ne!(found, of_bob);
    assert_eq!(found, here.directory.resolve(&carol).await.unwrap());
}

#[tokio::test]
async fn domains_without_a_working_postmaster_are_listed() {
    let node = TestNode::build().await;
    let without = async || {
        let domains = node.administration.domains_without_postmaster().await;
        let domains = domains.unwrap();
        domains.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert!(without().await.is_empty());
    let add = async |name: &str, postmaster: Option<&str>| {
        let name = name.parse().unwrap();
        let postmaster = postmaster.map(address);
        node.administration.add_domain(name, postmaster).await
    };
    add("a.example", None).await.unwrap();
    add("b.example", Some("later@b.example")).await.unwrap();
    add("c.example", Some("dave@here.example")).await.unwrap();
    assert_eq!(without().await, ["a.example", "b.example", "c.example"]);
    node.add_account("later@b.example").await;
    node.add_account("postmaster@a.example").await;
    assert_eq!(without().await, ["c.example"]);
    assert!(matches!(
        add("d.example", Some("x@far.example")).await,
        Err(AdministrationError::ForeignTarget(_))
    ));
}

/// RFC 5321 3.9.1.
#[tokio::test]
async fn aliases_resolve_to_each_account_once_and_loops_end() {
    let node = TestNode::build().await;
    let alias = async |name: &str, targets: &[&str]| {
        let targets: Vec<_> = targets.iter().map(|target| address(target)).collect();
        node.administration.add_alias(&address(name), targets).await
    };
    alias(
        "team@here.example",
        &["bob@here.example", "carol@here.example"],
    )
    .await
    .unwrap();
    alias(
        "all@here.example",
        &["team@here.example", "bob@here.example"],
    )
    .await
    .unwrap();
    assert_eq!(
        resolves_to(&node, "all@here.example").await,
        ["bob", "carol"]
    );
    alias("a@here.example", &["b@here.example"]).await.unwrap();
    alias("b@here.example", &["a@here.example", "carol@here.example"])
        .await
        .unwrap();
    assert_eq!(resolves_to(&node, "a@here.example").await, ["carol"]);
    alias("gone@here.example", &["dave@here.example"])
        .await
        .unwrap();
    assert_eq!(resolves_to(&node, "gone@here.example").await, ["Disabled"]);
    assert!(matches!(
        alias("bob@here.example", &["carol@here.example"]).await,
        Err(AdministrationError::AddressInUse(_))
    ));
    assert!(matches!(
        alias("out@here.example", &["x@far.example"]).await,
        Err(AdministrationError::CannotForward(_))
    ));
}

#[tokio::test]
async fn a_catch_all_gets_mail_for_unknown_addresses() {
    let node = TestNode::build().await;
    let domain = || "also.example".parse().unwrap();
    let carol = address("carol@here.example");
    node.administration
        .set_catch_all(domain(), Some(carol))
        .await
        .unwrap();
    assert_eq!(resolves_to(&node, "anything@also.example").await, ["carol"]);
    assert_eq!(resolves_to(&node, "postmaster@also.example").await, ["bob"]);
    node.administration
        .set_catch_all(domain(), None)
        .await
        .unwrap();
    assert_eq!(
        resolves_to(&node, "anything@also.example").await,
        ["Unknown"]
    );
}

#[tokio::test]
async fn a_domain_with_addresses_is_not_removed() {
    let node = TestNode::build().await;
    let here = || "here.example".parse().unwrap();
    let refused = node.administration.remove_domain(here()).await;
    assert!(matches!(refused, Err(AdministrationError::DomainInUse(..))));
    node.administration
        .remove_domain("also.example".parse().unwrap())
        .await
        .unwrap();
    assert_eq!(
        resolves_to(&node, "postmaster@also.example").await,
        ["NotLocal"]
    );
}

#[tokio::test]
async fn changes_by_another_node_are_seen_when_the_cache_expires() {
    let here = TestNode::build().await;
    let there = TestNode::beside(&here);
    assert_eq!(resolves_to(&here, "frank@here.example").await, ["Unknown"]);
    there.add_account("frank@here.example").await;
    assert_eq!(resolves_to(&there, "frank@here.example").await, ["frank"]);
    assert_eq!(resolves_to(&here, "frank@here.example").await, ["Unknown"]);
    here.advance(Duration::from_secs(5));
    assert_eq!(resolves_to(&here, "frank@here.example").await, ["frank"]);

    let bob = address("bob@here.example");
    assert_eq!(resolves_to(&here, "bob@here.example").await, ["bob"]);
    there
        .administration
        .set_state(&bob, AccountState::Disabled)
        .await
        .unwrap();
    assert_eq!(resolves_to(&here, "bob@here.example").await, ["bob"]);
    here.advance(Duration::from_secs(30));
    assert_eq!(resolves_to(&here, "bob@here.example").await, ["Disabled"]);
}

#[tokio::test]
async fn changes_by_this_node_are_seen_at_once() {
    let node = TestNode::build().await;
    assert_eq!(resolves_to(&node, "frank@here.example").await, ["Unknown"]);
    node.add_account("frank@here.example").await;
    assert_eq!(resolves_to(&node, "frank@here.example").await, ["frank"]);
}

#[tokio::test]
async fn a_foreign_domain_is_cached_for_all_its_addresses() {
    let here = TestNode::build().await;
    let there = TestNode::beside(&here);
    for node in [&here, &there] {
        assert_eq!(resolves_to(node, "ann@new.example").await, ["NotLocal"]);
    }
    let added = there
        .administration
        .add_domain("new.example".parse().unwrap(), None);
    added.await.unwrap();
    assert_eq!(resolves_to(&there, "ann@new.example").await, ["Unknown"]);
    assert_eq!(resolves_to(&here, "ben@new.example").await, ["NotLocal"]);
    here.advance(Duration::from_secs(5));
    assert_eq!(resolves_to(&here, "ben@new.example").await, ["Unknown"]);
}
