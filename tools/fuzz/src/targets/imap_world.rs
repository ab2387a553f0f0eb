//! The environment of an IMAP session: settings, and a handler that answers from a small folder. At
//! random, the handler refuses, and others change the folder.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cassmail_headers::mime::{SearchFindings, SearchTerms, ShortHeader, TextSearch};
use cassmail_imap::{
    Answer, Appended, CopiedPortion, FolderChange, LoginRefusal, Options, Question, QuotaResource,
    QuotaState, ReadRefusal, Refusal, Session, UidPair, Upload,
};
use cassmail_mail::{
    Attributes, FlagChange, Flags, FolderMessage, FolderName, Random, Removed, StandardFolder,
    Stored, SystemFlag, Uid,
};
use cassmail_transcript::Accounts;
use cassmail_wire::sasl::{BearerOffer, LoginAttempt, LoginSuccess, Proof};
use cassmail_wire::{ClearTextLogin, TlsOffer};

use super::imap_folder::Folder;
use super::test_session::{TestSession, World, check_attempt, login_success, peer, tls};

/// Settings of a listener and of its handler, one bit each.
pub(super) mod setting {
    pub(in super::super) const TLS: u8 = 1;
    pub(in super::super) const IN_CLEAR: u8 = 2;
    pub(in super::super) const NARROW: u8 = 4;
    pub(in super::super) const NO_STARTTLS: u8 = 8;
    pub(in super::super) const SMALL_PIECES: u8 = 16;
    pub(in super::super) const MOODY: u8 = 32;
    pub(in super::super) const SHARED: u8 = 64;
    /// Others also act between two portions. Where a portion ends depends on the output that is not
    /// sent yet, so the responses then depend on cuts.
    pub(in super::super) const BETWEEN_PORTIONS: u8 = 128;
}

const LOGIN_REFUSALS: [LoginRefusal; 3] = [
    LoginRefusal::TryLater,
    LoginRefusal::TooMany,
    LoginRefusal::TooManySessions,
];

const REFUSALS: [Refusal; 6] = [
    Refusal::NoSuchFolder,
    Refusal::TryLater,
    Refusal::Indeterminate,
    Refusal::AccountGone,
    Refusal::OverQuota,
    Refusal::Unreadable,
];

const READ_REFUSALS: [ReadRefusal; 2] = [ReadRefusal::TryLater, ReadRefusal::Unreadable];

pub(super) fn options(settings: u8) -> Options {
    let has = |bit: u8| settings & bit != 0;
    let mut options = Options::default();
    options.sasl.bearer = Some(BearerOffer::default());
    if has(setting::IN_CLEAR) {
        options.clear_text_login = ClearTextLogin::Allowed;
    }
    if has(setting::NO_STARTTLS) {
        options.tls = TlsOffer::Absent;
    }

    if has(setting::NARROW) {
        // Each limit has room for the longest tag.
        options.limits.command_before_login = 280;
        options.limits.sasl_line = 300;
        options.limits.command = 320;
        options.limits.output = 32;
        options.max_message_size = 1000;
    } else {
        options.limits.refused_logins = 1000;
    }
    options
}

/// A session with these settings and messages. Its handler refuses nothing yet.
pub(super) fn begun(settings: u8, messages: &[&[u8]]) -> TestSession<ImapWorld> {
    let peer = peer((settings & setting::TLS != 0).then(tls));
    let session = Session::new(Arc::new(options(settings)), &peer);
    let world = ImapWorld {
        settings,
        random: None,
        stage: Stage::Anonymous,
        names: [FolderName::inbox()].into(),
        folder: Folder::with(messages),
        summaries: BTreeMap::new(),
        upload: None,
        has_refused_read: false,
        asked: Vec::new(),
    };
    TestSession::new(session, world)
}

/// What the session may ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Anonymous,
    Verified,
    Admitted,
    Selected,
}

