//! Local names: addresses such as `root` and `root@localhost`, which mean a user of this machine.

use cassmail_mail::Address;
use cassmail_sendmail::GivenAddress;
use cassmail_smtp::server::Recipient;
use cassmail_store::StoreResult;

use super::PickupOptions;
use crate::directory::Resolution;
use crate::smtp::SmtpService;

impl PickupOptions {
    /// Whether an address has no domain, or one that names this machine.
    pub(super) fn is_local_name(&self, address: &GivenAddress) -> bool {
        let GivenAddress::Full(address) = address else {
            return true;
        };
        let domain = address.domain().canonical();
        let mut own = std::iter::once(&self.hostname).chain(&self.machine_name);
        !(domain.as_str().contains('.') || domain.is_literal())
            || domain.as_str() == "localhost.localdomain"
            || own.any(|name| name.canonical() == domain)
    }

    /// Who gets mail for an address. A local name that is no address of this server means the
    /// account or alias with that name at the hostname or in the default domain, or the postmaster.
    pub(super) async fn recipient(
        &self,
        service: &SmtpService,
        given: &GivenAddress,
    ) -> StoreResult<Recipient> {
        let directory = &service.directory;
        if let GivenAddress::Full(address) = given
            && (!self.is_local_name(given)
                || matches!(directory.resolve(address).await?, Resolution::Found(_)))
        {
            return Ok(Recipient::Mailbox(address.clone()));
        }
        let at_hostname = Address::new(given.name().clone(), self.hostname.clone());
        let in_default_domain = service.logins.in_default_domain(given.name().clone());
        for address in std::iter::once(at_hostname).chain(in_default_domain) {
            // A catch-all does not count: it is for the mistakes of strangers.
            let entry = directory.entry(&address).await?;
            if entry.is_some_and(|(_, entry)| entry.is_in_use())
                && matches!(directory.resolve(&address).await?, Resolution::Found(_))
            {
                return Ok(Recipient::Mailbox(address));
            }
        }
        Ok(Recipient::Postmaster)
    }
}
