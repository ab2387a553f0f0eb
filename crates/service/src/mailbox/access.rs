//! What a protocol outside this crate needs to serve mailboxes: logins, sessions and events.

use std::sync::Arc;

use cassmail_mail::{Clock, IdMinter, MessageId};
use cassmail_store::Store;
use cassmail_store::directory::LoginService;
use cassmail_wire::Peer;
use cassmail_wire::sasl::{LoginAttempt, LoginRefusal, LoginSuccess};

use super::{MailboxParts, MailboxSession};
use crate::events::Events;
use crate::login::{Logins, SessionLogin};
use crate::policy::session_count::{SessionCounter, SessionGuard, TooManySessions};

/// The way to the mailboxes for all sessions of one protocol.
pub struct MailboxAccess {
    pub(crate) service: LoginService,
    pub(crate) logins: Arc<Logins>,
    pub(crate) parts: Arc<MailboxParts>,
    pub(crate) session_counter: Arc<SessionCounter>,
    pub(crate) minter: Arc<IdMinter>,
}

impl MailboxAccess {
    /// The login of a new connection.
    pub fn session_login(&self) -> SessionLogin {
        SessionLogin::new(self.logins.clone(), self.parts.events.clone(), self.service)
    }

    /// Logs the owner of a mailbox in.
    pub async fn log_in(
        &self,
        login: &mut SessionLogin,
        peer: &Peer,
        attempt: LoginAttempt,
    ) -> Result<(MailboxSession, LoginSuccess), LoginRefusal> {
        MailboxSession::log_in(&self.parts, login, peer, attempt).await
    }

    /// Counts a session for its account, unless that has `max_sessions` already. A peer that is
    /// exempt from limits is not counted, and gets no guard.
    pub fn count_session(
        &self,
        peer: &Peer,
        session: &MailboxSession,
        max_sessions: usize,
    ) -> Result<Option<SessionGuard>, LoginRefusal> {
        self.session_counter
            .admit(peer, session.user(), max_sessions, &self.parts.events)
            .map_err(|TooManySessions| LoginRefusal::TooManySessions)
    }

    /// Whether SCRAM can be offered. It shows no password, which is needed as long as a domain has
    /// an old server.
    pub fn can_offer_scram(&self) -> bool {
        !self.parts.old_mailboxes.need_passwords()
    }

    /// An ID for a new message.
    pub fn mint_id(&self) -> MessageId {
        self.minter.mint(self.parts.clock.wall())
    }

    /// The store. Messages are removed only through a [`MailboxSession`].
    pub fn store(&self) -> &dyn Store {
        &*self.parts.mailboxes.store
    }

    /// The clock of the services.
    pub fn clock(&self) -> &dyn Clock {
        &*self.parts.clock
    }

    /// Reports the events that all protocols share.
    pub fn events(&self) -> &Events {
        &self.parts.events
    }
}
