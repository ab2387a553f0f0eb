//! Random changes of a store between the passes of a move.

use std::sync::Arc;

use cassmail_mail::Random;
use cassmail_mail::{AccountId, FlagChange, Flags, IdMinter, NodeId, UnixTime};
use cassmail_store::copy::{CopyError, CopyOptions, CopyPass, CopyReport, Progress, copy_pass};
use cassmail_store::directory::{
    AccountState, AddressEntry, Change, Credentials, DomainEntry, Profile,
};
use cassmail_store::sets::{LoginDay, put_further_senders, put_last_logins, put_pause};
use cassmail_store::{MemoryStore, NewAccount, Records as _, Store, StoreResult};

use crate::contents::StoreContents;
use crate::sample_store::{STORE_TIMEOUT, address, deliver, named, text};

/// A store that is in use.
pub(crate) struct History {
    pub(crate) store: Arc<dyn Store>,
    random: Random,
    steps: u64,
}

impl History {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            store: Arc::new(MemoryStore::new()),
            random: Random::new(seed),
            steps: 0,
        }
    }

    fn now(&self) -> UnixTime {
        UnixTime::from_secs(1_700_000_000 + self.steps)
    }

    pub(crate) async fn advance(&mut self, steps: u64) {
        for _ in 0..steps {
            self.steps += 1;
            // The store refuses some changes, such as a rename to an address in use.
            let _ = self.step().await;
        }
    }

    /// Makes one random change. There are only six addresses, so that accounts and aliases often
    /// reuse each other's addresses.
    async fn step(&mut self) -> StoreResult<()> {
        let [subject, partner, kind, choice] = self.random.bytes(4).try_into().unwrap();
        let [subject, partner] =
            [subject, partner].map(|byte| address(&format!("u{}@here.example", byte % 6)));
        let store = &*self.store;
        let now = self.now();
        let is_on = choice % 2 == 0;
        let password = Credentials::of_hash(format!("hash {}", self.steps));

        let id = match store.resolve(subject.clone()).await? {
            Some(AddressEntry::Account { id, .. }) => id,
            _ if kind % 4 == 0 => return store.put_alias(subject, vec![partner].into()).await,
            Some(AddressEntry::Alias { .. }) => return store.remove_alias(subject).await,
            _ => {
                return store
                    .create_account(NewAccount::new(subject, password, now))
                    .await
                    .map(drop);
            }
        };

        let domain = DomainEntry {
            postmaster: Some(partner.clone()),
            ..DomainEntry::new("there.example".parse().unwrap())
        };
        match kind % 24 {
            0 => store.remove_account(subject).await,
            1..4 => store.rename_account(subject, partner).await,
            4 => {
                store
                    .change_credentials(id, Change::set_password(password, self.steps, now))
                    .await
            }
            5 => {
                store
                    .change_profile(id, Profile::STATE.set(AccountState::Disabled))
                    .await
            }
            6 => put_further_senders(store, id, is_on.then_some(partner).as_slice()).await,
            7 => put_pause(store, "far.example".to_owned(), is_on).await,
            8 => put_last_logins(store, vec![(id, Some(LoginDay(self.steps)))]).await,
            9 if is_on => store.put_record(&domain).await,
            9 => store.remove_record::<DomainEntry>(&domain.name).await,
            10..13 => {
                let oldest = store
                    .list(id.inbox())
                    .await?
                    .into_iter()
                    .take(1)
                    .map(|message| message.id);
                store
                    .remove(id.inbox(), oldest.collect(), STORE_TIMEOUT)
                    .await
                    .map(drop)
            }
            20.. => self.use_imap(id, choice).await,
            _ => {
                let mut owners = vec![named(id, &subject.to_string())];
                if let Some(AddressEntry::Account { id, .. }) =
                    store.resolve(partner.clone()).await?
                    && subject != partner
                {
                    owners.push(named(id, &partner.to_string()));
                }
                let message = IdMinter::new(NodeId::from_random(1)).mint(now);
                deliver(store, message, text(choice.into()), owners).await;
                Ok(())
            }
        }
    }

    /// Gives UIDs to the mail of an account, and replaces the flags of one message.
    async fn use_imap(&self, account: AccountId, choice: u8) -> StoreResult<()> {
        let folders = self.store.folders();
        folders.begin_uids(self.now()).await?;
        let view = folders.open_folder(account.inbox()).await?.latest();

        let chosen = view.messages().get(usize::from(choice % 2));
        let ids = chosen.iter().map(|message| message.entry.id).collect();
        let keyword = format!("k{}", choice % 3);
        let change = FlagChange::Replace(Flags::from_stored(choice % 32, &keyword));
        folders
            .change_flags(account.inbox(), ids, change, STORE_TIMEOUT)
            .await
    }

    pub(crate) fn pass(&self, is_last: bool) -> CopyPass {
        CopyPass {
            source: 1,
            as_of: self.now(),
            is_last,
        }
    }

    pub(crate) async fn copy(
        &self,
        target: &Arc<dyn Store>,
        pass: CopyPass,
    ) -> Result<CopyReport, CopyError> {
        let options = CopyOptions {
            max_concurrent: 4,
            timeout: STORE_TIMEOUT,
            now: UnixTime::from_secs(0),
        };
        copy_pass(
            &self.store,
            target,
            Some(pass),
            options,
            &Progress::default(),
        )
        .await
    }

    /// Makes passes with changes between them. After each, the target must be like the source.
    pub(crate) async fn move_to(&mut self, target: &Arc<dyn Store>, passes: u32) {
        for number in 1..=passes {
            self.advance(40).await;
            let report = self.copy(target, self.pass(number == passes)).await;

            let report = report.expect("a pass");
            assert_eq!((report.faults, report.new_validities), (vec![], 0));
            assert_eq!(
                StoreContents::of(&**target).await,
                StoreContents::of(&*self.store).await
            );
        }
    }
}
