//! The MTA-STS policies of hosted domains: setting, serving, and their DNS record.

use std::time::Duration;

use cassmail_admin::Transport;
use cassmail_faulty_store::{At, InjectedFault};
use cassmail_store::directory::DomainEntry;
use cassmail_store::{ErrorKind, Reason, Records as _};
use serde_json::{Value, json};

use crate::audit::last_sentence;
use crate::status::item;
use crate::test_api::{ApiAnswer, TestApi};

const POLICY: &str = "/.well-known/mta-sts.txt";
const HOST: &str = "mta-sts.here.example";
const DAY: Duration = Duration::from_hours(24);

const TESTING: &str =
    "version: STSv1\r\nmode: testing\r\nmx: mx.here.example\r\nmax_age: 86400\r\n";

/// The ID is the start of the SHA-256 hash of [`TESTING`].
const TESTING_RECORD: &str = "v=STSv1; id=71a5e0f74486d231";

async fn set_of(api: &TestApi, domain: &str, mode: &str) -> ApiAnswer {
    let path = format!("/v1/domains/{domain}/mta-sts");
    api.put(&path, &json!({ "mode": mode })).await
}

async fn set(api: &TestApi, mode: &str) {
    let answer = set_of(api, "here.example", mode).await;
    assert_eq!(answer.status, 204, "{answer:?}");
}

async fn policy(api: &TestApi, host: &str) -> ApiAnswer {
    api.visit(Transport::Secured, host, POLICY).await
}

/// The record `_mta-sts`; null if it is not listed.
async fn record(api: &TestApi) -> Value {
    let mut records = api.dns_records().await.into_iter();
    records
        .find(|record| record["name"] == "_mta-sts.here.example")
        .unwrap_or_default()
}

/// A domain in the mode `testing` whose policy can be fetched, with this record in the DNS.
async fn published(text: &str) -> TestApi {
    let api = TestApi::with_public_port(&format!("_mta-sts.here.example TXT {text}")).await;
    api.server.valid_names.lock().push(HOST);
    set(&api, "testing").await;
    api
}

/// RFC 8461 3.2, 3.3.
#[tokio::test]
async fn a_policy_is_served_as_text_at_its_host_alone_and_never_redirected() {
    let api = TestApi::with_public_port("").await;
    assert_eq!(policy(&api, HOST).await.status, 404);
    set(&api, "testing").await;
    for (transport, host) in [
        (Transport::Secured, HOST),
        (Transport::Secured, "MTA-STS.Here.Example.:443"),
        (Transport::Clear, HOST),
    ] {
        let answer = api.visit(transport, host, POLICY).await;
        assert_eq!((answer.status.as_u16(), &*answer.text), (200, TESTING));
        assert!(answer.kind.starts_with("text/plain"), "{answer:?}");
    }
    for host in [
        "here.example",
        "mta-sts.far.example",
        "mta-sts.",
        "mta-sts.<b>",
        "",
    ] {
        assert_eq!(policy(&api, host).await.status, 404, "{host}");
    }
}

#[tokio::test]
async fn a_policy_is_audited_and_shown() {
    let api = TestApi::with_public_port("").await;
    set(&api, "testing").await;
    let sentence = last_sentence(&api).await;
    assert!(
        sentence.starts_with("changed the MTA-STS policy of here.example"),
        "{sentence}"
    );
    let id = TESTING_RECORD.rsplit('=').next();
    let expected = json!({ "mode": "testing", "mx": ["mx.here.example"], "id": id });
    assert_eq!(
        api.get("/v1/domains/here.example").await.json()["mta_sts"],
        expected
    );
}

#[tokio::test]
async fn enforce_needs_a_valid_certificate_for_each_name_of_this_server() {
    let api = TestApi::with_public_port(
        "here.example MX 20 also.here.example
         also.here.example A 192.0.2.1
         here.example MX 30 mx.far.example",
    )
    .await;
    for name in ["also.here.example", "mx.here.example"] {
        let refusal = set_of(&api, "here.example", "enforce").await.problem(422);
        assert!(
            refusal.contains(&format!("valid certificate for {name}")),
            "{refusal}"
        );
        assert_eq!(policy(&api, HOST).await.status, 404);
        api.server.valid_names.lock().push(name);
    }
    set(&api, "enforce").await;
    let expected = "version: STSv1\r\nmode: enforce\r\nmx: also.here.example\r\n\
                    mx: mx.far.example\r\nmx: mx.here.example\r\nmax_age: 604800\r\n";
    assert_eq!(policy(&api, HOST).await.text, expected);
}

#[tokio::test]
async fn enforce_is_refused_if_no_host_is_known_to_be_this_server() {
    let api = TestApi::with_public_port("web.example A 198.51.100.9").await;
    for (domain, host) in [
        ("far.example", "mx.far.example"),
        ("web.example", "web.example"),
    ] {
        api.domain(domain).await;
        let refusal = set_of(&api, domain, "enforce").await.problem(422);
        assert!(refusal.contains(&format!("for {host}")), "{refusal}");
    }
    api.server.valid_names.lock().push("mx.far.example");
    assert_eq!(set_of(&api, "far.example", "enforce").await.status, 204);
}

