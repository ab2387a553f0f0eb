//! Administrators, API tokens and their permissions. They change while the server runs.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use cassmail_mail::{Domain, UnixTime};
use serde::{Deserialize, Serialize};

use crate::directory::record::{RecordError, decode, encode, parse};
use crate::directory::roles::{Extra, Role};
use crate::traits::small_records::{ListedKind, Record};

/// The name by which an administrator logs in, in lower case.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AdminName(String);

/// The text is not a valid name of an administrator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected 1 to 64 of the characters a-z, 0-9, @, ., +, - and _ as the name of an administrator"
)]
pub struct AdminNameError;

/// The public id of an API token.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TokenId(String);

/// The text is not a valid id of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected 16 of the characters a-z and 2-9 as the ID of a token")]
pub struct TokenIdError;

/// Declares the scopes with their names.
macro_rules! scopes {
    ($($(#[doc = $doc:literal])+ $scope:ident = $name:literal,)+) => {
        /// A permission to read or to change a part of the administration.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Scope { $($(#[doc = $doc])+ $scope,)+ }

        impl Scope {
            /// All scopes.
            pub const ALL: &[Self] = &[$(Self::$scope),+];

            /// The scope's name.
            pub fn name(self) -> &'static str {
                match self { $(Self::$scope => $name,)+ }
            }

            /// The permission in words.
            pub fn meaning(self) -> &'static str {
                match self { $(Self::$scope => concat!($($doc),+),)+ }
            }
        }
    };
}

scopes! {
    /// View domains.
    DomainsRead = "domains:read",
    /// Change postmaster, catch-all and retention of domains; with access to all domains, also
    /// quotas, and add and remove domains.
    DomainsWrite = "domains:write",
    /// View accounts, aliases and the names of app passwords.
    AccountsRead = "accounts:read",
    /// Change accounts, aliases, passwords, app passwords, and quotas up to that of the domain;
    /// with access to all domains, also export password hashes.
    AccountsWrite = "accounts:write",
    /// View mailboxes and read their messages.
    MailRead = "mail:read",
    /// Remove messages from mailboxes.
    MailWrite = "mail:write",
    /// Search the message trace.
    TraceRead = "trace:read",
    /// View store, nodes, certificates and metrics.
    ServiceRead = "service:read",
    /// Back up and check the store, reload the configuration, drain a node.
    ServiceWrite = "service:write",
    /// View blocked logins and open sessions.
    LimitsRead = "limits:read",
    /// Unblock logins.
    LimitsWrite = "limits:write",
    /// View administrators and API tokens.
    AdminsRead = "admins:read",
    /// Create, change and remove administrators and API tokens with no more permissions than your
    /// own.
    AdminsWrite = "admins:write",
    /// Read the audit log.
    AuditRead = "audit:read",
    /// View the mail that waits for other servers.
    QueueRead = "queue:read",
    /// Hold, release, retry and cancel mail that waits for other servers.
    QueueWrite = "queue:write",
    /// Let aliases forward mail to other servers.
    ForwardsWrite = "forwards:write",
    /// Reset passwords of accounts; accounts:write includes this.
    PasswordsWrite = "passwords:write",
}

/// The numbers of scopes in the released versions that did not mark logins with all scopes. Their
/// scopes are the first of [`Scope::ALL`], so a new one belongs at its end.
const UNMARKED_SCOPE_COUNTS: [usize; 2] = [14, 17];

/// The text is not a scope.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown scope {0:?}; list them with: cassmail admin scopes")]
pub struct ScopeError(String);

/// The domains that a login may administer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DomainAccess {
    /// All current and future domains, and the server itself.
    All,
    /// Only these domains.
    Domains(BTreeSet<Domain>),
}

/// The permissions of an administrator or a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rights {
    /// What they allow.
    pub scopes: BTreeSet<Scope>,
    /// The domains where they apply.
    pub domain_access: DomainAccess,
    /// The role whose scopes are among `scopes`.
    pub role: Role,
    /// Whether [`Extra::Senders`] was granted by itself.
    pub allows_foreign_senders: bool,
}

