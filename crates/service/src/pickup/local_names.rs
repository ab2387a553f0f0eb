//! Local names: addresses such as `root` and `root@localhost`, which mean a user of this machine.

use cassmail_directory::Resolution;
use cassmail_mail::{Address, LocalPart};
use cassmail_sendmail::{GivenAddress, is_user};
use cassmail_smtp::server::Recipient;
use cassmail_store::StoreResult;

use super::PickupOptions;
use crate::smtp::SmtpService;

/// Names that programs expect on every machine: those of RFC 2142, and of a usual `/etc/aliases`.
const ROLE_NAMES: &str = "abuse ftp hostmaster info marketing news noc postmaster sales security \
                          support usenet uucp webmaster www \
                          root mailer-daemon operator";

impl PickupOptions {
    /// Whether an address has no domain, or a name of this machine or its first label.
    pub(super) fn is_local_name(&self, address: &GivenAddress) -> bool {
        let GivenAddress::Full(address) = address else {
            return true;
        };
        let domain = address.domain().canonical();
        let domain = domain.as_str();
        let matches = |name: &str| name == domain || name.split('.').next() == Some(domain);
        let mut own = std::iter::once(&self.hostname).chain(&self.machine_names);
        matches("localhost.localdomain") || own.any(|name| matches(name.canonical().as_str()))
    }

    /// Who gets mail for an address; none if it is a local name that no one has.
    ///
    /// A local name that is no address of this server means the account or alias with that name at
    /// the hostname or in the default domain. Without one, a role or a user of the machine means
    /// the postmaster.
    pub(super) async fn recipient(
        &self,
        service: &SmtpService,
        given: &GivenAddress,
    ) -> StoreResult<Option<Recipient>> {
        let (directory, name) = (&service.directory, given.name());
        if let GivenAddress::Full(address) = given {
            let as_given = Some(Recipient::Mailbox(address.clone()));
            if !self.is_local_name(given) {
                return Ok(as_given);
            }
            match directory.resolve(address).await? {
                Resolution::NotLocal => {}
                Resolution::Unknown if is_role_or_user(name) => {}
                _ => return Ok(as_given),
            }
        }
        let at_hostname = Address::new(name.clone(), self.hostname.clone());
        let in_default_domain = service.logins.in_default_domain(name.clone());
        for address in std::iter::once(at_hostname).chain(in_default_domain) {
            // A catch-all does not count: it is for the mistakes of strangers.
            let entry = directory.entry(&address).await?;
            if entry.is_some_and(|(_, entry)| entry.is_in_use()) {
                return Ok(Some(Recipient::Mailbox(address)));
            }
        }
        Ok(is_role_or_user(name).then_some(Recipient::Postmaster))
    }
}

fn is_role_or_user(name: &LocalPart) -> bool {
    let (name, mut roles) = (name.as_str(), ROLE_NAMES.split(' '));
    roles.any(|role| role.eq_ignore_ascii_case(name)) || is_user(name)
}
