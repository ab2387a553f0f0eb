//! Turns `[[login.ldap]]` into clients of LDAP servers.

use std::path::Path;
use std::sync::Arc;

use anyhow::anyhow;
use cassmail_config::{Ldap, Settings, read_secret};
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_ldap::{LdapClient, SavedPassword, ServiceLogin, Transport, UserSearch};
use cassmail_mail::Secret;
use cassmail_net::ProcessClock;
use cassmail_service::{LdapOptions, LdapServer};
use cassmail_telemetry::chain;

use crate::exit::{Failure, Outcome};

/// Checks the settings, and reads the passwords. The server starts without those: mail must arrive.
pub fn check(settings: &Settings, clock: &ProcessClock) -> Outcome {
    directories(settings, clock)?;
    for file in settings.ldap.iter().flat_map(|one| &one.password_file) {
        password(file).map_err(|error| wrong(&error))?;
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
    let used = settings.ldap.iter().filter(|one| !one.domains.is_empty());
    used.map(|one| directory(one, &transport).map_err(|error| wrong(&error)))
        .collect()
}

fn directory(ldap: &Ldap, transport: &Transport) -> Result<LdapOptions, String> {
    let search = UserSearch::new(&ldap.base, &ldap.address_attribute, &ldap.filter)?;
    let login = ldap.bind_dn.clone().zip(ldap.password_file.clone());
    let mut servers: Vec<Arc<dyn LdapServer>> = Vec::new();
    for url in &ldap.urls {
        servers.push(Arc::new(LdapClient {
            url: url.parse().map_err(|error| format!("urls: {error}"))?,
            login: login
                .clone()
                .map(|(dn, file)| ServiceLogin::new(dn, move || password(&file))),
            search: search.clone(),
            transport: transport.clone(),
        }));
    }
    Ok(LdapOptions {
        domains: ldap.domains.clone(),
        servers,
    })
}

/// An empty password would make the searches anonymous. They might find nobody, and refuse all.
fn password(file: &Path) -> Result<SavedPassword, String> {
    let saved_at = file.metadata().and_then(|it| it.modified()).ok();
    let read = read_secret(file).map_err(|error| format!("password_file: {}", chain(&error)))?;
    let password = read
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

/// `error` begins with the name of a setting.
fn wrong(error: &str) -> Failure {
    Failure::configuration(anyhow!("login.ldap.{error}"))
}
