//! Loads settings from the configuration file, the environment and the command line. `wiring/`
//! turns them into the options of the crates.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use cassmail_config::{Loaded, Problem, Settings};
use cassmail_mail::Domain;
use cassmail_telemetry::logs::{self, Level};
use clap::Args;

use crate::exit::{Failure, Outcome};
use crate::{paths, print};

/// Selects the configuration or the store.
#[derive(Debug, Clone, Args)]
pub struct Target {
    /// Configuration file of the server [default: /etc/cassmail/cassmail.toml if it exists, but not
    /// for serve]
    #[arg(long, global = true, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Data folder of the server [default: data_dir of the configuration]
    #[arg(long, global = true, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

impl Target {
    /// The settings that these options replace.
    pub fn overrides(&self) -> Vec<Override> {
        self.data.iter().map(|_| Override::Data).collect()
    }

    /// Selects the configuration of the installed service, if it exists and neither option was
    /// given.
    #[must_use]
    pub fn or_installed(mut self) -> Self {
        let installed = Path::new(paths::INSTALLED_CONFIGURATION);
        if self.config.is_none() && self.data.is_none() && installed.exists() {
            self.config = Some(installed.to_owned());
        }
        self
    }

    /// Refuses `--config` together with `--data`. Clap sees the conflict only if both are on the
    /// same side of the subcommand.
    pub fn check(&self) -> Outcome {
        if self.config.is_some() && self.data.is_some() {
            let text = "--config and --data cannot be used together; set data_dir in the file \
                        (serve --dev ignores data_dir, and keeps mail only with --data)";
            return Err(Failure::usage(text));
        }
        Ok(())
    }
}

/// Loads the settings for `serve`. Besides what [`load`] does, it fails if `data_dir` could mean
/// two stores: the server must never start with the empty one.
pub(crate) fn load_to_serve(target: &Target) -> Outcome<Loaded> {
    if let (Some(file), None) = (&target.config, &target.data) {
        paths::check_one_store(&as_written(target)?, file)?;
    }
    load(target)
}

/// Loads what `--config` names, else the defaults; `--data` replaces the data folder.
pub fn load(target: &Target) -> Outcome<Loaded> {
    Source::read(target)?.load()
}

/// Loads the configuration of another store. The environment is left out: it describes this one.
pub(crate) fn load_other(file: &Path) -> Outcome<Loaded> {
    let (name, text) = (file.to_string_lossy(), read(file)?);
    let loaded = cassmail_config::load(Some((&name, &text)), []);
    let mut loaded = loaded.map_err(Failure::configuration)?;
    paths::make_absolute(&mut loaded, file)?;
    Ok(loaded)
}

/// The options of the command line with the text of the configuration, which is read only once.
#[derive(Clone)]
pub struct Source {
    /// `--config` and `--data`.
    pub target: Target,
    /// The content of the configuration file; none without `--config`.
    pub text: Option<String>,
}

impl Source {
    /// Reads the file that `--config` names.
    pub fn read(target: &Target) -> Outcome<Self> {
        Ok(Self {
            target: target.clone(),
            text: target.config.as_deref().map(read).transpose()?,
        })
    }

    /// The settings in effect.
    pub fn load(&self) -> Outcome<Loaded> {
        let mut loaded = self.as_written()?;
        if let Some(file) = &self.target.config {
            for warning in paths::make_absolute(&mut loaded, file)? {
                print::remark(format!("warning: {warning}"));
            }
        }
        if let Some(folder) = &self.target.data {
            loaded.settings.identity.data_dir.clone_from(folder);
            loaded.settings.identity.run_dir = None;
        }
        Ok(loaded)
    }

