//! Public test suites. They have licences of their own, so they are read from the folder that
//! `MAIL_TEST_SUITES` names.

use std::collections::BTreeMap;
use std::path::Path;

use cassmail_dns::{DnsFailure, LookupError, RecordData, RecordKind};
use cassmail_sender_auth::{DkimResult, SpfQuery};
use cassmail_skip::{NO_PUBLIC_SUITES, skip};
use yaml_rust2::{Yaml, YamlLoader};

use crate::dns::{Answer, Dns, done, ip};
use crate::messages::check_with;

/// The text of a file; none if the test is skipped.
#[expect(
    clippy::disallowed_methods,
    reason = "tests have no configuration but this"
)]
fn read(file: &str) -> Option<String> {
    let Some(folder) = std::env::var("MAIL_TEST_SUITES")
        .ok()
        .filter(|name| !name.is_empty())
    else {
        skip(NO_PUBLIC_SUITES);
        return None;
    };
    let path = Path::new(&folder).join(file);
    let text = std::fs::read_to_string(&path);
    Some(text.unwrap_or_else(|error| panic!("{}: {error}", path.display())))
}

/// What a zone of the SPF suite has for one name.
#[derive(Default)]
struct Node {
    records: Vec<(RecordKind, RecordData)>,
    /// Whether questions fail for which it has no record.
    times_out: bool,
}

impl Node {
    fn read(entries: &[Yaml]) -> Self {
        // The old type SPF stands for TXT, unless the name has an entry for that.
        let has_texts = entries.iter().any(|entry| !entry["TXT"].is_badvalue());
        let mut node = Self::default();
        for entry in entries {
            let Some((kind, value)) = entry.as_hash().and_then(|entry| entry.front()) else {
                assert_eq!(text(entry), "TIMEOUT");
                node.times_out = true;
                continue;
            };
            if !(text(kind) == "SPF" && has_texts || value.as_str() == Some("NONE")) {
                node.records.push(record(&text(kind), value));
            }
        }
        node
    }

    fn of(&self, kind: RecordKind) -> Vec<RecordData> {
        let fitting = self.records.iter().filter(|(own, _)| *own == kind);
        fitting.map(|(_, data)| data.clone()).collect()
    }
}

fn record(kind: &str, value: &Yaml) -> (RecordKind, RecordData) {
    match kind {
        "A" => (RecordKind::Ipv4, RecordData::Address(ip(&text(value)))),
        "AAAA" => (RecordKind::Ipv6, RecordData::Address(ip(&text(value)))),
        "CNAME" => (RecordKind::Alias, RecordData::Alias(name(value))),
        "PTR" => (RecordKind::Name, RecordData::Name(name(value))),
        "MX" => (
            RecordKind::MailHost,
            RecordData::MailHost(0, name(&value[1])),
        ),
        "SPF" | "TXT" => (
            RecordKind::Text,
            RecordData::Text(list(value).concat().into()),
        ),
        _ => panic!("unknown kind {kind}"),
    }
}

fn text(value: &Yaml) -> String {
    value
        .as_str()
        .unwrap_or_else(|| panic!("no text: {value:?}"))
        .to_owned()
}

fn name(value: &Yaml) -> String {
    text(value).trim_end_matches('.').to_ascii_lowercase()
}

/// The texts of a list, or a single one.
fn list(value: &Yaml) -> Vec<String> {
    let items = value
        .as_vec()
        .map_or(std::slice::from_ref(value), |items| items);
    items.iter().map(text).collect()
}

fn answer(zone: &BTreeMap<String, Node>, name: &str, kind: RecordKind, aliases: u8) -> Answer {
    let node = zone.get(name).ok_or(LookupError::NoSuchDomain)?;
    match (node.of(kind), node.of(RecordKind::Alias).first()) {
        (found, _) if !found.is_empty() => Ok(found.into()),
        (_, Some(_)) if aliases > 9 => Err(LookupError::Failed(DnsFailure::AliasLoop)),
        (_, Some(RecordData::Alias(target))) => answer(zone, target, kind, aliases + 1),
        _ if node.times_out => Err(LookupError::Failed(DnsFailure::Timeout)),
        _ => Err(LookupError::NoRecords),
    }
}

