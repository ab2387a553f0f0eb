//! Checks at RCPT that the domain of a remote recipient exists, so that the user can still correct
//! it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Clock, Domain};
use cassmail_smtp::server::RemoteRefusal;

/// How long all recipients of one message together may wait for the DNS: the user is waiting at the
/// mail client. Domains without an answer by then are checked when the message is sent.
pub const RECIPIENT_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// Looks up whether a domain receives mail.
#[derive(Clone)]
pub struct RecipientCheck {
    resolver: Arc<dyn Resolver>,
    is_direct: Arc<dyn Fn(&Domain) -> bool + Send + Sync>,
}

impl RecipientCheck {
    /// Checks only domains for which `is_direct` is true. The others go to a smarthost, which may
    /// know domains that the DNS does not.
    pub fn new(
        resolver: Arc<dyn Resolver>,
        is_direct: impl Fn(&Domain) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self {
            resolver,
            is_direct: Arc::new(is_direct),
        }
    }

    /// Refuses a domain that certainly receives no mail. Without an answer within `timeout`, the
    /// domain is accepted.
    pub async fn check(
        &self,
        domain: &Domain,
        timeout: Duration,
        clock: &dyn Clock,
    ) -> Result<(), RemoteRefusal> {
        if domain.is_literal() {
            return Err(RemoteRefusal::AddressLiteral);
        }
        if timeout.is_zero() || !(self.is_direct)(domain) {
            return Ok(());
        }
        // Both futures are safe to drop. The order of equal hosts does not matter here.
        let found = tokio::select! {
            biased;
            found = self.resolver.mail_hosts(domain, 0) => found.result,
            () = clock.sleep(timeout) => return Ok(()),
        };
        match found {
            Err(LookupError::NoSuchDomain | LookupError::NoRecords) => {
                Err(RemoteRefusal::NoSuchDomain)
            }
            Err(LookupError::NullMx) => Err(RemoteRefusal::NullMx),
            // An MX host without an address is usually a temporary mistake.
            Ok(_)
            | Err(LookupError::NoAddress | LookupError::NotAllowed | LookupError::Failed(_)) => {
                Ok(())
            }
        }
    }
}

impl fmt::Debug for RecipientCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecipientCheck").finish_non_exhaustive()
    }
}
