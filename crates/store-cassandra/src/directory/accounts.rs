//! Stores addresses and accounts.
//!
//! The address row decides which account exists. The rows of the account and of its mailbox are in
//! other partitions, so they say how far they can be trusted: their [`Lifecycle`] is a number that
//! only grows, and is also the timestamp that it is written with, so that no clock is needed.
//!
//! Creating an account, in this order: the mailbox with its first bucket and the account, both
//! [`Lifecycle::Born`]; the name in the list of the domain; the address row, **the point of
//! acceptance**; then both become [`Lifecycle::Settled`]. Removing one: both become
//! [`Lifecycle::Leaving`]; the address row says removed, **the point of acceptance**; then both are
//! [`Lifecycle::Gone`], the cells are emptied, and the mail is removed in the background. After a
//! crash in between, a state is in doubt, and its readers then ask the address row.
//!
//! Renaming one: the row of the new address; the address in the profile; the row of the old
//! address, which becomes an alias. Before the last step both rows name the account, so mail for
//! either address reaches it. The profile always has an address whose row names the account.

use std::sync::Arc;

use cassmail_mail::{AccountId, Address, Domain, FolderKey, LocalPart};
use cassmail_store::directory::{
    AddressEntry, AddressFilter, Adoption, Change, Credentials, Profile, Referrer, Renaming,
    TargetPattern,
};
use cassmail_store::sets::ItemSet;
use cassmail_store::{
    AccountLookup, Accounts, AddressLookup, AddressNames, ErrorKind, Feature, NewAccount, NewAlias,
    StoreError, StoreFuture, StoreResult,
};
use futures_util::future::try_join;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::directory::account_rows::AccountRow;
use crate::directory::address_mark::first_account;
use crate::directory::lookup::LookupPurpose;
use crate::directory::record_cells::{EditMap, RecordCells};
use crate::directory::record_writes::{CREDENTIALS, PROFILES, RecordLocation};
use crate::directory::small_records::row_of;
use crate::error::{Verb, corrupt};
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

/// How far an account has come. A later one wins over an earlier one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lifecycle {
    /// There is no address row yet, as far as is known.
    Born,
    /// The address row was written.
    Settled,
    /// The address row may have been changed.
    Leaving,
    /// The address row says that the account is removed, for ever.
    Gone,
}

impl Lifecycle {
    pub(crate) fn number(self) -> i8 {
        match self {
            Self::Born => 1,
            Self::Settled => 2,
            Self::Leaving => 3,
            Self::Gone => 4,
        }
    }

    /// The statements that set this lifecycle in both tables: one mutation.
    fn change(self, id: AccountId) -> CqlChange {
        let values = row![id, self.number(), Micros(self.number().into())];
        vec![
            (Cql::PutMailboxLifecycle, values.clone()),
            (Cql::PutAccountLifecycle, values),
        ]
    }

    pub(crate) fn from_number(number: i8) -> Option<Self> {
        let all = [Self::Born, Self::Settled, Self::Leaving, Self::Gone];
        all.into_iter()
            .find(|lifecycle| lifecycle.number() == number)
    }
}

/// The ID and the generation of a new account, and what is stored under that ID so far.
pub(super) struct AccountPlace {
    id: AccountId,
    generation: u64,
    row: AccountRow,
}

/// An address row.
pub(super) struct AddressRow {
    pub(super) entry: Option<AddressEntry>,
    cells: RecordCells,
}

impl AddressRow {
    fn decode(verb: Verb, cells: RecordCells) -> StoreResult<Self> {
        let entry = row_of(verb, &cells)?.map(|row| AddressEntry::decode(&row));
        let entry = entry.transpose().map_err(|error| corrupt(verb, error))?;
        Ok(Self { entry, cells })
    }
}

impl Core {
    /// A time for a row that is changed in place: later than that of the stored row, whatever the
    /// clock says.
    pub(crate) fn later_than(&self, written_at: Option<i64>) -> Micros {
        let now = bigint(self.clock().wall().as_micros());
        Micros(written_at.map_or(now, |at| now.max(at.saturating_add(1))))
    }

    pub(super) async fn address_row(
        &self,
        verb: Verb,
        address: &Address,
    ) -> StoreResult<AddressRow> {
        let location = RecordLocation::of_address(address);
        let read = self.record_cells(ConsistencyProfile::Read, verb, &location);
        AddressRow::decode(verb, read.await?)
    }

