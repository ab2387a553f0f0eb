//! Turns the settings of the configuration (`[outbound]`, `[dns]`) into the options for sending
//! mail to other servers: smarthost, routes, TLS and DKIM. Read `setup` first.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use cassmail_config::{Dane, OutboundMode, SecretError, Settings};
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_mail::{Network, Secret};
use cassmail_net::{Authorities, ProcessClock, TlsClient, WebClient};
use cassmail_outbound::{
    DomainRoute, OutboundOptions, OutboundSetup, RecipientCheck, SigningOptions, Smarthost,
    SmarthostLogin, SmarthostTls, TokenSource,
};
use cassmail_store::StoreSecret;
use cassmail_telemetry::chain;
use cassmail_wire::sasl::Credentials;

use super::salt::random_secret;
use crate::exit::{Failure, Outcome};

/// Whether the passwords for other servers are read. Commands that only look at the queue do not
/// need them, and their user may not be allowed to read them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Passwords {
    /// For a server, which logs in to smarthosts.
    Read,
    /// For commands, which send nothing.
    LeaveOut,
}

/// The TLS client for connections to other servers, with the configured certificate authorities.
pub fn tls(settings: &Settings, clock: &ProcessClock) -> Outcome<TlsClient> {
    let authorities = match &settings.tls.ca_certificates {
        Some(file) => Authorities::File(file.clone()),
        None => Authorities::System,
    };
    TlsClient::new(&authorities, clock).map_err(Failure::configuration)
}

/// Warnings about what this machine lacks for sending mail.
pub fn advice(settings: &Settings) -> Vec<String> {
    let mut advice = Vec::new();
    if settings.outbound.mode == OutboundMode::Off {
        return advice;
    }
    if settings.tls.ca_certificates.is_none() && !cassmail_net::has_system_authorities() {
        let text = "this machine trusts no certificate authority, so MTA-STS policies cannot be \
                    fetched and no smarthost can be verified; install the package ca-certificates";
        advice.push(text.to_owned());
    }
    for server in cassmail_dns::unsupported_name_servers(&settings.dns.name_servers) {
        advice.push(format!(
            "the name server {server} cannot be asked; expected an IP address that is not \
             link-local; name another one in dns.name_servers"
        ));
    }
    advice
}

/// The options for sending mail, with the DNS resolver. `web` is the HTTPS client for MTA-STS
/// policies and TLS reports; commands that only look at the queue do not need it.
pub fn setup(
    settings: &Settings,
    passwords: Passwords,
    web: Option<WebClient>,
) -> Outcome<OutboundSetup> {
    let outbound = &settings.outbound;
    let hostname = crate::settings::hostname(settings);
    let delay_notice = outbound.delay_notice.0;
    let options = OutboundOptions {
        mode: match outbound.mode {
            OutboundMode::On => cassmail_outbound::OutboundMode::On,
            OutboundMode::Hold => cassmail_outbound::OutboundMode::Hold,
            OutboundMode::Off => cassmail_outbound::OutboundMode::Off,
        },
        own_addresses: own_addresses(settings),
        source_addresses: outbound.source_addresses.clone(),
        lifetime: outbound.lifetime.0,
        delay_notice: (!delay_notice.is_zero()).then_some(delay_notice),
        connections: outbound.connections as usize,
        per_provider: outbound.per_provider as usize,
        smtp_timeout: outbound.smtp_timeout.0,
        routes: routes(settings, passwords)?,
        smarthost: smarthost("outbound.smarthost", &settings.smarthost, passwords)?,
        mta_sts: outbound.mta_sts,
        dane: outbound.dane == Dane::Auto,
        tls_reports: outbound.tls_reports,
        ..OutboundOptions::new(hostname)
    };
    Ok(OutboundSetup {
        resolver: Arc::new(resolver(settings)?),
        web: web.map(|web| Arc::new(web) as _),
        options,
    })
}

/// A resolver with an empty cache.
pub(super) fn resolver(settings: &Settings) -> Outcome<DnsResolver> {
    let servers = settings.dns.name_servers.clone();
    Ok(DnsResolver::new(
        servers,
        allowed_networks(settings)?,
        DnsLimits::default(),
    ))
}

