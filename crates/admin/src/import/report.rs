//! Records a result for every line of an import.

use cassmail_tables::{Line, NoEntry};

use super::ImportError;
use crate::api::file_imports::{ImportKind, ImportReport, LineRemark};
use crate::client::ClientError;

impl ImportKind {
    /// The singular and the plural of what is created.
    pub fn nouns(self) -> (&'static str, &'static str) {
        match self {
            Self::Accounts => ("account", "accounts"),
            Self::Aliases => ("alias", "aliases"),
        }
    }
}

impl ImportReport {
    /// Counts a line of the file, and returns its entry. The caller reports the result for that.
    pub(super) fn read<T>(&mut self, line: Line<T>) -> Option<T> {
        self.read += 1;
        match line.entry {
            Ok(entry) => return Some(entry),
            Err(NoEntry::Rejected(reason)) => self.reject(line.number, reason),
            Err(NoEntry::LeftOut(reason)) => self.leave_out(line.number, reason),
        }
        None
    }

    pub(super) fn reject(&mut self, line: usize, reason: impl Into<String>) {
        self.rejected.push(remark(line, reason));
    }

    pub(super) fn leave_out(&mut self, line: usize, reason: impl Into<String>) {
        self.left_out.push(remark(line, reason));
    }

    pub(super) fn note(&mut self, line: usize, text: impl Into<String>) {
        self.notes.push(remark(line, text));
    }

    /// The error after a request has failed; `lines` says which lines were imported.
    pub(super) fn interrupted(&self, lines: &str, error: ClientError) -> ImportError {
        let (count, (one, several)) = (self.created.len(), self.kind.nouns());
        let noun = if count == 1 { one } else { several };
        let state = format!(
            "{count} {noun} created{lines}; import the file again, existing {several} are not \
             changed"
        );
        ImportError::Interrupted { state, error }
    }

    /// Puts all lists into the order of the file.
    pub(super) fn sort(&mut self) {
        self.created.sort_by_key(|entry| entry.line);
        for remarks in [&mut self.rejected, &mut self.left_out, &mut self.notes] {
            remarks.sort_by_key(|remark| remark.line);
        }
    }
}

fn remark(line: usize, text: impl Into<String>) -> LineRemark {
    let text = text.into();
    LineRemark { line, text }
}
