//! The records of domains, addresses and accounts, and their format.
//!
//! The format is JSON: the records are few and small, an administrator can read them, and a field
//! that is added later has its default in old records. Their settings are declared in
//! `changes/settings.rs`.

use cassmail_mail::{AccountId, Address, Domain, UnixTime};
use serde::{Deserialize, Serialize};

use crate::directory::caps::Caps;
use crate::directory::forwards::{Deputy, DeputyJson, Forwarding, ForwardingJson};
use crate::directory::login_services::ServiceSet;
use crate::directory::quota::Quota;
use crate::directory::retention::Retention;
use crate::directory::self_service::SelfService;
use crate::directory::sending_limits::SendingLimits;
use crate::directory::sts_setting::{OwnStsMode, StsSetting};
use crate::traits::small_records::{ListedKind, Record};

/// A hosted domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DomainEntry {
    /// The domain's name.
    pub name: Domain,
    /// The recipient of mail for postmaster and abuse, if these addresses do not exist.
    pub postmaster: Option<Address>,
    /// The catch-all address; without one, mail for unknown addresses is refused.
    pub catch_all: Option<Address>,
    /// The retention of its mail, where it differs from the configuration.
    pub retention: Retention,
    /// The quota of its accounts, where it differs from the configuration.
    pub quota: Quota,
    /// The domain whose alias it is: each address here means the same one there. An alias has no
    /// accounts and no settings of its own.
    pub alias_of: Option<Domain>,
    /// The URL of the POP3 server from which its accounts move here. Their first login is checked
    /// there, and imports their mailbox.
    pub old_server: Option<String>,
    /// Whether it is suspended: its mail and the logins of its accounts are refused.
    pub is_disabled: bool,
    /// The sending limits of its accounts, where they differ from the configuration.
    pub sending_limits: SendingLimits,
    /// How much may be created in it.
    pub caps: Caps,
    /// Whether it may have [`InboundRules`](crate::sets::InboundRules); mail reads them only then.
    /// It is set before the first rule and never cleared, so that no rule is missed.
    pub has_inbound_rules: bool,
    /// For how many days the trash keeps its mail, if that differs from the server; 0 for none.
    pub trash_days: Option<u16>,
    /// What its users may change themselves.
    pub self_service: SelfService,
    /// Its MTA-STS setting, if one was ever made. A policy belongs to a name in the DNS, so an
    /// alias has its own.
    pub mta_sts: Option<StsSetting>,
    /// See [`DomainGeneration::number`](crate::sets::DomainGeneration::number).
    pub generation: u64,
}

/// The record of an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressEntry {
    /// An account.
    Account {
        /// The id of the account and its maildrop. It is derived from the first address of the
        /// account, which may have been renamed since.
        id: AccountId,
        /// The generation of the account at this address.
        generation: u64,
    },
    /// An alias for other addresses.
    Alias {
        /// The addresses that it delivers to. Removals on both sides of a cut can leave none.
        targets: Vec<Address>,
        /// Who may write to it.
        senders: AliasSenders,
        /// The generation of the last account at this address, zero if there was none.
        generation: u64,
    },
    /// A removed account or alias; kept so that generations only grow.
    Removed {
        /// The generation of the last account at this address, zero if there was none.
        generation: u64,
    },
}

/// Who may write to an alias.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AliasSenders {
    /// Everyone.
    #[default]
    Anyone,
    /// Users of this server who have logged in.
    LoggedIn,
}

/// Selects the addresses that are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressFilter {
    /// All accounts and aliases.
    InUse,
    /// Accounts.
    Accounts,
    /// Aliases.
    Aliases,
}

/// Whether an account is enabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccountState {
    /// Mail is accepted, and logins are possible.
    Enabled,
    /// Mail and logins are refused; the stored mail stays.
    Disabled,
}

