//! Tells the checker what the IMAP service answers to a session.
//!
//! A view has the ID of each message. A client would have to fetch all texts each time to learn
//! which messages its UIDs name.

use std::task::{Context, Poll};

use bytes::Bytes;
use cassmail_imap::{Answer, Note, Question, ReadRefusal, Session};
use cassmail_imap_service::ImapHandler;
use cassmail_mail::{FlagChange, FolderView, Uid, Uidl};
use cassmail_wire::{CloseReason, Handler};

use super::IMAP_MAILBOX;
use crate::checker::{ShownMessage, View};
use crate::server::Server;

/// The real handler of a session, and what it has shown.
pub(super) struct WatchedHandler<'a> {
    server: &'a Server,
    handler: ImapHandler,
    /// The view of the last refresh.
    pub(super) view: Option<View>,
}

impl<'a> WatchedHandler<'a> {
    pub(super) fn new(server: &'a Server, handler: ImapHandler) -> Self {
        Self {
            server,
            handler,
            view: None,
        }
    }

    /// Asks a question whose answer is a view.
    async fn ask_for_view(&mut self, question: Question) -> (Answer, Option<View>) {
        let began_at = self.server.run().now();
        let answer = self.handler.answer(question).await;
        let Answer::View(Ok(folder)) = &answer else {
            return (answer, None);
        };

        let view = View {
            data_center: self.server.launch.data_center,
            period: began_at..=self.server.run().now(),
            validity: folder.validity(),
            uid_next: folder.uid_next(),
            messages: shown_messages(folder),
        };
        (answer, Some(view))
    }

    async fn refresh(&mut self, question: Question) -> Answer {
        let (answer, view) = self.ask_for_view(question).await;
        if let Some(view) = view {
            self.note_news(&view);
            self.server.run().check(|checker| checker.refreshed(&view));
            self.view = Some(view);
        }
        answer
    }

    async fn show_latest(&mut self, question: Question) -> Answer {
        let (answer, view) = self.ask_for_view(question).await;
        if let Some(view) = view {
            self.server.run().check(|checker| checker.shown(&view));
        }
        answer
    }

    /// Writes a view into the history, unless the session has had the same before.
    fn note_news(&self, view: &View) {
        let is_same = |old: &View| old.uid_next == view.uid_next && old.messages == view.messages;
        if self.view.as_ref().is_some_and(is_same) {
            return;
        }

        let run = self.server.run();
        let describe = |message: &ShownMessage| {
            let checker = run.checker();
            let subject = checker.mailboxes.subject(IMAP_MAILBOX, &message.unique_id);
            let flags = format!("({})", message.flags).replace("()", "");
            format!("{}={}{flags}", message.uid, subject.unwrap_or("?"))
        };
        let messages: Vec<_> = view.messages.iter().map(describe).collect();
        run.history.note(format_args!(
            "shows [{}], UIDNEXT {}",
            messages.join(" "),
            view.uid_next
        ));
    }

    async fn store(&mut self, uids: Vec<Uid>, change: FlagChange) -> Answer {
        let run = self.server.run();
        let number = run.checker().store_begun(&uids, &change, run.now());
        let answer = self.handler.answer(Question::ChangeFlags(uids, change));
        let (answer, reply) = self.server.acknowledged(answer).await;

        if let Answer::FlagsChanged(Ok(messages)) = &answer {
            let uids: Vec<_> = messages.iter().map(|message| message.uid).collect();
            run.checker().stored(number, &uids, reply);
        }
        answer
    }

    async fn expunge(&mut self, uids: Vec<Uid>) -> Answer {
        let run = self.server.run();
        let data_center = self.server.launch.data_center;
        let expunge = run.checker().expunge_begun(&uids, data_center, run.now());
        let answer = self.handler.answer(Question::Expunge(uids));
        let (answer, reply) = self.server.acknowledged(answer).await;

        let removed = match &answer {
            Answer::Removed(Ok(Some(receipt))) => receipt.count(),
            _ => 0,
        };
        run.check(|checker| checker.expunged(expunge, removed, reply));
        answer
    }

    async fn move_messages(&mut self, uids: Vec<Uid>) -> Answer {
        let run = self.server.run();
        run.checker().move_begun(&uids, run.now());
        let answer = self.handler.answer(Question::Move(uids));
        let (answer, reply) = self.server.acknowledged(answer).await;

        if let Answer::Copied(Ok(portion)) = &answer {
            // The checker has to know the copies first.
            self.show_latest(Question::LatestView).await;
            for pair in &portion.pairs {
                run.check(|checker| checker.moved(pair.original, pair.copy, reply));
            }
        }
        answer
    }

    async fn commit_upload(&mut self) -> Answer {
        let answer = self.handler.answer(Question::CommitUpload).await;
        if let Answer::Appended(Ok(appended)) = &answer
            && let Some((_, uid)) = appended.uid
        {
            let unique_id = Uidl::of(appended.receipt.id()).to_string();
            let run = self.server.run();
            run.check(|checker| checker.imap.uids.check_name(uid, &unique_id));
        }
        answer
    }

    async fn read(&mut self, uid: Uid, question: Question) -> Answer {
        let answer = self.handler.answer(question).await;
        if let Answer::Opened(Err(refusal)) | Answer::Piece(Err(refusal)) = answer
            && refusal == ReadRefusal::Unreadable
        {
            let run = self.server.run();
            run.history.note(format_args!("cannot read UID {uid}"));
            let view = self.view.as_ref().expect("a folder is selected");
            run.check(|checker| checker.unreadable(uid, view));
        }
        answer
    }
}

impl Handler for WatchedHandler<'_> {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        match question {
            Question::Select(_) | Question::Status(_) | Question::Refresh => {
                self.refresh(question).await
            }
            Question::LatestView | Question::NextPortion => self.show_latest(question).await,
            Question::ChangeFlags(uids, change) => self.store(uids, change).await,
            Question::Expunge(uids) => self.expunge(uids).await,
            Question::Move(uids) => self.move_messages(uids).await,
            Question::CommitUpload => self.commit_upload().await,
            Question::OpenMessage(uid, _) | Question::Read(uid, _) => {
                self.read(uid, question).await
            }
            _ => self.handler.answer(question).await,
        }
    }

    async fn body(&mut self, piece: Bytes) {
        self.handler.body(piece).await;
    }

    fn poll_revoked(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.handler.poll_revoked(context)
    }

    fn poll_changed(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.handler.poll_changed(context)
    }

    fn note(&mut self, note: Note) {
        self.handler.note(note);
    }

    fn closed(&mut self, session: &Session, reason: CloseReason) {
        self.handler.closed(session, reason);
    }
}

fn shown_messages(folder: &FolderView) -> Vec<ShownMessage> {
    let messages = folder.messages().iter();
    let shown = messages.map(|message| ShownMessage {
        uid: message.uid,
        unique_id: message.entry.uidl().to_string(),
        flags: message.attributes.flags.clone(),
    });
    shown.collect()
}
