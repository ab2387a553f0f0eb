//! Keeps the sorted list of the names of each domain. The address rows decide what a name is.

use cassmail_mail::{Address, Domain, LocalPart};
use cassmail_store::directory::{AddressEntry, AddressFilter};
use cassmail_store::{AddressName, AddressNames, StoreResult};

use crate::cassandra::Core;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::try_run_all;
use crate::error::{Verb, corrupt};
use crate::rows::{Micros, row};
use crate::statements::Cql;

/// The names of a domain are spread over this many partitions.
pub(super) const SHARDS: u8 = 4;

/// At most this many address rows are read at once for a list.
const MAX_CONCURRENT_READS: usize = 32;

/// The kind of a name in the list of its domain: an account, or an alias.
const ACCOUNT: i8 = 1;
const ALIAS: i8 = 0;

/// Page size for each shard in a search for aliases. It is large because skipping an account is
/// cheap: its name takes 30 bytes, and its address row is not read.
const ALIAS_SEARCH_PAGE_SIZE: usize = 5000;

/// The kind of an address in use, for the list of its domain.
pub(crate) fn kind_of(entry: &AddressEntry) -> i8 {
    match entry {
        AddressEntry::Account { .. } => ACCOUNT,
        AddressEntry::Alias { .. } | AddressEntry::Removed { .. } => ALIAS,
    }
}

/// Names of a domain in their order, with their kinds.
struct NamePage {
    names: Vec<(String, Option<i8>)>,
    /// All names up to this one were read; none at the end of the list.
    up_to: Option<String>,
}

impl Core {
    pub(super) async fn put_name(
        &self,
        verb: Verb,
        address: &Address,
        entry: &AddressEntry,
        at: Micros,
    ) -> StoreResult<()> {
        let domain = address.domain().as_str();
        let local = address.local().as_str();
        let change = if entry.is_in_use() {
            let kind = kind_of(entry);
            (Cql::PutName, row![domain, shard_of(local), local, kind, at])
        } else {
            (Cql::DropName, row![at, domain, shard_of(local), local])
        };

        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.session.change(verb, deadline, vec![change]).await
    }

    async fn list_names(
        &self,
        verb: Verb,
        domain: &Domain,
        after: &str,
        page: usize,
    ) -> StoreResult<NamePage> {
        let max_rows = i32::try_from(page).unwrap_or(i32::MAX);
        let mut reads = Vec::new();
        for shard in 0..SHARDS {
            let key = row![domain.as_str(), i16::from(shard), after, max_rows];
            let read = self
                .session
                .read::<(String, Option<i8>)>(verb, Cql::ReadNames, key);
            reads.push(read);
        }
        let shards = try_run_all(MAX_CONCURRENT_READS, reads).await?;

        // After the end of a full page its shard may have more.
        let ends = shards.iter().filter(|names| names.len() >= page);
        let up_to = ends.filter_map(|names| names.last()).min().cloned();
        let up_to = up_to.map(|(name, _)| name);

        let mut names: Vec<_> = shards.into_iter().flatten().collect();
        names.retain(|(name, _)| up_to.as_ref().is_none_or(|end| name <= end));
        names.sort_unstable();
        Ok(NamePage { names, up_to })
    }

    pub(super) async fn addresses(
        &self,
        verb: Verb,
        domain: &Domain,
        filter: AddressFilter,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreResult<Vec<(Address, AddressEntry)>> {
        let page = match filter {
            AddressFilter::InUse | AddressFilter::Accounts => limit,
            AddressFilter::Aliases => limit.max(ALIAS_SEARCH_PAGE_SIZE),
        };

        let mut after = after.map_or_else(String::new, |after| after.as_str().to_owned());
        let mut found = Vec::new();
        while found.len() < limit {
            let read = self.list_names(verb, domain, &after, page).await?;
            let mut names = read
                .names
                .into_iter()
                .filter(|(_, kind)| filter != AddressFilter::Aliases || *kind != Some(ACCOUNT));

            while found.len() < limit {
                let room = limit - found.len();
                let next = names.by_ref().take(room);
                let reads = next.map(|(name, _)| self.entry(verb, domain, name, filter));
                let reads: Vec<_> = reads.collect();
                if reads.is_empty() {
                    break;
                }
                let entries = try_run_all(MAX_CONCURRENT_READS, reads).await?;
                found.extend(entries.into_iter().flatten());
            }

            match read.up_to {
                Some(end) => after = end,
                None => break,
            }
        }
        Ok(found)
    }

    pub(super) async fn address_names(
        &self,
        verb: Verb,
        domain: &Domain,
        after: Option<LocalPart>,
        limit: usize,
    ) -> StoreResult<AddressNames> {
        let local = |name: &str| LocalPart::from_name(name).map_err(|error| corrupt(verb, error));
        let after = after.as_ref().map_or("", LocalPart::as_str);
        let page = limit.div_ceil(SHARDS.into());
        let read = self.list_names(verb, domain, after, page).await?;

        let mut names = Vec::with_capacity(read.names.len());
        for listed in read.names.chunks(MAX_CONCURRENT_READS) {
            let reads = listed
                .iter()
                .map(|name| self.is_account_name(verb, domain, name));
            let kinds = try_run_all(MAX_CONCURRENT_READS, reads.collect::<Vec<_>>()).await?;
            for ((name, _), is_account) in listed.iter().zip(kinds) {
                if let Some(is_account) = is_account {
                    let local = local(name)?;
                    names.push(AddressName { local, is_account });
                }
            }
        }

        let next = read.up_to.as_deref().map(local).transpose()?;
        Ok(AddressNames { names, next })
    }

    /// Whether a listed name is an account; none if it is not in use. Older versions list names
    /// without a kind, so the entries of those are read.
    async fn is_account_name(
        &self,
        verb: Verb,
        domain: &Domain,
        (name, kind): &(String, Option<i8>),
    ) -> StoreResult<Option<bool>> {
        if let Some(kind) = kind {
            return Ok(Some(*kind == ACCOUNT));
        }
        let entry = self.entry(verb, domain, name.clone(), AddressFilter::InUse);
        let entry = entry.await?;
        Ok(entry.map(|(_, entry)| AddressFilter::Accounts.matches(&entry)))
    }

    /// The entry of a listed name, if it is still in use and passes the filter.
    async fn entry(
        &self,
        verb: Verb,
        domain: &Domain,
        name: String,
        filter: AddressFilter,
    ) -> StoreResult<Option<(Address, AddressEntry)>> {
        let local = LocalPart::from_name(&name).map_err(|error| corrupt(verb, error))?;
        let address = Address::new(local, domain.clone());
        let entry = self.address_row(verb, &address).await?.entry;
        let entry = entry.filter(|entry| filter.matches(entry));
        Ok(entry.map(|entry| (address, entry)))
    }
}

/// FNV-1a, written here since the shard of a name must never change.
pub(crate) fn shard_of(local: &str) -> i16 {
    let hash = local.bytes().fold(0x811c_9dc5_u32, |hash, octet| {
        (hash ^ u32::from(octet)).wrapping_mul(0x0100_0193)
    });
    i16::try_from(hash % u32::from(SHARDS)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shard_of_a_name_never_changes() {
        let shards = ["alice", "bob", "carol", "dave", "postmaster"].map(shard_of);
        assert_eq!(shards, shards.map(|shard| shard & 3));
        assert_eq!(shard_of(""), i16::try_from(0x811c_9dc5_u32 % 4).unwrap());
    }
}
