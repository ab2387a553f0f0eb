//! The second factor of administrators.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Clock as _;
use cassmail_service::administration::administrators::SecondFactorOptions;
use cassmail_store::copy::{CopyOptions, Progress, copy};
use cassmail_store::directory::Administrator;
use cassmail_store::{Records as _, Store, StoreSecret, Timeout};
use serde_json::{Value, json};

use crate::audit::last_sentence;
use crate::pages::PASSWORD;
use crate::roles::add_erika;
use crate::test_api::{FakeStoreControl, TestApi};

const OWN: &str = "/v1/self/second-factor";
const STEP: Duration = Duration::from_secs(30);
const DAY: Duration = Duration::from_hours(24);

/// The administrator erika, who has set up her second factor.
struct Enrolled {
    api: TestApi,
    basic: String,
    secret: String,
    recovery_codes: Value,
}

pub(crate) fn api_with(is_required: bool) -> TestApi {
    let secret = Ok(Some(StoreSecret::of(b"of all nodes")));
    TestApi::with_store_control(FakeStoreControl {
        second_factor: SecondFactorOptions {
            is_required,
            secret,
        },
        ..FakeStoreControl::default()
    })
}

pub(crate) fn code(api: &TestApi, secret: &str) -> String {
    let secret = totp_rs::Secret::try_from_base32(secret).unwrap();
    let app = totp_rs::Builder::new().with_secret(secret).build().unwrap();
    app.generate(api.clock.wall().as_secs()).to_string()
}

impl Enrolled {
    async fn new() -> Self {
        let api = api_with(false);
        let basic = add_erika(&api, json!({})).await;
        let key = api
            .as_(&basic, "POST", &format!("{OWN}/key"), "{}")
            .await
            .json();
        let secret = key["secret"].as_str().unwrap().to_owned();
        let uri = format!("otpauth://totp/cassmail:erika?secret={secret}&issuer=cassmail");
        assert_eq!(key["uri"], uri);
        assert!(key["qr_svg"].as_str().unwrap().starts_with("<svg "));
        let confirm = async |code: &str| {
            let body = json!({ "secret": secret, "code": code }).to_string();
            api.as_(&basic, "POST", OWN, &body).await.json()
        };
        assert_eq!(confirm("none").await["field"], "code");
        let recovery_codes = confirm(&code(&api, &secret)).await["recovery_codes"].take();
        Self {
            api,
            basic,
            secret,
            recovery_codes,
        }
    }

    /// The status of the answer to a code, which is sent some time after the password.
    async fn log_in_after(&self, delay: Duration, code: &str) -> u16 {
        self.answer_after(delay, code).await.0
    }