/// The data of an account, except for its credentials.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Profile {
    /// The account's address.
    pub address: Address,
    /// Whether it is enabled.
    pub state: AccountState,
    /// When it was created.
    pub created_at: UnixTime,
    /// The retention of its mail, where it differs from its domain's.
    pub retention: Retention,
    /// The quota, where it differs from its domain's.
    pub quota: Quota,
    /// The account's mail is still imported from another server. New mail is accepted, but its
    /// owner cannot fetch any: mail programs that see an incomplete list download everything again
    /// later.
    pub awaits_import: bool,
    /// The deputies that get a copy of the account's new mail.
    pub deputies: Vec<Deputy>,
    /// The old server of its domain has accepted its password, so each login looks for new mail
    /// there.
    pub has_old_mailbox: bool,
    /// The account's name on the old server, if it was renamed during its move.
    pub old_login: Option<Address>,
    /// Whether logins are refused, although it receives mail.
    pub logins_disabled: bool,
    /// Where its new mail is forwarded.
    pub forwarding: Option<Forwarding>,
    /// The account's sending limits, where they differ from its domain's.
    pub sending_limits: SendingLimits,
    /// Whether it may have [`InboundRules`](crate::sets::InboundRules); mail reads them only then.
    /// It is set before the first rule and never cleared, so that no rule is missed.
    pub has_inbound_rules: bool,
}

/// The passwords and keys of an account. `Debug` does not show them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    /// The argon2id hash in the PHC string format, salt included; until the first login the hash of
    /// another server; `*` if no password is set; or [`LDAP_MARKER`].
    pub password_hash: String,
    /// The keys for SCRAM-SHA-256 in the format of RFC 5803, created from the same password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scram_sha_256: Option<String>,
    /// App passwords, each for one device or program, in the order of their creation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub app_passwords: Vec<AppPassword>,
    /// The SCRAM-SHA-256 keys of the last passwords that were changed or removed. They allow no
    /// login: they tell a device with an old password from an attacker who guesses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former: Vec<FormerPassword>,
    /// Changed to end all sessions: a session lasts only while this is what it was at its login.
    /// The hash cannot show a new password, since a login may replace it with a better one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub session_epoch: u64,
    /// The ID of the LDAP entry to which the account is known to belong. An ID in the hash alone
    /// may be that of a former directory, since versions before 0.5.0 did not compare it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ldap_entry: Option<String>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The hash of an account without a password, as in crypt(5).
const NO_PASSWORD: &str = "*";

/// What an account whose password is in LDAP has in place of a hash. The ID of its entry may
/// follow, in hexadecimal digits.
pub const LDAP_MARKER: &str = "{LDAP}";

/// What follows [`LDAP_MARKER`]; none for any other hash.
pub fn ldap_entry_id(hash: &str) -> Option<&str> {
    hash.strip_prefix(LDAP_MARKER)
        .filter(|id| id.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

/// A former password, which allows no login. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerPassword {
    /// The keys of the former password for SCRAM-SHA-256.
    pub scram_sha_256: String,
    /// When it was changed or removed, in microseconds since 1970.
    pub ended_at: u64,
}

/// An app password: created by the server for one device or program. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppPassword {
    /// The name that its owner gave it. Only changes at two nodes can give two the same name.
    pub name: String,
    /// The services that accept it.
    #[serde(flatten)]
    pub services: ServiceSet,
    /// SHA-256 of the password, in hexadecimal. The password is random and has more than a hundred
    /// bits, so it cannot be found by trying, however fast the hash is.
    pub sha_256: String,
    /// The keys of the app password for SCRAM-SHA-256, with the same salt and iterations as the
    /// account's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scram_sha_256: Option<String>,
    /// When it was created, in microseconds since 1970.
    pub created_at: u64,
}

/// A record that cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[error("failed to decode the record of {record}")]
pub struct RecordError {
    record: &'static str,
    #[source]
    source: Box<dyn std::error::Error + Send + Sync>,
}

impl AddressEntry {
    /// The generation of the last account at this address.
    pub fn generation(&self) -> u64 {
        match self {
            Self::Account { generation, .. }
            | Self::Alias { generation, .. }
            | Self::Removed { generation } => *generation,
        }
    }

    /// Raises the generation to at least `to`; an account keeps its own.
    pub(crate) fn raise_generation(&mut self, to: u64) {
        match self {
            Self::Account { .. } => {}
            Self::Alias { generation, .. } | Self::Removed { generation } => {
                *generation = to.max(*generation);
            }
        }
    }

