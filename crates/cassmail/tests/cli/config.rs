//! `config`, and errors in configurations, which every command reports in the same way.

use std::fs;

use cassmail_testbed::set_mode;

use crate::run::{ServerFolder, cassmail, run, run_with};

#[test]
fn the_defaults_are_a_configuration_that_changes_nothing() {
    let defaults = run(&["config", "default"]);
    let server = ServerFolder::configured("");
    fs::write(server.path("cassmail.toml"), defaults.done()).unwrap();
    let checked = server.run(&["config", "check"]);
    assert_eq!(checked.done(), "");
    assert!(checked.stderr.ends_with("configuration OK\n"));
    assert_eq!(
        server.run(&["config", "show", "--changed"]).done().trim(),
        ""
    );
}

#[test]
fn settings_are_shown_with_their_origin() {
    let server = ServerFolder::configured("[smtp]\nmax_recipients = 500\n");
    let mut show = server.command(&["config", "show", "--changed"]);
    let shown = run_with(show.env("CASSMAIL_SMTP__MAX_HOPS", "50"), b"");
    let line = |key: &str| {
        let found = shown.done().lines().find(|line| line.contains(key));
        found.unwrap_or_else(|| panic!("{shown:?}")).to_owned()
    };
    assert!(line("max_recipients").contains("500"));
    assert!(line("max_recipients").contains("cassmail.toml:3"));
    assert!(line("max_hops").contains("CASSMAIL_SMTP__MAX_HOPS"));
    let all = server.run(&["config", "show"]);
    assert!(all.done().lines().count() > 40, "{all:?}");
    let of_a_folder = run(&["config", "show", "--changed", "--data", "/there"]);
    assert_eq!(of_a_folder.code, Some(0));
}

#[test]
fn advice_does_not_fail_the_check() {
    let server = ServerFolder::configured("[store]\nkind = \"memory\"\n");
    let checked = server.run(&["config", "check"]);
    assert_eq!(checked.done(), "");
    for said in [
        "advice: no certificate, so TLS is not available; set tls.certificate and tls.key\n",
        "advice: the store is in memory, all mail is lost when the server stops\n",
    ] {
        assert!(checked.stderr.contains(said), "{checked:?}");
    }
}

#[test]
fn a_machine_without_certificate_authorities_gets_advice() {
    let server = ServerFolder::configured("");
    fs::write(server.path("none.pem"), "").unwrap();
    let mut check = server.command(&["config", "check"]);
    check.env("CASSMAIL_OUTBOUND__MODE", "on");
    check.env("SSL_CERT_FILE", server.path("none.pem"));
    let checked = run_with(check.env_remove("SSL_CERT_DIR"), b"");
    assert_eq!(checked.done(), "");
    let advice = "advice: this machine trusts no certificate authority";
    assert!(checked.stderr.contains(advice), "{checked:?}");
}

#[test]
fn a_link_local_name_server_gets_advice() {
    let server = ServerFolder::configured("[dns]\nname_servers = [\"[fe80::53%1]:53\"]\n");
    let mut check = server.command(&["config", "check"]);
    let checked = run_with(check.env("CASSMAIL_OUTBOUND__MODE", "on"), b"");
    assert_eq!(checked.done(), "");
    let advice = "advice: the name server [fe80::53%1]:53 cannot be asked";
    assert!(checked.stderr.contains(advice), "{checked:?}");
}

#[test]
fn each_configuration_error_names_file_line_and_key() {
    for (text, line) in [
        (
            "[smtp]\nmax_recipient = 500\n",
            ":3: smtp.max_recipient: no such setting; did you mean smtp.max_recipients?",
        ),
        (
            "[smtp]\nmax_recipients = \"many\"\n",
            ":3: smtp.max_recipients: expected a whole number from 100 to 100000, got \"many\"",
        ),
        (
            "[smtp\n",
            ":2: not valid TOML: unclosed table, expected `]`",
        ),
        (
            "[[listener]]\nname = \"mx\"\nrole = \"mx\"\naddresses = [\"25\"]\n",
            ":5: listener.addresses: expected a list in square brackets, each an address with a \
             port, such as \"127.0.0.1:2080\", got [\"25\"]",
        ),
    ] {
        let server = ServerFolder::configured(text);
        let expected = format!("{}{line}", server.path("cassmail.toml").display());
        for command in ["config check", "config show", "serve", "domain list"] {
            let words: Vec<_> = command.split(' ').collect();
            assert_eq!(server.run(&words).error(78), expected, "{command}");
        }
    }
}

