//! The commands of an IMAP client that files mail. Each tells the checker before it begins.

use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use cassmail_imap::{Answer, Note, Question, Session};
use cassmail_imap_service::ImapHandler;
use cassmail_mail::{FolderView, Uid, UidValidity};
use cassmail_wire::{CloseReason, Handler};

use super::{FILING_MAILBOX, subject_in};
use crate::checker::{Excuse, Instance, Message, Place, Stem};
use crate::dialogue::{Dialogue, tls_peer};
use crate::server::Server;
use crate::work::PASSWORD;
use crate::work::imap::{texts_in, uid_set};

/// The refusals that another client can cause. The checker finds unreadable mail at the end.
const EXPECTED_REFUSALS: [&str; 6] = [
    "[NONEXISTENT]",
    "[TRYCREATE]",
    "[ALREADYEXISTS]",
    "[INUSE]",
    "[EXPUNGEISSUED]",
    "[CORRUPTION]",
];

/// A command has failed. The client hangs up.
pub(super) struct Refused;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transfer {
    Copy,
    Move,
}

/// A session that has logged in.
pub(super) struct Client<'a> {
    pub(super) server: &'a Server,
    dialogue: Dialogue<Session, ViewKeeper>,
}

/// The real handler. Its views say which messages the UIDs name.
struct ViewKeeper {
    handler: ImapHandler,
    /// That of the last SELECT or STATUS.
    view: Option<Arc<FolderView>>,
}

impl<'a> Client<'a> {
    pub(super) async fn log_in(server: &'a Server) -> Result<Self, Refused> {
        let peer = tls_peer(&*server.launch.clock);
        let service = server.imap.as_ref().expect("the run has IMAP");
        let handler = ViewKeeper {
            handler: service.handler(peer.clone()),
            view: None,
        };
        let dialogue = Dialogue::open(&peer, Session::new(Arc::default(), &peer), handler).await;

        let mut client = Self { server, dialogue };
        let login = format!("LOGIN {FILING_MAILBOX} \"{PASSWORD}\"");
        client.send(&login).await?;
        Ok(client)
    }

    pub(super) async fn log_out(mut self) {
        self.dialogue.say("a LOGOUT").await;
    }

    pub(super) async fn list(&mut self) -> Result<Vec<String>, Refused> {
        let output = self.send("LIST \"\" *").await?;
        let names = output.lines().filter_map(|line| line.split_once(" \"/\" "));
        let names = names.map(|(_, name)| name.trim_matches('"').to_owned());
        Ok(names.collect())
    }

    /// Returns the messages that can be read.
    pub(super) async fn select(&mut self, name: &str) -> Result<Vec<(Uid, Instance)>, Refused> {
        let view = self.view_of(name, &format!("SELECT \"{name}\"")).await?;
        let fetch = "UID FETCH 1:* (BODY.PEEK[HEADER.FIELDS (SUBJECT)])";
        let output = self.dialogue.say(&format!("a {fetch}")).await;

        let instance = |(uid, header): (Uid, String)| {
            let instance = Instance {
                unique_id: view.get(uid)?.entry.uidl().to_string(),
                subject: subject_in(&header)?,
            };
            Some((uid, instance))
        };
        Ok(texts_in(&output).into_iter().filter_map(instance).collect())
    }

    pub(super) async fn fetch(&mut self, uid: Uid) -> Result<String, Refused> {
        let output = self.send(&format!("UID FETCH {uid} (BODY.PEEK[])")).await?;
        texts_in(&output).remove(&uid).ok_or(Refused)
    }

    pub(super) async fn transfer(
        &mut self,
        transfer: Transfer,
        messages: &[(Uid, Instance)],
        target: &str,
    ) -> Result<(), Refused> {
        if messages.is_empty() {
            return Ok(());
        }

        let server = self.server;
        let run = server.run();
        let stem = Stem::of(target);
        for (_, original) in messages {
            let subject = &original.subject;
            self.note(&format!("{transfer:?} of {subject} to {target}"));
            match transfer {
                Transfer::Copy => run.checker().filing.copy_begun(original, &stem, run.now()),
                Transfer::Move => run.checker().filing.move_begun(original, &stem, run.now()),
            }
        }

        let uids = uid_set(&Vec::from_iter(messages.iter().map(|&(uid, _)| uid)));
        let command = format!("UID {transfer:?} {uids} \"{target}\"");
        let (output, reply) = server.acknowledged(self.change(&command)).await;
        for (original, validity, uid) in copies_in(&output?) {
            let asked = messages.iter().find(|&&(uid, _)| uid == original);
            let (_, original) = asked.expect("COPYUID names what was asked for");
            let copy = Place {
                stem: stem.clone(),
                validity,
                uid,
            };
            match transfer {
                Transfer::Copy => run.checker().filing.copied(original, copy, reply),
                Transfer::Move => run.check(|checker| checker.filing.moved(original, copy, reply)),
            }
        }

        let status = format!("STATUS \"{target}\" (MESSAGES)");
        self.view_of(target, &status).await.map(drop)
    }

