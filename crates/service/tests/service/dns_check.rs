//! The recommendations about DNS records.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cassmail_outbound::{
    DnsCheck, DnsRecord, OutboundOptions, OutboundSetup, RecipientRoute, RecordState, Smarthost,
    SmarthostTls,
};
use cassmail_store::sets::{StoredKey, put_signing_keys};

use crate::node::{TestNode, address, hostname};
use crate::signing::signing;
use crate::test_dns::TestDns;

const DAY: Duration = Duration::from_hours(24);

/// The server under test, and others.
const DNS: &str = "
    mx.here.example    A     192.0.2.1
    192.0.2.1          PTR   mx.here.example
    far.example        MX    10 mx.far.example
    mx.far.example     A     198.51.100.1
    parked.example     MX    0 .
";

struct World {
    node: TestNode,
    dns: Arc<TestDns>,
}

impl World {
    async fn new() -> Self {
        Self::adjusted(|_| {}).await
    }

    async fn adjusted(adjust: impl FnOnce(&mut OutboundOptions)) -> Self {
        let dns = Arc::new(TestDns::default());
        dns.add(DNS);
        let mut outbound = OutboundOptions::new(hostname());
        adjust(&mut outbound);
        let node = TestNode::adjusted(|options| {
            signing(options, &dns, None);
            options.outbound = Some(OutboundSetup {
                resolver: dns.clone(),
                web: None,
                options: outbound,
            });
        });
        Self {
            node: node.await,
            dns,
        }
    }

    fn check(&self) -> &DnsCheck {
        self.node.dns_check.as_ref().unwrap()
    }

    /// The records of a domain: MX, SPF, those of its keys, DMARC, SPF of the hostname.
    async fn records(&self) -> Vec<DnsRecord> {
        self.check().domain(&"here.example".parse().unwrap()).await
    }

    async fn states(&self) -> Vec<RecordState> {
        let records = self.records().await;
        records.iter().map(|record| record.state).collect()
    }
}

/// The DNS record that the recommendation asks for.
fn line(record: &DnsRecord) -> String {
    let value = record.value.as_ref().unwrap();
    format!("{} {} {value}", record.name, record.kind)
}

#[tokio::test]
async fn a_domain_is_complete_when_all_that_was_recommended_is_published() {
    use RecordState::{Missing, Present, Recommended};
    let world = World::new().await;
    let records = world.records().await;
    assert_eq!(
        world.states().await,
        [Missing, Missing, Missing, Missing, Recommended]
    );
    let lines: Vec<String> = records.iter().map(line).collect();
    assert_eq!(lines[0], "here.example MX 10 mx.here.example.");
    assert_eq!(lines[1], "here.example TXT v=spf1 mx -all");
    let key = "cassmail-2023-11-14._domainkey.here.example TXT v=DKIM1; k=ed25519; p=";
    assert!(lines[2].starts_with(key), "{}", lines[2]);
    assert_eq!(lines[3], "_dmarc.here.example TXT v=DMARC1; p=none");
    assert_eq!(lines[4], "mx.here.example TXT v=spf1 a -all");
    for line in lines {
        world.dns.add(&line);
    }
    assert_eq!(world.states().await, [Present; 5]);

    world.dns.is_silent.store(true, Ordering::Relaxed);
    assert_eq!(world.states().await, [RecordState::Unknown; 5]);
    let records = world.records().await;
    assert!(records.iter().all(|one| one.value.is_some()), "{records:?}");
}

#[tokio::test]
async fn records_for_other_servers_are_completed() {
    use RecordState::{Different, Present};
    let world = World::new().await;
    world.dns.add("here.example MX 10 mx.far.example");
    world
        .dns
        .add("here.example TXT v=spf1 include:x.example ~all");
    world
        .dns
        .add("x.example TXT v=spf1 ip4:198.51.100.0/24 -all");
    world.dns.add("_dmarc.example TXT v=DMARC1; p=reject");
    world.dns.add("_dmarc.here.example TXT v=DMARC1; p=reject");
    let records = world.records().await;
    let [mx, spf, _, dmarc, _] = &records[..] else {
        panic!("{records:?}");
    };
    assert_eq!(
        (mx.state, spf.state, dmarc.state),
        (Different, Different, Present)
    );
    assert_eq!(mx.found, ["10 mx.far.example."]);
    let expected = "v=spf1 a:mx.here.example include:x.example ~all";
    assert_eq!(spf.value.as_deref(), Some(expected));
    world.dns.add("here.example TXT v=spf1 mx -all");
    let twice = &world.records().await[1];
    assert_eq!((twice.state, twice.found.len()), (Different, 2));
    world.dns.remove("here.example");
    world.dns.add(&line(spf));
    assert_eq!(world.records().await[1].state, Present);
}