/// The handler of a session.
pub(super) struct ImapWorld {
    settings: u8,
    random: Option<Random>,
    stage: Stage,
    /// The names that LIST and LSUB show. Each name opens the one folder.
    names: BTreeSet<FolderName>,
    folder: Folder,
    summaries: BTreeMap<Uid, Bytes>,
    /// The announced message of an APPEND, and what has arrived of it.
    upload: Option<(Upload, Vec<u8>)>,
    /// Whether the last question was a read that failed.
    pub(super) has_refused_read: bool,
    asked: Vec<String>,
}

impl World for ImapWorld {
    type Session = Session;

    fn answer(&mut self, question: Question) -> Answer {
        assert!(
            self.stage >= stage_for(&question),
            "{question:?} in the stage {:?}",
            self.stage
        );

        let is_portion = matches!(question, Question::NextPortion);
        if !is_portion || self.settings & setting::BETWEEN_PORTIONS != 0 {
            self.asked.push(format!("{question:?}"));
            self.let_others_act();
        }

        let answer = self.carry_out(question);
        self.has_refused_read = matches!(answer, Answer::Piece(Err(_)));
        answer
    }

    fn body(&mut self, piece: &[u8]) {
        let (_, text) = self.upload.as_mut().expect("an upload has begun");
        text.extend_from_slice(piece);
    }

    fn asked(&self) -> &[String] {
        &self.asked
    }
}

/// The first stage in which a question may be asked.
fn stage_for(question: &Question) -> Stage {
    match question {
        Question::StartScram(_) | Question::LogIn(_) => Stage::Anonymous,
        Question::Admit => Stage::Verified,
        Question::Folders
        | Question::Subscriptions
        | Question::ChangeFolders(_)
        | Question::BeginDeletion(_)
        | Question::DeletePortion
        | Question::Status(_)
        | Question::Select(_)
        | Question::Unselect
        | Question::BeginUpload(..)
        | Question::CommitUpload
        | Question::CancelUpload
        | Question::Quota => Stage::Admitted,
        _ => Stage::Selected,
    }
}

impl ImapWorld {
    /// From now on, the handler refuses and others act, if the settings say so.
    pub(super) fn grow_moody(&mut self, seed: u64) {
        self.random = Some(Random::new(seed));
    }

    /// Now and then, if the setting is on, returns one of the choices.
    fn chance<T: Copy>(&mut self, setting: u8, choices: &[T]) -> Option<T> {
        let random = self.random.as_mut()?;
        let happens = self.settings & setting != 0 && random.once_in(12);
        random.choose(choices).copied().filter(|_| happens)
    }

    fn mood<E: Copy>(&mut self, refusals: &[E]) -> Result<(), E> {
        self.chance(setting::MOODY, refusals).map_or(Ok(()), Err)
    }

    /// Other sessions and deliveries may change the folder before any answer.
    fn let_others_act(&mut self) {
        let view = self.folder.view();
        let uids: Vec<_> = view.messages().iter().map(|message| message.uid).collect();

        if let Some(uid) = self.chance(setting::SHARED, &uids) {
            self.folder.remove(uid);
        }
        if let Some(uid) = self.chance(setting::SHARED, &uids) {
            let flags = Flags::from_names(["\\Deleted", "$Other"]).expect("valid names");
            self.folder.change_flags(uid, &FlagChange::Replace(flags));
        }
        if let Some(text) = self.chance(setting::SHARED, &["Subject: new\r\n\r\nmail\r\n"]) {
            // A full folder stays as it is.
            let _ = self.folder.add(text.into(), Attributes::of_new_mail());
        }
    }

