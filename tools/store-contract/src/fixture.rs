//! The test fixture: a subject, and helpers for what most tests do with it.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Delivery, IdMinter, MaildropEntry, MessageId, NodeId, Owner, UnixTime,
};
use cassmail_store::directory::{AccountState, Change, Credentials, Profile};
use cassmail_store::{BodyReader, ErrorKind, NewAccount, Reason, Store, StoreError, StoreResult};

use crate::back_end::{AnySubject, BackEnd, Step};
use crate::samples::{STORE_TIMEOUT, address, delivery, owner};

const MINTED_AT: UnixTime = UnixTime::from_micros(1_700_000_000_000_000);

/// A fresh store and a source of ids, for one test.
pub struct Fixture {
    subject: Box<dyn AnySubject>,
    minter: IdMinter,
    foreign_minter: IdMinter,
    pub(crate) has_queue: bool,
}

/// Runs one test on a fresh subject.
pub(crate) fn run(back_end: BackEnd, test: impl FnOnce(Fixture) -> Step<'static, ()> + 'static) {
    block_on(Box::pin(async move {
        test(Fixture::fresh(back_end).await).await;
    }));
}

/// Runs a test that needs a queue; skips it for a store without one.
pub(crate) fn run_with_queue(back_end: BackEnd, test: fn(Fixture) -> Step<'static, ()>) {
    if back_end.has_queue {
        run(back_end, test);
    }
}

fn block_on(test: Step<'static, ()>) {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build().expect("a runtime");
    runtime.block_on(test);
}

/// A node that differs from this one, and is as random.
fn another_node(node: NodeId) -> NodeId {
    let (_, bits) = IdMinter::new(node).mint(MINTED_AT).to_uuid().as_u64_pair();
    NodeId::from_random(!bits)
}

impl Fixture {
    async fn fresh(back_end: BackEnd) -> Self {
        let subject = (back_end.fresh)().await;
        Self {
            minter: IdMinter::new(subject.minted_by()),
            foreign_minter: IdMinter::new(another_node(subject.minted_by())),
            subject,
            has_queue: back_end.has_queue,
        }
    }

    pub(crate) fn store(&self) -> Arc<dyn Store> {
        self.subject.store()
    }

    pub(crate) async fn other_node(&self) -> Arc<dyn Store> {
        self.subject.other_node().await
    }

    pub(crate) async fn reopen(&mut self) {
        self.subject.reopen().await;
    }

    pub(crate) async fn crash(&mut self) {
        self.subject.crash().await;
    }

    pub(crate) async fn exhaust(&mut self) {
        self.subject.exhaust().await;
    }

    pub(crate) async fn relieve(&mut self) {
        self.subject.relieve().await;
    }

    pub(crate) async fn damage(&mut self) {
        self.subject.damage().await;
    }

    /// Returns a new message id, greater than all earlier ones of this fixture.
    pub(crate) fn mint(&self) -> MessageId {
        self.minter.mint(MINTED_AT)
    }

    /// Returns a new message id that the store cannot know to be unused, like that of a report.
    pub(crate) fn mint_foreign(&self) -> MessageId {
        self.foreign_minter.mint(MINTED_AT)
    }

    /// Creates the account `name` at example.org.
    pub(crate) async fn account(&self, name: &str) -> AccountId {
        let new = new_account(&format!("{name}@example.org"), "first");
        let created = self.store().create_account(new).await;
        created.expect("an account")
    }

    pub(crate) async fn accounts(&self, count: usize) -> Vec<AccountId> {
        let store = self.store();
        let creations = (0..count).map(|n| {
            let store = Arc::clone(&store);
            let new = new_account(&format!("user{n}@example.org"), "first");
            async move { store.create_account(new).await.expect("an account") }
        });
        together(creations).await
    }

    /// Delivers a body in one piece to one account, as an import: without a `Delivered-To` line.
    pub(crate) async fn deliver(&self, account: AccountId, body: impl Into<Bytes>) -> MessageId {
        self.deliver_to(vec![owner(account)], body).await
    }

    pub(crate) async fn deliver_to(&self, owners: Vec<Owner>, body: impl Into<Bytes>) -> MessageId {
        let stored = submit(&*self.store(), self.mint(), &[body.into()], owners).await;
        stored.expect("a receipt")
    }

