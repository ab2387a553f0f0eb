//! Warns the user of a mailbox that is nearly full, or too full for a message. POP3 has no way to
//! show a quota.
//!
//! A delivery only notes the mailbox, from what the quota check knows anyway. A task then counts it
//! and writes the warning. After a fault, the next mail for the mailbox notes it again.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{Destinations, Receiver};
use cassmail_mail::{AccountId, Address, MessageId, ReversePath, TlsNeed};
use cassmail_store::directory::{Quota, SelfService};
use cassmail_store::sets::ItemSet;
use cassmail_store::traces::{
    AcceptedMessage, EventKind, MessageDetails, ResolvedRecipient, SmtpDetails,
};
use cassmail_store::{ErrorKind, StoreResult, Usage};
use cassmail_telemetry::{chain, event};
use serde::{Deserialize, Serialize};

use super::{Fullness, IncomingCopy, QuotaLimits, Quotas};
use crate::readable_size::readable_size;
use crate::smtp::{AutomaticMessage, Letter, SmtpService, system_author};

/// The time between two checks of the mailboxes that may need a warning.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Minimum seconds between two warnings for a mailbox.
const MIN_PAUSE_SECONDS: u64 = 7 * 24 * 3600;

/// The approximate size of a warning, which counts toward the quota like other mail.
const WARNING_BYTES: u64 = 900;

/// The key of the only item in the set of an account.
const KEY: &str = "last";

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct LastWarning {
    /// When a warning was last due, in seconds since 1970.
    at: u64,
    /// When the warning was sent, if later ones were left out.
    sent_at: Option<u64>,
    /// The messages in the mailbox, including the warning.
    messages: u64,
    /// Whether the mailbox still had room, only not for one large message.
    #[serde(default)]
    was_early: bool,
}

impl LastWarning {
    /// `None` if the mailbox has never got a warning.
    fn sent_at(self) -> Option<u64> {
        self.sent_at.or(Some(self.at)).filter(|at| *at > 0)
    }
}

/// A mailbox that may need a warning.
#[derive(Debug, Clone, Copy)]
pub(super) struct NotedMailbox {
    limits: QuotaLimits,
    /// The size of the largest message that its quota has just deferred.
    deferred_bytes: Option<u64>,
}

impl Quotas {
    pub(crate) fn warns_users(&self) -> bool {
        self.options.warns_users
    }

    /// When an account got its last warning, in seconds since 1970.
    pub(crate) async fn warned_at(&self, account: AccountId) -> StoreResult<Option<u64>> {
        let set = ItemSet::QuotaWarning(account);
        let last: Option<LastWarning> = set.get(&*self.store, KEY).await?;
        Ok(last.and_then(LastWarning::sent_at))
    }

    /// Notes the mailbox of a refused message for a warning, if making room would let it in.
    pub(super) fn note_refusal(&self, IncomingCopy { receiver, octets }: IncomingCopy) {
        let limits = self.limits(receiver.quota);
        let would_fit = limits.judge(Usage::default(), octets).is_ok();
        if self.warns_users() && would_fit && !receiver.is_deputy {
            self.note(receiver.account, limits, Some(octets));
        }
    }

    /// Notes a mailbox for a warning, if this node takes it to be nearly full.
    pub(super) fn note_if_nearly_full(&self, account: AccountId) {
        if !self.warns_users() {
            return;
        }

        let exact = self
            .exact
            .lock()
            .get(&account)
            .map(|mailbox| (mailbox.fullness(), mailbox.limits));
        let known = exact
            .or_else(|| self.known(account, |estimate| (estimate.fullness(), estimate.limits)));
        if let Some((Fullness::Nearly | Fullness::Full, limits)) = known {
            self.note(account, limits, None);
        }
    }

