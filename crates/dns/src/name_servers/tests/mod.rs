//! Look-ups with real name servers on the loopback.

mod scripted_server;

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cassmail_mail::Domain;
use hickory_resolver::proto::op::{Message, Query, ResponseCode};
use hickory_resolver::proto::rr::rdata::tlsa::{CertUsage, Matching, Selector};
use hickory_resolver::proto::rr::rdata::{A, AAAA, CNAME, MX, NS, PTR, TLSA, TXT};
use hickory_resolver::proto::rr::{RData, Record, RecordType};
use tokio::net::UdpSocket;
use tokio::sync::Notify;

use super::NameServers;
use crate::record::{QueryMode, RecordData, RecordKind};
use crate::{
    AllowedNetworks, DnsFailure, DnsLimits, DnsResolver, LookupError, ProofError, Resolver,
};
use scripted_server::{ScriptedServer, Transport, from_records, name, record, soa};

/// Time for slow machines. Tests with a silent server use shorter timeouts.
const LIMITS: DnsLimits = DnsLimits {
    hosts: 20,
    addresses: 8,
    next_server_delay: Duration::from_mins(1),
    denial_delay: Duration::from_secs(50),
    timeout: Duration::from_mins(3),
};

fn resolver(servers: &[&ScriptedServer]) -> DnsResolver {
    with_limits(servers, LIMITS)
}

fn with_limits(servers: &[&ScriptedServer], limits: DnsLimits) -> DnsResolver {
    let addresses = servers.iter().map(|server| server.address).collect();
    DnsResolver::new(addresses, AllowedNetworks::default(), limits)
}

fn domain(text: &str) -> Domain {
    text.parse().unwrap()
}

fn ipv4(text: &str) -> RData {
    RData::A(A(text.parse().unwrap()))
}

fn ipv6(text: &str) -> RData {
    RData::AAAA(AAAA(text.parse().unwrap()))
}

fn mx(preference: u16, host: &str) -> RData {
    RData::MX(MX::new(preference, name(host)))
}

fn alias(target: &str) -> RData {
    RData::CNAME(CNAME(name(target)))
}

fn text(parts: &[&[u8]]) -> RData {
    RData::TXT(TXT::try_new(parts.iter().copied()).unwrap())
}

async fn texts(resolver: &DnsResolver, name: &str) -> Result<Vec<String>, LookupError> {
    resolver.texts(&domain(name)).await.result
}

#[tokio::test]
async fn mail_hosts_come_with_their_addresses_and_the_shortest_validity() {
    let server = ScriptedServer::with_records(vec![
        record("a.example.", 600, mx(20, "MX2.a.example.")),
        record("a.example.", 600, mx(10, "mx1.a.example.")),
        record("mx1.a.example.", 300, ipv4("1.0.0.1")),
        record("mx1.a.example.", 300, ipv6("2a00::1")),
        record("mx2.a.example.", 200, ipv4("10.0.0.2")),
        record("mx2.a.example.", 200, ipv6("2a00::2")),
    ])
    .await;
    let answer = resolver(&[&server])
        .mail_hosts(&domain("A.Example"), 1)
        .await;
    assert_eq!(answer.keep, Duration::from_secs(200));
    let hosts = answer.result.unwrap();
    let names: Vec<_> = hosts
        .iter()
        .map(|host| (host.preference, host.name.as_str()))
        .collect();
    assert_eq!(names, [(10, "mx1.a.example"), (20, "mx2.a.example")]);
    let [one, two, three, internal] =
        ["1.0.0.1", "2a00::1", "2a00::2", "10.0.0.2"].map(|ip| ip.parse::<IpAddr>().unwrap());
    assert_eq!(hosts[0].addresses, [one, two]);
    assert_eq!(hosts[1].addresses, [three]);
    assert_eq!(hosts[1].forbidden, [internal]);
}

#[tokio::test]
async fn negative_answers_differ_and_are_valid_as_long_as_the_zone_says() {
    let server = ScriptedServer::with_records(vec![
        record("null.example.", 600, mx(0, ".")),
        record("text.example.", 600, text(&[b"x"])),
    ])
    .await;
    let resolver = resolver(&[&server]);
    for (name, error, seconds) in [
        ("none.example", LookupError::NoSuchDomain, 42),
        ("text.example", LookupError::NoRecords, 42),
        ("null.example", LookupError::NullMx, 600),
    ] {
        let answer = resolver.mail_hosts(&domain(name), 1).await;
        assert_eq!(answer.result, Err(error), "{name}");
        assert_eq!(answer.keep, Duration::from_secs(seconds), "{name}");
    }
}

