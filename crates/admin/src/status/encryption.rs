//! The state of the keys for mail, and what needs an administrator there.

use cassmail_store::ReadScope;
use cassmail_store::encryption::{CurrentKey, KeyCounts, KeyState, Keyring};

use super::attention::item;
use super::counted;
use crate::api::encryption::{EncryptionInfo, MailKeyInfo, MailKeyState, NewMailInfo};
use crate::api::status::{AttentionItem, AttentionKind as Kind, Urgency};
use crate::server::{Api, ApiResult};

impl From<CurrentKey> for NewMailInfo {
    fn from(current: CurrentKey) -> Self {
        Self {
            key: current.id(),
            deferred: current == CurrentKey::Unknown,
        }
    }
}

async fn key_state(api: &Api) -> ApiResult<KeyState> {
    Ok(KeyState::read(&*api.monitoring.store, ReadScope::Local).await?)
}

/// How new mail is stored.
pub(crate) async fn new_mail(api: &Api) -> ApiResult<NewMailInfo> {
    Ok(key_state(api).await?.current.into())
}

/// Describes each key, in the order of this node's file.
pub(crate) async fn info(api: &Api) -> ApiResult<EncryptionInfo> {
    let store = &*api.monitoring.store;
    let keyring = Keyring::of(&*api.monitoring.store);
    let state = key_state(api).await?;
    let counts = KeyCounts::read(store).await?;

    let mut keys_of_nodes = vec![keyring.ids()];
    if let Some(encryption) = store.encryption() {
        let others = encryption.other_nodes(ReadScope::Local).await?;
        keys_of_nodes.extend(others.into_iter().map(|node| node.keys));
    }

    let mut ids = state.required();
    ids.extend(keys_of_nodes.iter().flatten());
    ids.extend(counts.iter().flat_map(|counts| counts.messages.keys()));

    let describe = |id| {
        let used = state.used.get(&id).copied();
        MailKeyInfo {
            id,
            state: match used {
                None => MailKeyState::Unused,
                Some(_) if state.current == CurrentKey::Key(id) => MailKeyState::Current,
                Some(key) if key.is_retired => MailKeyState::Retired,
                Some(_) => MailKeyState::Required,
            },
            nodes: keys_of_nodes
                .iter()
                .filter(|keys| keys.contains(&id))
                .count(),
            line: keyring.line_of(id),
            messages: counts.as_ref().and_then(|counts| counts.of(id, used?)),
        }
    };
    let mut keys: Vec<_> = ids.into_iter().map(describe).collect();
    keys.sort_by_key(|key| key.line);

    Ok(EncryptionInfo {
        new_mail: state.current.into(),
        keys,
        nodes: keys_of_nodes.len(),
        counted_at: counts.map(|counts| counts.began_at / 1_000_000),
    })
}

/// The items that report missing keys, or that no key is current.
pub(super) async fn items(api: &Api) -> ApiResult<Vec<AttentionItem>> {
    let keyring = Keyring::of(&*api.monitoring.store);
    let state = key_state(api).await?;

    let mut items = Vec::from_iter(current_key_item(state.current, &keyring));
    if !state.used.is_empty() {
        items.extend(required_key_item(api, &state, &keyring));
        let counts = KeyCounts::read(&*api.monitoring.store).await?;
        items.extend(counts.and_then(|counts| unreadable_mail_item(counts, &keyring)));
    }
    Ok(items)
}

fn key_item(urgency: Urgency, sentence: String, remedy: &str) -> AttentionItem {
    AttentionItem {
        urgency,
        remedy: Some(remedy.to_owned()),
        ..item(Kind::MailKeys, sentence)
    }
}

fn current_key_item(current: CurrentKey, keyring: &Keyring) -> Option<AttentionItem> {
    let (urgency, sentence) = match current {
        CurrentKey::Unknown => (
            Urgency::Now,
            "New mail is deferred, since no key is chosen for it.",
        ),
        // A restored backup may have turned encryption off.
        CurrentKey::None if !keyring.is_empty() => (
            Urgency::Soon,
            "New mail is stored in clear, although store.mail_key_file is set.",
        ),
        CurrentKey::None | CurrentKey::Key(_) => return None,
    };
    Some(key_item(
        urgency,
        sentence.to_owned(),
        "Choose a key: cassmail encryption use ID",
    ))
}

fn required_key_item(api: &Api, state: &KeyState, keyring: &Keyring) -> Option<AttentionItem> {
    if let Err(missing) = state.check(keyring) {
        return Some(key_item(
            Urgency::Now,
            format!("The {missing}, which this node does not have."),
            "Restore store.mail_key_file, then: cassmail config reload",
        ));
    }

    let saved_keys = api.store_control.saved_keys().unwrap_or_default();
    let missing = state.check(&saved_keys).err()?;
    Some(key_item(
        Urgency::Now,
        format!("The {missing}, which can no longer be read from store.mail_key_file."),
        "Restore the file before any restart. If there is no copy, export the mailboxes now.",
    ))
}

fn unreadable_mail_item(mut counts: KeyCounts, keyring: &Keyring) -> Option<AttentionItem> {
    counts.messages.retain(|&id, _| !keyring.contains(id));
    let ids: Vec<_> = counts.messages.keys().map(ToString::to_string).collect();
    let messages = counted(
        counts.messages.values().sum(),
        "message lacks its key",
        "messages lack their key",
    );
    (!ids.is_empty()).then(|| {
        key_item(
            Urgency::Soon,
            format!("By the last count, {messages}: {}.", ids.join(", ")),
            "Put the key back into store.mail_key_file, or remove the mail and count again.",
        )
    })
}
