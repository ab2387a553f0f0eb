//! One's own password and second factor.

use std::time::Duration;

use serde_json::{Value, json};

use super::browser::{Browser, Page};
use super::fixtures::CONFIRMED;
use super::{PASSWORD, with_accounts};
use crate::second_factor::{api_with, code};
use crate::test_api::TestApi;

const KNOWN: (&str, &str) = ("current_password", PASSWORD);
const FACTOR: &str = "/self/second-factor";

async fn with_alice(is_required: bool) -> TestApi {
    let api = api_with(is_required);
    api.administrator("alice", json!({})).await;
    api
}

/// Sets up the second factor of alice; returns its key and the recovery codes.
async fn set_up(api: &TestApi) -> (String, String) {
    let mut browser = api.alice().await;
    let page = browser.open(FACTOR).await;
    let done = browser
        .press(
            &page,
            "Set up",
            &[("code", &code(api, &page.secret())), KNOWN],
        )
        .await;
    assert!(!browser.is_in().await);
    api.clock.advance(Duration::from_secs(30));
    (page.secret(), done.expect(200).secret())
}

async fn after_password(browser: &mut Browser<'_>) -> Page {
    browser
        .submit(
            "/audit",
            "Log in",
            &[("name", "alice"), ("password", PASSWORD)],
        )
        .await
}

async fn has_factor(api: &TestApi) -> Value {
    api.shown("/v1/administrators/alice").await["has_second_factor"].take()
}

#[tokio::test]
async fn the_own_password_is_changed_with_the_current_one_and_ends_the_session() {
    let api = with_accounts().await;
    let (mut browser, new) = (api.alice().await, "a longer password");
    let typed = [
        ("current_password", PASSWORD),
        ("password", new),
        ("repeated", new),
    ];
    browser
        .submit("/self/password", "Change", &typed)
        .await
        .expect(200)
        .lacks(new);
    assert!(!browser.is_in().await);
    assert_eq!(browser.log_in("alice", new).await.status, 303);
    let log = api.get("/v1/audit").await.text;
    assert!(!log.contains(new) && !log.contains(PASSWORD), "{log}");
}

#[tokio::test]
async fn a_wrong_code_keeps_the_key_that_the_app_has() {
    let api = with_alice(false).await;
    let mut browser = api.alice().await;
    let page = browser.open(FACTOR).await;
    let refused = browser
        .press(&page, "Set up", &[("code", "none"), KNOWN])
        .await
        .expect(422);
    assert_eq!(
        (refused.wrong_fields(), refused.secret()),
        (vec!["code"], page.secret())
    );
    assert_eq!(has_factor(&api).await, false);
    assert_ne!(browser.open(FACTOR).await.secret(), page.secret());
    let right = ("code", &*code(&api, &page.secret()));
    let guessed = browser
        .press(
            &refused,
            "Set up",
            &[right, ("current_password", "a guess")],
        )
        .await;
    assert_eq!(guessed.wrong_fields(), ["current_password"]);
    browser
        .press(&refused, "Set up", &[right, KNOWN])
        .await
        .expect(200);
    assert_eq!(has_factor(&api).await, true);
}

#[tokio::test]
async fn the_login_asks_for_the_code_until_it_is_right() {
    let api = with_alice(false).await;
    let (key, recovery_codes) = set_up(&api).await;
    let mut browser = api.browser();
    let asked = after_password(&mut browser).await.expect(200);
    asked.lacks(PASSWORD);
    let refused = browser
        .press(&asked, "Log in", &[("code", "000000")])
        .await
        .expect(403);
    assert_eq!(refused.wrong_fields(), ["code"]);
    assert!(!browser.is_in().await);
    let audit = browser
        .press(&refused, "Log in", &[("code", &code(&api, &key))])
        .await;
    assert_eq!(audit.path, "/audit");
    for page in [audit, browser.open(FACTOR).await] {
        page.lacks(&key);
        page.lacks(recovery_codes.lines().next().unwrap());
    }
}

#[tokio::test]
async fn a_recovery_code_lets_one_in_to_remove_the_second_factor() {
    let api = with_alice(false).await;
    let (_, recovery_codes) = set_up(&api).await;
    let mut browser = api.browser();
    let asked = after_password(&mut browser).await;
    browser
        .press(
            &asked,
            "Log in",
            &[("code", recovery_codes.lines().next().unwrap())],
        )
        .await;
    let refused = browser.submit(FACTOR, "Remove", &[]).await.expect(422);
    assert_eq!(refused.wrong_fields(), ["confirmed"]);
    browser.open(&refused.path).await;
    let guess = [CONFIRMED, ("current_password", "a guess")];
    let refused = browser.press(&refused, "Remove", &guess).await;
    assert_eq!(refused.wrong_fields(), ["current_password"]);
    assert_eq!(has_factor(&api).await, true);
    browser
        .press(&refused, "Remove", &[CONFIRMED, KNOWN])
        .await
        .expect(200);
    assert_eq!(has_factor(&api).await, false);
    assert!(!browser.is_in().await);
}

#[tokio::test]
async fn another_administrator_removes_a_lost_second_factor() {
    let api = with_alice(false).await;
    set_up(&api).await;
    api.administrator("erin", json!({})).await;
    let mut erin = api.browser_of("erin").await;
    let refused = erin
        .submit("/administrators/alice/second-factor", "Remove", &[])
        .await;
    erin.press(&refused.expect(422), "Remove", &[CONFIRMED])
        .await
        .done();
    assert_eq!(has_factor(&api).await, false);
}

#[tokio::test]
async fn while_a_required_second_factor_is_missing_only_its_set_up_and_the_logout_are_open() {
    let api = with_alice(true).await;
    api.domain("secret.example").await;
    let mut browser = api.browser();
    let page = after_password(&mut browser).await.expect(200);
    assert_eq!(page.path, FACTOR);
    let form = page.form("Set up").filled(&[("code", "none"), KNOWN]);
    let refused = browser.send(&form.clone().forged("page", "/domains")).await;
    refused.expect(422).lacks("secret.example");
    let fields = [
        ("form_token", form.value("form_token")),
        ("name", "new.example"),
    ];
    assert_eq!(
        browser
            .post("/new/domain", &fields)
            .await
            .header("location"),
        FACTOR
    );
    assert!(!api.has("/v1/domains/new.example").await);
    assert_eq!(browser.press(&page, "Log out", &[]).await.path, "/login");
    let (key, _) = set_up(&api).await;
    let asked = after_password(&mut browser).await;
    assert_eq!(
        browser
            .press(&asked, "Log in", &[("code", &code(&api, &key))])
            .await
            .path,
        "/audit"
    );
}