#[tokio::test]
async fn answers_are_cached_with_and_without_records() {
    let is_failing = Arc::new(AtomicBool::new(false));
    let fails = Arc::clone(&is_failing);
    let records = [record("a.example.", 600, text(&[b"v=spf1 ", b"-all"]))];
    let server = ScriptedServer::start(move |_, _, mut response| {
        if fails.load(Ordering::Relaxed) {
            response.metadata.response_code = ResponseCode::ServFail;
            return vec![response];
        }
        vec![from_records(&records, response)]
    })
    .await;
    let resolver = resolver(&[&server]);
    for _ in 0..2 {
        assert_eq!(
            texts(&resolver, "a.example").await.unwrap(),
            ["v=spf1 -all"]
        );
        let missing = resolver.mail_hosts(&domain("b.example"), 1).await;
        assert_eq!(missing.result, Err(LookupError::NoSuchDomain));
        is_failing.store(true, Ordering::Relaxed);
    }
    let new = texts(&resolver, "c.example").await;
    assert_eq!(new, Err(LookupError::Failed(DnsFailure::ServerFailure)));
}

#[tokio::test]
async fn a_changed_record_is_found_when_its_name_is_renewed() {
    let is_changed = Arc::new(AtomicBool::new(false));
    let changed = Arc::clone(&is_changed);
    let server = ScriptedServer::start(move |_, _, response| {
        let value = if changed.load(Ordering::Relaxed) {
            b"new"
        } else {
            b"old"
        };
        vec![from_records(
            &[record("a.example.", 600, text(&[value]))],
            response,
        )]
    })
    .await;
    let resolver = resolver(&[&server]);
    for _ in 0..2 {
        assert_eq!(texts(&resolver, "a.example").await.unwrap(), ["old"]);
        is_changed.store(true, Ordering::Relaxed);
    }
    resolver.renew(&domain("a.example")).await;
    assert_eq!(texts(&resolver, "a.example").await.unwrap(), ["new"]);
}

#[tokio::test]
async fn a_text_is_found_as_soon_as_it_is_published() {
    let is_published = Arc::new(AtomicBool::new(false));
    let publishes = Arc::clone(&is_published);
    let records = [record("a.example.", 600, text(&[b"v=spf1 -all"]))];
    let server = ScriptedServer::start(move |_, _, response| {
        let published = publishes.load(Ordering::Relaxed);
        let records = if published { &records[..] } else { &[] };
        vec![from_records(records, response)]
    })
    .await;
    let resolver = resolver(&[&server]);
    let missing = texts(&resolver, "a.example").await;
    assert_eq!(missing, Err(LookupError::NoSuchDomain));
    is_published.store(true, Ordering::Relaxed);
    assert!(texts(&resolver, "a.example").await.is_ok());
}

#[tokio::test]
async fn failures_of_a_name_server_are_no_answers() {
    let server = ScriptedServer::start(|question, _, mut response| {
        response.metadata.response_code = match question {
            "servfail.example. MX" => ResponseCode::ServFail,
            "refused.example. MX" => ResponseCode::Refused,
            // The server refers to other servers instead of asking them.
            _ => {
                response.add_authority(record("example.", 60, RData::NS(NS(name("ns.x.")))));
                ResponseCode::NoError
            }
        };
        vec![response]
    })
    .await;
    let resolver = resolver(&[&server]);
    for (name, failure) in [
        ("servfail.example", DnsFailure::ServerFailure),
        ("refused.example", DnsFailure::Refused),
        ("referral.example", DnsFailure::Refused),
    ] {
        let answer = resolver.mail_hosts(&domain(name), 1).await;
        assert_eq!(answer.result, Err(LookupError::Failed(failure)), "{name}");
        assert_eq!(answer.keep, Duration::from_secs(30), "{name}");
    }
}

#[tokio::test]
async fn a_look_up_without_an_answer_ends() {
    let silent = ScriptedServer::start(|_, _, _| Vec::new()).await;
    let limits = DnsLimits {
        timeout: Duration::from_millis(60),
        ..LIMITS
    };
    let answer = with_limits(&[&silent], limits)
        .mail_hosts(&domain("a.example"), 1)
        .await;
    assert_eq!(answer.result, Err(LookupError::Failed(DnsFailure::Timeout)));
}

