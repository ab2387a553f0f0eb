//! Says how users are searched, and reads their entries.

use cassmail_mail::{Address, UnixTime, hex};
use cassmail_service::{LdapUser, LdapUserState};
use ldap3::{SearchEntry, ldap_escape, parse_filter};

use crate::results::{DISABLED, EXPIRED, printable};

/// The attribute of Active Directory with the flags of an account, and the flag of a disabled one.
pub(crate) const FLAGS: &str = "userAccountControl";
const DISABLED_FLAG: i64 = 2;

/// The attribute of Active Directory with an account's expiry, in ticks since 1601; 0 for never.
const EXPIRY: &str = "accountExpires";
const SECONDS_FROM_1601_TO_1970: i64 = 11_644_473_600;
const TICKS_PER_SECOND: i64 = 10_000_000;

/// The attributes that identify an entry: in Active Directory, and in OpenLDAP.
const GUID: &str = "objectGUID";
const UUID: &str = "entryUUID";
const MAX_ID_LENGTH: usize = 36;

/// Where and how users are searched.
#[derive(Debug, Clone)]
pub struct UserSearch {
    pub(crate) base: String,
    pub(crate) address_attribute: String,
    filter: String,
}

impl UserSearch {
    /// Searches all entries below `base`. An error begins with the name of the wrong argument.
    pub fn new(base: &str, address_attribute: &str, filter: &str) -> Result<Self, String> {
        if !base.contains('=') {
            return Err(format!(
                "base: expected a DN, such as \"dc=example,dc=org\", got {base:?}"
            ));
        }

        let is_name_character = |c: char| c.is_ascii_alphanumeric() || c == '-';
        if !address_attribute.starts_with(char::is_alphabetic)
            || !address_attribute.chars().all(is_name_character)
        {
            return Err(format!(
                "address_attribute: expected a name, such as \"mail\", got {address_attribute:?}"
            ));
        }

        // Other programs replace `%s` or `{0}` with the user; here such a filter would find nobody.
        if filter.contains("=%") || filter.contains("={") {
            return Err(format!(
                "filter: expected an LDAP filter without a placeholder for the user, such as \
                 \"(objectClass=person)\", got {filter:?}"
            ));
        }

        if !filter.starts_with('(') || parse_filter(filter).is_err() {
            return Err(format!(
                "filter: expected an LDAP filter such as \"(objectClass=person)\", with \\5c for \
                 each backslash in a value, got {filter:?}"
            ));
        }

        Ok(Self {
            base: base.to_owned(),
            address_attribute: address_attribute.to_owned(),
            filter: filter.to_owned(),
        })
    }

    /// The filter for the user with an address, or for all users.
    pub(crate) fn filter(&self, address: Option<&Address>) -> String {
        let term = |value: &str| format!("({}={value})", self.address_attribute);
        let terms = match address {
            Some(address) => address
                .spellings()
                .iter()
                .map(|spelling| term(&ldap_escape(spelling.to_string())))
                .collect(),
            None => term("*"),
        };
        format!("(&{}(|{terms}))", self.filter)
    }

    /// The attributes that [`User::from_entry`] reads.
    pub(crate) fn attributes(&self) -> Vec<String> {
        [&self.address_attribute, FLAGS, EXPIRY, GUID, UUID]
            .map(str::to_owned)
            .into()
    }
}

/// An entry that a search has found.
#[derive(Debug)]
pub(crate) struct User {
    pub(crate) dn: String,
    id: Option<String>,
    pub(crate) addresses: Vec<String>,
    /// A bind would fail for an inactive user, too, but app passwords need no bind.
    pub(crate) state: LdapUserState,
    pub(crate) is_active_directory: bool,
}

impl User {
    pub(crate) fn from_entry(mut entry: SearchEntry, now: UnixTime) -> Self {
        let is_active_directory = entry
            .attrs
            .keys()
            .chain(entry.bin_attrs.keys())
            .any(|name| name.eq_ignore_ascii_case(GUID));
        let id = take_id(&mut entry);
        let flags = take_number(&mut entry, FLAGS);
        let expiry = take_number(&mut entry, EXPIRY);

        // Only the address attribute is left. The server may have returned it under another name.
        let addresses = entry
            .attrs
            .values()
            .flatten()
            .map(|value| value.trim().to_owned())
            .collect();

        let now = (now.as_secs().cast_signed() + SECONDS_FROM_1601_TO_1970) * TICKS_PER_SECOND;
        let state = match (flags, expiry) {
            (Some(flags), _) if flags & DISABLED_FLAG != 0 => LdapUserState::Inactive(DISABLED),
            (_, Some(end @ 1..)) if end <= now => LdapUserState::Inactive(EXPIRED),
            (None, _) if is_active_directory => LdapUserState::Unknown,
            _ => LdapUserState::Active,
        };

        Self {
            dn: entry.dn,
            id,
            addresses,
            state,
            is_active_directory,
        }
    }