/// The second factor of an administrator. It has no `Debug`, since it is secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecondFactor {
    /// The key for time-based codes (RFC 6238), as [`seal`](crate::seal) has written it.
    pub key: String,
    /// SHA-256 of each recovery code, in hexadecimal.
    pub recovery_codes: Vec<String>,
}

/// An administrator who logs in with a name and a password. `Debug` does not show the password
/// hash.
#[derive(Clone, PartialEq, Eq)]
pub struct Administrator {
    /// The name.
    pub name: AdminName,
    /// The argon2id hash of the password in the PHC string format.
    pub password_hash: String,
    /// The permissions.
    pub rights: Rights,
    /// When it was created.
    pub created_at: UnixTime,
    /// What a login needs besides the password.
    pub second_factor: Option<SecondFactor>,
    /// SHA-256 of recovery codes that were used. Older versions know only the
    /// [`LoginRecord`](crate::directory::LoginRecord), of which a cut can lose a part.
    pub used_recovery_codes: Vec<String>,
    /// The IDs of their tokens that the last change of the password has seen.
    pub kept_tokens: Vec<String>,
}

/// An API token, with which a program logs in. `Debug` does not show its digest.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    /// The token's public id.
    pub id: TokenId,
    /// A note on its purpose, written by its creator.
    pub label: String,
    /// SHA-256 of the secret, in hexadecimal. The secret is random and has 256 bits, so it cannot
    /// be found by trying, however fast the hash is.
    pub sha_256: String,
    /// The most that the token may do; if its owner has lost some permissions since, so has the
    /// token.
    pub rights: Rights,
    /// The administrator who created it; without this administrator it is invalid. None if the
    /// owner of the service created it locally, without a login.
    pub owner: Option<AdminName>,
    /// When its owner was created; none from older versions.
    pub owner_created_at: Option<UnixTime>,
    /// The [`Administrator::password_epoch`] of its owner when it was created; none as long as
    /// older versions could change the password.
    pub password_epoch: Option<u64>,
    /// The token that has created it, then those that have created that one.
    pub created_by: Vec<TokenId>,
    /// When it was created.
    pub created_at: UnixTime,
    /// The time from which on it is invalid.
    pub expires_at: Option<UnixTime>,
}

impl Administrator {
    /// A number that differs for each password that was set.
    pub fn password_epoch(&self) -> u64 {
        xxhash_rust::xxh3::xxh3_64(self.password_hash.as_bytes())
    }
}

impl Token {
    /// Whether this administrator has created it: not an earlier one of the same name, and nobody
    /// with a password that the other side of a cut has withdrawn.
    pub fn is_owned_by(&self, administrator: &Administrator) -> bool {
        self.owner.as_ref() == Some(&administrator.name)
            && self
                .owner_created_at
                .is_none_or(|at| at == administrator.created_at)
            && self.password_epoch.is_none_or(|epoch| {
                epoch == administrator.password_epoch()
                    || administrator.kept_tokens.contains(&self.id.to_string())
            })
    }
}

impl AdminName {
    /// The name.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for AdminName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for AdminName {
    type Err = AdminNameError;

    fn from_str(text: &str) -> Result<Self, AdminNameError> {
        let fits = |b: u8| b.is_ascii_alphanumeric() || b"@.+-_".contains(&b);
        if (1..=64).contains(&text.len()) && text.bytes().all(fits) {
            Ok(Self(text.to_ascii_lowercase()))
        } else {
            Err(AdminNameError)
        }
    }
}

