//! Lets a user forward mail only to an address whose owner agrees: that gets a code, which the user
//! enters.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_directory::{Destinations, Receiver};
use cassmail_mail::{Address, TlsNeed};
use cassmail_store::directory::Quota;
use cassmail_store::sets::{StoredCode, put_user_page_items, user_page_items};

use super::{UserPageError, UserPageResult, UserPageService, UserSession, digest};
use crate::administration::AdministrationError;
use crate::smtp::{AutomaticMessage, Letter};

/// Maximum number of codes that an account sends in a day: they go to strangers.
pub const MAX_CODES_PER_DAY: usize = 3;

/// A code is valid, and counts against the maximum, for this long.
const CODE_TTL: Duration = Duration::from_hours(24);

/// Digits of a code. At the rate of requests, about one in 30,000 is guessed within its day.
const CODE_DIGITS: u32 = 8;

/// A forward that begins when its code is entered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingForward {
    /// The address that is to get the mail.
    pub target: Address,
    /// Whether the mailbox is to keep a copy.
    pub keeps_copy: bool,
}

impl UserPageService {
    /// Mails a code to the target of a new forward.
    pub async fn send_code(
        &self,
        session: &UserSession,
        forward: &PendingForward,
    ) -> UserPageResult<()> {
        session.check_may_forward()?;
        let (own, target) = (&session.address, &forward.target);
        self.check_target(own, target).await?;
        let unreachable = || UserPageError::UnreachableTarget(target.clone());
        let destinations = self
            .smtp
            .automatic_destinations(session.account, target)
            .await?;
        let destinations = destinations.ok_or_else(unreachable)?;
        let code = self.draw_code(session, forward).await?;
        let sent = self
            .send(
                session,
                target,
                destinations,
                &Letter::with_code(own, &code),
            )
            .await;
        if !matches!(sent, Ok(true)) {
            self.remove_code(session, &code).await?;
        }
        sent?.then_some(()).ok_or_else(unreachable)
    }

    /// Refuses a target that an administrator could not set, in words for users.
    async fn check_target(&self, own: &Address, target: &Address) -> UserPageResult<()> {
        use AdministrationError as E;
        match self
            .administration
            .checked_targets(own, vec![target.clone()])
            .await
        {
            Ok(_) => Ok(()),
            Err(E::CannotForward(target)) => Err(UserPageError::ForeignTarget(target)),
            Err(E::LiteralDomain(_)) => Err(UserPageError::UnreachableTarget(target.clone())),
            Err(other) => Err(other.into()),
        }
    }

    /// The forwards whose codes can be entered, the oldest first.
    pub async fn pending_forwards(
        &self,
        session: &UserSession,
    ) -> UserPageResult<Vec<PendingForward>> {
        let mut codes: Vec<_> = self.codes(session).await?.into_values().collect();
        codes.sort_by_key(|code| code.sent_at);
        Ok(codes
            .iter()
            .filter_map(|code| self.pending(session, code))
            .collect())
    }

    /// Checks a code, and returns the forward that the caller may now set. The mailbox gets its
    /// notice first, so that no fault leaves a forward without one.
    pub async fn confirm_code(
        &self,
        session: &UserSession,
        code: &str,
    ) -> UserPageResult<PendingForward> {
        session.check_may_forward()?;
        let code: String = code.split_whitespace().collect();
        let stored = self.codes(session).await?.remove(&digest("code", &code));
        let forward = stored.and_then(|stored| self.pending(session, &stored));
        let forward = forward.ok_or(UserPageError::WrongCode)?;
        let mailbox = Destinations {
            accounts: vec![Receiver::new(session.account, Quota::default())],
            ..Destinations::default()
        };
        self.send(
            session,
            &session.address,
            mailbox,
            &Letter::about_forward(&forward),
        )
        .await?;
        Ok(forward)
    }

    /// Makes all codes of the account invalid. They still count against the maximum.
    pub async fn withdraw_codes(&self, session: &UserSession) -> UserPageResult<()> {
        let mut changes = Vec::new();
        for (digest, mut code) in self.codes(session).await? {
            if code.session_epoch.take().is_some() {
                changes.push((digest, Some(code)));
            }
        }
        Ok(put_user_page_items(self.store(), session.account, changes).await?)
    }