/// The check of remote recipients at RCPT; none if sending is off, so that they are refused.
pub(crate) fn recipient_check(setup: &OutboundSetup) -> Option<RecipientCheck> {
    let options = setup.options.clone();
    (options.mode != cassmail_outbound::OutboundMode::Off).then(|| {
        RecipientCheck::new(Arc::clone(&setup.resolver), move |domain| {
            options.is_direct(domain)
        })
    })
}

/// The options for DKIM signing; none if sending is off.
pub fn signing(settings: &Settings, setup: &OutboundSetup) -> Outcome<Option<SigningOptions>> {
    if setup.options.mode == cassmail_outbound::OutboundMode::Off {
        return Ok(None);
    }
    let secret = store_secret(settings)?;
    let resolver = Arc::clone(&setup.resolver);
    Ok(Some(SigningOptions::new(resolver, secret)))
}

/// The secret in `store.secret_file`; none if that is not set.
pub(crate) fn store_secret(settings: &Settings) -> Outcome<Option<StoreSecret>> {
    let Some(file) = &settings.store.secret_file else {
        return Ok(None);
    };
    let secret = random_secret(file, "store.secret_file")?;
    Ok(Some(StoreSecret::of(secret.expose().as_bytes())))
}

/// The IP addresses of this server, to detect mail loops. Behind NAT there are others; then the
/// greeting shows that a host is this server.
fn own_addresses(settings: &Settings) -> Vec<IpAddr> {
    let listeners = settings.listeners.iter();
    let listening = listeners.flat_map(|listener| &listener.addresses);
    let listening = listening.map(std::net::SocketAddr::ip);
    let all = listening.chain(settings.outbound.source_addresses.iter().copied());
    all.filter(|address| !address.is_unspecified()).collect()
}

/// The routes of `[[outbound.route]]`. One without a host, like the default one, is left out.
fn routes(settings: &Settings, passwords: Passwords) -> Outcome<Vec<DomainRoute>> {
    let mut routes = Vec::with_capacity(settings.routes.len());
    for route in &settings.routes {
        if let Some(server) = smarthost("outbound.route", &route.server, passwords)? {
            let domains = route.domains.clone();
            routes.push(DomainRoute { domains, server });
        }
    }
    Ok(routes)
}

/// The smarthost whose settings are in the table `path`; none without a host.
fn smarthost(
    path: &str,
    server: &cassmail_config::Smarthost,
    passwords: Passwords,
) -> Outcome<Option<Smarthost>> {
    let Some(host) = &server.host else {
        return Ok(None);
    };
    let (host, port) = host_and_port(path, host)?;
    Ok(Some(Smarthost {
        host,
        port,
        tls: match server.tls {
            cassmail_config::SmarthostTls::Required => SmarthostTls::Required,
            cassmail_config::SmarthostTls::Implicit => SmarthostTls::Implicit,
            cassmail_config::SmarthostTls::Off => SmarthostTls::Off,
        },
        login: match passwords {
            Passwords::Read => login(path, server)?,
            Passwords::LeaveOut => None,
        },
        client_certificate: server.client_certificate.clone(),
        dkim: server.dkim,
    }))
}

/// The login at a smarthost; none if no user or no secret is configured.
fn login(path: &str, server: &cassmail_config::Smarthost) -> Outcome<Option<SmarthostLogin>> {
    let Some(user) = server.user.clone() else {
        return Ok(None);
    };
    let read = |file: &Path, key: &str| {
        let secret = read_secret(file);
        secret.map_err(|error| Failure::configuration(error).about(&format!("{path}.{key}:")))
    };
    if let Some(file) = server.token_file.clone() {
        // An error is reported now, not with the first message.
        read(&file, "token_file")?;
        let token = TokenSource::new(move || token(&file));
        return Ok(Some(SmarthostLogin::Token { user, token }));
    }
    let Some(file) = &server.password_file else {
        return Ok(None);
    };
    let password = read(file, "password_file")?;
    let credentials = Credentials { user, password };
    Ok(Some(SmarthostLogin::Password(credentials)))
}

fn read_secret(file: &Path) -> Result<Secret, SecretError> {
    let secret = cassmail_config::read_secret(file)?;
    Ok(Secret::new(secret.expose().to_owned()))
}