    /// Whether it is an alias that delivers to this address alone.
    pub fn is_alias_of(&self, target: &Address) -> bool {
        matches!(self, Self::Alias { targets, .. } if targets == std::slice::from_ref(target))
    }

    /// Who may write to the address.
    pub fn senders(&self) -> AliasSenders {
        match self {
            Self::Alias { senders, .. } => *senders,
            Self::Account { .. } | Self::Removed { .. } => AliasSenders::Anyone,
        }
    }

    /// Whether the address is free, and has had an account.
    pub fn is_vacated(&self) -> bool {
        matches!(self, Self::Removed { generation: 1.. })
    }

    /// Whether it is an account or an alias.
    pub fn is_in_use(&self) -> bool {
        !matches!(self, Self::Removed { .. })
    }
}

impl AddressFilter {
    /// Whether the filter selects an address.
    pub fn matches(self, entry: &AddressEntry) -> bool {
        match self {
            Self::InUse => entry.is_in_use(),
            Self::Accounts => matches!(entry, AddressEntry::Account { .. }),
            Self::Aliases => matches!(entry, AddressEntry::Alias { .. }),
        }
    }
}

impl Credentials {
    /// Credentials with only a password hash.
    pub fn of_hash(password_hash: impl Into<String>) -> Self {
        Self {
            password_hash: password_hash.into(),
            scram_sha_256: None,
            app_passwords: Vec::new(),
            former: Vec::new(),
            session_epoch: 0,
            ldap_entry: None,
        }
    }

    /// Credentials that allow no login until a password is set.
    pub fn without_password() -> Self {
        Self::of_hash(NO_PASSWORD)
    }

    /// Whether a password is set.
    pub fn has_password(&self) -> bool {
        self.password_hash != NO_PASSWORD
    }

    /// Whether the password is in LDAP.
    pub fn uses_ldap(&self) -> bool {
        ldap_entry_id(&self.password_hash).is_some()
    }

    /// The ID of an LDAP entry that stands in place of the hash.
    pub fn stored_ldap_entry(&self) -> Option<&str> {
        ldap_entry_id(&self.password_hash).filter(|id| !id.is_empty())
    }

    /// The ID of the only LDAP entry that may log in; none if any entry with the address may.
    pub fn enforced_ldap_entry(&self) -> Option<&str> {
        self.stored_ldap_entry()
            .filter(|id| self.ldap_entry.as_deref() == Some(id))
    }

    /// Remembers the keys of a password that was changed or removed, if it had some.
    pub fn note_former(&mut self, scram_sha_256: Option<String>, ended_at: UnixTime) {
        /// Number of former passwords that are remembered.
        const MAX_FORMER_PASSWORDS: usize = 4;
        let Some(scram_sha_256) = scram_sha_256 else {
            return;
        };
        self.former.push(FormerPassword {
            scram_sha_256,
            ended_at: ended_at.as_micros(),
        });
        let too_many = self.former.len().saturating_sub(MAX_FORMER_PASSWORDS);
        self.former.drain(..too_many);
    }
}

impl std::fmt::Debug for AppPassword {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AppPassword")
            .field("name", &self.name)
            .field("services", &self.services)
            .finish_non_exhaustive()
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Credentials(...)")
    }
}

/// The JSON format on disk, separate from the public types, so that either can change alone.
mod json {
    use super::{
        AccountState, AliasSenders, Deserialize, Quota, Retention, SendingLimits, Serialize,
        is_default,
    };

