//! What senders, users and administrators do. Each job is a task in the process that serves it,
//! so it is paused and killed with that process, and tells the checker each reply at once.

pub(crate) mod accounts;
pub(crate) mod cold;
pub(crate) mod contest;
pub(crate) mod encryption;
pub(crate) mod filing;
pub(crate) mod imap;
mod mail;
pub(crate) mod poll;
pub(crate) mod queue;
pub(crate) mod records;
pub(crate) mod scrub;
pub(crate) mod settings;
pub(crate) mod succession;
pub(crate) mod trash;

use std::sync::Arc;
use std::time::Duration;

use cassmail_store_cassandra::scrub::Heal;

use crate::random::Random;
use crate::server::Server;
use filing::FilingJob;
use imap::{IMAP_MAILBOX, ImapSession};
use poll::PollStyle;

/// The domain of all accounts but the one that moves.
pub(crate) const DOMAIN: &str = "here.example";

/// The accounts that receive and send mail. They are few, so that jobs collide.
pub(crate) const MAILBOXES: [&str; 4] = [
    "ann@here.example",
    "bob@here.example",
    "eve@here.example",
    "joe@here.example",
];

/// The account whose mailbox is imported from an old server.
pub(crate) const MOVING_MAILBOX: &str = "kim@moving.example";

/// The password of all these accounts.
pub(crate) const PASSWORD: &str = "open sesame";

/// What a client does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JobKind {
    /// Another server delivers a message.
    Deliver,
    /// Another server delivers dozens of messages to one mailbox, whose owner removes them. That
    /// often ends a bucket.
    Burst,
    /// A user sends a message to other servers, and perhaps to accounts here.
    Submit,
    /// A user lists, fetches and removes mail.
    Poll,
    /// Another server delivers a message to the mailbox of the IMAP clients.
    DeliverForImap,
    /// One of these clients connects.
    Imap(ImapSession),
    Filing(FilingJob),
    /// Mail arrives at the old server, and its owner polls here.
    Import,
    QueueCommand,
    PauseProvider,
    ChangeAccount,
    /// An administrator wants the address with this number in a group, as others do.
    Compete {
        group: usize,
        number: usize,
    },
    Succession {
        office: usize,
        step: succession::Step,
    },
    ChangeSetting((settings::Subject, settings::Setting)),
    ChangeKey,
    Scrub,
}

/// One action of a client.
#[derive(Debug, Clone)]
pub(crate) struct Job {
    pub(crate) at: Duration,
    pub(crate) kind: JobKind,
    /// The data center that serves it, as long as that has a server.
    pub(crate) data_center: Option<usize>,
    /// Decides the server and all details.
    pub(crate) random: Random,
}

impl Job {
    pub(crate) async fn perform(self, server: Arc<Server>) {
        server.serve_client(Box::pin(self.sessions(&server))).await;
    }

    async fn sessions(mut self, server: &Server) {
        let random = &mut self.random;
        let mailbox = random.pick(server.run().mailboxes());
        match self.kind {
            JobKind::Deliver => mail::deliver(server, random).await,
            JobKind::Burst => {
                for _ in 0..random.between(30, 70) {
                    mail::deliver_small(server, mailbox, random).await;
                }
                let style = PollStyle::RemoveAll.in_mailbox(server, mailbox);
                poll::poll(server, mailbox, style).await;
            }
            JobKind::Submit => mail::submit(server, mailbox, random).await,
            JobKind::Poll => {
                let style = PollStyle::any(random).in_mailbox(server, mailbox);
                poll::poll(server, mailbox, style).await;
            }
            JobKind::DeliverForImap => mail::deliver_to(server, IMAP_MAILBOX, random).await,
            JobKind::Imap(session) => Box::pin(imap::connect(server, session, random)).await,
            JobKind::Filing(job) => Box::pin(filing::perform(server, job, random)).await,
            JobKind::Import => {
                mail::deliver_to_old_server(server.run(), random);
                poll::poll(server, MOVING_MAILBOX, PollStyle::any(random)).await;
            }
            JobKind::QueueCommand => queue::change_an_entry(server, random).await,
            JobKind::PauseProvider => records::pause_a_provider(server).await,
            JobKind::ChangeAccount => accounts::change_an_account(server, random).await,
            JobKind::Succession { office, step } => succession::take(server, office, step).await,
            JobKind::Compete { group, number } => {
                contest::compete(server, group, number, random).await;
            }
            JobKind::ChangeSetting((subject, setting)) => {
                settings::change(server, subject, setting, random).await;
            }
            JobKind::ChangeKey => encryption::change_key(server, random).await,
            JobKind::Scrub => drop(scrub::scrub(server, Heal::Nothing).await),
        }
    }
}

/// The result of an administrator's command, for the history.
fn outcome<T>(result: &Result<T, impl std::error::Error>) -> String {
    result
        .as_ref()
        .map_or_else(ToString::to_string, |_| "done".to_owned())
}
