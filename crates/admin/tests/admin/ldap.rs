//! Who may do what with passwords in LDAP.

use std::sync::Arc;

use cassmail_mail::{Address, Secret};
use cassmail_service::{LdapAnswer, LdapFuture, LdapOptions, LdapServer};
use serde_json::json;

use crate::test_api::{FakeStoreControl, TestApi};

const BOB: &str = "/v1/accounts/bob%40here.example";
const IMPORT: &str = "/v1/domains/here.example/ldap/import";

/// Has Bob, and accepts each password.
#[derive(Debug)]
struct OnlyBob;

impl LdapServer for OnlyBob {
    fn url(&self) -> &'static str {
        "ldaps://dc1"
    }

    fn check<'a>(&'a self, _: &'a Address, _: Option<&'a Secret>) -> LdapFuture<'a, LdapAnswer> {
        Box::pin(async { Ok(LdapAnswer::Found("cn=bob".to_owned())) })
    }

    fn users(&self) -> LdapFuture<'_, Vec<Vec<String>>> {
        Box::pin(async { Ok(vec![vec!["bob@here.example".to_owned()]]) })
    }
}

/// A server that has imported Bob.
pub(crate) async fn with_ldap() -> TestApi {
    let directory = LdapOptions {
        domains: vec!["here.example".parse().unwrap()],
        servers: vec![Arc::new(OnlyBob)],
    };
    let api = TestApi::with_store_control(FakeStoreControl {
        ldap: vec![directory],
        ..FakeStoreControl::default()
    });
    api.domain("here.example").await;
    for options in [json!({ "check": true }), json!({})] {
        assert_eq!(
            api.post(IMPORT, &options).await.json()["created"],
            json!(["bob@here.example"])
        );
    }
    api
}

#[tokio::test]
async fn who_only_resets_passwords_cannot_switch_an_account() {
    let api = with_ldap().await;
    let help_desk = api.token(json!({ "scopes": ["passwords:write"] })).await;
    let (reset, switch) = (format!("{BOB}/password"), format!("{BOB}/password-source"));
    let local = json!({ "ldap": false, "password": "a long password" });
    api.as_(
        &help_desk,
        "PUT",
        &reset,
        r#"{"password":"a long password"}"#,
    )
    .await
    .problem(409);
    api.as_(&help_desk, "PUT", &switch, &local.to_string())
        .await
        .problem(403);
    assert_eq!(api.get(BOB).await.json()["ldap"], true);
    assert_eq!(api.put(&switch, &local).await.status, 204);
    api.as_(&help_desk, "PUT", &reset, r#"{"password_hash":"{LDAP}"}"#)
        .await
        .problem(409);
}

#[tokio::test]
async fn a_customer_searches_only_their_own_directory_and_tries_no_password() {
    let api = with_ldap().await;
    api.domain("there.example").await;
    let own = api.token(json!({ "domains": ["here.example"] })).await;
    let other = api.token(json!({ "domains": ["there.example"] })).await;
    for (path, body) in [
        (IMPORT, "{}"),
        ("/v1/ldap/check", r#"{"address":"bob@here.example"}"#),
    ] {
        assert_eq!(api.as_(&own, "POST", path, body).await.status, 200);
        api.as_(&other, "POST", path, body).await.problem(403);
    }
    let guess = json!({ "address": "bob@here.example", "password": "of windows" });
    api.as_(&own, "POST", "/v1/ldap/check", &guess.to_string())
        .await
        .problem(403);
    assert_eq!(
        api.post("/v1/ldap/check", &guess).await.json()[0]["found"],
        "cn=bob"
    );
    let audit = api.get("/v1/audit").await.text;
    assert!(
        audit.contains("ldap/check") && !audit.contains("of windows"),
        "{audit}"
    );
}
