//! Checks the domains of recipients at other servers while the author can still correct them.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_dns::{LookupError, Resolver};
use cassmail_mail::{Clock, Domain};
use cassmail_smtp::server::RemoteRefusal;

/// How long the recipients of one message may wait for the DNS, all together: users look at their
/// mail client meanwhile. What is not known by then is found out when the message is sent.
pub const RECIPIENT_CHECK_TIMEOUT: Duration = Duration::from_secs(2);

/// Looks up whether a domain receives mail.
#[derive(Clone)]
pub struct RecipientCheck {
    resolver: Arc<dyn Resolver>,
    is_direct: Arc<dyn Fn(&Domain) -> bool + Send + Sync>,
}

impl RecipientCheck {
    /// Looks up those domains whose own servers get the mail. For the others, a smarthost or a
    /// configured route, `is_direct` is false: that server may know domains that the DNS does not.
    pub fn new(
        resolver: Arc<dyn Resolver>,
        is_direct: impl Fn(&Domain) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self {
            resolver,
            is_direct: Arc::new(is_direct),
        }
    }

    /// Refuses a domain that certainly receives no mail. Without an answer after `patience` it is
    /// accepted.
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
        // Both may be dropped. The order of equal hosts does not matter here.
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
            // Hosts without an address are mostly a mistake of today.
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
