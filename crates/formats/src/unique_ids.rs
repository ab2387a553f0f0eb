//! Ensures that the unique IDs of another server are unique, and that POP3 can send them.

use std::collections::HashMap;

use cassmail_mail::{MessageId, Uidl};

/// The unique IDs of one mailbox.
///
/// Some servers give the same ID to two messages, or IDs that are longer than RFC 1939 7 allows.
/// Mail programs cannot rely on those, so they get others, which are the same each time.
#[derive(Debug, Default)]
pub struct UniqueIds {
    /// Each ID, with the number of messages that wanted it.
    used: HashMap<Uidl, u64>,
    changed: Vec<Uidl>,
}

/// Maximum number of characters of a unique ID in POP3.
const MAX_UIDL_LENGTH: usize = 70;

impl UniqueIds {
    /// Adds the ID of the next message, in the order of the mailbox. Returns the ID to use.
    pub fn add(&mut self, id: &str) -> Uidl {
        let wanted = fitting(id, "");
        let mut number = self.used.get(&wanted).copied().unwrap_or_default();
        let mut unique = wanted.clone();
        while self.used.contains_key(&unique) {
            number = number.saturating_add(1);
            unique = fitting(id, &format!("-{number}"));
        }
        self.used.insert(unique.clone(), 1);
        if unique != wanted {
            self.used.insert(wanted, number);
        }
        if unique.as_str() != id {
            self.changed.push(unique.clone());
        }
        unique
    }

    /// The ID for the message with this number, from 2 on, among several that have the same one.
    pub fn numbered(id: &Uidl, number: u64) -> Uidl {
        fitting(id.as_str(), &format!("-{number}"))
    }

    /// The IDs that replace others.
    pub fn changed(&self) -> &[Uidl] {
        &self.changed
    }
}

/// The ID with a suffix. What cannot be sent is left out, from the beginning if it is too long:
/// numbers that count are at the end.
fn fitting(id: &str, suffix: &str) -> Uidl {
    let whole: String = id
        .chars()
        .chain(suffix.chars())
        .filter(char::is_ascii_graphic)
        .collect();
    let excess = whole.len().saturating_sub(MAX_UIDL_LENGTH);
    let end = whole.get(excess..).unwrap_or_default();
    end.parse().unwrap_or_else(|_| unnamed())
}

/// For a message without any ID.
fn unnamed() -> Uidl {
    Uidl::of(MessageId::from_key([0; 16]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_stay_unless_they_are_there_twice() {
        let mut ids = UniqueIds::default();
        let added = ["a", "b", "a", "a-2", "a"].map(|id| ids.add(id).to_string());
        assert_eq!(added, ["a", "b", "a-2", "a-2-2", "a-3"]);
        let changed: Vec<_> = ids.changed().iter().map(Uidl::as_str).collect();
        assert_eq!(changed, ["a-2", "a-2-2", "a-3"]);
    }

    #[test]
    fn ids_that_pop3_cannot_send_are_shortened() {
        let mut ids = UniqueIds::default();
        assert_eq!(ids.add("a b\u{fc}").as_str(), "ab");
        let long = "x".repeat(70) + "7";
        assert_eq!(ids.add(&long).as_str(), "x".repeat(69) + "7");
        assert_eq!(ids.add(&long).as_str(), "x".repeat(67) + "7-2");
        let empty = [ids.add(""), ids.add("")];
        assert_ne!(empty[0], empty[1]);
    }
}
