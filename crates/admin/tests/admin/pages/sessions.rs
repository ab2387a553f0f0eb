//! Login, logout, cookies, and the end of sessions.

use std::time::Duration;

use cassmail_admin::Transport;
use serde_json::json;

use super::{PASSWORD, with_accounts};
use crate::test_api::TestApi;

#[tokio::test]
async fn the_login_form_leads_to_the_page_that_was_asked_for() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    let typed = [("name", "alice"), ("password", "not her password")];
    let refused = browser
        .submit("/accounts?q=bob", "Log in", &typed)
        .await
        .expect(403);
    refused.lacks("not her password");
    let page = browser
        .press(&refused, "Log in", &[("password", PASSWORD)])
        .await;
    assert_eq!(page.expect(200).path, "/accounts?q=bob");
}

#[tokio::test]
async fn the_login_says_how_to_create_the_first_administrator() {
    let api = TestApi::empty();
    api.browser().open("/").await.shows("cassmail admin add");
    api.administrator("alice", json!({})).await;
    api.browser().open("/").await.lacks("cassmail admin add");
}

#[tokio::test]
async fn requests_without_a_session_are_redirected_to_the_login_and_back() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    assert!(!browser.is_in().await);
    let answer = browser.get("/?a=b%26c").await;
    assert_eq!(answer.status, 303);
    assert_eq!(answer.header("location"), "/login?to=%2F%3Fa%3Db%2526c");
    let login = browser.get("/login?to=%2F%3Fa%3Db").await;
    assert_eq!(login.status, 200);
    assert_eq!(login.kind, "text/html; charset=utf-8");
    assert!(
        login.text.contains("name=\"to\" value=\"/?a=b\""),
        "{}",
        login.text
    );
    let fields = [("name", "alice"), ("password", PASSWORD), ("to", "/?a=b")];
    let answer = browser.post("/login", &fields).await;
    assert_eq!(
        (answer.status.as_u16(), answer.header("location")),
        (303, "/?a=b")
    );
    assert!(browser.is_in().await);
    // A form that was sent without a session is not sent again after the login.
    let mut stranger = api.browser();
    let answer = stranger.post("/logout", &[]).await;
    assert_eq!(answer.header("location"), "/login");
}

#[tokio::test]
async fn a_login_never_redirects_to_another_site() {
    let api = with_accounts().await;
    for to in ["https://evil.example/", "//evil.example", "/\\evil.example"] {
        let fields = [("name", "alice"), ("password", PASSWORD), ("to", to)];
        let answer = api.browser().post("/login", &fields).await;
        assert_eq!(
            (answer.status.as_u16(), answer.header("location")),
            (303, "/")
        );
    }
}

#[tokio::test]
async fn session_cookies_are_http_only_and_bound_to_the_host() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    let answer = browser.log_in("alice", PASSWORD).await;
    let cookie = answer.header("set-cookie");
    assert!(cookie.starts_with("__Host-cassmail="), "{cookie}");
    assert!(
        cookie.ends_with("; Path=/; HttpOnly; SameSite=Strict; Secure"),
        "{cookie}"
    );
    let secret = browser.cookie.strip_prefix("__Host-cassmail=").unwrap();
    assert_eq!(secret.len(), 64);
    let mut in_clear = api.browser();
    in_clear.transport = Transport::Clear;
    let answer = in_clear.log_in("alice", PASSWORD).await;
    let cookie = answer.header("set-cookie");
    assert!(cookie.starts_with("cassmail="), "{cookie}");
    assert!(
        cookie.ends_with("; Path=/; HttpOnly; SameSite=Strict"),
        "{cookie}"
    );
    assert!(in_clear.is_in().await);
    // Without TLS others on the network could have set the cookie, so it is not valid over TLS.
    in_clear.transport = Transport::Secured;
    assert!(!in_clear.is_in().await);
}

