//! The handler of one session: its login, and the way from each question to its answer.

use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use cassmail_imap::{Answer, LoginRefusal, Note, Question, Session};
use cassmail_service::{MailboxSession, MailboxUnavailable, SessionLogin};
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};
use cassmail_wire::{CloseReason, Handler, Peer};

use crate::events::SessionEvents;
use crate::mailbox::{CopyMode, UserSession};
use crate::service::ImapService;

/// Answers one IMAP session.
pub struct ImapHandler {
    service: Arc<ImapService>,
    peer: Peer,
    login: SessionLogin,
    stage: Stage,
}

enum Stage {
    Anonymous,
    /// The credentials were right, but the user may still be refused.
    Verified(Box<MailboxSession>),
    Admitted(Box<UserSession>),
}

impl Handler for ImapHandler {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        if !continues_work(&question) && !self.login.is_still_valid().await {
            return Answer::Revoked;
        }

        match (question, &mut self.stage) {
            (Question::StartScram(name), _) => {
                Answer::StartScram(self.login.start_scram(&self.peer, &name).await)
            }
            (Question::LogIn(attempt), _) => Answer::LogIn(Box::pin(self.log_in(attempt)).await),
            (Question::Admit, _) => Answer::Admitted(Box::pin(self.admit()).await),
            (question, Stage::Admitted(user)) => answer_for_user(user, question).await,
            (_, Stage::Anonymous | Stage::Verified(_)) => unexpected(),
        }
    }

    async fn body(&mut self, piece: Bytes) {
        if let Stage::Admitted(user) = &mut self.stage {
            user.write_upload(piece).await;
        }
    }

    fn buffered(&self) -> usize {
        self.user().map_or(0, UserSession::buffered)
    }

    fn is_logged_in(&self) -> bool {
        !matches!(self.stage, Stage::Anonymous)
    }

    /// A stranger has no share.
    fn exceeds_share(&mut self, octets: usize) -> bool {
        match &mut self.stage {
            Stage::Admitted(user) => user.exceeds_share(octets),
            Stage::Anonymous | Stage::Verified(_) => true,
        }
    }

    fn poll_revoked(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.login.poll_revoked(cx)
    }

    fn poll_changed(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.user()
            .map_or(Poll::Pending, |user| user.mailbox().poll_changed(cx))
    }

    fn note(&mut self, note: Note) {
        self.events().refused(note.reject_reason(), &note);
    }

    fn closed(&mut self, session: &Session, reason: CloseReason) {
        self.events().closed(session.tally(), reason);
    }
}

/// Whether a question finishes or undoes something that a valid login has begun.
fn continues_work(question: &Question) -> bool {
    matches!(
        question,
        Question::OpenMessage(..)
            | Question::Read(..)
            | Question::CloseMessage
            | Question::CancelUpload
            | Question::WithdrawCopies(_)
    )
}

