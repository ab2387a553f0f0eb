//! Says how users are searched, and reads their entries.

use std::collections::HashSet;

use cassmail_mail::{Address, UnixTime, hex};
use cassmail_service::LdapUser;
use ldap3::{SearchEntry, ldap_escape, parse_filter};

use crate::results::{DISABLED, EXPIRED, printable};

/// The attribute of Active Directory with the flags of an account, and the flag of a disabled one.
pub(crate) const FLAGS: &str = "userAccountControl";
const DISABLED_FLAG: i64 = 2;

/// The attribute of Active Directory with the end of an account, in 100 ns since 1601; 0 for none.
const EXPIRY: &str = "accountExpires";
const SECONDS_FROM_1601_TO_1970: i64 = 11_644_473_600;

/// An attribute that each account of Active Directory has, and that all may read.
const LOGON_NAME: &str = "sAMAccountName";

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
        let is_letter = |c: char| c.is_ascii_alphanumeric() || c == '-';
        if !address_attribute.starts_with(char::is_alphabetic)
            || !address_attribute.chars().all(is_letter)
        {
            return Err(format!(
                "address_attribute: expected a name, such as \"mail\", got {address_attribute:?}"
            ));
        }
        // Other programs replace `%s` or `{0}` with the user; here such a filter would find nobody.
        if !filter.starts_with('(')
            || filter.contains("=%")
            || filter.contains("={")
            || parse_filter(filter).is_err()
        {
            return Err(format!(
                "filter: expected an LDAP filter without a placeholder for the user, such as \
                 \"(objectClass=person)\", got {filter:?}"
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
                .map(|one| term(&ldap_escape(one.to_string())))
                .collect(),
            None => term("*"),
        };
        format!("(&{}(|{terms}))", self.filter)
    }

    /// The attributes that [`User::of`] reads.
    pub(crate) fn attributes(&self) -> Vec<String> {
        [
            &self.address_attribute,
            FLAGS,
            EXPIRY,
            LOGON_NAME,
            GUID,
            UUID,
        ]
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
    /// Why it may not log in. A bind would say so, too, but app passwords need none.
    pub(crate) refusal: Option<&'static str>,
    /// Whether Active Directory does not show if it is disabled.
    pub(crate) hides_flags: bool,
}

impl User {
    pub(crate) fn of(mut entry: SearchEntry, now: UnixTime) -> Self {
        let mut take = |wanted: &str| {
            let found = entry
                .attrs
                .extract_if(|name, _| name.eq_ignore_ascii_case(wanted))
                .next();
            found.map(|(_, values)| values.concat())
        };
        let [flags, expiry] = [FLAGS, EXPIRY].map(|name| take(name)?.parse::<i64>().ok());
        let hides_flags = take(LOGON_NAME).is_some() && flags.is_none();
        // `ldap3` takes a GUID for text if it happens to be UTF-8.
        let mut binary = entry.bin_attrs.iter();
        let binary = binary.find(|(name, _)| name.eq_ignore_ascii_case(GUID));
        let text = take(GUID).or(take(UUID)).map(String::into_bytes);
        let id = binary.map(|(_, values)| values.concat()).or(text);
        let id = id.filter(|id| (1..=MAX_ID_LENGTH).contains(&id.len()));
        let now = (now.as_secs().cast_signed() + SECONDS_FROM_1601_TO_1970) * 10_000_000;
        let refusal = match (flags, expiry) {
            (Some(flags), _) if flags & DISABLED_FLAG != 0 => Some(DISABLED),
            (_, Some(end @ 1..)) if end <= now => Some(EXPIRED),
            _ => None,
        };
        // What is left has the addresses, perhaps under another name of their attribute.
        let addresses = entry.attrs.values().flatten();
        let addresses = addresses.map(|value| value.trim().to_owned()).collect();
        Self {
            dn: entry.dn,
            id: id.as_deref().map(hex),
            addresses,
            refusal,
            hides_flags,
        }
    }

    /// Servers compare more loosely, some without accents. That must open no other mailbox.
    pub(crate) fn has(&self, address: &Address) -> bool {
        let folded = |one: &Address| one.with_local(one.local().to_lowercase()).canonical();
        let mut own = self.addresses.iter().filter_map(|text| text.parse().ok());
        own.any(|own| folded(&own) == folded(address))
    }
}

impl From<&User> for LdapUser {
    fn from(user: &User) -> Self {
        Self {
            dn: printable(&user.dn),
            id: user.id.clone(),
            addresses: user.addresses.clone(),
        }
    }
}

/// Users who may not log in keep only the addresses that others have, too: these open no mailbox.
pub(crate) fn users_to_import(mut users: Vec<User>) -> Vec<LdapUser> {
    let allowed = users.iter().filter(|user| user.refusal.is_none());
    let in_use: HashSet<_> = allowed
        .flat_map(|user| &user.addresses)
        .map(|one| one.to_lowercase())
        .collect();
    for user in &mut users {
        user.addresses
            .retain(|one| in_use.contains(&one.to_lowercase()));
    }
    users.iter().map(LdapUser::from).collect()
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
        User::of(entry, UnixTime::from_secs(1_700_000_000))
    }

    #[test]
    fn an_address_is_text_in_a_filter() {
        let search = UserSearch::new("dc=a", "mail", "(cn=*)").unwrap();
        let filter = search.filter(Some(&"\"*)(b\"@a.example".parse().unwrap()));
        assert_eq!(filter, r#"(&(cn=*)(|(mail="\2a\29\28b"@a.example)))"#);
    }

    #[test]
    fn a_wrong_setting_is_named() {
        for (base, attribute, filter, named) in [
            ("a.example", "mail", "(a=b)", "base"),
            ("dc=a", "mail=*)(x", "(a=b)", "address_attribute"),
            ("dc=a", "mail", "a=b", "filter"),
            ("dc=a", "mail", "(a=b))(", "filter"),
            ("dc=a", "mail", "(mail=%u)", "filter"),
        ] {
            assert!(
                UserSearch::new(base, attribute, filter)
                    .unwrap_err()
                    .starts_with(named)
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
            assert_eq!(user(name, value).refusal, refusal, "{name} {value}");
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
        assert!(user("Mail", "Jose@A.example ").has(&address));
        assert!(!user("mail", "jos\u{e9}@a.example").has(&address));
    }
}
