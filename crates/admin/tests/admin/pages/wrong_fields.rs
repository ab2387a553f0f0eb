//! A refused form has its problem at the wrong field, and all that was typed but passwords.

use super::browser::Browser;
use super::fixtures::{PASSWORD, with_everything};
use super::form::Form;

const BOB: &str = "bob@here.example";
const GOOD: (&str, &str) = ("password", PASSWORD);
const SHORT: (&str, &str) = ("password", "k7Rq2w");

/// The path of a page, what is typed, the field that is wrong, and the status.
type Case<'a> = (&'a str, &'a [(&'a str, &'a str)], &'a str, u16);

fn kept(form: &Form) -> Vec<(&str, &str)> {
    let kept = form
        .sent()
        .filter(|one| !matches!(&*one.kind, "password" | "file"));
    kept.map(|one| (&*one.name, &*one.value)).collect()
}

/// What is amiss when the last form of a page is sent.
async fn fault(
    browser: &mut Browser<'_>,
    (path, typed, wrong, status): Case<'_>,
) -> Option<String> {
    let form = browser
        .open(path)
        .await
        .forms()
        .last()
        .unwrap()
        .filled(typed);
    let refused = browser.send(&form).await;
    let again = refused.forms().last().unwrap();
    let mut secrets = form.sent().filter(|one| one.kind == "password");
    let fault = if refused.status != status {
        "the status"
    } else if !refused.wrong_fields().contains(&wrong) || !refused.problem().is_empty() {
        "the place of the problem"
    } else if kept(&again) != kept(&form) {
        "what was typed"
    } else if secrets.any(|one| refused.answer.text.contains(&one.value)) {
        "a password is kept"
    } else if browser.load(&refused.path).await.status != 200 {
        "its address"
    } else {
        return None;
    };
    Some(format!(
        "{typed:?}: {fault}; at {:?} of {refused}",
        refused.wrong_fields()
    ))
}