impl TokenId {
    /// Creates an id from random bytes.
    pub fn of(random: [u8; 16]) -> Self {
        const LETTERS: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
        let letter = |octet: u8| char::from(LETTERS[usize::from(octet % 32)]);
        Self(random.into_iter().map(letter).collect())
    }

    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for TokenId {
    type Err = TokenIdError;

    fn from_str(text: &str) -> Result<Self, TokenIdError> {
        let fits = |b: u8| matches!(b, b'a'..=b'z' | b'2'..=b'9');
        if text.len() == 16 && text.bytes().all(fits) {
            Ok(Self(text.to_owned()))
        } else {
            Err(TokenIdError)
        }
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Scope {
    type Err = ScopeError;

    fn from_str(text: &str) -> Result<Self, ScopeError> {
        let mut all = Self::ALL.iter().copied();
        all.find(|scope| scope.name() == text)
            .ok_or_else(|| ScopeError(text.to_owned()))
    }
}

impl DomainAccess {
    /// Whether it includes this domain.
    pub fn has(&self, domain: &Domain) -> bool {
        match self {
            Self::All => true,
            Self::Domains(domains) => domain
                .spellings()
                .iter()
                .any(|spelling| domains.contains(spelling)),
        }
    }

    fn is_within(&self, other: &Self) -> bool {
        match (self, other) {
            (_, Self::All) => true,
            (Self::All, Self::Domains(_)) => false,
            // A login whose last domain was removed belongs to no other customer.
            (Self::Domains(own), Self::Domains(_)) => {
                !own.is_empty() && own.iter().all(|domain| other.has(domain))
            }
        }
    }

    fn and(&self, other: &Self) -> Self {
        match (self, other) {
            (Self::All, one) | (one, Self::All) => one.clone(),
            (Self::Domains(own), Self::Domains(_)) => {
                let both = own.iter().filter(|domain| other.has(domain));
                Self::Domains(both.cloned().collect())
            }
        }
    }
}

impl Rights {
    /// All permissions for all domains.
    pub fn all() -> Self {
        Self::of_role(Role::Full, DomainAccess::All)
    }

    /// These scopes, without a role.
    pub fn of_scopes(scopes: impl IntoIterator<Item = Scope>, domain_access: DomainAccess) -> Self {
        Self {
            scopes: scopes.into_iter().collect(),
            domain_access,
            role: Role::Custom,
            allows_foreign_senders: false,
        }
    }

    /// Whether they include a scope, by itself or as a part of another one.
    pub fn has(&self, scope: Scope) -> bool {
        self.scopes.contains(&scope)
            || (scope == Scope::PasswordsWrite && self.scopes.contains(&Scope::AccountsWrite))
    }

    /// Whether all of these permissions are also in `others`.
    pub fn are_within(&self, others: &Self) -> bool {
        self.scopes.iter().all(|&scope| others.has(scope))
            && (!self.allows_foreign_senders || others.has_extra(Extra::Senders))
            && self.domain_access.is_within(&others.domain_access)
    }

    /// The permissions that are in both.
    #[must_use]
    pub fn and(&self, others: &Self) -> Self {
        let scopes = self.scopes.union(&others.scopes).copied();
        let scopes = scopes.filter(|&scope| self.has(scope) && others.has(scope));
        let mut both = Self::of_scopes(scopes, self.domain_access.and(&others.domain_access));
        both.allows_foreign_senders =
            self.allows_foreign_senders && others.has_extra(Extra::Senders);
        if self.are_within(others) {
            both.role = self.role;
        }
        both
    }
}

impl fmt::Debug for Administrator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Administrator")
            .field("name", &self.name)
            .field("rights", &self.rights)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token")
            .field("id", &self.id)
            .field("label", &self.label)
            .field("rights", &self.rights)
            .finish_non_exhaustive()
    }
}

/// The JSON format on disk.
mod json {
    use super::{Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    pub(crate) struct Rights {
        pub(super) scopes: Vec<String>,
        /// None means all domains.
        pub(super) domains: Option<Vec<String>>,
        /// Whether these are all scopes that its writer knew; earlier versions do not tell.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) has_all_scopes: Option<bool>,
        /// Earlier versions drop it; then the scopes remain.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) role: Option<String>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub(super) foreign_senders: bool,
    }

    #[derive(Serialize, Deserialize)]
    pub(super) struct Administrator {
        pub(super) name: String,
        pub(super) password_hash: String,
        pub(super) rights: Rights,
        pub(super) created_at: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) second_factor: Option<super::SecondFactor>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub(super) used_recovery_codes: Vec<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub(super) kept_tokens: Vec<String>,
    }

