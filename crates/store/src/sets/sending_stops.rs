//! What is not sent to other servers: all mail of some accounts, all mail to some providers, and
//! mail to addresses that do not exist there.
//!
//! Each stop is an item of one set, so that a process can read all of them now and then and decide
//! from memory, and no change undoes another.

use cassmail_mail::{AccountId, Address, UnixTime};
use serde::{Deserialize, Serialize};

use crate::directory::RecordError;
use crate::directory::record::{decode, encode, parse};
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreResult, item_changes};

/// What is not sent.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SendingStops {
    /// The accounts that may not send, in the order in which they were held.
    pub held_senders: Vec<HeldSender>,
    /// The names of the providers that get no mail.
    pub paused_providers: Vec<String>,
    /// The addresses to which users cannot write; the latest are at the end.
    pub suppressed_recipients: Vec<SuppressedRecipient>,
}

/// An address at another server that does not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuppressedRecipient {
    /// The address in its canonical form.
    pub address: Address,
    /// Until when it is suppressed.
    pub until: UnixTime,
    /// The last reply of its server.
    pub reply: String,
}

/// An account that may not send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeldSender {
    /// The account.
    pub account: AccountId,
    /// The account's address.
    pub address: Address,
    /// Since when.
    pub since: UnixTime,
    /// Why, for administrators.
    pub reason: String,
}

/// What errors name.
const RECORD: &str = "held senders and paused providers";

/// The packed form. The value of an item has the same format, with a single stop.
#[derive(Default, Serialize, Deserialize)]
struct StopsJson {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    held_senders: Vec<HeldJson>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    paused_providers: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    suppressed_recipients: Vec<SuppressedJson>,
}

#[derive(Serialize, Deserialize)]
struct HeldJson {
    account: [u8; 16],
    address: String,
    /// In microseconds since 1970.
    since: u64,
    reason: String,
}

#[derive(Serialize, Deserialize)]
struct SuppressedJson {
    address: String,
    /// In microseconds since 1970.
    until: u64,
    reply: String,
}

/// What is not sent.
pub async fn sending_stops(store: &(impl ItemSets + ?Sized)) -> StoreResult<SendingStops> {
    let set = ItemSet::SendingStops;
    set.read(store, ReadScope::Local, SendingStops::of).await
}

/// Adds these stops. Durable with the answer, and harmless to repeat.
pub async fn put_sending_stops(
    store: &(impl ItemSets + ?Sized),
    stops: &SendingStops,
) -> StoreResult<()> {
    ItemSet::SendingStops.write(store, stops.items()).await
}

/// Pauses a provider, or ends its pause. That is written also if it changes nothing here: another
/// data center may have the opposite.
pub async fn put_pause(
    store: &(impl ItemSets + ?Sized),
    provider: String,
    is_paused: bool,
) -> StoreResult<()> {
    let pause = SendingStops {
        paused_providers: vec![provider],
        ..SendingStops::default()
    };
    let mut items = pause.items();
    if !is_paused {
        items.values_mut().for_each(Vec::clear);
    }
    ItemSet::SendingStops.write(store, items).await
}

/// Reads the stops, lets `change` edit them, and writes only those that differ. Returns all of
/// them, as they are afterwards.
pub async fn change_sending_stops(
    store: &(impl ItemSets + ?Sized),
    change: impl FnOnce(&mut SendingStops),
) -> StoreResult<SendingStops> {
    let mut stops = sending_stops(store).await?;
    let before = stops.items();
    change(&mut stops);
    let changes = item_changes(&before, stops.items());
    // Also without any: this may be the repetition of a change that has failed half way.
    store.put_items(ItemSet::SendingStops, changes).await?;
    Ok(stops)
}

pub(crate) fn pack(items: &Items) -> Option<Vec<u8>> {
    SendingStops::of(items).map(|stops| stops.encode())
}

pub(crate) fn unpack(record: &[u8]) -> Option<Items> {
    SendingStops::decode(record).ok().map(|stops| stops.items())
}

impl SendingStops {
    /// Whether an account may not send.
    pub fn holds(&self, account: AccountId) -> bool {
        self.held_senders.iter().any(|held| held.account == account)
    }

    fn items(&self) -> Items {
        let mut items = Items::new();
        let mut put = |key: String, fill: &dyn Fn(&mut Self)| {
            let mut single = Self::default();
            fill(&mut single);
            items.insert(key, single.encode());
        };
        for held in &self.held_senders {
            let key = format!("held/{}", held.account);
            put(key, &|stops| stops.held_senders.push(held.clone()));
        }
        for name in &self.paused_providers {
            let key = format!("paused/{name}");
            put(key, &|stops| stops.paused_providers.push(name.clone()));
        }
        for one in &self.suppressed_recipients {
            let key = format!("suppressed/{}", one.address);
            put(key, &|stops| stops.suppressed_recipients.push(one.clone()));
        }
        items
    }

