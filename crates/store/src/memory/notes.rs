//! The notes of nodes whose stores are in memory.

use std::sync::Arc;

use parking_lot::Mutex;

use super::MemoryStore;
use crate::{NodeStatuses, OtherStatuses, StoreFuture};

/// The place of one node among the notes of all.
#[derive(Debug, Clone)]
pub(super) struct NotePlace {
    node: usize,
    all: Arc<Mutex<Vec<Option<Vec<u8>>>>>,
}

impl NotePlace {
    /// A place for each of some nodes.
    pub(super) fn all<const N: usize>() -> [Self; N] {
        let all = Arc::new(Mutex::new(vec![None; N]));
        std::array::from_fn(|node| Self {
            node,
            all: Arc::clone(&all),
        })
    }

    fn put(&self, note: Vec<u8>) {
        if let Some(own) = self.all.lock().get_mut(self.node) {
            *own = Some(note);
        }
    }

    fn others(&self) -> OtherStatuses {
        let mut others = OtherStatuses::default();
        for (node, note) in self.all.lock().iter().enumerate() {
            match note {
                _ if node == self.node => {}
                Some(note) => others.notes.push(note.clone()),
                None => others.missing += 1,
            }
        }
        others
    }
}

impl NodeStatuses for MemoryStore {
    fn put_note(&self, note: Vec<u8>) -> StoreFuture<'_, ()> {
        self.verb("write the note of this node", |_| {
            if let Some(place) = &self.notes {
                place.put(note);
            }
            Ok(())
        })
    }

    fn other_notes(&self) -> StoreFuture<'_, OtherStatuses> {
        self.verb("read the notes of other nodes", |_| {
            Ok(self
                .notes
                .as_ref()
                .map(NotePlace::others)
                .unwrap_or_default())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Queue as _;

    #[tokio::test]
    async fn a_node_reads_the_last_notes_of_the_others() {
        assert!(MemoryStore::new().node_notes().is_none());
        let [one, other, silent] = MemoryStore::nodes();
        for note in ["first", "last"] {
            one.put_note(note.into()).await.unwrap();
        }
        let expected = |notes: &[&str], missing| OtherStatuses {
            notes: notes.iter().map(|note| (*note).into()).collect(),
            missing,
        };
        assert_eq!(one.other_notes().await.unwrap(), expected(&[], 2));
        assert_eq!(other.other_notes().await.unwrap(), expected(&["last"], 1));
        assert!(silent.node_notes().is_some());
    }
}
