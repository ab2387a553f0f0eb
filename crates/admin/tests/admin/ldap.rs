//! Who may do what with passwords in LDAP.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault, Verb};
use cassmail_service::{
    LdapAnswer, LdapFuture, LdapOptions, LdapQuery, LdapServer, LdapUser, LdapUserState,
};
use cassmail_store::{ErrorKind, Reason};
use serde_json::json;

use crate::test_api::{FakeStoreControl, TestApi};

const BOB: &str = "/v1/accounts/bob%40here.example";
const IMPORT: &str = "/v1/domains/here.example/ldap/import";

/// An LDAP server that has users with these addresses, and accepts any password.
#[derive(Debug)]
struct Users(Vec<String>);

impl LdapServer for Users {
    fn url(&self) -> &'static str {
        "ldaps://dc1"
    }

    fn check<'a>(&'a self, _: LdapQuery<'a>) -> LdapFuture<'a, LdapAnswer> {
        Box::pin(async { Ok(LdapAnswer::Found(entry(&self.0[0]))) })
    }

    fn users(&self) -> LdapFuture<'_, Vec<LdapUser>> {
        Box::pin(async { Ok(self.0.iter().map(|address| entry(address)).collect()) })
    }
}

fn entry(address: &str) -> LdapUser {
    LdapUser {
        dn: "cn=bob".to_owned(),
        id: None,
        state: LdapUserState::Active,
        addresses: vec![address.to_owned()],
    }
}

async fn with_users(addresses: Vec<String>) -> TestApi {
    let directory = LdapOptions {
        domains: vec!["here.example".parse().unwrap()],
        servers: vec![Arc::new(Users(addresses))],
        limits_guesses: None,
        refusal_ttl: Duration::from_mins(1),
    };
    let api = TestApi::with_store_control(FakeStoreControl {
        ldap: vec![directory],
        ..FakeStoreControl::default()
    });
    api.domain("here.example").await;
    api
}

/// A server that has imported Bob.
pub(crate) async fn with_ldap() -> TestApi {
    let api = with_users(vec!["bob@here.example".to_owned()]).await;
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
    let reset = format!("{BOB}/password");
    let switch = format!("{BOB}/password-source");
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

#[tokio::test]
async fn the_audit_log_names_the_accounts_of_a_large_import() {
    let addresses: Vec<_> = (0..2500).map(|n| format!("u{n:04}@here.example")).collect();
    let api = with_users(addresses.clone()).await;
    api.plain_accounts(addresses[1..].to_vec()).await;

    for check in [true, false] {
        let options = json!({ "convert": true, "check": check });
        assert_eq!(
            api.post(IMPORT, &options).await.json()["converted"],
            json!(addresses[1..])
        );
    }

    for address in [&addresses[1], &addresses[2499]] {
        let log = api
            .get(&format!("/v1/audit?resource={address}"))
            .await
            .json();
        assert_eq!(log.as_array().unwrap().len(), 1, "{log}");
        assert_eq!(log[0]["status"], 204);
    }
}

#[tokio::test]
async fn the_audit_log_names_what_an_import_has_created_before_it_broke_off() {
    let addresses: Vec<_> = (0..40).map(|n| format!("u{n}@here.example")).collect();
    let api = with_users(addresses.clone()).await;
    api.script.restart();
    let outage = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    api.script.fail(At::Nth(Verb::CreateAccount, 12), outage);

    api.post(IMPORT, &json!({})).await.problem(503);

    let log = api.get("/v1/audit?limit=100").await.text;
    assert!(
        log.contains("from LDAP") && log.contains(&addresses[0]),
        "{log}"
    );
    for address in addresses {
        let exists = api.get(&format!("/v1/accounts/{address}")).await.status == 200;
        assert_eq!(
            log.contains(&format!("created the account {address}\"")),
            exists,
            "{log}"
        );
    }
}
