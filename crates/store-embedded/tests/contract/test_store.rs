//! A store in a folder, and helpers to deliver and compare mail.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, FlagChange, Flags, FolderView, IdMinter, MessageId,
    NodeId, Owner, Random, ReversePath, UnixTime,
};
use cassmail_store::directory::Credentials;
use cassmail_store::folders::MailFolders as _;
use cassmail_store::{
    Accounts as _, BodyReader, Maildrops, NewAccount, Store as _, StoreResult, Timeout,
};
use cassmail_store_embedded::{CheckReport, Embedded, OpenError, Options};

use crate::options;

pub(crate) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(2));

/// A mail that was acknowledged.
#[derive(Debug, Clone)]
pub(crate) struct Mail {
    pub(crate) account: AccountId,
    pub(crate) id: MessageId,
    pub(crate) body: Bytes,
}

/// An open store, and a minter for the ids of its mail.
pub(crate) struct TestStore {
    pub(crate) store: Arc<Embedded>,
    pub(crate) options: Options,
    minter: Arc<IdMinter>,
}

impl TestStore {
    pub(crate) fn open(folder: &Path) -> Self {
        Self::open_with(options(folder)).expect("opening")
    }

    pub(crate) fn open_with(options: Options) -> Result<Self, OpenError> {
        Ok(Self {
            store: Arc::new(Embedded::open(&options)?),
            options,
            // An earlier process may have delivered to the same folder.
            minter: Arc::new(IdMinter::new(NodeId::from_random(random()))),
        })
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.options.folder
    }

    /// Closes the store and opens it again; new ids continue after the old ones.
    pub(crate) async fn reopen(self) -> Self {
        self.store.close().await.expect("closing");
        self.opened_again().expect("opening")
    }

    /// Stops as after SIGKILL, and opens the store again.
    pub(crate) fn crash(self) -> Self {
        self.store.abandon();
        self.opened_again().expect("opening")
    }

    pub(crate) fn opened_again(self) -> Result<Self, OpenError> {
        Ok(Self {
            store: Arc::new(Embedded::open(&self.options)?),
            ..self
        })
    }

    pub(crate) async fn account(&self, name: &str) -> AccountId {
        let created = self.store.create_account(new_account(name)).await;
        created.expect("an account")
    }

    pub(crate) fn mint(&self) -> MessageId {
        self.minter
            .mint(UnixTime::from_micros(1_700_000_000_000_000))
    }

    /// Delivers a mail of `octets` bytes that do not compress, as an import, without a
    /// `Delivered-To` line.
    pub(crate) async fn deliver(&self, account: AccountId, octets: usize) -> Mail {
        self.try_deliver(account, octets).await.expect("a receipt")
    }

    pub(crate) async fn try_deliver(&self, account: AccountId, octets: usize) -> StoreResult<Mail> {
        let id = self.mint();
        let body = noise(octets, xxhash_rust::xxh3::xxh3_64(&id.to_key()));
        submit(&*self.store, id, &body, vec![owner(account)]).await?;
        Ok(Mail { account, id, body })
    }

    pub(crate) async fn deliver_many(
        &self,
        account: AccountId,
        count: usize,
        octets: usize,
    ) -> Vec<Mail> {
        let deliveries = (0..count).map(|_| self.deliver(account, octets));
        futures_util::future::join_all(deliveries).await
    }

    pub(crate) async fn remove(&self, mails: &[Mail]) {
        for mail in mails {
            let removed = self
                .store
                .remove(mail.account.inbox(), vec![mail.id], STORE_TIMEOUT);
            assert_eq!(removed.await.expect("a receipt").count(), 1);
        }
    }

    pub(crate) async fn ids(&self, account: AccountId) -> Vec<MessageId> {
        let entries = self.store.list(account.inbox()).await.expect("a listing");
        entries.into_iter().map(|entry| entry.id).collect()
    }

    pub(crate) async fn read(&self, account: AccountId, id: MessageId) -> StoreResult<Vec<u8>> {
        drain(self.store.open(account.inbox(), id).await?).await
    }

