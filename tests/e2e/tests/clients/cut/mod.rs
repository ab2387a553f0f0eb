//! Administration in two data centers of a real Cassandra: on both sides of a cut, and at once.

mod node;

use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{Wait, run, settings};

use self::node::{NEW_PASSWORD, Node, OLD_PASSWORD};
use crate::skip::may_pause_a_center;

/// The data centers are cut off from each other as long as this value exists.
struct Cut;

impl Cut {
    fn order(words: &[&str]) {
        let mut lab = Command::new(settings::lab());
        lab.arg("cassandra")
            .args(words)
            .args(["--net", settings::cassandra().net()]);
        run(&mut lab, b"", Duration::from_mins(2)).assert_success();
    }

    fn begin() -> Self {
        Self::order(&["cut", "dc2"]);
        Self
    }
}

impl Drop for Cut {
    fn drop(&mut self) {
        Self::order(&["heal"]);
    }
}

/// In commands, `#` stands for a domain. Each of these takes access away.
const LOCK_OUTS: [&str; 7] = [
    "account disable ann@#",
    "account password bob@# --password-stdin",
    "account forward cat@# --remove",
    "domain disable off.#",
    "admin remove boss@#",
    "inbound block bad.example --for dan@#",
    "alias change team@# --remove spy@#",
];

/// Each of these changes the same record as a lock-out, or as a user who chooses a new password.
const HARMLESS_CHANGES: [&str; 8] = [
    "account quota set ann@# --messages 777",
    "account app-password add bob@# phone",
    "account bulk quota cat@# dan@# --messages 777",
    "domain quota set off.# --messages 777",
    "admin password boss@# --password-stdin",
    "alias change team@# --add bob@#",
    "session end fay@#",
    "session end fay@#",
];

fn set_up(node: &Node, domain: &str) {
    node.run_all(domain, &["domain add #", "domain add off.#"]);
    let names = [
        "ann@", "bob@", "cat@", "dan@", "eve@", "fay@", "spy@", "ann@off.",
    ];
    node.add_accounts(names.map(|name| format!("{name}{domain}")));
    let others = [
        "account forward cat@# spy@#",
        "alias add team@# cat@# spy@#",
        "admin add boss@# --password-stdin",
    ];
    node.run_all(domain, &others);
}

fn lock_out(node: &Node, domain: &str) {
    for warning in node.run_all(domain, &LOCK_OUTS) {
        assert!(
            warning.contains("data center dc2 may not know"),
            "{warning}"
        );
    }
    let fields = format!("password={NEW_PASSWORD}&repeated={NEW_PASSWORD}");
    for name in ["eve", "fay"] {
        node.submit_as_user(&format!("{name}@{domain}"), "/password", &fields);
    }
}

fn change_harmlessly(node: &Node, domain: &str) {
    node.run_all(domain, &HARMLESS_CHANGES);
    for name in ["thief1", "thief2"] {
        let fields = format!("name={name}&services=pop3");
        node.submit_as_user(&format!("eve@{domain}"), "/app-passwords", &fields);
    }
    assert!(
        node.shown(domain, "account app-password list eve@#")
            .contains("thief2")
    );
}

fn check_refusals(node: &Node, domain: &str, other: &str) {
    for (command, advice) in [
        ("account add new@# --password-stdin", ""),
        ("account rename spy@# new@#", ""),
        ("account remove spy@#", "account disable"),
        ("alias add new@# bob@#", ""),
        ("domain remove # --with-accounts", "domain disable"),
        ("domain rename # new.#", ""),
    ] {
        let ended = node.run(domain, command);
        let is_named = ended.stderr.contains(&format!("{other} cannot be reached"));
        assert!(
            is_named && ended.stderr.contains(advice),
            "{command}: {}",
            ended.stderr
        );
        assert!(!ended.status.success());
    }
}