/// Reads a token for a login, or says why there is none.
fn token(file: &Path) -> Result<Secret, String> {
    let token = read_secret(file).map_err(|error| chain(&error).to_string())?;
    if token.expose().trim().is_empty() {
        return Err(format!("there is no token in {}", file.display()));
    }
    Ok(token)
}

/// Splits `smtp.example.net:587`. An IPv6 address with a port is in brackets.
fn host_and_port(path: &str, text: &str) -> Outcome<(String, Option<u16>)> {
    if text.parse::<IpAddr>().is_ok() {
        return Ok((text.to_owned(), None));
    }
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
        _ => (text, None),
    };
    let port = port.map(str::parse).transpose();
    let port = port.ok().filter(|port| *port != Some(0));
    let port =
        port.with_context(|| format!("{path}.host: expected a port from 1 to 65535, got {text:?}"));
    let host = host.trim_start_matches('[').trim_end_matches(']');
    Ok((host.to_owned(), port.map_err(Failure::configuration)?))
}

fn allowed_networks(settings: &Settings) -> Outcome<AllowedNetworks> {
    let networks = &settings.outbound.allowed_networks;
    if networks.is_empty() {
        return Ok(AllowedNetworks::default());
    }
    let networks = networks.iter().map(|text| text.parse());
    let networks: Result<Vec<Network>, _> = networks.collect();
    let networks = networks
        .context("outbound.allowed_networks")
        .map_err(Failure::configuration)?;
    Ok(AllowedNetworks::only(move |address| {
        networks.iter().any(|network| network.contains(address))
    }))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn each_route_has_its_server_and_the_default_one_has_no_effect() {
        let routes = |text: &str| {
            let loaded = cassmail_config::load(Some(("cassmail.toml", text)), []).unwrap();
            setup(&loaded.settings, Passwords::LeaveOut, None)
                .map(|setup| setup.options.routes)
                .ok()
        };
        assert_eq!(routes(""), Some(Vec::new()));
        let text = "[[outbound.route]]\ndomains = [\".far.example\"]\nhost = \"mx.example:587\"\n";
        let expected = DomainRoute {
            domains: vec![".far.example".to_owned()],
            server: Smarthost {
                host: "mx.example".to_owned(),
                port: Some(587),
                tls: SmarthostTls::Required,
                login: None,
                client_certificate: None,
                dkim: true,
            },
        };
        assert_eq!(routes(text), Some(vec![expected]));
        let text = format!("{text}tls = \"implicit\"\ndkim = false\n");
        let server = routes(&text).unwrap().remove(0).server;
        assert_eq!((server.tls, server.dkim), (SmarthostTls::Implicit, false));
    }

    #[test]
    fn a_token_is_read_again_for_each_login() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("token");
        let read = || token(&file).map(|token| token.expose().to_owned());
        assert!(read().unwrap_err().starts_with("found no such file "));
        for written in ["first\n", "renewed\n"] {
            write_secret(&file, written);
            assert_eq!(read().as_deref(), Ok(written.trim_end()));
        }
        write_secret(&file, "\n");
        assert!(read().unwrap_err().starts_with("there is no token in "));
    }

    fn write_secret(file: &Path, text: &str) {
        std::fs::write(file, text).unwrap();
        std::fs::set_permissions(file, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    #[test]
    fn a_host_has_a_port_or_none() {
        for (text, host, port) in [
            ("smtp.example.net", "smtp.example.net", None),
            ("smtp.example.net:587", "smtp.example.net", Some(587)),
            ("192.0.2.1", "192.0.2.1", None),
            ("192.0.2.1:25", "192.0.2.1", Some(25)),
            ("2001:db8::1", "2001:db8::1", None),
            ("[2001:db8::1]", "2001:db8::1", None),
            ("[2001:db8::1]:25", "2001:db8::1", Some(25)),
        ] {
            let split = host_and_port("p", text).ok();
            assert_eq!(split, Some((host.to_owned(), port)), "{text}");
        }
        for wrong in ["smtp.example.net:", "smtp.example.net:0", "a:70000", "a:b"] {
            assert!(host_and_port("p", wrong).is_err(), "{wrong}");
        }
    }
}
