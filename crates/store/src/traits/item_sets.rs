//! Sets of items that several processes change, such as the signing keys of a domain.
//!
//! Each item is written separately, so changes of different items never undo each other. Callers
//! use the typed functions of each set, such as [`signing_keys`](crate::sets::signing_keys()).
//!
//! Most sets also have a *packed* form: one small record with all their items. A back-end with a
//! single writer needs nothing else for them. Older versions know only that form.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::AccountId;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::directory::record::encode;
use crate::directory::{Author, DomainEntry};
use crate::sets::{ItemSet, SetOwner};
use crate::{ErrorKind, RecordKind, StoreError, StoreFuture, StoreResult};

/// The values of items by their keys. In a change, an empty value removes its item.
pub type Items = BTreeMap<String, Vec<u8>>;

/// Which copies of a set are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadScope {
    /// The copies in this data center.
    Local,
    /// Like `Local`, but the read fails while replicas may lack items.
    Complete,
    /// The copies in all data centers: only these show that an item does not exist.
    Everywhere,
}

/// Stores sets of items. Keys and values must be those that the typed functions of a set write.
pub trait ItemSets: Send + Sync {
    /// All items of a set; a set that was never written has none.
    ///
    /// *Promise*: every change that was acknowledged before the call is seen, or a later one; with
    /// [`ReadScope::Local`], a change that was made during a cut may be missing. *Errors*: with
    /// [`ReadScope::Everywhere`], `Unavailable` while a data center is away. *Cancel*: harmless.
    fn items(&self, set: ItemSet, scope: ReadScope) -> StoreFuture<'_, Items>;

    /// The items of a set that have one of these keys.
    ///
    /// *Promise*: as [`ItemSets::items`] with [`ReadScope::Local`]. For a set without a packed
    /// form, the cost depends on the number of keys, not on its size. *Cancel*: harmless.
    fn find_items(&self, set: ItemSet, keys: BTreeSet<String>) -> StoreFuture<'_, Items>;

    /// Adds or replaces these items, and removes those with an empty value.
    ///
    /// *Promise*: durable with the answer. Other items stay as they are, also those that are put at
    /// the same time. Older programs on the same store see all items, also if `changes` is empty.
    /// *Retry*: harmless. *Crash*: before the answer, each item is changed or not. *Cancel*: as a
    /// crash.
    fn put_items(&self, set: ItemSet, changes: Items) -> StoreFuture<'_, ()>;

    /// [`ItemSets::put_items`] with an author, who decides conflicts. Only a store that several
    /// nodes share has concurrent changes, so other stores need not implement it.
    fn put_items_by(&self, _author: Author, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        self.put_items(set, changes)
    }
}

impl ItemSet {
    /// The set with this name, if older versions can have written it.
    pub fn named(name: &str) -> Option<Self> {
        let (_, key) = name.split_once('/').unwrap_or_default();
        let number = u128::from_str_radix(&key.replace('-', ""), 16).ok();
        let owners = [
            number.map(|number| SetOwner::Account(AccountId::from_key(number.to_be_bytes()))),
            key.parse()
                .ok()
                .map(|name| SetOwner::from(&DomainEntry::new(name))),
            Some(SetOwner::Server),
        ];

        owners
            .iter()
            .flatten()
            .flat_map(SetOwner::sets)
            .find(|set| set.name() == name)
    }

    /// Whether stores keep the set in its packed form, as programs up to schema 11 expect. A set
    /// that they do not know has a row for each item in every store.
    pub fn has_packed_form(&self) -> bool {
        self.kind().packed.is_some()
    }

    /// The kind and the name of the small record that has the packed form.
    pub fn record(&self) -> (RecordKind, String) {
        (RecordKind::Keyed, self.name())
    }

    /// The packed form of these items; empty if there are none.
    pub fn pack(&self, items: &Items) -> StoreResult<Vec<u8>> {
        if items.is_empty() {
            return Ok(Vec::new());
        }
        self.kind()
            .packed
            .and_then(|form| (form.pack)(items))
            .ok_or_else(|| self.corrupt())
    }

    /// The items in a packed form.
    pub fn unpack(&self, record: &[u8]) -> StoreResult<Items> {
        if record.is_empty() {
            return Ok(Items::new());
        }
        self.kind()
            .packed
            .and_then(|form| (form.unpack)(record))
            .ok_or_else(|| self.corrupt())
    }

    /// The name of the operation in read errors.
    pub fn read_verb(&self) -> &'static str {
        self.kind().read_verb
    }

    /// The name of the operation in write errors.
    pub fn change_verb(&self) -> &'static str {
        self.kind().change_verb
    }

    /// The error for a damaged set. It has no cause, since that could show a part of a key.
    pub(crate) fn corrupt(&self) -> StoreError {
        StoreError::new(ErrorKind::Corrupt, self.read_verb())
    }

    /// Reads the set, and decodes its items.
    pub(crate) async fn read<T>(
        self,
        store: &(impl ItemSets + ?Sized),
        scope: ReadScope,
        decode: impl FnOnce(&Items) -> Option<T>,
    ) -> StoreResult<T> {
        let items = store.items(self.clone(), scope).await?;
        decode(&items).ok_or_else(|| self.corrupt())
    }

    /// Writes changes; without any, the store is not asked.
    pub(crate) async fn write(
        self,
        store: &(impl ItemSets + ?Sized),
        changes: Items,
    ) -> StoreResult<()> {
        if changes.is_empty() {
            return Ok(());
        }
        store.put_items(self, changes).await
    }

    /// Removes all items.
    pub async fn clear(self, store: &(impl ItemSets + ?Sized)) -> StoreResult<()> {
        let items = store.items(self.clone(), ReadScope::Local).await?;
        self.write(store, item_changes(&items, Items::new())).await
    }
}