    pub(crate) async fn list(&self, account: AccountId) -> Vec<MaildropEntry> {
        self.store().list(account.inbox()).await.expect("a listing")
    }

    pub(crate) async fn ids(&self, account: AccountId) -> Vec<MessageId> {
        let entries = self.list(account).await;
        entries.into_iter().map(|entry| entry.id).collect()
    }

    pub(crate) async fn read(&self, account: AccountId, id: MessageId) -> Vec<u8> {
        let body = self
            .store()
            .open(account.inbox(), id)
            .await
            .expect("a reader");
        drain(body).await.expect("the whole body")
    }

    pub(crate) async fn remove(&self, account: AccountId, ids: &[MessageId]) {
        let removed = self
            .store()
            .remove(account.inbox(), ids.to_vec(), STORE_TIMEOUT)
            .await;
        assert_eq!(removed.expect("a receipt").count(), ids.len());
    }
}

/// Delivers a message, from begin to receipt; returns the id in the receipt.
pub(crate) async fn submit(
    store: &dyn Store,
    id: MessageId,
    pieces: &[Bytes],
    owners: Vec<Owner>,
) -> StoreResult<MessageId> {
    submit_as(store, id, pieces, delivery(id, owners)).await
}

/// Writes the pieces of a message and commits it with this delivery.
pub(crate) async fn submit_as(
    store: &dyn Store,
    id: MessageId,
    pieces: &[Bytes],
    delivery: Delivery,
) -> StoreResult<MessageId> {
    let mut writer = store.begin(id).await?;
    for piece in pieces {
        writer.write(piece.clone()).await?;
    }
    let stored = writer.commit(delivery, STORE_TIMEOUT).await?;
    Ok(stored.id())
}

/// Reads a body to its end.
pub(crate) async fn drain(mut body: Box<dyn BodyReader>) -> StoreResult<Vec<u8>> {
    let mut octets = Vec::new();
    while let Some(piece) = body.next().await? {
        octets.extend_from_slice(&piece);
    }
    Ok(octets)
}

/// Runs all futures at once, and returns their results in order.
pub(crate) async fn together<F>(works: impl IntoIterator<Item = F>) -> Vec<F::Output>
where
    F: Future<Output: Send + 'static> + Send + 'static,
{
    let tasks: Vec<_> = works.into_iter().map(tokio::spawn).collect();
    let mut outputs = Vec::with_capacity(tasks.len());
    for task in tasks {
        outputs.push(task.await.expect("the task does not panic"));
    }
    outputs
}

/// Polls a future up to `polls` times and lets other tasks run after each; then drops it. Returns
/// its result if it was finished before.
pub(crate) async fn cancelled_after<F: Future>(polls: usize, work: F) -> Option<F::Output> {
    let mut work = pin!(work);
    for _ in 0..polls {
        let poll = std::future::poll_fn(|context| Poll::Ready(work.as_mut().poll(context))).await;
        if let Poll::Ready(output) = poll {
            return Some(output);
        }
        tokio::task::yield_now().await;
    }
    None
}

pub(crate) fn new_account(text: &str, password: &str) -> NewAccount {
    NewAccount::new(
        address(text),
        credentials(password),
        UnixTime::from_micros(1_700_000_000_000_000),
    )
}

pub(crate) fn credentials(password: &str) -> Credentials {
    Credentials {
        scram_sha_256: Some(format!("4096:{password}:c3RvcmVk:c2VydmVy")),
        ..Credentials::of_hash(format!("$argon2id$v=19$m=8,t=1,p=1$c2FsdA${password}"))
    }
}

/// The kind of an error; panics if the operation succeeded.
pub(crate) fn kind<T>(result: StoreResult<T>) -> ErrorKind {
    match result {
        Ok(_) => panic!("the verb must fail"),
        Err(error) => StoreError::kind(&error),
    }
}

pub(crate) const FULL: ErrorKind = ErrorKind::Unavailable(Reason::Full);
pub(crate) const CLOSING: ErrorKind = ErrorKind::Unavailable(Reason::Closing);

/// Replaces the password "first", so that the account has the [`credentials`] of another one.
pub(crate) fn rehashed(password: &str) -> Change<Credentials> {
    Change::upgrade_hash(credentials("first"), credentials(password))
}

pub(crate) fn disabling() -> Change<Profile> {
    Profile::STATE.set(AccountState::Disabled)
}
