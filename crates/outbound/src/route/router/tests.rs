use std::collections::BTreeSet;

use cassmail_directory::{CacheTtl, DirectoryOptions, LocalPartCase};
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_mail::ManualClock;
use cassmail_store::directory::DomainEntry;
use cassmail_store::sets::{StoredStsPolicy, put_sts_policies};
use cassmail_store::{MemoryStore, Records as _, Store};

use super::*;
use crate::testing::ACCEPTED_AT;

const TABLE: &str = "
    far.example        MX   20 backup.far.example
    far.example        MX   10 mx1.far.example
    mx1.far.example    A    11.0.0.1
    mx1.far.example    A    11.0.0.2
    mx1.far.example    AAAA 2a00::1
    backup.far.example A    11.0.1.1
    plain.example      A    11.0.2.1
    nomail.example     MX   0 .
    text.example       TXT  x
    dangling.example   MX   10 gone.example
    inside.example     MX   10 in.example
    in.example         A    10.0.0.1
    slow.example       FAIL timeout
    loop.example       MX   10 mx.here.example
    mx.here.example    A    11.0.9.9
    second.example     MX   10 mx1.far.example
    second.example     MX   20 alias.example
    second.example     MX   30 backup.far.example
    alias.example      A    11.0.9.9
    a.example          MX   10 a-example.mail.protection.large.example
    b.example          MX   10 b-example.mail.protection.large.example
    a-example.mail.protection.large.example A 11.0.3.1
    b-example.mail.protection.large.example A 11.0.3.2
    evil.example       MX   1 none.mail.protection.large.example
    evil.example       MX   10 plain.example
    smart.example      A    10.0.0.7
    signed.example     SIGNED yes
    signed.example     MX   10 mail.signed.example
    mail.signed.example         CNAME mx.signed.example
    mx.signed.example           A     11.0.4.1
    _25._tcp.mx.signed.example  TLSA  3 1 0 0a0b
";

fn options() -> OutboundOptions {
    OutboundOptions {
        own_addresses: vec!["11.0.9.9".parse().unwrap()],
        ..OutboundOptions::new("mx.here.example".parse().unwrap())
    }
}

async fn find(domain: &str, options: &OutboundOptions) -> Result<Route, NoRoute> {
    find_under(None, domain, TlsNeed::Usual, options).await
}

/// The route of a domain whose MTA-STS policy is in the store.
async fn find_under(
    policy: Option<&str>,
    domain: &str,
    need: TlsNeed,
    options: &OutboundOptions,
) -> Result<Route, NoRoute> {
    let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
    let policy = policy.map(|text| StoredStsPolicy {
        domain: domain.parse().unwrap(),
        id: "1".to_owned(),
        text: format!("version: STSv1\nmax_age: 9999\n{text}"),
        fetched_at: ACCEPTED_AT,
        used_at: ACCEPTED_AT,
    });
    let policies: Vec<_> = policy.into_iter().collect();
    put_sts_policies(&*store, &policies).await.unwrap();
    let local = DomainEntry::new("here.example".parse().unwrap());
    store.put_record(&local).await.unwrap();
    let resolver = DnsResolver::from_table(TABLE, AllowedNetworks::default(), DnsLimits::default());
    let directory = DirectoryOptions {
        local_part_case: LocalPartCase::Insensitive,
        tag_separator: None,
        postmaster: None,
        cache_ttl: CacheTtl::NONE,
    };
    let (resolver, clock) = (
        Arc::new(resolver.unwrap()),
        Arc::new(ManualClock::starting_at(ACCEPTED_AT)),
    );
    let policies = StsPolicies::new(store.clone(), resolver.clone(), None, clock.clone());
    let router = Router {
        resolver,
        policies: Arc::new(policies),
        directory: Directory::new(store, clock, directory),
    };
    let to = format!("a@{domain}").parse().unwrap();
    router.find(&to, need, options, 7).await
}

async fn remote(domain: &str, options: &OutboundOptions) -> RemoteRoute {
    match find(domain, options).await {
        Ok(Route::Remote(route)) => route,
        other => panic!("{domain}: {other:?}"),
    }
}

fn addresses(hosts: &[Host]) -> Vec<String> {
    hosts.iter().map(|host| host.address.to_string()).collect()
}

