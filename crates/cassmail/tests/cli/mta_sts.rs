//! `domain set --mta-sts`, and what other commands say about a policy.

use std::net::Ipv4Addr;

use cassmail_testbed::{Record, serve_names};

use crate::run::{CommandResult, ServerFolder};

/// A stopped server with `here.example`, whose MX record names it.
fn server() -> ServerFolder {
    let port = serve_names(vec![
        ("here.example", Record::MailHost(10, "mx.here.example")),
        (
            "mx.here.example",
            Record::Address(Ipv4Addr::new(192, 0, 2, 1)),
        ),
    ]);
    let server = ServerFolder::configured(&format!(
        "hostname = 'mx.here.example'\ndns.name_servers = ['127.0.0.1:{port}']\n\
         outbound.mode = 'off'\n"
    ));
    server.run(&["domain", "add", "here.example"]).done();
    server
}

fn set(server: &ServerFolder, mode: &str) -> CommandResult {
    server.run(&["domain", "set", "here.example", "--mta-sts", mode])
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in:\n{text}");
}

#[test]
fn a_policy_is_set_shown_and_withdrawn() {
    let server = server();
    assert_has(
        set(&server, "enforce").error(1),
        "valid certificate for mx.here.example",
    );
    assert_has(
        &set(&server, "testing").stderr,
        "cassmail domain records here.example",
    );
    let shown = server.run(&["domain", "show", "here.example"]);
    assert_has(shown.done(), "mta-sts testing (mx.here.example)\n");
    let records = server.run(&["domain", "records", "here.example"]);
    assert_has(
        records.done(),
        "_mta-sts.here.example\t-\tnot yet: no public port",
    );
    set(&server, "off").done();
    let listed = server.run(&["domain", "list"]);
    assert_has(listed.done(), "\tmta-sts off (keep its DNS records until 2");
}

#[test]
fn renaming_and_removing_warn_only_of_a_domain_with_a_policy() {
    let server = server();
    set(&server, "testing").done();
    let renamed = server.run(&["domain", "rename", "here.example", "new.example"]);
    assert_has(
        &renamed.stderr,
        "warning: the MTA-STS policy stays with here.example",
    );
    let removed = server.run(&["domain", "remove", "here.example"]);
    assert_has(
        &removed.stderr,
        "may keep the MTA-STS policy of here.example",
    );
    let without = server.run(&["domain", "remove", "new.example"]);
    assert_eq!((without.code, &*without.stderr), (Some(0), ""));
}