#[tokio::test]
async fn the_next_name_server_is_asked_after_a_failure_and_after_silence() {
    let refusing = ScriptedServer::start(|_, _, mut response| {
        response.metadata.response_code = ResponseCode::Refused;
        vec![response]
    })
    .await;
    let silent = ScriptedServer::start(|_, _, _| Vec::new()).await;
    let records = vec![record("a.example.", 600, text(&[b"x"]))];
    let server = ScriptedServer::with_records(records).await;
    let resolver = resolver(&[&refusing, &server]);
    assert_eq!(texts(&resolver, "a.example").await.unwrap(), ["x"]);
    let limits = DnsLimits {
        next_server_delay: Duration::from_millis(10),
        ..LIMITS
    };
    let resolver = with_limits(&[&silent, &refusing, &server], limits);
    assert_eq!(texts(&resolver, "a.example").await.unwrap(), ["x"]);
    assert!(silent.asked().contains("a.example. TXT"));
}

#[tokio::test]
async fn an_answer_of_the_first_name_server_is_final() {
    let first = ScriptedServer::with_records(Vec::new()).await;
    let second = ScriptedServer::with_records(vec![record("a.example.", 9, text(&[b"x"]))]).await;
    let missing = texts(&resolver(&[&first, &second]), "a.example").await;
    assert_eq!(missing, Err(LookupError::NoSuchDomain));
    assert!(second.asked().is_empty());
}

#[tokio::test]
async fn a_slow_name_server_may_know_a_name_that_the_next_one_denies() {
    let has_denied = Arc::new(Notify::new());
    let denies = Arc::clone(&has_denied);
    let public = ScriptedServer::start(move |_, _, response| {
        denies.notify_one();
        vec![from_records(&[], response)]
    })
    .await;
    let internal = ScriptedServer::with_records(vec![record("a.example.", 9, text(&[b"x"]))]).await;
    // Passes a question on to the internal server only after the public one has answered it.
    let bind = || UdpSocket::bind("127.0.0.1:0");
    let (slow, onward) = (bind().await.unwrap(), bind().await.unwrap());
    let relay = async {
        let mut packet = [0; 1500];
        has_denied.notified().await;
        for _ in 0..100 {
            let (size, client) = slow.recv_from(&mut packet).await.unwrap();
            let question = &packet[..size];
            onward.send_to(question, internal.address).await.unwrap();
            let size = onward.recv(&mut packet).await.unwrap();
            slow.send_to(&packet[..size], client).await.unwrap();
        }
    };
    let limits = DnsLimits {
        next_server_delay: Duration::from_millis(10),
        ..LIMITS
    };
    let servers = vec![slow.local_addr().unwrap(), public.address];
    let resolver = DnsResolver::new(servers, AllowedNetworks::default(), limits);
    tokio::select! {
        found = texts(&resolver, "a.example") => assert_eq!(found.unwrap(), ["x"]),
        () = relay => panic!("too many questions"),
    }
}

#[tokio::test]
async fn a_denial_counts_if_the_earlier_name_server_stays_silent() {
    let silent = ScriptedServer::start(|_, _, _| Vec::new()).await;
    let second = ScriptedServer::with_records(Vec::new()).await;
    let limits = DnsLimits {
        next_server_delay: Duration::from_millis(10),
        denial_delay: Duration::from_millis(50),
        ..LIMITS
    };
    let missing = texts(&with_limits(&[&silent, &second], limits), "a.example").await;
    assert_eq!(missing, Err(LookupError::NoSuchDomain));
}

#[tokio::test]
async fn a_truncated_answer_is_fetched_over_tcp() {
    let long = "x".repeat(200);
    let part = long.clone();
    let server = ScriptedServer::start(move |_, transport, mut response| {
        let records = |count| (0..count).map(|_| record("a.example.", 9, text(&[part.as_bytes()])));
        match transport {
            Transport::Udp => {
                response.add_answers(records(1));
                response.metadata.truncation = true;
            }
            Transport::Tcp => {
                response.add_answers(records(50));
            }
        }
        vec![response]
    })
    .await;
    let resolver = resolver(&[&server]);
    let texts = texts(&resolver, "a.example").await.unwrap();
    assert_eq!(texts, vec![long; 50]);
}

