//! Domains that name the certificates of their mail servers in signed DNS records (DANE).
//!
//! One server receives the mail of all of them. cassmail and Postfix send a message to each domain.
//! They ask the same name server, and have to decide the same: the mail is sent, or it waits.

pub(crate) mod certificates;
mod names;
mod postfix;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, Enclosure, Port, Postfix, Server, Wait, free_address, free_port,
    letter, say, stuffed,
};

use crate::skip::installed;
use certificates::Certificates;
use names::NameServer;

/// The time limit for the decisions of a server.
const DECISION_TIMEOUT: Duration = Duration::from_mins(1);

const SENDER: &str = "bob@here.example";

/// Whether mail was sent, or waits; none while that is not decided.
type Decision = Option<bool>;

/// RFC 7672 2.1.3, 2.2, 2.2.2, 2.2.3, 3.1.1, 3.1.2, 3.1.3, 3.2, 5.
#[test]
fn servers_are_verified_by_signed_records_as_postfix_does() {
    let (Some(unbound), Some(postfix)) = (installed("unbound"), installed("postfix")) else {
        return;
    };
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder_of = |name: &str| folder.path().join(name);
    let address = free_address(25).expect("enclosures need root, too");
    let certificates = Certificates::new(&["mx.authority.example"]);
    let domains = domains(&certificates);
    let names = NameServer::start(unbound, &folder_of("names"), &domains, address);
    let enclosure = |name| Enclosure::new(postfix.clone(), folder_of(name));
    let _receiver = postfix::receiver(&enclosure("receiver"), address, &certificates);
    let port = free_port();
    let sender = postfix::sender(&enclosure("sender"), port, names.address);
    let server = cassmail(names.port);

    write_to_all(&domains, Conversation::open(port));
    let submission = server.port(Port::Submissions);
    write_to_all(&domains, Conversation::log_in(submission, SENDER));
    let expected = domains.iter().map(|of| (of.name, Some(of.is_sent)));
    let expected: BTreeMap<_, _> = expected.collect();
    let by_postfix = decisions(&domains, |to| postfix::decision(&sender, to));
    assert_eq!(by_postfix, expected, "Postfix: {}", Postfix::log(&sender));
    let by_cassmail = decisions(&domains, |to| decision(&server, to));
    assert_eq!(by_cassmail, expected, "cassmail: {}", server.log());
    let count = domains.len();
    say(&format!(
        "DANE: cassmail and Postfix decide the same for {count} domains"
    ));
}

/// A domain whose mail goes to `mx.NAME.example`.
struct Domain {
    name: &'static str,
    /// The name for which that host is an alias.
    target: Option<&'static str>,
    /// The data of its TLSA records.
    records: Vec<String>,
    signature: Signature,
    /// Whether the mail is sent.
    is_sent: bool,
}

/// Whether TLSA records are signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Signature {
    Valid,
    /// Nothing in the domain is signed.
    NoZone,
    /// Someone has removed it on the way.
    Removed,
}

fn domains(certificates: &Certificates) -> Vec<Domain> {
    let domain = |name, records: &[&String], is_sent| Domain {
        name,
        target: None,
        records: records.iter().map(|record| (*record).clone()).collect(),
        signature: Signature::Valid,
        is_sent,
    };
    let alias = |name, target, is_sent| Domain {
        target: Some(target),
        ..domain(name, &[], is_sent)
    };
    let signed = |signature, domain| Domain {
        signature,
        ..domain
    };
    let (key, authority) = (&certificates.key(), &certificates.authority());
    let wrong = &format!("3 1 1 {}", "11".repeat(32));
    let wrong_and_longer = &format!("3 1 2 {}", "11".repeat(64));
    let of_public_authority = &format!("1 1 1 {}", "11".repeat(32));
    vec![
        domain("right", &[key], true),
        domain("wrong", &[wrong], false),
        domain("old-and-new", &[wrong, key], true),
        domain("weak-digest", &[key, wrong_and_longer], false),
        alias("alias", "mx.right.example", true),
        alias("alias-of-wrong", "mx.wrong.example", false),
        domain("authority", &[authority], true),
        domain("other-name", &[authority], false),
        domain("unusable", &[of_public_authority], true),
        domain("without", &[], true),
        signed(Signature::NoZone, domain("unsigned", &[wrong], true)),
        signed(Signature::Removed, domain("forged", &[key], false)),
    ]
}

/// cassmail with a user. It asks the name server at this port of the loopback.
fn cassmail(names: u16) -> Server {
    let configuration = Configuration {
        outbound: true,
        ..Configuration::default()
    };
    let here = Ipv4Addr::LOCALHOST;
    let more = format!("[dns]\nname_servers = [\"{here}:{names}\"]\n");
    let server = Server::configured_with(&configuration, &more);
    server.add_domain_with(SENDER);
    server
}

/// Sends one message to all domains.
fn write_to_all(domains: &[Domain], conversation: std::io::Result<Conversation>) {
    let recipients = domains.iter().map(|of| format!("<{}>", of.recipient()));
    let recipients: Vec<_> = recipients.collect();
    let message = stuffed(&letter(SENDER, "certificates", 2_000, 1));
    let mut conversation = conversation.expect("a greeting");
    let reply = conversation.hand_over_to_all(&format!("<{SENDER}>"), &recipients, &message);
    let reply = reply.expect("mail for other servers is accepted");
    assert!(reply.starts_with("250"), "{reply}");
}

impl Domain {
    fn recipient(&self) -> String {
        format!("ann@{}.example", self.name)
    }
}

/// What cassmail has decided about a recipient.
fn decision(server: &Server, recipient: &str) -> Decision {
    let trace = server.answer(&["message", "trace", recipient], "");
    // Each event begins with a date and a time.
    let mut events = trace.lines().map(|line| line.split_whitespace().nth(2));
    events.find_map(|event| match event {
        Some("sent") => Some(true),
        Some("deferred") => Some(false),
        _ => None,
    })
}

/// Waits until a server has decided about all domains.
fn decisions(
    domains: &[Domain],
    decide: impl Fn(&str) -> Decision,
) -> BTreeMap<&'static str, Decision> {
    let mut decisions = BTreeMap::new();
    // The caller shows which decisions are missing.
    let _ = Wait::up_to(DECISION_TIMEOUT).is_met(|| {
        decisions.extend(domains.iter().map(|of| (of.name, decide(&of.recipient()))));
        decisions.values().all(Option::is_some)
    });
    decisions
}
