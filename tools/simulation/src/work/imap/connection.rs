//! The commands of an IMAP client, and what it understands of the responses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_imap::Session;
use cassmail_mail::Uid;

use super::IMAP_MAILBOX;
use super::watch::WatchedHandler;
use crate::checker::{Excuse, Message, View};
use crate::dialogue::{Dialogue, tls_peer};
use crate::plan::ImapSettings;
use crate::server::Server;
use crate::work::PASSWORD;

/// A command has failed, and the checker knows. The client hangs up.
pub(super) struct Refused;

/// A session that has selected the INBOX.
pub(super) struct Connection<'a> {
    server: &'a Server,
    /// The name of its client in the history.
    name: String,
    dialogue: Dialogue<Session, WatchedHandler<'a>>,
}

impl<'a> Connection<'a> {
    pub(super) async fn log_in(server: &'a Server, name: String) -> Result<Self, Refused> {
        let peer = tls_peer(&*server.launch.clock);
        let service = server.imap.as_ref().expect("the run has IMAP");
        let handler = WatchedHandler::new(server, service.handler(peer.clone()));
        let session = Session::new(Arc::default(), &peer);
        let mut connection = Self {
            server,
            name,
            dialogue: Dialogue::open(&peer, session, handler).await,
        };

        let login = format!("LOGIN {IMAP_MAILBOX} \"{PASSWORD}\"");
        connection.read(&login).await?;
        Ok(connection)
    }

    pub(super) fn is_open(&self) -> bool {
        self.dialogue.is_open()
    }

    /// The view of the last refresh.
    pub(super) fn view(&self) -> &View {
        let view = self.dialogue.handler().view.as_ref();
        view.expect("a folder is selected")
    }

    /// Returns UIDNEXT.
    pub(super) async fn select(&mut self) -> Result<Uid, Refused> {
        let output = self.read("SELECT INBOX").await?;
        Ok(uids_after(&output, "[UIDNEXT ").next().expect("UIDNEXT"))
    }

    pub(super) async fn list(&mut self) -> Result<BTreeSet<Uid>, Refused> {
        let output = self.read("UID FETCH 1:* (FLAGS)").await?;
        Ok(uids_after(&output, "(UID ").collect())
    }

    /// The texts of those messages that still exist.
    pub(super) async fn fetch(&mut self, uids: &[Uid]) -> Result<BTreeMap<Uid, String>, Refused> {
        let output = self.read_texts(&uid_set(uids), "BODY.PEEK[]").await?;
        Ok(texts_in(&output))
    }

    /// Fetches an item that needs the texts. As for RETR, a cut excuses a failure: a row may have
    /// crossed it without its body.
    pub(super) async fn read_texts(&mut self, uids: &str, item: &str) -> Result<String, Refused> {
        let command = format!("UID FETCH {uids} ({item})");
        self.send(&command, Excuse::Deferral).await
    }

    /// Sends a command that needs only a view. Only the loss of a local quorum excuses a failure.
    pub(super) async fn read(&mut self, command: &str) -> Result<String, Refused> {
        self.send(command, Excuse::Failure).await
    }

    async fn send(&mut self, command: &str, excuse: Excuse) -> Result<String, Refused> {
        let began_at = self.server.run().now();
        let output = self.dialogue.say(&format!("a {command}")).await;
        self.complete(command, &output, excuse, began_at)?;
        Ok(output)
    }

    /// Sends a command that changes the folder. It may fail whenever mail may be deferred.
    pub(super) async fn change(&mut self, command: &str) -> Result<(), Refused> {
        self.note(command);
        self.send(command, Excuse::Deferral).await?;
        self.note(&format!("{command}: OK"));
        Ok(())
    }

