//! Reads the UIDs of a folder without giving any, and adopts those of another store.
//!
//! An adoption is a claim like any other. If it is interrupted, none of its UIDs is shown: either
//! a repetition finishes it, or the first refresh takes it over.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use cassmail_mail::{FolderKey, Uid, UidValidity};
use cassmail_store::folders::{
    AdoptedUids, ChosenValidity, MailFolders as _, UidEpoch, UidList, UidListEntry, UidLists,
};
use cassmail_store::{ErrorKind, StoreError, StoreFuture, StoreResult};

use super::gap::Gap;
use super::head::{Claim, Head, STATE_ROW};
use super::lane::Lane;
use super::message::Message;
use super::numbering::Numbering;
use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::{Verb, corrupt};
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

const LIST: Verb = "list the UIDs";
const ADOPT: Verb = "adopt UIDs";
const SET_VALIDITY: Verb = "set the UIDVALIDITY";

impl UidLists for Cassandra {
    fn has_imap_data(&self) -> StoreFuture<'_, bool> {
        self.has_served_imap()
    }

    fn uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        Box::pin(async move {
            let _guard = self.core.session.enter(LIST)?;
            self.core.uid_list(ConsistencyProfile::Heal, folder).await
        })
    }

    fn local_uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        Box::pin(async move {
            let _guard = self.core.session.enter(LIST)?;
            self.core.uid_list(ConsistencyProfile::Read, folder).await
        })
    }

    fn adopt_uids(&self, folder: FolderKey, adopted: AdoptedUids) -> StoreFuture<'_, ()> {
        self.core.carry_out(ADOPT, move |core| async move {
            core.adopt_uids(folder, &adopted).await
        })
    }

    fn set_validity(&self, folder: FolderKey, chosen: ChosenValidity) -> StoreFuture<'_, ()> {
        self.core.carry_out(SET_VALIDITY, move |core| async move {
            core.set_validity(folder, chosen).await
        })
    }
}

impl Core {
    async fn uid_list(&self, level: ConsistencyProfile, folder: FolderKey) -> StoreResult<UidList> {
        let replicas = &self.session.replicas;
        let setbacks = replicas.setbacks();
        let epoch = self.read_epoch(level).await?;
        let head = self.read_head(level, LIST, folder, Lane::Final, 0).await?;
        let listed = self.list_all(LIST, folder).await?;
        replicas.check_reads_since(LIST, setbacks).await?;

        // The next refresh would take the open claims over, and replace their UIDs.
        let base = head.base();
        let final_uid = |message: &Message| message.uid(&head).filter(|&uid| uid < base);

        // It would also replace a UID that a restore has left with two messages.
        let mut holders = BTreeMap::<i64, usize>::new();
        for uid in listed.messages.iter().filter_map(final_uid) {
            *holders.entry(uid).or_default() += 1;
        }

        let messages = listed.messages.iter().map(|message| {
            let entry = UidListEntry {
                uid: final_uid(message)
                    .filter(|uid| holders[uid] == 1)
                    .and_then(uid_of),
                attributes: message.attributes(),
            };
            (message.id(), entry)
        });

        let uid_next = head.highest_next();
        let gap = epoch.map(|epoch| Gap {
            epoch,
            losses: replicas.losses(),
            covered_losses: head.covered_losses(epoch),
            may_be_restored: false,
        });
        let lowest_new_uid = gap.map_or(uid_next, |gap| gap.end(uid_next, self.clock().wall()));
        let valid = |number| uid_of(number).ok_or_else(|| corrupt(LIST, "UIDNEXT is damaged"));
        Ok(UidList {
            validity: epoch.map(|epoch| epoch.validity_of(folder, head.chosen_validity)),
            epoch,
            has_epoch_ended: false,
            uid_next: valid(uid_next)?,
            lowest_new_uid: valid(lowest_new_uid)?,
            messages: messages.collect(),
        })
    }