    fn carry_out(&mut self, question: Question) -> Answer {
        match question {
            Question::StartScram(_) => {
                Answer::StartScram(self.mood(&LOGIN_REFUSALS).map(|()| Accounts::start()))
            }
            Question::LogIn(attempt) => Answer::LogIn(self.log_in(&attempt)),
            Question::Admit => {
                let admitted = self.mood(&LOGIN_REFUSALS);
                self.stage = admitted.map_or(Stage::Anonymous, |()| Stage::Admitted);
                Answer::Admitted(admitted)
            }

            Question::Folders => {
                let with_use = |name: &FolderName| (name.clone(), StandardFolder::for_name(name));
                let folders = self.names.iter().map(with_use).collect();
                Answer::Folders(self.mood(&REFUSALS).map(|()| folders))
            }
            Question::Subscriptions => {
                Answer::Names(self.mood(&REFUSALS).map(|()| self.names.clone()))
            }
            Question::ChangeFolders(change) => Answer::Outcome(self.change_names(change)),
            Question::BeginDeletion(_) | Question::OpenTarget(_) => {
                Answer::Outcome(self.mood(&REFUSALS))
            }
            Question::DeletePortion => Answer::Deleted(self.mood(&REFUSALS).map(|()| true)),

            Question::Select(_) => {
                let selected = self.mood(&REFUSALS);
                self.stage = selected.map_or(Stage::Admitted, |()| Stage::Selected);
                Answer::View(selected.map(|()| self.folder.view()))
            }
            Question::Unselect => {
                self.stage = Stage::Admitted;
                Answer::Done
            }
            Question::Status(_) | Question::Refresh => {
                Answer::View(self.mood(&REFUSALS).map(|()| self.folder.view()))
            }
            Question::LatestView | Question::NextPortion => Answer::View(Ok(self.folder.view())),

            Question::OpenMessage(uid, offset) => Answer::Opened(self.text(uid).map(|text| {
                assert!(offset < text.len() as u64, "{offset} is in the text");
            })),
            Question::Read(uid, offset) => Answer::Piece(self.read(uid, offset)),
            Question::CloseMessage => Answer::Done,
            Question::Summaries(uids) => Answer::Summaries(self.summaries_of(&uids)),
            Question::CacheSummary(uid, summary) => {
                self.summaries.insert(uid, summary.bytes.into());
                Answer::Done
            }
            Question::SearchSummaries(uids, terms) => {
                Answer::SummariesSearched(self.search_summaries(&uids, &terms))
            }
            Question::SearchText(uids, terms) => Answer::Searched(self.search(&uids, &terms)),

            Question::ChangeFlags(uids, change) => {
                Answer::FlagsChanged(self.change_flags(&uids, &change))
            }
            Question::Expunge(uids) => Answer::Removed(self.expunge(uids)),
            Question::Copy(uids) => Answer::Copied(self.copy(uids[0])),
            Question::Move(uids) => {
                Answer::Copied(self.copy(uids[0]).inspect(|_| self.folder.remove(uids[0])))
            }
            Question::WithdrawCopies(_) if self.mood(&REFUSALS).is_err() => Answer::CopiesRemain,
            Question::WithdrawCopies(pairs) => {
                for pair in pairs {
                    self.folder.remove(pair.copy);
                }
                Answer::Done
            }

            Question::BeginUpload(_, upload) => Answer::UploadBegun(self.begin_upload(upload)),
            Question::CommitUpload => Answer::Appended(self.commit_upload()),
            Question::CancelUpload => {
                self.upload.take().expect("an upload has begun");
                Answer::Done
            }
            Question::Quota => Answer::Quota(self.quota()),
        }
    }

    fn log_in(&mut self, attempt: &LoginAttempt) -> Result<LoginSuccess, LoginRefusal> {
        assert!(self.stage < Stage::Admitted, "a second login");
        check_attempt(attempt);
        self.stage = Stage::Anonymous;
        self.mood(&LOGIN_REFUSALS)?;

        if matches!(&attempt.proof, Proof::Password(password) if password.expose() != "sesame") {
            return Err(LoginRefusal::Wrong);
        }
        self.stage = Stage::Verified;
        Ok(login_success(attempt))
    }

    fn change_names(&mut self, change: FolderChange) -> Result<(), Refusal> {
        self.mood(&REFUSALS)?;
        match change {
            FolderChange::Create(name)
            | FolderChange::Subscribe(name)
            | FolderChange::Rename { to: name, .. } => self.names.insert(name),
            FolderChange::Unsubscribe(name) => self.names.remove(&name),
        };
        Ok(())
    }

    fn text(&mut self, uid: Uid) -> Result<Bytes, ReadRefusal> {
        self.mood(&READ_REFUSALS)?;
        self.folder.text(uid).ok_or(ReadRefusal::Gone)
    }

