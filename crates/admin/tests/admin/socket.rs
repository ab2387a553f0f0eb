//! The admin API on a Unix socket.

use std::os::unix::fs::PermissionsExt as _;

use axum::Json;
use axum::extract::Query;
use cassmail_admin::api::{ListRange, accounts, domains, monitoring, nodes};
use cassmail_admin::{Client, ClientError, ServeError, bind_socket, serve_socket};
use cassmail_store::directory::AccountState;
use serde_json::Value;
use tokio::sync::watch;

use crate::test_api::TestApi;

#[tokio::test]
async fn a_client_works_the_same_over_the_socket_and_in_process() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("admin.sock");
    let api = TestApi::with_accounts().await;
    let listener = bind_socket(&path).unwrap();
    let mode = std::fs::metadata(&path).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600, "for its owner alone");
    let (stop, stopped) = watch::channel(false);
    let served = tokio::spawn(serve_socket(listener, api.router.clone(), stopped));
    for client in [
        Client::Socket(path.clone()),
        Client::InProcess(api.router.clone()),
    ] {
        let all = Query(ListRange::default());
        let domains = client.call(&domains::LIST, [], &all).await.unwrap();
        assert_eq!(domains[0]["name"], "here.example");
        let state = AccountState::Disabled;
        let disabled = Json(accounts::NewState { state });
        let bob = ["bob@here.example"];
        let nothing = client.call(&accounts::SET_STATE, bob, &disabled).await;
        assert_eq!(nothing.unwrap(), Value::Null);
        let missing = client.call(&accounts::REMOVE, ["x@y"], &());
        let Err(ClientError::Refused(problem)) = missing.await else {
            panic!("a missing account is refused");
        };
        assert_eq!(problem.status, 404);
        let Err(error) = client.call(&monitoring::HEALTH, [], &()).await else {
            panic!("ok is no JSON");
        };
        assert!(
            error.to_string().contains("may have another version"),
            "{error}"
        );
    }
    stop.send(true).unwrap();
    served.await.unwrap();
}

#[tokio::test]
async fn only_an_unused_socket_is_replaced() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("admin.sock");
    let first = bind_socket(&path).unwrap();
    let Err(error @ ServeError::InUse(_)) = bind_socket(&path) else {
        panic!("the socket accepts connections");
    };
    assert!(error.to_string().contains("set run_dir"), "{error}");
    drop(first);
    assert!(path.exists(), "a socket outlives its listener");
    bind_socket(&path).unwrap();
}

#[tokio::test]
async fn invalid_socket_paths_are_refused_by_name() {
    let folder = tempfile::tempdir().unwrap();
    let long = folder.path().join("x".repeat(108));
    let error = bind_socket(&long).unwrap_err().to_string();
    assert!(
        error.contains("at most 107 bytes") && error.contains("set run_dir"),
        "{error}"
    );
    let nowhere = folder.path().join("nowhere").join("admin.sock");
    let error = bind_socket(&nowhere).unwrap_err().to_string();
    assert_eq!(error, format!("failed to listen on {}", nowhere.display()));
}

#[tokio::test]
async fn a_client_without_a_server_names_the_socket() {
    let client = Client::Socket("/nonexistent/admin.sock".into());
    let error = client.call(&nodes::LIST, [], &()).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "failed to connect to the server on /nonexistent/admin.sock"
    );
}
