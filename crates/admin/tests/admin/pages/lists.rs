//! Searching, paging and sorting.

use std::collections::BTreeSet;

use serde_json::json;

use super::browser::Browser;
use super::fixtures::with_everything;
use super::with_accounts;
use crate::inbound::{BOB, HERE};
use crate::mailboxes::deliver;
use crate::queue::enqueue;

/// The rows from the first page of a list to its last one.
async fn all_rows(browser: &mut Browser<'_>, first: &str) -> Vec<String> {
    let (mut rows, mut page) = (Vec::new(), browser.open(first).await);
    for _ in 0..20 {
        rows.extend(page.rows());
        let Some(next) = page.link("Next") else {
            return rows;
        };
        page = browser.open(next).await;
    }
    panic!("{first} does not end");
}

#[tokio::test]
async fn the_links_of_a_list_reach_each_entry_once() {
    const COUNT: u64 = 101;
    let api = with_accounts().await;
    let name = |number: u64| format!("item{number:03}");
    let addresses = |domain| (0..COUNT).map(move |number| format!("{}@{domain}", name(number)));
    api.plain_accounts(addresses("here.example")).await;
    let suppressed: Vec<_> = addresses("far.example").collect();
    api.stop_sending(
        &[],
        &suppressed.iter().map(String::as_str).collect::<Vec<_>>(),
        "no",
    )
    .await;
    for number in 0..COUNT {
        let name = name(number);
        api.domain(&format!("{name}.example")).await;
        api.add_alias(&format!("{name}@item000.example"), &["bob@here.example"])
            .await;
        api.set_entry(HERE, &format!("{name}.example"), "block")
            .await;
        deliver(&api, number + 200, &format!("Subject: {name}\r\n\r\n")).await;
        enqueue(
            &api,
            number,
            "bob@here.example",
            &format!("{name}@far.example"),
        )
        .await;
        api.create("/v1/tokens", json!({ "label": name, "days": 1 }))
            .await;
    }
    let mut browser = api.alice().await;
    for list in [
        "/accounts",
        "/accounts?domain=here.example&q=item",
        "/accounts?domain=here.example&sort=used",
        "/aliases",
        "/domains",
        "/inbound/rules?for=here.example",
        "/mailboxes/bob@here.example",
        "/queue",
        "/queue/suppressed",
        "/administrators",
        "/audit?resource=inbound",
    ] {
        let mut rows = all_rows(&mut browser, list).await;
        rows.retain(|row| row.contains("item"));
        let different: BTreeSet<_> = rows.iter().collect();
        assert_eq!((rows.len(), different.len()), (101, 101), "{list}");
    }
}

#[tokio::test]
async fn the_links_of_the_list_of_administrators_reach_each_one() {
    let api = with_accounts().await;
    for number in 0..50 {
        api.administrator(&format!("admin{number}"), json!({}))
            .await;
    }
    assert_eq!(
        all_rows(&mut api.alice().await, "/administrators")
            .await
            .len(),
        51
    );
}

#[tokio::test]
async fn with_many_domains_the_domain_of_a_new_address_is_typed() {
    let api = with_accounts().await;
    for number in 0..300 {
        api.domain(&format!("d{number}.example")).await;
    }
    let mut browser = api.alice().await;
    let typed = [
        ("name", "team"),
        ("domain", "here.example"),
        ("targets", "bob@here.example"),
    ];
    browser.change("/new/alias", "Add", &typed).await;
    let found = browser
        .submit("/aliases", "Search", &[("domain", "here.example")])
        .await;
    assert_eq!(found.rows(), ["team@here.example"]);
}

#[tokio::test]
async fn accounts_are_sorted_by_the_head_of_a_column() {
    let api = with_accounts().await;
    api.account("ann@here.example").await;
    deliver(&api, 1, "ten octets").await;
    api.shown(&format!("{BOB}/quota")).await;
    assert!(api.log_in_to_mail("ann@here.example", "open sesame").await);
    let mut browser = api.alice().await;
    let mut list = browser.open("/accounts").await;
    for (head, place, expected) in [
        ("Used", 0, "bob"),
        ("Last login", 2, "ann"),
        ("Address", 0, "ann"),
    ] {
        list = browser.follow(&list, head).await;
        assert_eq!(
            list.rows()[place],
            format!("{expected}@here.example"),
            "{head}"
        );
    }
}