    /// Reads an address row before a change that needs all data centers. Unlike a write, a read
    /// that fails in a cut leaves nothing behind.
    pub(super) async fn address_row_everywhere(
        &self,
        verb: Verb,
        address: &Address,
    ) -> StoreResult<AddressRow> {
        let RecordLocation { table, key, .. } = RecordLocation::of_address(address);
        let found = self.read_everywhere(verb, table.read, key).await?.pop();
        AddressRow::decode(
            verb,
            RecordCells::new(table.part, found.unwrap_or_default()),
        )
    }

    /// Reads the row of a new address in all data centers, and fails if its domain was removed.
    /// Just after a cut, the caller may not know of that removal yet.
    async fn new_address_row(&self, verb: Verb, address: &Address) -> StoreResult<AddressRow> {
        let domain = self.check_not_removed(verb, address.domain());
        Ok(try_join(self.address_row_everywhere(verb, address), domain)
            .await?
            .0)
    }

    /// Brings an alias or a profile of all data centers to this one, by read repair.
    pub(crate) async fn fetch_address(&self, verb: Verb, address: &Address) -> StoreResult<()> {
        let found = self.address_row_everywhere(verb, address).await?;
        if let Some(AddressEntry::Account { id, .. }) = found.entry {
            self.read_everywhere::<scylla::value::Row>(verb, PROFILES.read, row![id])
                .await?;
        }
        Ok(())
    }

    /// Changes an address row, and its name in the list of the domain. A change that begins or ends
    /// a generation must refuse the fallback: while a data center is away, two could begin the same
    /// one.
    pub(super) async fn change_address(
        &self,
        verb: Verb,
        address: &Address,
        address_row: &AddressRow,
        (entry, fallback): (AddressEntry, Fallback),
    ) -> StoreResult<()> {
        self.revoke_address_mark(verb, address, address_row.entry.as_ref(), &entry)
            .await?;

        let write = address_row.cells.put(entry.encode(), self.later_than(None));
        let at = write.at;
        if entry.is_in_use() {
            let referrer = Referrer::Alias(address.clone());
            self.index_new_targets(verb, fallback, &referrer, &address_row.cells, &write.base)
                .await?;
            self.put_name(verb, address, &entry, at).await?;
        }
        let change = RecordLocation::of_address(address).statements(write);
        let (session, deadline) = (&self.session, self.session.deadline(CHANGE_TIMEOUT));
        session
            .change_or_fall_back(fallback, verb, deadline, change)
            .await?;
        if !entry.is_in_use() {
            // If this fails, the name stays, and is filtered when it is listed.
            let _ = self.put_name(verb, address, &entry, at).await;
        }
        Ok(())
    }

    /// The account's row, if the account exists.
    pub(crate) async fn existing_account(
        &self,
        verb: Verb,
        id: AccountId,
    ) -> StoreResult<Option<AccountRow>> {
        let account_row = self.account_row(verb, id).await?;
        self.if_existing(verb, id, account_row).await
    }

    /// Returns a row that was read if its account exists.
    pub(super) async fn if_existing(
        &self,
        verb: Verb,
        id: AccountId,
        account_row: AccountRow,
    ) -> StoreResult<Option<AccountRow>> {
        let Some((profile, _)) = &account_row.account else {
            return Ok(None);
        };
        let exists = match account_row.lifecycle {
            Some(Lifecycle::Settled) => true,
            Some(Lifecycle::Gone) => false,
            None | Some(Lifecycle::Born | Lifecycle::Leaving) => {
                let address_row = self.address_row(verb, &profile.address).await?;
                is_account(&address_row, id)
            }
        };
        Ok(exists.then_some(account_row))
    }

    /// Whether an account exists, given the lifecycle in its mailbox's directory.
    pub(crate) async fn exists(
        &self,
        verb: Verb,
        id: AccountId,
        lifecycle: Option<Lifecycle>,
    ) -> StoreResult<bool> {
        match lifecycle {
            None | Some(Lifecycle::Gone) => Ok(false),
            Some(Lifecycle::Settled) => Ok(true),
            Some(Lifecycle::Born | Lifecycle::Leaving) => {
                Ok(self.existing_account(verb, id).await?.is_some())
            }
        }
    }

    pub(crate) async fn put_lifecycle(
        &self,
        verb: Verb,
        id: AccountId,
        lifecycle: Lifecycle,
    ) -> StoreResult<()> {
        self.put_lifecycle_with(verb, id, lifecycle, CqlChange::new())
            .await
    }