    async fn answer_after(&self, delay: Duration, code: &str) -> (u16, String) {
        let mut browser = self.api.browser();
        let asked = browser.log_in("erika", PASSWORD).await;
        if asked.status != 200 {
            return (asked.status.as_u16(), asked.text.clone());
        }
        assert!(!browser.is_in().await);
        let (_, rest) = asked.text.split_once(r#"name="pending" value=""#).unwrap();
        let (pending, _) = rest.split_once('"').unwrap();
        self.api.clock.advance(delay);
        let answer = browser
            .post("/login", &[("pending", pending), ("code", code)])
            .await;
        assert_eq!(browser.is_in().await, answer.status == 303);
        (answer.status.as_u16(), answer.text.clone())
    }

    /// Enters wrong codes so slowly that the login throttle forgets each before the next.
    async fn guess_daily(&self, days: usize) {
        for _ in 0..days {
            self.api.clock.advance(DAY);
            assert_eq!(self.log_in("wrong").await, 403);
        }
    }

    async fn log_in(&self, code: &str) -> u16 {
        self.log_in_after(Duration::ZERO, code).await
    }

    fn code(&self) -> String {
        code(&self.api, &self.secret)
    }
}

#[tokio::test]
async fn a_code_is_accepted_once() {
    let erika = Enrolled::new().await;
    assert_eq!(erika.log_in(&erika.code()).await, 403);
    erika.api.clock.advance(STEP);
    assert_eq!(erika.log_in(&erika.code()).await, 303);
    assert_eq!(erika.log_in(&erika.code()).await, 403);
}

#[tokio::test]
async fn a_recovery_code_is_accepted_once_and_only_soon_after_the_password() {
    let erika = Enrolled::new().await;
    let code = erika.recovery_codes[9].as_str().unwrap();
    assert_eq!(erika.log_in_after(10 * STEP, code).await, 403);
    assert_eq!(erika.log_in(&code.to_uppercase()).await, 303);
    assert_eq!(erika.log_in(code).await, 403);
}

#[tokio::test]
async fn a_recovery_code_is_used_up_and_changes_nothing_else() {
    let erika = Enrolled::new().await;
    let stored = async || {
        erika
            .api
            .store
            .list_records::<Administrator>()
            .await
            .unwrap()
    };
    let before = stored().await;
    for (place, expected) in [(0, 303), (4, 303), (0, 403), (4, 403)] {
        let code = erika.recovery_codes[place].as_str().unwrap();
        assert_eq!(erika.log_in(code).await, expected);
    }
    let mut after = stored().await;
    assert_eq!(std::mem::take(&mut after[0].used_recovery_codes).len(), 2);
    assert_eq!(after, before);

    let Enrolled {
        api, basic, secret, ..
    } = &erika;
    api.delete("/v1/administrators/erika/second-factor").await;
    let body = json!({ "secret": secret, "code": erika.code() }).to_string();
    let new = api.as_(basic, "POST", OWN, &body).await.json();
    let first = new["recovery_codes"][0].as_str().unwrap();
    assert_eq!(erika.log_in(first).await, 303);
}

#[tokio::test]
async fn a_used_recovery_code_stays_used_in_a_copy_of_the_store() {
    let mut erika = Enrolled::new().await;
    let codes = erika.recovery_codes.take();
    let [used, unused] = [0, 1].map(|place| codes[place].as_str().unwrap());
    assert_eq!(erika.log_in(used).await, 303);
    let old = std::mem::replace(&mut erika.api, api_with(false));
    let [source, target]: [Arc<dyn Store>; 2] = [old.store.clone(), erika.api.store.clone()];
    let options = CopyOptions {
        max_concurrent: 1,
        timeout: Timeout(DAY),
        now: cassmail_mail::UnixTime::from_secs(0),
    };
    let progress = Progress::default();
    copy(&source, &target, options, &progress).await.unwrap();
    assert_eq!(erika.log_in(used).await, 403);
    assert_eq!(erika.log_in(unused).await, 303);
}

#[tokio::test]
async fn wrong_codes_block_like_wrong_passwords() {
    let erika = Enrolled::new().await;
    for _ in 0..3 {
        assert_eq!(erika.log_in("wrong").await, 403);
    }
    erika.api.clock.advance(STEP);
    assert_eq!(erika.log_in(&erika.code()).await, 429);
}

#[tokio::test]
async fn wrong_codes_in_a_row_cause_a_wait_that_unblocking_does_not_end() {
    let erika = Enrolled::new().await;
    erika.guess_daily(8).await;
    erika.api.delete("/v1/limits/administrators/erika").await;
    let (status, text) = erika.answer_after(Duration::ZERO, &erika.code()).await;
    assert_eq!(status, 429);
    assert!(text.contains("wait about 17 hours"), "{text}");
    assert!(text.contains("A new password ends the wait"), "{text}");
    erika.api.clock.advance(DAY);
    assert_eq!(erika.log_in(&erika.code()).await, 303);
    erika.guess_daily(1).await;
    assert_eq!(erika.log_in(&erika.code()).await, 303);
}

#[tokio::test]
async fn parallel_codes_share_one_attempt() {
    let erika = Enrolled::new().await;
    erika.guess_daily(3).await;
    erika.api.clock.advance(DAY);
    let (one, other) = tokio::join!(erika.log_in("000000"), erika.log_in("000001"));
    assert_eq!((one.min(other), one.max(other)), (403, 429));
}

#[tokio::test]
async fn a_new_password_or_a_recovery_code_ends_the_wait() {
    let erika = Enrolled::new().await;
    erika.guess_daily(3).await;
    assert_eq!(erika.log_in(&erika.code()).await, 429);
    let new = json!({ "password": PASSWORD });
    let set = erika.api.put("/v1/administrators/erika/password", &new);
    assert_eq!(set.await.status, 204);
    assert_eq!(erika.log_in(&erika.code()).await, 303);
    erika.guess_daily(3).await;
    let recovery = erika.recovery_codes[0].as_str().unwrap();
    assert_eq!(erika.log_in(recovery).await, 303);
    assert_eq!(erika.log_in(&erika.code()).await, 303);
}

#[tokio::test]
async fn the_password_opens_the_api_again_only_after_the_removal() {
    let Enrolled { api, basic, .. } = Enrolled::new().await;
    api.as_(&basic, "GET", "/v1/self", "").await.problem(401);
    let erika = "/v1/administrators/erika";
    assert_eq!(api.get(erika).await.json()["has_second_factor"], true);
    let path = format!("{erika}/second-factor");
    let weaker = api.token(json!({ "scopes": ["admins:write"] })).await;
    api.as_(&weaker, "DELETE", &path, "").await.problem(404);
    assert_eq!(api.delete(&path).await.status, 204);
    assert_eq!(api.as_(&basic, "GET", "/v1/self", "").await.status, 200);
}

#[tokio::test]
async fn neither_the_store_nor_the_audit_log_shows_key_or_codes() {
    let erika = Enrolled::new().await;
    let stored = erika
        .api
        .store
        .list_records::<Administrator>()
        .await
        .unwrap();
    let factor = stored[0].second_factor.as_ref().unwrap();
    assert!(factor.key.starts_with("aes-256-gcm:"));
    let recovery = erika.recovery_codes[0].as_str().unwrap();
    assert!(!factor.recovery_codes.contains(&recovery.replace('-', "")));
    let log = erika.api.get("/v1/audit").await.text;
    assert!(log.contains(OWN) && !log.contains(&erika.secret) && !log.contains(recovery));
}

#[tokio::test]
async fn without_a_required_factor_only_its_set_up_and_tokens_are_open() {
    let api = api_with(true);
    let basic = add_erika(&api, json!({})).await;
    api.as_(&basic, "GET", "/v1/self", "").await.problem(401);
    let token = api.token(json!({})).await;
    assert_eq!(api.as_(&token, "GET", "/v1/self", "").await.status, 200);
    let mut browser = api.browser();
    assert_eq!(browser.log_in("erika", PASSWORD).await.status, 303);
    assert_eq!(
        browser.get("/domains").await.header("location"),
        "/self/second-factor"
    );
}

#[tokio::test]
async fn the_set_up_is_refused_while_an_older_node_may_run() {
    let api = api_with(false);
    let basic = add_erika(&api, json!({})).await;
    api.script.set_older_process(true);
    let secret = "A".repeat(32);
    let body = json!({ "secret": secret, "code": code(&api, &secret) });
    let text = api
        .as_(&basic, "POST", OWN, &body.to_string())
        .await
        .problem(409);
    assert!(text.contains("older version"), "{text}");
}

#[tokio::test]
async fn the_audit_log_says_who_has_set_up_and_removed_a_second_factor() {
    let Enrolled { api, .. } = Enrolled::new().await;
    assert_eq!(
        last_sentence(&api).await,
        "erika set up their own second factor"
    );
    api.delete("/v1/administrators/erika/second-factor").await;
    let removed = "removed the second factor of the administrator erika";
    assert_eq!(last_sentence(&api).await, removed);
}