    #[derive(Serialize, Deserialize)]
    pub(super) struct Domain {
        pub(super) name: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) postmaster: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) catch_all: Option<String>,
        #[serde(default, skip_serializing_if = "Retention::is_inherited")]
        pub(super) retention: Retention,
        #[serde(default, skip_serializing_if = "Quota::is_inherited")]
        pub(super) quota: Quota,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) alias_of: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) old_server: Option<String>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) disabled: bool,
        #[serde(default, skip_serializing_if = "SendingLimits::is_inherited")]
        pub(super) sending_limits: SendingLimits,
        #[serde(default, skip_serializing_if = "super::Caps::are_none")]
        pub(super) caps: super::Caps,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) has_inbound_rules: bool,
        #[serde(default, skip_serializing_if = "is_default")]
        pub(super) self_service: super::SelfService,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) trash_days: Option<u16>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) mta_sts: Option<StsSetting>,
        #[serde(default, skip_serializing_if = "is_default")]
        pub(super) generation: u64,
    }

    #[derive(Serialize, Deserialize)]
    pub(crate) struct StsSetting {
        pub(super) mode: super::OwnStsMode,
        pub(super) mx: Vec<String>,
        pub(super) changed_at: u64,
    }

    /// The kind of an address.
    #[derive(Clone, Copy, Serialize, Deserialize)]
    #[serde(rename_all = "lowercase")]
    pub(super) enum AddressKind {
        Account,
        Alias,
        Removed,
    }

    /// The fields of all kinds. For an enum with an internal tag, serde would first copy all
    /// fields, and a record is read for each recipient and for each entry of a list.
    #[derive(Serialize, Deserialize)]
    pub(super) struct Address {
        pub(super) kind: AddressKind,
        /// Only for an account.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) id: Option<[u8; 16]>,
        /// Only for an alias.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) targets: Option<Vec<String>>,
        #[serde(default, skip_serializing_if = "is_default")]
        pub(super) senders: AliasSenders,
        pub(super) generation: u64,
    }

    #[derive(Serialize, Deserialize)]
    #[expect(clippy::struct_excessive_bools, reason = "independent settings")]
    pub(super) struct Profile {
        pub(super) address: String,
        pub(super) state: AccountState,
        pub(super) created_at: u64,
        #[serde(default, skip_serializing_if = "Retention::is_inherited")]
        pub(super) retention: Retention,
        #[serde(default, skip_serializing_if = "Quota::is_inherited")]
        pub(super) quota: Quota,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) awaits_import: bool,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub(super) deputies: Vec<super::DeputyJson>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) has_old_mailbox: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) old_login: Option<String>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) logins_disabled: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) forwarding: Option<super::ForwardingJson>,
        #[serde(default, skip_serializing_if = "SendingLimits::is_inherited")]
        pub(super) sending_limits: SendingLimits,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) has_inbound_rules: bool,
    }
}

impl DomainEntry {
    /// A domain with default settings.
    pub fn new(name: Domain) -> Self {
        Self {
            name,
            postmaster: None,
            catch_all: None,
            retention: Retention::default(),
            quota: Quota::default(),
            alias_of: None,
            old_server: None,
            is_disabled: false,
            sending_limits: SendingLimits::default(),
            caps: Caps::default(),
            has_inbound_rules: false,
            trash_days: None,
            self_service: SelfService::default(),
            mta_sts: None,
            generation: 0,
        }
    }

    /// An alias of another domain.
    pub fn alias(name: Domain, of: Domain) -> Self {
        Self {
            alias_of: Some(of),
            ..Self::new(name)
        }
    }
}

impl Record for DomainEntry {
    const KIND: ListedKind = ListedKind::Domain;

    type Name = Domain;

    fn name(&self) -> &Domain {
        &self.name
    }

    fn encode(&self) -> Vec<u8> {
        encode(&json::Domain {
            name: self.name.to_string(),
            postmaster: self.postmaster.as_ref().map(ToString::to_string),
            catch_all: self.catch_all.as_ref().map(ToString::to_string),
            retention: self.retention,
            quota: self.quota,
            alias_of: self.alias_of.as_ref().map(ToString::to_string),
            old_server: self.old_server.clone(),
            disabled: self.is_disabled,
            sending_limits: self.sending_limits,
            caps: self.caps,
            has_inbound_rules: self.has_inbound_rules,
            self_service: self.self_service,
            trash_days: self.trash_days,
            mta_sts: self.mta_sts.as_ref().map(StsSetting::to_json),
            generation: self.generation,
        })
    }

