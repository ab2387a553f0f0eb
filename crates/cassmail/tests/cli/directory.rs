//! `domain`, `account`, `alias`, for each way to reach a store.

use crate::run::ServerFolder;
use crate::serve::MEMORY;

/// How the commands reach a store.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CommandTarget {
    /// The kind of the store.
    pub(crate) kind: &'static str,
    /// Whether a service runs on it; otherwise each command opens it.
    pub(crate) is_served: bool,
}

/// A running service with its store in memory.
pub(crate) const IN_MEMORY: CommandTarget = CommandTarget {
    kind: "memory",
    is_served: true,
};

/// A running service with its store in a folder.
pub(crate) const SERVED: CommandTarget = CommandTarget {
    kind: "embedded",
    is_served: true,
};

/// No service: each command opens the folder itself.
pub(crate) const ALONE: CommandTarget = CommandTarget {
    kind: "embedded",
    is_served: false,
};

impl CommandTarget {
    /// A configuration with an empty store.
    pub(crate) fn empty(self) -> ServerFolder {
        let text = MEMORY.replace("\"memory\"", &format!("{:?}", self.kind));
        if self.is_served {
            ServerFolder::running(&text)
        } else {
            ServerFolder::configured(&text)
        }
    }

    /// A store with `here.example` and bob.
    pub(crate) fn furnished(self) -> ServerFolder {
        let server = self.empty();
        server.run(&["domain", "add", "here.example"]).done();
        add(&server, "bob@here.example");
        server
    }
}

/// Creates an account.
pub(crate) fn add(server: &ServerFolder, address: &str) {
    let words = ["account", "add", address, "--password-stdin"];
    assert_eq!(server.run_with(&words, "open sesame\n").done(), "");
}

/// Runs every test of a list for each way.
macro_rules! on_each_way {
    ($($test:ident)*) => {
        mod in_memory {
            $(#[test]
            fn $test() {
                super::$test(crate::directory::IN_MEMORY);
            })*
        }
        mod served {
            $(#[test]
            fn $test() {
                super::$test(crate::directory::SERVED);
            })*
        }
        mod alone {
            $(#[test]
            fn $test() {
                super::$test(crate::directory::ALONE);
            })*
        }
    };
}
pub(crate) use on_each_way;

on_each_way!(
    a_domain_is_added_listed_and_removed
    a_refused_change_of_a_domain_names_the_reason
    a_renamed_domain_stays_as_an_alias
    an_account_is_created_changed_disabled_and_removed
    a_refused_account_names_the_reason
    a_renamed_account_keeps_its_old_address_as_an_alias
    copies_of_mail_are_listed_with_their_last_day_and_end
    commands_for_a_missing_account_fail
    without_a_terminal_passwords_need_the_option_password_stdin
    an_app_password_is_printed_once_listed_and_removed
    an_alias_delivers_to_its_targets_and_is_removed
    adding_an_existing_alias_fails_and_changing_it_works
    a_catch_all_is_an_alias_of_a_domain
    every_list_can_be_printed_as_json
    an_alias_can_forward_to_another_server
    a_refused_alias_names_the_reason
);

fn a_domain_is_added_listed_and_removed(target: CommandTarget) {
    let server = target.empty();
    let add = [
        "domain",
        "add",
        "Here.EXAMPLE",
        "--postmaster",
        "Bob@here.example",
    ];
    assert_eq!(server.run(&add).done(), "");
    server.run(&["domain", "add", "also.example"]).done();
    assert_eq!(
        server.run(&["domain", "list"]).done(),
        "also.example\nhere.example\tpostmaster bob@here.example (no such account)\n"
    );
    let change = [
        "domain",
        "add",
        "also.example",
        "--postmaster",
        "bob@here.example",
    ];
    server.run(&change).done();
    server.run(&["domain", "remove", "HERE.example"]).done();
    assert_eq!(
        server.run(&["domain", "list"]).done(),
        "also.example\tpostmaster bob@here.example (no such account)\n"
    );
}