    fn read(&mut self, uid: Uid, offset: u64) -> Result<Bytes, ReadRefusal> {
        let text = self.text(uid)?;
        let start = usize::try_from(offset).expect("a small offset");
        assert!(start < text.len(), "a read begins within its message");

        // A long message has few pieces too, so that a run stays short.
        let has_small_pieces = self.settings & setting::SMALL_PIECES != 0;
        let pieces = if has_small_pieces { 12 } else { 1 };
        Ok(text.slice(start..text.len().min(start + text.len().div_ceil(pieces))))
    }

    fn summaries_of(&self, uids: &[Uid]) -> Vec<Option<Bytes>> {
        let summary = |uid| self.summaries.get(uid).cloned();
        uids.iter().map(summary).collect()
    }

    fn search_summaries(&self, uids: &[Uid], terms: &SearchTerms) -> Vec<Option<SearchFindings>> {
        let search = |uid: &Uid| {
            let size = self.folder.text(*uid)?.len() as u64;
            let header = ShortHeader::of_summary(self.summaries.get(uid)?, size);
            Some(header.expect("a valid summary").search(terms))
        };
        uids.iter().map(search).collect()
    }

    /// Searches two messages at a time, so that a command needs several questions.
    fn search(
        &mut self,
        uids: &[Uid],
        terms: &SearchTerms,
    ) -> Result<Vec<Option<SearchFindings>>, Refusal> {
        self.mood(&REFUSALS)?;
        let findings = |&uid| {
            let mut search = TextSearch::new(terms);
            search.feed(&self.folder.text(uid)?);
            Some(search.finish())
        };
        Ok(uids.iter().take(2).map(findings).collect())
    }

    fn change_flags(
        &mut self,
        uids: &[Uid],
        change: &FlagChange,
    ) -> Result<Vec<FolderMessage>, Refusal> {
        self.mood(&REFUSALS)?;
        let changed = |&uid| self.folder.change_flags(uid, change);
        Ok(uids.iter().filter_map(changed).collect())
    }

    fn expunge(&mut self, mut uids: Vec<Uid>) -> Result<Option<Removed>, Refusal> {
        self.mood(&REFUSALS)?;
        let view = self.folder.view();
        let is_marked = |message: &FolderMessage| message.attributes.flags.has(SystemFlag::Deleted);
        uids.retain(|&uid| view.get(uid).is_some_and(is_marked));

        for &uid in &uids {
            self.folder.remove(uid);
        }
        Ok((!uids.is_empty()).then(|| Removed::asserted_removed(uids.len())))
    }

    /// Copies one message at a time, so that a command can fail in its middle.
    fn copy(&mut self, original: Uid) -> Result<CopiedPortion, Refusal> {
        self.mood(&REFUSALS)?;
        let copy = self.folder.copy(original)?;
        Ok(CopiedPortion {
            count: 1,
            validity: self.folder.view().validity(),
            pairs: Vec::from_iter(copy.map(|copy| UidPair { original, copy })),
        })
    }

    fn begin_upload(&mut self, upload: Upload) -> Result<(), Refusal> {
        assert!(self.upload.is_none(), "the last upload has ended");
        self.mood(&REFUSALS)?;
        self.upload = Some((upload, Vec::new()));
        Ok(())
    }

    fn commit_upload(&mut self) -> Result<Appended, Refusal> {
        let (upload, text) = self.upload.take().expect("an upload has begun");
        assert_eq!(text.len() as u64, upload.size, "the message is complete");
        self.mood(&REFUSALS)?;

        let message = self.folder.add(text.into(), upload.attributes)?;
        Ok(Appended {
            receipt: Stored::asserted_durable(message.entry.id),
            uid: Some((self.folder.view().validity(), message.uid)),
        })
    }

    fn quota(&mut self) -> Result<QuotaState, Refusal> {
        self.mood(&REFUSALS)?;
        let resource = |limit| QuotaResource { used: 5, limit };
        let has_limits = self.settings & setting::NARROW != 0;
        Ok(QuotaState {
            size: has_limits.then(|| resource(u64::MAX)),
            messages: has_limits.then(|| resource(0)),
        })
    }
}
