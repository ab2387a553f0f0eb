//! The features that have to wait for the end of a rolling upgrade.

/// Something that nodes of an older version would ignore, drop or undo. Each discriminant is the
/// Cassandra schema version that introduced the feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Feature {
    /// Sets as rows of items, heartbeats in three partitions; disabled logins, forwards of
    /// accounts, restricted aliases, disabled domains and sending limits.
    ItemRows = 12,
    /// A copy of each account next to its mailbox, and a version of the domains.
    AccountCopies = 13,
    /// Rules for incoming mail.
    InboundRules = 14,
    /// Caps of domains, and second factors of administrators.
    CapsAndSecondFactors = 15,
    /// The users' page, and the MTA-STS settings of domains.
    PublicPort = 16,
    /// Changes of single settings, and generations of domains.
    SettingChanges = 17,
    /// Bodies that are compressed with zstd.
    Zstd = 18,
    /// The trash, whose bodies an older scrub would delete.
    Trash = 19,
    /// Passwords in LDAP. An older node would accept app passwords without asking the LDAP server.
    LdapPasswords = 20,
    /// Accounts that are found without their address, the index of targets, and the grouped index
    /// of the trace.
    LargeClusters = 22,
    /// Encrypted mail, which an older node would take for damaged.
    Encryption = 23,
    /// Folders, UIDs and flags, which an older node would neither heal nor stamp.
    Imap = 25,
}

impl Feature {
    /// Days of the trash for single domains, which came with the same schema.
    pub const DOMAIN_TRASH: Self = Self::LargeClusters;

    /// The password hashes of Apache James, which came with schema 22.
    pub const JAMES_HASHES: Self = Self::LargeClusters;

    /// The schema version that introduced the feature.
    pub fn schema(self) -> usize {
        self as usize
    }
}