    fn decode(record: &[u8]) -> Result<Self, RecordError> {
        let json: json::Domain = decode("a domain", record)?;
        let optional = |text: Option<String>| text.map(|text| parse("a domain", &text)).transpose();
        let alias_of = json.alias_of.map(|text| parse("a domain", &text));
        Ok(Self {
            name: parse("a domain", &json.name)?,
            postmaster: optional(json.postmaster)?,
            catch_all: optional(json.catch_all)?,
            retention: json.retention,
            quota: json.quota,
            alias_of: alias_of.transpose()?,
            old_server: json.old_server,
            is_disabled: json.disabled,
            sending_limits: json.sending_limits,
            caps: json.caps,
            has_inbound_rules: json.has_inbound_rules,
            self_service: json.self_service,
            trash_days: json.trash_days,
            mta_sts: json.mta_sts.as_ref().map(StsSetting::of_json).transpose()?,
            generation: json.generation,
        })
    }
}

impl StsSetting {
    pub(crate) fn to_json(&self) -> json::StsSetting {
        json::StsSetting {
            mode: self.mode,
            mx: self.mx.iter().map(ToString::to_string).collect(),
            changed_at: self.changed_at.as_micros(),
        }
    }

    fn of_json(json: &json::StsSetting) -> Result<Self, RecordError> {
        let mx = json.mx.iter().map(|name| parse("a domain", name));
        Ok(Self {
            mode: json.mode,
            mx: mx.collect::<Result<_, _>>()?,
            changed_at: UnixTime::from_micros(json.changed_at),
        })
    }
}

impl AddressEntry {
    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        use json::AddressKind::{Account, Alias, Removed};
        let (kind, id, targets) = match self {
            Self::Account { id, .. } => (Account, Some(id.to_key()), None),
            Self::Alias { targets, .. } => {
                let targets = targets.iter().map(ToString::to_string);
                (Alias, None, Some(targets.collect()))
            }
            Self::Removed { .. } => (Removed, None, None),
        };
        encode(&json::Address {
            kind,
            id,
            targets,
            senders: self.senders(),
            generation: self.generation(),
        })
    }

    /// Decodes a record.
    pub fn decode(record: &[u8]) -> Result<Self, RecordError> {
        const RECORD: &str = "an address";
        let json: json::Address = decode(RECORD, record)?;
        let missing = |field: &str| RecordError {
            record: RECORD,
            source: format!("it has no {field}").into(),
        };
        let generation = json.generation;
        Ok(match json.kind {
            json::AddressKind::Account => Self::Account {
                id: AccountId::from_key(json.id.ok_or_else(|| missing("id"))?),
                generation,
            },
            json::AddressKind::Alias => {
                let targets = json.targets.ok_or_else(|| missing("targets"))?;
                let targets = targets.iter().map(|target| parse(RECORD, target));
                Self::Alias {
                    targets: targets.collect::<Result<_, _>>()?,
                    senders: json.senders,
                    generation,
                }
            }
            json::AddressKind::Removed => Self::Removed { generation },
        })
    }
}

impl Profile {
    /// An enabled account without settings of its own.
    pub fn new(address: Address, created_at: UnixTime) -> Self {
        Self {
            address,
            state: AccountState::Enabled,
            created_at,
            retention: Retention::default(),
            quota: Quota::default(),
            awaits_import: false,
            deputies: Vec::new(),
            has_old_mailbox: false,
            old_login: None,
            logins_disabled: false,
            forwarding: None,
            sending_limits: SendingLimits::default(),
            has_inbound_rules: false,
        }
    }

    /// Whether the account's own settings allow logins. Its domain may still be disabled.
    pub fn allows_logins(&self) -> bool {
        self.state == AccountState::Enabled && !self.logins_disabled
    }

    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        encode(&json::Profile {
            address: self.address.to_string(),
            state: self.state,
            created_at: self.created_at.as_micros(),
            retention: self.retention,
            quota: self.quota,
            awaits_import: self.awaits_import,
            deputies: self.deputies.iter().map(Deputy::to_json).collect(),
            has_old_mailbox: self.has_old_mailbox,
            old_login: self.old_login.as_ref().map(ToString::to_string),
            logins_disabled: self.logins_disabled,
            forwarding: self.forwarding.as_ref().map(Forwarding::to_json),
            sending_limits: self.sending_limits,
            has_inbound_rules: self.has_inbound_rules,
        })
    }

    /// Decodes a record.
    pub fn decode(record: &[u8]) -> Result<Self, RecordError> {
        let json: json::Profile = decode("an account", record)?;
        let deputies = json.deputies.iter().map(Deputy::of_json);
        let old_login = json.old_login.map(|text| parse("an account", &text));
        let forwarding = json.forwarding.as_ref().map(Forwarding::of_json);
        Ok(Self {
            address: parse("an account", &json.address)?,
            state: json.state,
            created_at: UnixTime::from_micros(json.created_at),
            retention: json.retention,
            quota: json.quota,
            awaits_import: json.awaits_import,
            deputies: deputies.collect::<Result<_, _>>()?,
            has_old_mailbox: json.has_old_mailbox,
            old_login: old_login.transpose()?,
            logins_disabled: json.logins_disabled,
            forwarding: forwarding.transpose()?,
            sending_limits: json.sending_limits,
            has_inbound_rules: json.has_inbound_rules,
        })
    }
}

