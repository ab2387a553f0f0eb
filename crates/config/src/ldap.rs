//! The settings of `[[login.ldap]]`, and how they fit together.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use cassmail_mail::Domain;

use crate::error::Problem;
use crate::lists::LDAP;
use crate::loader::Loaded;
use crate::reader::EntryReader;
use crate::relations::{fault, problem_in};
use crate::{GuessLimit, Interval};

/// One `[[login.ldap]]` table. Without domains and servers, as by default, it has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ldap {
    /// The domains whose passwords are in this directory.
    pub domains: Vec<Domain>,
    /// The servers, the preferred one first.
    pub urls: Vec<String>,
    /// The DN with which cassmail binds to search for users.
    pub bind_dn: Option<String>,
    /// The file with the password for `bind_dn`.
    pub password_file: Option<PathBuf>,
    /// The DN below which users are searched.
    pub base: String,
    /// The attribute with the address of a user.
    pub address_attribute: String,
    /// The search filter for the entries that may log in.
    pub filter: String,
    /// Whether strangers have only a few guesses.
    pub limit_guesses: GuessLimit,
    /// How long a refused login is not sent again.
    pub refusal_ttl: Interval,
}

impl Ldap {
    pub(crate) fn read(reader: &mut EntryReader<'_, '_>) -> Option<Self> {
        let domains = reader.value("domains", None);
        let urls = reader.value("urls", None);
        let bind_dn = reader.value("bind_dn", Some(None));
        let password_file = reader.value("password_file", Some(None));
        let base = reader.value("base", None);
        let address_attribute = reader.value("address_attribute", Some("mail".to_owned()));
        let filter = reader.value("filter", Some("(objectClass=person)".to_owned()));
        let limit_guesses = reader.value("limit_guesses", Some(GuessLimit::Auto));
        let refusal_ttl = reader.value("refusal_ttl", Some(Interval(Duration::from_mins(1))));

        Some(Self {
            domains: domains?,
            urls: urls?,
            bind_dn: bind_dn?,
            password_file: password_file?,
            base: base?,
            address_attribute: address_attribute?,
            filter: filter?,
            limit_guesses: limit_guesses?,
            refusal_ttl: refusal_ttl?,
        })
    }
}

/// Finds settings that lack their counterpart, and domains that are listed twice.
pub(crate) fn problems(loaded: &Loaded) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut seen_domains = HashSet::new();

    for (index, table) in loaded.settings.ldap.iter().enumerate() {
        let mut add = |key, text| problems.push(problem_in(loaded, &LDAP, index, fault(key, text)));

        // The settings of a pair must be both set or both empty.
        let pairs = [
            [
                ("domains", !table.domains.is_empty()),
                ("urls", !table.urls.is_empty()),
            ],
            [
                ("bind_dn", table.bind_dn.is_some()),
                ("password_file", table.password_file.is_some()),
            ],
        ];
        for pair in pairs {
            if let [(set, true), (empty, false)] | [(empty, false), (set, true)] = pair {
                add(empty, format!("expected a value, since {set} has one"));
            }
        }

        for domain in &table.domains {
            if !seen_domains.insert(domain.canonical()) {
                add(
                    "domains",
                    format!("expected each domain once, got {domain} again"),
                );
            }
        }
    }
    problems
}