    #[derive(Serialize, Deserialize)]
    pub(super) struct ApiToken {
        pub(super) id: String,
        pub(super) label: String,
        pub(super) sha_256: String,
        pub(super) rights: Rights,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) owner: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) owner_created_at: Option<u64>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) password_epoch: Option<u64>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub(super) created_by: Vec<String>,
        pub(super) created_at: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) expires_at: Option<u64>,
    }
}

impl Rights {
    pub(crate) fn to_json(&self) -> json::Rights {
        json::Rights {
            scopes: self.scopes.iter().map(ToString::to_string).collect(),
            domains: match &self.domain_access {
                DomainAccess::All => None,
                DomainAccess::Domains(domains) => {
                    Some(domains.iter().map(ToString::to_string).collect())
                }
            },
            has_all_scopes: Some(Scope::ALL.iter().all(|&scope| self.has(scope))),
            role: (self.role != Role::Custom).then(|| self.role.name().to_owned()),
            foreign_senders: self.allows_foreign_senders,
        }
    }

    /// A login with all scopes of the version that wrote it has all scopes of this one. Otherwise
    /// an upgrade would make it weaker than the logins that it administers. Unknown scopes of a
    /// later version are ignored, so they grant nothing.
    fn read(record: &'static str, json: json::Rights) -> Result<Self, RecordError> {
        let names = json.scopes.iter();
        let mut scopes: BTreeSet<Scope> = names.filter_map(|name| name.parse().ok()).collect();
        let are_all_of_a_version = || {
            let is_version = |count: &usize| scopes.iter().eq(Scope::ALL.iter().take(*count));
            UNMARKED_SCOPE_COUNTS.iter().any(is_version)
        };
        if json.has_all_scopes.unwrap_or_else(are_all_of_a_version) {
            scopes.extend(Scope::ALL);
        }
        let domain_access = match json.domains {
            None => DomainAccess::All,
            Some(names) => {
                let domains = names.iter().map(|name| parse(record, name));
                DomainAccess::Domains(domains.collect::<Result<_, _>>()?)
            }
        };
        // The role may have been set for all domains, before these were narrowed.
        let role = json.role.and_then(|name| name.parse::<Role>().ok());
        let role = role
            .filter(|role| role.fits(&domain_access))
            .unwrap_or(Role::Custom);
        for scope in role.scopes(&DomainAccess::All) {
            scopes.remove(&scope);
        }
        scopes.extend(role.scopes(&domain_access));
        Ok(Self {
            scopes,
            domain_access,
            role,
            allows_foreign_senders: json.foreign_senders,
        })
    }
}

impl Record for Administrator {
    const KIND: ListedKind = ListedKind::Administrator;

    type Name = AdminName;

    fn name(&self) -> &AdminName {
        &self.name
    }

    fn encode(&self) -> Vec<u8> {
        encode(&json::Administrator {
            name: self.name.to_string(),
            password_hash: self.password_hash.clone(),
            rights: self.rights.to_json(),
            created_at: self.created_at.as_micros(),
            second_factor: self.second_factor.clone(),
            used_recovery_codes: self.used_recovery_codes.clone(),
            kept_tokens: self.kept_tokens.clone(),
        })
    }

    fn decode(record: &[u8]) -> Result<Self, RecordError> {
        const WHAT: &str = "an administrator";
        let json: json::Administrator = decode(WHAT, record)?;
        Ok(Self {
            name: parse(WHAT, &json.name)?,
            password_hash: json.password_hash,
            rights: Rights::read(WHAT, json.rights)?,
            created_at: UnixTime::from_micros(json.created_at),
            second_factor: json.second_factor,
            used_recovery_codes: json.used_recovery_codes,
            kept_tokens: json.kept_tokens,
        })
    }
}

impl Record for Token {
    const KIND: ListedKind = ListedKind::Token;

    type Name = TokenId;

    fn name(&self) -> &TokenId {
        &self.id
    }

