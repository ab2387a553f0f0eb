//! Turns `[[login.ldap]]` into clients of LDAP servers.

use std::path::Path;
use std::sync::Arc;

use anyhow::anyhow;
use cassmail_config::{GuessLimit, Ldap, Settings, read_secret};
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_ldap::{LdapClient, SavedPassword, ServiceLogin, Transport, UserSearch};
use cassmail_mail::Secret;
use cassmail_net::ProcessClock;
use cassmail_service::{LdapOptions, LdapServer};
use cassmail_telemetry::chain;

use crate::exit::{Failure, Outcome};

/// Checks the settings and the password files. The start of the server does not check these files,
/// since mail must arrive even if logins fail.
pub fn check(settings: &Settings, clock: &ProcessClock) -> Outcome {
    directories(settings, clock)?;
    for file in settings.ldap.iter().flat_map(|ldap| &ldap.password_file) {
        read_password(file).map_err(|error| setting_failure(&error))?;
    }
    Ok(())
}

pub(super) fn directories(settings: &Settings, clock: &ProcessClock) -> Outcome<Vec<LdapOptions>> {
    if !settings.has_ldap() {
        return Ok(Vec::new());
    }

    let name_servers = settings.dns.name_servers.clone();
    // An administrator has named the hosts, so `outbound.allowed_networks` does not apply.
    let resolver = DnsResolver::new(
        name_servers,
        AllowedNetworks::default(),
        DnsLimits::default(),
    );
    let transport = Transport {
        resolver: Arc::new(resolver),
        tls: super::outbound::tls(settings, clock)?,
        clock: Arc::new(clock.clone()),
    };

    settings
        .ldap
        .iter()
        .filter(|ldap| !ldap.domains.is_empty())
        .map(|ldap| directory(ldap, &transport).map_err(|error| setting_failure(&error)))
        .collect()
}

fn directory(ldap: &Ldap, transport: &Transport) -> Result<LdapOptions, String> {
    let search = UserSearch::new(&ldap.base, &ldap.address_attribute, &ldap.filter)?;
    let login = ldap.bind_dn.clone().zip(ldap.password_file.clone());

    let mut servers: Vec<Arc<dyn LdapServer>> = Vec::new();
    for url in &ldap.urls {
        let url = url.parse().map_err(|error| format!("urls: {error}"))?;
        let login = login
            .clone()
            .map(|(dn, file)| ServiceLogin::new(dn, move || read_password(&file)));
        servers.push(Arc::new(LdapClient::new(
            url,
            login,
            search.clone(),
            transport.clone(),
        )));
    }

    Ok(LdapOptions {
        domains: ldap.domains.clone(),
        servers,
        limits_guesses: match ldap.limit_guesses {
            GuessLimit::Auto => None,
            GuessLimit::On => Some(true),
            GuessLimit::Off => Some(false),
        },
        refusal_ttl: ldap.refusal_ttl.0,
    })
}

/// Reads `password_file`. An empty password is an error: the bind would be anonymous, so searches
/// might find nobody, and all logins would be refused.
fn read_password(file: &Path) -> Result<SavedPassword, String> {
    let saved_at = file
        .metadata()
        .and_then(|metadata| metadata.modified())
        .ok();
    let content = read_secret(file).map_err(|error| format!("password_file: {}", chain(&error)))?;

    let password = content
        .expose()
        .trim_start_matches('\u{feff}')
        .trim_matches(['\r', '\n']);
    if password.is_empty() || password.contains(['\r', '\n', '\0']) {
        return Err(format!(
            "password_file: expected one line of UTF-8 in {}",
            file.display()
        ));
    }

    let secret = Secret::new(password.to_owned());
    Ok(SavedPassword { secret, saved_at })
}

/// The failure for an `error` that begins with the name of a setting in `[[login.ldap]]`.
fn setting_failure(error: &str) -> Failure {
    Failure::configuration(anyhow!("login.ldap.{error}"))
}
