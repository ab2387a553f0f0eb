//! `inbound`, `--marked` and `account vacation`.

use serde_json::{Value, json};

use crate::directory::{ALONE, CommandTarget, IN_MEMORY, SERVED, add, on_each_way};
use crate::run::{CommandResult, ServerFolder, run, run_with};
use crate::serve::MEMORY;

const VACATION: [&str; 3] = ["account", "vacation", "bob@here.example"];

on_each_way!(
    entries_are_set_listed_and_removed
    the_style_of_marks_is_set_for_the_server_a_domain_and_an_account
    a_vacation_reply_is_set_prolonged_and_ended
    rules_follow_their_account_and_end_with_it
);

/// Runs a command whose arguments have no spaces.
fn typed(server: &ServerFolder, line: &str) -> CommandResult {
    server.run(&line.split(' ').collect::<Vec<_>>())
}

/// Runs each command, and compares what it prints.
#[track_caller]
fn assert_prints(server: &ServerFolder, lines: &[(&str, &str)]) {
    for (line, printed) in lines {
        assert_eq!(typed(server, line).done().trim_end(), *printed, "{line}");
    }
}

fn json_of(server: &ServerFolder, line: &str) -> Value {
    serde_json::from_str(typed(server, line).done()).unwrap()
}

fn entries_are_set_listed_and_removed(target: CommandTarget) {
    let server = target.furnished();
    let lines = [
        ("inbound allow 192.0.2.7/24", "192.0.2.7/24 allowed for all"),
        (
            "inbound allow lists.example --for here.example",
            "lists.example allowed for here.example",
        ),
        (
            "inbound block a/b?c#d%@shop.example --for bob@here.example",
            "a/b?c#d%@shop.example blocked for bob@here.example",
        ),
        (
            "inbound list",
            "allow\t192.0.2.0/24\tall\nallow\tlists.example\there.example\n\
             block\ta/b?c#d%@shop.example\tbob@here.example",
        ),
        (
            "inbound remove a/b?c#d%@shop.example --for bob@here.example",
            "entry a/b?c#d%@shop.example for bob@here.example removed",
        ),
        ("inbound list --for bob@here.example", ""),
    ];
    assert_prints(&server, &lines);
    assert_eq!(
        json_of(&server, "inbound list --for here.example --json"),
        json!([{ "sender": "lists.example", "access": "allow", "for": "here.example" }])
    );
    typed(&server, "inbound remove lists.example --for here.example").done();
    typed(&server, "inbound remove 192.0.2.0/24").done();
    assert_eq!(json_of(&server, "inbound list --json"), json!([]));
}

fn the_style_of_marks_is_set_for_the_server_a_domain_and_an_account(target: CommandTarget) {
    let server = target.furnished();
    add(&server, "spam@here.example");
    let lines = [
        ("inbound marked", "marked mail for all: subject"),
        ("inbound marked header", "marked mail for all: header"),
        (
            "inbound marked --for here.example",
            "marked mail for here.example: header (inherited)",
        ),
        (
            "domain set here.example --marked spam@here.example",
            "marked mail for here.example: spam@here.example",
        ),
        (
            "account set bob@here.example --marked subject",
            "marked mail for bob@here.example: subject",
        ),
        (
            "inbound marked default --for bob@here.example",
            "marked mail for bob@here.example: spam@here.example (inherited)",
        ),
    ];
    assert_prints(&server, &lines);
}

fn a_vacation_reply_is_set_prolonged_and_ended(target: CommandTarget) {
    let server = target.furnished();
    let without_text = typed(
        &server,
        "account vacation bob@here.example --until 2099-01-10",
    );
    assert!(without_text.error(2).contains("on standard input"));
    let set = server.run_with(&VACATION, "\u{feff}Away.\r\n\r\nBob\r\n");
    assert_eq!(set.done(), "bob@here.example replies:\nAway.\n\nBob\n");
    let prolonged = typed(
        &server,
        "account vacation bob@here.example --until 2099-01-10",
    );
    assert_eq!(
        prolonged.done(),
        "bob@here.example replies until 2099-01-10:\nAway.\n\nBob\n"
    );
    assert_eq!(
        json_of(&server, "account vacation bob@here.example --json"),
        json!({ "text": "Away.\n\nBob\n", "until": "2099-01-10" })
    );
    let planned = typed(
        &server,
        "account vacation bob@here.example --from 2099-01-03",
    );
    let period = "bob@here.example replies from 2099-01-03 until 2099-01-10:\n";
    assert!(planned.done().starts_with(period));
    let ended = typed(&server, "account vacation bob@here.example --off");
    assert_eq!(ended.done(), "bob@here.example sends no vacation reply\n");
}