    /// Whether the user has this address, ignoring case. Servers match more loosely, and some
    /// ignore accents, which must not open another user's mailbox.
    pub(crate) fn has_address(&self, address: &Address) -> bool {
        let fold_case = |address: &Address| {
            address
                .with_local(address.local().to_lowercase())
                .canonical()
        };
        self.addresses
            .iter()
            .filter_map(|text| text.parse().ok())
            .any(|candidate| fold_case(&candidate) == fold_case(address))
    }
}

impl From<&User> for LdapUser {
    fn from(user: &User) -> Self {
        Self {
            dn: printable(&user.dn),
            id: user.id.clone(),
            addresses: user.addresses.clone(),
            state: user.state,
        }
    }
}

/// Removes a text attribute from an entry, and returns its value.
fn take_text(entry: &mut SearchEntry, attribute: &str) -> Option<String> {
    entry
        .attrs
        .extract_if(|name, _| name.eq_ignore_ascii_case(attribute))
        .next()
        .map(|(_, values)| values.concat())
}

fn take_number(entry: &mut SearchEntry, attribute: &str) -> Option<i64> {
    take_text(entry, attribute)?.parse().ok()
}

/// Removes [`GUID`] and [`UUID`] from the text attributes of an entry, and returns its ID in hex.
fn take_id(entry: &mut SearchEntry) -> Option<String> {
    let binary_guid = entry
        .bin_attrs
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(GUID))
        .map(|(_, values)| values.concat());
    // `ldap3` treats a GUID as text if it happens to be valid UTF-8.
    let text_guid = take_text(entry, GUID).map(String::into_bytes);
    let uuid = take_text(entry, UUID).map(String::into_bytes);

    let id = binary_guid.or(text_guid).or(uuid)?;
    (1..=MAX_ID_LENGTH).contains(&id.len()).then(|| hex(&id))
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::*;

    fn user(name: &str, value: &str) -> User {
        let attrs = HashMap::from([(name.to_owned(), vec![value.to_owned()])]);
        let entry = SearchEntry {
            dn: "cn=a".to_owned(),
            attrs,
            bin_attrs: HashMap::new(),
        };
        User::from_entry(entry, UnixTime::from_secs(1_700_000_000))
    }

    #[test]
    fn an_address_is_text_in_a_filter() {
        let search = UserSearch::new("dc=a", "mail", "(cn=*)").unwrap();
        let filter = search.filter(Some(&"\"*)(b\"@a.example".parse().unwrap()));
        assert_eq!(filter, r#"(&(cn=*)(|(mail="\2a\29\28b"@a.example)))"#);
    }

    #[test]
    fn a_wrong_setting_is_named() {
        for (base, attribute, filter, setting) in [
            ("a.example", "mail", "(a=b)", "base"),
            ("dc=a", "mail=*)(x", "(a=b)", "address_attribute"),
            ("dc=a", "mail", "a=b", "filter"),
            ("dc=a", "mail", "(a=b))(", "filter"),
            ("dc=a", "mail", "(mail=%u)", "filter"),
        ] {
            assert!(
                UserSearch::new(base, attribute, filter)
                    .unwrap_err()
                    .starts_with(setting)
            );
        }
    }

    #[test]
    fn disabled_and_expired_users_of_active_directory_are_refused() {
        for (name, value, refusal) in [
            (FLAGS, "66048", None),
            (FLAGS, "66050", Some(DISABLED)),
            (EXPIRY, "0", None),
            (EXPIRY, "9223372036854775807", None),
            (EXPIRY, "133444736010000000", None),
            (EXPIRY, "133444736000000000", Some(EXPIRED)),
        ] {
            assert_eq!(
                user(name, value).state,
                refusal.map_or(LdapUserState::Active, LdapUserState::Inactive),
                "{name} {value}"
            );
        }
    }

    #[test]
    fn an_id_that_looks_like_text_is_no_address() {
        for user in [user(GUID, "a@b"), user(UUID, "a@b")] {
            assert_eq!(user.id.unwrap(), "614062");
            assert!(user.addresses.is_empty());
        }
    }

    #[test]
    fn an_address_may_differ_in_case_but_not_in_accents() {
        let address = "jose@a.example".parse().unwrap();
        assert!(user("Mail", "Jose@A.example ").has_address(&address));
        assert!(!user("mail", "jos\u{e9}@a.example").has_address(&address));
    }
}
