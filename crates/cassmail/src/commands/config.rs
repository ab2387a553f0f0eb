//! `config`: prints the defaults, checks the configuration, and shows what is in effect.

use std::fs::File;
use std::path::Path;

use cassmail_config::{DEFAULT, Loaded, ShownSettings, StoreKind, show};
use cassmail_net::ProcessClock;

use super::helper::{Helper, Job};
use super::store_owner::{self, StoreOwner};
use crate::cli::{ConfigCommand, Target};
use crate::exit::{Failure, Outcome};
use crate::paths::INSTALLED_CONFIGURATION;
use crate::print;
use crate::settings::{self, Source};
use crate::wiring::outbound::{self, Passwords};
use crate::wiring::{self, cluster, salt};

/// Runs a `config` command.
pub(crate) fn run(target: &Target, command: ConfigCommand) -> Outcome {
    match command {
        ConfigCommand::Default => print::data(DEFAULT.trim_end()),
        ConfigCommand::Check => {
            for advice in check(target)? {
                print::remark(format!("advice: {advice}"));
            }
            print::remark("configuration OK");
        }
        ConfigCommand::Show { changed } => {
            let loaded = settings::load(target)?;
            let shown = if changed {
                ShownSettings::Changed
            } else {
                ShownSettings::All
            };
            print::data(show(&loaded, shown).trim_end());
        }
    }
    Ok(())
}

/// Checks the settings and the files that they name; returns advice. Root can read every file, so
/// it lets the user of the service read them.
fn check(target: &Target) -> Outcome<Vec<String>> {
    let source = Source::read(target)?;
    let loaded = source.load()?;
    let mut advice = settings::check(&loaded, &target.overrides())?;
    let folder = &loaded.settings.identity.data_dir;
    let is_before_first_start = is_installed(target) && !folder.exists();
    let user = StoreOwner::to_become(folder)
        .or_else(|| StoreOwner::service_user().filter(|_| is_before_first_start));
    advice.extend(match user {
        Some(user) => Helper::start(&user, &source, Job::CheckConfiguration)?.reply()?,
        None => check_files(&loaded)?,
    });
    Ok(advice)
}

/// Checks the files in a helper, with the configuration itself, which root has read for it.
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
        // It may be a draft, which gets its place and its permissions after the check.
        let user = store_owner::own_name();
        advice.push(format!("user {user} cannot read {text}"));
    }
    Ok(advice)
}

fn is_installed(target: &Target) -> bool {
    target.config.as_deref() == Some(Path::new(INSTALLED_CONFIGURATION))
}

/// Calls each function with which `serve` reads a file or parses a setting; returns advice. It
/// creates nothing, and connects to nothing.
fn check_files(loaded: &Loaded) -> Outcome<Vec<String>> {
    let (settings, clock) = (&loaded.settings, ProcessClock::system());
    let certificates = settings::certificates(loaded)?;
    settings::tokens(loaded)?;
    settings::level(settings)?;
    if settings.store.kind == StoreKind::Cassandra {
        cluster::options(settings, None)?;
    }
    outbound::tls(settings, &clock)?;
    outbound::signing(settings, &outbound::setup(settings, Passwords::Read, None)?)?;
    if settings.login.scram {
        salt::configured(settings)?;
    }
    wiring::server_options(settings, &clock)?;
    for listener in &settings.listeners {
        wiring::proxies(listener)?;
    }
    let hostname = settings::hostname(settings);
    let advice = certificates.map(|all| all.advice(hostname.as_str(), clock.wall_micros()));
    let advice = advice.into_iter().flatten();
    Ok(advice.chain(outbound::advice(settings)).collect())
}