#[tokio::test]
async fn an_answer_that_is_truncated_over_tcp_is_a_failure() {
    let server = ScriptedServer::start(|_, _, mut response| {
        response.add_answer(record("a.example.", 9, text(&[b"x"])));
        response.metadata.truncation = true;
        vec![response]
    })
    .await;
    let answer = texts(&resolver(&[&server]), "a.example").await;
    assert_eq!(answer, Err(LookupError::Failed(DnsFailure::InvalidAnswer)));
}

#[tokio::test]
async fn forged_answers_are_ignored() {
    let server = ScriptedServer::start(|_, _, response| {
        let with = |mut response: Message, data: &[u8], owner: &str| {
            response.add_answer(record(owner, 9, text(&[data])));
            response
        };
        let mut wrong_id = with(response.clone(), b"wrong id", "a.example.");
        wrong_id.metadata.id = !wrong_id.metadata.id;
        let mut wrong_question = with(response.clone(), b"wrong question", "a.example.");
        let other = Query::query(name("b.example."), RecordType::TXT);
        wrong_question.queries = vec![other];
        let mut right = with(response, b"of another name", "b.example.");
        right.add_answer(record("A.example.", 9, text(&[b"right"])));
        right.add_additional(record("a.example.", 9, text(&[b"beside"])));
        vec![wrong_id, wrong_question, right]
    })
    .await;
    let resolver = resolver(&[&server]);
    assert_eq!(texts(&resolver, "a.example").await.unwrap(), ["right"]);
    let other = texts(&resolver, "c.example").await;
    assert_eq!(other, Err(LookupError::NoRecords));
}

#[tokio::test]
async fn aliases_are_followed_but_not_in_circles() {
    let records = vec![
        record("a.example.", 9, alias("b.example.")),
        record("b.example.", 9, alias("c.example.")),
        record("c.example.", 9, mx(10, "d.example.")),
        record("d.example.", 9, alias("e.example.")),
        record("e.example.", 9, ipv4("1.0.0.1")),
        record("gone.example.", 9, alias("none.example.")),
        record("self.example.", 9, alias("self.example.")),
        record("one.example.", 9, alias("two.example.")),
        record("two.example.", 9, alias("one.example.")),
    ];
    let server = ScriptedServer::with_records(records.clone()).await;
    // Some servers send all records of a loop of aliases.
    let eager = ScriptedServer::start(move |_, _, mut response| {
        response.add_answers(
            records
                .iter()
                .filter(|r| r.record_type() == RecordType::CNAME)
                .cloned(),
        );
        vec![response]
    })
    .await;
    let first = resolver(&[&server]);
    let hosts = first
        .mail_hosts(&domain("a.example"), 1)
        .await
        .result
        .unwrap();
    assert_eq!(hosts[0].name, domain("d.example"));
    assert_eq!(hosts[0].addresses.len(), 1);
    let gone = first.mail_hosts(&domain("gone.example"), 1).await.result;
    assert_eq!(gone, Err(LookupError::NoSuchDomain));
    for resolver in [first, resolver(&[&eager])] {
        for circle in ["self.example", "one.example"] {
            let answer = resolver.mail_hosts(&domain(circle), 1).await.result;
            assert_eq!(
                answer,
                Err(LookupError::Failed(DnsFailure::AliasLoop)),
                "{circle}"
            );
        }
    }
}

#[tokio::test]
async fn addresses_have_names() {
    let slash = "4.0/26.2.0.192.in-addr.arpa.";
    let server = ScriptedServer::start(move |question, _, response| {
        let owner = response.queries[0].name().clone();
        let labels = slash.trim_end_matches('.').split('.').map(str::as_bytes);
        let target = hickory_resolver::proto::rr::Name::from_labels(labels).unwrap();
        let records = match question {
            "4.2.0.192.in-addr.arpa. PTR" => {
                vec![Record::from_rdata(owner, 9, RData::CNAME(CNAME(target)))]
            }
            _ => vec![Record::from_rdata(
                owner,
                9,
                RData::PTR(PTR(name("Mail.a.example."))),
            )],
        };
        vec![from_records(&records, response)]
    })
    .await;
    let names = resolver(&[&server]).names([192, 0, 2, 4].into()).await;
    assert_eq!(names.result.unwrap(), [domain("mail.a.example")]);
}