fn a_renamed_domain_stays_as_an_alias(target: CommandTarget) {
    let server = target.furnished();
    let older = [
        "domain",
        "add",
        "older.example",
        "--alias-of",
        "here.example",
    ];
    server.run(&older).done();
    let renamed = server.run(&["domain", "rename", "here.example", "new.example"]);
    let said = "1 account and 0 aliases renamed; here.example stays as an alias of new.example";
    assert!(renamed.stderr.contains(said), "{renamed:?}");
    assert_eq!(renamed.done(), "");
    assert_eq!(
        server.run(&["domain", "list"]).done(),
        "here.example\talias of new.example\nnew.example\nolder.example\talias of new.example\n"
    );
    assert_eq!(server.run(&["account", "list"]).done(), "bob@new.example\n");
    assert_eq!(server.run(&["alias", "list"]).done(), "");
}

fn a_renamed_account_keeps_its_old_address_as_an_alias(target: CommandTarget) {
    let server = target.furnished();
    let rename = |from, to| server.run(&["account", "rename", from, to]);
    let renamed = rename("bob@here.example", "robert@here.example");
    assert!(
        renamed
            .stderr
            .contains("bob@here.example still receives mail")
    );
    assert_eq!(renamed.done(), "");
    let list = |what: &str| server.run(&[what, "list"]).done().to_owned();
    assert_eq!(list("account"), "robert@here.example\n");
    assert_eq!(list("alias"), "bob@here.example\trobert@here.example\n");
    add(&server, "carol@here.example");
    let refused = rename("robert@here.example", "carol@here.example");
    assert!(
        refused
            .error(1)
            .contains("carol@here.example exists already")
    );
    rename("robert@here.example", "bob@here.example").done();
    assert_eq!(list("alias"), "robert@here.example\tbob@here.example\n");
}

fn copies_of_mail_are_listed_with_their_last_day_and_end(target: CommandTarget) {
    let server = target.furnished();
    for deputy in ["carol@here.example", "dora@here.example"] {
        add(&server, deputy);
    }
    let copies = |words: &[&str]| {
        let words = [&["account", "copies", "bob@here.example"], words].concat();
        server.run(&words)
    };
    let until = ["--to", "Carol@here.example", "--until", "2099-12-31"];
    let carol = "carol@here.example\tuntil 2099-12-31\n";
    assert_eq!(copies(&until).done(), carol);
    let both = format!("{carol}dora@here.example\n");
    assert_eq!(copies(&["--to", "dora@here.example"]).done(), both);
    let json: serde_json::Value = serde_json::from_str(copies(&["--json"]).done()).unwrap();
    assert_eq!(json[0]["until"], "2099-12-31");
    let removed = copies(&["--remove", "carol@here.example"]);
    assert_eq!(removed.done(), "dora@here.example\n");
    let past = copies(&["--to", "dora@here.example", "--until", "2020-01-01"]);
    assert_eq!(
        past.error(1),
        "expected today or a later day as the last one"
    );
}

