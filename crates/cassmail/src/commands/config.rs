//! `config`: prints the defaults, checks the configuration, and shows what is in effect.

use cassmail_config::{DEFAULT, ShownSettings, show};

use crate::cli::{ConfigCommand, Target};
use crate::exit::Outcome;
use crate::{outbound, print, settings, wiring};

/// Runs a `config` command.
pub(crate) fn run(target: &Target, command: ConfigCommand) -> Outcome {
    match command {
        ConfigCommand::Default => print::data(DEFAULT.trim_end()),
        ConfigCommand::Check => {
            let loaded = settings::load(target)?;
            let advice = settings::check(&loaded, &target.overrides())?;
            let certificates = settings::certificates(&loaded)?;
            let hostname = settings::hostname(&loaded.settings);
            let now = cassmail_net::Clock::system().wall_micros();
            let of_certificates = certificates.map(|all| all.advice(hostname.as_str(), now));
            settings::tokens(&loaded)?;
            wiring::server_options(&loaded.settings, &cassmail_net::Clock::system())?;
            let advice = advice
                .into_iter()
                .chain(of_certificates.into_iter().flatten())
                .chain(outbound::advice(&loaded.settings));
            for advice in advice {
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