fn check_healed(node: &Node, domain: &str) {
    let at = |name: &str| format!("{name}{domain}");
    for name in ["ann@", "bob@", "eve@", "fay@", "ann@off."] {
        assert!(
            node.log_in(&at(name), OLD_PASSWORD).is_none(),
            "{}",
            at(name)
        );
    }
    for name in ["bob@", "eve@", "fay@"] {
        assert!(
            node.log_in(&at(name), NEW_PASSWORD).is_some(),
            "{}",
            at(name)
        );
    }
    for (sender, name, code) in [
        ("far", "cat@", "250"),
        ("far", "team@", "250"),
        ("bad", "dan@", "550"),
    ] {
        let reply = node.offer(&format!("x@{sender}.example"), &at(name));
        assert!(reply.contains(code), "{}: {reply}", at(name));
    }
    let mut removed_target = node.log_in(&at("spy@"), OLD_PASSWORD).expect("a login");
    assert!(removed_target.sizes().expect("a listing").is_empty());
    for (command, word, is_shown) in [
        ("account quota show ann@#", "777", true),
        ("account quota show cat@#", "777", true),
        ("account quota show dan@#", "777", true),
        ("domain quota show off.#", "777", true),
        ("account app-password list bob@#", "phone", true),
        ("account app-password list eve@#", "thief", false),
        ("alias list --domain #", "bob@", true),
        ("alias list --domain #", "new@", false),
        ("domain list", "new.", false),
        ("admin list", "boss@", false),
    ] {
        let shown = node.shown(domain, command);
        assert_eq!(shown.contains(word), is_shown, "{command}: {shown}");
    }
}

/// One test, since the cut concerns all that use the cluster.
#[test]
fn no_change_undoes_another_one_at_the_same_time_or_in_a_cut() {
    let Some([near, far]) = may_pause_a_center().then(Node::in_two_centers).flatten() else {
        return;
    };
    let domains = ["first.example", "last.example"];
    for domain in domains {
        set_up(&near, domain);
    }
    change_at_the_same_time([&near, &far], domains[0]);

    let cut = Cut::begin();
    check_refusals(&near, domains[0], "dc2");
    check_refusals(&far, domains[0], "dc1");
    lock_out(&near, domains[0]);
    change_harmlessly(&far, domains[0]);
    change_harmlessly(&far, domains[1]);
    lock_out(&near, domains[1]);
    drop(cut);

    // A node reads the domains again a minute after a change, which may arrive after its version.
    let wait = Wait::up_to(Duration::from_mins(5)).every(Duration::from_secs(2));
    let is_open = |domain| {
        far.log_in(&format!("ann@off.{domain}"), OLD_PASSWORD)
            .is_some()
    };
    wait.until("healing", || {
        !(near.is_degraded() || far.is_degraded() || domains.into_iter().any(is_open))
    });
    for domain in domains {
        check_healed(&near, domain);
        check_healed(&far, domain);
    }
}

/// 200 pairs of different changes of one record.
fn change_at_the_same_time(nodes: [&Node; 2], domain: &str) {
    nodes[0].add_accounts([format!("both@{domain}")]);
    let (account, own) = (
        format!("/v1/accounts/both@{domain}"),
        format!("/v1/domains/off.{domain}"),
    );
    for pair in 0..200 {
        let record = [&account, &own][pair % 2];
        let state = ["disabled", "enabled"][pair / 2 % 2];
        let quota = format!("\"messages\":{}", 1000 + pair);
        let mut changes = [
            ("state", format!("\"state\":\"{state}\"")),
            ("quota", quota.clone()),
        ];
        changes.rotate_left(pair / 4 % 2);
        std::thread::scope(|scope| {
            for (node, (path, field)) in nodes.into_iter().zip(changes) {
                scope.spawn(move || {
                    node.call(&format!("PUT {record}/{path}"), &format!("{{{field}}}"))
                });
            }
        });
        for node in nodes {
            let shown = node.call(&format!("GET {record}"), "");
            let is_right = shown.contains([":\"disabled\"", "\"is_disabled\":true"][pair % 2])
                == (state == "disabled");
            assert!(is_right && shown.contains(&quota), "pair {pair}: {shown}");
        }
    }
}
