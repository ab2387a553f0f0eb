//! A thief has a session, and an administrator or the owner shuts them out.

use cassmail_faulty_store::{At, Side};
use cassmail_store::directory::{AddressEntry, Credentials, Profile};
use cassmail_store::traces::RejectReason;
use serde_json::json;

use super::fixtures::{OWN_PASSWORD, TO_NEW_PASSWORD, with_busy_bob, with_forwarding};
use crate::inbound::{BOB, HERE};
use crate::test_api::TestApi;

async fn stored_bob(api: &TestApi) -> (Profile, Credentials) {
    let entry = api.store.resolve("bob@here.example".parse().unwrap()).await;
    let Ok(Some(AddressEntry::Account { id, .. })) = entry else {
        panic!("bob is an account");
    };
    api.store.account(id).await.unwrap().unwrap()
}

/// The request of the thief stands still before each of its operations on the store in turn.
#[tokio::test]
async fn no_request_undoes_a_new_password_or_a_disabling() {
    for action in [
        "/password",
        "/app-passwords",
        "/app-passwords/remove",
        "/forwarding/end",
    ] {
        for step in 1..100 {
            let api = with_busy_bob().await;
            let mut thief = api.bob().await;
            let form = thief.offered().await.forms[action].clone();
            api.script.restart();
            let barrier = api.script.hold(At::Operation(step), Side::Before);
            let mut request = std::pin::pin!(thief.send(&form));
            tokio::select! {
                biased;
                () = barrier.reached() => {}
                _ = &mut request => break,
            }
            let password = json!({ "password": "only the owner knows" });
            api.set(&format!("{BOB}/password"), password).await;
            if action == "/forwarding/end" {
                api.set(&format!("{BOB}/state"), json!({ "state": "disabled" }))
                    .await;
            }
            let (profile, credentials) = stored_bob(&api).await;
            barrier.open();
            request.await;
            let after = stored_bob(&api).await;
            assert!(after == (profile, credentials), "{action}, step {step}");
        }
    }
}

#[tokio::test]
async fn requests_that_a_thief_has_used_up_keep_nobody_from_a_new_password() {
    let api = with_forwarding().await;
    let mut bob = api.bob().await;
    let form = bob.offered().await.forms["/marks"].clone();
    for _ in 0..120 {
        bob.send(&form).await;
    }
    bob.send(&form).await.expect(429);
    bob.change("/password", "Change", &TO_NEW_PASSWORD).await;
    bob.change("/marks", "Save", &[]).await;
}

#[tokio::test]
async fn the_page_is_closed_while_an_older_node_could_set_a_password() {
    let api = with_forwarding().await;
    api.script.set_older_process(true);
    let answer = api.visitor().log_in("bob@here.example", OWN_PASSWORD).await;
    assert_eq!(answer.status, 503);
}

#[tokio::test]
async fn a_renamed_account_does_not_see_who_wrote_to_its_new_address() {
    let api = with_forwarding().await;
    let second = std::time::Duration::from_secs(1);
    let boss = "boss@here.example";
    api.trace_rejected("lawyer@far.example", boss, RejectReason::Unverified)
        .await;
    api.clock.advance(second);
    let renamed = api
        .post(&format!("{BOB}/rename"), &json!({ "to": boss }))
        .await;
    assert!(renamed.status.is_success(), "{renamed:?}");
    api.clock.advance(second);
    api.trace_rejected("shop@far.example", boss, RejectReason::Unverified)
        .await;
    let page = api.user(boss).await.open("/filtered").await;
    page.shows("shop@far.example");
    page.lacks("lawyer");
}

#[tokio::test]
async fn the_password_stays_while_mail_is_fetched_from_an_old_server_with_it() {
    let api = with_forwarding().await;
    let mut bob = api.bob().await;
    let old_server = json!({ "url": "pop3s://old.far.example" });
    api.set(&format!("{HERE}/old-server"), old_server).await;
    let entry = api.store.resolve("bob@here.example".parse().unwrap()).await;
    let Ok(Some(AddressEntry::Account { id, .. })) = entry else {
        panic!("bob is an account");
    };
    api.store
        .change_profile(id, Profile::HAS_OLD_MAILBOX.set(true))
        .await
        .unwrap();
    let refused = bob.submit("/password", "Change", &TO_NEW_PASSWORD).await;
    assert!(refused.problem().contains("old provider"), "{refused}");
}

#[tokio::test]
async fn a_password_in_ldap_opens_the_page_but_has_no_form() {
    let api = crate::ldap::with_ldap().await;
    let mut bob = api.bob().await;
    bob.open("/").await.shows("That of your organization");
    assert_eq!(bob.get("/password").await.status, 403);
}
