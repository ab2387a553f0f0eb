//! Generates a client from the OpenAPI description, and uses it like a program of an administrator.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{Configuration, Port, Server, run};

use crate::skip::has_python_packages;

/// The calls of an administrator's program, with the generated client.
const PROGRAM: &str = include_str!("description.py");

const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

/// The generator returns messages as bytes.
const SETTINGS: &str = "post_hooks: []\ncontent_type_overrides:\n  \
    message/rfc822: application/octet-stream\n";

/// Python with the packages of the tests, and with those in this folder.
fn python(folder: &Path, words: &[&str]) -> Command {
    let packages = PathBuf::from("../../target/python").canonicalize();
    let packages = packages.expect("they are installed");
    let both = format!("{}:{}", packages.display(), folder.display());
    let mut python = Command::new("python3");
    python.env("PYTHONPATH", both).args(words);
    python
}

#[test]
fn a_client_is_generated_from_the_description_and_understands_the_answers() {
    if !has_python_packages() {
        return;
    }
    let server = Server::configured(&Configuration::default());
    server.administer(&["domain", "add", "here.example"], "");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let token = server.answer(&["token", "add", "generated client"], "");
    let description = Path::new("../../docs/reference/openapi.json").canonicalize();
    let description = description.expect("it is in the manual");
    let description = description.to_str().expect("it is a text");
    let check = ["-m", "openapi_spec_validator", description];
    run(&mut python(folder, &check), b"", COMMAND_TIMEOUT).assert_success();
    let settings = folder.join("settings.yaml");
    std::fs::write(&settings, SETTINGS).expect("free disk space");
    let (client, settings) = (
        folder.join("cassmail_client"),
        settings.display().to_string(),
    );
    let client = client.display().to_string();
    let generate = [
        "-m",
        "openapi_python_client",
        "generate",
        "--path",
        description,
        "--config",
        &settings,
        "--meta",
        "none",
        "--output-path",
        &client,
        "--fail-on-warning",
    ];
    run(&mut python(folder, &generate), b"", COMMAND_TIMEOUT).assert_success();
    let address = format!("http://127.0.0.1:{}", server.port(Port::ApiInClear));
    let program = ["-c", PROGRAM, &address, token.trim()];
    run(&mut python(folder, &program), b"", COMMAND_TIMEOUT).assert_success();
}
