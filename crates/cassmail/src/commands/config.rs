//! `config`: prints the defaults, checks the configuration, and shows what is in effect.

use std::collections::BTreeSet;
use std::time::Duration;

use cassmail_admin::Client;
use cassmail_admin::api::encryption;
use cassmail_config::{DEFAULT, Loaded, Settings, ShownSettings, proposed_imap_listeners, show};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_server::runtime::runtime;
use cassmail_server::settings::{self, Source, Target};
use cassmail_server::store_owner::StoreOwner;
use cassmail_server::wiring::mail_keys;
use cassmail_store::encryption::KeyId;
use tokio::time::timeout;

use super::config_files::{check_files, is_installed};
use super::owner_process::{Job, OwnerProcess};
use crate::cli::ConfigCommand;

/// Runs a `config` command; `reload` asks the running server to reload.
pub(crate) fn run(
    target: &Target,
    command: ConfigCommand,
    reload: impl FnOnce() -> Outcome,
) -> Outcome {
    match command {
        ConfigCommand::Reload => reload()?,
        ConfigCommand::Default => print::data(DEFAULT.trim_end()),
        ConfigCommand::Check => {
            let source = Source::read(target)?;
            let loaded = source.load()?;
            for advice in check(&source, &loaded)? {
                print::remark(format!("advice: {advice}"));
            }
            if let Some(lines) = proposed_imap_listeners(&loaded) {
                print::data(lines);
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
fn check(source: &Source, loaded: &Loaded) -> Outcome<Vec<String>> {
    let target = &source.target;
    let mut advice = settings::check(loaded, &target.overrides())?;
    let folder = &loaded.settings.identity.data_dir;
    let is_before_first_start = is_installed(target) && !folder.exists();
    let user = StoreOwner::to_become(folder)
        .or_else(|| StoreOwner::service_user().filter(|_| is_before_first_start));
    advice.extend(match user {
        Some(user) => OwnerProcess::start(&user, source, Job::CheckConfiguration)?.reply()?,
        None => check_files(loaded)?,
    });

    let required_keys = keys_of_server(&loaded.settings)?;
    if required_keys.is_none() && loaded.settings.store.mail_key_file.is_some() {
        advice.push(
            "no server answers, so store.mail_key_file was not compared with the keys that the \
             store needs; to see them: cassmail encryption status"
                .to_owned(),
        );
    }
    mail_keys::load_required(&loaded.settings, &required_keys.unwrap_or_default())?;
    Ok(advice)
}

/// The keys without which the running server could not start again; `None` if none answers.
fn keys_of_server(settings: &Settings) -> Outcome<Option<BTreeSet<KeyId>>> {
    /// The check must also work for a server that hangs.
    const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

    let client = Client::Socket(settings::socket(settings));
    let request = async { timeout(ANSWER_TIMEOUT, client.ask(&encryption::SHOW, [], ())).await };
    Ok(match runtime()?.block_on(request) {
        Ok(Ok(info)) => Some(info.required_keys().map(|key| key.id).collect()),
        _ => None,
    })
}
