//! The addresses in other domains that an account may write in `From`.
//!
//! They are a record of their own, not a field of [`Profile`](crate::directory::Profile): a node of
//! an earlier version writes a whole profile when it changes one, and would remove a field that it
//! does not know. It never touches these records.

use cassmail_mail::{AccountId, Address};
use serde::{Deserialize, Serialize};

use crate::directory::record::{decode, encode, parse};
use crate::directory::{Change, Changeable, RecordError};
use crate::{ErrorKind, RecordKind, RecordRows, StoreError, StoreResult};

/// The record of the further senders of an account. Without any, it has no row.
#[derive(Default, Serialize, Deserialize)]
pub struct FurtherSenders {
    #[serde(default)]
    addresses: Vec<String>,
}

/// What errors name.
const RECORD: &str = "the further senders of an account";

/// The addresses in other domains that an account may write in `From`, in the order in which they
/// were added. An account that does not exist has none.
pub async fn further_senders(
    store: &(impl RecordRows + ?Sized),
    account: AccountId,
) -> StoreResult<Vec<Address>> {
    const KIND: RecordKind = RecordKind::FurtherSenders;
    let row = store.get_row(KIND, account.to_string()).await?;
    let corrupt = |error| StoreError::caused(ErrorKind::Corrupt, KIND.read_verb(), error);
    row.map_or_else(|| Ok(Vec::new()), |row| read(&row).map_err(corrupt))
}

/// Replaces these addresses. Durable with the answer, and harmless to repeat. No account ever gets
/// the ID of another one, so what an account leaves is never used again.
pub async fn put_further_senders(
    store: &(impl RecordRows + ?Sized),
    account: AccountId,
    addresses: &[Address],
) -> StoreResult<()> {
    let (name, row) = (account.to_string(), written(addresses));
    store.put_row(RecordKind::FurtherSenders, name, row).await
}

/// Adds and removes some of these addresses. Durable with the answer, and harmless to repeat.
pub async fn change_further_senders(
    store: &(impl RecordRows + ?Sized),
    account: AccountId,
    change: Change<FurtherSenders>,
) -> StoreResult<()> {
    store
        .change_row(
            RecordKind::FurtherSenders,
            account.to_string(),
            change.into(),
        )
        .await
}

impl Changeable for FurtherSenders {
    fn from_row(row: &[u8]) -> Result<Self, ErrorKind> {
        match row {
            [] => Ok(Self::default()),
            row => decode(RECORD, row).map_err(|_| ErrorKind::Corrupt),
        }
    }

    fn to_row(&self) -> Vec<u8> {
        if self.addresses.is_empty() {
            return Vec::new();
        }
        encode(self)
    }
}

fn read(row: &[u8]) -> Result<Vec<Address>, RecordError> {
    let json: FurtherSenders = decode(RECORD, row)?;
    let addresses = json.addresses.iter().map(|text| parse(RECORD, text));
    addresses.collect()
}

fn written(addresses: &[Address]) -> Vec<u8> {
    let addresses = addresses.iter().map(ToString::to_string).collect();
    FurtherSenders { addresses }.to_row()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_further_senders_keep_their_format() {
        let addresses: Vec<Address> = ["bob@old.example", "\"a b\"@x.example"]
            .map(|text| text.parse().unwrap())
            .to_vec();
        let row = written(&addresses);
        let expected = r#"{"addresses":["bob@old.example","\"a b\"@x.example"]}"#;
        assert_eq!(String::from_utf8(row.clone()).unwrap(), expected);
        assert_eq!(read(&row).unwrap(), addresses);
        assert_eq!(written(&[]), b"");
        assert_eq!(read(b"{}").unwrap(), []);
        for damaged in [&b"x"[..], br#"{"addresses":["x"]}"#] {
            let error = read(damaged).unwrap_err().to_string();
            assert_eq!(
                error,
                "failed to decode the record of the further senders of an account"
            );
        }
    }
}
