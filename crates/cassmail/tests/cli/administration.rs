//! `admin`, `token`, `audit`, `node`, `ban`, `session`, `certificate`, `completions`, `man`.

use crate::directory::{ALONE, CommandTarget, IN_MEMORY, SERVED};
use crate::run::run;

const PASSWORD: &str = "correct horse battery\n";

fn administrators(target: CommandTarget) {
    let server = target.furnished();
    let add = [
        "admin",
        "add",
        "Alice",
        "--domain",
        "here.example",
        "--password-stdin",
    ];
    assert_eq!(server.run_with(&add, PASSWORD).done(), "");
    let again = server.run_with(&add, PASSWORD);
    assert!(again.error(1).contains("alice exists already"), "{again:?}");
    let listed = server.run(&["admin", "list"]);
    assert_eq!(listed.done(), "alice\there.example\tall scopes\n");
    let set = [
        "admin",
        "set",
        "alice",
        "--scope",
        "accounts:read",
        "--scope",
        "audit:read",
    ];
    server.run(&set).done();
    let listed = server.run(&["admin", "list"]);
    assert_eq!(
        listed.done(),
        "alice\there.example\taccounts:read audit:read\n"
    );
    let password = ["admin", "password", "alice", "--password-stdin"];
    let short = server.run_with(&password, "short\n");
    assert!(
        short.error(1).contains("at least 10 characters"),
        "{short:?}"
    );
    assert_eq!(server.run_with(&password, PASSWORD).done(), "");
    let json = server.run(&["admin", "list", "--json"]);
    assert!(json.done().contains("\"name\": \"alice\""), "{json:?}");
    assert!(!json.stdout.contains("argon2"), "{json:?}");
    server.run(&["admin", "remove", "alice"]).done();
    assert_eq!(server.run(&["admin", "list"]).done(), "");
    server.run(&["admin", "remove", "alice"]).error(1);
}

#[test]
fn administrators_are_created_listed_changed_and_removed() {
    for target in [IN_MEMORY, SERVED, ALONE] {
        administrators(target);
    }
}

#[test]
fn a_change_keeps_what_it_does_not_name_and_prints_its_result() {
    let server = ALONE.furnished();
    let script = "\
        admin add frank --domain here.example --scope accounts:read --password-stdin
        administrator frank created with accounts:read for here.example
        admin set frank --scope mail:read
        administrator frank now has mail:read for here.example
        admin set frank --domain there.example
        administrator frank now has mail:read for there.example
        admin set frank
        administrator frank now has mail:read for there.example
        admin set frank --all-scopes
        administrator frank now has all scopes for there.example
        admin set frank --all-domains
        administrator frank now has all scopes for the whole server
        admin set frank --role help-desk --extra mail
        administrator frank now has role help-desk +mail for the whole server
        admin set frank --role domain-admin --domain here.example --no-extras
        administrator frank now has role domain-admin for here.example
        admin second-factor remove frank
        administrator frank has no second factor now
        admin password frank --password-stdin
        password of administrator frank changed
        admin remove frank
        administrator frank removed, with their tokens
        domain quota set here.example --size 2GiB
        quota of here.example: 2 GiB, any number of messages
        domain quota set here.example --messages 1
        quota of here.example: 2 GiB, 1 message
        account quota set bob@here.example --size none
        quota of bob@here.example: any size, 1 message
        account set bob@here.example --keep-size 1GiB
        retention of bob@here.example: keep-days default, keep-messages default, keep-size 1 GiB
        account set bob@here.example --keep-days none
        retention of bob@here.example: keep-days none, keep-messages default, keep-size 1 GiB";
    let mut lines = script.lines().map(str::trim);
    while let (Some(typed), Some(said)) = (lines.next(), lines.next()) {
        let words: Vec<_> = typed.split(' ').collect();
        let result = server.run_with(&words, PASSWORD);
        assert_eq!(result.done(), "", "scripts may read standard output");
        assert!(result.stderr.lines().any(|line| line == said), "{result:?}");
    }
}

fn tokens(target: CommandTarget) {
    let server = target.furnished();
    let add = [
        "token",
        "add",
        "backup script",
        "--scope",
        "service:write",
        "--days",
        "30",
    ];
    let made = server.run(&add);
    let token = made.done().trim_end();
    assert!(
        token.starts_with("cassmail_") && token.len() > 80,
        "{token}"
    );
    let listed = server.run(&["token", "list"]);
    let fields: Vec<_> = listed.done().trim_end().split('\t').collect();
    let [id, end, owner, label, domains, scopes] = fields.as_slice() else {
        panic!("{listed:?}");
    };
    assert!(token.contains(id) && end.len() == 10, "{listed:?}");
    let said = format!("token {id} created with service:write for the whole server; expires {end}");
    assert_eq!(made.stderr.trim_end(), said);
    let rest = (*owner, *label, *domains, *scopes);
    assert_eq!(
        rest,
        ("owner", "backup script", "everything", "service:write")
    );
    server.run(&["token", "revoke", id]).done();
    assert_eq!(server.run(&["token", "list", "--json"]).done(), "[]\n");
    let never = server.run(&["token", "add", "x", "--days", "99999"]);
    assert!(never.error(1).contains("3650"), "{never:?}");
}

