//! The day of the last login of each account, and that of its last login by IMAP.
//!
//! The days are items of a few sets, so that one request writes those of many accounts, without a
//! read. Of two writes the later one stays.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, UnixTime};

use crate::sets::ItemSet;
use crate::{ItemSets, Items, StoreResult};

/// The number of sets. It must never change, since it decides where an account is.
pub(crate) const SHARDS: u8 = 64;

/// The key, in the first set, of the day since which logins are recorded.
const SINCE: &str = "since";

const SECONDS_PER_DAY: u64 = 24 * 60 * 60;

/// A day in UTC, counted from 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LoginDay(pub u64);

impl LoginDay {
    /// The day of a time.
    pub fn of(time: UnixTime) -> Self {
        Self(time.as_secs() / SECONDS_PER_DAY)
    }

    /// The start of the day, in seconds since 1970.
    pub fn start(self) -> u64 {
        self.0.saturating_mul(SECONDS_PER_DAY)
    }

    fn encode(self) -> Vec<u8> {
        self.0.to_string().into_bytes()
    }
}

fn shard_of(account: AccountId) -> u8 {
    account.to_key()[15] % SHARDS
}

fn imap_key(account: AccountId) -> String {
    format!("imap/{account}")
}

async fn read_day(
    store: &(impl ItemSets + ?Sized),
    shard: u8,
    key: String,
) -> StoreResult<Option<LoginDay>> {
    let set = ItemSet::LastLogins(shard);
    let found = store.find_items(set.clone(), [key].into()).await?;
    let decode = |value: Vec<u8>| {
        let day = str::from_utf8(&value).ok().and_then(|day| day.parse().ok());
        day.map(LoginDay).ok_or_else(|| set.corrupt())
    };
    found.into_values().next().map(decode).transpose()
}

/// The day of the last recorded login of an account.
pub async fn last_login(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<Option<LoginDay>> {
    read_day(store, shard_of(account), account.to_string()).await
}

/// The day of the last recorded login of an account by IMAP.
pub async fn last_imap_login(
    store: &(impl ItemSets + ?Sized),
    account: AccountId,
) -> StoreResult<Option<LoginDay>> {
    read_day(store, shard_of(account), imap_key(account)).await
}

/// Replaces the last logins of these accounts; `None` removes one, also that by IMAP. Harmless to
/// repeat.
pub async fn put_last_logins(
    store: &(impl ItemSets + ?Sized),
    logins: Vec<(AccountId, Option<LoginDay>)>,
) -> StoreResult<()> {
    let mut days = Vec::new();
    for (account, day) in logins {
        days.push((account, account.to_string(), day));
        if day.is_none() {
            days.push((account, imap_key(account), None));
        }
    }
    write_days(store, days).await
}

/// Replaces the last logins of these accounts by IMAP. Harmless to repeat.
pub async fn put_last_imap_logins(
    store: &(impl ItemSets + ?Sized),
    logins: Vec<(AccountId, LoginDay)>,
) -> StoreResult<()> {
    let with_key = |(account, day)| (account, imap_key(account), Some(day));
    write_days(store, logins.into_iter().map(with_key).collect()).await
}

async fn write_days(
    store: &(impl ItemSets + ?Sized),
    days: Vec<(AccountId, String, Option<LoginDay>)>,
) -> StoreResult<()> {
    let mut shards = BTreeMap::<u8, Items>::new();
    for (account, key, day) in days {
        let items = shards.entry(shard_of(account)).or_default();
        items.insert(key, day.map_or_default(LoginDay::encode));
    }
    for (shard, items) in shards {
        ItemSet::LastLogins(shard).write(store, items).await?;
    }
    Ok(())
}

/// The day since which logins are recorded in this store; none before the first one.
pub async fn logins_recorded_since(
    store: &(impl ItemSets + ?Sized),
) -> StoreResult<Option<LoginDay>> {
    read_day(store, 0, SINCE.to_owned()).await
}

/// Stores the day since which logins are recorded.
pub async fn put_logins_recorded_since(
    store: &(impl ItemSets + ?Sized),
    day: LoginDay,
) -> StoreResult<()> {
    let items = [(SINCE.to_owned(), day.encode())].into();
    ItemSet::LastLogins(0).write(store, items).await
}