#[test]
fn several_configuration_errors_have_a_line_each() {
    let server = ServerFolder::configured("hostnam = \"x\"\n[smtp]\nmax_hops = 1\n");
    let result = server.run(&["config", "check"]);
    assert_eq!(result.code, Some(78));
    let file = server.path("cassmail.toml").display().to_string();
    assert_eq!(
        result.stderr,
        format!(
            "error: {file}:2: hostnam: no such setting; did you mean hostname?\n\
             error: {file}:4: smtp.max_hops: expected a whole number from 30 to 1000, got 1\n"
        )
    );
}

#[test]
fn unknown_environment_variables_are_refused() {
    let check = |name: &str, value: &str| {
        let mut command = cassmail(&["config", "check"]);
        run_with(command.env(name, value), b"")
    };
    assert_eq!(
        check("CASSMAIL_SMTP__MAX_RECIPIENT", "500").error(78),
        "CASSMAIL_SMTP__MAX_RECIPIENT: no such setting; did you mean CASSMAIL_SMTP__MAX_RECIPIENTS?"
    );
    assert_eq!(
        check("CASSMAIL_SMTP__MAX_RECIPIENTS", "5").error(78),
        "CASSMAIL_SMTP__MAX_RECIPIENTS: smtp.max_recipients: expected a whole number from 100 to \
         100000, got 5"
    );
    assert_eq!(check("CASSMAI_SMTP", "another program's").code, Some(0));
}

#[test]
fn an_unreadable_configuration_is_named() {
    let error = run(&["config", "check", "--config", "/nonexistent/cassmail.toml"]);
    assert!(
        error.error(78).starts_with(
            "failed to read the configuration /nonexistent/cassmail.toml: No such file"
        )
    );
}

/// A configuration with the paths of a certificate and a key, which do not exist yet.
fn with_tls() -> ServerFolder {
    let server = ServerFolder::configured("");
    let folder = server.folder.path().display();
    let text = format!(
        "data_dir = '{folder}/data'\n[store]\nkind = \"memory\"\n\
         [tls]\ncertificate = '{folder}/cert.pem'\nkey = '{folder}/key.pem'\n"
    );
    fs::write(server.path("cassmail.toml"), text).unwrap();
    server
}

fn write(server: &ServerFolder, name: &str, text: &str, mode: u32) {
    let path = server.path(name);
    fs::write(&path, text).unwrap();
    set_mode(path, mode);
}

/// The error of both the check and the start, without the path of the folder.
fn tls_error(server: &ServerFolder) -> String {
    let checked = server.run(&["config", "check"]);
    let started = server.run(&["serve"]);
    assert_eq!(checked.error(78), started.error(78));
    assert!(!server.path("data").exists(), "nothing was begun");
    let folder = server.folder.path().display().to_string();
    checked.error(78).replace(&folder, "")
}

#[test]
fn unusable_certificates_and_keys_are_named_with_their_setting() {
    let server = with_tls();
    assert_eq!(
        tls_error(&server),
        "/cassmail.toml:5: tls.certificate: expected a certificate in PEM form; failed to read \
         /cert.pem: No such file or directory (os error 2)"
    );
    let made = rcgen::generate_simple_self_signed(["mx.here.example".to_owned()]).unwrap();
    let (chain, key) = (made.cert.pem(), made.signing_key.serialize_pem());
    write(&server, "cert.pem", &chain, 0o644);
    let error = tls_error(&server);
    assert!(
        error.starts_with("/cassmail.toml:6: tls.key: found no such file in "),
        "{error}"
    );
    write(&server, "key.pem", &key, 0o644);
    assert_eq!(
        tls_error(&server),
        "/cassmail.toml:6: tls.key: /key.pem is readable by all users of this machine; fix it \
         with: chmod o= /key.pem"
    );
    write(&server, "key.pem", "no key", 0o600);
    let error = tls_error(&server);
    assert!(
        error.contains("/key.pem: expected PEM text with a line '-----BEGIN PRIVATE KEY-----'"),
        "{error}"
    );
    let other = rcgen::generate_simple_self_signed(["mx.here.example".to_owned()]).unwrap();
    write(
        &server,
        "key.pem",
        &other.signing_key.serialize_pem(),
        0o600,
    );
    let error = tls_error(&server);
    assert!(
        error.contains("it does not belong to the first certificate"),
        "{error}"
    );
    write(&server, "key.pem", &key, 0o600);
    server.run(&["config", "check"]).done();
}

#[test]
fn a_certificate_without_a_key_is_refused() {
    let server = ServerFolder::configured("[tls]\ncertificate = \"cert.pem\"\n");
    assert_eq!(
        server.run(&["config", "check"]).error(78),
        "default: tls.key: expected the private key of tls.certificate, got none"
    );
}
