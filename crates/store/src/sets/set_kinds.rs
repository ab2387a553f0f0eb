//! Declares each kind of set once: its name, its owner, and how stores treat it.
//!
//! `copy` and the removal of an account or a domain go through [`SetOwner::sets`], so a new kind
//! needs only its entry here.

use std::fmt;

use cassmail_mail::{AccountId, Domain};

use crate::Items;
use crate::directory::DomainEntry;
use crate::sets::{
    forwarding_keys, imports, sending_stops, signing_keys, sts_policies, tls_sessions,
};

/// The owner of a set. A set is removed with its owner.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum SetOwner {
    /// The whole server.
    Server,
    /// A domain.
    Domain(DomainGeneration),
    /// An account.
    Account(AccountId),
}

/// A domain, from when it is added until it is removed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct DomainGeneration {
    /// The domain's name, in the canonical form.
    pub name: Domain,
    /// In a cluster a random number, so that a new domain does not get the rules that the other
    /// side of a cut has stored for its removed namesake. Zero in other stores, and for domains
    /// that older versions have added.
    pub number: u64,
}

impl fmt::Display for DomainGeneration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.number {
            0 => self.name.fmt(f),
            number => write!(f, "{}#{number:x}", self.name),
        }
    }
}

impl From<&DomainEntry> for SetOwner {
    fn from(domain: &DomainEntry) -> Self {
        Self::Domain(DomainGeneration {
            name: domain.name.canonical(),
            number: domain.generation,
        })
    }
}

/// How stores treat all sets of one kind.
#[derive(Debug, Clone, Copy)]
pub struct SetKind {
    /// Whether `copy` adds the set's items to the target.
    pub is_copied: bool,
    /// Whether a change must win over the stored item even if the clock is slow. That costs a read,
    /// so it is off for large sets, and where only one node writes an item.
    pub is_rewritten: bool,
    /// Whether both administrators and users change its items.
    pub is_changed_by_users: bool,
    /// Items per page of a read: few if items are large, or if the set may have many tombstones.
    pub page_size: i32,
    /// The form in which programs up to schema 11 keep the set, if they know it.
    pub(crate) packed: Option<PackedForm>,
    pub(crate) read_verb: &'static str,
    pub(crate) change_verb: &'static str,
}

/// Converts between all items of a set and one record; none if the input is damaged.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PackedForm {
    pub(crate) pack: fn(&Items) -> Option<Vec<u8>>,
    pub(crate) unpack: fn(&[u8]) -> Option<Items>,
}

/// The values of the fields that a declaration omits, chosen so that no data is lost.
const DEFAULTS: SetKind = SetKind {
    is_copied: true,
    is_rewritten: true,
    is_changed_by_users: false,
    page_size: 200,
    packed: None,
    read_verb: "",
    change_verb: "",
};

/// Page size of sets with very many small items.
const LARGE_PAGE_SIZE: i32 = 5000;

macro_rules! packed_by {
    ($module:ident) => {
        Some(PackedForm {
            pack: $module::pack,
            unpack: $module::unpack,
        })
    };
}