async fn check(cases: &[Case<'_>]) {
    let api = with_everything().await;
    let (mut browser, mut faults) = (api.alice().await, Vec::new());
    for case in cases {
        faults.extend(fault(&mut browser, *case).await);
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[tokio::test]
async fn the_forms_of_domains_point_at_the_wrong_field() {
    let name = ("name", "new.example");
    let caps = [
        ("aliases", "own"),
        ("aliases_amount", "1.5"),
        ("accounts_amount", "30"),
    ];
    check(&[
        (
            "/new/domain",
            &[("name", "a b"), ("postmaster", BOB)],
            "name",
            422,
        ),
        ("/new/domain", &[("name", "here.example")], "name", 409),
        (
            "/new/domain",
            &[name, ("postmaster", "ann@far.example")],
            "postmaster",
            422,
        ),
        (
            "/new/domain",
            &[name, ("postmaster", "bob")],
            "postmaster",
            422,
        ),
        ("/new/domain", &[name, ("alias_of", "a b")], "alias_of", 422),
        (
            "/new/domain",
            &[name, ("alias_of", "nowhere.example")],
            "alias_of",
            404,
        ),
        (
            "/domains/here.example/postmaster",
            &[("postmaster", "bob")],
            "postmaster",
            422,
        ),
        (
            "/domains/here.example/catch-all",
            &[("target", "bob")],
            "target",
            422,
        ),
        ("/domains/here.example/rename", &[("to", "a b")], "to", 422),
        ("/domains/here.example/caps", &caps, "aliases_amount", 422),
        ("/domains/here.example/remove", &[], "confirmed", 422),
    ])
    .await;
}

#[tokio::test]
async fn the_forms_of_accounts_and_aliases_point_at_the_wrong_field() {
    let (dave, past) = (("name", "dave"), ("until", "2001-01-01"));
    let at = |page: &str| format!("/accounts/carol@here.example/{page}");
    let second = ("domain", "second.example");
    check(&[
        (
            "/new/account",
            &[("name", "a b"), second, GOOD],
            "name",
            422,
        ),
        ("/new/account", &[("name", "bob"), GOOD], "name", 409),
        ("/new/account", &[dave, second, SHORT], "password", 422),
        (
            "/new/account",
            &[dave, GOOD, ("octets_amount", "5")],
            "octets_amount",
            422,
        ),
        (
            "/new/account",
            &[dave, GOOD, ("octets", "none")],
            "octets_amount",
            422,
        ),
        (&at("password"), &[SHORT], "password", 422),
        (&at("app-passwords"), &[("name", "a\tb")], "name", 422),
        (
            &at("forward"),
            &[("targets", "bob@here.example\nann")],
            "targets",
            422,
        ),
        (&at("copies"), &[("to", "carol@here.example")], "to", 422),
        (&at("copies"), &[("to", "nobody@here.example")], "to", 404),
        (&at("copies"), &[("to", BOB), past], "until", 422),
        (&at("vacation"), &[("text", "\nAway."), past], "until", 422),
        (&at("vacation"), &[("text", " ")], "text", 422),
        (&at("senders"), &[("add", "ann")], "add", 422),
        (&at("senders"), &[("add", BOB)], "add", 422),
        (&at("rename"), &[("to", BOB)], "to", 409),
        (&at("rename"), &[("to", "carla")], "to", 422),
        (&at("remove"), &[], "confirmed", 422),
        (
            "/new/alias",
            &[("name", "team"), ("targets", BOB)],
            "name",
            409,
        ),
        (
            "/new/alias",
            &[dave, ("targets", "bob"), ("restricted", "yes")],
            "targets",
            422,
        ),
        (
            "/aliases/team@here.example",
            &[("targets", "team@here.example")],
            "targets",
            422,
        ),
        ("/aliases/team@here.example/remove", &[], "confirmed", 422),
    ])
    .await;
}

#[tokio::test]
async fn the_forms_for_limits_and_rules_point_at_the_wrong_field() {
    let quota = [
        ("octets", "own"),
        ("octets_amount", "-1"),
        ("octets_unit", "MiB"),
    ];
    let days = [
        ("days", "own"),
        ("days_amount", "a week"),
        ("messages", "none"),
    ];
    let hour = [
        ("recipients_per_hour", "own"),
        ("recipients_per_hour_amount", "0"),
    ];
    let marked = "/inbound/rules/marked?for=here.example";
    let to = |account| [("marked", "account"), ("account", account)];
    check(&[
        (
            "/domains/second.example/quota",
            &quota,
            "octets_amount",
            422,
        ),
        (
            "/accounts/bob@here.example/quota",
            &quota,
            "octets_amount",
            422,
        ),
        ("/domains/here.example/retention", &days, "days_amount", 422),
        (
            "/accounts/bob@here.example/retention",
            &days,
            "days_amount",
            422,
        ),
        (
            "/domains/here.example/sending-limits",
            &hour,
            "recipients_per_hour_amount",
            422,
        ),
        (
            "/accounts/bob@here.example/sending-limits",
            &hour,
            "recipients_per_hour_amount",
            422,
        ),
        (marked, &to("rival@rival.example"), "account", 422),
        (marked, &to("nobody@here.example"), "account", 404),
        (marked, &to("header"), "account", 422),
        (marked, &[("account", BOB)], "account", 422),
        (
            "/inbound/rules/add",
            &[("sender", "a b"), ("access", "allow")],
            "sender",
            422,
        ),
    ])
    .await;
}

#[tokio::test]
async fn the_forms_for_many_things_point_at_the_wrong_field() {
    let file = ("file", "new,a long sesame");
    check(&[
        (
            "/accounts/changes?action=remove&all=yes",
            &[],
            "confirmed",
            422,
        ),
        (
            "/accounts/changes?action=quota&all=yes",
            &[("octets", "own")],
            "octets_amount",
            422,
        ),
        (
            "/queue/changes?action=cancel&all=yes",
            &[],
            "confirmed",
            422,
        ),
        (
            "/mailboxes/bob@here.example/remove?id=x",
            &[],
            "confirmed",
            422,
        ),
        (
            "/import/accounts",
            &[file, ("domain", "a b"), ("quota_unit", "MiB")],
            "domain",
            422,
        ),
        ("/import/aliases", &[file, ("domain", "a b")], "domain", 422),
    ])
    .await;
}

#[tokio::test]
async fn the_forms_for_logins_point_at_the_wrong_field() {
    let (new, erin, label) = ("/new/administrator", ("name", "erin"), ("label", "backup"));
    let own = |current, new, again| {
        [
            ("current_password", current),
            ("password", new),
            ("repeated", again),
        ]
    };
    let (long, other) = ("a longer password", "not her password");
    check(&[
        (
            new,
            &[
                ("name", "a b"),
                GOOD,
                ("role", "help-desk"),
                ("extras", "mail"),
            ],
            "name",
            422,
        ),
        (new, &[("name", "alice"), GOOD], "name", 409),
        (new, &[erin, SHORT], "password", 422),
        (
            new,
            &[erin, GOOD, ("reach", "some"), ("domains", "a..b")],
            "domains",
            422,
        ),
        (new, &[erin, GOOD, ("reach", "some")], "domains", 422),
        (
            new,
            &[erin, GOOD, ("domains", "here.example")],
            "domains",
            422,
        ),
        (new, &[erin, GOOD, ("role", "domain-admin")], "domains", 422),
        (new, &[erin, GOOD, ("role", "custom")], "scopes", 422),
        (new, &[erin, GOOD, ("scopes", "audit:read")], "scopes", 422),
        (
            "/administrators/dora/role",
            &[("role", "full")],
            "domains",
            422,
        ),
        ("/administrators/dora/password", &[SHORT], "password", 422),
        ("/administrators/dora/remove", &[], "confirmed", 422),
        ("/new/token", &[label, ("days", "soon")], "days", 422),
        ("/new/token", &[label, ("days", "0")], "days", 422),
        ("/new/token", &[("label", " ")], "label", 422),
        (
            "/self/password",
            &own(other, long, long),
            "current_password",
            422,
        ),
        (
            "/self/password",
            &own(PASSWORD, long, other),
            "repeated",
            422,
        ),
        (
            "/self/password",
            &own(PASSWORD, SHORT.1, SHORT.1),
            "password",
            422,
        ),
    ])
    .await;
}
