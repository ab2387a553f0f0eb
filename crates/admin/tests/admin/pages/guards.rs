//! What stands around every page and form: origin, form token, headers, tags, and missing pages.

use serde_json::{Value, json};

use super::fixtures::{CONFIRMED, RIVAL, with_everything};
use super::{PASSWORD, with_accounts};
use crate::inbound::HERE;

#[tokio::test]
async fn forms_without_the_token_of_the_session_are_refused() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let foreign = api.alice().await.open("/").await.form("Log out");
    for token in ["", "x", foreign.value("form_token")] {
        let form = foreign.clone().forged("form_token", token);
        browser.send(&form).await.expect(403).shows("session");
        assert!(browser.is_in().await);
    }
}

#[tokio::test]
async fn forms_sent_by_other_sites_are_refused() {
    let api = with_accounts().await;
    let (mut browser, mut stranger) = (api.alice().await, api.browser());
    let login = stranger.open("/").await.form("Log in");
    let login = login.set("name", "alice").set("password", PASSWORD);
    let logout = browser.open("/").await.form("Log out");
    for elsewhere in [
        ("sec-fetch-site", "cross-site"),
        ("sec-fetch-site", "same-site"),
        ("origin", "https://evil.example"),
        ("origin", "null"),
    ] {
        for (browser, form) in [(&mut stranger, &login), (&mut browser, &logout)] {
            let answer = browser
                .request("POST", &form.action, &[elsewhere], form.query())
                .await;
            assert_eq!(answer.status, 403, "{answer:?}");
            assert_eq!(answer.header("set-cookie"), "");
        }
    }
    assert!(browser.is_in().await);
}

#[tokio::test]
async fn a_login_cannot_be_as_large_as_a_file() {
    let api = with_accounts().await;
    let kind = [("content-type", "multipart/form-data; boundary=x")];
    let answer = api
        .browser()
        .request("POST", "/login", &kind, "x".repeat(1 << 20))
        .await;
    assert_eq!(answer.status, 413);
}

#[tokio::test]
async fn a_form_never_leads_to_another_site() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let drain = browser.open("/nodes").await.form("Drain");
    for page in ["https://evil.example/", "//evil.example", "/\\evil.example"] {
        assert_eq!(
            browser.send(&drain.clone().forged("page", page)).await.path,
            "/"
        );
    }
}

#[tokio::test]
async fn a_notice_is_shown_only_once() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let page = browser
        .change("/new/domain", "Add domain", &[("name", "new.example")])
        .await;
    assert_eq!(browser.open(&page.path).await.notice(), "");
}

#[tokio::test]
async fn of_two_changes_to_the_same_state_the_second_is_refused_once() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let old = browser.open("/domains/here.example/catch-all").await;
    api.set(HERE, json!({ "postmaster": "carol@here.example" }))
        .await;
    let refused = browser
        .press(&old, "Save", &[("target", "bob@here.example")])
        .await
        .expect(412);
    assert_ne!(refused.problem(), "");
    assert_eq!(api.shown(HERE).await["catch_all"], Value::Null);
    browser.press(&refused, "Save", &[]).await.done();
    assert_eq!(api.shown(HERE).await["catch_all"], "bob@here.example");
}

#[tokio::test]
async fn a_corrected_form_still_belongs_to_the_state_that_was_shown() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let old = browser.open("/domains/here.example/quota").await;
    api.set(&format!("{HERE}/quota"), json!({ "messages": "7" }))
        .await;
    let typed = [("octets", "own"), ("octets_amount", "much")];
    let refused = browser.press(&old, "Save", &typed).await.expect(422);
    let stale = browser
        .press(&refused, "Save", &[("octets_amount", "1")])
        .await
        .expect(412);
    assert_eq!(api.shown(HERE).await["quota"], json!({ "messages": 7 }));
    browser.press(&stale, "Save", &[]).await.done();
    let both = json!({ "messages": 7, "octets": 1 << 30 });
    assert_eq!(api.shown(HERE).await["quota"], both);
}

/// What it sent again would undo a change that another data center has made during a cut.
#[tokio::test]
async fn a_form_requests_only_what_was_changed_in_it() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let requested = async || api.shown("/v1/audit?limit=1").await[0]["new"].take();
    for (page, kept, changed) in [
        ("quota", "octets", "messages"),
        ("retention", "days", "messages"),
        ("caps", "accounts", "aliases"),
        ("sending-limits", "messages_per_hour", "recipients_per_hour"),
    ] {
        api.set(&format!("{HERE}/{page}"), json!({ kept: "1500" }))
            .await;
        let page = format!("/domains/here.example/{page}");
        browser.change(&page, "Save", &[]).await;
        let typed = [(changed, "own"), (&format!("{changed}_amount"), "7")];
        browser.change(&page, "Save", &typed).await;
        let mut limits = requested().await;
        let fields = limits.as_object_mut().unwrap();
        fields.retain(|_, limit| !limit.is_null());
        assert_eq!(limits, json!({ changed: "7" }), "{page}");
    }
    for senders in ["a@far.example", "a@far.example\nb@far.example"] {
        let page = "/accounts/bob@here.example/senders";
        browser.change(page, "Save", &[("add", senders)]).await;
    }
    assert_eq!(requested().await["add"], json!(["b@far.example"]));
}

#[tokio::test]
async fn the_form_of_something_that_was_removed_does_not_create_it_again() {
    let api = with_accounts().await;
    api.add_alias("team@here.example", &["bob@here.example"])
        .await;
    let mut browser = api.alice().await;
    let old = browser.open("/aliases/team@here.example").await;
    api.delete("/v1/aliases/team@here.example").await;
    browser.press(&old, "Save", &[]).await.expect(412);
    assert!(!api.has("/v1/aliases/team@here.example").await);
}

