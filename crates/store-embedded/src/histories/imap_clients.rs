//! Records what IMAP clients were told, and compares each new view of a folder with it.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use cassmail_mail::{AccountId, Attributes, FlagChange, FolderView, MessageId, UnixTime};
use cassmail_store::StoreResult;
use cassmail_store::folders::{MailFolders as _, OpenFolder};

use super::ledger::Certainty;
use super::machine::{SimulatedMachine, attributes_at_commit, drive};

/// The clock stands still: UIDs that follow it would hide a lost UIDNEXT.
const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

/// One client for each account.
#[derive(Default)]
pub(super) struct ImapClients {
    sessions: BTreeMap<AccountId, Rc<dyn OpenFolder>>,
    /// The last view that each client has got, also from an earlier process.
    views: BTreeMap<AccountId, Arc<FolderView>>,
    /// What messages may have whose flags were changed: several values after indeterminate changes.
    changed: BTreeMap<(AccountId, MessageId), Vec<Attributes>>,
}

impl ImapClients {
    /// The session of an account, after a login if it has none.
    pub(super) fn session(
        &mut self,
        machine: &SimulatedMachine,
        account: AccountId,
    ) -> StoreResult<Rc<dyn OpenFolder>> {
        if let Some(session) = self.sessions.get(&account) {
            return Ok(Rc::clone(session));
        }

        let store = machine.store();
        drive(store, store.begin_uids(NOW))?;
        let session: Rc<dyn OpenFolder> = drive(store, store.open_folder(account.inbox()))?.into();

        self.note_view(account, session.latest());
        self.sessions.insert(account, Rc::clone(&session));
        Ok(session)
    }

    pub(super) fn log_out(&mut self) {
        self.sessions.clear();
    }

    /// Refreshes a folder while nothing else runs, so that its view has to be exact.
    pub(super) fn refresh(
        &mut self,
        machine: &SimulatedMachine,
        account: AccountId,
    ) -> StoreResult<()> {
        let session = self.session(machine, account)?;
        let refreshed = drive(machine.store(), session.refresh());
        // Other sessions would get this view, also after a failure.
        self.note_view(account, session.latest());
        let view = refreshed?;

        let messages = view.messages().iter();
        let mut ids: Vec<_> = messages.map(|message| message.entry.id).collect();
        ids.sort_unstable();
        assert_eq!(ids, machine.ids(account), "the view is not the listing");

        for message in view.messages() {
            let id = message.entry.id;
            let found = &message.attributes;
            let possible = self.possible_attributes(account, id);
            assert!(possible.contains(found), "{id}: {found:?}, {possible:?}");
        }
        Ok(())
    }

    /// Compares with a store that has just been opened. Afterwards no flag is uncertain.
    pub(super) fn reconcile(&mut self, machine: &SimulatedMachine, accounts: &[AccountId]) {
        for &account in accounts {
            self.refresh(machine, account).expect("a view");
            for message in self.views[&account].messages() {
                let certain = vec![message.attributes.clone()];
                self.changed.insert((account, message.entry.id), certain);
            }
        }

        // So that the next process also has folders that no session watches.
        self.log_out();
    }

    /// Asserts that a view keeps the UIDs of the last one, and adds none below its UIDNEXT.
    pub(super) fn note_view(&mut self, account: AccountId, view: Arc<FolderView>) {
        assert!(view.messages().is_sorted_by(|a, b| a.uid < b.uid));
        assert_eq!(view.messages_from(view.uid_next()), []);

        if let Some(earlier) = self.views.get(&account) {
            assert_eq!(view.validity(), earlier.validity());
            assert!(view.uid_next() >= earlier.uid_next(), "UIDNEXT has fallen");

            let shown = earlier.messages().iter();
            let uids: BTreeMap<_, _> = shown.map(|old| (old.entry.id, old.uid)).collect();
            for message in view.messages() {
                let id = message.entry.id;
                match uids.get(&id) {
                    Some(&uid) => assert_eq!(message.uid, uid, "{id} has another UID"),
                    None => assert!(message.uid >= earlier.uid_next(), "{id} has an old UID"),
                }
            }
        }
        self.views.insert(account, view);
    }

    pub(super) fn note_change(
        &mut self,
        account: AccountId,
        ids: &[MessageId],
        change: &FlagChange,
        is_done: Certainty,
    ) {
        for &id in ids {
            let before = self.possible_attributes(account, id);
            let after = before.iter().map(|attributes| Attributes {
                flags: change.apply(&attributes.flags),
                ..*attributes
            });

            let possible = match is_done {
                Certainty::Yes => after.collect(),
                Certainty::Perhaps => after.chain(before.clone()).collect(),
                Certainty::No => continue,
            };
            self.changed.insert((account, id), possible);
        }
    }

    fn possible_attributes(&self, account: AccountId, id: MessageId) -> Vec<Attributes> {
        let changed = self.changed.get(&(account, id)).cloned();
        changed.unwrap_or_else(|| vec![attributes_at_commit(account, id)])
    }
}