impl Credentials {
    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// Decodes a record.
    pub fn decode(record: &[u8]) -> Result<Self, RecordError> {
        crate::directory::changes::passwords::decode_credentials(record)
    }
}

/// Encodes a record as JSON; all keys of its maps are valid in JSON, so it cannot fail.
pub(crate) fn encode(json: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(json).unwrap_or_default()
}

pub(crate) fn decode<'a, T: Deserialize<'a>>(
    record: &'static str,
    bytes: &'a [u8],
) -> Result<T, RecordError> {
    serde_json::from_slice(bytes).map_err(|source| RecordError {
        record,
        source: source.into(),
    })
}

pub(crate) fn parse<T>(record: &'static str, text: &str) -> Result<T, RecordError>
where
    T: std::str::FromStr,
    T::Err: std::error::Error + Send + Sync + 'static,
{
    text.parse().map_err(|source: T::Err| RecordError {
        record,
        source: source.into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::directory::Bound;
    use crate::directory::LoginService;

    fn address(text: &str) -> Address {
        text.parse().unwrap()
    }

    #[test]
    fn records_are_decoded_as_they_were_encoded() {
        let retention = Retention {
            days: Some(Bound::from(30)),
            messages: Some(Bound::None),
            octets: None,
        };
        let quota = Quota {
            messages: Some(Bound::from(1000)),
            octets: Some(Bound::None),
        };
        let sending_limits = SendingLimits {
            messages: Some(Bound::None),
            recipients: None,
            remote_recipients: Some(Bound::from(3000)),
        };
        let domain = DomainEntry {
            is_disabled: true,
            sending_limits,
            retention,
            quota,
            postmaster: Some(address("alice@example.org")),
            old_server: Some("pop3s://pop.example.net".to_owned()),
            ..DomainEntry::new("example.org".parse().unwrap())
        };
        assert_eq!(DomainEntry::decode(&domain.encode()).unwrap(), domain);
        let alias = DomainEntry::alias("example.net".parse().unwrap(), domain.name);
        assert_eq!(DomainEntry::decode(&alias.encode()).unwrap(), alias);
        let id = AccountId::of(&address("alice@example.org"), 3);
        for entry in [
            AddressEntry::Account { id, generation: 3 },
            AddressEntry::Alias {
                targets: vec![address("\"a b\"@x.example")],
                senders: AliasSenders::LoggedIn,
                generation: 0,
            },
            AddressEntry::Removed { generation: 7 },
        ] {
            assert_eq!(AddressEntry::decode(&entry.encode()).unwrap(), entry);
        }
        let profile = Profile {
            address: address("alice@example.org"),
            state: AccountState::Disabled,
            created_at: UnixTime::from_micros(5),
            retention,
            quota,
            awaits_import: true,
            deputies: [None, Some(UnixTime::from_micros(7))]
                .map(|until| Deputy::new(address("bob@example.org"), until))
                .to_vec(),
            has_old_mailbox: true,
            old_login: Some(address("al@example.org")),
            logins_disabled: true,
            forwarding: Some(Forwarding {
                targets: vec![crate::directory::Target {
                    address: address("alice@far.example"),
                    binding: crate::directory::Binding::Address,
                }],
                keeps_copy: true,
            }),
            sending_limits,
            has_inbound_rules: false,
        };
        assert_eq!(Profile::decode(&profile.encode()).unwrap(), profile);
    }

    #[test]
    fn address_records_keep_their_format() {
        let id = AccountId::from_key([7; 16]);
        let targets = vec!["a@example.org".parse().unwrap()];
        let all = [
            (
                AddressEntry::Account { id, generation: 2 },
                r#"{"kind":"account","id":[7,7,7,7,7,7,7,7,7,7,7,7,7,7,7,7],"generation":2}"#,
            ),
            (
                AddressEntry::Alias {
                    targets,
                    senders: AliasSenders::Anyone,
                    generation: 0,
                },
                r#"{"kind":"alias","targets":["a@example.org"],"generation":0}"#,
            ),
            (
                AddressEntry::Removed { generation: 1 },
                r#"{"kind":"removed","generation":1}"#,
            ),
        ];
        for (entry, record) in all {
            assert_eq!(String::from_utf8(entry.encode()).unwrap(), record);
            assert_eq!(AddressEntry::decode(record.as_bytes()).unwrap(), entry);
        }
        for missing in ["account", "alias"] {
            let record = format!(r#"{{"kind":"{missing}","generation":1}}"#);
            assert!(
                AddressEntry::decode(record.as_bytes()).is_err(),
                "{missing}"
            );
        }
    }

    #[test]
    fn records_without_retention_and_quota_keep_their_format() {
        let record = br#"{"name":"example.org"}"#;
        let domain = DomainEntry::decode(record).unwrap();
        assert!(domain.retention.is_inherited() && domain.quota.is_inherited());
        assert_eq!(domain.encode(), record);
        let record = br#"{"address":"a@example.org","state":"enabled","created_at":5}"#;
        let profile = Profile::decode(record).unwrap();
        assert!(profile.retention.is_inherited() && profile.quota.is_inherited());
        assert_eq!(profile.encode(), record);
    }

    #[test]
    fn self_service_and_mta_sts_keep_their_format() {
        let record = concat!(
            r#"{"name":"example.org","self_service":"with-forwarding","#,
            r#""mta_sts":{"mode":"enforce","mx":["mx.example.org"],"changed_at":5}}"#
        );
        let domain = DomainEntry {
            self_service: SelfService::WithForwarding,
            mta_sts: Some(StsSetting {
                mode: OwnStsMode::Enforce,
                mx: vec!["mx.example.org".parse().unwrap()],
                changed_at: UnixTime::from_micros(5),
            }),
            ..DomainEntry::new("example.org".parse().unwrap())
        };
        assert_eq!(DomainEntry::decode(record.as_bytes()).unwrap(), domain);
        assert_eq!(domain.encode(), record.as_bytes());
    }

    #[test]
    fn a_damaged_record_is_an_error_that_names_it() {
        let error = Profile::decode(b"{\"address\":1}").unwrap_err();
        assert_eq!(
            error.to_string(),
            "failed to decode the record of an account"
        );
    }

    fn for_a_phone() -> AppPassword {
        AppPassword {
            name: "phone".to_owned(),
            services: ServiceSet::from_iter([LoginService::Pop3, LoginService::Imap]),
            sha_256: "5ec2e7".to_owned(),
            scram_sha_256: None,
            created_at: 5,
        }
    }

    #[test]
    fn credentials_are_decoded_as_they_were_encoded() {
        let credentials = Credentials {
            scram_sha_256: Some("SCRAM-SHA-256$...".to_owned()),
            app_passwords: vec![for_a_phone()],
            ..Credentials::of_hash("$argon2id$")
        };
        let read = Credentials::decode(&credentials.encode()).unwrap();
        assert!(read == credentials);
    }

    /// Records from before there were app passwords.
    #[test]
    fn fields_that_were_added_later_may_be_missing() {
        let old = br#"{"password_hash":"$argon2id$"}"#;
        let read = Credentials::decode(old).unwrap();
        assert!(read == Credentials::of_hash("$argon2id$"));
        assert_eq!(read.encode(), old);
    }

    #[test]
    fn credentials_do_not_print() {
        assert!(!format!("{:?}", for_a_phone()).contains("5ec2e7"));
        let credentials = Credentials::of_hash("$argon2id$secret");
        assert!(!format!("{credentials:?}").contains("secret"));
    }
}
