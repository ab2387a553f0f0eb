//! Changes of records, which stores take instead of a read-modify-write of the whole record.
//!
//! A change names only the settings that somebody has asked for, so it cannot undo a change of
//! another setting. A store with a single writer uses [`RowChange::apply`]. A shared store keeps
//! each [`Edit`] separately; `docs/manual/durability.md` says which edit wins a conflict.
//!
//! `settings.rs` declares all settings, and `passwords.rs` has the changes of credentials.

mod edit;
pub(crate) mod passwords;
mod settings;

use std::marker::PhantomData;
use std::sync::Arc;

pub use self::edit::Edit;
pub use self::settings::{MailboxSettings, Members, Setting, StoredValue};
use crate::ErrorKind;

/// Who makes a change. If two authors change one setting concurrently, the author who is listed
/// first here wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// An administrator.
    Administrator,
    /// The owner of the account or login that is changed, or a thief of their password.
    User,
    /// cassmail by itself.
    Server,
}

/// A record in JSON whose settings can be changed.
pub trait Changeable: Sized + 'static {
    /// Decodes a row; `Missing` if it is empty or no such record.
    fn from_row(row: &[u8]) -> Result<Self, ErrorKind>;

    /// Encodes the record.
    fn to_row(&self) -> Vec<u8>;
}

/// Derives edits from the row as it is when the store makes the change, or refuses the change.
type Step = Arc<dyn Fn(&[u8], Author) -> Result<Vec<Edit>, ErrorKind> + Send + Sync>;

/// A [`Change`] as back-ends see it.
#[derive(Clone)]
pub struct RowChange {
    author: Author,
    steps: Vec<Step>,
    /// Validates and normalizes a row, by decoding and encoding it.
    normalize: fn(&[u8]) -> Result<Vec<u8>, ErrorKind>,
}

/// A change of some settings of a record `R`, which is made whole or not at all. A setting that
/// gets its present value counts as changed: another data center may have another value.
#[must_use]
#[derive(Clone)]
pub struct Change<R>(RowChange, PhantomData<fn(R)>);

impl<R: Changeable> Default for Change<R> {
    /// An empty change, by an administrator.
    fn default() -> Self {
        let change = RowChange {
            author: Author::Administrator,
            steps: Vec::new(),
            normalize: |row| Ok(R::from_row(row)?.to_row()),
        };
        Self(change, PhantomData)
    }
}

impl<R: Changeable> Change<R> {
    fn of(edit: Edit) -> Self {
        Self::derived(move |_, _| Ok(vec![edit.clone()]))
    }

    fn derived(
        step: impl Fn(&[u8], Author) -> Result<Vec<Edit>, ErrorKind> + Send + Sync + 'static,
    ) -> Self {
        let mut change = Self::default();
        change.0.steps.push(Arc::new(step));
        change
    }

    /// Appends another change. The result has the author of `self`.
    pub fn and(mut self, other: Self) -> Self {
        self.0.steps.extend(other.0.steps);
        self
    }

    /// Sets the author, who is an administrator by default.
    pub fn by(mut self, author: Author) -> Self {
        self.0.author = author;
        self
    }

    /// Makes the store refuse the change with `Conflict` unless the record meets a condition.
    pub fn only_if(self, condition: impl Fn(&R) -> bool + Send + Sync + 'static) -> Self {
        self.and(Self::derived(move |row, _| {
            let is_met = condition(&R::from_row(row)?);
            is_met.then(Vec::new).ok_or(ErrorKind::Conflict)
        }))
    }

    /// Makes the store refuse the change with `Conflict` if a setting that it names has another
    /// value than in `seen`.
    pub fn only_if_unchanged(self, seen: &R) -> Self {
        let change = self.0.clone();
        let seen = seen.to_row();
        self.and(Self::derived(move |row, _| {
            let edits = change.edits(row)?;
            let current = (change.normalize)(row)?;
            let is_same = Edit::have_same_basis(&edits, &seen, &current);
            is_same.then(Vec::new).ok_or(ErrorKind::Conflict)
        }))
    }

    /// A record as it is after this change.
    pub fn apply(&self, record: &R) -> Result<R, ErrorKind> {
        R::from_row(&self.0.apply(&record.to_row())?)
    }
}

impl<R: Changeable> FromIterator<Self> for Change<R> {
    fn from_iter<I: IntoIterator<Item = Self>>(changes: I) -> Self {
        changes.into_iter().fold(Self::default(), Self::and)
    }
}

impl<R> From<Change<R>> for RowChange {
    fn from(change: Change<R>) -> Self {
        change.0
    }
}

impl RowChange {
    /// Who makes the change.
    pub fn author(&self) -> Author {
        self.author
    }

    /// The edits that this change makes to a row, in order. Pass a missing row as an empty slice.
    ///
    /// # Errors
    /// `Missing`, `Corrupt`, and `Conflict` if a condition is not met.
    pub fn edits(&self, row: &[u8]) -> Result<Vec<Edit>, ErrorKind> {
        (self.normalize)(row)?;
        let steps = self.steps.iter().map(|step| step(row, self.author));
        Ok(steps.collect::<Result<Vec<_>, _>>()?.concat())
    }

    /// The row after the change, in the form that older versions write, too.
    ///
    /// # Errors
    /// Those of [`RowChange::edits`].
    pub fn apply(&self, row: &[u8]) -> Result<Vec<u8>, ErrorKind> {
        let edits = self.edits(row)?;
        let new_row = Edit::apply_all(row, &edits)?;
        (self.normalize)(&new_row)
    }
}
