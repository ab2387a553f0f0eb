//! Recognizes the block entries with which a domain or an account guards its own name against
//! forgers. They are meant for strangers, and hold for no login, relay or local user.

use cassmail_dns::is_within;
use cassmail_mail::Domain;
use cassmail_store::sets::SenderPattern;

/// The owner of a block entry.
#[derive(Clone, Copy)]
pub(crate) enum EntryOwner<'a> {
    /// This domain.
    Domain(&'a Domain),
    /// An account in this domain.
    AccountIn(&'a Domain),
}

impl EntryOwner<'_> {
    /// The owner's domain, in its canonical spelling.
    pub(crate) fn domain(self) -> Domain {
        let (Self::Domain(domain) | Self::AccountIn(domain)) = self;
        domain.canonical()
    }

    /// Whether an entry contains `name`, which is the owner's domain or an alias of it. Aliases
    /// count, since a renamed domain keeps its entries, and its former name becomes an alias.
    pub(crate) fn guards(self, name: &Domain, pattern: &SenderPattern) -> bool {
        match (pattern, self) {
            (SenderPattern::Domain(domain), _) => is_within(name.as_str(), domain.as_str()),
            (SenderPattern::Address(address), Self::Domain(_)) => address.domain() == name,
            // An account that blocks an address means that colleague.
            (SenderPattern::Address(_), Self::AccountIn(_)) | (SenderPattern::Network(_), _) => {
                false
            }
        }
    }
}
