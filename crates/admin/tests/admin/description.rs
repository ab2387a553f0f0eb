//! `/v1/openapi.json` and its copy in the documentation.

use std::collections::BTreeSet;

use cassmail_admin::description;
use serde_json::Value;

use crate::test_api::TestApi;

/// `cargo xtask docs` updates the copy.
#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "not a setting of cassmail, but an option of this test"
)]
fn the_description_in_the_documentation_is_up_to_date() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/openapi.json"
    );
    let text = format!("{:#}\n", description());
    if std::env::var("CASSMAIL_BLESS").is_ok_and(|value| value == "1") {
        std::fs::write(path, &text).unwrap();
    }
    let found = std::fs::read_to_string(path).unwrap_or_default();
    assert!(found == text, "update it with: cargo xtask docs");
}

#[tokio::test]
async fn the_api_serves_its_description() {
    let api = TestApi::empty();
    assert_eq!(api.get("/v1/openapi.json").await.json(), description());
}

/// The closed lists of words in a part of the description, and in all that it refers to.
fn add_closed_lists(whole: &Value, part: &Value, lists: &mut BTreeSet<String>) {
    if let Some(words) = part["enum"].as_array() {
        lists.insert(
            words
                .iter()
                .filter_map(Value::as_str)
                .collect::<Vec<_>>()
                .join("|"),
        );
    }
    let referred = part["$ref"]
        .as_str()
        .and_then(|path| whole.pointer(&path[1..]));
    let fields = part
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.values());
    for child in fields
        .chain(part.as_array().into_iter().flatten())
        .chain(referred)
    {
        add_closed_lists(whole, child, lists);
    }
}

/// A word that is added to one of these breaks each client that was generated before.
#[test]
fn the_closed_lists_in_replies_are_those_of_the_released_descriptions() {
    const RELEASED: &str = "allow|block missing removed";
    let (whole, mut lists) = (description(), BTreeSet::new());
    for calls in whole["paths"].as_object().unwrap().values() {
        for call in calls.as_object().unwrap().values() {
            add_closed_lists(&whole, &call["responses"], &mut lists);
        }
    }
    assert_eq!(Vec::from_iter(lists).join(" "), RELEASED);
}