#[tokio::test]
async fn an_enforced_policy_that_has_lost_its_certificate_is_reported() {
    let api = published(TESTING_RECORD).await;
    api.server.valid_names.lock().push("mx.here.example");
    set(&api, "enforce").await;
    api.server.valid_names.lock().pop();
    let record = record(&api).await;
    assert_eq!(record["state"], "different");
    assert!(
        record.to_string().contains("keep their mail back"),
        "{record}"
    );
}

#[tokio::test]
async fn a_policy_needs_mx_records_but_its_withdrawal_does_not() {
    let api = TestApi::with_public_port("silent.example FAIL timeout").await;
    for (domain, status) in [("none.example", 422), ("silent.example", 503)] {
        api.domain(domain).await;
        let refusal = set_of(&api, domain, "testing").await.problem(status);
        assert!(refusal.contains("needs the MX records"), "{refusal}");
        assert_eq!(set_of(&api, domain, "off").await.status, 204);
        assert_eq!(policy(&api, &format!("mta-sts.{domain}")).await.status, 404);
    }
    set_of(&api, "far.example", "testing").await.problem(404);
}

#[tokio::test]
async fn a_policy_waits_for_the_last_older_node() {
    let api = TestApi::with_public_port("").await;
    api.script.set_older_process(true);
    let refusal = set_of(&api, "here.example", "testing").await.problem(409);
    assert!(refusal.contains("MTA-STS"), "{refusal}");
}

/// RFC 8461 8.3.
#[tokio::test]
async fn after_off_the_mode_none_is_served_for_one_week() {
    let api = published(TESTING_RECORD).await;
    set(&api, "off").await;
    assert_eq!(record(&api).await["state"], "different");
    api.clock.advance(6 * DAY);
    set(&api, "off").await;
    let none = "version: STSv1\r\nmode: none\r\nmax_age: 86400\r\n";
    assert_eq!(policy(&api, HOST).await.text, none);
    api.clock.advance(DAY);
    assert_eq!(policy(&api, HOST).await.status, 404);
    assert_eq!(record(&api).await["state"], "obsolete");
    assert_eq!(
        api.get("/v1/domains/here.example")
            .await
            .json()
            .get("mta_sts"),
        None
    );
}

#[tokio::test]
async fn without_the_store_a_policy_is_unavailable_and_not_missing() {
    let api = published(TESTING_RECORD).await;
    api.script.fail(
        At::All,
        InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine)),
    );
    let answer = policy(&api, HOST).await;
    assert_eq!(
        (answer.status.as_u16(), &*answer.text),
        (503, "Try again later.\n")
    );
}

/// RFC 8461 3.1.
#[tokio::test]
async fn the_record_is_proposed_once_the_policy_host_has_a_certificate() {
    let api = TestApi::with_public_port("").await;
    assert_eq!(record(&api).await, Value::Null);
    set(&api, "testing").await;
    let early = record(&api).await;
    assert_eq!(
        (&early["state"], &early["value"]),
        (&json!("recommended"), &Value::Null)
    );
    assert_eq!(
        early["note"],
        format!("not yet: {HOST} has no valid certificate")
    );
    api.server.valid_names.lock().push(HOST);
    let due = record(&api).await;
    assert_eq!([&due["state"], &due["value"]], ["missing", TESTING_RECORD]);
}

#[tokio::test]
async fn a_record_with_another_id_is_different() {
    assert_eq!(
        record(&published(TESTING_RECORD).await).await["state"],
        "present"
    );
    assert_eq!(
        record(&published("v=STSv1; id=1").await).await["state"],
        "different"
    );
}

#[tokio::test]
async fn a_policy_that_differs_from_the_mx_records_needs_attention() {
    let api = published(TESTING_RECORD).await;
    let name = "here.example".parse().unwrap();
    let mut domain: DomainEntry = api.store.get_record(&name).await.unwrap().unwrap();
    domain.mta_sts.as_mut().unwrap().mx = vec!["old.here.example".parse().unwrap()];
    api.store.put_record(&domain).await.unwrap();
    api.worker.check_dns().await;
    assert_eq!(item(&api, "dns_records").await["total"], 1);
    let note = "the policy lists old.here.example, but the MX records name mx.here.example; to \
                update it: cassmail domain set here.example --mta-sts testing";
    assert_eq!(record(&api).await["note"], note);
}

#[tokio::test]
async fn a_policy_stays_with_its_name_through_renamings() {
    let api = published(TESTING_RECORD).await;
    for (from, to) in [
        ("here.example", "new.example"),
        ("new.example", "third.example"),
        ("third.example", "here.example"),
    ] {
        let path = format!("/v1/domains/{from}/rename");
        assert_eq!(api.post(&path, &json!({ "to": to })).await.status, 200);
        assert_eq!(policy(&api, HOST).await.text, TESTING);
        assert_eq!(policy(&api, "mta-sts.new.example").await.status, 404);
    }
}