fn an_app_password_is_printed_once_listed_and_removed(target: CommandTarget) {
    let server = target.furnished();
    let run = |words: &[&str]| {
        let words = [&["account", "app-password"], words].concat();
        server.run(&words).done().to_owned()
    };
    let made = run(&["add", "bob@here.example", "her phone"]);
    assert!(made.trim_end().len() == 24 && !made.contains('-'), "{made}");
    run(&["add", "BOB@here.example", "printer", "--for", "submission"]);
    let listed = run(&["list", "bob@here.example"]);
    let lines: Vec<_> = listed.lines().collect();
    assert!(
        lines[0].starts_with("her phone\tpop3 submission imap\t2"),
        "{listed}"
    );
    assert!(lines[1].starts_with("printer\tsubmission\t2"), "{listed}");
    assert!(lines.len() == 2 && !listed.contains(made.trim_end()));
    assert_eq!(run(&["remove", "bob@here.example", "her phone"]), "");
    run(&["add", "bob@here.example", "tablet", "--for", "imap"]);
    let listed = run(&["list", "bob@here.example"]);
    assert_eq!(listed.lines().count(), 2);
    assert!(listed.contains("\ntablet\timap\t2"), "{listed}");
    for (words, said) in [
        (
            ["remove", "bob@here.example", "her phone"],
            "bob@here.example has no app password \"her phone\"; list all with: cassmail account \
             app-password list bob@here.example",
        ),
        (
            ["add", "bob@here.example", "printer"],
            "bob@here.example has an app password \"printer\" already; nothing was changed",
        ),
        (
            ["add", "eve@here.example", "printer"],
            "account eve@here.example does not exist; list all with: cassmail account list",
        ),
    ] {
        let words = [&["account", "app-password"][..], &words].concat();
        assert_eq!(server.run(&words).error(1), said);
    }
}

fn a_refused_change_of_a_domain_names_the_reason(target: CommandTarget) {
    let server = target.furnished();
    for (words, said) in [
        (
            ["domain", "add", "here.example"],
            "domain here.example exists already; nothing was changed",
        ),
        (
            ["domain", "add", "a..b"],
            "name: \"a..b\": a domain needs at least one character between dots",
        ),
        (
            ["domain", "remove", "here.example"],
            "domain here.example still has accounts or aliases, such as bob@here.example; remove \
             them first",
        ),
        (
            ["domain", "remove", "far.example"],
            "domain far.example does not exist; add it with: cassmail domain add far.example",
        ),
    ] {
        assert_eq!(server.run(&words).error(1), said);
    }
    let words = ["domain", "add", "new.example", "--postmaster", "unknown"];
    assert!(
        server
            .run(&words)
            .error(1)
            .starts_with("postmaster: \"unknown\": ")
    );
    assert_eq!(server.run(&["domain", "list"]).done(), "here.example\n");
}

fn an_account_is_created_changed_disabled_and_removed(target: CommandTarget) {
    let server = target.furnished();
    server.run(&["domain", "add", "also.example"]).done();
    add(&server, "Carol@HERE.example");
    add(&server, "\"d e\"@also.example");
    let list = |words: &[&str]| {
        let words = [&["account", "list"], words].concat();
        server.run(&words).done().to_owned()
    };
    let all = "\"d e\"@also.example\nbob@here.example\ncarol@here.example\n";
    assert_eq!(list(&[]), all);
    assert_eq!(
        list(&["--domain", "ALSO.example"]),
        "\"d e\"@also.example\n"
    );
    server
        .run(&["account", "disable", "BOB@here.example"])
        .done();
    let here = ["--domain", "here.example"];
    assert_eq!(
        list(&here),
        "bob@here.example\tdisabled\ncarol@here.example\n"
    );
    server
        .run(&["account", "enable", "bob@here.example"])
        .done();
    server
        .run(&["account", "remove", "carol@here.example"])
        .done();
    assert_eq!(list(&here), "bob@here.example\n");
    add(&server, "carol@here.example");
    assert_eq!(list(&here), "bob@here.example\ncarol@here.example\n");
}

fn a_refused_account_names_the_reason(target: CommandTarget) {
    let server = target.furnished();
    let short = "expected a password of at least 8 characters (login.min_password_length) and at \
                 most 1024 bytes, without NUL, carriage return or line feed";
    for (address, password, said) in [
        (
            "BOB@here.example",
            "x\n",
            "an account or alias bob@here.example exists already; nothing was changed",
        ),
        (
            "x@far.example",
            "x\n",
            "domain far.example does not exist; add it with: cassmail domain add far.example",
        ),
        ("x@here.example", "\n", short),
        ("x@here.example", "", short),
        ("x@here.example", "seven77\n", short),
    ] {
        let words = ["account", "add", address, "--password-stdin"];
        assert_eq!(server.run_with(&words, password).error(1), said);
    }
    let words = ["account", "add", "unknown", "--password-stdin"];
    let result = server.run_with(&words, "x\n");
    assert!(
        result.error(1).starts_with("address: \"unknown\": "),
        "{result:?}"
    );
    assert_eq!(
        server.run(&["account", "list"]).done(),
        "bob@here.example\n"
    );
}