    /// Sets the lifecycle in one mutation with another change of the same account.
    async fn put_lifecycle_with(
        &self,
        verb: Verb,
        id: AccountId,
        lifecycle: Lifecycle,
        other: CqlChange,
    ) -> StoreResult<()> {
        let change = [lifecycle.change(id), other].concat();
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        // Before the point of acceptance the state must be known everywhere, or nothing is begun.
        let fallback = match lifecycle {
            Lifecycle::Born | Lifecycle::Leaving => Fallback::Refused,
            Lifecycle::Settled | Lifecycle::Gone => Fallback::Allowed,
        };
        let changed = self
            .session
            .change_or_fall_back(fallback, verb, deadline, change)
            .await;
        self.announce_change(id.inbox(), &[]);
        changed.map(drop)
    }

    async fn create(self: &Arc<Self>, verb: Verb, new: NewAccount) -> StoreResult<AccountId> {
        let address_row = self.new_address_row(verb, &new.address).await?;
        match address_row.entry {
            Some(AddressEntry::Account { id, .. }) => {
                return self.repeat_of(verb, id, &new.credentials).await;
            }
            Some(AddressEntry::Alias { .. }) => return Err(conflict(verb)),
            Some(AddressEntry::Removed { .. }) | None => {}
        }

        let mut generation = address_row
            .entry
            .as_ref()
            .map_or(0, AddressEntry::generation);
        loop {
            generation += 1;
            let id = AccountId::of(&new.address, generation);
            let place = self.account_place(verb, id, generation).await?;
            if place.row.lifecycle < Some(Lifecycle::Settled) {
                let account = (&new.profile(), &new.credentials);
                return self
                    .create_generation(verb, &new.address, &address_row, place, account)
                    .await;
            }

            // That mailbox has had an owner. Either another node was faster, or a restore has
            // brought an older address row back.
            if self.address_row_everywhere(verb, &new.address).await?.entry != address_row.entry {
                return self.repeat_of(verb, id, &new.credentials).await;
            }
        }
    }

    pub(super) async fn account_place(
        &self,
        verb: Verb,
        id: AccountId,
        generation: u64,
    ) -> StoreResult<AccountPlace> {
        let row = self.account_row(verb, id).await?;
        Ok(AccountPlace {
            id,
            generation,
            row,
        })
    }

    /// Creates an account: the durable steps in their order.
    pub(super) async fn create_generation(
        self: &Arc<Self>,
        verb: Verb,
        address: &Address,
        address_row: &AddressRow,
        place: AccountPlace,
        account: (&Profile, &Credentials),
    ) -> StoreResult<AccountId> {
        let AccountPlace { id, generation, .. } = place;
        let may_mark = self.all_nodes_know(Feature::LargeClusters);

        let [bucket, bucket_is_everywhere] = self.first_bucket_steps(id.inbox());
        let (mut born, written) = self
            .prepare_account(verb, id, &place.row, Some(account))
            .await?;
        born.push(bucket);
        self.put_lifecycle_with(verb, id, Lifecycle::Born, born)
            .await?;

        let entry = (AddressEntry::Account { id, generation }, Fallback::Refused);
        self.change_address(verb, address, address_row, entry)
            .await?;

        let mut settled = vec![bucket_is_everywhere];
        if may_mark && (id, generation) == (first_account(address), 1) {
            settled.extend(self.confirmation(id));
        }
        let _ = self
            .put_lifecycle_with(verb, id, Lifecycle::Settled, settled)
            .await;

        // Somebody may have changed the password already.
        if self.account_row(verb, id).await?.credentials.generation() == written {
            return Ok(id);
        }
        self.repeat_of(verb, id, account.1).await
    }

    pub(super) async fn required_account(
        &self,
        verb: Verb,
        id: AccountId,
    ) -> StoreResult<AccountRow> {
        self.existing_account(verb, id)
            .await?
            .ok_or_else(|| missing(verb))
    }

    async fn change_profile(
        self: &Arc<Self>,
        verb: Verb,
        id: AccountId,
        change: Change<Profile>,
    ) -> StoreResult<()> {
        let read = async { Ok(self.required_account(verb, id).await?.profile) };
        let location = RecordLocation::of_account(PROFILES, id);
        self.change_record(verb, location, read, &change.into())
            .await
    }

