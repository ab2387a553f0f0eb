use bytes::Bytes;
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_mail::ManualClock;
use cassmail_store::MemoryStore;
use cassmail_store::sets::put_sts_policies;
use cassmail_wire::{HttpsError, HttpsExchange, HttpsFile};

use super::*;

const DNS: &str = "
    _mta-sts.far.example   TXT  v=STSv1; id=1;
    mta-sts.far.example    A    11.0.0.1
    _mta-sts.in.example    TXT  v=STSv1; id=1;
    mta-sts.in.example     A    10.0.0.1
    other.example          A    11.0.0.2
";

const ENFORCE: &str = "version: STSv1\nmode: enforce\nmx: mx.far.example\nmax_age: 604800\n";

/// The clock, and a web server that has one file for all hosts.
struct Outside {
    clock: ManualClock,
    file: Mutex<Option<(&'static str, &'static str)>>,
    requests: Mutex<usize>,
}

impl Outside {
    fn new() -> Self {
        Self {
            clock: ManualClock::starting_at(UnixTime::from_micros(1)),
            file: Mutex::default(),
            requests: Mutex::default(),
        }
    }

    fn pass(&self, time: Duration) {
        self.clock.advance(time);
    }

    fn publish(&self, media_type: &'static str, text: &'static str) {
        *self.file.lock() = Some((media_type, text));
    }

    fn requests(&self) -> usize {
        *self.requests.lock()
    }
}

impl HttpsClient for Outside {
    fn get(&self, _: HttpsRequest) -> HttpsExchange<'_, HttpsFile> {
        *self.requests.lock() += 1;
        let file = *self.file.lock();
        let file = file.map(|(media_type, text)| HttpsFile {
            media_type: media_type.to_owned(),
            content: Bytes::from_static(text.as_bytes()),
        });
        Box::pin(std::future::ready(file.ok_or(HttpsError::Status(404))))
    }

    fn post(&self, _: HttpsRequest, _: HttpsFile) -> HttpsExchange<'_, ()> {
        panic!("nothing is sent");
    }
}

fn policies(store: &Arc<MemoryStore>, outside: &Arc<Outside>) -> StsPolicies {
    let resolver = DnsResolver::from_table(DNS, AllowedNetworks::default(), DnsLimits::default());
    StsPolicies::new(
        store.clone(),
        Arc::new(resolver.unwrap()),
        Some(outside.clone()),
        Arc::new(outside.clock.clone()),
    )
}

fn new() -> (Arc<MemoryStore>, Arc<Outside>, StsPolicies) {
    let (store, outside) = (Arc::new(MemoryStore::new()), Arc::new(Outside::new()));
    outside.publish("text/plain", ENFORCE);
    let policies = policies(&store, &outside);
    (store, outside, policies)
}

async fn has_policy(policies: &StsPolicies, domain: &str) -> bool {
    policies.of(&domain.parse().unwrap()).await.is_some()
}

/// RFC 8461 3.3.
#[tokio::test]
async fn a_policy_is_renewed_each_day_and_holds_until_its_time_is_over() {
    let (_, outside, policies) = new();
    assert!(has_policy(&policies, "FAR.example").await);
    outside.pass(Duration::from_hours(23));
    assert!(has_policy(&policies, "far.example").await);
    assert_eq!(outside.requests(), 1);
    outside.pass(Duration::from_hours(2));
    policies.renew().await;
    assert_eq!(outside.requests(), 2);
    outside.publish("text/html", "<html>");
    outside.pass(Duration::from_hours(166));
    assert!(has_policy(&policies, "far.example").await);
    outside.pass(Duration::from_hours(3));
    assert!(!has_policy(&policies, "far.example").await);
}

/// RFC 8461 5.1.
#[tokio::test]
async fn a_policy_that_expires_between_two_checks_is_fetched_again() {
    for text in [
        "version: STSv1\nmode: enforce\nmx: mx.far.example\nmax_age: 0\n",
        "version: STSv1\nmode: enforce\nmx: mx.far.example\nmax_age: 600\n",
    ] {
        let (_, outside, policies) = new();
        outside.publish("text/plain", text);
        for requests in 1..=3 {
            for _ in 0..2 {
                assert!(has_policy(&policies, "far.example").await, "{text}");
            }
            assert_eq!(outside.requests(), requests, "{text}");
            outside.pass(Duration::from_mins(11));
        }
    }
}

