//! Reads `store.mail_key_file`, and compares its keys with those that the store needs.

use std::sync::Arc;

use anyhow::anyhow;
use cassmail_config::{Settings, read_secret_bytes};
use cassmail_store::encryption::{KeyCounts, KeyState, Keyring, MissingKeys};
use cassmail_store::{ReadScope, Store};

use super::OpenStore;
use crate::exit::{Failure, Outcome};
use crate::print::count;

pub(crate) const SETTING: &str = "store.mail_key_file";

/// Reads the key file. Without the setting, the keyring is empty.
pub fn load(settings: &Settings) -> Outcome<Keyring> {
    let Some(file) = &settings.store.mail_key_file else {
        return Ok(Keyring::default());
    };

    let bytes = read_secret_bytes(file, Keyring::MAX_FILE_SIZE + 1)
        .map_err(|error| Failure::configuration(error).about(&format!("{SETTING}:")))?;
    Keyring::parse(&bytes)
        .map_err(|error| Failure::configuration(anyhow!("{SETTING}: {}: {error}", file.display())))
}

/// Fails if the server lacks a key that its store needs.
pub(crate) async fn check_at_start(settings: &Settings, opened: &OpenStore) -> Outcome {
    // A node has to start while a part of a cluster is down. It then stores no mail until it knows
    // the current key, and `status` names missing ones.
    match KeyState::read(&*opened.store, ReadScope::Local).await {
        Ok(state) => check(settings, &state, &opened.maintenance.keyring),
        Err(_) => Ok(()),
    }
}

/// Fails unless the keyring has every key that the store has used and not retired.
fn check(settings: &Settings, state: &KeyState, keyring: &Keyring) -> Outcome {
    let Err(missing) = state.check(keyring) else {
        return Ok(());
    };

    let cause = match &settings.store.mail_key_file {
        Some(file) => format!("which {SETTING} ({}) does not have", file.display()),
        None => format!("but {SETTING} is not set"),
    };
    Err(Failure::configuration(anyhow!(
        "{missing}, {cause}; restore the key file from your copy. To continue without a key and \
         its mail: cassmail encryption retire ID"
    )))
}

/// The keys of a running server, which a reload replaces.
pub(crate) struct ReloadableKeys {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) keyring: Keyring,
}

impl ReloadableKeys {
    /// Reads the key file. Asks the store only if keys were removed, so that other reloads work
    /// during an outage.
    pub(crate) async fn read(&self, settings: &Settings) -> Outcome<Keyring> {
        let new = load(settings)?;
        if !new.ids().is_superset(&self.keyring.ids()) {
            let state = KeyState::read(&*self.store, ReadScope::Local)
                .await
                .map_err(Failure::unavailable)?;
            check(settings, &state, &new)?;
        }
        Ok(new)
    }

    /// Replaces the keys, and returns whether they have changed.
    pub(crate) async fn replace(&self, new: &Keyring) -> bool {
        let has_changed = new.ids() != self.keyring.ids();
        self.keyring.replace(new);

        if has_changed && let Some(encryption) = self.store.encryption() {
            // If this fails, the next heartbeat tells the other nodes.
            let _ = encryption.announce_keys().await;
        }
        has_changed
    }
}

/// A line for each key whose messages a check or scrub has counted.
pub fn count_lines(counts: &KeyCounts, keyring: &Keyring) -> Vec<String> {
    let line = |(&id, &messages)| {
        let messages = count(messages, "message", "messages");
        if keyring.contains(id) {
            return format!("key {id}: {messages}");
        }
        format!("key {id}: {messages}, not decrypted, since the key is not in {SETTING}")
    };
    counts.messages.iter().map(line).collect()
}

/// The lines of a backup's report that name its keys.
pub(super) fn backup_lines(state: &KeyState) -> Vec<String> {
    let required = state.required();
    let retired: Vec<_> = state
        .used
        .keys()
        .filter(|id| !required.contains(id))
        .map(ToString::to_string)
        .collect();

    let mut lines = Vec::new();
    if !required.is_empty() {
        let needs = MissingKeys(required);
        lines.push(format!(
            "its {needs}; keep a copy of {SETTING} apart from it"
        ));
    }
    if !retired.is_empty() {
        lines.push(format!(
            "retired keys, in case they still have mail: {}",
            retired.join(", ")
        ));
    }
    lines
}