    /// Asserts that exactly these mails are listed for the account and can be read completely.
    pub(crate) async fn assert_has(&self, account: AccountId, mails: &[Mail]) {
        let expected: BTreeSet<_> = mails.iter().map(|mail| mail.id).collect();
        let listed: BTreeSet<_> = self.ids(account).await.into_iter().collect();
        assert_eq!(listed, expected);
        for mail in mails {
            let body = self.read(account, mail.id).await.expect("the body");
            assert!(body == mail.body, "{} is another body", mail.id);
        }
    }

    /// The view that an IMAP session gets which logs in at this time.
    pub(crate) async fn view(&self, account: AccountId, now: UnixTime) -> FolderView {
        self.store.begin_uids(now).await.expect("an epoch");
        let inbox = self.store.open_folder(account.inbox()).await;
        FolderView::clone(&inbox.expect("an open folder").latest())
    }

    pub(crate) async fn add_flags(&self, account: AccountId, ids: Vec<MessageId>, names: &str) {
        let change = FlagChange::Add(Flags::from_names(names.split(' ')).expect("flags"));
        let changing = self
            .store
            .change_flags(account.inbox(), ids, change, STORE_TIMEOUT);
        changing.await.expect("changed flags");
    }

    pub(crate) async fn check(&self) -> CheckReport {
        self.store.check().await.expect("a check")
    }

    pub(crate) async fn assert_sound(&self) {
        let checked = self.check().await;
        assert!(checked.faults.is_empty(), "{:?}", checked.faults);
    }
}

fn random() -> u64 {
    getrandom::u64().expect("a random number")
}

pub(crate) fn new_account(name: &str) -> NewAccount {
    NewAccount::new(
        address(name),
        Credentials::of_hash(format!("of {name}")),
        UnixTime::from_micros(1),
    )
}

pub(crate) fn address(name: &str) -> Address {
    format!("{name}@example.org").parse().expect("an address")
}

pub(crate) fn owner(account: AccountId) -> Owner {
    Owner {
        folder: account.inbox(),
        recipient: None,
        uidl: None,
        attributes: Attributes::of_new_mail(),
    }
}

/// Delivers a body in pieces of 64 KiB.
pub(crate) async fn submit(
    store: &impl Maildrops,
    id: MessageId,
    body: &Bytes,
    owners: Vec<Owner>,
) -> StoreResult<()> {
    let mut writer = store.begin(id).await?;
    for piece in body.chunks(64 * 1024) {
        writer.write(body.slice_ref(piece)).await?;
    }
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: None,
        owners,
    };
    writer.commit(delivery, STORE_TIMEOUT).await.map(drop)
}

pub(crate) async fn drain(mut body: Box<dyn BodyReader>) -> StoreResult<Vec<u8>> {
    let mut octets = Vec::new();
    while let Some(piece) = body.next().await? {
        octets.extend_from_slice(&piece);
    }
    Ok(octets)
}

/// Bytes that do not compress, created from a seed.
pub(crate) fn noise(octets: usize, seed: u64) -> Bytes {
    Random::new(seed).bytes(octets).into()
}

/// The segments, the oldest first.
pub(crate) fn segments(folder: &Path) -> Vec<PathBuf> {
    let bodies = fs::read_dir(folder.join("bodies")).expect("the folder of bodies");
    let mut paths: Vec<_> = bodies.map(|entry| entry.expect("a file").path()).collect();
    paths.sort();
    paths
}

/// The error of opening the store, with all its causes.
pub(crate) fn why_not(folder: &Path) -> String {
    let error = Embedded::open(&options(folder)).expect_err("it must not open");
    chain(&error)
}

pub(crate) fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text = format!("{text}: {error}");
        cause = error.source();
    }
    text
}

/// Every file below a folder with its contents, except for the lock, which every opening changes.
pub(crate) fn contents(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                found.push((path.clone(), Vec::new()));
                folders.push(path);
            } else if path.file_name().is_some_and(|name| name != "LOCK") {
                let octets = fs::read(&path).expect("a file");
                found.push((path, octets));
            }
        }
    }
    found.sort();
    found
}

/// Waits until a condition is true; fails after a minute.
pub(crate) async fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    for _ in 0..3000 {
        if is_so() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("it did not happen: {what}");
}
