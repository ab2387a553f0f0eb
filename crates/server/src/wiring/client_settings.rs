//! Derives the settings for mail programs from the listeners.

use std::net::SocketAddr;

use cassmail_admin::{ClientPort, ClientSettings, PortSecurity};
use cassmail_config::{Listener, Role, Settings};

use crate::settings;

/// A role that mail programs use, with its standard port.
struct ClientRole {
    role: Role,
    standard: ClientPort,
}

impl ClientRole {
    const fn new(role: Role, number: u16, security: PortSecurity) -> Self {
        let standard = ClientPort { number, security };
        Self { role, standard }
    }
}

const IMAP: [ClientRole; 2] = [
    ClientRole::new(Role::Imaps, 993, PortSecurity::ImplicitTls),
    ClientRole::new(Role::Imap, 143, PortSecurity::StartTls),
];

const POP3: [ClientRole; 2] = [
    ClientRole::new(Role::Pop3s, 995, PortSecurity::ImplicitTls),
    ClientRole::new(Role::Pop3, 110, PortSecurity::StartTls),
];

const SUBMISSION: [ClientRole; 2] = [
    ClientRole::new(Role::Submissions, 465, PortSecurity::ImplicitTls),
    ClientRole::new(Role::Submission, 587, PortSecurity::StartTls),
];

/// The address of the users' page; none if the public web port is closed.
pub(super) fn user_page_url(settings: &Settings) -> Option<String> {
    const HTTPS_PORT: u16 = 443;

    let hostname = settings::hostname(settings);
    let ports: Vec<_> = settings.web.listen.iter().map(SocketAddr::port).collect();
    if settings.web.tls_in_front || ports.contains(&HTTPS_PORT) {
        return Some(format!("https://{hostname}/"));
    }
    Some(format!("https://{hostname}:{}/", ports.first()?))
}

/// The settings for mail programs. `addresses_of` says where a listener can be used with TLS: that
/// differs from its configuration with sockets of systemd, or without a certificate.
pub(crate) fn client_settings(
    settings: &Settings,
    addresses_of: impl Fn(&Listener) -> Vec<SocketAddr>,
) -> ClientSettings {
    let ports = |roles: &[ClientRole]| {
        let best = |role| best_port(role, &settings.listeners, &addresses_of);
        let mut ports: Vec<_> = roles.iter().filter_map(best).collect();
        if ports.iter().any(|port| !port.is_local) {
            ports.retain(|port| !port.is_local);
        }
        ports.into_iter().map(|open| open.port).collect()
    };
    ClientSettings {
        hostname: settings::hostname(settings),
        imap: ports(if settings.imap.enabled { &IMAP } else { &[] }),
        pop3: ports(&POP3),
        submission: ports(&SUBMISSION),
    }
}

/// A port, and whether only this machine can reach it.
struct OpenPort {
    port: ClientPort,
    is_local: bool,
}

/// The port of a role that most users can reach: not on the loopback, and the standard one if
/// there are several.
fn best_port(
    role: &ClientRole,
    listeners: &[Listener],
    addresses_of: impl Fn(&Listener) -> Vec<SocketAddr>,
) -> Option<OpenPort> {
    let standard = role.standard;
    let has_tls = |one: &Listener| one.starttls || standard.security == PortSecurity::ImplicitTls;
    let fitting = listeners
        .iter()
        .filter(|one| one.role == role.role && has_tls(one));
    let open = fitting.flat_map(|listener| {
        // Users connect to the proxy, whose port is not known here.
        let is_proxied = !listener.proxy_protocol_from.is_empty();
        addresses_of(listener).into_iter().map(move |address| {
            let number = if is_proxied {
                standard.number
            } else {
                address.port()
            };
            OpenPort {
                port: ClientPort { number, ..standard },
                is_local: !is_proxied && address.ip().is_loopback(),
            }
        })
    });
    open.min_by_key(|open| (open.is_local, open.port != standard))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ports for POP3 with these listeners: each a role, an address, and more settings.
    fn pop3_ports(listeners: &[(&str, &str, &str)]) -> Vec<(u16, &'static str)> {
        let tables = listeners
            .iter()
            .zip(1..)
            .map(|((role, address, more), name)| {
                format!(
                    "[[listener]]\nname = 'l{name}'\nrole = '{role}'\n\
                 addresses = ['{address}']\n{more}\n"
                )
            });
        let text = tables.collect::<Vec<_>>().concat() + "[pop3]\nclear_text_login = true\n";
        let loaded = cassmail_config::load(Some(("cassmail.toml", &text)), []).unwrap();
        let ports = client_settings(&loaded.settings, |one| one.addresses.clone()).pop3;
        let described = |port: &ClientPort| (port.number, port.security.label());
        ports.iter().map(described).collect()
    }

    #[test]
    fn tls_from_the_first_byte_comes_first_and_the_standard_port_is_preferred() {
        let ports = pop3_ports(&[
            ("pop3", "0.0.0.0:1110", ""),
            ("pop3s", "0.0.0.0:1995", ""),
            ("pop3s", "0.0.0.0:995", ""),
        ]);
        assert_eq!(ports, [(995, "SSL/TLS"), (1110, "STARTTLS")]);
    }

    #[test]
    fn a_port_without_tls_is_not_offered() {
        assert_eq!(
            pop3_ports(&[("pop3", "0.0.0.0:110", "starttls = false")]),
            []
        );
    }

    #[test]
    fn a_port_on_the_loopback_is_offered_only_if_there_is_no_other() {
        let (local, public) = (("pop3s", "127.0.0.1:995", ""), ("pop3", "[::]:110", ""));
        assert_eq!(pop3_ports(&[local]), [(995, "SSL/TLS")]);
        assert_eq!(pop3_ports(&[local, public]), [(110, "STARTTLS")]);
    }

    #[test]
    fn a_proxy_is_taken_to_have_the_standard_port() {
        let proxied = (
            "pop3s",
            "127.0.0.1:10995",
            "proxy_protocol_from = ['127.0.0.1']",
        );
        assert_eq!(pop3_ports(&[proxied]), [(995, "SSL/TLS")]);
    }
}
