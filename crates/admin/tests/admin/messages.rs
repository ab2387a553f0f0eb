//! `/v1/messages`.

use std::time::Duration;

use cassmail_mail::{AccountId, Address, IdMinter, MessageId, NodeId, ReversePath, UnixTime};
use cassmail_store::directory::{AddressEntry, put_domain_handover};
use cassmail_store::traces::{
    AcceptedMessage, EventId, EventKind, MailboxMessage, RefusedCommand, RejectReason, RemovedBy,
    ResolvedRecipient, SmtpDetails, TraceEvent,
};
use serde_json::{Value, json};

use crate::test_api::{FakeStoreControl, TestApi};

const NOW: u64 = 1_700_000_000_000_000;
const HOUR: u64 = 3_600_000_000;

fn address(text: &str) -> Address {
    text.parse().unwrap()
}

/// A message to the alias sales of bob, with its history.
struct TracedMessage {
    api: TestApi,
    minter: IdMinter,
    message: MessageId,
}

impl TracedMessage {
    async fn told() -> Self {
        let api = TestApi::with_accounts().await;
        let minter = IdMinter::new(NodeId::from_random(3));
        let message = minter.mint(UnixTime::from_micros(NOW - 3 * HOUR));
        let story = Self {
            api,
            minter,
            message,
        };
        let bob = story.account("bob@here.example").await;
        let of = MailboxMessage {
            message,
            account: bob,
            user: address("bob@here.example"),
        };
        let removed = EventKind::Removed {
            messages: vec![message],
            account: bob,
            user: address("bob@here.example"),
            by: RemovedBy::Owner,
        };
        story.record(3, story.refusal()).await;
        story.record(3, story.accepted_message(bob)).await;
        story
            .record(2, EventKind::Retrieved { of, octets: 1300 })
            .await;
        story.record(1, removed).await;
        story
    }

    async fn account(&self, text: &str) -> AccountId {
        let entry = self.api.store.resolve(address(text)).await.unwrap();
        let Some(AddressEntry::Account { id, .. }) = entry else {
            panic!("an account");
        };
        id
    }

    fn accepted_message(&self, account: AccountId) -> EventKind {
        EventKind::Accepted(Box::new(AcceptedMessage {
            message: self.message,
            smtp_details: SmtpDetails {
                helo: "client.example".to_owned(),
                with: "ESMTPS".to_owned(),
                tls: Some("TLSv1.3".to_owned()),
            },
            user: None,
            reverse_path: ReversePath::Null,
            size: 1234,
            header_id: Some("m1@far.example".to_owned()),
            recipients: vec![ResolvedRecipient {
                named: Some(address("sales@here.example")),
                accounts: vec![account],
                copies: Vec::new(),
                forwarders: Vec::new(),
            }],
            checks: Vec::new(),
            details: None,
        }))
    }

    fn refusal(&self) -> EventKind {
        EventKind::Refused(Box::new(RefusedCommand {
            command: "RCPT".to_owned(),
            message: Some(self.message),
            user: None,
            reverse_path: Some(ReversePath::Null),
            recipients: Vec::new(),
            about: Some("<unknown@here.example>".to_owned()),
            recipient: Some(address("unknown@here.example")),
            reply: "550 5.1.1 Recipient address rejected: User unknown".to_owned(),
            reason: RejectReason::UnknownRecipient,
            checks: Vec::new(),
            details: None,
        }))
    }

    async fn record(&self, hours_ago: u64, kind: EventKind) {
        let at = UnixTime::from_micros(NOW - hours_ago * HOUR);
        let event = TraceEvent {
            id: EventId(self.minter.mint(at)),
            node: "mx.here.example".to_owned(),
            session: Some(0x2a),
            source: Some("192.0.2.7".parse().unwrap()),
            kind,
        };
        let keep = Duration::from_hours(24);
        self.api.store.record([event].into(), keep).await.unwrap();
    }

    /// Makes a domain older than the events.
    async fn backdate(&self, domain: &str) {
        let (domain, at) = (
            domain.parse().unwrap(),
            UnixTime::from_micros(NOW - 4 * HOUR),
        );
        put_domain_handover(&*self.api.store, &domain, at)
            .await
            .unwrap();
    }

