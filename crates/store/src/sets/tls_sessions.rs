//! How TLS to the mail servers of other domains has worked, by day: what reports to them say
//! (RFC 8460).
//!
//! Each process counts in an item of its own, and readers add all items up. An uncertain change may
//! count twice: the numbers show whether something is wrong, not how often exactly.

use std::collections::BTreeMap;
use std::net::IpAddr;

use cassmail_mail::Domain;
use serde::{Deserialize, Serialize};

use crate::directory::record::encode;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult};

/// Failures that are told apart for each policy of a domain. Additional ones are only counted.
const MAX_FAILURES: usize = 20;

/// Maximum size of an item, and of the packed form, in bytes; roughly. Domains beyond it are not
/// counted.
const MAX_SIZE: usize = 256 * 1024;

/// The key of the item that has the counts of a packed form.
const SUM: &str = "sum";

/// The connections to the mail servers of a domain on one day.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsDay {
    /// The day, counted from 1970-01-01 (UTC).
    pub day: u64,
    /// The domain of the recipients.
    pub domain: Domain,
    /// Whether the domain has got its report.
    pub is_reported: bool,
    /// The connections, by the policy that applied.
    pub policies: Vec<TlsSessions>,
}

/// The connections to which the same kind of policy applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsSessions {
    /// The kind, as RFC 8460 4.4 names it.
    pub policy: String,
    /// Connections with the TLS that the policy asks for.
    pub successful: u64,
    /// Connections without.
    pub failed: u64,
    /// What has failed, as far as there is room.
    #[serde(default)]
    pub failures: Vec<TlsFailures>,
}

/// Connections that failed in the same way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TlsFailures {
    /// What has happened, as RFC 8460 4.3 names it.
    pub result: String,
    /// Why, in words.
    #[serde(default)]
    pub reason: String,
    /// The address of this server, if it is known.
    #[serde(default)]
    pub from: Option<IpAddr>,
    /// The name of the mail server.
    pub host: String,
    /// The address of the server, if there was a connection.
    #[serde(default)]
    pub to: Option<IpAddr>,
    /// The number of connections.
    pub count: u64,
}

/// The packed form, and the value of an item.
#[derive(Default, Serialize, Deserialize)]
struct SessionsJson {
    #[serde(default)]
    days: Vec<DayJson>,
}

#[derive(Serialize, Deserialize)]
struct DayJson {
    day: u64,
    domain: String,
    #[serde(default)]
    is_reported: bool,
    #[serde(default)]
    policies: Vec<TlsSessions>,
}

impl TlsSessions {
    /// Adds these counts to those of the same policy.
    pub fn add_to(self, all: &mut Vec<Self>) {
        let Some(same) = all.iter_mut().find(|one| one.policy == self.policy) else {
            all.push(self);
            return;
        };
        same.successful = same.successful.saturating_add(self.successful);
        same.failed = same.failed.saturating_add(self.failed);
        for failure in self.failures {
            let has_room = same.failures.len() < MAX_FAILURES;
            let mut known = same.failures.iter_mut();
            match known.find(|known| known.kind() == failure.kind()) {
                Some(known) => known.count = known.count.saturating_add(failure.count),
                None if has_room => same.failures.push(failure),
                None => {}
            }
        }
    }
}

impl TlsFailures {
    /// Connections that have failed in the same way are counted together.
    fn kind(&self) -> (&str, &str, &str, Option<IpAddr>, Option<IpAddr>) {
        (&self.result, &self.reason, &self.host, self.from, self.to)
    }
}

impl TlsDay {
    /// The approximate size of the day's counts in the store, in bytes.
    fn size(&self) -> usize {
        const FIXED_FIELDS_SIZE: usize = 120;
        let failures = self.policies.iter().flat_map(|one| &one.failures);
        let texts = failures.map(|one| FIXED_FIELDS_SIZE + one.reason.len() + one.host.len());
        FIXED_FIELDS_SIZE
            + self.domain.as_str().len()
            + FIXED_FIELDS_SIZE * self.policies.len()
            + texts.sum::<usize>()
    }
}

/// The counts of all processes, for the latest day and the one before.
pub async fn tls_sessions(store: &(impl ItemSets + ?Sized)) -> StoreResult<Vec<TlsDay>> {
    let set = ItemSet::TlsSessions;
    set.read(store, ReadScope::Local, sum_of).await
}

/// Adds counts, or records that days are reported. `writer` is a number that no other process uses;
/// its calls must not overlap. Durable with the answer.
pub async fn add_tls_sessions(
    store: &(impl ItemSets + ?Sized),
    writer: u64,
    new: Vec<TlsDay>,
) -> StoreResult<()> {
    let (set, key) = (ItemSet::TlsSessions, format!("{writer:016x}"));
    let found = store.find_items(set.clone(), [key.clone()].into()).await?;
    let own = found.get(&key).map_or(Some(Vec::new()), |own| days_in(own));
    let own = own.ok_or_else(|| set.corrupt())?;
    let (latest, mut changes) = (latest_day(&new), Items::new());
    // The items of other processes are read only once a day, since there may be many.
    if latest_day(&own) < latest {
        let outdated = |items: &Items| removals_before(items, latest.saturating_sub(1));
        changes = set.clone().read(store, ReadScope::Local, outdated).await?;
    }
    changes.insert(key, written(&sum(own.into_iter().chain(new).collect())));
    set.write(store, changes).await
}

/// The changes that remove all items without counts of this day or a later one. No report needs
/// them any more; their processes have probably ended.
fn removals_before(items: &Items, day: u64) -> Option<Items> {
    let mut removals = Items::new();
    for (key, value) in items {
        if latest_day(&days_in(value)?) < day {
            removals.insert(key.clone(), Vec::new());
        }
    }
    Some(removals)
}