#[tokio::test]
async fn the_best_mail_host_is_first_and_families_alternate() {
    let route = remote("far.example", &options()).await;
    let found = addresses(&route.hosts);
    assert!(found[0].starts_with("11.0.0."), "{found:?}");
    assert_eq!(found[1], "[2a00::1]:25");
    assert!(found[2].starts_with("11.0.0."), "{found:?}");
    assert_eq!(found[3..], ["11.0.1.1:25"]);
}

#[tokio::test]
async fn a_domain_without_mx_records_is_its_own_mail_host() {
    let route = remote("plain.example", &options()).await;
    assert_eq!(addresses(&route.hosts), ["11.0.2.1:25"]);
    assert_eq!(route.provider, "plain.example");
}

#[tokio::test]
async fn a_local_domain_is_not_looked_up() {
    let mut options = options();
    assert_eq!(find("here.example", &options).await.unwrap(), Route::Local);
    options.smarthost = Some(smarthost());
    assert_eq!(find("here.example", &options).await.unwrap(), Route::Local);
}

#[tokio::test]
async fn what_the_dns_says_for_good_is_not_tried_again() {
    for (domain, status) in [
        ("nowhere.example", "5.1.2"),
        ("nomail.example", "5.1.10"),
        ("text.example", "5.4.4"),
        ("inside.example", "5.4.4"),
        ("loop.example", "5.4.6"),
        ("[192.0.2.1]", "5.1.2"),
        ("dangling.example", "4.4.4"),
        ("slow.example", "4.4.3"),
    ] {
        match find(domain, &options()).await {
            Err(NoRoute::Refused(reply)) => {
                let found = reply.status().unwrap().to_string();
                assert_eq!(found, status, "{domain}: {reply}");
            }
            other => panic!("{domain}: {other:?}"),
        }
    }
}

/// RFC 7672 2.2.3.
#[tokio::test]
async fn a_server_is_told_the_name_that_has_its_records() {
    let route = remote("signed.example", &options()).await;
    assert_eq!(route.hosts[0].name, "mail.signed.example");
    assert_eq!(route.hosts[0].identity().name, "mx.signed.example");
}

/// RFC 5321 5.
#[tokio::test]
async fn hosts_that_are_not_better_than_this_server_are_left_out() {
    let route = remote("second.example", &options()).await;
    let names: BTreeSet<_> = route.hosts.iter().map(|host| &*host.name).collect();
    assert_eq!(names, BTreeSet::from(["mx1.far.example"]));
}

#[tokio::test]
async fn customers_of_a_large_provider_count_together() {
    let [a, b] = [
        remote("a.example", &options()).await,
        remote("b.example", &options()).await,
    ];
    assert_eq!(a.provider, "mail.protection.large.example");
    assert_eq!(a.servers.provider, b.servers.provider);
    assert_ne!(a.servers.hosts, b.servers.hosts);
}

#[tokio::test]
async fn a_domain_cannot_name_a_provider_that_gets_none_of_its_mail() {
    let route = remote("evil.example", &options()).await;
    assert_eq!(route.provider, "plain.example");
}

fn smarthost() -> Smarthost {
    Smarthost {
        host: "smart.example".to_owned(),
        port: None,
        tls: SmarthostTls::Required,
        login: None,
        client_certificate: None,
        dkim: true,
    }
}

#[tokio::test]
async fn a_smarthost_may_be_inside_and_gets_everything_under_tls() {
    let mut options = options();
    options.smarthost = Some(smarthost());
    let route = remote("far.example", &options).await;
    assert_eq!(addresses(&route.hosts), ["10.0.0.7:465", "10.0.0.7:587"]);
    let tls: Vec<_> = route.hosts.iter().map(|host| host.tls.usage).collect();
    assert_eq!(tls, [TlsUse::Immediate, TlsUse::Required]);
    let check = route.hosts[0].identity().certificate;
    assert_eq!(check, CertificateCheck::Authorities);
    let other = remote("nowhere.example", &options).await;
    assert_eq!(other.servers, route.servers);
    let domain = "other.example".parse().unwrap();
    let configured = |need| configured_servers(&options, &domain, need);
    assert_eq!(configured(TlsNeed::Usual), Some(route.servers));
    assert_ne!(configured(TlsNeed::Required), Some(route.servers));
}

