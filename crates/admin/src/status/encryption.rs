//! The state of the keys for mail, and what needs an administrator there.

use cassmail_store::ReadScope;
use cassmail_store::encryption::{CurrentKey, KeyCounts, KeyState, Keyring};

use super::attention::item;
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

fn keyring(api: &Api) -> Keyring {
    let encryption = api.monitoring.store.encryption();
    encryption.map_or_else(Keyring::default, |encryption| encryption.keyring().clone())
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
    let keyring = keyring(api);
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

/// The item for a missing key, or for keys of which none is current. A restored backup may have
/// turned encryption off.
pub(super) async fn attention_item(api: &Api) -> ApiResult<Option<AttentionItem>> {
    let keyring = keyring(api);
    let state = key_state(api).await?;

    let (urgency, sentence, remedy) = match (state.check(&keyring), state.current) {
        (Err(missing), _) => (
            Urgency::Now,
            format!("The {missing}, which this node does not have."),
            "Restore store.mail_key_file, then: cassmail config reload",
        ),
        (Ok(()), CurrentKey::Unknown) => (
            Urgency::Now,
            "New mail is deferred, since no key is chosen for it.".to_owned(),
            "Choose one: cassmail encryption use ID",
        ),
        (Ok(()), CurrentKey::None) if !keyring.is_empty() => (
            Urgency::Soon,
            "New mail is stored in clear, although store.mail_key_file is set.".to_owned(),
            "To encrypt it: cassmail encryption use ID",
        ),
        (Ok(()), CurrentKey::None | CurrentKey::Key(_)) => return Ok(None),
    };
    Ok(Some(AttentionItem {
        urgency,
        remedy: Some(remedy.to_owned()),
        ..item(Kind::MailKeys, sentence)
    }))
}
