//! Recognizes the block entries with which a domain or an account guards its own name against
//! forgers. They are meant for strangers, and hold for no login, relay or local user.

use cassmail_directory::Directory;
use cassmail_dns::is_within;
use cassmail_mail::Domain;
use cassmail_store::StoreResult;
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
}

/// Whether an entry names its owner's domain, a parent or an alias of that domain. For a domain,
/// its own addresses count, too; an account that blocks an address means that colleague.
pub(crate) async fn guards_own_name(
    directory: &Directory,
    owner: EntryOwner<'_>,
    pattern: &SenderPattern,
) -> StoreResult<bool> {
    let own = owner.domain();
    let blocked = match (pattern, owner) {
        (SenderPattern::Domain(domain), _) if is_within(own.as_str(), domain.as_str()) => {
            return Ok(true);
        }
        (SenderPattern::Domain(domain), _) => domain,
        (SenderPattern::Address(address), EntryOwner::Domain(_)) => address.domain(),
        _ => return Ok(false),
    };

    // A renamed domain keeps its entries, and its former name becomes an alias.
    let hosted = directory.cached_domain(blocked).await?;
    Ok(hosted
        .is_some_and(|entry| entry.alias_of.as_ref().unwrap_or(&entry.name).canonical() == own))
}