    async fn adopt_uids(&self, folder: FolderKey, adopted: &AdoptedUids) -> StoreResult<()> {
        let numbering = self.final_numbering(folder, self.current_epoch().await?);
        self.prepare_head(ADOPT, folder).await?;
        let head = self.read_final_head(ADOPT, folder).await?;
        let mut candidates = self.list_all(ADOPT, folder).await?;

        let new_uid = |message: &Message| Some(adopted.uids.get(&message.id())?.get().into());
        let fits = |message| may_get(message, new_uid(message), &head);
        let follows = uid_of(head.highest_next()).is_some_and(|next| adopted.follow(next));
        if !follows || has_rival(&head, adopted) || !candidates.messages.iter().all(fits) {
            return Err(StoreError::new(ErrorKind::Conflict, ADOPT));
        }

        let times = adopted.uids.keys().map(|&id| Micros::of(id));
        let claim = Claim {
            first: head.next(),
            end: adopted.uid_next.get().into(),
            base: head.next(),
            lane: Lane::Final.key(),
            hash: claim_hash(adopted),
            newest: times.fold(Micros(0), Micros::max),
        };
        if claim.first == claim.end {
            return Ok(());
        }
        candidates
            .messages
            .retain(|message| new_uid(message).is_some());
        numbering.write_claim(claim, &candidates).await?;

        let head = self.read_final_head(ADOPT, folder).await?;
        if !head.open_claims.iter().any(|open| open.is_same_as(&claim)) || has_rival(&head, adopted)
        {
            return Err(StoreError::new(ErrorKind::Conflict, ADOPT));
        }

        let replicas = &self.session.replicas;
        replicas
            .check_reads_since(ADOPT, numbering.setbacks)
            .await?;

        let uids = candidates.messages.iter().filter_map(new_uid).collect();
        numbering
            .publish(claim, &candidates.messages, uids, None)
            .await?;
        Ok(())
    }

    async fn set_validity(&self, folder: FolderKey, chosen: ChosenValidity) -> StoreResult<()> {
        let session = &self.session;
        self.prepare_head(SET_VALIDITY, folder).await?;

        // The new value has to win, even if this machine's clock is behind.
        let key = row![folder, STATE_ROW];
        let read = session.read::<(Option<i64>,)>(SET_VALIDITY, Cql::ReadValidityTime, key);
        let previous = read.await?.pop().and_then(|(at,)| at).unwrap_or_default();
        let at = bigint(self.clock().wall().as_micros()).max(previous.saturating_add(1));

        let change = vec![(Cql::PutValidity, row![Micros(at), encode(chosen), folder])];
        let deadline = session.deadline(CHANGE_TIMEOUT);
        let written =
            session.change_or_fall_back(Fallback::Refused, SET_VALIDITY, deadline, change);
        written.await.map(drop)
    }

    /// Fails if the folder does not exist. Afterwards, the removal of its account deletes its head.
    async fn prepare_head(&self, verb: Verb, folder: FolderKey) -> StoreResult<()> {
        let directory = self.existing_directory(verb, folder).await?;
        self.mark_for_imap(verb, folder, &directory).await
    }

    async fn read_final_head(&self, verb: Verb, folder: FolderKey) -> StoreResult<Head> {
        self.read_head(ConsistencyProfile::Heal, verb, folder, Lane::Final, 0)
            .await
    }

    fn final_numbering(&self, folder: FolderKey, epoch: UidEpoch) -> Numbering<'_> {
        Numbering {
            core: self,
            folder,
            epoch,
            lane: Lane::Final,
            settled_next: None,
            conflicts: 0,
            setbacks: self.session.replicas.setbacks(),
        }
    }
}

/// Attempts to adopt the UIDs of one source have one hash, so they are no rivals.
fn claim_hash(adopted: &AdoptedUids) -> i64 {
    adopted.source.wrapping_add(1).cast_signed()
}

/// Whether a server or another adoption has begun to give UIDs, and has not finished.
fn has_rival(head: &Head, adopted: &AdoptedUids) -> bool {
    let mut claims = head.open_claims.iter();
    claims.any(|claim| claim.hash != claim_hash(adopted))
}

/// Whether a message will have this new UID after an adoption, or no new one. An interrupted
/// adoption may have stored another one, and the higher one wins.
fn may_get(message: &Message, new_uid: Option<i64>, head: &Head) -> bool {
    let unpublished = message.uid(head).filter(|&uid| uid >= head.next());
    unpublished == new_uid || message.highest_stored_uid(Lane::Final) < new_uid
}

fn uid_of(number: i64) -> Option<Uid> {
    Uid::new(u32::try_from(number).ok()?)
}

/// The cell `validity` has the epoch in its upper half.
fn encode(chosen: ChosenValidity) -> i64 {
    (i64::from(chosen.epoch.0) << 32) | i64::from(chosen.validity.0.get())
}

pub(super) fn decode_validity(cell: i64) -> Option<ChosenValidity> {
    let validity = u32::try_from(cell & i64::from(u32::MAX)).ok()?;
    Some(ChosenValidity {
        epoch: UidEpoch(u32::try_from(cell >> 32).ok()?),
        validity: UidValidity(NonZeroU32::new(validity)?),
    })
}
