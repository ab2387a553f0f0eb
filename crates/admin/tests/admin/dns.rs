//! The DNS records of domains and of the server.

use serde_json::json;

use crate::test_api::TestApi;

#[tokio::test]
async fn the_records_of_a_domain_are_compared_with_the_dns() {
    let api = TestApi::with_accounts().await;
    let records = api.get("/v1/domains/here.example/records").await.json();
    let mx = json!({
        "type": "MX",
        "name": "here.example",
        "value": "10 mx.here.example.",
        "state": "present",
        "found": ["10 mx.here.example."],
        "note": null,
    });
    assert_eq!(records, json!([mx]));
    let unknown = api.get("/v1/domains/other.example/records").await;
    unknown.problem(404);
}

#[tokio::test]
async fn the_server_and_the_way_to_a_recipient_are_checked() {
    let api = TestApi::with_accounts().await;
    let check = api.get("/v1/outbound/check").await.json();
    assert_eq!(check["smarthost"], json!(null));
    let states = check["records"].as_array().unwrap().iter();
    let states: Vec<_> = states.map(|one| (&one["type"], &one["state"])).collect();
    let expected = [
        (json!("A"), json!("present")),
        (json!("PTR"), json!("missing")),
        (json!("TXT"), json!("recommended")),
    ];
    let expected = expected.each_ref().map(|(kind, state)| (kind, state));
    assert_eq!(states, expected);

    let route = async |address: &str| {
        let path = format!("/v1/outbound/routes/{address}");
        api.get(&path).await.json()
    };
    let host = json!({
        "name": "mx.far.example", "address": "198.51.100.1:25", "tls": "if offered",
        "policy": null,
    });
    let remote = json!({ "is_local": false, "hosts": [host], "problem": null });
    assert_eq!(route("ann@far.example").await, remote);
    let local = json!({ "is_local": true, "hosts": [], "problem": null });
    assert_eq!(route("bob@here.example").await, local);
    let none = route("ann@none.example").await;
    let problem = none["problem"].as_str().unwrap();
    assert!(problem.contains("does not exist"), "{problem}");
}

#[tokio::test]
async fn the_zone_of_a_server_that_does_not_send_says_why_it_has_only_mx() {
    let api = TestApi::with_accounts().await;
    let zone = api
        .get("/v1/domains/here.example/records/zone")
        .await
        .json();
    let lines: Vec<_> = zone["text"].as_str().unwrap().lines().collect();
    assert_eq!(lines[0], "here.example. IN MX 10 mx.here.example.");
    assert!(lines[1].ends_with("outbound.mode is off"), "{lines:?}");
}
