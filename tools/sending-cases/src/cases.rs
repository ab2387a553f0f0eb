//! Generates the cases. The first part of a name is the function here that generates it.

use std::sync::LazyLock;

use crate::case::{Case, Origin, Route};
use crate::host::Outcome::{Closed, EmptyLine, Malformed, Noise, Reply, Silent};
use crate::host::{Condition, Host, Limit, Outcome, Reach, Step};
use crate::message::Message;

/// The steps with a reply that every mail host has.
const STEPS: [(&str, Step); 9] = [
    ("greeting", Step::Greeting),
    ("ehlo", Step::Ehlo),
    ("starttls", Step::StartTls),
    ("tls-ehlo", Step::SecondEhlo),
    ("mail", Step::Mail),
    ("rcpt", Step::Rcpt),
    ("data", Step::Data),
    ("dot", Step::Dot),
    ("quit", Step::Quit),
];

const DEFERRAL: Outcome = Reply("451 4.3.0 Local error");
const BUSY: Outcome = Reply("421 4.3.2 Too busy, closing");
const REJECTION: Outcome = Reply("554 5.3.0 Transaction failed");
const UNKNOWN_USER: Outcome = Reply("550 5.1.1 User unknown");
const UNKNOWN_COMMAND: Outcome = Reply("502 5.5.1 Command not implemented");
const NEEDS_TLS: Outcome = Reply("530 5.7.0 Must issue a STARTTLS command first");

/// What happens at each of the [`STEPS`].
const OUTCOMES: [(&str, Outcome); 9] = [
    ("4xx", DEFERRAL),
    ("4.7.1", Reply("451 4.7.1 Try again later")),
    ("421", BUSY),
    ("5xx", REJECTION),
    ("5.7.1", Reply("550 5.7.1 Refused by policy")),
    ("closed", Closed),
    ("silent", Silent),
    ("malformed", Malformed),
    ("noise", Noise),
];

/// What happens in a handshake. The alert is a fatal `handshake_failure`.
const HANDSHAKE_OUTCOMES: [(&str, Outcome); 4] = [
    ("alert", Reply("\x15\x03\x03\x00\x02\x02\x28")),
    ("closed", Closed),
    ("silent", Silent),
    ("malformed", Malformed),
];

/// All cases, each with its own domain and addresses.
pub fn cases() -> &'static [Case] {
    static CASES: LazyLock<Vec<Case>> = LazyLock::new(|| {
        let groups = [
            one(),
            two(),
            three(),
            once(),
            bare(),
            smarthost(),
            forward(),
            reply(),
            tls(),
            family(),
            hosts(),
            dns(),
            recipients(),
            message(),
        ];
        let mut cases = groups.concat();
        for (number, case) in (1..).zip(&mut cases) {
            case.number = number;
        }
        let hosts = cases.iter_mut().flat_map(|case| &mut case.hosts);
        for (number, host) in (1..).zip(hosts) {
            host.assign_address(number);
        }
        cases
    });
    &CASES
}

fn working() -> Host {
    Host::working()
}

fn failing(step: Step, outcome: Outcome) -> Host {
    working().fails(step, outcome)
}

fn refusing() -> Host {
    working().reach(Reach::Refuses)
}

/// A host for each outcome of a step, with a name such as `rcpt-421`.
fn failing_at(name: &str, step: Step, outcomes: &[(&str, Outcome)]) -> Vec<(String, Host)> {
    let host = |&(what, outcome): &(&str, _)| (format!("{name}-{what}"), failing(step, outcome));
    outcomes.iter().map(host).collect()
}

/// A host for each step with each outcome, from the connection to QUIT.
fn failing_hosts() -> Vec<(String, Host)> {
    let connections = [
        ("connect-refused", Reach::Refuses),
        ("connect-silent", Reach::Silent),
        ("connect-no-route", Reach::NoRoute),
    ];
    let connections = connections.map(|(name, reach)| (name.to_owned(), working().reach(reach)));
    let mut hosts = connections.to_vec();
    for (name, step) in STEPS {
        hosts.extend(failing_at(name, step, &OUTCOMES));
        if step == Step::StartTls {
            hosts.extend(failing_at(
                "handshake",
                Step::Handshake,
                &HANDSHAKE_OUTCOMES,
            ));
        }
    }
    hosts
}