/// Each entry has the format of the set's stored name, its noun for errors, and its [`SetKind`].
macro_rules! item_sets {
    ($(
        $(#[doc = $doc:literal])+
        $set:ident $(($key:ident: $type:ty))? = $name:literal, $noun:literal
        { $($field:ident: $value:expr),* }
    )+) => {
        /// The name of a set.
        #[derive(Debug, Clone, PartialEq, Eq, Hash)]
        pub enum ItemSet { $($(#[doc = $doc])+ $set $(($type))?,)+ }

        impl ItemSet {
            /// The name of the set in a store; no other set has it.
            pub fn name(&self) -> String {
                match self { $(Self::$set $(($key))? => format!($name),)+ }
            }

            /// How stores treat the set.
            pub fn kind(&self) -> SetKind {
                match self {
                    $(Self::$set { .. } => SetKind {
                        read_verb: concat!("read ", $noun),
                        change_verb: concat!("save ", $noun),
                        $($field: $value,)*
                        ..DEFAULTS
                    },)+
                }
            }
        }

        impl SetOwner {
            /// All sets that this owner can have.
            pub fn sets(&self) -> Vec<ItemSet> {
                let mut sets = Vec::new();
                $(sets.extend(keys_of(self).map(|($($key,)?)| ItemSet::$set $(($key))?));)+
                sets
            }
        }
    };
}

item_sets! {
    /// An item for each held account, paused provider and suppressed address.
    SendingStops = "sending-stops", "held senders and paused providers"
        { packed: packed_by!(sending_stops) }
    /// An item for each domain with an MTA-STS policy.
    StsPolicies = "mta-sts-policies", "the MTA-STS policies"
        { is_copied: false, packed: packed_by!(sts_policies) }
    /// An item for each process that counts TLS sessions. Packing adds them up to a single one.
    TlsSessions = "tls-sessions", "the TLS sessions"
        { is_copied: false, page_size: 8, packed: packed_by!(tls_sessions) }
    /// An item for each key that signs return addresses of forwarded mail.
    ForwardingKeys = "forwarding-keys", "the keys for forwarded mail"
        { packed: packed_by!(forwarding_keys) }
    /// An item for each account that has logged in, in one of several sets.
    LastLogins(shard: u8) = "last-logins/{shard}", "the last logins" { is_rewritten: false }
    /// An item for each network and local user that sends as an account.
    Relays = "relays", "the relays" {}
    /// For how many days removed messages are kept. `copy` has a step of its own for that.
    Trash = "trash", "the days of the trash" { is_copied: false }
    /// An item for each key that has encrypted mail, and one that names the current key. `copy` has
    /// a step of its own for that.
    MailKeys = "mail-keys", "the IDs of the keys for mail" { is_copied: false }
    /// The last count of the messages of each key.
    MailKeyCounts = "mail-key-counts", "the count of encrypted messages" { is_copied: false }
    /// An item for each rule of the server about incoming mail.
    ServerRules = "server-rules", "the rules for incoming mail" {}
    /// An item for each removed alias, with the only account to which it led.
    RemovedAliases = "removed-aliases", "the removed aliases" {}
    /// An item for each day and process that has received mail from other servers.
    InboundCounts = "inbound-counts", "the counts of incoming mail"
        { is_copied: false, is_rewritten: false }
    /// An item for each name with an ordered certificate, and one for the key that orders them.
    Certificates = "certificates", "the certificates" {}
    /// An item for each name for which a certificate was ordered, with the result.
    CertificateOrders = "certificate-orders", "the orders of certificates" {}
    /// An item for each process, with its traffic in the last hour.
    TrafficOfHour = "traffic-of-hour", "the traffic" { is_copied: false, is_rewritten: false }
    /// An item for each process, with its traffic in the last day.
    TrafficOfDay = "traffic-of-day", "the traffic" { is_copied: false, is_rewritten: false }
    /// An item for each process, with its traffic in the last week.
    TrafficOfWeek = "traffic-of-week", "the traffic" { is_copied: false, is_rewritten: false }
    /// An item for each process, with its traffic in the last month.
    TrafficOfMonth = "traffic-of-month", "the traffic" { is_copied: false, is_rewritten: false }
    /// An item for each process in a cluster, with its name, version and failed logins.
    NodeReports = "node-reports", "the reports of nodes" { is_copied: false }
    /// An item for each source, account and administrator that all nodes have to unblock.
    Unblocks = "unblocks", "the unblocked logins" { is_copied: false, is_rewritten: false }
    /// When a node was last running, and the last long period in which all nodes were down.
    Downtime = "downtime", "the last downtime" { is_copied: false }
    /// An item for each queue entry that the last pass of a move has copied, or begun to copy.
    MovedEntries = "moved-entries", "the copied queue entries"
        { is_copied: false, is_rewritten: false, page_size: LARGE_PAGE_SIZE }
    /// The problems that the administrators were told of, and the times of the last notices.
    Notices = "notices", "the last notices" { is_copied: false }
    /// The addresses of `notices.to` whose domains are or were hosted here, and since when.
    LocalNoticeAddresses = "local-notice-addresses", "the addresses for notices" {}
    /// An item for each job, with its last run.
    JobRuns = "job-runs", "the runs of jobs" { is_copied: false, is_rewritten: false }
    /// An item for each domain whose DNS records are not known to be right.
    DnsFindings = "dns-findings", "the results of DNS checks"
        { is_copied: false, is_rewritten: false, page_size: LARGE_PAGE_SIZE }

    /// An item for each DKIM key of a domain, which is given in its canonical form.
    SigningKeys(domain: Domain) = "signing/{domain}", "the signing keys of the domain"
        { packed: packed_by!(signing_keys) }
    /// An item for each rule of a domain about incoming mail.
    DomainRules(domain: DomainGeneration) = "domain-rules/{domain}", "the rules of the domain" {}

    /// An item for each rule of an account about incoming mail.
    AccountRules(id: AccountId) = "account-rules/{id}", "the rules of the account"
        { is_changed_by_users: true }
    /// An item for each folder of an account besides its INBOX. `copy` has a step of its own.
    MailFolders(id: AccountId) = "folders/{id}", "the list of folders"
        { is_copied: false, page_size: LARGE_PAGE_SIZE }
    /// An item for each name of a folder to which a user has subscribed, or not any more.
    Subscriptions(id: AccountId) = "subscriptions/{id}", "the subscribed folders"
        { page_size: LARGE_PAGE_SIZE }
    /// An item for each message that an import has found in a mailbox.
    ImportedMessages(id: AccountId) = "imported/{id}", "the imported messages"
        { page_size: LARGE_PAGE_SIZE, packed: packed_by!(imports) }
    /// An item for each imported message that was removed from a mailbox.
    RemovedImports(id: AccountId) = "removed-imports/{id}", "the imported messages"
        { is_rewritten: false, page_size: LARGE_PAGE_SIZE }
    /// An item for each folder that an import has found, with the folder that gets its mail here.
    ImportedFolders(id: AccountId) = "imported-folders/{id}", "the imported folders"
        { page_size: LARGE_PAGE_SIZE }
    /// An item for each imported folder with its old UIDs, until the mailbox is opened.
    ImportedUids(id: AccountId) = "imported-uids/{id}", "the imported UIDs" { page_size: 4 }
    /// An item for each folder that was opened after a restore, and one for the first import
    /// of folders, each with the epoch of that time.
    UidEpochs(id: AccountId) = "uid-epochs/{id}", "the epochs of UIDs" { is_copied: false }
    /// An item for each message that IMAP could not send, with the time of the last attempt.
    RefusedMessages(id: AccountId) = "refused-messages/{id}", "the messages that IMAP has refused"
        { is_copied: false, is_rewritten: false }
    /// An item for each imported message of a mailbox and each source that has it.
    ImportOrigins(id: AccountId) = "import-origins/{id}", "the origins of imported messages"
        { is_rewritten: false, page_size: LARGE_PAGE_SIZE }
    /// The last warning that a mailbox has got about its quota.
    QuotaWarning(id: AccountId) = "quota-warning/{id}", "the last quota warning" {}
    /// An item for each session and each forward code of an account on the users' page.
    UserPage(id: AccountId) = "user-page/{id}", "the sessions of the users' page"
        { is_copied: false }
}

/// The fields of a variant of [`ItemSet`]. Their type decides who owns such sets.
trait SetKey: Sized {
    fn of(owner: &SetOwner) -> Vec<Self>;
}

fn keys_of<K: SetKey>(owner: &SetOwner) -> impl Iterator<Item = K> {
    K::of(owner).into_iter()
}

macro_rules! set_keys {
    ($($key:ty: $owner:pat => $keys:expr,)+) => {
        $(impl SetKey for $key {
            fn of(owner: &SetOwner) -> Vec<Self> {
                match owner {
                    $owner => Vec::from_iter($keys),
                    _ => Vec::new(),
                }
            }
        })+
    };
}

set_keys! {
    (): SetOwner::Server => [()],
    (u8,): SetOwner::Server => (0..crate::sets::last_logins::SHARDS).map(|shard| (shard,)),
    (Domain,): SetOwner::Domain(domain) => [(domain.name.clone(),)],
    (DomainGeneration,): SetOwner::Domain(domain) => [(domain.clone(),)],
    (AccountId,): SetOwner::Account(id) => [(*id,)],
}
