//! Finds whose trash takes the most space, for the advice when a disk fills.

use std::collections::BTreeMap;

use cassmail_mail::{Address, Domain};
use cassmail_store::Usage;

use super::counted;

/// The sizes that a survey has seen.
#[derive(Debug, Default)]
pub(super) struct LargestTrash {
    /// The account with the most bytes, and these bytes.
    account: Option<(u64, Address)>,
    domains: BTreeMap<Domain, Usage>,
}

impl LargestTrash {
    pub(super) fn add(&mut self, account: &Address, trash: Usage) {
        let of_domain = self.domains.entry(account.domain().clone()).or_default();
        *of_domain = of_domain.plus(trash);
        self.account = self
            .account
            .take()
            .max(Some((trash.octets, account.clone())));
    }

    /// A sentence with the command that frees the most space; none if no trash was counted.
    pub(super) fn advice(&self) -> Option<String> {
        let (account_bytes, account) = self.account.as_ref()?;
        let (domain, usage) = self.domains.iter().max_by_key(|(_, usage)| usage.octets)?;
        let mebibytes = |bytes: u64| bytes.div_ceil(1024 * 1024);
        Some(format!(
            "The account with the largest trash is {account} ({} MiB), and the domain is \
             {domain} ({} MiB in {}); to delete these: cassmail trash empty --domain {domain}",
            mebibytes(*account_bytes),
            mebibytes(usage.octets),
            counted(usage.messages, "message", "messages"),
        ))
    }
}