fn commands_for_a_missing_account_fail(target: CommandTarget) {
    let server = target.furnished();
    let said = "account x@here.example does not exist; list all with: cassmail account list";
    for verb in ["disable", "enable", "remove"] {
        let result = server.run(&["account", verb, "x@here.example"]);
        assert_eq!(result.error(1), said);
    }
    let words = ["account", "password", "x@here.example", "--password-stdin"];
    assert_eq!(server.run_with(&words, "x\n").error(1), said);
    let result = server.run(&["account", "list", "--domain", "far.example"]);
    assert!(
        result
            .error(1)
            .starts_with("domain far.example does not exist")
    );
}

fn without_a_terminal_passwords_need_the_option_password_stdin(target: CommandTarget) {
    let server = target.furnished();
    for verb in ["add", "password"] {
        let result = server.run_with(&["account", verb, "bob@here.example"], "x\n");
        assert_eq!(
            result.error(2),
            "cannot ask for a password: standard input is not a terminal; use --password-stdin"
        );
    }
    let words = [
        "account",
        "password",
        "bob@here.example",
        "--password-stdin",
    ];
    server.run_with(&words, "without a line end").done();
    server.run_with(&words, "  spaces count  \r\n").done();
}

fn adding_an_existing_alias_fails_and_changing_it_works(target: CommandTarget) {
    let server = target.furnished();
    add(&server, "ann@here.example");
    let team = "team@here.example";
    let first = ["alias", "add", team, "bob@here.example"];
    server.run(&first).done();
    server.run(&first).done();
    let result = server.run(&["alias", "add", team, "ann@here.example"]);
    let refused = "alias team@here.example exists already with other targets; nothing was changed";
    assert!(result.error(1).starts_with(refused), "{result:?}");
    let targets = || server.run(&["alias", "list"]).done().to_owned();
    assert_eq!(targets(), "team@here.example\tbob@here.example\n");
    server
        .run(&["alias", "change", team, "--add", "ann@here.example"])
        .done();
    assert_eq!(
        targets(),
        "team@here.example\tbob@here.example ann@here.example\n"
    );
    server
        .run(&["alias", "change", team, "--remove", "Bob@here.example"])
        .done();
    assert_eq!(targets(), "team@here.example\tann@here.example\n");
    let result = server.run(&["alias", "change", team, "--remove", "bob@here.example"]);
    result.error(1);
}

fn an_alias_delivers_to_its_targets_and_is_removed(target: CommandTarget) {
    let server = target.furnished();
    add(&server, "carol@here.example");
    let words = [
        "alias",
        "add",
        "Team@here.example",
        "bob@here.example",
        "carol@here.example",
    ];
    assert_eq!(server.run(&words).done(), "");
    server
        .run(&["alias", "add", "all@here.example", "team@here.example"])
        .done();
    assert_eq!(
        server.run(&["alias", "list"]).done(),
        "all@here.example\tteam@here.example\n\
         team@here.example\tbob@here.example carol@here.example\n"
    );
    server.run(&["alias", "remove", "TEAM@here.example"]).done();
    let listed = server.run(&["alias", "list", "--domain", "here.example"]);
    assert_eq!(
        listed.done(),
        "all@here.example\tteam@here.example (no such account)\n"
    );
    let result = server.run(&["alias", "remove", "team@here.example"]);
    assert_eq!(
        result.error(1),
        "alias team@here.example does not exist; list all with: cassmail alias list"
    );
}