fn latest_day(days: &[TlsDay]) -> u64 {
    days.iter().map(|one| one.day).max().unwrap_or(0)
}

/// Adds up the counts of each day and domain, in the order in which they first appear. A day that
/// any process has reported keeps no counts. Days before yesterday are left out.
fn sum(days: Vec<TlsDay>) -> Vec<TlsDay> {
    let first_day = latest_day(&days).saturating_sub(1);
    let mut sums: Vec<TlsDay> = Vec::new();
    let mut places = BTreeMap::new();
    for one in days.into_iter().filter(|one| one.day >= first_day) {
        let key = (one.day, one.domain.clone());
        let place = *places.entry(key).or_insert(sums.len());
        let Some(known) = sums.get_mut(place) else {
            sums.push(one);
            continue;
        };
        known.is_reported |= one.is_reported;
        for sessions in one.policies {
            sessions.add_to(&mut known.policies);
        }
        if known.is_reported {
            known.policies.clear();
        }
    }
    sums
}

fn sum_of(items: &Items) -> Option<Vec<TlsDay>> {
    let days = items.values().map(|value| days_in(value));
    Some(sum(days.collect::<Option<Vec<_>>>()?.concat()))
}

/// Encodes as many days as there is room for. Reported ones come first: if one of them were left
/// out, its report would be sent again.
fn written(days: &[TlsDay]) -> Vec<u8> {
    let (reported, open): (Vec<_>, Vec<_>) = days.iter().partition(|one| one.is_reported);
    let mut size = 0;
    let days = reported.into_iter().chain(open).take_while(|one| {
        size += one.size();
        size <= MAX_SIZE
    });
    let days = days.map(|of| DayJson {
        day: of.day,
        domain: of.domain.to_string(),
        is_reported: of.is_reported,
        policies: of.policies.clone(),
    });
    encode(&SessionsJson {
        days: days.collect(),
    })
}

fn days_in(value: &[u8]) -> Option<Vec<TlsDay>> {
    let json: SessionsJson = serde_json::from_slice(value).ok()?;
    let days = json.days.into_iter().map(|of| {
        Some(TlsDay {
            day: of.day,
            domain: of.domain.parse().ok()?,
            is_reported: of.is_reported,
            policies: of.policies,
        })
    });
    days.collect()
}

/// The counts that were packed before come first, so that new domains do not displace them.
pub(crate) fn pack(items: &Items) -> Option<Vec<u8>> {
    let others = items.iter().filter(|(key, _)| *key != SUM);
    let values = items
        .get(SUM)
        .into_iter()
        .chain(others.map(|(_, value)| value));
    let days: Vec<_> = values.map(|value| days_in(value)).collect::<Option<_>>()?;
    Some(written(&sum(days.concat())))
}

pub(crate) fn unpack(record: &[u8]) -> Option<Items> {
    days_in(record).map(|_| [(SUM.to_owned(), record.to_vec())].into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    #[tokio::test]
    async fn the_packed_form_of_tls_sessions_keeps_its_format() {
        let store = MemoryStore::new();
        assert_eq!(tls_sessions(&store).await.unwrap(), []);
        let day = TlsDay {
            day: 20_811,
            domain: "far.example".parse().unwrap(),
            is_reported: false,
            policies: vec![TlsSessions {
                policy: "sts".to_owned(),
                successful: 5,
                failed: 2,
                failures: vec![TlsFailures {
                    result: "certificate-expired".to_owned(),
                    reason: String::new(),
                    from: Some([192, 0, 2, 1].into()),
                    host: "mx.far.example".to_owned(),
                    to: None,
                    count: 2,
                }],
            }],
        };
        let days = [day];
        add_tls_sessions(&store, 1, days.to_vec()).await.unwrap();
        assert_eq!(tls_sessions(&store).await.unwrap(), days);
        let items = store.items(ItemSet::TlsSessions, ReadScope::Local).await;
        let packed = pack(&items.unwrap()).unwrap();
        assert_eq!(sum_of(&unpack(&packed).unwrap()).unwrap(), days);
        let expected = "{\"days\":[{\"day\":20811,\"domain\":\"far.example\",\
             \"is_reported\":false,\"policies\":[{\"policy\":\"sts\",\"successful\":5,\"failed\":2,\
             \"failures\":[{\"result\":\"certificate-expired\",\"reason\":\"\",\
             \"from\":\"192.0.2.1\",\"host\":\"mx.far.example\",\"to\":null,\"count\":2}]}]}]}";
        assert_eq!(String::from_utf8(packed).unwrap(), expected);
    }

    fn day(day: u64, domain: &str) -> TlsDay {
        TlsDay {
            day,
            domain: domain.parse().unwrap(),
            is_reported: false,
            policies: Vec::new(),
        }
    }

    #[tokio::test]
    async fn an_item_stays_small_and_is_removed_when_no_report_needs_it() {
        let store = MemoryStore::new();
        let many = (0..10_000).map(|number| day(7, &format!("{number}.example")));
        add_tls_sessions(&store, 1, many.collect()).await.unwrap();
        let kept = tls_sessions(&store).await.unwrap().len();
        assert!((500..10_000).contains(&kept), "{kept}");
        for (today, writers) in [(8, 2), (9, 1)] {
            let added = add_tls_sessions(&store, 2, vec![day(today, "far.example")]);
            added.await.unwrap();
            let items = store.items(ItemSet::TlsSessions, ReadScope::Local).await;
            assert_eq!(items.unwrap().len(), writers);
        }
    }
}