    /// How many events and audit records a new administrator of these domains sees.
    async fn seen_by(&self, domains: &[&str]) -> (usize, usize) {
        let token = self.api.token(json!({ "domains": domains })).await;
        let get = async |path: &str| self.api.as_(&token, "GET", path, "").await;
        let events = get("/v1/messages").await.json()["events"].take();
        let events = events.as_array().unwrap().len();
        let one = get(&format!("/v1/messages/{}", self.message)).await;
        assert_eq!(one.status, if events == 0 { 404 } else { 200 });
        (
            events,
            get("/v1/audit").await.text.matches(r#""action""#).count(),
        )
    }

    async fn search(&self, query: &str) -> Vec<Value> {
        let found = self.api.get(&format!("/v1/messages?{query}")).await;
        assert_eq!(found.status, 200, "{found:?}");
        assert!(found.json().get("next").is_none());
        found.json()["events"].as_array().unwrap().clone()
    }
}

#[tokio::test]
async fn a_message_is_shown_with_its_history_and_its_mailboxes() {
    let story = TracedMessage::told().await;
    let id = story.message;
    let told = story.api.get(&format!("/v1/messages/{id}")).await.json();
    assert_eq!(told["id"], id.to_string());
    let events = told["events"].as_array().unwrap();
    let words: Vec<_> = events.iter().map(|event| &event["event"]).collect();
    assert_eq!(words, ["refused", "accepted", "retrieved", "removed"]);
    let accepted = &events[1];
    assert_eq!(accepted["from"], "");
    assert_eq!(accepted["size"], 1234);
    assert_eq!(accepted["message_id"], "m1@far.example");
    assert_eq!(accepted["tls"], "TLSv1.3");
    assert_eq!(accepted["session"], "0000002a");
    assert_eq!(accepted["source"], "192.0.2.7");
    let recipient = json!({ "address": "sales@here.example", "accounts": ["bob@here.example"] });
    assert_eq!(accepted["recipients"][0], recipient);
    assert_eq!(events[0]["rule"], "unknown-recipient");
    assert_eq!(
        events[0]["reply"],
        "550 5.1.1 Recipient address rejected: User unknown"
    );
    assert_eq!(events[3]["by"], "owner");
    let place = &told["places"][0];
    assert_eq!(place["address"], "bob@here.example");
    assert_eq!(place["listed"], false);
}

#[tokio::test]
async fn the_trace_is_searched_by_address_header_source_and_time() {
    let story = TracedMessage::told().await;
    for (query, count) in [
        ("", 4),
        ("address=bob%40here.example", 3),
        ("address=sales%40here.example", 1),
        ("address=unknown%40here.example", 1),
        ("address=carol%40here.example", 0),
        ("message_id=%3Cm1%40far.example%3E", 1),
        ("source=192.0.2.0%2F24", 4),
        ("source=192.0.2.8", 0),
        ("address=bob%40here.example&source=192.0.2.7", 3),
        ("from=1699992000", 2),
        ("until=1699992000", 2),
        ("address=bob%40here.example&until=1699992000", 1),
    ] {
        assert_eq!(story.search(query).await.len(), count, "{query}");
    }
}

#[tokio::test]
async fn pages_of_the_trace_have_no_gaps() {
    let story = TracedMessage::told().await;
    let all = story.search("").await;
    let mut joined = Vec::new();
    let mut query = "/v1/messages?limit=1".to_owned();
    for _ in 0..10 {
        let page = story.api.get(&query).await.json();
        joined.extend_from_slice(page["events"].as_array().unwrap());
        let Some(next) = page["next"].as_str() else {
            break;
        };
        query = format!("/v1/messages?limit=1&after={next}");
    }
    assert_eq!(joined, all);
}

#[tokio::test]
async fn invalid_trace_searches_are_refused_with_a_reason() {
    let api = TestApi::with_accounts().await;
    for (path, status, expected) in [
        ("/v1/messages?source=192.0.0.0%2F8", 422, "at most /24"),
        ("/v1/messages?address=unknown", 422, "address: "),
        ("/v1/messages?after=x", 422, "after: "),
        ("/v1/messages/short", 422, "expected a message ID of 26"),
        ("/v1/messages?subject=x", 400, "subject"),
        (
            "/v1/messages/00000000000000000000000000",
            404,
            "trace.keep_days",
        ),
    ] {
        let problem = api.get(path).await.problem(status);
        assert!(problem.contains(expected), "{path}: {problem}");
    }
}

#[tokio::test]
async fn a_search_without_a_recorded_trace_is_an_error() {
    let store_control = FakeStoreControl {
        has_no_trace: true,
        ..FakeStoreControl::default()
    };
    let api = TestApi::with_store_control(store_control);
    let problem = api.get("/v1/messages?source=192.0.2.7").await.problem(409);
    assert!(problem.contains("set trace.keep_days"), "{problem}");
}

#[tokio::test]
async fn events_are_found_by_type_rule_mark_and_domain() {
    let story = TracedMessage::told().await;
    let mut marked = story.accepted_message(story.account("bob@here.example").await);
    if let EventKind::Accepted(accepted) = &mut marked {
        accepted.checks = vec!["marked rule=dmarc".to_owned()];
    }
    story.record(1, marked).await;
    assert_eq!(story.search("event=accepted").await.len(), 2);
    let refused = story.search("rule=unknown-recipient").await;
    assert_eq!(refused.len(), 1);
    assert_eq!(refused[0]["refused_recipient"], "unknown@here.example");
    let marked = story.search("marked=true").await;
    assert_eq!((marked.len(), &marked[0]["marked"]), (1, &json!(true)));
    assert_eq!(story.search("domain=here.example").await.len(), 5);
    assert_eq!(story.search("domain=there.example").await.len(), 0);
    let problem = story.api.get("/v1/messages?event=lost").await.problem(422);
    assert!(problem.contains("accepted, refused"), "{problem}");
}

#[tokio::test]
async fn a_hosted_domain_selects_no_mail_of_other_customers_unless_the_search_is_wide() {
    let story = TracedMessage::told().await;
    let api = &story.api;
    for (recipient, sender, author) in [
        ("ann@one.example", "a@far.example", "a@far.example"),
        ("kim@lab.one.example", "a@far.example", "a@far.example"),
        ("ben@two.example", "forged@one.example", "a@far.example"),
        ("eve@three.example", "a@far.example", "boss@one.example"),
    ] {
        api.domain(address(recipient).domain().as_str()).await;
        api.account(recipient).await;
        let mut event = story.accepted_message(story.account(recipient).await);
        if let EventKind::Accepted(accepted) = &mut event {
            accepted.recipients[0].named = Some(address(recipient));
            accepted.reverse_path = ReversePath::Mailbox(address(sender));
            accepted.details.get_or_insert_default().author = Some(address(author));
        }
        story.record(1, event).await;
    }

    let events = story.search("domain=one.example").await;
    assert_eq!(events.len(), 1);
    assert_eq!(events[0]["recipients"][0]["address"], "ann@one.example");
    assert_eq!(story.search("domain=one.example&wide=true").await.len(), 4);
    assert_eq!(story.search("domain=far.example").await.len(), 4);

    // The last report for a customer is made after their domain is removed.
    let purged = api.post("/v1/domains/one.example/purge", &json!({})).await;
    assert_eq!(purged.status, 200, "{purged:?}");
    assert_eq!(story.search("domain=one.example").await.len(), 1);
}

#[tokio::test]
async fn administrators_of_a_domain_see_nothing_of_other_customers() {
    let story = TracedMessage::told().await;
    let api = &story.api;
    api.domain("there.example").await;
    api.account("tom@there.example").await;
    story.backdate("there.example").await;
    let token = api.token(json!({ "domains": ["there.example"] })).await;
    let get = async |path: &str| api.as_(&token, "GET", path, "").await;
    let path = format!("/v1/messages/{}", story.message);
    get(&path).await.problem(404);
    assert_eq!(
        get("/v1/messages?domain=here.example").await.json()["events"],
        json!([])
    );

    let mut shared = story.accepted_message(story.account("bob@here.example").await);
    if let EventKind::Accepted(accepted) = &mut shared {
        accepted.user = Some(address("carol@here.example"));
        accepted.checks = vec!["entry=@here.example".to_owned()];
        accepted.recipients.push(ResolvedRecipient {
            named: Some(address("tom@there.example")),
            accounts: vec![story.account("tom@there.example").await],
            copies: vec![story.account("bob@here.example").await],
            forwarders: Vec::new(),
        });
    }
    story.record(1, shared).await;
    let forward = cassmail_store::traces::RemoteAttempt {
        message: story.message,
        reverse_path: ReversePath::Mailbox(address("tom@there.example")),
        recipients: vec![address("private@far.example")],
        server: String::new(),
        reply: "250 OK".to_owned(),
        next_at: None,
        alias: None,
        original_sender: None,
    };
    story.record(1, EventKind::Sent(Box::new(forward))).await;
    for path in [
        &*path,
        "/v1/messages",
        "/v1/messages?address=tom@there.example",
    ] {
        let shown = get(path).await;
        assert_eq!(
            shown.json()["events"].as_array().unwrap().len(),
            1,
            "{shown:?}"
        );
        assert!(shown.text.contains("tom@there.example"), "{shown:?}");
        for hidden in ["@here.example", "private", "192.0.2.7", "client.example"] {
            assert!(!shown.text.contains(hidden), "{hidden}: {shown:?}");
        }
    }
    for hidden in [
        "address=sales@here.example",
        "address=bob@here.example",
        "source=192.0.2.7",
    ] {
        let found = get(&format!("/v1/messages?{hidden}")).await;
        assert_eq!(found.json(), json!({ "events": [] }), "{hidden}");
    }
}

#[tokio::test]
async fn the_next_owner_of_a_domain_sees_neither_its_trace_nor_its_audit_log() {
    let story = TracedMessage::told().await;
    let api = &story.api;
    story.backdate("here.example").await;
    let (events, records) = story.seen_by(&["here.example"]).await;
    assert!(events == 4 && records > 1, "{events} {records}");
    let purged = api.post("/v1/domains/here.example/purge", &json!({})).await;
    assert_eq!(purged.status, 200, "{purged:?}");
    api.clock.advance(Duration::from_mins(1));
    api.domain("here.example").await;
    api.account("dora@here.example").await;
    // The records are those of the new account and of the new token.
    assert_eq!(story.seen_by(&["here.example"]).await, (0, 2));
    assert_eq!(story.search("domain=here.example").await.len(), 4);
}

#[tokio::test]
async fn a_renamed_domain_keeps_its_history_and_gets_none_of_its_new_name() {
    let story = TracedMessage::told().await;
    let api = &story.api;
    story.backdate("here.example").await;
    let mut earlier = story.refusal();
    if let EventKind::Refused(refused) = &mut earlier {
        refused.recipient = Some(address("former@new.example"));
    }
    story.record(1, earlier).await;
    let to = json!({ "to": "new.example" });
    let renamed = api.post("/v1/domains/here.example/rename", &to).await;
    assert_eq!(renamed.status, 200, "{renamed:?}");
    assert_eq!(story.seen_by(&["here.example", "new.example"]).await.0, 4);
}

#[tokio::test]
async fn a_vacation_reply_is_told_from_a_report() {
    let story = TracedMessage::told().await;
    for (hours_ago, is_vacation) in [(1, true), (2, false)] {
        let notice = cassmail_store::traces::SenderNotice {
            message: story.message,
            report: story.message,
            reverse_path: ReversePath::Mailbox(address("ann@far.example")),
            recipients: vec![address("bob@here.example")],
            is_vacation,
        };
        story
            .record(hours_ago, EventKind::Notified(Box::new(notice)))
            .await;
    }
    let found = story.search("event=notified").await;
    assert_eq!(
        [&found[0]["vacation"], &found[1]["vacation"]],
        [&json!(true), &Value::Null]
    );
}

#[tokio::test]
async fn each_message_has_one_row_with_its_outcomes_whatever_the_size_of_a_page() {
    let mut story = TracedMessage::told().await;
    let bob = story.account("bob@here.example").await;
    story.message = story.minter.mint(UnixTime::from_micros(NOW - HOUR));
    story.record(1, story.accepted_message(bob)).await;
    let attempt = Box::new(cassmail_store::traces::RemoteAttempt {
        message: story.message,
        reverse_path: ReversePath::Null,
        recipients: vec![address("bob@far.example")],
        server: String::new(),
        reply: "550 No".to_owned(),
        next_at: None,
        alias: Some(address("sales@here.example")),
        original_sender: None,
    });
    for _ in 0..9 {
        story.record(1, EventKind::Deferred(attempt.clone())).await;
    }
    story.record(0, EventKind::Failed(attempt)).await;
    assert_eq!(
        story
            .search("address=sales@here.example&event=failed")
            .await
            .len(),
        1
    );
    for limit in [1, 2, 50] {
        let (mut rows, mut next) = (Vec::new(), Some(String::new()));
        while let Some(after) = next {
            let page = story
                .api
                .get(&format!("/v1/search/messages?limit={limit}{after}"))
                .await
                .json();
            for row in page["messages"].as_array().unwrap() {
                let outcomes = row["outcomes"].as_array().unwrap().iter();
                rows.push(
                    outcomes
                        .map(|one| json!([one["outcome"], one["recipients"][0]]))
                        .collect::<Value>(),
                );
            }
            next = page["next"].as_str().map(|id| format!("&after={id}"));
        }
        let forwarded = [
            ["failed", "bob@far.example"],
            ["delivered", "sales@here.example"],
        ];
        let fetched = [
            ["rejected", "unknown@here.example"],
            ["fetched", "sales@here.example"],
        ];
        assert_eq!(rows, [json!(forwarded), json!(fetched)], "{limit}");
    }
}