/// Sets whose values are JSON. Damaged items are left out.
impl ItemSet {
    /// All items by their keys.
    pub async fn all<T: DeserializeOwned>(
        &self,
        store: &(impl ItemSets + ?Sized),
    ) -> StoreResult<BTreeMap<String, T>> {
        Ok(decode_values(
            store.items(self.clone(), ReadScope::Local).await?,
        ))
    }

    /// The items with these keys.
    pub async fn find<T: DeserializeOwned>(
        &self,
        store: &(impl ItemSets + ?Sized),
        keys: BTreeSet<String>,
    ) -> StoreResult<BTreeMap<String, T>> {
        Ok(decode_values(store.find_items(self.clone(), keys).await?))
    }

    /// The item with this key.
    pub async fn get<T: DeserializeOwned>(
        &self,
        store: &(impl ItemSets + ?Sized),
        key: &str,
    ) -> StoreResult<Option<T>> {
        Ok(self.find(store, [key.to_owned()].into()).await?.remove(key))
    }

    /// Adds or replaces an item. Harmless to repeat.
    pub async fn put(
        &self,
        store: &(impl ItemSets + ?Sized),
        key: &str,
        value: &(impl Serialize + Sync),
    ) -> StoreResult<()> {
        self.clone()
            .write(store, [(key.to_owned(), encode(value))].into())
            .await
    }

    /// Removes the items with these keys.
    pub async fn remove(
        &self,
        store: &(impl ItemSets + ?Sized),
        keys: Vec<String>,
    ) -> StoreResult<()> {
        let removals = keys.into_iter().map(|key| (key, Vec::new())).collect();
        self.clone().write(store, removals).await
    }
}

fn decode_values<T: DeserializeOwned>(items: Items) -> BTreeMap<String, T> {
    let decode = |(key, value): (_, Vec<u8>)| Some((key, serde_json::from_slice(&value).ok()?));
    items.into_iter().filter_map(decode).collect()
}

impl SetOwner {
    /// Empties the sets of an owner that was removed. A set that fails stays, and the others are
    /// still emptied.
    pub async fn clear_sets(&self, store: &(impl ItemSets + ?Sized)) {
        for set in self.sets() {
            let _ = set.clear(store).await;
        }
    }
}

/// Applies changes to items, as [`ItemSets::put_items`] does.
pub fn apply_item_changes(items: &mut Items, changes: Items) {
    for (key, value) in changes {
        if value.is_empty() {
            items.remove(&key);
        } else {
            items.insert(key, value);
        }
    }
}

/// The changes that lead from `before` to `after`.
pub fn item_changes(before: &Items, mut after: Items) -> Items {
    for key in before.keys() {
        after.entry(key.clone()).or_default();
    }
    after.retain(|key, value| before.get(key) != Some(value));
    after
}

#[cfg(test)]
mod tests {
    use super::*;

    fn items(pairs: &[(&str, &str)]) -> Items {
        let item = |&(key, value): &(&str, &str)| (key.to_owned(), value.as_bytes().to_vec());
        pairs.iter().map(item).collect()
    }

    #[test]
    fn changes_name_only_the_items_that_differ() {
        let mut before = items(&[("same", "1"), ("changed", "1"), ("removed", "1")]);
        let after = items(&[("same", "1"), ("changed", "2"), ("added", "2")]);

        let changes = item_changes(&before, after.clone());
        let expected = [("changed", "2"), ("added", "2"), ("removed", "")];
        assert_eq!(changes, items(&expected));

        apply_item_changes(&mut before, changes);
        assert_eq!(before, after);
    }

    /// Released stores have records with these names.
    #[test]
    fn each_set_is_found_by_its_name_and_refuses_a_damaged_record() {
        let account = AccountId::from_key([0xa7; 16]);
        let domain = "x.example".parse().unwrap();

        for (set, name) in [
            (ItemSet::SendingStops, "sending-stops"),
            (ItemSet::StsPolicies, "mta-sts-policies"),
            (ItemSet::TlsSessions, "tls-sessions"),
            (ItemSet::ForwardingKeys, "forwarding-keys"),
            (ItemSet::Relays, "relays"),
            (ItemSet::Certificates, "certificates"),
            (ItemSet::CertificateOrders, "certificate-orders"),
            (ItemSet::ServerRules, "server-rules"),
            (
                SetOwner::from(&DomainEntry::new("a.example".parse().unwrap())).rules(),
                "domain-rules/a.example",
            ),
            (ItemSet::UserPage(account), &format!("user-page/{account}")),
            (ItemSet::LastLogins(7), "last-logins/7"),
            (ItemSet::InboundCounts, "inbound-counts"),
            (ItemSet::NodeReports, "node-reports"),
            (ItemSet::SigningKeys(domain), "signing/x.example"),
            (
                ItemSet::ImportedMessages(account),
                &format!("imported/{account}"),
            ),
            (
                ItemSet::RemovedImports(account),
                &format!("removed-imports/{account}"),
            ),
            (
                ItemSet::ImportOrigins(account),
                &format!("import-origins/{account}"),
            ),
        ] {
            assert_eq!(set.name(), name);
            assert_eq!(set.unpack(b"").unwrap(), Items::new());
            assert_eq!(set.unpack(b"x").unwrap_err().kind(), ErrorKind::Corrupt);
            assert_eq!(ItemSet::named(name), Some(set));
        }

        assert_eq!(ItemSet::named(&format!("importing/{account}")), None);
    }
}
