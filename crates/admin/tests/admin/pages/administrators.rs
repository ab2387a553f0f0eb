//! The forms for other administrators and for API tokens.

use serde_json::{Value, json};

use super::fixtures::CONFIRMED;
use super::{PASSWORD, with_accounts};

const ERIN: &str = "/v1/administrators/erin";
const LOGIN: [(&str, &str); 2] = [("name", "erin"), ("password", PASSWORD)];

#[tokio::test]
async fn a_new_administrator_may_only_read_unless_more_is_chosen() {
    let api = with_accounts().await;
    api.alice()
        .await
        .change("/new/administrator", "Add", &LOGIN)
        .await;
    let erin = api.shown(ERIN).await;
    assert_eq!(
        (&erin["role"], &erin["extras"]),
        (&json!("read-only"), &json!([]))
    );
    assert!(api.browser_of("erin").await.is_in().await);
    assert!(!api.get("/v1/audit").await.text.contains(PASSWORD));
}

#[tokio::test]
async fn an_administrator_who_is_added_at_a_domain_administers_only_that() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let domain = browser.open("/domains/here.example").await;
    let form = browser.follow(&domain, "Add administrator").await;
    browser.press(&form, "Add", &LOGIN).await.done();
    let erin = api.shown(ERIN).await;
    assert_eq!(
        (&erin["role"], &erin["domains"]),
        (&json!("domain-admin"), &json!(["here.example"]))
    );
    browser.open(&domain.path).await.shows("erin");
}

#[tokio::test]
async fn a_role_is_replaced_by_what_is_chosen() {
    let api = with_accounts().await;
    api.administrator("erin", json!({ "role": "full" })).await;
    let mut browser = api.alice().await;
    let some = [
        ("role", "help-desk"),
        ("reach", "some"),
        ("domains", "here.example"),
    ];
    let custom = [
        ("role", "custom"),
        ("scopes", "audit:read"),
        ("reach", "all"),
        ("domains", ""),
    ];
    for (typed, role, domains, extras) in [
        (&some[..], "help-desk", json!(["here.example"]), json!([])),
        (&custom, "custom", Value::Null, json!([])),
        (
            &[("extras", "mail")],
            "custom",
            Value::Null,
            json!(["mail"]),
        ),
    ] {
        browser
            .change("/administrators/erin/role", "Save", typed)
            .await;
        let erin = api.shown(ERIN).await;
        assert_eq!(
            [&erin["role"], &erin["domains"], &erin["extras"]],
            [&json!(role), &domains, &extras]
        );
    }
}

#[tokio::test]
async fn saving_a_role_as_it_is_shown_changes_no_permission() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for rights in [
        json!({}),
        json!({ "domains": ["here.example"] }),
        json!({ "role": "domain-admin", "domains": ["here.example"], "extras": ["forwards"] }),
        json!({ "role": "help-desk", "extras": ["mail", "senders"] }),
        json!({ "role": "read-only" }),
        json!({ "scopes": ["mail:read"] }),
        json!({ "scopes": ["accounts:read", "accounts:write"] }),
    ] {
        api.administrator("erin", rights.clone()).await;
        let before = api.shown(ERIN).await;
        browser
            .change("/administrators/erin/role", "Save", &[])
            .await;
        assert_eq!(api.shown(ERIN).await, before, "{rights}");
        api.delete(ERIN).await;
    }
}

#[tokio::test]
async fn a_customer_grants_no_more_than_they_have() {
    let api = with_accounts().await;
    api.administrator("dora", json!({ "domains": ["here.example"] }))
        .await;
    let mut dora = api.browser_of("dora").await;
    let form = dora
        .open("/new/administrator")
        .await
        .form("Add")
        .filled(&LOGIN);
    let elsewhere = form
        .clone()
        .filled(&[("reach", "some"), ("domains", "there.example")]);
    dora.send(&elsewhere).await.expect(403);
    dora.send(&form).await.done().lacks("alice");
    assert_eq!(api.shown(ERIN).await["domains"], json!(["here.example"]));
    dora.load("/administrators/alice/password")
        .await
        .expect(404);
}

#[tokio::test]
async fn an_administrator_gets_a_new_password_and_is_removed() {
    let api = with_accounts().await;
    api.administrator("erin", json!({})).await;
    let mut browser = api.alice().await;
    let typed = [("password", "another password")];
    let page = browser
        .change("/administrators/erin/password", "Change", &typed)
        .await;
    assert_eq!(
        api.browser()
            .log_in("erin", "another password")
            .await
            .status,
        303
    );
    let question = browser.follow(&page, "Remove").await;
    browser
        .press(&question, "Remove", &[CONFIRMED])
        .await
        .done();
    assert!(!api.has(ERIN).await);
}

#[tokio::test]
async fn a_token_is_shown_once_and_works_until_it_is_revoked() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let made = browser
        .submit(
            "/new/token",
            "Create",
            &[("label", "backup"), ("days", "7")],
        )
        .await;
    assert_eq!(made.answer.header("cache-control"), "no-store");
    let (secret, bearer) = (made.secret(), format!("Bearer {}", made.secret()));
    assert_eq!(api.as_(&bearer, "GET", "/v1/domains", "").await.status, 200);
    let token = api.shown("/v1/tokens").await[0].take();
    assert_eq!(
        (&token["role"], &token["expires_at"]),
        (&json!("read-only"), &json!(1_700_604_800))
    );
    let list = browser.follow(&made, "Done").await;
    list.lacks(&secret);
    assert!(!api.get("/v1/audit").await.text.contains(&secret));
    let question = browser.follow(&list, "Revoke: backup").await;
    let refused = browser.press(&question, "Revoke", &[]).await.expect(422);
    assert_eq!(refused.wrong_fields(), ["confirmed"]);
    browser.press(&refused, "Revoke", &[CONFIRMED]).await.done();
    assert_eq!(api.as_(&bearer, "GET", "/v1/domains", "").await.status, 401);
}

#[tokio::test]
async fn an_extra_that_is_unticked_is_revoked_with_its_scopes() {
    let api = with_accounts().await;
    let scopes = ["accounts:read", "mail:read", "mail:write"];
    api.administrator("erin", json!({ "scopes": scopes })).await;
    let mut browser = api.alice().await;
    let page = browser.open("/administrators/erin/role").await;
    browser
        .send(&page.form("Save").untick("extras").set("extras", "forwards"))
        .await
        .done();
    let now = api.shown("/v1/administrators/erin").await;
    assert_eq!(now["scopes"], json!(["accounts:read", "forwards:write"]));
}

#[tokio::test]
async fn the_pages_for_others_do_not_spare_anybody_their_own_password() {
    let api = with_accounts().await;
    api.administrator("erin", json!({})).await;
    let mut browser = api.alice().await;
    let form = browser
        .open("/administrators/erin/password")
        .await
        .form("Change");
    let fields = [
        ("form_token", form.value("form_token")),
        ("password", "another long one"),
        ("confirmed", "yes"),
    ];
    for page in ["password", "second-factor"] {
        let answer = browser
            .post(&format!("/administrators/alice/{page}"), &fields)
            .await;
        assert_eq!(answer.header("location"), format!("/self/{page}"));
    }
    assert!(browser.is_in().await);
}
