//! The visible content of a store, to compare two stores.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, Address, Attributes, MessageId, Uid, UnixTime};
use cassmail_store::directory::{AddressEntry, Credentials, DomainEntry, Profile};
use cassmail_store::folders::UidList;
use cassmail_store::sets::{
    LoginDay, StoredKey, further_senders, last_login, sending_stops, signing_keys,
};
use cassmail_store::{ListedKind, Records as _, Store};

/// What has to be equal in both stores.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct StoreContents {
    domains: Vec<DomainEntry>,
    signing_keys: Vec<Vec<StoredKey>>,
    administrators: Vec<Vec<u8>>,
    paused_providers: Vec<String>,
    last_logins: BTreeMap<Address, Option<LoginDay>>,
    records: BTreeMap<Address, AddressEntry>,
    accounts: BTreeMap<Address, (Profile, Credentials)>,
    senders: BTreeMap<Address, Vec<Address>>,
    pub(crate) mail: BTreeMap<Address, Vec<Mail>>,
}

/// A message as its owner sees it, without its ID, which may differ.
#[derive(PartialEq, Eq, Clone)]
pub(crate) struct Mail {
    pub(crate) uidl: String,
    pub(crate) size: u64,
    at: UnixTime,
    uid: Option<Uid>,
    attributes: Attributes,
    pub(crate) octets: Vec<u8>,
}

impl std::fmt::Debug for Mail {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} octets at {:?}", self.uidl, self.size, self.at)?;
        write!(f, ", {:?}, {:?}", self.uid, self.attributes)
    }
}

impl StoreContents {
    pub(crate) async fn of(store: &dyn Store) -> Self {
        let mut contents = Self {
            domains: store
                .list_records::<DomainEntry>()
                .await
                .expect("the domains"),
            signing_keys: Vec::new(),
            administrators: store
                .list_rows(ListedKind::Administrator)
                .await
                .expect("a read"),
            paused_providers: sending_stops(store).await.expect("a read").paused_providers,
            last_logins: BTreeMap::new(),
            records: BTreeMap::new(),
            accounts: BTreeMap::new(),
            senders: BTreeMap::new(),
            mail: BTreeMap::new(),
        };
        for domain in &contents.domains {
            let keys = signing_keys(store, &domain.name).await;
            contents.signing_keys.push(keys.expect("a read"));
        }
        let records = store.records(None, 10_000).await;
        for (address, entry) in records.expect("the records") {
            if let AddressEntry::Account { id, .. } = entry {
                let account = store.account(id).await.expect("a read");
                let account = account.expect("an account");
                contents.accounts.insert(address.clone(), account);
                let day = last_login(store, id).await.expect("a read");
                contents.last_logins.insert(address.clone(), day);
                let senders = further_senders(store, id).await.expect("a read");
                contents.senders.insert(address.clone(), senders);
                let mut mail = mail_of(store, id).await;
                // Messages with the same time can be in any order.
                mail.sort_by(|a, b| (a.at, &a.uidl).cmp(&(b.at, &b.uidl)));
                contents.mail.insert(address.clone(), mail);
            }
            contents.records.insert(address, entry);
        }
        contents
    }

    /// Removes these addresses from the contents.
    pub(crate) fn without(mut self, addresses: &[Address]) -> Self {
        for address in addresses {
            self.records.remove(address);
            self.accounts.remove(address);
            self.senders.remove(address);
            self.last_logins.remove(address);
            self.mail.remove(address);
        }
        self
    }

    pub(crate) fn messages(&self) -> usize {
        self.mail.values().map(Vec::len).sum()
    }
}

async fn mail_of(store: &dyn Store, account: AccountId) -> Vec<Mail> {
    let folders = store.folders();
    let UidList { messages, .. } = folders.uid_list(account.inbox()).await.expect("a list");

    let mut mail = Vec::new();
    for entry in store.list(account.inbox()).await.expect("a listing") {
        let octets = read(store, account, entry.id).await;
        mail.push(Mail {
            uidl: entry.uidl().to_string(),
            size: entry.size,
            at: entry.id.minted_at(),
            uid: messages[&entry.id].uid,
            attributes: messages[&entry.id].attributes.clone(),
            octets,
        });
    }
    mail
}

pub(crate) async fn read(store: &dyn Store, account: AccountId, id: MessageId) -> Vec<u8> {
    let mut body = store.open(account.inbox(), id).await.expect("a reader");
    let mut octets = Vec::new();
    while let Some(piece) = body.next().await.expect("a piece") {
        octets.extend_from_slice(&piece);
    }
    octets
}

/// The IDs that each account lists.
pub(crate) async fn ids(store: &dyn Store) -> Vec<(AccountId, MessageId)> {
    let mut ids = Vec::new();
    let records = store.records(None, 10_000).await;
    for (_, entry) in records.expect("the records") {
        if let AddressEntry::Account { id, .. } = entry {
            let listed = store.list(id.inbox()).await.expect("a listing");
            ids.extend(listed.into_iter().map(|entry| (id, entry.id)));
        }
    }
    ids.sort_unstable();
    ids
}