#[tokio::test]
async fn names_that_the_dns_cannot_have_are_not_asked_for() {
    let server = ScriptedServer::with_records(Vec::new()).await;
    let resolver = resolver(&[&server]);
    let long = [
        "a".repeat(63),
        "b".repeat(63),
        "c".repeat(63),
        "d".repeat(62),
    ]
    .join(".");
    for name in ["[192.0.2.1]", &long] {
        let answer = resolver.mail_hosts(&domain(name), 1).await.result;
        assert_eq!(answer, Err(LookupError::NoSuchDomain), "{name}");
    }
    assert!(server.asked().is_empty());
}

#[tokio::test]
async fn changed_name_servers_of_the_system_are_found_after_a_failure() {
    let failing = ScriptedServer::start(|_, _, mut response| {
        response.metadata.response_code = ResponseCode::ServFail;
        vec![response]
    })
    .await;
    let records = vec![
        record("a.example.", 9, text(&[b"x"])),
        record("example.", 9, soa(9)),
    ];
    let server = ScriptedServer::with_records(records).await;
    let folder = tempfile::tempdir().unwrap();
    let [resolv_conf, hosts] = ["resolv.conf", "hosts"].map(|file| folder.path().join(file));
    let write = |address: SocketAddr| fs::write(&resolv_conf, format!("nameserver {address}\n"));
    write(failing.address).unwrap();
    fs::write(&hosts, "192.0.2.1 smarthost\n").unwrap();
    let servers = NameServers::with_files(Vec::new(), &LIMITS, resolv_conf.clone(), hosts);
    assert_eq!(servers.hosts_file(), "192.0.2.1 smarthost\n");
    let failure = servers
        .ask("a.example", RecordKind::Text, QueryMode::Cached)
        .await;
    assert_eq!(failure, Err(DnsFailure::ServerFailure));
    write(server.address).unwrap();
    let answer = servers
        .ask("a.example", RecordKind::Text, QueryMode::Cached)
        .await
        .unwrap();
    assert_eq!(answer.records[0].data, RecordData::Text("x".into()));
    assert_eq!(format!("{servers:?}"), format!("[{}]", server.address));
}

#[tokio::test]
async fn the_search_list_completes_configured_hosts_and_no_domains_of_mail() {
    let records = vec![record("relay.b.example.", 9, ipv4("1.0.0.1"))];
    let server = ScriptedServer::with_records(records).await;
    let folder = tempfile::tempdir().unwrap();
    let [resolv_conf, hosts] = ["resolv.conf", "hosts"].map(|file| folder.path().join(file));
    let search = "domain old.example\nsearch a.example b.example. example # two";
    let text = format!("nameserver {}\n{search}\n", server.address);
    fs::write(&resolv_conf, text).unwrap();
    let servers = NameServers::with_files(Vec::new(), &LIMITS, resolv_conf, hosts);
    let resolver = DnsResolver::of_servers(servers, AllowedNetworks::default(), LIMITS);
    for host in ["relay", "relay.b", "relay.b.example"] {
        let found = resolver.configured_host(host, 1).await.result;
        assert_eq!(found, Ok(vec![[1, 0, 0, 1].into()]), "{host}");
    }
    let absolute = resolver.configured_host("relay.", 1).await.result;
    assert_eq!(absolute, Err(LookupError::NoSuchDomain));
    let of_mail = resolver.mail_hosts(&domain("relay.b"), 1).await.result;
    assert_eq!(of_mail, Err(LookupError::NoSuchDomain));
}

#[tokio::test]
async fn many_look_ups_at_once_are_answered() {
    let server = ScriptedServer::start(|_, _, mut response| {
        let owner = response.queries[0].name().clone();
        response.add_answer(Record::from_rdata(owner, 9, text(&[b"x"])));
        vec![response]
    })
    .await;
    let resolver = resolver(&[&server]);
    let names = (0..40).map(|number| format!("a{number}.example"));
    let names: Vec<_> = names.collect();
    let answers = names.iter().map(|name| texts(&resolver, name));
    for answer in futures_util::future::join_all(answers).await {
        assert_eq!(answer.unwrap(), ["x"]);
    }
}