#[tokio::test]
async fn the_filters_of_a_list_leave_what_matches() {
    let api = with_everything().await;
    api.set(
        "/v1/accounts/carol@here.example/state",
        json!({ "state": "disabled" }),
    )
    .await;
    let mut browser = api.alice().await;
    for (list, typed, expected) in [
        ("/accounts", ("q", "ARO"), &["carol@here.example"][..]),
        (
            "/accounts",
            ("domain", "second.example"),
            &["new@second.example"],
        ),
        ("/accounts", ("show", "disabled"), &["carol@here.example"]),
        ("/accounts", ("show", "full"), &["bob@here.example"]),
        (
            "/accounts?domain=here.example",
            ("show", "held"),
            &["bob@here.example"],
        ),
        ("/accounts", ("show", "import"), &["new@second.example"]),
        ("/accounts", ("show", "old-hash"), &[]),
        ("/accounts", ("show", "unused"), &[]),
        ("/aliases", ("q", "tea"), &["team@here.example"]),
        ("/aliases", ("q", "nothing"), &[]),
        ("/domains", ("q", "sec"), &["second.example"]),
    ] {
        let found = browser.submit(list, "Search", &[typed]).await.expect(200);
        assert_eq!(found.rows(), expected, "{found}");
        assert_eq!(
            (found.form("Search").value(typed.0), &*found.problem()),
            (typed.1, "")
        );
    }
}

#[tokio::test]
async fn a_wrong_filter_stays_in_its_field_above_the_problem() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (list, name) in [
        ("/queue", "to"),
        ("/messages", "source"),
        ("/audit", "domain"),
    ] {
        let page = browser.submit(list, "Search", &[(name, "a b")]).await;
        assert_ne!(page.problem(), "", "{page}");
        assert_eq!(page.form("Search").value(name), "a b");
    }
}

#[tokio::test]
async fn the_search_leads_to_what_is_typed() {
    let api = with_everything().await;
    let entry = api.shown("/v1/queue/entries").await["entries"][0].take();
    let (entry, message) = (
        entry["id"].as_str().unwrap(),
        entry["message"].as_str().unwrap(),
    );
    let traced = api.shown("/v1/messages?event=accepted").await["events"][0]["messages"][0].take();
    let traced = traced.as_str().unwrap();
    let mut browser = api.alice().await;
    for (typed, path) in [
        (" Bob@here.example ", "/accounts/bob%40here.example"),
        ("team@here.example", "/aliases/team%40here.example"),
        ("second.example", "/domains/second.example"),
        ("198.51.100.7", "/messages?q=198.51.100.7"),
        ("<m1@far.example>", "/messages?q=%3Cm1"),
        (entry, &format!("/queue/{message}")),
        (traced, &format!("/messages/{traced}")),
    ] {
        let found = browser
            .submit("/search", "Search", &[("q", typed)])
            .await
            .expect(200);
        assert!(found.path.starts_with(path), "{typed}: {found}");
    }
    let found = browser.open("/search?q=riva").await;
    for name in [
        "rival.example",
        "rival@rival.example",
        "rivals@rival.example",
    ] {
        browser.follow(&found, name).await.shows(name);
    }
    assert_eq!(browser.open("/search?q=nothing").await.problem(), "");
}

#[tokio::test]
async fn lists_are_downloaded_with_names_as_text_and_only_what_the_login_may_see() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    for name in ["=2*3@here.example", "kim@there.example"] {
        api.account(name).await;
    }
    api.administrator("hanna", json!({ "domains": ["here.example"] }))
        .await;
    let mut browser = api.browser_of("hanna").await;
    for (list, rows, first) in [
        ("/accounts", 3, "\"'=2*3@here.example\",enabled,0,0,"),
        ("/accounts?q=bob", 1, "\"bob@here.example\","),
        ("/domains", 1, "\"here.example\",3,0,0,0,2023-"),
    ] {
        let page = browser.open(list).await;
        let file = browser.get(page.link("Download CSV").unwrap()).await;
        let lines: Vec<_> = file.text.lines().skip(1).collect();
        assert!(
            file.kind.starts_with("text/csv") && lines.len() == rows && lines[0].starts_with(first),
            "{file:?}"
        );
    }
}