    fn encode(&self) -> Vec<u8> {
        encode(&json::ApiToken {
            id: self.id.to_string(),
            label: self.label.clone(),
            sha_256: self.sha_256.clone(),
            rights: self.rights.to_json(),
            owner: self.owner.as_ref().map(ToString::to_string),
            owner_created_at: self.owner_created_at.map(UnixTime::as_micros),
            password_epoch: self.password_epoch,
            created_by: self.created_by.iter().map(ToString::to_string).collect(),
            created_at: self.created_at.as_micros(),
            expires_at: self.expires_at.map(UnixTime::as_micros),
        })
    }

    fn decode(record: &[u8]) -> Result<Self, RecordError> {
        const WHAT: &str = "a token";
        let json: json::ApiToken = decode(WHAT, record)?;
        let owner = json.owner.map(|name| parse(WHAT, &name)).transpose()?;
        Ok(Self {
            id: parse(WHAT, &json.id)?,
            label: json.label,
            sha_256: json.sha_256,
            rights: Rights::read(WHAT, json.rights)?,
            owner,
            owner_created_at: json.owner_created_at.map(UnixTime::from_micros),
            password_epoch: json.password_epoch,
            created_by: json
                .created_by
                .iter()
                .map(|id| parse(WHAT, id))
                .collect::<Result<_, _>>()?,
            created_at: UnixTime::from_micros(json.created_at),
            expires_at: json.expires_at.map(UnixTime::from_micros),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_domains(names: &[&str]) -> DomainAccess {
        DomainAccess::Domains(names.iter().map(|name| name.parse().unwrap()).collect())
    }

    fn rights(scopes: &[Scope], domain_access: DomainAccess) -> Rights {
        Rights::of_scopes(scopes.iter().copied(), domain_access)
    }

    fn token() -> Token {
        Token {
            id: "abcdefghabcdefg2".parse().unwrap(),
            label: "monitoring".to_owned(),
            sha_256: "5ec2e7".to_owned(),
            rights: rights(&[Scope::ServiceRead], of_domains(&["x.example"])),
            owner: "alice".parse().ok(),
            created_at: UnixTime::from_micros(5),
            expires_at: Some(UnixTime::from_micros(9)),
            owner_created_at: None,
            password_epoch: None,
            created_by: Vec::new(),
        }
    }

    fn alice() -> Administrator {
        Administrator {
            name: "Alice".parse().unwrap(),
            password_hash: "$argon2id$5ec2e7".to_owned(),
            rights: Rights::all(),
            used_recovery_codes: Vec::new(),
            kept_tokens: Vec::new(),
            second_factor: Some(SecondFactor {
                key: "5ec2e7".to_owned(),
                recovery_codes: vec!["5ec2e7".to_owned()],
            }),
            created_at: UnixTime::from_micros(5),
        }
    }

    #[test]
    fn records_are_decoded_as_they_were_encoded() {
        let read = Administrator::decode(&alice().encode()).unwrap();
        assert!(read == alice());
        assert_eq!(read.name.as_str(), "alice");
        assert!(Token::decode(&token().encode()).unwrap() == token());
    }

    #[test]
    fn secrets_do_not_print() {
        let printed = format!("{:?} {:?}", alice(), token());
        assert!(!printed.contains("5ec2e7"), "{printed}");
    }

    #[test]
    fn an_unknown_scope_grants_nothing() {
        let record = br#"{"name":"a","password_hash":"","rights":{"scopes":["fly","audit:read"],
            "domains":null},"created_at":0}"#;
        let read = Administrator::decode(record).unwrap();
        assert_eq!(read.rights, rights(&[Scope::AuditRead], DomainAccess::All));
    }

    #[test]
    fn a_role_brings_its_present_scopes_and_an_unknown_one_grants_nothing() {
        let read = |role: &str| {
            let record = format!(
                r#"{{"name":"a","password_hash":"","created_at":0,
                    "rights":{{"scopes":["queue:read"],"domains":null,"role":"{role}"}}}}"#
            );
            Administrator::decode(record.as_bytes()).unwrap().rights
        };
        assert_eq!(
            read("help-desk"),
            Rights::of_role(Role::HelpDesk, DomainAccess::All)
        );
        assert_eq!(
            read("pilot"),
            rights(&[Scope::QueueRead], DomainAccess::All)
        );
    }

    /// The scopes of the released versions, in their order: c6aedb4 had the first 14.
    const RELEASED: &str = "domains:read domains:write accounts:read accounts:write mail:read \
        mail:write trace:read service:read service:write limits:read limits:write admins:read \
        admins:write audit:read queue:read queue:write forwards:write";

    /// The number of scopes of an administrator and of a token with this record.
    fn scope_counts(scopes: &[&str], mark: &str) -> [usize; 2] {
        let record = format!(
            r#"{{"name":"a","password_hash":"","id":"abcdefghabcdefg2","label":"","sha_256":"",
                "rights":{{"scopes":{scopes:?},"domains":null{mark}}},"created_at":0}}"#
        );
        let administrator = Administrator::decode(record.as_bytes()).unwrap();
        let token = Token::decode(record.as_bytes()).unwrap();
        [administrator.rights, token.rights].map(|rights| rights.scopes.len())
    }

    #[test]
    fn a_login_with_all_scopes_of_its_version_has_all_of_this_one() {
        let released: Vec<_> = RELEASED.split(' ').collect();
        let all = [Scope::ALL.len(); 2];
        assert_eq!(scope_counts(&released[..14], ""), all);
        assert_eq!(scope_counts(&released, ""), all);
        // As a later version reads what this one writes.
        let mark = r#","has_all_scopes":true"#;
        assert_eq!(scope_counts(&released[..3], mark), all);
        let token = Token {
            rights: Rights::all(),
            ..token()
        };
        assert!(String::from_utf8(token.encode()).unwrap().contains(mark));
    }

    #[test]
    fn a_login_with_chosen_scopes_gets_no_others() {
        let released: Vec<_> = RELEASED.split(' ').collect();
        assert_eq!(scope_counts(&released[1..15], ""), [14; 2]);
        assert_eq!(scope_counts(&released[..16], ""), [16; 2]);
        let token = Token {
            rights: rights(&Scope::ALL[..14], DomainAccess::All),
            ..token()
        };
        assert!(Token::decode(&token.encode()).unwrap() == token);
    }

    #[test]
    fn scopes_are_parsed_from_their_names_and_have_a_meaning() {
        for &scope in Scope::ALL {
            assert_eq!(scope.name().parse(), Ok(scope));
            assert!(scope.meaning().ends_with('.'), "{scope}");
        }
        assert!("domains".parse::<Scope>().is_err());
    }

    #[test]
    fn names_are_short_and_plain() {
        let longest = "a".repeat(64);
        for name in ["a", "Alice.B+c-d_e@x.example", &longest] {
            assert!(name.parse::<AdminName>().is_ok(), "{name}");
        }
        let too_long = "a".repeat(65);
        for name in ["", "a:b", "a b", "a\n", "\u{e9}", &too_long] {
            assert!(name.parse::<AdminName>().is_err(), "{name:?}");
        }
        for id in [
            "",
            "abcdefghabcdefg1",
            "ABCDEFGHABCDEFG2",
            "abcdefghabcdefg22",
        ] {
            assert!(id.parse::<TokenId>().is_err(), "{id:?}");
        }
    }

    #[test]
    fn rights_are_within_others_that_have_all_their_scopes_and_domains() {
        let all = Rights::all();
        let here = rights(&[Scope::AccountsRead], of_domains(&["here.example"]));
        let there = rights(&[Scope::AccountsRead], of_domains(&["there.example"]));
        let both = of_domains(&["here.example", "there.example"]);
        let more = rights(&[Scope::AccountsRead, Scope::AuditRead], both);
        assert!(here.are_within(&all) && here.are_within(&more) && here.are_within(&here));
        assert!(!all.are_within(&here) && !here.are_within(&there) && !more.are_within(&here));
        assert_eq!(more.and(&here), here);
        assert_eq!(all.and(&more), more);
        let nothing = here.and(&there);
        assert!(!nothing.domain_access.has(&"here.example".parse().unwrap()));
    }
}