#[tokio::test]
async fn the_key_that_was_replaced_can_be_removed_after_a_week() {
    use RecordState::{Missing, Obsolete, Present};
    let world = World::new().await;
    let of_keys = async || {
        let records = world.records().await;
        let keys = records.into_iter();
        let keys = keys.filter(|record| record.name.contains("._domainkey."));
        keys.collect::<Vec<_>>()
    };
    let states = async || {
        let keys = of_keys().await;
        keys.iter().map(|key| key.state).collect::<Vec<_>>()
    };
    world.dns.add(&line(&of_keys().await[0]));
    assert_eq!(states().await, [Present]);
    world.node.advance(180 * DAY);
    let keys = of_keys().await;
    assert_eq!(states().await, [Missing, Present]);
    world.dns.add(&line(&keys[0]));
    assert_eq!(states().await, [Present, Present]);
    world.node.advance(7 * DAY);
    assert_eq!(states().await, [Present, Obsolete]);
    world.dns.remove(&keys[1].name);
    assert_eq!(states().await, [Present]);
}

#[tokio::test]
async fn a_key_that_cannot_be_read_is_listed_with_the_reason() {
    let world = World::new().await;
    let key = StoredKey {
        selector: "sealed".to_owned(),
        created_at: 1,
        published_at: Some(2),
        key: format!("aes-256-gcm:{}", "A".repeat(64)),
    };
    let domain = "here.example".parse().unwrap();
    let stored = put_signing_keys(&*world.node.store, &domain, vec![key]);
    stored.await.unwrap();
    let name = "sealed._domainkey.here.example";
    world.dns.add(&format!("{name} TXT v=DKIM1; p=AAAA"));
    let record = world.records().await.remove(2);
    assert_eq!(
        (&*record.name, record.state),
        (name, RecordState::Different)
    );
    let note = record.note.unwrap();
    assert!(note.contains("store.secret_file is not set"), "{note}");

    world.dns.remove(name);
    let new = world.records().await.remove(2);
    assert!(new.name.starts_with("cassmail-"), "{new:?}");
}

#[tokio::test]
async fn other_servers_look_up_the_names_of_this_one() {
    use RecordState::{Different, Missing, Present};
    let world = World::new().await;
    let states = async || {
        let mut records = world.check().server().await;
        let spf = records.pop().unwrap();
        assert_eq!(line(&spf), "mx.here.example TXT v=spf1 a -all");
        assert_eq!(spf.state, RecordState::Recommended);
        let state = |record: DnsRecord| (record.kind, record.state);
        records.into_iter().map(state).collect::<Vec<_>>()
    };
    assert_eq!(states().await, [("A", Present), ("PTR", Present)]);
    world.dns.remove("192.0.2.1");
    assert_eq!(states().await, [("A", Present), ("PTR", Missing)]);
    world.dns.add("192.0.2.1 PTR 1-2-0-192.isp.example");
    assert_eq!(states().await, [("A", Present), ("PTR", Different)]);
    world.dns.remove("mx.here.example");
    assert_eq!(states().await, [("A", Missing)]);
}

async fn with_smarthost(host: &str) -> World {
    let world = World::adjusted(|options| {
        options.smarthost = Some(Smarthost {
            host: host.to_owned(),
            port: None,
            tls: SmarthostTls::Required,
            login: None,
            client_certificate: None,
            dkim: true,
        });
    });
    world.await
}

