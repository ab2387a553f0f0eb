//! IMAP clients that share one mailbox. Each keeps a cache, and takes any node for each session.

mod cache;
mod connection;
mod watch;

use std::time::Duration;

use cassmail_mail::{SystemFlag, Uid};
use tokio::sync::Mutex;

use super::{MAILBOXES, mail};
use crate::checker::{FLAG_NAMES, Phase, ShownMessage, Verdict, Violation};
use crate::random::Random;
use crate::server::Server;
pub(crate) use cache::ClientCache;
use connection::{Connection, Refused};
pub(super) use connection::{texts_in, uid_set};

/// The mailbox of all IMAP clients. There is only one, so that their commands collide.
pub(crate) const IMAP_MAILBOX: &str = MAILBOXES[0];

/// The number of its clients. Each has at most one session at a time.
pub(crate) const IMAP_CLIENTS: usize = 6;

/// What a client does after it has synchronized.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ImapSession {
    /// It sends up to this many commands without a pause.
    Short(usize),
    /// It stays for this long, and sends a command now and then. In between it idles or is silent.
    Long(Duration),
    /// It idles for this long without any command, and synchronizes only at the end.
    Idle(Duration),
}

#[derive(Debug, Clone, Copy)]
enum Action {
    Noop,
    /// Makes the store cache summaries.
    FetchEnvelopes,
    Store,
    Delete,
    Undelete,
    Expunge,
    Append,
    Move,
}

/// A client that is connected.
struct ActiveClient<'a> {
    server: &'a Server,
    cache: &'a mut ClientCache,
    connection: Connection<'a>,
}

/// One whole session of a client that has none at the moment.
pub(super) async fn connect(server: &Server, session: ImapSession, random: &mut Random) {
    let clients = &server.run().imap_clients;
    let in_turn = clients.iter().cycle().skip(random.below(IMAP_CLIENTS));
    let mut free = in_turn.take(IMAP_CLIENTS).map(Mutex::try_lock);
    let Some(mut cache) = free.find_map(Result::ok) else {
        return;
    };

    if let Ok(mut client) = ActiveClient::connect(server, &mut cache).await
        && client.work(session, random).await.is_ok()
    {
        client.connection.log_out().await;
    }
}

/// After healing: lets a client synchronize, and compares its cache with the folder.
pub(crate) async fn check_cache(server: &Server, number: usize) -> Verdict {
    let run = server.run();
    let mut cache = run.imap_clients[number].try_lock().map_err(|_| Violation {
        rule: "without faults, each IMAP command ends",
        detail: format!("client {number} still waits"),
    })?;

    let connected = ActiveClient::connect(server, &mut cache).await;
    let client = connected.map_err(|Refused| Violation {
        rule: "after healing, each client has each message once",
        detail: format!("client {number} cannot synchronize"),
    })?;
    client.connection.note("is checked");
    let view = client.connection.view();
    let verdict = run.checker().synchronized(&client.cache.uids, view);
    client.connection.log_out().await;
    verdict
}

impl<'a> ActiveClient<'a> {
    async fn connect(server: &'a Server, cache: &'a mut ClientCache) -> Result<Self, Refused> {
        let mut connection = Connection::log_in(server, cache.name()).await?;
        connection.note("selects");
        cache.select(server.run(), &mut connection).await?;
        Ok(Self {
            server,
            cache,
            connection,
        })
    }

    async fn work(&mut self, session: ImapSession, random: &mut Random) -> Result<(), Refused> {
        let run = self.server.run();
        match session {
            ImapSession::Short(max_commands) => {
                for _ in 0..random.between(0, max_commands) {
                    self.act(random).await?;
                }
            }
            ImapSession::Long(lasting) => {
                let end = run.now() + lasting;
                while run.now() < end && self.phase() < Phase::Healed {
                    self.pause(lasting, random).await?;
                    self.act(random).await?;
                }
            }
            ImapSession::Idle(lasting) => {
                let is_over = |_: &str| run.checker().mailboxes.phase >= Phase::Healed;
                self.connection.idle(run.now() + lasting, is_over).await?;
                self.synchronize().await?;
            }
        }
        Ok(())
    }

