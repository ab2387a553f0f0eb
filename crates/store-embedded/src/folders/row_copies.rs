//! Copies messages in the index only. The row of a copy names the body of its original, which
//! counts one owner more unless the original goes. A copy gets its UID at once: its session needs
//! that, and would have to sync the disk again.

use std::collections::BTreeMap;

use cassmail_mail::Uid;
use cassmail_store::folders::RowCopies;

use super::ownership::folder_exists;
use super::refresh::UidCounter;
use crate::maildrop_row::MaildropRow;
use crate::rows::{maildrop_key, trash_key};
use crate::writer::{Group, StepError};

/// Implements [`MailFolders::copy_rows`](cassmail_store::folders::MailFolders::copy_rows).
pub(super) fn copy_rows(
    group: &mut Group<'_>,
    copies: RowCopies,
    lowest_new_uid: Option<Uid>,
) -> Result<(), StepError> {
    let RowCopies {
        source,
        target,
        messages,
    } = copies;
    if !folder_exists(&group.batch, target)? {
        return Err(StepError::MISSING);
    }
    let read_counter = |lowest| UidCounter::read(group, target, lowest);
    let mut counter = lowest_new_uid.map(read_counter).transpose()?;

    let originals: Vec<_> = messages.iter().map(|copy| copy.original).collect();
    group.prefetch_listed(source, &originals)?;

    // They are listed last, so that the removals count as one change.
    let mut rows = BTreeMap::new();
    for copy in messages {
        let is_repeated = rows.contains_key(&copy.id)
            || group.batch.get(&maildrop_key(target, copy.id))?.is_some()
            || group.batch.get(&trash_key(target, copy.id))?.is_some();
        let original = group.batch.get(&maildrop_key(source, copy.original))?;
        let Some(original) = original.filter(|_| !is_repeated) else {
            continue;
        };

        let original = MaildropRow::decode(&original).ok_or(StepError::CORRUPT)?;
        let body = original.body.unwrap_or(copy.original);
        if copy.replaces_original {
            group.unlist(source, copy.original, Some(original.size));
        } else {
            group.retain(body)?;
        }

        let row = MaildropRow {
            imported_uidl: None,
            uid: counter.as_mut().map(UidCounter::take).transpose()?,
            attributes: copy.attributes,
            body: Some(body),
            ..original
        };
        rows.insert(copy.id, row);
    }

    for (id, row) in rows {
        group.add_listed(target, id, &row);
    }
    if let Some(counter) = counter {
        counter.store(group);
    }
    Ok(())
}