/// The [`failing_hosts`] that fail between MAIL and the end of the text.
fn failing_transactions() -> Vec<(String, Host)> {
    let steps = [Step::Mail, Step::Rcpt, Step::Data, Step::Dot];
    let mut hosts = failing_hosts();
    hosts.retain(|(_, host)| host.faults.iter().any(|fault| steps.contains(&fault.step)));
    hosts
}

/// A case in a group for each named value.
fn group<T>(
    group: &str,
    values: impl IntoIterator<Item = (impl AsRef<str>, T)>,
    case: impl Fn(String, T) -> Case,
) -> Vec<Case> {
    let values = values.into_iter();
    let cases = values.map(|(name, value)| case(format!("{group}/{}", name.as_ref()), value));
    cases.collect()
}

/// The only mail host fails.
fn one() -> Vec<Case> {
    group("one", failing_hosts(), |name, host| Case::new(name, [host]))
}

/// The first mail host fails, the second one works.
fn two() -> Vec<Case> {
    group("two", failing_hosts(), |name, host| {
        Case::new(name, [host, working().mx(2)])
    })
}

/// Two mail hosts fail in the same way, the third one works.
fn three() -> Vec<Case> {
    group("three", failing_hosts(), |name, host| {
        Case::new(name, [host.mx(1), host.mx(2), working().mx(3)])
    })
}

/// The only mail host fails in its first connection, and then works.
fn once() -> Vec<Case> {
    let mut hosts = failing_hosts();
    hosts.retain(|(_, host)| host.reach == Reach::Listens);
    group("once", hosts, |name, host| {
        Case::new(name, [host.recovering()])
    })
}

/// Two mail hosts without extensions, so without pipelining and TLS; the first one fails.
fn bare() -> Vec<Case> {
    group("bare", failing_transactions(), |name, host| {
        Case::new(name, [host, working().mx(2)].map(Host::without_extensions))
    })
}

/// A configured server with a login and a verified certificate fails.
fn smarthost() -> Vec<Case> {
    let mut hosts = [
        failing_at("starttls", Step::StartTls, &OUTCOMES),
        failing_at("handshake", Step::Handshake, &HANDSHAKE_OUTCOMES),
        failing_at("auth", Step::Auth, &OUTCOMES),
    ]
    .concat();
    let wrong_password = Reply("535 5.7.8 Authentication failed");
    let relay_denied = Reply("554 5.7.1 Relay access denied");
    let others = [
        ("working", working()),
        ("connect-refused", refusing()),
        ("greeting-5xx", failing(Step::Greeting, REJECTION)),
        ("auth-535", failing(Step::Auth, wrong_password)),
        ("rcpt-5.7.1", failing(Step::Rcpt, relay_denied)),
    ];
    hosts.extend(others.map(|(name, host)| (name.to_owned(), host)));
    let mut hosts: Vec<_> = hosts
        .into_iter()
        .map(|(name, host)| (name, host.smarthost()))
        .collect();
    let uncertified = Host {
        is_certified: false,
        ..working().smarthost()
    };
    let incomplete = [
        ("no-starttls", working().smarthost().without("STARTTLS")),
        ("no-auth", working().smarthost().without("AUTH")),
        ("wrong-certificate", uncertified),
    ];
    hosts.extend(incomplete.map(|(name, host)| (name.to_owned(), host)));
    group("smarthost", hosts, |name, host| {
        Case::new(name, [host]).route(Route::Smarthost)
    })
}

/// The only mail host of the target of an alias fails.
fn forward() -> Vec<Case> {
    let mut hosts = failing_transactions();
    let unauthenticated = Reply("550 5.7.26 Unauthenticated mail is not accepted");
    let disabled = Reply("550 5.7.13 Account disabled");
    let others = [
        ("greeting-5xx", failing(Step::Greeting, REJECTION)),
        ("rcpt-5.1.1", failing(Step::Rcpt, UNKNOWN_USER)),
        ("rcpt-5.7.13", failing(Step::Rcpt, disabled)),
        ("dot-5.7.26", failing(Step::Dot, unauthenticated)),
    ];
    hosts.extend(others.map(|(name, host)| (name.to_owned(), host)));
    group("forward", hosts, |name, host| {
        Case::new(name, [host]).origin(Origin::Forward)
    })
}