/// Answers a question about the mailbox. Large futures are boxed, so that the frequent questions
/// do not pay for their size.
async fn answer_for_user(user: &mut UserSession, question: Question) -> Answer {
    match question {
        Question::Folders => Answer::Folders(Box::pin(user.mailbox().shown_folders()).await),
        Question::Subscriptions => Answer::Names(Box::pin(user.mailbox().subscriptions()).await),
        Question::ChangeFolders(change) => {
            Answer::Outcome(Box::pin(user.mailbox().change_folders(change)).await)
        }
        Question::BeginDeletion(name) => {
            Answer::Outcome(Box::pin(user.begin_deletion(&name)).await)
        }
        Question::DeletePortion => Answer::Deleted(Box::pin(user.delete_portion()).await),

        Question::Status(name) => Answer::View(Box::pin(user.open_target(&name)).await),
        Question::Select(name) => Answer::View(Box::pin(user.select(&name)).await),
        Question::Refresh => Answer::View(user.mailbox().refresh().await),
        // Each portion of a FETCH ends with one of these two.
        Question::LatestView => {
            user.flush_summaries();
            user.save_refusals().await;
            Answer::View(user.mailbox().latest_view())
        }
        Question::NextPortion => {
            user.flush_summaries();
            user.save_refusals().await;
            tokio::task::yield_now().await;
            Answer::View(user.mailbox().latest_view())
        }
        Question::Unselect => {
            user.unselect();
            Answer::Done
        }

        Question::OpenMessage(uid, offset) => Answer::Opened(user.open_message(uid, offset).await),
        Question::Read(uid, offset) => Answer::Piece(user.read(uid, offset).await),
        Question::CloseMessage => {
            user.close_message();
            Answer::Done
        }
        Question::Summaries(uids) => Answer::Summaries(Box::pin(user.summaries(&uids)).await),
        Question::CacheSummary(uid, summary) => {
            user.cache_summary(uid, summary);
            Answer::Done
        }
        Question::SearchSummaries(uids, terms) => {
            let search = user.mailbox().search_summaries(&uids, &terms);
            Answer::SummariesSearched(Box::pin(search).await)
        }
        Question::SearchText(uids, terms) => {
            Answer::Searched(Box::pin(user.mailbox().search(&uids, &terms)).await)
        }

        Question::ChangeFlags(uids, change) => {
            Answer::FlagsChanged(Box::pin(user.mailbox().change_flags(&uids, change)).await)
        }
        Question::Expunge(uids) => Answer::Removed(Box::pin(user.mailbox().expunge(&uids)).await),
        Question::OpenTarget(name) => {
            Answer::Outcome(Box::pin(user.open_target(&name)).await.map(drop))
        }
        Question::Copy(uids) => {
            Answer::Copied(Box::pin(user.mailbox().copy(&uids, CopyMode::Copy)).await)
        }
        Question::Move(uids) => {
            Answer::Copied(Box::pin(user.mailbox().copy(&uids, CopyMode::Move)).await)
        }
        Question::WithdrawCopies(pairs) => {
            let withdrawn = Box::pin(user.mailbox().withdraw_copies(&pairs)).await;
            withdrawn.map_or(Answer::CopiesRemain, |()| Answer::Done)
        }

        Question::BeginUpload(name, upload) => {
            Answer::UploadBegun(Box::pin(user.begin_upload(&name, upload)).await)
        }
        Question::CommitUpload => Answer::Appended(Box::pin(user.commit_upload()).await),
        Question::CancelUpload => {
            user.cancel_upload();
            Answer::Done
        }
        Question::Quota => Answer::Quota(Box::pin(user.mailbox().quota_state()).await),

        Question::StartScram(_) | Question::LogIn(_) | Question::Admit => unexpected(),
    }
}

/// The answer to a question that no session asks in its state. It matches none, so the session
/// would end with a fault.
fn unexpected() -> Answer {
    Answer::LogIn(Err(LoginRefusal::TryLater))
}

impl ImapHandler {
    pub(crate) fn new(service: Arc<ImapService>, peer: Peer) -> Self {
        Self {
            login: service.access.session_login(),
            service,
            peer,
            stage: Stage::Anonymous,
        }
    }

    async fn log_in(&mut self, attempt: LoginAttempt) -> Result<LoginSuccess, LoginRefusal> {
        let access = &self.service.access;
        let (session, success) = access.log_in(&mut self.login, &self.peer, attempt).await?;
        self.stage = Stage::Verified(Box::new(session));
        Ok(success)
    }

    /// Counts the session, and waits until the mailbox is complete: a client would take mail that
    /// is not imported yet for removed.
    async fn admit(&mut self) -> Result<(), LoginRefusal> {
        let Stage::Verified(mut session) = std::mem::replace(&mut self.stage, Stage::Anonymous)
        else {
            return Err(LoginRefusal::TryLater);
        };
        let service = &self.service;
        let peer = &self.peer;

        let max_sessions = service.options.sessions_per_account;
        let guard = service.access.count_session(peer, &session, max_sessions)?;

        let opened = session.wait_until_open(peer).await;
        opened.map_err(|MailboxUnavailable| LoginRefusal::TryLater)?;
        if let Err(error) = service.prepare_store().await {
            let events = service.access.events();
            events.store_failed(peer, &session.user().address, &error);
            return Err(LoginRefusal::TryLater);
        }

        let user = UserSession::new(Arc::clone(service), peer.clone(), *session, guard);
        self.stage = Stage::Admitted(Box::new(user));
        Ok(())
    }

    fn user(&self) -> Option<&UserSession> {
        match &self.stage {
            Stage::Admitted(user) => Some(user),
            Stage::Anonymous | Stage::Verified(_) => None,
        }
    }

    fn events(&self) -> SessionEvents<'_> {
        let before_login = || SessionEvents {
            access: &self.service.access,
            peer: &self.peer,
            user: None,
        };
        self.user()
            .map_or_else(before_login, |user| user.mailbox().events())
    }
}