fn every_list_can_be_printed_as_json(target: CommandTarget) {
    let server = target.furnished();
    server
        .run(&["alias", "add", "@here.example", "bob@here.example"])
        .done();
    server
        .run(&["alias", "add", "all@here.example", "bob@here.example"])
        .done();
    server
        .run(&[
            "account",
            "app-password",
            "add",
            "bob@here.example",
            "phone",
        ])
        .done();
    let list = |words: &[&str]| -> serde_json::Value {
        let words = [words, &["--json"]].concat();
        serde_json::from_str(server.run(&words).done()).expect("it is JSON")
    };
    assert_eq!(list(&["domain", "list"])[0]["name"], "here.example");
    let accounts = list(&["account", "list"]);
    assert_eq!(accounts[0]["address"], "bob@here.example");
    assert_eq!(accounts[0]["state"], "enabled");
    assert_eq!(
        list(&["alias", "list"]),
        serde_json::json!([
            { "address": "@here.example", "targets": ["bob@here.example"] },
            { "address": "all@here.example", "targets": ["bob@here.example"] },
        ])
    );
    let phone = list(&["account", "app-password", "list", "bob@here.example"]);
    assert_eq!(phone[0]["name"], "phone");
    assert_eq!(
        list(&["alias", "list", "--domain", "here.example"])[1],
        list(&["alias", "list"])[1]
    );
}

fn a_catch_all_is_an_alias_of_a_domain(target: CommandTarget) {
    let server = target.furnished();
    server
        .run(&["alias", "add", "@here.example", "bob@here.example"])
        .done();
    let listed = "@here.example\tbob@here.example\n";
    assert_eq!(server.run(&["alias", "list"]).done(), listed);
    let of_domain = server.run(&["alias", "list", "--domain", "HERE.example"]);
    assert_eq!(of_domain.done(), listed);
    assert_eq!(
        server.run(&["domain", "list"]).done(),
        "here.example\tcatch-all bob@here.example\n"
    );
    let two = [
        "alias",
        "add",
        "@here.example",
        "bob@here.example",
        "x@here.example",
    ];
    assert_eq!(
        server.run(&two).error(2),
        "a catch-all has exactly one target"
    );
    server.run(&["alias", "remove", "@here.example"]).done();
    assert_eq!(server.run(&["alias", "list"]).done(), "");
    let result = server.run(&["alias", "add", "@far.example", "bob@here.example"]);
    assert!(
        result
            .error(1)
            .starts_with("domain far.example does not exist")
    );
}

fn an_alias_can_forward_to_another_server(target: CommandTarget) {
    let server = target.furnished();
    let add = ["alias", "add", "out@here.example", "x@far.example"];
    server.run(&add).done();
    let listed = server.run(&["alias", "list"]);
    assert_eq!(listed.done(), "out@here.example\tx@far.example\n");
}

fn a_refused_alias_names_the_reason(target: CommandTarget) {
    let server = target.furnished();
    for (address, target, said) in [
        (
            "bob@here.example",
            "x@here.example",
            "an account or alias bob@here.example exists already; nothing was changed",
        ),
        (
            "@here.example",
            "x@far.example",
            "x@far.example is not in a domain of this server; add an alias that forwards to it, \
             and use that",
        ),
        (
            "me@here.example",
            "ME@here.example",
            "me@here.example cannot be its own target",
        ),
    ] {
        assert_eq!(
            server.run(&["alias", "add", address, target]).error(1),
            said
        );
    }
    assert_eq!(server.run(&["alias", "list"]).done(), "");
}

#[test]
fn self_service_is_set_and_shown_unless_it_is_the_default() {
    let server = ALONE.furnished();
    let set = |level| server.run(&["domain", "set", "here.example", "--self-service", level]);
    set("with-forwarding").done();
    let shown = server.run(&["domain", "show", "here.example"]);
    assert!(shown.done().contains("self-service with-forwarding\n"));
    set("on").done();
    assert_eq!(server.run(&["domain", "list"]).done(), "here.example\n");
}
