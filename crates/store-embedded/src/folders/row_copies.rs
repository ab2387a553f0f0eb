//! Copies messages in the index only. The row of a copy names the body of its original, which
//! counts one owner more.

use cassmail_store::folders::RowCopies;

use super::ownership::folder_exists;
use crate::maildrop_row::MaildropRow;
use crate::rows::{maildrop_key, trash_key};
use crate::writer::{Group, StepError};

/// Implements [`MailFolders::copy_rows`](cassmail_store::folders::MailFolders::copy_rows).
pub(super) fn copy_rows(group: &mut Group<'_>, copies: RowCopies) -> Result<(), StepError> {
    let RowCopies {
        source,
        target,
        messages,
    } = copies;
    if !folder_exists(&group.batch, target)? {
        return Err(StepError::MISSING);
    }

    for copy in messages {
        let is_repeated = group.batch.get(&maildrop_key(target, copy.id))?.is_some()
            || group.batch.get(&trash_key(target, copy.id))?.is_some();
        let original = group.batch.get(&maildrop_key(source, copy.original))?;
        let Some(original) = original.filter(|_| !is_repeated) else {
            continue;
        };

        let original = MaildropRow::decode(&original).ok_or(StepError::CORRUPT)?;
        let body = original.body.unwrap_or(copy.original);
        let row = MaildropRow {
            imported_uidl: None,
            uid: None,
            attributes: copy.attributes,
            body: Some(body),
            ..original
        };
        group.retain(body)?;
        group.add_listed(target, copy.id, &row);
    }
    Ok(())
}