    /// Gives an account another address, in steps that a repetition completes.
    ///
    /// At the same time, another node may give the new address to another account. The later row
    /// stays, and this account must not lose its own address: so the row is read again before that
    /// becomes an alias, and once more afterwards.
    async fn rename_account(
        self: &Arc<Self>,
        verb: Verb,
        from: &Address,
        to: &Address,
    ) -> StoreResult<()> {
        let rows = try_join(
            self.address_row_everywhere(verb, from),
            self.new_address_row(verb, to),
        );
        let (old, new) = rows.await?;
        let renaming = Renaming::of((from, old.entry.as_ref()), (to, new.entry.as_ref()));
        let renaming = renaming.map_err(|kind| StoreError::new(kind, verb))?;
        let id = renaming.account;
        self.required_account(verb, id).await?;
        if new.entry.as_ref() != Some(&renaming.new) {
            let entry = (renaming.new, Fallback::Refused);
            self.change_address(verb, to, &new, entry).await?;
            self.check_address(verb, to, id).await?;
        }
        self.change_profile(verb, id, Profile::ADDRESS.set(to.clone()))
            .await?;
        if old.entry.as_ref() == Some(&renaming.old) {
            return Ok(());
        }
        let entry = (renaming.old, Fallback::Refused);
        self.change_address(verb, from, &old, entry).await?;
        match (self.check_address(verb, to, id).await, old.entry) {
            (Err(error), Some(own)) if error.kind() == ErrorKind::Conflict => {
                let alias = self.address_row(verb, from).await?;
                let own = (own, Fallback::Refused);
                self.change_address(verb, from, &alias, own).await?;
                self.change_profile(verb, id, Profile::ADDRESS.set(from.clone()))
                    .await?;
                Err(error)
            }
            (checked, _) => checked,
        }
    }

    /// Fails with `Conflict` unless the account has this address.
    async fn check_address(&self, verb: Verb, address: &Address, id: AccountId) -> StoreResult<()> {
        let address_row = self.address_row(verb, address).await?;
        is_account(&address_row, id)
            .then_some(())
            .ok_or_else(|| conflict(verb))
    }

    /// A page of the table of addresses. Tokens may be shared: records with the token of `after`
    /// that stand before it were on the last page.
    async fn records(
        &self,
        verb: Verb,
        after: Option<Address>,
        limit: usize,
    ) -> StoreResult<Vec<(Address, AddressEntry)>> {
        type Columns = (String, String, Option<Vec<u8>>, Option<i64>, EditMap);
        let max_rows = i32::try_from(limit).unwrap_or(i32::MAX);
        let read = match &after {
            None => self
                .session
                .read::<Columns>(verb, Cql::FirstRecords, row![max_rows]),
            Some(after) => {
                let (domain, local) = (after.domain().as_str(), after.local().as_str());
                let key = row![domain, local, max_rows.saturating_add(1)];
                self.session.read::<Columns>(verb, Cql::NextRecords, key)
            }
        };
        let mut records = Vec::new();
        for (domain, local, base, at, edits) in read.await? {
            let cells = RecordCells::new("", (base, at, edits));
            let Some(entry) = AddressRow::decode(verb, cells)?.entry else {
                continue;
            };
            let local = LocalPart::from_name(&local).map_err(|error| corrupt(verb, error))?;
            let domain = domain.parse().map_err(|error| corrupt(verb, error))?;
            let address = Address::new(local, domain);
            if Some(&address) == after.as_ref() {
                records.clear();
                continue;
            }
            records.push((address, entry));
        }
        records.truncate(limit);
        Ok(records)
    }

    /// If the account exists already, only the request that created it succeeds again. Of two that
    /// were created at once the later credentials stay, and the other request gets its conflict
    /// here.
    pub(super) async fn repeat_of(
        &self,
        verb: Verb,
        id: AccountId,
        credentials: &Credentials,
    ) -> StoreResult<AccountId> {
        let account_row = self.account_row(verb, id).await?;
        let own = account_row
            .account
            .is_some_and(|(_, found)| found == *credentials);
        own.then_some(id).ok_or_else(|| conflict(verb))
    }

    async fn remove_account(self: &Arc<Self>, verb: Verb, address: &Address) -> StoreResult<()> {
        let address_row = self.address_row_everywhere(verb, address).await?;
        let Some(AddressEntry::Account { id, generation }) = address_row.entry else {
            return Err(missing(verb));
        };
        let folders = self.folders_everywhere(verb, id).await?;

        self.put_lifecycle(verb, id, Lifecycle::Leaving).await?;
        self.remove_other_address(verb, id, address).await?;
        let entry = (AddressEntry::Removed { generation }, Fallback::Refused);
        self.change_address(verb, address, &address_row, entry)
            .await?;
        for &folder in &folders {
            self.forget(folder);
        }

        // From here on the address row decides; what fails is in doubt, and left to a scrub.
        let _ = self.put_lifecycle(verb, id, Lifecycle::Gone).await;
        let account_row = self.account_row(verb, id).await?;
        let _ = self.put_account(verb, id, &account_row, None).await;
        self.in_background(move |core| async move {
            for folder in folders {
                core.empty(folder).await?;
            }
            Ok(())
        });
        Ok(())
    }