/// Gives bob an entry, a style and a reply.
fn set_rules_of_bob(server: &ServerFolder) {
    add(server, "spam@here.example");
    typed(server, "inbound block a.example --for bob@here.example").done();
    typed(
        server,
        "account set bob@here.example --marked spam@here.example",
    )
    .done();
    server.run_with(&VACATION, "Away.\n").done();
}

/// All entries, and the style and the reply of an account, as `run` prints them.
fn rules_of(address: &str, run: impl Fn(&[&str]) -> CommandResult) -> String {
    let commands = [
        &["inbound", "list"][..],
        &["inbound", "marked", "--for", address],
        &["account", "vacation", address],
    ];
    commands.map(|words| run(words).done().to_owned()).concat()
}

fn rules_follow_their_account_and_end_with_it(target: CommandTarget) {
    let server = target.furnished();
    set_rules_of_bob(&server);
    let rules = || rules_of("rob@here.example", |words| server.run(words));
    typed(&server, "account rename bob@here.example rob@here.example").done();
    assert_eq!(
        rules(),
        "block\ta.example\trob@here.example\n\
         marked mail for rob@here.example: spam@here.example\n\
         rob@here.example replies:\nAway.\n"
    );
    typed(&server, "account remove rob@here.example").done();
    add(&server, "rob@here.example");
    assert_eq!(
        rules(),
        "marked mail for rob@here.example: subject (inherited)\n\
         rob@here.example sends no vacation reply\n"
    );
}

#[test]
fn a_copy_and_a_backup_have_all_rules() {
    let mut server = SERVED.furnished();
    set_rules_of_bob(&server);
    typed(&server, "inbound allow 192.0.2.7").done();
    typed(&server, "inbound allow b.example --for here.example").done();
    typed(&server, "domain set here.example --marked header").done();
    let expected = rules_of("bob@here.example", |words| server.run(words));
    assert_eq!(expected.lines().count(), 6, "{expected}");
    let [data, copy, backup] =
        ["data", "copy", "backup"].map(|name| server.path(name).display().to_string());
    server.run(&["store", "backup", &backup]).done();
    server.stop();
    let [from, to] = [&data, &copy].map(|folder| format!("embedded:{folder}"));
    run(&["copy", "--from", &from, "--to", &to]).done();
    for folder in [copy, backup] {
        let there = |words: &[&str]| run(&[words, &["--data", &folder]].concat());
        assert_eq!(rules_of("bob@here.example", there), expected, "{folder}");
        let of_server = there(&["inbound", "marked"]);
        assert_eq!(of_server.done(), "marked mail for all: subject\n");
        let of_domain = there(&["inbound", "marked", "--for", "here.example"]);
        assert_eq!(of_domain.done(), "marked mail for here.example: header\n");
    }
}

#[test]
fn a_refused_rule_names_the_reason() {
    let server = IN_MEMORY.furnished();
    for (line, reason) in [
        ("inbound block shop.*", "\"shop.*\": expected an address"),
        ("inbound block ..", "expected an address"),
        ("inbound remove a.example", "the server has no entry for"),
        ("inbound allow a.example --for far.example", "far.example"),
        ("inbound list --for ann@here.example", "ann@here.example"),
        ("inbound marked bob@here.example", "only of its own domain"),
        ("domain set here.example --marked tag", "expected subject"),
        ("account vacation ann@here.example", "ann@here.example"),
    ] {
        let refused = typed(&server, line);
        assert!(refused.error(1).contains(reason), "{line}: {refused:?}");
    }
}