    fn of(items: &Items) -> Option<Self> {
        let mut all = Self::default();
        for value in items.values() {
            let one = Self::decode(value).ok()?;
            all.held_senders.extend(one.held_senders);
            all.paused_providers.extend(one.paused_providers);
            all.suppressed_recipients.extend(one.suppressed_recipients);
        }
        all.held_senders.sort_by_key(|held| held.since);
        all.suppressed_recipients.sort_by_key(|one| one.until);
        Some(all)
    }

    fn encode(&self) -> Vec<u8> {
        let held = self.held_senders.iter().map(|held| HeldJson {
            account: held.account.to_key(),
            address: held.address.to_string(),
            since: held.since.as_micros(),
            reason: held.reason.clone(),
        });
        let suppressed = self.suppressed_recipients.iter();
        let suppressed = suppressed.map(|suppressed| SuppressedJson {
            address: suppressed.address.to_string(),
            until: suppressed.until.as_micros(),
            reply: suppressed.reply.clone(),
        });
        encode(&StopsJson {
            held_senders: held.collect(),
            paused_providers: self.paused_providers.clone(),
            suppressed_recipients: suppressed.collect(),
        })
    }

    fn decode(packed: &[u8]) -> Result<Self, RecordError> {
        let json: StopsJson = decode(RECORD, packed)?;
        let held = json.held_senders.into_iter().map(|held| {
            Ok(HeldSender {
                account: AccountId::from_key(held.account),
                address: parse(RECORD, &held.address)?,
                since: UnixTime::from_micros(held.since),
                reason: held.reason,
            })
        });
        let suppressed = json.suppressed_recipients.into_iter();
        let suppressed = suppressed.filter_map(|suppressed| {
            Some(SuppressedRecipient {
                // Up to 0.4.0 it could be too long. That must not hide the other stops.
                address: suppressed.address.parse().ok()?,
                until: UnixTime::from_micros(suppressed.until),
                reply: suppressed.reply,
            })
        });
        Ok(Self {
            held_senders: held.collect::<Result<_, RecordError>>()?,
            paused_providers: json.paused_providers,
            suppressed_recipients: suppressed.collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;

    #[tokio::test]
    async fn the_packed_form_of_what_is_not_sent_keeps_its_format() {
        let store = MemoryStore::new();
        assert_eq!(
            sending_stops(&store).await.unwrap(),
            SendingStops::default()
        );
        let stops = SendingStops {
            held_senders: vec![HeldSender {
                account: AccountId::from_key([7; 16]),
                address: "bob@here.example".parse().unwrap(),
                since: UnixTime::from_micros(5),
                reason: "spam".to_owned(),
            }],
            paused_providers: vec!["mx.far.example".to_owned()],
            suppressed_recipients: vec![SuppressedRecipient {
                address: "ghost@far.example".parse().unwrap(),
                until: UnixTime::from_micros(9),
                reply: "550 no".to_owned(),
            }],
        };
        put_sending_stops(&store, &stops).await.unwrap();
        assert_eq!(sending_stops(&store).await.unwrap(), stops);
        let packed = pack(&stops.items()).unwrap();
        assert_eq!(unpack(&packed), Some(stops.items()));
        let account = ["7"; 16].join(",");
        let expected = format!(
            "{{\"held_senders\":[{{\"account\":[{account}],\"address\":\"bob@here.example\",\
             \"since\":5,\"reason\":\"spam\"}}],\"paused_providers\":[\"mx.far.example\"],\
             \"suppressed_recipients\":[{{\"address\":\"ghost@far.example\",\"until\":9,\
             \"reply\":\"550 no\"}}]}}"
        );
        assert_eq!(String::from_utf8(packed).unwrap(), expected);
        assert_eq!(
            SendingStops::decode(b"{}").unwrap(),
            SendingStops::default()
        );
        assert!(SendingStops::decode(b"x").is_err());
    }

    #[tokio::test]
    async fn a_suppressed_address_that_is_too_long_does_not_hide_the_other_stops() {
        // This character takes three times as many bytes in its canonical form.
        let typed = "\u{1d160}".repeat(80) + "@far.example";
        let mut stops = SendingStops {
            paused_providers: vec!["mx.far.example".to_owned()],
            suppressed_recipients: vec![SuppressedRecipient {
                address: typed.parse::<Address>().unwrap().canonical(),
                until: UnixTime::from_micros(9),
                reply: "550 no".to_owned(),
            }],
            ..SendingStops::default()
        };
        let store = MemoryStore::new();
        put_sending_stops(&store, &stops).await.unwrap();

        stops.suppressed_recipients.clear();
        assert_eq!(sending_stops(&store).await.unwrap(), stops);
    }
}
