//! Runs the pickup of the drop folder on a thread of its own, since it blocks on files.

use std::sync::Arc;
use std::time::Duration;

use cassmail_config::Settings;
use cassmail_mail::Domain;
use cassmail_service::{Pickup, PickupOptions, Services};
use cassmail_smtp::server::Limits;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::settings;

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

    /// Begins no additional message.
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

fn machine_names() -> Vec<Domain> {
    let text = std::fs::read_to_string(MAIL_NAME_FILE).unwrap_or_default();
    let first_word = text.split_whitespace().next();
    let mail_name = first_word.and_then(|name| name.parse().ok());
    let names = [settings::machine_name(), mail_name];
    names.into_iter().flatten().collect()
}
