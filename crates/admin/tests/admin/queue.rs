//! `/v1/queue`. The service that sends the mail does not run in these tests.

use cassmail_mail::{
    AccountId, Address, Delivery, IdMinter, MessageId, Needs, NodeId, QueueHint, QueuePart,
    RemoteDelivery, ReversePath, SenderOptions, UnixTime,
};
use cassmail_store::Timeout;
use cassmail_store::sets::{HeldSender, SendingStops, SuppressedRecipient, put_sending_stops};
use serde_json::{Value, json};

use crate::test_api::TestApi;

const ENTRIES: &str = "/v1/queue/entries";
const ACTIONS: &str = "/v1/queue/actions";

/// Queues a message of this sender, accepted this number of seconds after the start of the test;
/// returns the ID of its entry.
pub(crate) async fn enqueue(api: &TestApi, second: u64, from: &str, to: &str) -> String {
    let at = UnixTime::from_micros((1_700_000_000 + second) * 1_000_000);
    let id = IdMinter::new(NodeId::from_random(second)).mint(at);
    commit(api, id, at, (from.parse().unwrap(), to.parse().unwrap())).await;
    format!("{id}-0")
}

async fn commit(api: &TestApi, id: MessageId, at: UnixTime, (from, to): (Address, Address)) {
    let account = Some(AccountId::of(&from, 1));
    let part = QueuePart {
        hint: QueueHint::new(to.domain(), account),
        recipients: vec![to],
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Mailbox(from),
        received_at: at,
        surrogate_size: None,
        owners: Vec::new(),
        remote: Some(Box::new(RemoteDelivery {
            account,
            skipped: 0,
            prepended: Box::default(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: vec![part],
        })),
    };
    let mut writer = api.store.begin(id).await.unwrap();
    writer.write("ten octets".into()).await.unwrap();
    let timeout = Timeout(std::time::Duration::from_secs(1));
    let _ = writer.commit(delivery, timeout).await.unwrap();
}

/// A message of bob to ann, and one of carol to someone else.
pub(crate) async fn with_queue() -> (TestApi, String, String) {
    let api = crate::pages::with_accounts().await;
    let bobs = enqueue(&api, 1, "bob@here.example", "ann@far.example").await;
    let carols = enqueue(&api, 2, "carol@here.example", "x@other.example").await;
    (api, bobs, carols)
}

async fn ids(api: &TestApi, query: &str) -> Vec<Value> {
    let page = api.get(&format!("{ENTRIES}{query}")).await.json();
    let entries = page["entries"].as_array().unwrap().iter();
    entries.map(|entry| entry["id"].clone()).collect()
}

#[tokio::test]
async fn the_queue_is_shown_by_destination() {
    let (api, ..) = with_queue().await;
    let shown = api.get("/v1/queue").await.json();
    let waiting = json!({ "hour": 1, "four_hours": 0, "day": 0, "older": 0 });
    let destinations = shown["destinations"].as_array().unwrap();
    assert_eq!(destinations.len(), 2);
    for one in destinations {
        assert_eq!(one["waiting"], waiting);
        assert_eq!(one["state"], "waiting");
        let to = one["to"].as_str().unwrap();
        assert!(["far.example", "other.example"].contains(&to), "{to}");
    }
}

#[tokio::test]
async fn an_entry_is_shown_with_its_recipients_and_times() {
    let (api, id, _) = with_queue().await;
    let shown = api.get(&format!("{ENTRIES}/{id}")).await.json();
    assert_eq!(
        shown,
        json!({
            "id": id, "message": id.trim_end_matches("-0"), "from": "bob@here.example",
            "recipients": [{ "address": "ann@far.example", "state": "waiting" }],
            "size": 10, "accepted_at": 1_700_000_001, "state": "waiting",
            "next_at": 1_700_000_001, "expires_at": 1_700_000_001 + 5 * 86400,
            "attempts": 0, "history": [],
        })
    );
    let missing = format!("{ENTRIES}/{}-7", "0".repeat(26));
    let problem = api.get(&missing).await.problem(404);
    assert!(problem.contains("cassmail message trace 000"), "{problem}");
}

#[tokio::test]
async fn entries_are_listed_page_by_page_and_by_filter() {
    let (api, bobs, carols) = with_queue().await;
    assert_eq!(ids(&api, "").await, [&*bobs, &*carols]);
    assert_eq!(ids(&api, "?to=far.example").await, [&*bobs]);
    assert_eq!(ids(&api, "?provider=Far.example").await, [&*bobs]);
    assert_eq!(
        ids(&api, "?to=Ann@far.example&from=BOB@here.example").await,
        [&*bobs]
    );
    assert_eq!(ids(&api, "?to=@far.example").await, [&*bobs]);
    assert_eq!(ids(&api, "?from=carol@here.example").await, [&*carols]);
    assert_eq!(ids(&api, "?older_than=3600").await, [""; 0]);
    let first = api.get(&format!("{ENTRIES}?limit=1")).await.json();
    assert_eq!(first["entries"][0]["id"], bobs);
    let next = format!("?after={}", first["next"].as_str().unwrap());
    assert_eq!(ids(&api, &next).await, [&*carols]);
    for (query, field) in [
        ("to=@", "to"),
        ("message=x", "message"),
        ("after=x", "after"),
    ] {
        let problem = api.get(&format!("{ENTRIES}?{query}")).await.problem(422);
        assert!(problem.starts_with(&format!("{field}: ")), "{problem}");
    }
}

#[tokio::test]
async fn entries_are_held_released_and_cancelled() {
    let (api, bobs, carols) = with_queue().await;
    let hold = json!({ "action": "hold", "ids": [bobs, format!("{}-7", "0".repeat(26))] });
    let held = api.post(ACTIONS, &hold).await.json();
    assert_eq!(
        (&held["changed"], &held["unchanged"]),
        (&json!(1), &json!(0))
    );
    assert_eq!(held["missing"].as_array().unwrap().len(), 1);
    assert_eq!(ids(&api, "?held=true").await, [&*bobs]);
    assert_eq!(api.get("/v1/queue").await.json()["held"]["hour"], 1);
    let release = json!({ "action": "release", "matching": { "held": true } });
    assert_eq!(api.post(ACTIONS, &release).await.json()["changed"], 1);
    assert_eq!(ids(&api, "?held=true").await, [""; 0]);
    let cancel = json!({ "action": "cancel", "ids": [carols], "report": false });
    assert_eq!(api.post(ACTIONS, &cancel).await.json()["changed"], 1);
    let shown = api.get(&format!("{ENTRIES}/{carols}")).await.json();
    assert_eq!(
        (&shown["state"], &shown["next_at"]),
        (&json!("cancelled"), &Value::Null)
    );
    let log = api.get("/v1/audit?limit=1").await.json();
    assert_eq!(log[0]["new"], cancel);
}

#[tokio::test]
async fn an_action_needs_ids_or_a_filter() {
    let (api, bobs, _) = with_queue().await;
    for body in [
        json!({ "action": "cancel" }),
        json!({ "action": "cancel", "ids": [bobs], "matching": {} }),
        json!({ "action": "cancel", "ids": vec![&bobs; 1001] }),
        json!({ "action": "cancel", "ids": ["x"] }),
    ] {
        let problem = api.post(ACTIONS, &body).await.problem(422);
        assert!(
            problem.starts_with("ids: expected") || problem.contains("\"x\""),
            "{problem}"
        );
    }
    assert_eq!(ids(&api, "").await.len(), 2);
}

#[tokio::test]
async fn a_provider_is_paused_until_it_is_resumed() {
    let (api, ..) = with_queue().await;
    let provider = "/v1/queue/providers/quiet.example";
    let change = |paused: bool| json!({ "paused": paused });
    let done = api.post(provider, &change(true)).await.json();
    assert_eq!(done, json!({ "name": "quiet.example", "paused": true }));
    let quiet = async || {
        let shown = api.get("/v1/queue").await.json();
        let all = shown["destinations"].as_array().unwrap().iter();
        let mut found = all.filter(|one| one["to"] == "quiet.example").cloned();
        found.next()
    };
    let shown = quiet().await.unwrap();
    assert_eq!(shown["state"], "paused");
    assert_eq!(shown["reason"], "4.3.2 paused by an administrator");
    api.post(provider, &change(false)).await.json();
    assert_eq!(quiet().await, None);
    let wrong = api.post("/v1/queue/providers/a%20b", &change(true)).await;
    assert!(wrong.problem(422).starts_with("name: expected"));
}

/// Holds the mail of bob.
pub(crate) async fn hold_bob(api: &TestApi) {
    let address: Address = "bob@here.example".parse().unwrap();
    let stops = SendingStops {
        held_senders: vec![HeldSender {
            account: AccountId::of(&address, 1),
            address,
            since: UnixTime::from_micros(1_700_000_000_000_000),
            reason: "spam".to_owned(),
        }],
        ..SendingStops::default()
    };
    put_sending_stops(&*api.store, &stops).await.unwrap();
}

#[tokio::test]
async fn accounts_that_may_not_send_are_listed_and_released() {
    const SENDERS: &str = "/v1/queue/senders";
    let (api, ..) = with_queue().await;
    assert_eq!(api.get(SENDERS).await.json(), json!([]));
    hold_bob(&api).await;
    let held = json!([
        { "address": "bob@here.example", "since": 1_700_000_000, "reason": "spam" }
    ]);
    assert_eq!(api.get(SENDERS).await.json(), held);
    api.domain("there.example").await;
    let other = api.token(json!({ "domains": ["there.example"] })).await;
    let seen = api.as_(&other, "GET", SENDERS, "").await.json();
    assert_eq!(seen, json!([]));
    let bob = format!("{SENDERS}/BOB%40here.example");
    api.as_(&other, "DELETE", &bob, "").await.problem(403);
    assert_eq!(api.delete(&bob).await.status, 204);
    assert_eq!(api.get(SENDERS).await.json(), json!([]));
    let problem = api.delete(&bob).await.problem(404);
    assert!(problem.contains("cassmail queue senders"), "{problem}");
}

#[tokio::test]
async fn addresses_that_do_not_exist_are_listed_until_they_are_removed() {
    const SUPPRESSED: &str = "/v1/queue/suppressed";
    let (api, ..) = with_queue().await;
    let until = |seconds: u64| UnixTime::from_micros(seconds * 1_000_000);
    let suppressed = |address: &str, until| SuppressedRecipient {
        address: address.parse().unwrap(),
        until,
        reply: "550 5.1.1 no".to_owned(),
    };
    let stops = SendingStops {
        suppressed_recipients: vec![
            suppressed("old@far.example", until(1_600_000_000)),
            suppressed("ghost@far.example", until(1_800_000_000)),
        ],
        ..SendingStops::default()
    };
    put_sending_stops(&*api.store, &stops).await.unwrap();
    let shown = json!([
        { "address": "ghost@far.example", "until": 1_800_000_000, "reply": "550 5.1.1 no" }
    ]);
    assert_eq!(api.get(SUPPRESSED).await.json(), shown);
    let ghost = format!("{SUPPRESSED}/ghost%40far.example");
    assert_eq!(api.delete(&ghost).await.status, 204);
    api.delete(&ghost).await.problem(404);
}

#[tokio::test]
async fn administrators_of_a_domain_see_only_what_it_sends() {
    let (api, bobs, _) = with_queue().await;
    api.domain("there.example").await;
    let own = api.token(json!({ "domains": ["here.example"] })).await;
    let other = api.token(json!({ "domains": ["there.example"] })).await;
    api.as_(&own, "GET", "/v1/queue", "").await.problem(403);
    for (login, count) in [(&own, 2), (&other, 0)] {
        let listed = api.as_(login, "GET", ENTRIES, "").await.json();
        assert_eq!(listed["entries"].as_array().unwrap().len(), count);
    }
    let path = format!("{ENTRIES}/{bobs}");
    assert_eq!(api.as_(&own, "GET", &path, "").await.status, 200);
    api.as_(&other, "GET", &path, "").await.problem(404);
    let hold = json!({ "action": "hold", "ids": [bobs] }).to_string();
    let refused = api.as_(&other, "POST", ACTIONS, &hold).await.json();
    assert_eq!(
        (&refused["changed"], &refused["missing"]),
        (&json!(0), &json!([bobs]))
    );
    let reader = api.token(json!({ "scopes": ["queue:read"] })).await;
    assert_eq!(api.as_(&reader, "GET", "/v1/queue", "").await.status, 200);
    api.as_(&reader, "POST", ACTIONS, &hold).await.problem(403);
}
