//! Messages that users want to be released later (RFC 4865): the queue holds them back.

use std::time::Duration;

use cassmail_directory::Destinations;
use cassmail_mail::{Address, LateMail, UnixTime};
use cassmail_smtp::server::{
    FutureRelease, Hold, Recipient, RecipientRefusal, Sender, SenderRefusal,
};
use cassmail_store::StoreResult;
use cassmail_store::directory::AliasSenders;
use jiff::Timestamp;

use super::SmtpService;
use super::connection::SmtpHandler;

/// Messages are held back for this time at most. With the time for attempts, that is less than
/// stores keep a queued message.
const MAX_HOLD_TIME: Duration = Duration::from_hours(48);

impl SmtpService {
    /// What is offered to users who send now; none if there is no queue for mail to other servers.
    pub fn future_release(&self) -> Option<FutureRelease> {
        self.recipient_check()?;
        let latest = self.clock.wall().after(MAX_HOLD_TIME).as_secs();
        let latest = Timestamp::from_second(i64::try_from(latest).ok()?).ok()?;
        Some(FutureRelease {
            max_interval: MAX_HOLD_TIME,
            latest: latest.to_string(),
        })
    }

    /// When the message of a sender is released; none if at once.
    pub(super) fn release_at(&self, sender: &Sender) -> Result<Option<UnixTime>, SenderRefusal> {
        let now = self.clock.wall();
        let release_at = match &sender.hold {
            None => return Ok(None),
            Some(Hold::For(time)) => now.after(*time),
            Some(Hold::Until(time)) => parse(time).ok_or(SenderRefusal::BadRelease)?,
        };
        let by = sender.options.deliver_by;
        let deadline = by.filter(|by| by.late == LateMail::Return);
        let is_late = deadline.is_some_and(|by| now.after(by.left()) <= release_at);
        if release_at.since(now) > MAX_HOLD_TIME || is_late {
            return Err(SenderRefusal::BadRelease);
        }
        Ok(Some(release_at).filter(|release_at| *release_at > now))
    }

    /// Where the queue sends a message that is held back: also to mailboxes of this server.
    async fn queued_destinations(
        &self,
        recipient: &Recipient,
        to: Destinations,
    ) -> StoreResult<Destinations> {
        let mut remote = to.remote;
        if remote.is_empty() && to.forwarded_by.is_none() && to.senders == AliasSenders::Anyone {
            remote.extend(self.address_of(recipient));
        } else {
            // The queue must not forward again, and its session has no login.
            for receiver in &to.accounts {
                let found = self.store.account(receiver.account).await?;
                remote.extend(found.map(|(profile, _)| profile.address));
            }
        }
        Ok(Destinations {
            remote,
            ..Destinations::default()
        })
    }

    fn address_of(&self, recipient: &Recipient) -> Option<Address> {
        match recipient {
            Recipient::Mailbox(address) => Some(address.clone()),
            Recipient::Name(name) => self.logins.in_default_domain(name.clone()),
            Recipient::Postmaster => {
                let postmaster = "postmaster".parse().ok()?;
                self.logins.in_default_domain(postmaster)
            }
        }
    }
}

impl SmtpHandler {
    /// Returns the destinations unchanged, or the queue if the message is held back.
    pub(super) async fn hold_back(
        &mut self,
        recipient: &Recipient,
        to: Destinations,
    ) -> Result<Destinations, RecipientRefusal> {
        let open = self.transaction.as_ref();
        if open.is_none_or(|open| open.release_at.is_none()) {
            return Ok(to);
        }
        match self.service.queued_destinations(recipient, to).await {
            Ok(to) if to.remote.is_empty() => Err(RecipientRefusal::Unknown),
            Ok(to) => Ok(to),
            Err(error) => {
                self.store_failed(&error);
                Err(RecipientRefusal::Fault)
            }
        }
    }
}

fn parse(time: &str) -> Option<UnixTime> {
    let time: Timestamp = time.parse().ok()?;
    let micros = u64::try_from(time.as_microsecond()).ok()?;
    Some(UnixTime::from_micros(micros))
}