#[tokio::test]
async fn with_a_smarthost_an_spf_record_has_to_allow_another_server() {
    use RecordState::{Different, Present, Unknown};
    let far = "198.51.100.7";
    for (smarthost, terms, state) in [
        (far, "mx -all", Different),
        (far, "a:mx.here.example ip4:192.0.2.1 ~all", Different),
        (far, "mx -include:provider.example", Different),
        (far, "mx -all include:provider.example", Different),
        (far, "mx redirect=provider.example -all", Different),
        (far, "mx includ:provider.example -all", Different),
        (far, "mx include:provider.example -all", Present),
        (far, "mx redirect=provider.example", Present),
        (far, "mx ip4:198.51.100.7 -all", Present),
        (far, "mx/24 -all", Present),
        (far, "mx:far.example -all", Present),
        ("127.0.0.1", "mx -all", Unknown),
        ("10.0.0.7", "mx -all", Unknown),
    ] {
        let world = with_smarthost(smarthost).await;
        world.dns.add("here.example MX 10 mx.here.example");
        world.dns.add(&format!("here.example TXT v=spf1 {terms}"));
        let spf = &world.records().await[1];
        assert_eq!(spf.state, state, "{terms}: {:?}", spf.note);
    }
}

#[tokio::test]
async fn with_a_smarthost_only_its_operator_knows_who_sends() {
    let world = with_smarthost("198.51.100.7").await;
    assert_eq!(world.check().smarthost(), Some("198.51.100.7"));
    assert_eq!(world.check().server().await, []);
    let spf = &world.records().await[1];
    assert_eq!((spf.state, &spf.value), (RecordState::Missing, &None));
    let to = address("ann@intranet.example");
    let RecipientRoute::Remote(hosts) = world.check().route(&to).await else {
        panic!("no route");
    };
    let addresses: Vec<String> = hosts.iter().map(|host| host.address.to_string()).collect();
    assert_eq!(addresses, ["198.51.100.7:465", "198.51.100.7:587"]);
    assert!(hosts.iter().all(|host| host.tls == "always"));
}

#[tokio::test]
async fn no_key_is_needed_if_the_smarthost_gets_no_signature() {
    let world = World::adjusted(|options| {
        options.smarthost = Some(Smarthost {
            host: "198.51.100.7".to_owned(),
            port: None,
            tls: SmarthostTls::Implicit,
            login: None,
            client_certificate: None,
            dkim: false,
        });
    });
    let records = world.await.records().await;
    let names: Vec<&str> = records.iter().map(|record| &*record.name).collect();
    assert_eq!(
        names,
        ["here.example", "here.example", "_dmarc.here.example"]
    );
}

#[tokio::test]
async fn the_way_to_a_recipient_is_shown() {
    let world = World::new().await;
    let route = async |to: &str| world.check().route(&address(to)).await;
    assert_eq!(route("bob@here.example").await, RecipientRoute::Local);
    let RecipientRoute::Remote(hosts) = route("ann@far.example").await else {
        panic!("no route");
    };
    assert_eq!(hosts[0].name, "mx.far.example");
    assert_eq!(hosts[0].address.to_string(), "198.51.100.1:25");
    let RecipientRoute::None(reason) = route("ann@parked.example").await else {
        panic!("a route");
    };
    assert!(reason.contains("accepts no mail"), "{reason}");
}

#[tokio::test]
async fn nothing_follows_from_a_private_address_of_the_hostname() {
    use RecordState::{Present, Unknown};
    for (own, spf, state) in [
        ("127.0.1.1", "ip4:203.0.113.5", Unknown),
        ("192.168.1.10", "ip4:192.168.1.10", Unknown),
        ("192.168.1.10", "a:box.example", Present),
    ] {
        let world =
            World::adjusted(|options| options.hostname = "box.example".parse().unwrap()).await;
        world
            .dns
            .add(&format!("box.example A {own}\n{own} PTR box.example\n"));
        world.dns.add(&format!(
            "here.example TXT v=spf1 {spf} -all\nhere.example MX 10 mx.here.example\n"
        ));
        for record in &world.check().server().await[..2] {
            assert_eq!(record.state, Unknown);
            assert!(record.note.as_ref().unwrap().contains("dns.name_servers"));
        }
        assert_eq!(world.states().await[..2], [Unknown, state]);
    }
}
