//! Quotas, automatic deletion, sending limits and caps.

use serde_json::{Value, json};

use super::{PASSWORD, with_accounts};
use crate::inbound::{BOB, HERE};
use crate::mailboxes::deliver;

fn page(owner: &str, rule: &str) -> String {
    format!("{}/{rule}", owner.strip_prefix("/v1").unwrap())
}

#[tokio::test]
async fn each_limit_is_set_kept_lifted_and_inherited_again() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (rule, name, expected) in [
        ("quota", "octets", 30_u64 << 30),
        ("quota", "messages", 30),
        ("retention", "days", 30),
        ("retention", "messages", 30),
        ("retention", "octets", 30 << 30),
        ("sending-limits", "messages_per_hour", 30),
        ("sending-limits", "recipients_per_hour", 30),
        ("sending-limits", "remote_recipients_per_day", 30),
    ] {
        let amount = format!("{name}_amount");
        for owner in [HERE, BOB] {
            for (typed, expected) in [
                (&[(name, "own"), (&*amount, "30")][..], json!(expected)),
                (&[], json!(expected)),
                (&[(name, "none")], json!(0)),
                (&[], json!(0)),
                (&[(name, "default")], Value::Null),
            ] {
                browser.change(&page(owner, rule), "Save", typed).await;
                let own = match rule {
                    "sending-limits" => api.shown(&format!("{owner}/{rule}")).await["own"].take(),
                    _ => api.shown(owner).await[rule].take(),
                };
                assert_eq!(own[name], expected, "{owner} {rule} {typed:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_size_is_typed_with_its_unit_and_not_rounded_by_saving_it_again() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let typed = [
        ("octets", "own"),
        ("octets_amount", "1.5"),
        ("octets_unit", "MiB"),
    ];
    browser
        .change(&page(BOB, "quota"), "Save", &typed)
        .await
        .shows("1.5 MiB");
    assert_eq!(api.shown(BOB).await["quota"]["octets"], 3 << 19);
    for octets in [20_u64, 1025, 1_500_000_000, 5 << 40] {
        api.set(&format!("{BOB}/quota"), json!({ "octets": octets }))
            .await;
        browser.change(&page(BOB, "quota"), "Save", &[]).await;
        assert_eq!(api.shown(BOB).await["quota"]["octets"], octets);
    }
}

#[tokio::test]
async fn what_an_account_uses_of_its_quota_is_shown() {
    let api = with_accounts().await;
    api.set(&format!("{BOB}/quota"), json!({ "octets": 20 }))
        .await;
    deliver(&api, 1, "ten octets").await;
    deliver(&api, 2, "ten octets").await;
    api.shown(&format!("{BOB}/quota")).await;
    let mut browser = api.alice().await;
    for path in [
        "/accounts/bob@here.example",
        "/mailboxes/bob@here.example",
        "/accounts?show=full",
    ] {
        browser.open(path).await.shows("20 bytes of 20 bytes");
    }
}

#[tokio::test]
async fn a_customer_sets_quotas_only_up_to_that_of_the_domain() {
    let api = with_accounts().await;
    api.set(&format!("{HERE}/quota"), json!({ "octets": "2GiB" }))
        .await;
    api.administrator("erika", json!({ "domains": ["here.example"] }))
        .await;
    let mut erika = api.browser_of("erika").await;
    let domain = erika.open("/").await;
    domain.shows("2 GiB");
    assert_eq!(domain.link("Change: Quota"), None);
    for (amount, status) in [("1", 200), ("3", 403)] {
        let typed = [("octets", "own"), ("octets_amount", amount)];
        erika
            .submit(&page(BOB, "quota"), "Save", &typed)
            .await
            .expect(status);
        assert_eq!(api.shown(BOB).await["quota"]["octets"], 1 << 30);
    }
}

#[tokio::test]
async fn caps_are_set_stop_a_customer_and_are_lifted() {
    let api = with_accounts().await;
    api.set(&format!("{HERE}/quota"), json!({ "octets": "1GiB" }))
        .await;
    api.administrator("erika", json!({ "domains": ["here.example"] }))
        .await;
    let (mut alice, mut erika) = (api.alice().await, api.browser_of("erika").await);
    let typed = [
        ("accounts", "own"),
        ("accounts_amount", "2"),
        ("aliases", "own"),
        ("aliases_amount", "5"),
        ("octets", "own"),
        ("octets_amount", "9"),
    ];
    alice.change(&page(HERE, "caps"), "Save", &typed).await;
    let expected = json!({ "accounts": 2, "aliases": 5, "octets": 9_u64 << 30 });
    assert_eq!(api.shown(HERE).await["caps"], expected);
    let typed = [("name", "dave"), ("password", PASSWORD)];
    erika
        .submit("/new/account", "Add", &typed)
        .await
        .expect(409)
        .shows("capped");
    alice
        .change(&page(HERE, "caps"), "Save", &[("accounts", "none")])
        .await;
    assert_eq!(
        api.shown(HERE).await["caps"],
        json!({ "aliases": 5, "octets": 9_u64 << 30 })
    );
    erika.change("/new/account", "Add", &typed).await;
}