#[tokio::test]
async fn wrong_passwords_are_refused_and_limited() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    for name in ["alice", "unknown", "<script>alert(1)</script>"] {
        let answer = browser.log_in(name, "wrong").await;
        assert_eq!(answer.status, 403, "{answer:?}");
        assert_eq!(answer.header("set-cookie"), "");
        assert!(answer.text.contains("name or password"), "{}", answer.text);
        assert!(answer.text.contains("role=\"alert\""), "{}", answer.text);
    }
    let answer = browser.log_in("alice", PASSWORD).await;
    assert_eq!(answer.status, 429, "{answer:?}");
    assert!(!browser.is_in().await);
}

#[tokio::test]
async fn logging_out_ends_the_session_on_the_server() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    browser.enter().await;
    let cookie = browser.cookie.clone();
    let form = browser.open("/").await.form("Log out");
    let answer = browser
        .post(&form.action, &[("form_token", form.value("form_token"))])
        .await;
    assert_eq!(
        (answer.status.as_u16(), answer.header("location")),
        (303, "/login")
    );
    assert!(
        answer.header("set-cookie").contains("Max-Age=0"),
        "{answer:?}"
    );
    browser.cookie = cookie;
    assert!(!browser.is_in().await);
}

#[tokio::test]
async fn a_session_ends_after_half_an_hour_without_requests() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    browser.enter().await;
    api.clock.advance(Duration::from_mins(29));
    assert!(browser.is_in().await);
    api.clock.advance(Duration::from_mins(29));
    assert!(browser.is_in().await);
    api.clock.advance(Duration::from_mins(30));
    assert!(!browser.is_in().await);
}

#[tokio::test]
async fn a_session_ends_after_twelve_hours() {
    let api = with_accounts().await;
    let mut browser = api.browser();
    browser.enter().await;
    for _ in 0..35 {
        api.clock.advance(Duration::from_mins(20));
        assert!(browser.is_in().await);
    }
    api.clock.advance(Duration::from_mins(20));
    assert!(!browser.is_in().await);
}

#[tokio::test]
async fn a_changed_password_ends_all_sessions() {
    let api = with_accounts().await;
    api.administrator("dave", json!({})).await;
    let (mut alice, mut dave) = (api.browser(), api.browser());
    alice.enter().await;
    assert_eq!(dave.log_in("dave", PASSWORD).await.status, 303);
    let new = json!({ "password": PASSWORD });
    let path = "/v1/administrators/alice/password";
    assert_eq!(api.put(path, &new).await.status, 204);
    assert!(!alice.is_in().await);
    assert!(dave.is_in().await);
    assert_eq!(api.delete("/v1/administrators/dave").await.status, 204);
    assert!(!dave.is_in().await);
    // A new administrator with the same name does not get the old session.
    api.administrator("dave", json!({})).await;
    assert!(!dave.is_in().await);
}

#[tokio::test]
async fn an_administrator_has_at_most_twenty_sessions() {
    let api = with_accounts().await;
    let mut browsers = Vec::new();
    for _ in 0..21 {
        let mut browser = api.browser();
        browser.enter().await;
        api.clock.advance(Duration::from_secs(1));
        browsers.push(browser);
    }
    let mut open = Vec::new();
    for browser in &mut browsers {
        open.push(browser.is_in().await);
    }
    assert_eq!(open.iter().filter(|is_open| **is_open).count(), 20);
    assert!(!open[0], "the one that was not used for longest ends");
}

#[tokio::test]
async fn changed_permissions_apply_to_open_sessions() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let drain = browser.open("/nodes").await.form("Drain");
    api.set(
        "/v1/administrators/alice",
        json!({ "scopes": ["domains:read"] }),
    )
    .await;
    browser.open("/").await.lacks("href=\"/nodes\"");
    browser
        .load("/nodes")
        .await
        .expect(403)
        .shows("service:read");
    browser
        .send(&drain)
        .await
        .expect(403)
        .shows("service:write");
    assert_eq!(api.shown("/v1/store").await["drained"], false);
}

#[tokio::test]
async fn a_page_that_loads_itself_again_does_not_keep_the_session_open() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    api.clock.advance(Duration::from_mins(29));
    assert_eq!(browser.get("/?again=yes").await.status, 200);
    api.clock.advance(Duration::from_mins(1));
    assert!(!browser.is_in().await);
}