    /// The folders of an account, with those that a cut has left on one side.
    async fn folders_everywhere(&self, verb: Verb, id: AccountId) -> StoreResult<Vec<FolderKey>> {
        let set = ItemSet::MailFolders(id);
        let items = self
            .read_items(&set, ConsistencyProfile::Heal, verb)
            .await?;
        let others = items.keys().filter_map(|key| key.parse().ok());
        Ok([id.inbox()].into_iter().chain(others).collect())
    }

    /// After a rename that was interrupted, an account has two addresses. The one in its profile
    /// decides whether the account exists, so it is removed first.
    async fn remove_other_address(
        &self,
        verb: Verb,
        id: AccountId,
        address: &Address,
    ) -> StoreResult<()> {
        let Some((profile, _)) = self.account_row(verb, id).await?.account else {
            return Ok(());
        };
        if profile.address == *address {
            return Ok(());
        }
        let address_row = self.address_row(verb, &profile.address).await?;
        match address_row.entry {
            Some(AddressEntry::Account {
                id: there,
                generation,
            }) if there == id => {
                let entry = (AddressEntry::Removed { generation }, Fallback::Refused);
                self.change_address(verb, &profile.address, &address_row, entry)
                    .await
            }
            _ => Ok(()),
        }
    }
}

fn is_account(address_row: &AddressRow, wanted: AccountId) -> bool {
    matches!(address_row.entry, Some(AddressEntry::Account { id, .. }) if id == wanted)
}

/// The address with this key; none if the key is damaged.
pub(crate) fn address_of(domain: &str, local: &str) -> Option<Address> {
    Some(Address::new(
        LocalPart::from_name(local).ok()?,
        domain.parse().ok()?,
    ))
}

fn conflict(verb: Verb) -> StoreError {
    StoreError::new(ErrorKind::Conflict, verb)
}

fn missing(verb: Verb) -> StoreError {
    StoreError::new(ErrorKind::Missing, verb)
}