    fn as_written(&self) -> Outcome<Loaded> {
        let path = self.target.config.as_deref();
        let name = path.map(|path| path.display().to_string());
        let file = name.as_deref().zip(self.text.as_deref());
        cassmail_config::load(file, environment()).map_err(Failure::configuration)
    }
}

/// Warns that the command uses the installed configuration, if the current folder has another
/// store: the first version of cassmail used that store.
pub fn mention_store_here(target: &Target) {
    let unnamed = Target {
        config: None,
        data: None,
    };
    let (Some(file), Ok(defaults)) = (&target.config, as_written(&unnamed)) else {
        return;
    };
    let here = &defaults.settings.identity.data_dir;
    if !paths::is_store(here) {
        return;
    }
    // The command itself reports errors of the configuration.
    let Ok(mut installed) = as_written(target) else {
        return;
    };
    let _ = paths::make_absolute(&mut installed, file);
    if installed.settings.identity.data_dir.canonicalize().ok() != here.canonicalize().ok() {
        print::remark(format!(
            "warning: using the server of {}, not the store in this folder; for that one, add: \
             --data {}",
            file.display(),
            here.display()
        ));
    }
}

/// Loads one setting from a file that may have other mistakes. A file that cannot be read counts as
/// empty.
pub fn load_only(key: &str, file: &Path) -> Outcome<Settings> {
    let text = std::fs::read(file).unwrap_or_default();
    let (name, text) = (file.to_string_lossy(), String::from_utf8_lossy(&text));
    let loaded = cassmail_config::load_only(key, (&name, &text), environment());
    let mut loaded = loaded.map_err(Failure::configuration)?;
    paths::make_absolute(&mut loaded, file)?;
    Ok(loaded.settings)
}

/// Loads the settings with their paths as written in the file.
fn as_written(target: &Target) -> Outcome<Loaded> {
    Source::read(target)?.as_written()
}

/// A setting that an option of the command line replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Override {
    /// `data_dir`, by `--data`.
    Data,
    /// `log.level`, by `--log`.
    Log,
}

/// Checks settings against each other; returns advice.
pub fn check(loaded: &Loaded, overrides: &[Override]) -> Outcome<Vec<String>> {
    cassmail_config::check(loaded).map_err(|mut problems| {
        problems
            .0
            .iter_mut()
            .for_each(|problem| name_option(problem, overrides));
        if problems
            .0
            .iter()
            .all(|problem| problem.place.starts_with("--"))
        {
            Failure::usage(problems.to_string())
        } else {
            Failure::configuration(problems)
        }
    })
}

/// Makes a problem name the command-line option instead of the setting, if the value came from it.
fn name_option(problem: &mut Problem, overrides: &[Override]) {
    let place = match problem.key.as_str() {
        "log.level" if overrides.contains(&Override::Log) => "--log",
        "data_dir" if overrides.contains(&Override::Data) => {
            // The remedy in the text is for a file, not for a folder from `--data`.
            let text = problem.text.split(';').next().unwrap_or_default();
            problem.text = format!(
                "{text}; choose a shorter one, or set data_dir and run_dir in a configuration file"
            );
            "--data"
        }
        _ => return,
    };
    place.clone_into(&mut problem.place);
    problem.key.clear();
}

/// The configured log levels.
pub fn level(settings: &Settings) -> Outcome<Level> {
    let level = logs::parse_level(&settings.log.level).context("log.level");
    level.map_err(Failure::configuration)
}

fn read(path: &Path) -> Outcome<String> {
    let read = std::fs::read(path).and_then(|bytes| {
        String::from_utf8(bytes).map_err(|error| {
            let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = valid.split(|byte| *byte == b'\n').count();
            std::io::Error::other(format!("line {line} is not UTF-8; save the file as UTF-8"))
        })
    });
    read.with_context(|| format!("failed to read the configuration {}", path.display()))
        .map_err(Failure::configuration)
}

/// The environment variables that are UTF-8; others cannot be settings.
fn environment() -> impl Iterator<Item = (String, String)> {
    let text = |value: std::ffi::OsString| value.into_string().ok();
    std::env::vars_os().filter_map(move |(name, value)| Some((text(name)?, text(value)?)))
}

/// The path of the admin socket.
pub fn socket(settings: &Settings) -> PathBuf {
    let identity = &settings.identity;
    identity
        .run_dir
        .as_ref()
        .unwrap_or(&identity.data_dir)
        .join("admin.sock")
}

/// The configured name of this server, else the system's.
#[expect(clippy::missing_panics_doc, reason = "localhost is a valid name")]
pub fn hostname(settings: &Settings) -> Domain {
    let configured = settings.identity.hostname.clone();
    configured.or_else(machine_name).unwrap_or_else(|| {
        // A system without a usable name still accepts mail for itself.
        "localhost".parse().expect("localhost is a domain")
    })
}

/// The name of the machine, if it is a domain.
pub(crate) fn machine_name() -> Option<Domain> {
    let system = rustix::system::uname();
    system.nodename().to_str().ok()?.parse().ok()
}
