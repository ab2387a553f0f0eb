//! Finds out which messages of a source a mailbox has already.
//!
//! A unique ID is not enough for that: two sources may use the same one for different messages, and
//! one source may change them with an option. So a message is looked for
//!
//! 1. among those that came from the same source, by its key there. If that may be a counter,
//!    the headers have to be the same, too;
//! 2. if it is in an archive, among those of all archives, by its digest;
//! 3. by its unique ID. If that belongs to another message, it gets a number: `ID-2`, `ID-3`.

use std::collections::{HashMap, HashSet};

use cassmail_formats::{MessageDigest, UniqueIds};
use cassmail_mail::{MaildropEntry, MessageId, Uidl};
use cassmail_store::StoreResult;
use cassmail_store::sets::{ImportDigest, ImportOrigin};

use super::inventory::Inventory;
use super::{ImportPlan, ImportState, OldMailbox, OldMessage, ReusedIds, Vanished, may_be_counter};

/// Up to this many messages may disappear from the list of a mailbox without any doubt about it.
const MAX_UNSUSPICIOUS_LOSSES: usize = 20;

/// The result of a comparison, with what has to be changed in the store.
#[derive(Default)]
pub(super) struct Matching {
    pub(super) plan: ImportPlan,
    pub(super) new_origins: Vec<ImportOrigin>,
    /// Origins of messages that are withdrawn, or that an interrupted import has never stored.
    pub(super) obsolete_origins: Vec<ImportOrigin>,
    /// Messages that the import removes.
    pub(super) withdrawn: Vec<(MessageId, ImportDigest)>,
    /// Messages that were delivered here, and that the source has, too.
    pub(super) adopted: Vec<ImportDigest>,
    /// For each message of the source, its unique ID here.
    pub(super) unique_ids: Vec<ImportDigest>,
}

struct Matcher<'a> {
    here: &'a Inventory<'a>,
    old: &'a OldMailbox,
    source: ImportDigest,
    /// Whether no mail program has seen the mailbox yet, so that messages may be withdrawn.
    is_closed: bool,
    /// For each message of the source, its unique ID here.
    matches: Vec<Option<ImportDigest>>,
    /// The unique IDs that are in `matches`, or are withdrawn.
    taken: HashSet<ImportDigest>,
    result: Matching,
}

/// Compares a mailbox with the list of a source. Changes nothing.
pub(super) async fn compare(
    mut here: Inventory<'_>,
    old: &OldMailbox,
    is_closed: bool,
) -> StoreResult<Matching> {
    let mut found = compare_once(&here, old, is_closed).await?;
    let mut forgotten = 0;
    // A message that is withdrawn frees its unique ID for another one.
    while found.withdrawn.len() > forgotten && found.plan.unverified.is_empty() {
        forgotten = found.withdrawn.len();
        let ids: HashSet<_> = found.withdrawn.iter().map(|(_, id)| *id).collect();
        here.forget(&ids);
        let mut next = compare_once(&here, old, is_closed).await?;
        next.plan.removed += found.plan.removed;
        next.plan.replaced += found.plan.replaced;
        next.withdrawn.append(&mut found.withdrawn);
        found
            .obsolete_origins
            .retain(|one| ids.contains(&one.message));
        next.obsolete_origins.append(&mut found.obsolete_origins);
        found = next;
    }
    Ok(found)
}

async fn compare_once(
    here: &Inventory<'_>,
    old: &OldMailbox,
    is_closed: bool,
) -> StoreResult<Matching> {
    let source = ImportDigest::of_name(&old.source);
    let mut matcher = Matcher {
        here,
        old,
        source,
        is_closed,
        matches: vec![None; old.messages.len()],
        taken: HashSet::new(),
        result: Matching::default(),
    };
    matcher.match_unchanged().await?;
    matcher
        .match_by_key(|origin| origin.source == source)
        .await?;
    if !old.is_whole {
        matcher
            .match_by_key(|origin| !origin.is_inbox && origin.header.is_some())
            .await?;
    }
    for place in 0..old.messages.len() {
        if matcher.matches[place].is_none() {
            matcher.match_by_unique_id(place).await?;
        }
    }
    if is_closed && old.is_whole {
        matcher.find_vanished();
    }
    Ok(matcher.finish())
}