    pub(super) async fn append(&mut self, message: &Message, target: &str) -> Result<(), Refused> {
        let run = self.server.run();
        run.checker()
            .filing
            .offered(message, Stem::of(target), run.now());
        self.note(&format!("appends {} to {target}", message.subject));

        let literal = format!("{{{}+}}\r\n{}", message.text.len(), message.text);
        self.send(&format!("APPEND \"{target}\" {literal}")).await?;
        run.checker().filing.accepted(&message.subject);
        Ok(())
    }

    pub(super) async fn expunge(&mut self, uid: Uid, instance: &Instance) -> Result<(), Refused> {
        self.note(&format!("removes {}", instance.subject));
        self.server.run().checker().filing.removal_begun(instance);
        self.change(&format!("UID STORE {uid} +FLAGS (\\Deleted)"))
            .await?;
        self.change(&format!("UID EXPUNGE {uid}")).await.map(drop)
    }

    pub(super) async fn create(&mut self, name: &str) -> Result<(), Refused> {
        self.change(&format!("CREATE \"{name}\"")).await.map(drop)
    }

    pub(super) async fn rename(&mut self, from: &str, to: &str) -> Result<(), Refused> {
        let command = format!("RENAME \"{from}\" \"{to}\"");
        self.change(&command).await.map(drop)
    }

    pub(super) async fn delete(&mut self, name: &str) -> Result<(), Refused> {
        let run = self.server.run();
        let number = run.checker().filing.deletion_begun(Stem::of(name));
        let deleted = self.change(&format!("DELETE \"{name}\"")).await;
        run.checker().filing.deletion_ended(number, run.now());
        deleted.map(drop)
    }

    async fn view_of(&mut self, name: &str, command: &str) -> Result<Arc<FolderView>, Refused> {
        self.send(command).await?;
        let view = self.dialogue.handler().view.clone().expect("a view");
        let run = self.server.run();
        run.check(|checker| checker.filing.shown(&Stem::of(name), &view));
        Ok(view)
    }

    async fn change(&mut self, command: &str) -> Result<String, Refused> {
        self.note(command);
        let output = self.send(command).await?;
        self.note(&format!("{command}: OK"));
        Ok(output)
    }

    async fn send(&mut self, command: &str) -> Result<String, Refused> {
        let run = self.server.run();
        let began_at = run.now();
        let output = self.dialogue.say(&format!("a {command}")).await;

        let completion = output.lines().last().unwrap_or_default();
        if completion.starts_with("a OK ") {
            return Ok(output);
        }

        self.note(completion);
        if !EXPECTED_REFUSALS
            .iter()
            .any(|code| completion.contains(code))
        {
            let data_center = self.server.launch.data_center;
            let period = began_at..=run.now();
            run.check(|checker| {
                checker.command_refused(data_center, completion, Excuse::Deferral, period)
            });
        }
        Err(Refused)
    }

    fn note(&self, event: &str) {
        let history = &self.server.run().history;
        history.note(format_args!("filing: {event}"));
    }
}

/// Each original that the code COPYUID names, with the UIDVALIDITY and the UID of its copy.
fn copies_in(output: &str) -> Vec<(Uid, UidValidity, Uid)> {
    let mut copies = Vec::new();
    for code in output.split("[COPYUID ").skip(1) {
        let fields: Vec<_> = code.split([' ', ']']).take(3).collect();
        let validity = UidValidity(fields[0].parse().expect("a UIDVALIDITY"));
        let pairs = uids_in(fields[1]).zip(uids_in(fields[2]));
        copies.extend(pairs.map(|(original, copy)| (original, validity, copy)));
    }
    copies
}

fn uids_in(set: &str) -> impl Iterator<Item = Uid> {
    let number = |text: &str| text.parse::<u32>().expect("a UID");
    let ranges = set.split(',').flat_map(move |range| {
        let (first, last) = range.split_once(':').unwrap_or((range, range));
        number(first)..=number(last)
    });
    ranges.filter_map(Uid::new)
}

impl Handler for ViewKeeper {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        let opens = matches!(question, Question::Select(_) | Question::Status(_));
        let answer = self.handler.answer(question).await;
        if let Answer::View(Ok(view)) = &answer
            && opens
        {
            self.view = Some(Arc::clone(view));
        }
        answer
    }

    async fn body(&mut self, piece: Bytes) {
        self.handler.body(piece).await;
    }

    fn poll_revoked(&mut self, context: &mut Context<'_>) -> Poll<()> {
        self.handler.poll_revoked(context)
    }

    fn note(&mut self, note: Note) {
        self.handler.note(note);
    }

    fn closed(&mut self, session: &Session, reason: CloseReason) {
        self.handler.closed(session, reason);
    }
}