fn zone(names: &Yaml) -> Dns {
    let node = |(owner, entries): (_, &Yaml)| (name(owner), Node::read(entries.as_vec().unwrap()));
    let zone = names.as_hash().unwrap().iter().map(node).collect();
    Dns::new(move |name, kind| answer(&zone, name, kind, 0))
}

fn spf_result(dns: &Dns, case: &Yaml) -> &'static str {
    let (helo, sender) = (text(&case["helo"]), text(&case["mailfrom"]));
    let (local_part, domain) = sender.rsplit_once('@').unwrap_or(("", &helo));
    let query = SpfQuery {
        client: ip(&text(&case["host"])),
        local_part,
        domain: &domain.to_ascii_lowercase(),
        helo: &helo,
    };
    done(query.check(dns)).as_str()
}

/// RFC 7208.
#[test]
#[ignore = "needs the public suites: cargo xtask ci runs it"]
fn all_cases_of_the_spf_suite_have_their_results() {
    let Some(suite) = read("spf/rfc7208-tests.yml") else {
        return;
    };
    let (mut cases, mut wrong) = (0, Vec::new());
    for scenario in YamlLoader::load_from_str(&suite).unwrap() {
        let dns = zone(&scenario["zonedata"]);
        for (name, case) in scenario["tests"].as_hash().unwrap() {
            let (found, allowed) = (spf_result(&dns, case), list(&case["result"]));
            if !allowed.iter().any(|result| result == found) {
                wrong.push(format!("{}: {found}, not {allowed:?}", text(name)));
            }
            cases += 1;
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!(cases, 203);
}

/// The records and the message of a file.
fn records_and_message(file: &str) -> (Dns, &str) {
    let (records, message) = file.split_once("\n\n").unwrap();
    let lines: Vec<_> = records
        .lines()
        .map(|line| line.replacen(' ', " TXT ", 1))
        .collect();
    (Dns::of(&lines.join("\n")), message)
}

fn assert_signatures_pass(dns: &Dns, message: &str, count: usize) {
    let message = message.replace("\r\n", "\n").replace('\n', "\r\n");
    let passes = |message: &str| -> Vec<bool> {
        let signatures = check_with(dns, None, message).signatures;
        signatures
            .iter()
            .map(|one| one.result == DkimResult::Pass)
            .collect()
    };
    assert_eq!(passes(&message), vec![true; count]);
    let other_subject = message.replace("\r\nSubject:", "\r\nSubject: x");
    assert_eq!(passes(&other_subject), vec![false; count]);
    assert_eq!(passes(&(message + "x\r\n")), vec![false; count]);
}

/// RFC 8463 appendix A.
#[test]
#[ignore = "needs the public suites: cargo xtask ci runs it"]
fn the_example_with_both_algorithms_passes() {
    if let Some(file) = read("dkim/rfc8463.txt") {
        let (dns, message) = records_and_message(&file);
        assert_signatures_pass(&dns, message, 2);
    }
}

/// RFC 6376 3.6.1.
#[test]
#[ignore = "needs the public suites: cargo xtask ci runs it"]
fn the_example_with_a_bare_rsa_key_passes() {
    if let Some(file) = read("dkim/rfc6376-pkcs1-key.txt") {
        let (dns, message) = records_and_message(&file);
        assert_signatures_pass(&dns, message, 1);
    }
}

/// RFC 6376 3.4.1, 3.4.3.
#[test]
#[ignore = "needs the public suites: cargo xtask ci runs it"]
fn the_example_in_the_simple_form_passes() {
    if let Some(keys) = read("dkim/rfc8463.txt") {
        let message = read("dkim/simple-simple.eml").unwrap();
        assert_signatures_pass(&records_and_message(&keys).0, &message, 2);
    }
}