#[test]
fn a_vacation_text_that_is_too_long_or_not_utf_8_is_refused() {
    let server = ALONE.furnished();
    // The second one is cut within a character when it is read.
    let (long, endless) = ("a".repeat(10_001), "\u{20ac}".repeat(20_000));
    for (text, code, reason) in [
        (long.as_bytes(), 1, "1 to 10000 bytes"),
        (endless.as_bytes(), 1, "1 to 10000 bytes"),
        (b"Gr\xfc\xdfe\n", 2, "expected a text in UTF-8"),
        (b"\xff\xfeA\0w\0a\0y\0", 2, "expected a text in UTF-8"),
    ] {
        let refused = run_with(&mut server.command(&VACATION), text);
        assert!(refused.error(code).contains(reason), "{refused:?}");
    }
    let shown = server.run(&VACATION);
    assert_eq!(shown.done(), "bob@here.example sends no vacation reply\n");
}

#[test]
fn the_status_has_the_counts_that_matter_in_each_mode() {
    let would = "; enforce would refuse 0 of these, and greylist 0";
    for (mode, counts) in [
        ("off", "0 marked".to_owned()),
        ("observe", format!("0 would be marked{would}")),
        ("mark", format!("0 marked{would}")),
        ("enforce", "0 marked; 0 deferred, 0 refused".to_owned()),
    ] {
        let server = ServerFolder::running(&format!("{MEMORY}[inbound]\nmode = '{mode}'\n"));
        typed(&server, "domain add here.example").done();
        assert_eq!(
            typed(&server, "inbound status").done(),
            format!("mode {mode}; block lists: none; rspamd: off\n7 days: 0 accepted, {counts}\n")
        );
        assert_eq!(json_of(&server, "inbound status --json")["mode"], mode);
    }
}

#[test]
fn the_status_says_if_subjects_get_no_tag() {
    let server = ALONE.furnished();
    typed(&server, "inbound marked header").done();
    let status = typed(&server, "inbound status");
    assert!(status.done().starts_with("mode mark;"), "{status:?}");
    assert!(status.done().ends_with("cassmail inbound marked subject\n"));
}

#[test]
fn block_and_list_warn_of_entries_that_fit_accounts_of_this_server() {
    const WARNING: &str = "also blocks accounts of this server";
    let server = SERVED.furnished();
    typed(&server, "domain add lab.here.example").done();
    typed(&server, "domain add mail.other.example").done();

    for (entry, is_warned) in [
        ("@LAB.here.example --for here.example", true),
        ("other.example --for bob@here.example", true),
        ("carol@here.example --for bob@here.example", true),
        ("kim@lab.here.example --for here.example", true),
        ("kim@other.example --for here.example", false),
        ("bob@here.example --for bob@here.example", false),
        ("bob@here.example --for here.example", false),
        ("here.example --for here.example", false),
        ("here.example --for lab.here.example", false),
        ("far.example --for here.example", false),
        ("here.example", false),
    ] {
        let result = typed(&server, &format!("inbound block {entry}"));
        result.done();
        assert_eq!(result.stderr.contains(WARNING), is_warned, "{entry}");
    }

    let warnings = typed(&server, "inbound list").stderr;
    assert_eq!(warnings.matches(WARNING).count(), 4, "{warnings}");
}

#[test]
fn removing_a_former_name_warns_of_the_entries_that_have_guarded_it() {
    let server = SERVED.furnished();
    typed(&server, "domain add lab.here.example").done();
    typed(&server, "inbound block here.example --for bob@here.example").done();
    typed(&server, "domain rename here.example new.example").done();
    assert_eq!(typed(&server, "inbound list").stderr, "");

    let removal = typed(&server, "domain remove here.example");

    removal.done();
    assert!(
        removal.stderr.contains("cassmail inbound list"),
        "{removal:?}"
    );

    let listing = typed(&server, "inbound list");
    let warning = "the entry here.example for bob@new.example also blocks accounts";
    assert!(listing.stderr.contains(warning), "{listing:?}");
}
