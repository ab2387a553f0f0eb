//! Compares the rows of the queue with each other: each message has its entries, and each entry is
//! due once.
//!
//! The queue may have millions of entries. So the index is read again for every thousand rows, and
//! each row is compared with others of the same moment.

use std::ops::ControlFlow;

use cassmail_mail::EntryId;
use cassmail_store::queue::DueEntry;

use super::{CHECKING, CheckFault, CheckReport, latest};
use crate::OpenError;
use crate::decode::octets;
use crate::index::{IndexError, Snapshot, Space, go_on_while};
use crate::queue::{
    QueuedMessage, decode_entry, due_key, encode_hint, entry_key, entry_of, position_of, queued_key,
};
use crate::rows::listed_id;
use crate::shared::Shared;

/// Rows that are read from the index at once.
const ROWS_PER_READ: usize = 1000;

/// Compares all rows of the queue.
pub(super) fn compare(shared: &Shared, checked: &mut CheckReport) -> Result<(), OpenError> {
    for space in [Space::Queue, Space::Due] {
        let mut after: Option<Vec<u8>> = None;
        loop {
            let snapshot = latest(shared)?;
            let mut rows = Vec::with_capacity(ROWS_PER_READ);
            let scanned = snapshot.scan(space, &[], after.as_deref(), &mut |key, value| {
                rows.push((key.to_vec(), value.to_vec()));
                go_on_while(rows.len() < ROWS_PER_READ)
            });
            scanned.map_err(OpenError::other(CHECKING))?;
            let Some((last, _)) = rows.last() else { break };
            after = Some(last.clone());
            for (key, value) in &rows {
                let fault = match space {
                    Space::Queue => fault_of_queued(&*snapshot, key, value),
                    _ => fault_of_due(&*snapshot, key),
                };
                if let Some(fault) = fault.map_err(OpenError::other(CHECKING))? {
                    checked.report(fault);
                }
            }
        }
    }
    Ok(())
}

type Found = Result<Option<CheckFault>, IndexError>;

/// The error in a row of the space queue, if there is one.
fn fault_of_queued(snapshot: &dyn Snapshot, key: &[u8], value: &[u8]) -> Found {
    let Some(id) = entry_of(key) else {
        return fault_of_message(snapshot, key, value);
    };
    let Some(entry) = decode_entry(id, value) else {
        return Ok(Some(CheckFault::Row("a queue entry")));
    };
    let (space, message) = queued_key(id.message);
    if snapshot.get(space, &message)?.is_none() {
        return Ok(Some(CheckFault::Entry(id, "its message is not queued")));
    }
    let DueEntry { position, hint } = entry.due_entry();
    let (space, due) = due_key(position);
    let is_due = snapshot.get(space, &due)? == Some(encode_hint(hint));
    Ok((!is_due).then_some(CheckFault::Entry(id, "it is never due")))
}

/// Counts the entries of a message.
fn fault_of_message(snapshot: &dyn Snapshot, key: &[u8], value: &[u8]) -> Found {
    let row = listed_id(key).zip(QueuedMessage::decode(value));
    let Some((message, row)) = row else {
        return Ok(Some(CheckFault::Row("a queued message")));
    };
    let mut counted = 0;
    snapshot.scan(Space::Queue, key, Some(key), &mut |_, _| {
        counted += 1;
        ControlFlow::Continue(())
    })?;
    let noted = row.entries;
    Ok((octets(counted) != noted).then_some(CheckFault::Entries {
        message,
        counted: octets(counted),
        noted,
    }))
}

/// Searches the entry of a row of the space due.
fn fault_of_due(snapshot: &dyn Snapshot, key: &[u8]) -> Found {
    let Some(position) = position_of(key) else {
        return Ok(Some(CheckFault::Row("a due time")));
    };
    let id: EntryId = position.id;
    let (space, entry) = entry_key(id);
    let entry = snapshot.get(space, &entry)?;
    let entry = entry.and_then(|value| decode_entry(id, &value));
    let is_right = entry.is_some_and(|entry| entry.due_entry().position == position);
    Ok((!is_right).then_some(CheckFault::Entry(id, "it is due, and does not exist")))
}