/// RFC 7672 2.1.3.
#[tokio::test]
async fn certificates_need_a_name_server_that_validates_signatures() {
    for (validates, expected) in [(true, Ok(1)), (false, Err(LookupError::NoRecords))] {
        let key = TLSA::new(
            CertUsage::DaneEe,
            Selector::Spki,
            Matching::Sha256,
            vec![7; 32],
        );
        let records = vec![
            record(".", 600, soa(42)),
            record("a.example.", 600, ipv4("1.0.0.1")),
            record("_25._tcp.a.example.", 600, RData::TLSA(key)),
        ];
        let server = ScriptedServer::start(move |_, _, response| {
            let mut response = from_records(&records, response);
            response.metadata.authentic_data = validates;
            vec![response]
        });
        let server = server.await;
        let resolver = resolver(&[&server]);
        let (proves, own) = (resolver.check_dnssec().await, domain("a.example"));
        assert_eq!(proves.is_ok(), validates);
        let found = resolver.certificates(&own, &own).await.result;
        assert_eq!(found.map(|found| found.records.len()), expected);
    }
}

/// RFC 7672 2.2.2.
#[tokio::test]
async fn a_name_server_that_fails_proves_as_much_as_before() {
    let failed = LookupError::Failed(DnsFailure::ServerFailure);
    for (could_prove, expected) in [(true, failed), (false, LookupError::NoRecords)] {
        let is_failing = Arc::new(AtomicBool::new(!could_prove));
        let fails = Arc::clone(&is_failing);
        let server = ScriptedServer::start(move |_, _, response| {
            let mut response = from_records(&[record(".", 0, soa(42))], response);
            response.metadata.authentic_data = true;
            if fails.load(Ordering::Relaxed) {
                response.metadata.response_code = ResponseCode::ServFail;
            }
            vec![response]
        });
        let server = server.await;
        let resolver = resolver(&[&server]);
        assert_eq!(resolver.check_dnssec().await.is_ok(), could_prove);
        is_failing.store(true, Ordering::Relaxed);
        let own = domain("a.example");
        let found = resolver.certificates(&own, &own).await.result;
        assert_eq!(found, Err(expected));
    }
}

/// As after a start, no check has succeeded before.
#[tokio::test]
async fn proved_answers_count_although_the_question_for_the_root_fails() {
    let (usage, digest) = (CertUsage::DaneEe, vec![7; 32]);
    let key = TLSA::new(usage, Selector::Spki, Matching::Sha256, digest);
    let records = vec![
        record("a.example.", 600, ipv4("1.0.0.1")),
        record("_25._tcp.a.example.", 600, RData::TLSA(key)),
    ];
    let server = ScriptedServer::start(move |question, _, response| {
        let mut response = from_records(&records, response);
        response.metadata.authentic_data = true;
        if question == ". SOA" {
            response.metadata.response_code = ResponseCode::ServFail;
        }
        vec![response]
    })
    .await;
    let (resolver, own) = (resolver(&[&server]), domain("a.example"));
    let failed = ProofError::Failed(DnsFailure::ServerFailure);
    assert_eq!(resolver.check_dnssec().await, Err(failed));
    let found = resolver.certificates(&own, &own).await.result;
    assert_eq!(found.unwrap().records.len(), 1);
}

#[tokio::test]
async fn the_answers_of_another_machine_prove_nothing() {
    let far = SocketAddr::from(([192, 0, 2, 1], 53));
    let resolver = DnsResolver::new(vec![far], AllowedNetworks::default(), LIMITS);
    let expected = Err(ProofError::NotLocal(far.ip()));
    assert_eq!(resolver.check_dnssec().await, expected);
}

#[tokio::test]
async fn a_lost_packet_is_repeated_over_udp_whatever_was_asked_before() {
    let is_first = AtomicBool::new(true);
    let server = ScriptedServer::start(move |question, transport, mut response| {
        let is_udp = transport == Transport::Udp;
        if question.starts_with("lost") && (!is_udp || is_first.swap(false, Ordering::Relaxed)) {
            return Vec::new();
        }
        response.metadata.truncation = is_udp && question.starts_with("large");
        let owner = response.queries[0].name().clone();
        let found = Record::from_rdata(owner, 600, ipv4("192.0.2.1"));
        let found = (!question.starts_with("junk")).then_some(found);
        vec![from_records(found.as_slice(), response)]
    })
    .await;
    let servers = NameServers::new(vec![server.address], &DnsLimits::default());
    let junk = std::iter::repeat_n(("junk.example", 0), 50);
    for (name, count) in junk.chain([("large.example", 1), ("lost packet.example", 1)]) {
        let answer = servers.ask(name, RecordKind::Ipv4, QueryMode::Uncached);
        assert_eq!(answer.await.unwrap().records.len(), count, "{name}");
    }
}