    /// Waits for a part of a session, or while idling until new mail is announced.
    async fn pause(&mut self, session: Duration, random: &mut Random) -> Result<(), Refused> {
        let pause = random.up_to((session / 6).min(Duration::from_mins(4)));
        if random.percent(40) {
            self.server.launch.clock.after(pause).await;
            return Ok(());
        }

        let end = self.server.run().now() + pause;
        let has_mail = |output: &str| output.contains(" EXISTS");
        self.connection.idle(end, has_mail).await
    }

    /// Sends any command, and synchronizes. Changes end with the faults.
    async fn act(&mut self, random: &mut Random) -> Result<(), Refused> {
        let action = random.weighted(&[
            (3, Action::Noop),
            (2, Action::FetchEnvelopes),
            (6, Action::Store),
            (3, Action::Delete),
            (2, Action::Undelete),
            (2, Action::Expunge),
            (2, Action::Append),
            (1, Action::Move),
        ]);
        if self.phase() == Phase::Faults {
            self.perform(action, random).await?;
        }
        self.synchronize().await
    }

    async fn perform(&mut self, action: Action, random: &mut Random) -> Result<(), Refused> {
        let uids = uid_set(&self.some_uids(action, random));
        let flag = random.pick(&FLAG_NAMES[1..]);
        let command = match action {
            Action::Noop => return self.connection.read("NOOP").await.map(drop),
            Action::Append => {
                let message = mail::compose_any(self.server.run(), random);
                let flags = random.pick(&["", flag]);
                return self.connection.append(&message, flags).await;
            }
            Action::Expunge => "EXPUNGE".to_owned(),
            _ if uids.is_empty() => return Ok(()),
            Action::FetchEnvelopes => {
                return self
                    .connection
                    .read_texts(&uids, "ENVELOPE")
                    .await
                    .map(drop);
            }
            Action::Store => {
                let verb = random.pick(&["+FLAGS", "+FLAGS", "-FLAGS", "-FLAGS", "FLAGS"]);
                format!("UID STORE {uids} {verb} ({flag})")
            }
            Action::Delete => format!("UID STORE {uids} +FLAGS (\\Deleted)"),
            Action::Undelete => format!("UID STORE {uids} -FLAGS (\\Deleted)"),
            Action::Move => format!("UID MOVE {uids} INBOX"),
        };

        // Clients repeat a change that has failed, which then may find nothing left to do.
        match self.connection.change(&command).await {
            Err(Refused) if self.connection.is_open() => self.connection.change(&command).await,
            result => result,
        }
    }

    /// Up to three messages of the cache; often the oldest ones, or for an undelete the deleted
    /// ones. Reports are left alone: the copy of one would look like a second report.
    fn some_uids(&self, action: Action, random: &mut Random) -> Vec<Uid> {
        let checker = self.server.run().checker();
        let is_wanted = |message: &&ShownMessage| {
            let is_deleted = message.flags.has(SystemFlag::Deleted);
            self.cache.uids.contains(&message.uid)
                && checker.mailboxes.is_sent(IMAP_MAILBOX, &message.unique_id)
                && (is_deleted || !matches!(action, Action::Undelete))
        };
        let messages = self.connection.view().messages.iter();
        let mut uids: Vec<_> = messages
            .filter(is_wanted)
            .map(|message| message.uid)
            .collect();
        if uids.is_empty() {
            return uids;
        }

        if matches!(action, Action::Store) && random.percent(60) {
            uids.truncate(3);
        }
        let count = random.weighted(&[(4, 1), (1, 2), (1, 3)]);
        (0..count).map(|_| random.pick(&uids)).collect()
    }

    async fn synchronize(&mut self) -> Result<(), Refused> {
        let run = self.server.run();
        self.cache.synchronize(run, &mut self.connection).await
    }

    fn phase(&self) -> Phase {
        self.server.run().checker().mailboxes.phase
    }
}