/// The first of two mail hosts gives an unusual reply.
fn reply() -> Vec<Case> {
    let reply = |step, text| failing(step, Reply(text));
    let no_ehlo = || failing(Step::Ehlo, UNKNOWN_COMMAND);
    let hosts = [
        ("greeting-521", reply(Step::Greeting, "521 5.3.2 No mail")),
        ("greeting-250", reply(Step::Greeting, "250 Hello")),
        ("greeting-lines", reply(Step::Greeting, "220-a\r\n220 b")),
        ("greeting-code-only", reply(Step::Greeting, "220")),
        ("greeting-empty-line", failing(Step::Greeting, EmptyLine)),
        ("ehlo-own-name", reply(Step::Ehlo, "250 here.example")),
        ("ehlo-empty-line", failing(Step::Ehlo, EmptyLine)),
        ("helo-4xx", no_ehlo().fails(Step::Helo, DEFERRAL)),
        ("helo-5xx", no_ehlo().fails(Step::Helo, REJECTION)),
        ("helo-closed", no_ehlo().fails(Step::Helo, Closed)),
        ("starttls-454", reply(Step::StartTls, "454 4.7.0 No TLS")),
        ("mail-354", reply(Step::Mail, "354 Go on")),
        ("mail-452", reply(Step::Mail, "452 4.3.1 Disk full")),
        ("mail-521", reply(Step::Mail, "521 5.3.2 No mail")),
        ("mail-530", reply(Step::Mail, "530 5.7.0 Login required")),
        ("mail-empty-line", failing(Step::Mail, EmptyLine)),
        ("rcpt-251", reply(Step::Rcpt, "251 2.1.5 Will forward")),
        ("rcpt-354", reply(Step::Rcpt, "354 Go on")),
        ("rcpt-450-code-only", reply(Step::Rcpt, "450")),
        ("rcpt-450-5.1.1", reply(Step::Rcpt, "450 5.1.1 Unknown")),
        ("rcpt-452", reply(Step::Rcpt, "452 4.2.2 Mailbox full")),
        ("rcpt-550-code-only", reply(Step::Rcpt, "550")),
        ("rcpt-550-4.2.0", reply(Step::Rcpt, "550 4.2.0 Later")),
        ("rcpt-551", reply(Step::Rcpt, "551 5.1.6 User has moved")),
        ("rcpt-552", reply(Step::Rcpt, "552 5.2.2 Mailbox full")),
        ("rcpt-556", reply(Step::Rcpt, "556 5.1.10 No mail")),
        ("rcpt-mixed-codes", reply(Step::Rcpt, "550-No\r\n450 Later")),
        ("rcpt-8bit", reply(Step::Rcpt, "550 Ung\u{fc}ltig")),
        ("rcpt-650", reply(Step::Rcpt, "650 What")),
        ("data-250", reply(Step::Data, "250 OK")),
        ("dot-354", reply(Step::Dot, "354 Go on")),
        ("dot-452", reply(Step::Dot, "452 4.3.1 Disk full")),
        ("dot-552", reply(Step::Dot, "552 5.3.4 Message too big")),
        ("dot-code-only", reply(Step::Dot, "250")),
        ("dot-empty-line", failing(Step::Dot, EmptyLine)),
    ];
    group("reply", hosts, |name, host| {
        Case::new(name, [host, working().mx(2)])
    })
}

/// The only mail host behaves differently with and without TLS.
fn tls() -> Vec<Case> {
    let strict = |host: Host| host.fails_if(Condition::InClear, Step::Mail, NEEDS_TLS);
    let broken = |step| working().fails_if(Condition::UnderTls, step, Closed);
    let interrupted = || failing(Step::Handshake, Closed);
    let hosts = [
        ("required", strict(working())),
        (
            "required-not-offered",
            strict(working().without("STARTTLS")),
        ),
        (
            "required-starttls-4xx",
            strict(failing(Step::StartTls, DEFERRAL)),
        ),
        ("required-handshake-closed", strict(interrupted())),
        (
            "required-handshake-once",
            strict(interrupted().recovering()),
        ),
        ("closed-at-mail", broken(Step::Mail)),
        ("closed-at-rcpt", broken(Step::Rcpt)),
        ("closed-at-data", broken(Step::Data)),
        ("closed-at-dot", broken(Step::Dot)),
    ];
    group("tls", hosts, |name, host| Case::new(name, [host]))
}