#[tokio::test]
async fn a_customer_neither_opens_the_pages_of_others_nor_sends_their_forms() {
    let api = with_everything().await;
    api.administrator("erika", json!({ "domains": ["here.example"] }))
        .await;
    let (mut alice, mut erika) = (api.alice().await, api.browser_of("erika").await);
    let own = erika.open("/").await.form("Log out");
    let account = "/accounts/rival@rival.example";
    for (path, button, typed) in [
        (
            "/domains/rival.example/catch-all",
            "Save",
            &[("target", "bob@here.example")][..],
        ),
        ("/domains/rival.example/remove", "Remove", &[CONFIRMED]),
        ("/domains/here.example/caps", "Save", &[]),
        (account, "Disable", &[]),
        (account, "Let it send", &[]),
        (
            &format!("{account}/password"),
            "Change",
            &[("password", PASSWORD)],
        ),
        ("/aliases/rivals@rival.example", "Save", &[]),
        ("/inbound/rules?for=rival.example", "Remove: foe", &[]),
        ("/inbound/rules/add", "Add", &[("sender", "a.example")]),
        ("/queue/suppressed", "Remove", &[]),
        ("/nodes", "Drain", &[]),
    ] {
        erika.load(path).await.expect(403).lacks("foe-of");
        let form = alice.open(path).await.form(button).filled(typed);
        let form = form.forged("form_token", own.value("form_token"));
        erika.send(&form).await.expect(403).lacks("foe-of");
    }
    for path in [
        "/mailboxes/rival@rival.example",
        "/domains/rival.example/zone",
    ] {
        erika.load(path).await.expect(403);
    }
    for path in [
        "/accounts?domain=rival.example",
        "/aliases?domain=rival.example",
        "/search?q=riv",
    ] {
        erika.load(path).await.lacks("@rival.example");
    }
    erika
        .open("/accounts/changes?action=remove&all=yes")
        .await
        .lacks(RIVAL);
    erika
        .open("/queue/changes?action=cancel&all=yes")
        .await
        .lacks(RIVAL);
}

#[tokio::test]
async fn what_does_not_exist_has_a_page_that_says_so() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for path in [
        "/domains/nowhere.example",
        "/domains/nowhere.example/quota",
        "/accounts/nobody@here.example",
        "/accounts/nobody@here.example/remove",
        "/aliases/nobody@here.example",
        "/mailboxes/nobody@here.example",
        "/administrators/nobody",
        "/import/nothing",
    ] {
        assert_ne!(browser.load(path).await.expect(404).problem(), "");
    }
}

#[tokio::test]
async fn session_cookies_are_not_valid_for_the_api() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    browser.enter().await;
    for path in ["/v1/self", "/v1/domains", "/metrics"] {
        assert_eq!(browser.get(path).await.status, 401);
    }
}

#[tokio::test]
async fn pages_load_nothing_from_other_sites_and_are_not_cached() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    browser.enter().await;
    let policy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; \
        form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
    for path in ["/", "/login"] {
        let page = browser.get(path).await;
        assert_eq!(page.status, 200);
        assert_eq!(page.header("content-security-policy"), policy);
        assert_eq!(page.header("cache-control"), "no-store");
        assert_eq!(page.header("x-content-type-options"), "nosniff");
        assert_eq!(page.header("x-frame-options"), "DENY");
        assert_eq!(page.header("referrer-policy"), "same-origin");
        for never in [" style=", "<style", "onclick=", "http://", "https://", "//"] {
            assert!(!page.text.contains(never), "{never} in {}", page.text);
        }
        assert_eq!(page.text.matches("<h1>").count(), 1);
    }
}

#[tokio::test]
async fn asset_names_contain_a_digest_of_their_content() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    let page = browser.get("/login").await.text;
    let mut found = 0;
    for part in page.split('"').filter(|part| part.starts_with("/assets/")) {
        let asset = browser.get(part).await;
        assert_eq!(asset.status, 200, "{part}");
        assert_eq!(
            asset.header("cache-control"),
            "public, max-age=31536000, immutable"
        );
        assert!(!asset.text.contains("http://") || asset.kind == "image/svg+xml");
        assert!(asset.text.is_ascii());
        found += 1;
    }
    assert_eq!(found, 3);
}

#[tokio::test]
async fn browsers_get_a_page_for_missing_paths() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    let accept = [("accept", "text/html,application/xhtml+xml,*/*;q=0.8")];
    let stranger = browser
        .request("GET", "/no/such?x=1", &accept, String::new())
        .await;
    assert_eq!(stranger.status, 303, "{stranger:?}");
    assert_eq!(
        stranger.header("location"),
        "/login?to=%2Fno%2Fsuch%3Fx%3D1"
    );
    browser.enter().await;
    let inside = browser
        .request("GET", "/no/such", &accept, String::new())
        .await;
    assert_eq!(inside.status, 404, "{inside:?}");
    assert!(inside.text.contains("no page /no/such"), "{inside:?}");
    assert!(
        inside
            .header("content-security-policy")
            .contains("default-src 'none'")
    );
    let program = api
        .browser()
        .request("GET", "/no/such", &[], String::new())
        .await;
    assert_eq!(program.status, 401, "{program:?}");
    let answer = browser
        .request("GET", "/v1/domains", &accept, String::new())
        .await;
    assert_eq!(answer.status, 401, "a cookie opens pages alone: {answer:?}");
}