    /// Stores a new code, unless there are too many. They are counted again after the write, so of
    /// requests at the same time, also on several nodes, no more than the maximum succeed.
    async fn draw_code(
        &self,
        session: &UserSession,
        forward: &PendingForward,
    ) -> UserPageResult<String> {
        let is_recent = |code: &StoredCode| self.is_within(CODE_TTL, code.sent_at);
        let (recent, expired): (Vec<_>, Vec<_>) = self
            .codes(session)
            .await?
            .into_iter()
            .partition(|(_, code)| is_recent(code));
        if recent.len() >= MAX_CODES_PER_DAY {
            return Err(UserPageError::TooManyCodes);
        }
        let number = getrandom::u64()? % 10_u64.pow(CODE_DIGITS);
        let code = format!("{number:0width$}", width = CODE_DIGITS as usize);
        let stored = StoredCode {
            target: forward.target.to_string(),
            keeps_copy: forward.keeps_copy,
            session_epoch: Some(session.epoch),
            sent_at: self.now(),
        };
        let removals = expired.into_iter().map(|(digest, _)| (digest, None));
        let changes = removals.chain([(digest("code", &code), Some(stored))]);
        put_user_page_items(self.store(), session.account, changes.collect()).await?;
        if self.codes(session).await?.len() > MAX_CODES_PER_DAY {
            self.remove_code(session, &code).await?;
            return Err(UserPageError::TooManyCodes);
        }
        Ok(code)
    }

    async fn remove_code(&self, session: &UserSession, code: &str) -> UserPageResult<()> {
        let removal = vec![(digest("code", code), None::<StoredCode>)];
        Ok(put_user_page_items(self.store(), session.account, removal).await?)
    }

    async fn codes(&self, session: &UserSession) -> UserPageResult<BTreeMap<String, StoredCode>> {
        Ok(user_page_items(self.store(), session.account).await?)
    }

    /// None if the code has expired, was used, or is older than the password.
    fn pending(&self, session: &UserSession, code: &StoredCode) -> Option<PendingForward> {
        let is_valid =
            code.session_epoch == Some(session.epoch) && self.is_within(CODE_TTL, code.sent_at);
        is_valid.then_some(PendingForward {
            target: code.target.parse().ok()?,
            keeps_copy: code.keeps_copy,
        })
    }

    /// Sends a letter in the name of the account; false if there is nobody to get it.
    async fn send(
        &self,
        session: &UserSession,
        to: &Address,
        destinations: Destinations,
        letter: &Letter,
    ) -> UserPageResult<bool> {
        let id = self.smtp.mint();
        let from = session.address.canonical();
        let message = AutomaticMessage {
            id,
            text: self.smtp.compose(id, &format!("<{from}>"), to, letter),
            to,
            destinations,
            signing_domain: from.domain(),
            smarthost_sender: None,
            tls: TlsNeed::Usual,
            is_notice: false,
        };
        Ok(self.smtp.send_automatic(message).await?)
    }
}

impl UserSession {
    /// Refuses to change the forward, unless the domain allows that.
    pub fn check_may_forward(&self) -> UserPageResult<()> {
        self.may_forward
            .then_some(())
            .ok_or(UserPageError::ForwardingOff)
    }
}

/// These letters have no text of the user except addresses, so they are of no use for spam.
impl Letter {
    fn with_code(own: &Address, code: &str) -> Self {
        Self {
            subject: "Your code for forwarding mail to this address".to_owned(),
            body: format!(
                "The user of {own} wants to forward all their mail to you.\n\
                 If you agree, they have to enter this code within a day:\n\n    {code}\n\n\
                 If you did not expect this message, ignore it: nothing will be forwarded.\n",
                own = own.canonical()
            ),
        }
    }

    fn about_forward(forward: &PendingForward) -> Self {
        let copy = if forward.keeps_copy { "a" } else { "no" };
        Self {
            subject: "Your mail is now forwarded".to_owned(),
            body: format!(
                "Your new mail is now forwarded to {target}.\n\
                 This mailbox keeps {copy} copy.\n\n\
                 If you did not do this, somebody knows your password. Change it, stop the\n\
                 forwarding, and tell your administrator.\n",
                target = forward.target.canonical()
            ),
        }
    }
}