/// One mail host has an address in each family, or only one of IPv6.
fn family() -> Vec<Case> {
    let no_ptr = Reply("550 5.7.25 The address has no PTR record");
    let kinds = [
        ("working", working()),
        ("refused", refusing()),
        ("silent", working().reach(Reach::Silent)),
        ("421", failing(Step::Greeting, BUSY)),
        ("4xx", failing(Step::Rcpt, DEFERRAL)),
        ("5.1.1", failing(Step::Rcpt, UNKNOWN_USER)),
        ("5.7.25", failing(Step::Mail, no_ptr)),
    ];
    let mut hosts = Vec::new();
    for (ipv6_name, ipv6) in &kinds {
        let ipv6 = ipv6.clone().ipv6();
        hosts.push((format!("v4-none-v6-{ipv6_name}"), vec![ipv6.clone()]));
        for (ipv4_name, ipv4) in &kinds {
            let name = format!("v4-{ipv4_name}-v6-{ipv6_name}");
            hosts.push((name, vec![ipv4.clone(), ipv6.clone()]));
        }
    }
    group("family", hosts, Case::new)
}

/// Many mail hosts, equal ones, and those that fail in different ways.
fn hosts() -> Vec<Case> {
    let busy = || failing(Step::Greeting, BUSY);
    let deferring = || failing(Step::Rcpt, DEFERRAL);
    let rejecting = || failing(Step::Rcpt, UNKNOWN_USER);
    let closed = || failing(Step::Greeting, REJECTION);
    let ranked = |hosts: &[Host]| -> Vec<Host> {
        let ranks = (1..).zip(hosts);
        ranks.map(|(rank, host)| host.mx(rank)).collect()
    };
    let before_working = |count, host| ranked(&[vec![host; count], vec![working()]].concat());
    let equal = |host| {
        let second = Host {
            preference: 10,
            ..working().mx(2)
        };
        vec![host, second]
    };
    let dead_addresses = [vec![refusing(); 4], vec![refusing().ipv6(); 4]].concat();
    let hosts = [
        ("4-refuse", before_working(4, refusing())),
        ("5-refuse", before_working(5, refusing())),
        ("4-busy", before_working(4, busy())),
        ("3-defer", before_working(3, deferring())),
        (
            "8-dead-addresses",
            [dead_addresses, vec![working().mx(2)]].concat(),
        ),
        ("second-address", vec![refusing(), working()]),
        ("equal-refuses", equal(refusing())),
        ("equal-defers", equal(deferring())),
        ("defers-rejects", ranked(&[deferring(), rejecting()])),
        ("defers-refuses", ranked(&[deferring(), refusing()])),
        ("refuses-rejects", ranked(&[refusing(), rejecting()])),
        ("busy-5xx-greeting", ranked(&[busy(), closed()])),
        ("5xx-greeting-defers", ranked(&[closed(), deferring()])),
        (
            "busy-defers-works",
            ranked(&[busy(), deferring(), working()]),
        ),
        ("ipv6-first", ranked(&[working().ipv6(), working()])),
        ("ipv6-second", ranked(&[deferring(), working().ipv6()])),
    ];
    group("hosts", hosts, Case::new)
}

/// The records of the domain or of its mail hosts are unusual.
fn dns() -> Vec<Case> {
    let routes = [
        ("implicit-mx", Route::ImplicitMx),
        ("domain-is-alias", Route::DomainIsAlias),
        ("mx-is-alias", Route::MxIsAlias),
        ("mx-is-address", Route::MxIsAddress),
        ("null-mx", Route::NullMx),
        ("no-records", Route::NoRecords),
        ("no-domain", Route::NoDomain),
        ("lookup-fails", Route::LookupFails),
    ];
    let of_origin = |prefix, origin| {
        group(prefix, routes, |name, route| {
            Case::new(name, [working()]).route(route).origin(origin)
        })
    };
    let [missing, failed] = [Reach::NoAddress, Reach::LookupFails].map(|it| working().reach(it));
    let hosts = [
        ("only-mx-missing", vec![missing.clone()]),
        ("only-mx-lookup-fails", vec![failed.clone()]),
        ("first-mx-missing", vec![missing, working().mx(2)]),
        ("first-mx-lookup-fails", vec![failed, working().mx(2)]),
    ];
    [
        of_origin("dns", Origin::User),
        group("dns", hosts, Case::new),
        of_origin("dns/forward", Origin::Forward),
    ]
    .concat()
}

