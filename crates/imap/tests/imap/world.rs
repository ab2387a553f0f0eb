//! A handler over one folder in memory, in which a test can also act as another session.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_headers::mime::{SearchFindings, SearchTerms, ShortHeader, TextSearch};
use cassmail_imap::Refusal::{self, FolderExists, NoSuchFolder};
use cassmail_imap::{
    Answer, Appended, CopiedPortion, FolderChange, LoginRefusal, Question, QuotaState, ReadRefusal,
    UidPair,
};
use cassmail_mail::{
    Attributes, FlagChange, FolderMessage, FolderName, FolderView, MaildropEntry, MessageId,
    Removed, StandardFolder, Stored, SystemFlag, Uid, UidValidity, UnixTime,
};
use cassmail_transcript::Accounts;

const VALIDITY: UidValidity = UidValidity(NonZeroU32::new(777).unwrap());

/// 2026-02-01 12:00:00 UTC: when each message arrives.
const ARRIVAL: UnixTime = UnixTime::from_secs(1_769_947_200);

const ACCOUNTS: Accounts = Accounts {
    names: &["bob"],
    password: "sesame",
};

/// The INBOX of bob, whose password is `sesame`.
pub(crate) struct World {
    /// Each of these names opens the one folder.
    folders: BTreeSet<FolderName>,
    subscriptions: BTreeSet<FolderName>,
    pub(crate) view: Arc<FolderView>,
    texts: BTreeMap<Uid, Bytes>,
    upload: Option<(Attributes, Vec<u8>)>,
    /// Maximum size of a piece of a message.
    pub(crate) piece_size: usize,
    /// Maximum number of messages that one question copies or searches.
    pub(crate) portion_size: usize,
    pub(crate) quota: QuotaState,
    /// None for a store that loses every summary.
    pub(crate) summaries: Option<BTreeMap<Uid, Bytes>>,
    /// The number of questions that needed the text of a message.
    pub(crate) reads: usize,
}

impl World {
    pub(crate) fn new() -> Self {
        Self {
            folders: [FolderName::inbox()].into(),
            subscriptions: [FolderName::inbox()].into(),
            view: Arc::new(FolderView::new(VALIDITY)),
            texts: BTreeMap::new(),
            upload: None,
            piece_size: usize::MAX,
            portion_size: usize::MAX,
            quota: QuotaState::default(),
            summaries: None,
            reads: 0,
        }
    }

    pub(crate) fn deliver(&mut self, text: impl Into<Bytes>) -> Uid {
        self.add(text.into(), Attributes::of_new_mail())
    }

    pub(crate) fn remove(&mut self, uids: &[Uid]) {
        let ids: BTreeSet<_> = uids.iter().map(|&uid| id_of(uid)).collect();
        let uid_next = self.view.uid_next();
        Arc::make_mut(&mut self.view).update(uid_next, &ids, Vec::new());
    }

    /// Returns the messages as they were before.
    pub(crate) fn change_flags(&mut self, uids: &[Uid], change: &FlagChange) -> Vec<FolderMessage> {
        let before = self.messages(uids);
        let mut after = before.clone();
        for message in &mut after {
            message.attributes.flags = change.apply(&message.attributes.flags);
        }

        let uid_next = self.view.uid_next();
        Arc::make_mut(&mut self.view).update(uid_next, &BTreeSet::new(), after);
        before
    }

    pub(crate) fn receive(&mut self, piece: &[u8]) {
        let (_, text) = self.upload.as_mut().expect("a piece without an upload");
        text.extend_from_slice(piece);
    }

    pub(crate) fn answer(&mut self, question: Question) -> Answer {
        self.reads += usize::from(matches!(
            question,
            Question::OpenMessage(..) | Question::Read(..) | Question::SearchText(..)
        ));

        match question {
            Question::StartScram(_) => Answer::StartScram(Ok(Accounts::start())),
            Question::LogIn(attempt) => {
                let success = ACCOUNTS.check(&attempt).map(|(_, success)| success);
                Answer::LogIn(success.ok_or(LoginRefusal::Wrong))
            }
            Question::Admit => Answer::Admitted(Ok(())),

            Question::Folders => {
                let with_use = |name: &FolderName| (name.clone(), StandardFolder::for_name(name));
                Answer::Folders(Ok(self.folders.iter().map(with_use).collect()))
            }
            Question::Subscriptions => Answer::Names(Ok(self.subscriptions.clone())),
            Question::ChangeFolders(change) => Answer::Outcome(self.change_names(change)),
            Question::BeginDeletion(name) => {
                Answer::Outcome(self.folders.take(&name).map(drop).ok_or(NoSuchFolder))
            }
            Question::DeletePortion => Answer::Deleted(Ok(true)),
            Question::OpenTarget(name) => {
                Answer::Outcome(self.folders.get(&name).map(drop).ok_or(NoSuchFolder))
            }
            Question::Status(name) | Question::Select(name) if !self.folders.contains(&name) => {
                Answer::View(Err(NoSuchFolder))
            }

            Question::Status(_)
            | Question::Select(_)
            | Question::Refresh
            | Question::LatestView
            | Question::NextPortion => Answer::View(Ok(Arc::clone(&self.view))),
            Question::OpenMessage(uid, offset) => Answer::Opened(self.read(uid, offset).map(drop)),
            Question::Read(uid, offset) => Answer::Piece(self.read(uid, offset)),
            Question::Summaries(uids) => Answer::Summaries(self.summaries_of(&uids)),
            Question::CacheSummary(uid, summary) => {
                if let Some(summaries) = &mut self.summaries {
                    summaries.insert(uid, summary.bytes.into());
                }
                Answer::Done
            }
            Question::SearchSummaries(uids, terms) => {
                Answer::SummariesSearched(self.search_summaries(&uids, &terms))
            }
            Question::SearchText(uids, terms) => {
                let portion = uids.iter().take(self.portion_size);
                Answer::Searched(Ok(portion.map(|&uid| self.search(uid, &terms)).collect()))
            }
            Question::ChangeFlags(uids, change) => {
                Answer::FlagsChanged(Ok(self.change_flags(&uids, &change)))
            }
            Question::Expunge(uids) => Answer::Removed(Ok(Some(self.expunge(&uids)))),
            Question::Copy(uids) => Answer::Copied(Ok(self.copy(&uids))),
            Question::Move(uids) => {
                let copied = self.copy(&uids);
                self.remove(&uids[..copied.count]);
                Answer::Copied(Ok(copied))
            }
            Question::WithdrawCopies(pairs) => {
                self.remove(&pairs.iter().map(|pair| pair.copy).collect::<Vec<_>>());
                Answer::Done
            }
            Question::BeginUpload(name, _) if !self.folders.contains(&name) => {
                Answer::UploadBegun(Err(NoSuchFolder))
            }
            Question::BeginUpload(_, upload) => {
                self.upload = Some((upload.attributes, Vec::new()));
                Answer::UploadBegun(Ok(()))
            }
            Question::CommitUpload => {
                let (attributes, text) = self.upload.take().expect("a commit without an upload");
                let uid = self.add(text.into(), attributes);
                Answer::Appended(Ok(Appended {
                    receipt: Stored::asserted_durable(id_of(uid)),
                    uid: Some((VALIDITY, uid)),
                }))
            }
            Question::Quota => Answer::Quota(Ok(self.quota)),
            Question::Unselect | Question::CloseMessage | Question::CancelUpload => Answer::Done,
        }
    }