    fn note(&self, account: AccountId, limits: QuotaLimits, deferred_bytes: Option<u64>) {
        let mut noted = self.nearly_full.lock();
        let earlier_bytes = noted.get(&account).and_then(|noted| noted.deferred_bytes);
        let mailbox = NotedMailbox {
            limits,
            deferred_bytes: deferred_bytes.max(earlier_bytes),
        };
        if noted.len() < self.options.capacity {
            noted.insert(account, mailbox);
        }
    }
}

impl SmtpService {
    /// Sends the warnings that become due, until it is dropped.
    pub(crate) async fn run_quota_warnings(self: Arc<Self>) {
        loop {
            self.clock.sleep(CHECK_INTERVAL).await;
            self.send_quota_warnings().await;
        }
    }

    /// Warns the mailboxes that were noted since the last call, if a warning is due.
    pub async fn send_quota_warnings(&self) {
        let noted = std::mem::take(&mut *self.quotas.nearly_full.lock());
        for (account, mailbox) in noted {
            if let Err(error) = self.warn_if_due(account, mailbox).await {
                tracing::warn!(
                    event = event::QUOTA_WARNED, %account, error = %chain(&error),
                    "quota warning failed, the user may not know that the mailbox is nearly full"
                );
            }
        }
    }

    async fn warn_if_due(&self, account: AccountId, mailbox: NotedMailbox) -> StoreResult<()> {
        let limits = mailbox.limits;
        let store = &*self.store;
        let set = ItemSet::QuotaWarning(account);
        let now = self.clock.wall().as_secs();
        let last: LastWarning = set.get(store, KEY).await?.unwrap_or_default();
        let is_paused = now.abs_diff(last.at) < MIN_PAUSE_SECONDS;
        // Otherwise any sender could keep the user from learning that the mailbox is nearly full.
        if is_paused && !last.was_early {
            return Ok(());
        }

        let used = self.quotas.exact_count(account, limits).await?;
        let takes_last_room =
            limits.fullness(used.plus(Usage::of_one(WARNING_BYTES))) == Fullness::Full;
        let usage = self.quotas.usage_under(account, limits, Some(used)).await?;
        let deferred_bytes = mailbox
            .deferred_bytes
            .filter(|bytes| limits.judge(used, *bytes).is_err());
        match usage.fullness() {
            Fullness::Ample if is_paused || deferred_bytes.is_none() => return Ok(()),
            // The warning must not defer the next message, so it comes after that message.
            Fullness::Ample | Fullness::Nearly if takes_last_room => return Ok(()),
            Fullness::Ample | Fullness::Nearly | Fullness::Full => {}
        }

        // A full mailbox that nobody empties must not grow by a warning each week.
        let lacks_room = limits.are_as_good_as_reached(used) || deferred_bytes.is_some();
        if lacks_room && used.messages == last.messages {
            let left_out = LastWarning {
                at: now,
                sent_at: last.sent_at(),
                ..last
            };
            return set.put(store, KEY, &left_out).await;
        }

        let Some((profile, _)) = store.account(account).await? else {
            return Ok(());
        };
        let page_url = self.user_page_url(&profile.address).await?;
        let is_early = usage.fullness() == Fullness::Ample;
        let uses_imap = self.logins.last_logins().uses_imap(account).await?;
        let advice = advice(uses_imap, page_url);
        let mut letter = letter(&profile.address, limits, used, deferred_bytes, advice);
        if is_early {
            "A new message did not fit into your mailbox".clone_into(&mut letter.subject);
        }

        // The warning is recorded first: a crash can delay it by a week, but cannot repeat it.
        let warning = LastWarning {
            at: now,
            sent_at: None,
            messages: used.messages + 1,
            was_early: is_early,
        };
        set.put(store, KEY, &warning).await?;
        let sent = self.send_warning(account, &profile.address, &letter).await;
        if sent
            .as_ref()
            .is_err_and(|error| error.kind() != ErrorKind::Indeterminate)
        {
            set.put(store, KEY, &last).await?;
        }
        sent
    }

