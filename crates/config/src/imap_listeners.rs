//! The listeners for IMAP. `imap.enabled` adds them only to the default list: a file with its own
//! list may restrict addresses or require client certificates, which new listeners would bypass.

use std::fmt::Write as _;
use std::net::SocketAddr;

use crate::error::Problems;
use crate::layer::{Layer, ListEntry, Origin, parse};
use crate::lists::LISTENERS;
use crate::loader::Loaded;
use crate::raw_value::RawValue;
use crate::relations::Advice;
use crate::settings::{Listener, Role, Settings};

/// What `imap.enabled` adds to the listeners of `default.toml`.
const DEFAULT_LISTENERS: &str = r#"
[[listener]]
name = "imap"
role = "imap"
addresses = ["0.0.0.0:143", "[::]:143"]

[[listener]]
name = "imaps"
role = "imaps"
addresses = ["0.0.0.0:993", "[::]:993"]
"#;

/// The settings of a listener that restrict its clients.
const RESTRICTIONS: [&str; 5] = [
    "proxy_protocol_from",
    "max_connections",
    "max_connections_per_minute",
    "client_ca",
    "client_crl",
];

/// A role for IMAP, with the role for POP3 that uses TLS in the same way.
struct Counterpart {
    role: &'static str,
    port: u16,
    pop3_role: Role,
    pop3_port: u16,
}

const IMAP: Counterpart = Counterpart {
    role: "imap",
    port: 143,
    pop3_role: Role::Pop3,
    pop3_port: 110,
};

const IMAPS: Counterpart = Counterpart {
    role: "imaps",
    port: 993,
    pop3_role: Role::Pop3s,
    pop3_port: 995,
};

/// Adds the default listeners for IMAP, if it is enabled and the list is the default one.
pub(crate) fn add_to_defaults(layer: &mut Layer) -> Result<(), Problems> {
    let enabled = layer.values.get("imap.enabled");
    let is_enabled = enabled.is_some_and(|value| value.raw == RawValue::Boolean(true));
    let mut listeners = layer.list(&LISTENERS).iter();
    if !is_enabled || listeners.any(|entry| entry.origin != Origin::Default) {
        return Ok(());
    }

    let added = parse(DEFAULT_LISTENERS, &|_| Origin::Default)?;
    let listeners = layer.lists.entry(LISTENERS.name).or_default();
    listeners.extend_from_slice(added.list(&LISTENERS));
    Ok(())
}

/// Warns if `imap.enabled` and the listeners contradict each other.
pub(crate) fn advice(settings: &Settings) -> Option<Advice> {
    let listeners = settings.listeners.iter();
    let for_imap = listeners.filter(|listener| listener.role.is_imap());
    let names: Vec<_> = for_imap.map(|listener| listener.name.as_str()).collect();

    match (settings.imap.enabled, names.is_empty()) {
        (true, true) => Some(
            "IMAP is not served, since the file has listeners of its own, but none with the role \
             imap or imaps; add the lines that cassmail config check prints"
                .to_owned(),
        ),
        (false, false) => Some(format!(
            "these listeners are not opened, since IMAP is off: {}; set imap.enabled = true, or \
             remove them",
            names.join(", ")
        )),
        (true, false) | (false, true) => None,
    }
}

/// The lines to add to a file that enables IMAP, but has no listener for it; otherwise none.
///
/// Each POP3 listener gets a counterpart with its IP addresses and its restrictions, so that IMAP
/// is open to no client that cannot fetch mail already.
pub fn proposed_imap_listeners(loaded: &Loaded) -> Option<String> {
    let listeners = &loaded.settings.listeners;
    if !loaded.settings.imap.enabled || listeners.iter().any(|listener| listener.role.is_imap()) {
        return None;
    }

    let mut proposal = Proposal {
        names: listeners
            .iter()
            .map(|listener| listener.name.clone())
            .collect(),
        tables: String::new(),
    };
    let entries = || listeners.iter().zip(loaded.layer.list(&LISTENERS));
    for (listener, entry) in entries() {
        for counterpart in [&IMAP, &IMAPS] {
            if listener.role == counterpart.pop3_role {
                proposal.add_counterpart(counterpart, listener, entry);
            }
        }
    }

    let comment = if proposal.tables.is_empty() {
        let mut protected = entries().filter(|(listener, _)| listener.client_ca.is_some());
        proposal.add_local(protected.next().map(|(_, entry)| entry));
        "# Only this machine can reach this listener; name the addresses for your users."
    } else {
        "# IMAP with the addresses and restrictions of POP3. If a firewall or a socket of systemd\n\
         # restricts POP3, do the same for these ports."
    };
    Some(format!("\n{comment}{}", proposal.tables.trim_end()))
}

/// The tables that are proposed so far.
struct Proposal {
    /// The names of all listeners, including the proposed ones.
    names: Vec<String>,
    tables: String,
}

impl Proposal {
    /// Adds the counterpart of a POP3 listener. A port that is not the standard one may be hidden
    /// from users, so the new port keeps its distance from the standard: 10995 becomes 10993.
    fn add_counterpart(&mut self, counterpart: &Counterpart, pop3: &Listener, entry: &ListEntry) {
        let moved = |address: &SocketAddr| {
            let port = match address.port() {
                // Port 0 stands for any free one.
                0 => 0,
                port => port
                    .wrapping_sub(counterpart.pop3_port)
                    .wrapping_add(counterpart.port),
            };
            SocketAddr::new(address.ip(), port)
        };
        let addresses: Vec<_> = pop3.addresses.iter().map(moved).collect();

        self.add_table(counterpart.role, &addresses);
        self.copy(entry, &RESTRICTIONS);
    }

