//! Imports of files: first the check, then the import.

use cassmail_admin::api::file_imports::MAX_FILE_SIZE;
use serde_json::json;

use super::with_accounts;

const NEW: &str = "/v1/accounts/new@here.example";

#[tokio::test]
async fn accounts_are_imported_with_the_options_of_their_check() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let list = browser.open("/accounts").await;
    let form = browser.follow(&list, "Import").await;
    let file = "address,password,quota\r\nnew,a long sesame,5\r\nbob,another sesame,5\r\n";
    let typed = [
        ("file", file),
        ("quota_unit", "MiB"),
        ("awaits_import", "yes"),
    ];
    let checked = browser.press(&form, "Check", &typed).await.expect(200);
    checked.shows("new@here.example");
    assert!(!api.has(NEW).await && !checked.text().contains("sesame"));
    assert_eq!(checked.answer.header("cache-control"), "no-store");
    let outcome = browser.press(&checked, "Import 1", &[]).await.expect(200);
    outcome.shows("bob@here.example");
    outcome.lacks(checked.form("Import").value("content"));
    let new = api.shown(NEW).await;
    assert_eq!(
        (&new["quota"]["octets"], &new["awaits_import"]),
        (&json!(5 << 20), &json!(true))
    );
    assert!(api.log_in_to_mail("bob@here.example", "open sesame").await);
    assert!(!api.get("/v1/audit").await.text.contains("sesame"));
}

#[tokio::test]
async fn aliases_are_imported_and_the_same_file_has_nothing_more_to_import() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let typed = [("file", "team: bob, carol\n"), ("domain", "here.example")];
    let checked = browser.submit("/import/aliases", "Check", &typed).await;
    assert!(!api.has("/v1/aliases/team@here.example").await);
    assert_eq!(
        browser.press(&checked, "Import 1", &[]).await.done().rows(),
        ["team@here.example"]
    );
    let again = browser
        .submit("/import/aliases", "Check", &typed)
        .await
        .expect(200);
    assert!(
        again.forms().all(|form| form.action == "/logout"),
        "{again}"
    );
}

#[tokio::test]
async fn a_customer_imports_nothing_into_the_domain_of_another_one() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    api.administrator("erika", json!({ "domains": ["there.example"] }))
        .await;
    let mut erika = api.browser_of("erika").await;
    let file = [(
        "file",
        "new@here.example,a long sesame\nown,a long sesame\n",
    )];
    let checked = erika.submit("/import/accounts", "Check", &file).await;
    erika.press(&checked, "Import 1", &[]).await.expect(200);
    assert!(api.has("/v1/accounts/own@there.example").await && !api.has(NEW).await);
}

#[tokio::test]
async fn the_largest_file_passes_both_steps() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    let line = "team@here.example bob@here.example\n";
    let comments = format!("#{}\n", "x".repeat(998)).repeat(MAX_FILE_SIZE / 1000);
    let file = format!("{line}{comments}");
    let checked = browser
        .submit("/import/aliases", "Check", &[("file", &file)])
        .await;
    browser.press(&checked, "Import 1", &[]).await.done();
    assert!(api.has("/v1/aliases/team@here.example").await);
}

#[tokio::test]
async fn a_file_that_is_too_large_is_refused_with_the_limit() {
    let api = with_accounts().await;
    let mut browser = api.alice().await;
    for (size, status) in [
        (MAX_FILE_SIZE + 1, 422),
        (MAX_FILE_SIZE * 3 / 2, 422),
        (MAX_FILE_SIZE * 2, 413),
    ] {
        let file = "a".repeat(size);
        let refused = browser
            .submit("/import/accounts", "Check", &[("file", &file)])
            .await;
        assert!(refused.answer.text.len() < 100_000);
        refused.expect(status).shows("5 MiB");
    }
}
