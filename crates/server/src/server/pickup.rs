//! Runs the pickup of the drop folder on a thread of its own, since it blocks on files.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cassmail_config::{Loaded, Origin, Settings};
use cassmail_mail::Domain;
use cassmail_sendmail::DropFolder;
use cassmail_service::{Pickup, PickupOptions, Services};
use cassmail_smtp::server::Limits;
use cassmail_telemetry::event;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::{paths, settings};

/// Maximum time that a shutdown waits for the message that is being picked up. After it, the next
/// start may submit that message again.
const FINISH_TIMEOUT: Duration = Duration::from_secs(5);

/// The file with the domain that programs append to the names of users (Debian Policy 11.6).
const MAIL_NAME_FILE: &str = "/etc/mailname";

/// The running pickup; it has no thread if `drop_dir` is empty.
pub(crate) struct PickupThread {
    stopping: watch::Sender<bool>,
    thread: Option<JoinHandle<()>>,
}

impl PickupThread {
    pub(crate) fn start(settings: &Settings, services: &Services) -> Self {
        let (stopping, is_stopping) = watch::channel(false);
        let thread = settings.identity.drop_dir.clone().map(|folder| {
            let options = PickupOptions {
                folder,
                hostname: settings::hostname(settings),
                machine_names: machine_names(),
                limits: Limits {
                    message_octets: settings.smtp.max_message_size.0,
                    recipients: settings.smtp.max_recipients as usize,
                    ..Limits::default()
                },
            };
            let pickup = Pickup::new(Arc::clone(&services.smtp), options, is_stopping);
            let runtime = Handle::current();
            tokio::task::spawn_blocking(move || runtime.block_on(pickup.run()))
        });
        Self { stopping, thread }
    }

    /// Tells the pickup to stop after the current message.
    pub(crate) fn stop(&self) {
        self.stopping.send_replace(true);
    }

    /// Waits for the last message, after [`PickupThread::stop`].
    pub(crate) async fn finish(self) {
        if let Some(thread) = self.thread {
            let _ = tokio::time::timeout(FINISH_TIMEOUT, thread).await;
        }
    }
}

/// Clears `drop_dir` if it is meant for another server; `file` is the configuration of this one.
pub(crate) fn leave_foreign_folder(loaded: &mut Loaded, file: Option<&Path>) {
    if may_pick_up(loaded, file, Path::new(paths::INSTALLED_CONFIGURATION)) {
        return;
    }
    if let Some(path) = loaded.settings.identity.drop_dir.take()
        && DropFolder::open(&path).is_ok_and(|folder| folder.is_own())
    {
        let text = "mail of sendmail is left to the installed server with its own store; to pick \
                    it up here, set CASSMAIL_DROP_DIR";
        tracing::info!(event = event::PICKUP_IGNORED, ?path, "{text}");
    }
}

/// Whether `drop_dir` is meant for this server. Its default, and its value in the `installed` file,
/// are for the store of that file: mail that a test on a copy picks up is lost.
fn may_pick_up(loaded: &Loaded, file: Option<&Path>, installed: &Path) -> bool {
    const KEY: &str = "drop_dir";
    let is_set = loaded.place(KEY) != Origin::Default.to_string();
    let real = installed.canonicalize().ok();
    match file.filter(|file| real.is_some() && file.canonicalize().ok() == real) {
        None => is_set,
        Some(file) => (is_set && !loaded.is_of_file(KEY)) || has_store_of(&loaded.settings, file),
    }
}

/// Whether no option and no variable has replaced the store that a file names.
fn has_store_of(own: &Settings, file: &Path) -> bool {
    let Ok(mut named) = cassmail_config::load_path(file, []) else {
        return false;
    };
    paths::make_absolute(&mut named, file).is_ok()
        && own.store.kind == named.settings.store.kind
        && own.identity.data_dir == named.settings.identity.data_dir
        && own.cassandra.keyspace == named.settings.cassandra.keyspace
        && own.cassandra.contact_points == named.settings.cassandra.contact_points
}

fn machine_names() -> Vec<Domain> {
    let text = std::fs::read_to_string(MAIL_NAME_FILE).unwrap_or_default();
    let first_word = text.split_whitespace().next();
    let mail_name = first_word.and_then(|name| name.parse().ok());
    let own = settings::machine_name();
    let hosts = std::fs::read("/etc/hosts").unwrap_or_default();
    let full_name = own
        .as_ref()
        .and_then(|own| full_name(&String::from_utf8_lossy(&hosts), own));
    [own, full_name, mail_name].into_iter().flatten().collect()
}

/// What `hostname --fqdn` prints: the first name in a line of `/etc/hosts` that has the short one.
fn full_name(hosts: &str, short: &Domain) -> Option<Domain> {
    hosts.lines().find_map(|line| {
        let mut names = line.split('#').next()?.split_whitespace().skip(1);
        let first = names.next().filter(|name| name.contains('.'))?;
        names.find(|name| name.eq_ignore_ascii_case(short.as_str()))?;
        first.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_full_name_of_the_machine_is_the_first_in_its_line() {
        let hosts =
            "::1 localhost box\n::2 other.example # box\n127.0.1.1\tbox.hoster.example Box\n";
        let found = |short: &str| full_name(hosts, &short.parse().unwrap());
        assert_eq!(found("box"), "box.hoster.example".parse().ok());
        assert_eq!(found("other"), None);
    }

    #[test]
    fn only_the_installed_server_picks_up_without_a_drop_dir_of_its_own() {
        let folder = tempfile::tempdir().unwrap();
        let [installed, other] = ["installed", "other"].map(|name| folder.path().join(name));
        let set = "drop_dir = '/var/spool/cassmail'";
        for (file, text, variables, expected) in [
            (&installed, "data_dir = 'data'", "", true),
            (&installed, "", "LOG__LEVEL=debug", true),
            (&installed, "", "DATA_DIR=/copy", false),
            (&installed, set, "STORE__KIND=memory", false),
            (&installed, "", "STORE__CASSANDRA__KEYSPACE=copy", false),
            (&installed, "", "DATA_DIR=/copy DROP_DIR=/drop", true),
            (&other, "", "", false),
            (&other, set, "", true),
        ] {
            std::fs::write(file, text).unwrap();
            let pairs = variables.split(' ').filter_map(|one| one.split_once('='));
            let pairs = pairs.map(|(name, value)| (format!("CASSMAIL_{name}"), value.to_owned()));
            let mut loaded = cassmail_config::load_path(file, pairs).unwrap();
            paths::make_absolute(&mut loaded, file).unwrap();
            let picks_up = may_pick_up(&loaded, Some(file), &installed);
            assert_eq!(picks_up, expected, "{text} {variables}");
        }
        let defaults = cassmail_config::load(None, []).unwrap();
        assert!(!may_pick_up(&defaults, None, &installed));
    }
}
