//! The epochs of UIDs in which steps were taken for an account. A restore of the store brings an
//! old record back, so another epoch than the current one shows that the step may be forgotten.

use cassmail_mail::{AccountId, FolderKey};

use crate::folders::UidEpoch;
use crate::sets::ItemSet;
use crate::{ItemSets, StoreResult};

/// A step whose epoch is recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EpochStep {
    /// The messages of this folder have got new UIDs.
    Renumbering(FolderKey),
    /// Folders were imported for the first time.
    FirstImport,
}

impl EpochStep {
    /// The item of [`ItemSet::UidEpochs`] that records the step.
    pub fn item(self, epoch: UidEpoch) -> (String, Vec<u8>) {
        (self.key(), epoch.0.to_be_bytes().to_vec())
    }

    /// The recorded epoch; none if the step was never taken.
    pub async fn epoch(
        self,
        store: &(impl ItemSets + ?Sized),
        account: AccountId,
    ) -> StoreResult<Option<UidEpoch>> {
        let set = ItemSet::UidEpochs(account);
        let found = store.find_items(set.clone(), [self.key()].into()).await?;

        let decode = |value: &Vec<u8>| {
            let number = value.first_chunk().copied().map(u32::from_be_bytes);
            number.map(UidEpoch).ok_or_else(|| set.corrupt())
        };
        found.values().next().map(decode).transpose()
    }

    /// Records the step. Durable with the answer, and harmless to repeat.
    pub async fn record(
        self,
        store: &(impl ItemSets + ?Sized),
        account: AccountId,
        epoch: UidEpoch,
    ) -> StoreResult<()> {
        let items = [self.item(epoch)].into();
        ItemSet::UidEpochs(account).write(store, items).await
    }

    fn key(self) -> String {
        match self {
            Self::Renumbering(folder) => folder.to_string(),
            Self::FirstImport => "import".to_owned(),
        }
    }
}