    pub(super) async fn append(&mut self, message: &Message, flags: &str) -> Result<(), Refused> {
        let run = self.server.run();
        let began_at = run.now();
        let command = format!("APPEND INBOX ({flags}) {{{}}}", message.text.len());
        let output = self.dialogue.say(&format!("a {command}")).await;
        if !output.lines().any(|line| line.starts_with('+')) {
            return self.complete(&command, &output, Excuse::Deferral, began_at);
        }

        let owners = [IMAP_MAILBOX.to_owned()];
        self.note(&format!("appends {} ({flags})", message.subject));
        run.checker()
            .offered(message, &owners, self.server.launch.id, run.now());
        let upload = self.dialogue.say(&message.text);
        let (output, reply) = self.server.acknowledged(upload).await;
        self.complete(&command, &output, Excuse::Deferral, began_at)?;

        run.checker().accepted(message, &owners, reply);
        self.note(&format!("has appended {}", message.subject));
        Ok(())
    }

    /// Idles until `end`, or until `has_enough` says so of what the server has sent.
    pub(super) async fn idle(
        &mut self,
        end: Duration,
        has_enough: impl Fn(&str) -> bool,
    ) -> Result<(), Refused> {
        let launch = &self.server.launch;
        let run = &launch.run;
        let has_hints = launch
            .settings
            .imap
            .is_some_and(ImapSettings::has_timely_hints);
        self.note("idles");

        let mut began_at = run.now();
        let mut output = self.dialogue.say("a IDLE").await;
        while self.dialogue.is_open() && run.now() < end && !has_enough(&output) {
            let rest = end.saturating_sub(run.now());
            self.dialogue.wait(&*launch.clock, rest).await;
            began_at = run.now();
            run.check(|checker| checker.idled(self.view(), has_hints, run.now()));
            output = self.dialogue.listen().await;
        }

        output += &self.dialogue.say("DONE").await;
        self.complete("IDLE", &output, Excuse::Failure, began_at)
    }

    pub(super) async fn log_out(mut self) {
        self.dialogue.say("a LOGOUT").await;
    }

    pub(super) fn note(&self, event: &str) {
        let history = &self.server.run().history;
        history.note(format_args!("{}: {event}", self.name));
    }

    /// Fails unless the output ends with OK.
    fn complete(
        &self,
        command: &str,
        output: &str,
        excuse: Excuse,
        began_at: Duration,
    ) -> Result<(), Refused> {
        let is_completion = |line: &&str| line.starts_with("a ") || line.starts_with("* BYE ");
        let completion = output.lines().last().filter(is_completion);
        let completion = completion.unwrap_or_default();
        if completion.starts_with("a OK ") {
            return Ok(());
        }

        self.note(&format!("{command}: {completion}"));
        // The checker has judged each unreadable message already.
        if !completion.contains("[CORRUPTION]") {
            let run = self.server.run();
            let data_center = self.server.launch.data_center;
            let period = began_at..=run.now();
            run.check(|checker| checker.command_refused(data_center, completion, excuse, period));
        }
        Err(Refused)
    }
}

/// The literals of FETCH responses that have one each.
pub(crate) fn texts_in(output: &str) -> BTreeMap<Uid, String> {
    output.split("(UID ").filter_map(uid_and_text).collect()
}

pub(crate) fn uid_set(uids: &[Uid]) -> String {
    let uids: Vec<_> = uids.iter().map(ToString::to_string).collect();
    uids.join(",")
}

/// The UIDs that follow each occurrence of `start`.
fn uids_after<'a>(output: &'a str, start: &'a str) -> impl Iterator<Item = Uid> + 'a {
    output.split(start).skip(1).filter_map(leading_uid)
}

fn leading_uid(text: &str) -> Option<Uid> {
    let digits = text.split(|letter: char| !letter.is_ascii_digit()).next()?;
    Uid::new(digits.parse().ok()?)
}

/// Reads a FETCH response from its UID on; none if it has no text.
fn uid_and_text(response: &str) -> Option<(Uid, String)> {
    let (line, rest) = response.split_once("\r\n")?;
    let (_, size) = line.strip_suffix('}')?.rsplit_once('{')?;
    let text = rest.get(..size.parse().ok()?)?;
    Some((leading_uid(line)?, text.to_owned()))
}
