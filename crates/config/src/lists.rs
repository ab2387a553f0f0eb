//! The settings that are lists of tables, such as `[[listener]]`. Each key that is named here is
//! read into `Settings`.

/// A setting that is a list of tables.
pub(crate) struct TableList {
    /// Its name, such as `listener` for `[[listener]]`.
    pub(crate) name: &'static str,
    /// The settings of each table.
    pub(crate) keys: &'static [&'static str],
    /// The settings that every table needs, for errors.
    pub(crate) needed: &'static str,
}

impl TableList {
    /// The list with this name.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        LISTS.into_iter().find(|list| list.name == name)
    }
}

/// All lists of tables.
pub(crate) const LISTS: [&TableList; 3] = [&LISTENERS, &ROUTES, &LDAP];

pub(crate) const LISTENERS: TableList = TableList {
    name: "listener",
    keys: &[
        "name",
        "role",
        "addresses",
        "socket",
        "socket_mode",
        "beyond_loopback",
        "proxy_protocol_from",
        "max_connections",
        "max_connections_per_minute",
        "bare_newline",
        "starttls",
        "client_ca",
        "client_crl",
    ],
    needed: "name, role and addresses",
};

pub(crate) const ROUTES: TableList = TableList {
    name: "outbound.route",
    keys: &[
        "domains",
        "host",
        "user",
        "password_file",
        "token_file",
        "tls",
        "client_certificate",
        "client_key",
        "dkim",
    ],
    needed: "domains and host",
};

pub(crate) const LDAP: TableList = TableList {
    name: "login.ldap",
    keys: &[
        "domains",
        "urls",
        "bind_dn",
        "password_file",
        "base",
        "address_attribute",
        "filter",
        "limit_guesses",
        "refusal_ttl",
    ],
    needed: "domains, urls and base",
};