/// Many recipients, unusual ones, and limits for a transaction.
fn recipients() -> Vec<Case> {
    let case = |name: &str, hosts: &[Host]| Case::new(format!("recipients/{name}"), hosts);
    let many = |count| (0..count).map(|number| format!("member{number}@"));
    let domains = || (0..6).map(|number| format!("ann{number}@sub{number}."));
    let mixed = ["ann@", "gone@", "grey@"];
    let grey = |outcome| {
        let host = working().fails_if(Condition::Recipient("gone"), Step::Rcpt, UNKNOWN_USER);
        host.fails_if(Condition::Recipient("grey"), Step::Rcpt, outcome)
    };
    let at_most = |count, reply| working().limit(Limit::Recipients(count, reply));
    let [too_many, too_many_552] = ["452 4.5.3 Too many recipients", "552 5.5.3 Too many"];
    let second = || working().mx(2);
    let ascii_only = || working().without("SMTPUTF8");
    let utf8 = |case: Case, to: &str| case.to([to]).message(Message::SMTPUTF8);
    let [local_part, domain] = ["j\u{f6}rg@", "ann@b\u{fc}cher."];
    vec![
        case("mixed", &[grey(DEFERRAL)]).to(mixed),
        case("mixed-two-hosts", &[grey(DEFERRAL), second()]).to(mixed),
        case("mixed-bare", &[grey(DEFERRAL).without_extensions()]).to(mixed),
        case("mixed-421", &[grey(BUSY), second()]).to(mixed),
        case("mixed-closed", &[grey(Closed), second()]).to(mixed),
        case(
            "mixed-dot-4xx",
            &[grey(DEFERRAL).fails(Step::Dot, DEFERRAL), second()],
        )
        .to(mixed),
        case(
            "mixed-dot-5xx",
            &[grey(DEFERRAL).fails(Step::Dot, REJECTION), second()],
        )
        .to(mixed),
        case("120", &[working()]).to(many(120)),
        case("120-limit-100", &[at_most(100, too_many)]).to(many(120)),
        case("30-limit-10", &[at_most(10, too_many)]).to(many(30)),
        case("30-limit-10-552", &[at_most(10, too_many_552)]).to(many(30)),
        case("30-unknown", &[failing(Step::Rcpt, UNKNOWN_USER)]).to(many(30)),
        case("30-dot-5xx", &[failing(Step::Dot, REJECTION)]).to(many(30)),
        case(
            "30-deferred-once",
            &[failing(Step::Rcpt, DEFERRAL).recovering()],
        )
        .to(many(30)),
        case("6-domains", &[working()]).to(domains()),
        case("6-domains-one-each", &[working().limit(Limit::OneDomain)]).to(domains()),
        case("capitals", &[working()]).to(["Ann.Smith@"]),
        case("quoted", &[working()]).to(["\"ann smith\"@"]),
        utf8(case("utf8", &[working()]), local_part),
        utf8(case("utf8-not-offered", &[ascii_only()]), local_part),
        utf8(
            case("utf8-at-second", &[ascii_only(), second()]),
            local_part,
        ),
        utf8(case("idn", &[working()]), domain),
        utf8(case("idn-not-offered", &[ascii_only()]), domain),
    ]
}

/// Each kind of message for servers with and without the extensions that it may need.
fn message() -> Vec<Case> {
    let bare = || working().without_extensions();
    let servers = [
        ("all", vec![working()]),
        ("no-smtputf8", vec![working().without("SMTPUTF8")]),
        ("none", vec![bare()]),
        ("helo", vec![failing(Step::Ehlo, UNKNOWN_COMMAND)]),
        ("at-second", vec![bare(), working().mx(2)]),
    ];
    let mut cases = Vec::new();
    for message in Message::ALL {
        let prefix = format!("message/{}", message.name);
        let case = |name, hosts| Case::new(name, hosts).message(message);
        cases.extend(group(&prefix, servers.clone(), case));
        let forwards = [("forward-all", working()), ("forward-none", bare())];
        cases.extend(group(&prefix, forwards, |name, host| {
            case(name, vec![host]).origin(Origin::Forward)
        }));
    }
    let small = || working().limit(Limit::Size(10_000));
    let servers = [
        ("over-size", vec![small()]),
        ("over-size-undeclared", vec![small().without("SIZE")]),
        ("over-size-of-first", vec![small(), working().mx(2)]),
    ];
    cases.extend(group("message/large", servers, |name, hosts| {
        Case::new(name, hosts).message(Message::LARGE)
    }));
    cases
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_case_has_a_name_of_its_own() {
        let names: BTreeSet<_> = cases().iter().map(|case| &case.name).collect();
        assert_eq!(names.len(), cases().len());
    }
}
