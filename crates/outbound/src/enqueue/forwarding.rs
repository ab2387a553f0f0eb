//! Chooses the envelope sender of forwarded mail (SRS), and finds the original sender for its
//! bounces.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{Address, Clock, Domain, Moment, ReversePath};
use cassmail_smtp::server::AuthorRefusal;
use cassmail_store::sets::{ForwardingKey, forwarding_keys, put_forwarding_keys};
use cassmail_store::{ErrorKind, Reason, Store, StoreError, StoreResult};
use parking_lot::Mutex;

use super::return_address::{restore, rewrite};
use crate::route::provider::organization;

/// How long the SRS keys are cached: another node may create one.
const KEY_CACHE_TTL: Duration = Duration::from_mins(1);

/// Rewrites the senders of forwarded mail, and restores them for bounces.
pub struct Forwarder {
    store: Arc<dyn Store>,
    directory: Directory,
    clock: Arc<dyn Clock>,
    /// The keys, and when they were read.
    keys: Mutex<Option<(Moment, Vec<ForwardingKey>)>>,
}

/// A message that is forwarded.
pub struct ForwardedMessage<'a> {
    /// The sender, as given in MAIL.
    pub reverse_path: &'a ReversePath,
    /// The domain of the alias.
    pub domain: &'a Domain,
    /// The domains in `From`; none if they are not known.
    pub author_domains: Option<&'a [Domain]>,
    /// The name of this server, for which SPF is checked if the sender is empty (RFC 7208 2.4).
    pub hostname: &'a str,
    /// Whether its senders are genuine: SPF or DKIM confirms them, or it comes from another server
    /// of the same operator, which authenticates its users.
    pub is_trusted: bool,
    /// Whether it is marked as forged or as spam, and SPF cannot pass for its sender at the next
    /// server. Otherwise SRS is the lesser evil: the sender may be forged, too.
    pub is_disowned: bool,
}

impl ForwardedMessage<'_> {
    /// Whether SPF for this domain may count for an author. DMARC compares the organizational
    /// domains (RFC 7489 3.1.2), so that includes parents, subdomains and their siblings.
    fn is_aligned_with(&self, domain: &str) -> bool {
        self.author_domains.is_none() || self.author_aligned_with(domain).is_some()
    }

    fn author_aligned_with(&self, domain: &str) -> Option<&Domain> {
        let is_aligned =
            |author: &&Domain| organization(author.canonical().as_str()) == organization(domain);
        self.author_domains?.iter().find(is_aligned)
    }
}

/// The header field that names the alias which has forwarded a message, to detect loops. It is not
/// `Delivered-To`, which the previous provider of an address writes into mail that is moved here.
pub(crate) const FORWARDED_BY: &str = "X-Forwarded-By";

/// The value of `X-Forwarded-By` for an alias, in ASCII.
pub fn forwarded_by_value(alias: &Address) -> String {
    alias
        .canonical()
        .to_string()
        .to_lowercase()
        .escape_default()
        .to_string()
}

impl Forwarder {
    /// A forwarder that keeps its keys in `store`.
    pub fn new(store: Arc<dyn Store>, directory: Directory, clock: Arc<dyn Clock>) -> Self {
        Self {
            store,
            directory,
            clock,
            keys: Mutex::default(),
        }
    }

    /// The envelope sender with which a message is forwarded.
    ///
    /// Anyone can write any address into MAIL and `From`. So a stranger's message leaves with an
    /// SRS address in the alias's domain, unless SPF for that domain would authenticate its author.
    /// In that case the message keeps its sender, and is refused if SPF lets this server send for
    /// that sender. Disowned mail keeps a foreign sender, so that no domain vouches for it.
    pub async fn sender(
        &self,
        message: ForwardedMessage<'_>,
    ) -> StoreResult<Result<ReversePath, AuthorRefusal>> {
        let kept_unless = |vouches: bool| {
            if vouches && !message.is_trusted {
                return Err(AuthorRefusal::NotYours("From"));
            }
            Ok(message.reverse_path.clone())
        };
        let ReversePath::Mailbox(sender) = message.reverse_path else {
            return self.sender_of_dsn(&message).await;
        };
        let is_own_sender = self.is_own(sender.domain(), message.hostname).await?;
        if (is_own_sender && message.is_trusted)
            || (!is_own_sender && message.is_disowned)
            || message.is_aligned_with(message.domain.canonical().as_str())
        {
            return Ok(kept_unless(is_own_sender));
        }
        let (keys, now) = (self.keys_to_sign().await?, self.clock.wall());
        let rewritten = keys
            .first()
            .and_then(|key| rewrite(sender, message.domain, key, now));
        Ok(match rewritten {
            Some(rewritten) => Ok(ReversePath::Mailbox(rewritten)),
            None => kept_unless(is_own_sender),
        })
    }

    /// The envelope sender for a message with a null sender. It stays null, unless SPF for the name
    /// of this server would then authenticate the author. In that case, a DSN of a neighbouring
    /// host, such as the smarthost, leaves in the name of that host.
    async fn sender_of_dsn(
        &self,
        message: &ForwardedMessage<'_>,
    ) -> StoreResult<Result<ReversePath, AuthorRefusal>> {
        if message.is_trusted || !message.is_aligned_with(message.hostname) {
            return Ok(Ok(ReversePath::Null));
        }
        let mut sender = None;
        if let Some(author) = message.author_aligned_with(message.hostname)
            && !self.is_own(author, message.hostname).await?
        {
            sender = format!("MAILER-DAEMON@{author}").parse().ok();
        }
        Ok(sender
            .map(ReversePath::Mailbox)
            .ok_or(AuthorRefusal::NotYours("From")))
    }

    /// Whether SPF for this domain names this server.
    async fn is_own(&self, domain: &Domain, hostname: &str) -> StoreResult<bool> {
        Ok(domain.canonical().as_str() == hostname
            || self.directory.domain(domain).await?.is_some())
    }

    /// The original sender for which `address` is the SRS address; none if this server has not
    /// signed the address, or if it has expired.
    pub async fn original(&self, address: &Address) -> StoreResult<Option<Address>> {
        let keys = self.keys().await?;
        Ok(restore(address, &keys, self.clock.wall()))
    }

    async fn keys(&self) -> StoreResult<Vec<ForwardingKey>> {
        let now = self.clock.now();
        let known = self.keys.lock().clone();
        if let Some((_, keys)) = known.filter(|(read_at, _)| now.since(*read_at) < KEY_CACHE_TTL) {
            return Ok(keys);
        }
        let keys = forwarding_keys(&*self.store).await?;
        *self.keys.lock() = Some((now, keys.clone()));
        Ok(keys)
    }

    /// The keys for new SRS addresses; creates the first key when it is needed. Only keys that were
    /// read back from the store are used.
    async fn keys_to_sign(&self) -> StoreResult<Vec<ForwardingKey>> {
        let keys = self.keys().await?;
        if !keys.is_empty() {
            return Ok(keys);
        }
        let mut key = ForwardingKey::default();
        getrandom::fill(&mut key).map_err(|error| {
            let kind = ErrorKind::Unavailable(Reason::Engine);
            StoreError::caused(kind, "create a key for forwarded mail", error)
        })?;
        put_forwarding_keys(&*self.store, vec![key]).await?;
        *self.keys.lock() = None;
        self.keys().await
    }
}