    fn change_names(&mut self, change: FolderChange) -> Result<(), Refusal> {
        match change {
            FolderChange::Create(name) if self.folders.contains(&name) => return Err(FolderExists),
            FolderChange::Create(name) => self.folders.insert(name),
            FolderChange::Rename { from, to } => {
                self.folders.take(&from).ok_or(NoSuchFolder)?;
                self.folders.insert(to)
            }
            FolderChange::Subscribe(name) => self.subscriptions.insert(name),
            FolderChange::Unsubscribe(name) => self.subscriptions.remove(&name),
        };
        Ok(())
    }

    fn add(&mut self, text: Bytes, attributes: Attributes) -> Uid {
        let uid = self.view.uid_next();
        let entry = MaildropEntry {
            id: id_of(uid),
            size: text.len() as u64,
            surrogate_size: None,
            imported_uidl: None,
        };
        let message = FolderMessage {
            uid,
            entry,
            attributes,
        };

        self.texts.insert(uid, text);
        Arc::make_mut(&mut self.view).update(
            uid.successor().unwrap(),
            &BTreeSet::new(),
            vec![message],
        );
        uid
    }

    fn messages(&self, uids: &[Uid]) -> Vec<FolderMessage> {
        uids.iter()
            .filter_map(|&uid| self.view.get(uid).cloned())
            .collect()
    }

    fn read(&self, uid: Uid, offset: u64) -> Result<Bytes, ReadRefusal> {
        self.view.get(uid).ok_or(ReadRefusal::Gone)?;
        let rest = self.texts[&uid].slice(usize::try_from(offset).unwrap()..);
        assert!(!rest.is_empty(), "a read at the end of a message");
        Ok(rest.slice(..rest.len().min(self.piece_size)))
    }

    fn summaries_of(&self, uids: &[Uid]) -> Vec<Option<Bytes>> {
        let summary = |uid| self.summaries.as_ref()?.get(uid).cloned();
        uids.iter().map(summary).collect()
    }

    fn search_summaries(&self, uids: &[Uid], terms: &SearchTerms) -> Vec<Option<SearchFindings>> {
        let search = |uid: &Uid| {
            let bytes = self.summaries.as_ref()?.get(uid)?;
            let header = ShortHeader::of_summary(bytes, self.view.get(*uid)?.entry.size)?;
            Some(header.search(terms))
        };
        uids.iter().map(search).collect()
    }

    fn search(&self, uid: Uid, terms: &SearchTerms) -> Option<SearchFindings> {
        self.view.get(uid)?;
        let mut search = TextSearch::new(terms);
        search.feed(&self.texts[&uid]);
        Some(search.finish())
    }

    fn expunge(&mut self, uids: &[Uid]) -> Removed {
        let mut marked = self.messages(uids);
        marked.retain(|message| message.attributes.flags.has(SystemFlag::Deleted));
        self.remove(&marked.iter().map(|message| message.uid).collect::<Vec<_>>());
        Removed::asserted_removed(marked.len())
    }

    fn copy(&mut self, uids: &[Uid]) -> CopiedPortion {
        let count = uids.len().min(self.portion_size);
        let mut pairs = Vec::new();
        for message in self.messages(&uids[..count]) {
            let text = self.texts[&message.uid].clone();
            pairs.push(UidPair {
                original: message.uid,
                copy: self.add(text, message.attributes),
            });
        }
        CopiedPortion {
            count,
            validity: VALIDITY,
            pairs,
        }
    }
}

/// All files in `tests/messages`.
pub(crate) fn test_messages() -> Vec<Vec<u8>> {
    let mut folders = vec![Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/messages")];
    let mut messages = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in folder.read_dir().unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                messages.push(std::fs::read(&path).unwrap());
            }
        }
    }
    assert!(messages.len() > 100, "{} messages", messages.len());
    messages
}

fn id_of(uid: Uid) -> MessageId {
    MessageId::bound_at(UnixTime::from_micros(
        ARRIVAL.as_micros() + u64::from(uid.get()),
    ))
}