#[test]
fn implicit_tls_begins_with_the_first_byte_at_every_port() {
    for (port, expected) in [(Some(2465), 2465), (None, 465)] {
        let server = Smarthost {
            port,
            tls: SmarthostTls::Implicit,
            ..smarthost()
        };
        assert_eq!(ports(&server), [(expected, TlsUse::Immediate)]);
    }
}

/// The names of the servers with the sources of their rules, or the status without one.
async fn rules(policy: &str, need: TlsNeed, options: &OutboundOptions) -> Vec<String> {
    match find_under(Some(policy), "far.example", need, options).await {
        Ok(Route::Remote(route)) => {
            let rules = route.hosts.iter().map(|host| {
                let source = host.tls.source.as_str();
                format!("{} {source}", host.name)
            });
            rules.collect::<BTreeSet<_>>().into_iter().collect()
        }
        Err(NoRoute::Refused(reply) | NoRoute::Distrusted { reply, .. }) => {
            vec![reply.status().unwrap().to_string()]
        }
        other => panic!("{other:?}"),
    }
}

/// RFC 8461 4.1, RFC 8461 5.1.
#[tokio::test]
async fn an_enforced_policy_leaves_out_servers_that_it_does_not_list() {
    let mut options = options();
    let enforced = "mode: enforce\nmx: mx1.far.example\n";
    let usual = rules(enforced, TlsNeed::Usual, &options).await;
    assert_eq!(usual, ["mx1.far.example MTA-STS"]);
    let optional = rules(enforced, TlsNeed::Optional, &options).await;
    assert_eq!(optional, ["backup.far.example ", "mx1.far.example "]);
    let other = "mode: enforce\nmx: other.example\n";
    assert_eq!(rules(other, TlsNeed::Usual, &options).await, ["4.7.5"]);
    let testing = "mode: testing\nmx: other.example\n";
    assert_eq!(rules(testing, TlsNeed::Usual, &options).await, optional);
    options.mta_sts = false;
    assert_eq!(rules(other, TlsNeed::Usual, &options).await, optional);
}

/// RFC 8689 4.2.1.
#[tokio::test]
async fn a_message_that_requires_tls_goes_only_to_servers_that_are_verified() {
    let testing = "mode: testing\nmx: *.far.example\n";
    let mut options = options();
    let verified = rules(testing, TlsNeed::Required, &options).await;
    let expected = ["backup.far.example MTA-STS", "mx1.far.example MTA-STS"];
    assert_eq!(verified, expected);
    let none = "mode: none\n";
    assert_eq!(rules(none, TlsNeed::Required, &options).await, ["5.7.30"]);
    options.smarthost = Some(Smarthost {
        tls: SmarthostTls::Off,
        ..smarthost()
    });
    assert_eq!(
        rules(testing, TlsNeed::Required, &options).await,
        ["5.7.30"]
    );
}

#[tokio::test]
async fn domains_with_other_policies_share_no_connection() {
    let options = options();
    let mut servers = BTreeSet::new();
    for (policy, need) in [
        ("mode: none\n", TlsNeed::Usual),
        ("mode: enforce\nmx: mx1.far.example\n", TlsNeed::Usual),
        ("mode: enforce\nmx: *.far.example\n", TlsNeed::Usual),
        ("mode: enforce\nmx: *.far.example\n", TlsNeed::Required),
    ] {
        match find_under(Some(policy), "far.example", need, &options).await {
            Ok(Route::Remote(route)) => assert!(servers.insert(route.servers.hosts)),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn a_family_without_a_source_address_is_not_used() {
    let mut options = options();
    options.source_addresses = vec!["2a00::7".parse().unwrap()];
    let route = remote("far.example", &options).await;
    assert_eq!(addresses(&route.hosts), ["[2a00::1]:25"]);
    let from = source_address(&options.source_addresses, route.hosts[0].address);
    assert_eq!(from, Some(options.source_addresses[0]));
    assert!(matches!(
        find("plain.example", &options).await,
        Err(NoRoute::Refused(_))
    ));
}