    /// Adds a listener on the loopback, with the client certificates of `protected`.
    fn add_local(&mut self, protected: Option<&ListEntry>) {
        self.add_table(IMAPS.role, &[([127, 0, 0, 1], IMAPS.port).into()]);
        if let Some(entry) = protected {
            self.copy(entry, &["client_ca", "client_crl"]);
        }
    }

    fn add_table(&mut self, role: &str, addresses: &[SocketAddr]) {
        let mut name = role.to_owned();
        let mut number = 1;
        while self.names.contains(&name) {
            number += 1;
            name = format!("{role}-{number}");
        }

        let text = |address: &SocketAddr| RawValue::Text(address.to_string());
        let addresses = RawValue::List(addresses.iter().map(text).collect());
        // Writing to a string cannot fail.
        let _ = writeln!(
            self.tables,
            "\n[[listener]]\nname = \"{name}\"\nrole = \"{role}\"\naddresses = {addresses}"
        );
        self.names.push(name);
    }

    /// Copies settings into the last table, as the file has them: its paths may be relative.
    fn copy(&mut self, entry: &ListEntry, keys: &[&str]) {
        for key in keys {
            if let Some(value) = entry.keys.get(*key) {
                let _ = writeln!(self.tables, "{key} = {}", value.raw);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ShownSettings, check, load, show};

    const ENABLED: &str = "imap.enabled = true\n";

    fn loaded(text: &str) -> Loaded {
        load(Some(("cassmail.toml", text)), []).unwrap()
    }

    fn listener(name: &str, role: &str, address: &str, more: &str) -> String {
        format!("[[listener]]\nname = '{name}'\nrole = '{role}'\naddresses = ['{address}']\n{more}")
    }

    /// The IMAP listeners of a file to which the proposed lines were added.
    fn after_proposal(listeners: &str) -> Vec<Listener> {
        let text = format!("{ENABLED}{listeners}");
        let before = loaded(&text);
        assert!(
            advice(&before.settings)
                .unwrap()
                .starts_with("IMAP is not served")
        );

        let after = loaded(&(text + &proposed_imap_listeners(&before).unwrap()));
        check(&after).unwrap();
        assert_eq!(advice(&after.settings), None);
        assert_eq!(proposed_imap_listeners(&after), None);

        let mut all = after.settings.listeners;
        all.split_off(before.settings.listeners.len())
    }

    #[test]
    fn the_default_list_has_imap_only_if_it_is_enabled() {
        let imap_ports = |loaded: &Loaded| -> Vec<u16> {
            let listeners = loaded.settings.listeners.iter();
            let for_imap = listeners.filter(|listener| listener.role.is_imap());
            for_imap
                .map(|listener| listener.addresses[0].port())
                .collect()
        };
        assert!(imap_ports(&loaded("")).is_empty());
        assert_eq!(imap_ports(&loaded(ENABLED)), [143, 993]);

        let variable = [("CASSMAIL_IMAP__ENABLED".to_owned(), "true".to_owned())];
        assert_eq!(imap_ports(&load(None, variable).unwrap()), [143, 993]);
    }

    #[test]
    fn the_shown_settings_have_the_same_listeners() {
        let enabled = loaded(ENABLED);
        for shown in [ShownSettings::All, ShownSettings::Changed] {
            assert_eq!(loaded(&show(&enabled, shown)).settings, enabled.settings);
        }
    }

    #[test]
    fn proposed_listeners_have_the_addresses_and_restrictions_of_pop3() {
        let restrictions = "client_ca = 'ca.pem'\nclient_crl = 'ca.crl'\nmax_connections = 7\n";
        let proxy = "proxy_protocol_from = ['10.0.0.5']\n";
        let pop3 = [
            listener("devices", "pop3s", "192.0.2.1:995", restrictions),
            listener("proxied", "pop3s", "192.0.2.1:10995", proxy),
            listener("imap", "pop3", "[::1]:110", ""),
        ];
        let imap = [
            listener("imaps", "imaps", "192.0.2.1:993", restrictions),
            listener("imaps-2", "imaps", "192.0.2.1:10993", proxy),
            listener("imap-2", "imap", "[::1]:143", ""),
        ];

        let expected = loaded(&imap.concat()).settings.listeners;
        assert_eq!(after_proposal(&pop3.concat()), expected);
    }

    #[test]
    fn without_pop3_the_proposed_listener_is_local_and_keeps_client_certificates() {
        let client_ca = "client_ca = 'ca.pem'\n";
        let submissions = listener("submissions", "submissions", "0.0.0.0:465", client_ca);

        let expected = loaded(&listener("imaps", "imaps", "127.0.0.1:993", client_ca));
        assert_eq!(after_proposal(&submissions), expected.settings.listeners);
    }

    #[test]
    fn an_imap_listener_is_named_and_left_out_while_imap_is_off() {
        let settings = loaded(&listener("phones", "imaps", "0.0.0.0:993", "")).settings;
        assert_eq!(settings.enabled_listeners().count(), 0);
        assert!(advice(&settings).unwrap().contains("IMAP is off: phones;"));
    }

    #[test]
    fn an_imap_listener_without_client_ca_is_named_if_pop3_has_it() {
        let pop3s = listener("pop3s", "pop3s", "0.0.0.0:995", "client_ca = 'ca.pem'\n");
        let imaps = listener("phones", "imaps", "0.0.0.0:993", "");

        let advice = check(&loaded(&format!("{ENABLED}{pop3s}{imaps}"))).unwrap();
        assert!(
            advice
                .concat()
                .contains("without a client certificate: phones;")
        );
    }
}
