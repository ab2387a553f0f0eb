//! The part of `config check` that reads the files which the configuration names.

use std::fs::File;
use std::path::Path;

use cassmail_config::{Loaded, StoreKind};
use cassmail_net::ProcessClock;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::paths::INSTALLED_CONFIGURATION;
use cassmail_server::settings::{self, Target};
use cassmail_server::store_owner;
use cassmail_server::wiring::client_certificates::ClientCertificates;
use cassmail_server::wiring::outbound::{self, Passwords};
use cassmail_server::wiring::{self, cluster, salt};

/// Checks the files in the owner process, and that its user can read the configuration file itself:
/// `loaded` comes from the text that root has read.
pub(crate) fn check_as_service(target: &Target, loaded: &Loaded) -> Outcome<Vec<String>> {
    let mut advice = check_files(loaded)?;
    if let Some(file) = &target.config
        && let Err(error) = File::open(file)
    {
        let text = format!("{}: {error}", file.display());
        if is_installed(target) {
            let error = anyhow::anyhow!("failed to read the configuration {text}");
            return Err(Failure::configuration(error));
        }
        // The file may be a draft, which gets its place and its permissions after the check.
        let user = store_owner::own_name();
        advice.push(format!("user {user} cannot read {text}"));
    }
    Ok(advice)
}

pub(super) fn is_installed(target: &Target) -> bool {
    target.config.as_deref() == Some(Path::new(INSTALLED_CONFIGURATION))
}

/// Calls each function with which `serve` reads a file or parses a setting; returns advice. It
/// creates nothing, and connects to nothing.
pub(super) fn check_files(loaded: &Loaded) -> Outcome<Vec<String>> {
    let (settings, clock) = (&loaded.settings, ProcessClock::system());
    let certificates = wiring::certificates::load(loaded)?;
    let client_advice = ClientCertificates::load(settings)?.advice(clock.wall_micros());
    wiring::tokens(loaded)?;
    wiring::mail_keys::load(settings)?;
    settings::level(settings)?;
    if settings.store.kind == StoreKind::Cassandra {
        cluster::configured_options(settings, None)?;
    }
    outbound::tls(settings, &clock)?;
    wiring::ldap::check(settings, &clock)?;
    outbound::signing(settings, &outbound::setup(settings, Passwords::Read, None)?)?;
    if settings.login.scram {
        salt::configured(settings)?;
    }
    wiring::server_options(settings, &clock)?;
    for listener in &settings.listeners {
        wiring::proxies(listener)?;
    }
    let hostname = settings::hostname(settings);
    if let Some(certificates) = certificates.as_ref().filter(|_| settings.acme.accept_terms) {
        certificates.set_hostname(hostname.as_str());
    }
    let advice = certificates.map(|all| all.advice(hostname.as_str(), clock.wall_micros()));
    let advice = advice.into_iter().flatten().chain(client_advice);
    Ok(advice.chain(outbound::advice(settings)).collect())
}