impl Accounts for Cassandra {
    fn resolve(&self, address: Address) -> StoreFuture<'_, Option<AddressEntry>> {
        const VERB: Verb = "resolve the address";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            Ok(self.core.address_row(VERB, &address).await?.entry)
        })
    }

    fn look_up_address(&self, address: Address) -> StoreFuture<'_, Option<AddressLookup>> {
        const VERB: Verb = "resolve the address";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            self.core
                .look_up_address(VERB, address, LookupPurpose::Listing)
                .await
        })
    }

    fn look_up_address_for_delivery(
        &self,
        address: Address,
    ) -> StoreFuture<'_, Option<AddressLookup>> {
        const VERB: Verb = "resolve the address";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            self.core
                .look_up_address(VERB, address, LookupPurpose::Delivery)
                .await
        })
    }

    fn addresses(
        &self,
        domain: Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        const VERB: Verb = "list the addresses";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            let found = self.core.addresses(VERB, &domain, filter, after, limit);
            found.await
        })
    }

    fn address_names(
        &self,
        domain: Domain,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreFuture<'_, AddressNames> {
        const VERB: Verb = "list the addresses";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            self.core.address_names(VERB, &domain, after, limit).await
        })
    }

    fn referrers(&self, targets: TargetPattern) -> StoreFuture<'_, Option<Vec<Referrer>>> {
        const VERB: Verb = "search for aliases and forwards";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            self.core.referrers(VERB, &targets).await
        })
    }

    fn create_account(&self, new: NewAccount) -> StoreFuture<'_, AccountId> {
        const VERB: Verb = "create the account";
        self.core.carry_out(
            VERB,
            move |core| async move { core.create(VERB, new).await },
        )
    }

    fn remove_account(&self, address: Address) -> StoreFuture<'_, ()> {
        const VERB: Verb = "remove the account";
        self.core.carry_out(VERB, move |core| async move {
            core.remove_account(VERB, &address).await
        })
    }

    fn account(&self, id: AccountId) -> StoreFuture<'_, Option<(Profile, Credentials)>> {
        const VERB: Verb = "read the account";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            let account_row = self.core.existing_account(VERB, id).await?;
            Ok(account_row.and_then(|account_row| account_row.account))
        })
    }

    fn look_up(&self, id: AccountId) -> StoreFuture<'_, Option<AccountLookup>> {
        const VERB: Verb = "read the account";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            self.core.look_up(VERB, id, LookupPurpose::Listing).await
        })
    }

    fn look_up_for_delivery(&self, id: AccountId) -> StoreFuture<'_, Option<AccountLookup>> {
        const VERB: Verb = "read the account";
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(VERB)?;
            self.core.look_up(VERB, id, LookupPurpose::Delivery).await
        })
    }

    fn change_profile(&self, id: AccountId, change: Change<Profile>) -> StoreFuture<'_, ()> {
        const VERB: Verb = "save the account";
        self.core.carry_out(VERB, move |core| async move {
            core.change_profile(VERB, id, change).await
        })
    }

    fn change_credentials(
        &self,
        id: AccountId,
        change: Change<Credentials>,
    ) -> StoreFuture<'_, ()> {
        const VERB: Verb = "save the credentials";
        self.core.carry_out(VERB, move |core| async move {
            let read = async { Ok(core.required_account(VERB, id).await?.credentials) };
            let location = RecordLocation::of_account(CREDENTIALS, id);
            core.change_record(VERB, location, read, &change.into())
                .await
        })
    }

    fn rename_account(&self, from: Address, to: Address) -> StoreFuture<'_, ()> {
        const VERB: Verb = "rename the account";
        self.core.carry_out(VERB, move |core| async move {
            core.rename_account(VERB, &from, &to).await
        })
    }

    fn put_alias(&self, address: Address, alias: NewAlias) -> StoreFuture<'_, ()> {
        const VERB: Verb = "save the alias";
        self.core.carry_out(VERB, move |core| async move {
            let address_row = core.new_address_row(VERB, &address).await?;
            if let Some(AddressEntry::Account { .. }) = address_row.entry {
                return Err(conflict(VERB));
            }
            let generation = address_row
                .entry
                .as_ref()
                .map_or(0, AddressEntry::generation);
            let entry = alias.into_entry(generation);
            core.change_address(VERB, &address, &address_row, (entry, Fallback::Refused))
                .await
        })
    }

    fn change_alias(&self, address: Address, change: Change<AddressEntry>) -> StoreFuture<'_, ()> {
        const VERB: Verb = "save the alias";
        self.core.carry_out(VERB, move |core| async move {
            let read = async { Ok(core.address_row(VERB, &address).await?.cells) };
            let location = RecordLocation::of_address(&address);
            core.change_record(VERB, location, read, &change.into())
                .await
        })
    }

    fn remove_alias(&self, address: Address) -> StoreFuture<'_, ()> {
        const VERB: Verb = "remove the alias";
        self.core.carry_out(VERB, move |core| async move {
            let address_row = core.address_row(VERB, &address).await?;
            let Some(AddressEntry::Alias { generation, .. }) = address_row.entry else {
                return Err(missing(VERB));
            };
            let entry = AddressEntry::Removed { generation };
            core.change_address(VERB, &address, &address_row, (entry, Fallback::Allowed))
                .await
        })
    }

    fn records(
        &self,
        after: Option<Address>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<(Address, AddressEntry)>> {
        const VERB: Verb = "list the address records";
        Box::pin(async move {
            let _guard = self.core.session.enter(VERB)?;
            self.core.records(VERB, after, limit).await
        })
    }

    fn adopt(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        const VERB: Verb = "copy the address";
        self.core.carry_out(VERB, move |core| async move {
            core.adopt(VERB, &address, adoption).await
        })
    }

    fn overwrite(&self, address: Address, adoption: Adoption) -> StoreFuture<'_, ()> {
        const VERB: Verb = "copy the address";
        self.core.carry_out(VERB, move |core| async move {
            core.overwrite(VERB, &address, adoption).await
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lifecycles_are_decoded_as_encoded_and_are_in_order() {
        let all = [
            Lifecycle::Born,
            Lifecycle::Settled,
            Lifecycle::Leaving,
            Lifecycle::Gone,
        ];
        assert!(all.is_sorted());
        for lifecycle in all {
            assert_eq!(Lifecycle::from_number(lifecycle.number()), Some(lifecycle));
        }
        assert_eq!(Lifecycle::from_number(0), None);
    }
}