#[tokio::test]
async fn a_failed_request_is_not_repeated_for_each_message() {
    let (_, outside, policies) = new();
    outside.publish("text/plain", "version: STSv2\n");
    for _ in 0..3 {
        assert!(!has_policy(&policies, "far.example").await);
    }
    assert_eq!(outside.requests(), 1);
    let far = "far.example".parse().unwrap();
    assert_eq!(policies.fault(&far).await, Some(PolicyFault::Invalid));
    outside.publish("text/plain", ENFORCE);
    outside.pass(RETRY_DELAY);
    assert!(has_policy(&policies, "far.example").await);
    assert_eq!(policies.fault(&far).await, None);
}

#[tokio::test]
async fn only_public_servers_of_domains_with_a_record_are_asked() {
    let (_, outside, policies) = new();
    for domain in ["other.example", "in.example"] {
        assert!(!has_policy(&policies, domain).await, "{domain}");
    }
    assert_eq!(outside.requests(), 0);
}

/// RFC 8461 5.1.
#[tokio::test]
async fn policies_are_known_after_a_restart_and_shared_by_all_nodes() {
    let (store, outside, first) = new();
    assert!(has_policy(&first, "far.example").await);
    first.save().await;
    let other = StoredStsPolicy {
        domain: "other.example".parse().unwrap(),
        id: "7".to_owned(),
        text: ENFORCE.to_owned(),
        fetched_at: outside.clock.wall(),
        used_at: outside.clock.wall(),
    };
    let mut saved = sts_policies(&*store).await.unwrap();
    assert_eq!(saved.len(), 1);
    saved.push(other);
    put_sts_policies(&*store, &saved).await.unwrap();

    outside.publish("text/plain", "");
    let second = policies(&store, &outside);
    assert!(has_policy(&second, "far.example").await);
    assert!(has_policy(&second, "other.example").await);
    outside.publish("text/plain", ENFORCE);
    outside.pass(RENEWAL_INTERVAL);
    second.renew().await;
    second.save().await;
    assert_eq!(sts_policies(&*store).await.unwrap().len(), 2);
}

#[tokio::test]
async fn domains_without_a_policy_displace_none() {
    let (_, outside, policies) = new();
    assert!(has_policy(&policies, "far.example").await);
    outside.publish("text/html", "<html>");
    for number in 0..=CACHE_CAPACITY {
        assert!(!has_policy(&policies, &format!("d{number}.example")).await);
    }
    assert!(has_policy(&policies, "far.example").await);
}

#[tokio::test]
async fn a_running_node_learns_the_policies_of_others() {
    let (store, outside, first) = new();
    let second = policies(&store, &outside);
    assert!(!has_policy(&second, "other.example").await);
    assert!(has_policy(&first, "far.example").await);
    first.save().await;
    outside.publish("text/html", "<html>");
    second.reload().await;
    assert!(has_policy(&second, "far.example").await);
}

#[test]
fn the_store_keeps_the_latest_policies_that_are_valid() {
    let hour = |hours| UnixTime::from_micros(0).after(Duration::from_hours(hours));
    let stored = |domain: &str, fetched: u64, text: &str| StoredStsPolicy {
        domain: domain.parse().unwrap(),
        id: String::new(),
        text: text.to_owned(),
        fetched_at: hour(fetched),
        used_at: hour(fetched),
    };
    let all = vec![
        stored("a.example", 100, ENFORCE),
        stored("b.example", 300, ENFORCE),
        stored("a.example", 200, ENFORCE),
        stored("old.example", 1, ENFORCE),
        stored("odd.example", 300, "x"),
    ];
    let expected = [all[1].clone(), all[2].clone()];
    assert_eq!(latest(all, hour(301)), expected);
    let many = (0..9000).map(|n| stored(&format!("{n}.example"), n, ENFORCE));
    let kept = latest(many.collect(), hour(0));
    assert!((1000..9000).contains(&kept.len()), "{}", kept.len());
    assert_eq!(kept[0].domain.as_str(), "8999.example");
}
