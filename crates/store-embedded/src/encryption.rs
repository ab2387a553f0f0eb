//! Chooses the key for a new message.

use cassmail_mail::MessageId;
use cassmail_store::encryption::{BodyEncryptor, CurrentKey, KeyState, Keyring, MailEncryption};
use cassmail_store::sets::ItemSet;
use cassmail_store::{ReadScope, StoreResult};

use crate::Embedded;
use crate::item_sets::item_key;
use crate::shared::unreadable;

impl MailEncryption for Embedded {
    fn keyring(&self) -> &Keyring {
        &self.shared.keyring
    }
}

impl Embedded {
    /// Fails if the message would need a key that this process does not have.
    pub(crate) async fn encryptor(&self, id: MessageId) -> StoreResult<BodyEncryptor> {
        if !self.shared.format_file.format().may_have_keys() {
            return Ok(BodyEncryptor::in_clear(id));
        }

        let current = match self.current_key_item()? {
            Some(value) => CurrentKey::decode(&value),
            None => KeyState::read(self, ReadScope::Local).await?.current,
        };
        BodyEncryptor::new(&self.shared.keyring, current, id)
    }

    /// Looks up one item, which costs less than reading the whole set.
    fn current_key_item(&self) -> StoreResult<Option<Vec<u8>>> {
        let verb = ItemSet::MailKeys.read_verb();
        let (space, key) = item_key(&ItemSet::MailKeys, CurrentKey::ITEM);
        self.shared
            .snapshot(verb)?
            .get(space, &key)
            .map_err(|error| unreadable(verb, error))
    }
}
