//! `/v1/store`.

use serde_json::json;

use crate::test_api::{FakeStoreControl, TestApi};

#[tokio::test]
async fn a_backup_is_written_to_the_named_folder() {
    let api = TestApi::empty();
    let body = json!({ "folder": "/backup/today" });
    let done = api.post("/v1/store/backup", &body).await;
    assert_eq!(done.status, 200);
    let report = json!({ "is_well": true, "lines": ["2 segments copied"] });
    assert_eq!(done.json(), report);
    let backups = api.store_control.backups.lock();
    assert_eq!(*backups, [std::path::Path::new("/backup/today")]);
}

#[tokio::test]
async fn a_backup_to_a_relative_folder_is_refused() {
    let api = TestApi::empty();
    let relative = json!({ "folder": "today" });
    assert_eq!(
        api.post("/v1/store/backup", &relative).await.problem(422),
        "folder: expected an absolute path"
    );
    assert!(api.store_control.backups.lock().is_empty());
}

#[tokio::test]
async fn a_check_with_errors_differs_from_a_failed_check() {
    let api = TestApi::empty();
    let found = api.post("/v1/store/check", &json!(null)).await;
    let report = json!({ "is_well": false, "lines": ["1 body is damaged"] });
    assert_eq!((found.status.as_u16(), found.json()), (200, report));
    let api = TestApi::with_store_control(FakeStoreControl {
        is_ill: true,
        ..FakeStoreControl::default()
    });
    let failed = api.post("/v1/store/check", &json!(null)).await;
    assert_eq!(failed.problem(503), "the disk is gone");
}
