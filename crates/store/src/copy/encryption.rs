//! Turns encryption on in the target before it gets its first message.

use cassmail_mail::UnixTime;

use super::CopyError;
use crate::encryption::{CurrentKey, KeyId, KeyState, MissingKeys, RotationError, use_key};
use crate::{ReadScope, Store};

/// Where a copy gets its keys.
const KEY_FILES: &str =
    "name the key file with --mail-key-file for a folder, or in store.mail_key_file for Cassandra";

/// Why an encrypted store is not copied.
#[derive(Debug, thiserror::Error)]
pub enum KeyRefusal {
    /// The source cannot read all of its mail.
    #[error("in the source, {0}; {KEY_FILES}")]
    Source(MissingKeys),
    /// The source does not know whether mail is to be encrypted.
    #[error("the source has no current key; first run there: cassmail encryption use ID")]
    NoCurrentKey,
    /// The target does not have the key for its new mail.
    #[error("the target needs the key {0} to encrypt its mail; {KEY_FILES}")]
    Target(KeyId),
    /// The target cannot use the key.
    #[error("the target cannot be encrypted: {0}")]
    Rotation(RotationError),
}

/// Gives the target the current key of the source, unless the target has a key of its own. A key
/// that an earlier pass has given it follows a rotation in the source.
pub(super) async fn encrypt_target(
    source: &dyn Store,
    target: &dyn Store,
    is_pass: bool,
    now: UnixTime,
) -> Result<(), CopyError> {
    let Some(encryption) = source.encryption() else {
        return Ok(());
    };
    let source_state = KeyState::read(source, ReadScope::Local)
        .await
        .map_err(CopyError::Source)?;
    source_state
        .check(encryption.keyring())
        .map_err(KeyRefusal::Source)?;

    let source_key = match source_state.current {
        CurrentKey::None => return Ok(()),
        CurrentKey::Key(id) => id,
        CurrentKey::Unknown => return Err(KeyRefusal::NoCurrentKey.into()),
    };
    let target_state = KeyState::read(target, ReadScope::Local)
        .await
        .map_err(CopyError::Target)?;
    let key = match target_state.current.id() {
        Some(inherited) if is_pass && source_state.used.contains_key(&inherited) => source_key,
        Some(own) => own,
        None => source_key,
    };

    use_key(target, Some(key), now)
        .await
        .map_err(|error| match error {
            RotationError::Store(error) => CopyError::Target(error),
            RotationError::NotInFile(id) => KeyRefusal::Target(id).into(),
            refusal => KeyRefusal::Rotation(refusal).into(),
        })
}
