//! Records of the logins of administrators and tokens: the last one, and used or wrong codes.
//!
//! Each is a record of its own. If a login rewrote the record of its administrator, it could undo a
//! removal or a new password of the same moment.

use crate::directory::{AdminName, TokenId};
use crate::{ErrorKind, RecordKind, RecordRows, StoreError, StoreResult};

/// The name of one number.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LoginRecord {
    /// The start of the day of an administrator's last login, in seconds since 1970.
    LastLogin(AdminName),
    /// The start of the day of a token's last use, in seconds since 1970.
    LastUse(TokenId),
    /// The time step (RFC 6238 4.2) of the last code that an administrator has used.
    LastStep(AdminName),
    /// How many wrong codes in a row were entered for an administrator, and when the last one was.
    WrongCodes(AdminName),
    /// The recovery codes that an administrator has used: a bit for each, the lowest for the first.
    UsedRecoveryCodes(AdminName),
}

const KIND: RecordKind = RecordKind::Keyed;

impl LoginRecord {
    fn name(&self) -> String {
        match self {
            Self::LastLogin(name) => format!("admin-login/{name}"),
            Self::LastUse(id) => format!("token-use/{id}"),
            Self::LastStep(name) => format!("admin-code/{name}"),
            Self::WrongCodes(name) => format!("admin-wrong-codes/{name}"),
            Self::UsedRecoveryCodes(name) => format!("admin-recovery/{name}"),
        }
    }

    /// The number; none if there is none.
    pub async fn get(&self, store: &(impl RecordRows + ?Sized)) -> StoreResult<Option<u64>> {
        let row = store.get_row(KIND, self.name()).await?;
        let number = |row: Vec<u8>| {
            serde_json::from_slice(&row)
                .map_err(|error| StoreError::caused(ErrorKind::Corrupt, KIND.read_verb(), error))
        };
        row.map(number).transpose()
    }

    /// Replaces the number.
    pub async fn put(&self, store: &(impl RecordRows + ?Sized), number: u64) -> StoreResult<()> {
        let row = number.to_string().into_bytes();
        store.put_row(KIND, self.name(), row).await
    }

    /// Removes the number.
    pub async fn remove(&self, store: &(impl RecordRows + ?Sized)) -> StoreResult<()> {
        store.put_row(KIND, self.name(), Vec::new()).await
    }
}
