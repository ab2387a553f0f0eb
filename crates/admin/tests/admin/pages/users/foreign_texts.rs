//! What users type and what strangers send stays text, in pages and in headers.

use super::fixtures::{PROOF, with_busy_bob, with_forwarding};
use crate::pages::foreign_texts::{AWKWARD, check_has_no_foreign_element};
use crate::pages::with_accounts;

/// Texts with a special meaning in paths, cookies or addresses.
const ODD: [&str; 7] = [
    "",
    "..",
    "../../carol@here.example/vacation",
    "a=b; Domain=evil.example",
    "%00\0\u{202e}\u{1f600}",
    "\"<b>\"@far.example",
    "\"a\r\nBcc: b\"@far.example",
];

#[tokio::test]
async fn what_is_sent_in_any_field_stays_text_and_changes_no_other_account() {
    let long = "\u{e4}".repeat(3000);
    for awkward in AWKWARD.iter().chain(&ODD).chain([&&*long]) {
        let api = with_busy_bob().await;
        let mut bob = api.bob().await;
        for form in bob.offered().await.forms.values() {
            let fields = form.fields.iter().filter(|one| one.name != "form_token");
            for field in fields {
                let page = bob.send(&form.clone().forged(&field.name, awkward)).await;
                check_has_no_foreign_element(&page);
                assert_eq!(bob.cookie.split("; ").count(), 2, "{}", bob.cookie);
                assert!(!page.path.starts_with("/login"), "{}", form.action);
            }
        }
        let pages = bob.offered().await.pages.into_values();
        for page in pages.filter(|page| page.answer.kind.starts_with("text/html")) {
            check_has_no_foreign_element(&page);
        }
        for record in api.shown("/v1/audit").await.as_array().unwrap() {
            let is_own = record["resource"]
                .as_str()
                .unwrap()
                .contains("accounts/bob");
            assert!(is_own || record["who"] == "owner", "{record}");
        }
    }
}

#[tokio::test]
async fn what_is_typed_into_the_login_or_stands_in_a_cookie_stays_text() {
    let api = with_accounts().await;
    let (mut stranger, mut bob) = (api.visitor(), api.bob().await);
    let (form, session) = (stranger.open("/").await.form("Log in"), bob.cookie.clone());
    for awkward in AWKWARD.iter().chain(&ODD) {
        let typed = [("name", *awkward), ("password", *awkward)];
        check_has_no_foreign_element(
            &stranger
                .send(&form.clone().filled(&typed))
                .await
                .expect(403),
        );
        let encoded: String = form_urlencoded::byte_serialize(awkward.as_bytes()).collect();
        check_has_no_foreign_element(&stranger.open(&format!("/login?{encoded}")).await);
        bob.cookie = format!("{session}; __Host-cassmail-notice={encoded}");
        check_has_no_foreign_element(&bob.open("/").await);
    }
}

#[tokio::test]
async fn the_sender_of_filtered_mail_stays_text_and_can_be_allowed() {
    let api = with_accounts().await;
    let odd = "\"<b>/?#%&;\"@far.example";
    api.trace_marked(odd, "bob@here.example").await;
    let mut bob = api.bob().await;
    let page = bob.open("/filtered").await;
    let allowed = bob.press(&page, "Allow", &[]).await.done();
    for page in [&page, &allowed] {
        check_has_no_foreign_element(page);
        assert_eq!(page.rows(), [odd]);
    }
    assert!(allowed.notice().starts_with(odd), "{allowed}");
}

#[tokio::test]
async fn a_target_adds_no_line_to_the_letter_with_its_code() {
    let api = with_forwarding().await;
    let mut bob = api.bob().await;
    let target = "\"carol+x\r\nBcc: eve@far.example\"@here.example";
    let refused = bob
        .submit("/forwarding", "Send code", &[("target", target), PROOF])
        .await;
    assert_eq!(refused.wrong_fields(), ["target"]);
    assert_eq!(api.mail_of("carol@here.example").await, [""; 0]);
}