impl Matcher<'_> {
    fn assign(&mut self, place: usize, message: ImportDigest) {
        self.matches[place] = Some(message);
        self.taken.insert(message);
    }

    /// Whether it is recorded that the source has this message under this unique ID.
    fn is_recorded(&self, message: &OldMessage, id: ImportDigest) -> bool {
        let (source, key) = (self.source, self.old.key(message));
        let mut origins = self.here.origins_of(id).iter();
        origins.any(|origin| origin.source == source && origin.key == key)
    }

    /// Matches the messages that came from this source with the unique ID that they have now.
    async fn match_unchanged(&mut self) -> StoreResult<()> {
        for (place, message) in self.old.messages.iter().enumerate() {
            let id = ImportDigest::of(&message.unique_id);
            if self.here.knows(id)
                && self.is_recorded(message, id)
                && self.fits_key(place, id).await?
            {
                self.assign(place, id);
            }
        }
        Ok(())
    }

    /// Matches messages with those origins that have their key, whatever their unique IDs are.
    async fn match_by_key(&mut self, counts: impl Fn(&ImportOrigin) -> bool) -> StoreResult<()> {
        let mut by_key: HashMap<_, Vec<_>> = HashMap::new();
        for origin in self.here.origins() {
            let is_free = !self.taken.contains(&origin.message);
            if is_free && counts(origin) && self.here.knows(origin.message) {
                by_key.entry(origin.key).or_default().push(origin.message);
            }
        }
        for (place, message) in self.old.messages.iter().enumerate() {
            let candidates = by_key.get_mut(&self.old.key(message));
            let Some(candidates) = candidates.filter(|_| self.matches[place].is_none()) else {
                continue;
            };
            while let Some(id) = candidates.pop() {
                if !self.fits_key(place, id).await? {
                    continue;
                }
                match self.here.entry(id) {
                    Some(entry) if self.may_correct(entry, id, message) => {
                        self.withdraw(entry, id);
                        self.result.plan.replaced += 1;
                    }
                    _ => self.assign(place, id),
                }
                break;
            }
        }
        Ok(())
    }

    /// Whether the message at this place is the one that was recorded with its key. A server may
    /// give a counter to another message later.
    async fn fits_key(&mut self, place: usize, id: ImportDigest) -> StoreResult<bool> {
        let message = &self.old.messages[place];
        if self.taken.contains(&id) {
            return Ok(false);
        }
        if self.old.trusts_own_counters || !self.old.has_counter_as_key(message) {
            return Ok(true);
        }
        self.ask_for_digest(place);
        self.may_be_same(message, id).await
    }

    /// Asks for the digest of a message, if it has none. The long unique IDs of a server are
    /// trusted: a mailbox that was imported from its files would be downloaded again.
    fn ask_for_digest(&mut self, place: usize) {
        let message = &self.old.messages[place];
        let is_trusted = message.file_name.is_none() && !may_be_counter(&message.unique_id);
        if self.old.offers_digests && message.digest.is_none() && !is_trusted {
            self.result.plan.unverified.push(place);
        }
    }

    /// Whether a message is stored again with the unique ID that its source gives it now.
    fn may_correct(&self, entry: &MaildropEntry, id: ImportDigest, message: &OldMessage) -> bool {
        let mut origins = self.here.origins_of(id).iter();
        self.is_closed
            && entry.is_imported(self.here.account)
            && !self.here.knows(ImportDigest::of(&message.unique_id))
            && origins.all(|origin| origin.source == self.source)
    }

    /// Finds the unique ID under which a message is here, or the first one that is free.
    async fn match_by_unique_id(&mut self, place: usize) -> StoreResult<()> {
        let (here, message) = (self.here, &self.old.messages[place]);
        if let Some(former_id) = &message.former_id
            && let id = ImportDigest::of(former_id)
            && here.knows(id)
            && here.origins_of(id).is_empty()
            && self.try_assign(place, former_id).await?
        {
            return Ok(());
        }
        let mut unique_id: Uidl = message.unique_id.clone();
        for number in 2.. {
            let id = ImportDigest::of(&unique_id);
            if self.try_assign(place, &unique_id).await? {
                if here.knows(id) {
                    self.ask_for_digest(place);
                } else if unique_id != message.unique_id {
                    self.result.plan.renamed.insert(place, unique_id);
                }
                break;
            }
            unique_id = UniqueIds::numbered(&message.unique_id, number);
        }
        Ok(())
    }

    /// Gives a message this unique ID, unless it belongs to another one.
    async fn try_assign(&mut self, place: usize, unique_id: &Uidl) -> StoreResult<bool> {
        let (message, id) = (&self.old.messages[place], ImportDigest::of(unique_id));
        if self.taken.contains(&id) || !self.may_be_same(message, id).await? {
            return Ok(false);
        }
        if self.here.state(id) == ImportState::Removed
            && may_be_counter(unique_id)
            && self.here.header(id).await?.is_none()
        {
            match self.old.reused_ids {
                Some(ReusedIds::Import) => return Ok(false),
                Some(ReusedIds::Skip) => {}
                None => self.result.plan.uncertain.push(place),
            }
        }
        self.assign(place, id);
        Ok(true)
    }

    /// Whether nothing shows that this unique ID belongs to another message.
    async fn may_be_same(&self, message: &OldMessage, id: ImportDigest) -> StoreResult<bool> {
        let Some(digest) = message.digest else {
            return Ok(true);
        };
        // The keys of archives are digests of whole messages.
        let key = self.old.key(message);
        let is_other = |origin: &ImportOrigin| {
            !origin.is_inbox
                && origin.header.is_some()
                && ![key, ImportOrigin::UNKNOWN_KEY].contains(&origin.key)
        };
        if !self.old.is_whole && self.here.origins_of(id).iter().any(is_other) {
            return Ok(false);
        }
        let header = self.here.header(id).await?;
        Ok(header.is_none_or(|header| header == digest.header()))
    }

    /// The sources that are this inbox.
    fn own_sources(&self) -> HashSet<ImportDigest> {
        let mut sources = HashSet::from([self.source]);
        if self.old.vanished == Some(Vanished::Infer) {
            let ids = self.old.messages.iter().map(|one| &one.unique_id);
            for id in ids.filter(|id| !may_be_counter(id)) {
                let origins = self.here.origins_of(ImportDigest::of(id));
                sources.extend(origins.iter().map(|origin| origin.source));
            }
        }
        sources
    }

    /// Decides about the imported messages that an inbox does not list. Those of an archive stay.
    fn find_vanished(&mut self) {
        let (mut own, mut others) = (Vec::new(), Vec::new());
        let sources = self.own_sources();
        for (id, entry) in self.here.imported_entries() {
            let origins = self.here.origins_of(id);
            if self.taken.contains(&id) || origins.iter().any(|origin| !origin.is_inbox) {
                continue;
            }
            if origins.iter().any(|one| sources.contains(&one.source)) {
                own.push((entry, id));
            } else {
                others.push((entry, id));
            }
        }
        match self.old.vanished {
            Some(Vanished::Keep) => return,
            Some(Vanished::Remove) => own.append(&mut others),
            _ if is_doubtful(own.len(), self.old.messages.len()) => others.append(&mut own),
            Some(Vanished::Infer) | None => {}
        }
        (self.result.plan.removed, self.result.plan.doubtful) = (own.len(), others.len());
        for (entry, id) in own {
            self.withdraw(entry, id);
        }
    }

    fn withdraw(&mut self, entry: &MaildropEntry, id: ImportDigest) {
        self.taken.insert(id);
        self.result.withdrawn.push((entry.id, id));
        self.result
            .obsolete_origins
            .extend(self.here.origins_of(id));
    }

    fn finish(mut self) -> Matching {
        self.result.plan.unverified.sort_unstable();
        let matches = std::mem::take(&mut self.matches);
        let matches = self.old.messages.iter().zip(matches.into_iter().flatten());
        for (place, (message, id)) in matches.enumerate() {
            let state = self.here.state(id);
            let origin = ImportOrigin {
                message: id,
                source: self.source,
                key: self.old.key(message),
                is_inbox: self.old.is_whole,
                header: message.digest.map(MessageDigest::header),
            };
            // With a record, the next run would have no doubt.
            let is_certain = self.result.plan.uncertain.binary_search(&place).is_err();
            // The record of an interrupted run may have the header of another message.
            if is_certain && (state == ImportState::Missing || !self.is_recorded(message, id)) {
                self.result.new_origins.push(origin);
            }
            if state == ImportState::Missing {
                let is_other =
                    |one: &&ImportOrigin| (one.source, one.key) != (origin.source, origin.key);
                let others = self.here.origins_of(id).iter().filter(is_other);
                self.result.obsolete_origins.extend(others);
            } else if !self.here.was_imported(id) {
                self.result.adopted.push(id);
            }
            self.result.plan.messages.push(state);
            self.result.unique_ids.push(id);
        }
        self.result
    }
}

/// Whether a list may be wrong: a faulty one must not empty a large mailbox.
pub(super) fn is_doubtful(gone: usize, listed: usize) -> bool {
    gone > MAX_UNSUSPICIOUS_LOSSES && gone.saturating_mul(10) > listed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_doubtful_if_many_messages_are_gone() {
        assert!(!is_doubtful(20, 0));
        assert!(is_doubtful(21, 0));
        assert!(is_doubtful(21, 209));
        assert!(!is_doubtful(21, 210));
    }
}