    /// The address of the users' page, if it is open for this account.
    async fn user_page_url(&self, account: &Address) -> StoreResult<Option<&str>> {
        let Some(url) = self.quotas.options.user_page_url.as_deref() else {
            return Ok(None);
        };

        let domain = self.directory.cached_domain(account.domain()).await?;
        let is_open = domain.is_some_and(|domain| domain.self_service != SelfService::Off);
        Ok(is_open.then_some(url))
    }

    /// Only the mailbox itself gets the warning: no forward and no deputy.
    async fn send_warning(
        &self,
        account: AccountId,
        to: &Address,
        letter: &Letter,
    ) -> StoreResult<()> {
        let postmaster = "postmaster"
            .parse()
            .map_or_else(|_| to.clone(), |name| to.with_local(name));
        let id = self.mint();
        let text = self.compose(id, &system_author(&postmaster), to, letter);
        let size = text.len() as u64;
        let message = AutomaticMessage {
            id,
            text,
            to,
            destinations: Destinations {
                accounts: vec![Receiver::new(account, Quota::default())],
                ..Destinations::default()
            },
            signing_domain: to.domain(),
            smarthost_sender: None,
            tls: TlsNeed::Usual,
            is_notice: false,
        };
        self.send_automatic(message).await?;

        tracing::info!(event = event::QUOTA_WARNED, message.id = %id, user = %to);
        if let Some(recorder) = &self.events.recorder {
            let recipient = ResolvedRecipient {
                named: Some(to.clone()),
                accounts: vec![account],
                copies: Vec::new(),
                forwarders: Vec::new(),
            };
            recorder.record(None, trace_event(id, size, postmaster, recipient));
        }
        Ok(())
    }
}

/// In the message trace, a warning is an accepted message without a session.
fn trace_event(id: MessageId, size: u64, author: Address, to: ResolvedRecipient) -> EventKind {
    EventKind::Accepted(Box::new(AcceptedMessage {
        message: id,
        smtp_details: SmtpDetails {
            helo: String::new(),
            with: "local".to_owned(),
            tls: None,
        },
        user: None,
        reverse_path: ReversePath::Null,
        size,
        header_id: None,
        recipients: vec![to],
        checks: vec!["quota warning".to_owned()],
        details: Some(MessageDetails {
            author: Some(author),
            ..MessageDetails::default()
        }),
    }))
}

/// The paragraphs that say how to make room.
fn advice(uses_imap: bool, page_url: Option<&str>) -> String {
    let remedy = if uses_imap {
        "All folders count. Empty Trash and Junk in your mail program, and delete\n\
         large messages, also in Sent. Or ask your administrator for more space."
    } else {
        "The usual cause is the setting \"Leave messages on the server\" of a mail\n\
         program. Turn it off, or let the program remove messages from the server\n\
         after some days. Or ask your administrator for more space."
    };
    let page = page_url.map_or_default(|url| format!("\n\nTo see how full it is now: {url}"));
    format!("\n{remedy}{page}")
}

fn letter(
    address: &Address,
    limits: QuotaLimits,
    used: Usage,
    deferred_bytes: Option<u64>,
    advice: String,
) -> Letter {
    let percent = limits.used_percent(used).min(100);
    let mut lines = vec![format!("Your mailbox {address} is {percent} % full.")];
    lines.extend(limits.octets.map(|max| {
        format!(
            "Size: {} of {}",
            readable_size(used.octets),
            readable_size(max)
        )
    }));
    lines.extend(
        limits
            .messages
            .map(|max| format!("Messages: {} of {max}", used.messages)),
    );

    // A sender need not declare the size before the message.
    lines.push(match deferred_bytes {
        None | Some(0) => "A full mailbox gets no new mail.".to_owned(),
        Some(bytes) => format!("A new message of {} did not fit.", readable_size(bytes)),
    });
    lines.push(advice);

    Letter {
        subject: format!("Your mailbox is {percent} % full"),
        body: lines.join("\n") + "\n",
    }
}