#[test]
fn tokens_are_shown_once_listed_and_revoked() {
    for target in [IN_MEMORY, SERVED, ALONE] {
        tokens(target);
    }
}

fn audited(target: CommandTarget) {
    let server = target.furnished();
    server
        .run(&["account", "disable", "bob@here.example"])
        .done();
    server.run(&["domain", "remove", "here.example"]).error(1);
    let log = server.run(&["audit", "--limit", "2"]);
    let lines: Vec<_> = log.done().lines().collect();
    let [refused, disabled] = lines.as_slice() else {
        panic!("{log:?}");
    };
    assert!(
        refused.contains("DELETE /v1/domains/here.example\t409\t"),
        "{log:?}"
    );
    let put = "PUT /v1/accounts/bob@here.example/state\t204";
    assert!(
        disabled.contains(put) && disabled.contains("\towner\t"),
        "{log:?}"
    );
    let found = server.run(&["audit", "--resource", "/state", "--json"]);
    assert!(
        found.done().contains("\"state\": \"disabled\""),
        "{found:?}"
    );
    assert_eq!(server.run(&["audit", "--until", "2001-01-01"]).done(), "");
    server.run(&["audit", "--from", "yesterday"]).error(2);
}

#[test]
fn changes_by_commands_are_in_the_audit_log() {
    for target in [IN_MEMORY, SERVED, ALONE] {
        audited(target);
    }
}

#[test]
fn the_status_of_a_running_server_is_shown() {
    let server = SERVED.furnished();
    let status = server.run(&["store", "status"]);
    let healthy = "store\tembedded\twell\nformat\t1\topened by every version\n";
    assert_eq!(status.done(), healthy);
    server.run(&["node", "drain"]).done();
    let status = server.run(&["store", "status"]);
    assert_eq!(status.done(), format!("{healthy}node\tdrained\n"));
    server.run(&["node", "resume"]).done();
    let nodes = server.run(&["node", "list"]);
    let fields: Vec<_> = nodes.done().trim_end().split('\t').collect();
    let [id, "-", "alive", seen, "this"] = fields.as_slice() else {
        panic!("{nodes:?}");
    };
    assert!(id.parse::<u32>().is_err(), "no number of a process: {id}");
    assert!(seen.starts_with("20"), "{seen}");
    for list in ["ban", "session", "certificate"] {
        assert_eq!(server.run(&[list, "list"]).done(), "", "{list}");
        assert_eq!(
            server.run(&[list, "list", "--json"]).done(),
            "[]\n",
            "{list}"
        );
    }
    server.run(&["ban", "lift", "192.0.2.1"]).error(1);
    assert_eq!(server.run(&["certificate", "reload"]).done(), "");
}

#[test]
fn without_a_server_there_are_no_throttled_logins_and_no_reload() {
    let server = ALONE.furnished();
    for words in [
        &["ban", "list"][..],
        &["session", "list"],
        &["certificate", "reload"],
    ] {
        let refused = server.run(words);
        assert!(
            refused.error(69).contains("the server is not running"),
            "{refused:?}"
        );
    }
}

#[test]
fn completions_and_manual_pages_are_generated() {
    for (shell, sign) in [
        ("bash", "complete -F"),
        ("zsh", "#compdef"),
        ("fish", "complete -c"),
    ] {
        let script = run(&["completions", shell]);
        assert!(script.done().contains(sign), "{shell}");
        assert!(script.stdout.contains("app-password"), "{shell}");
    }
    run(&["completions", "cmd"]).error(2);
    let page = run(&["man"]);
    assert!(page.done().contains(".TH cassmail 1"), "{page:?}");
    let page = run(&["man", "token", "add"]);
    assert!(page.done().contains("cassmail\\-token\\-add"), "{page:?}");
    let none = run(&["man", "fly"]);
    assert!(none.error(2).contains("unknown command: fly"), "{none:?}");
}

#[test]
fn scopes_are_listed_without_a_store() {
    let scopes = run(&["admin", "scopes"]);
    assert!(
        scopes.done().contains("accounts:read\tView accounts"),
        "{scopes:?}"
    );
}

#[test]
fn caps_are_changed_and_shown_with_what_is_in_use() {
    let server = ALONE.furnished();
    let quota = ["domain", "quota", "set", "here.example", "--size", "1GiB"];
    server.run(&quota).done();
    let caps = [
        "domain",
        "caps",
        "here.example",
        "--accounts",
        "9",
        "--total-size",
        "50GiB",
    ];
    let shown = server.run(&caps);
    let lines: Vec<_> = shown.done().lines().collect();
    assert!(
        lines[0].ends_with(" of 9") && lines[1].ends_with(", no cap"),
        "{lines:?}"
    );
    assert!(lines[2].ends_with(" GiB of 50 GiB"), "{lines:?}");
}
