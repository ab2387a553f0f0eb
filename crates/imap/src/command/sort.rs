//! The arguments of SORT (RFC 5256 3).

use super::CommandError;
use super::parser::{Parsed, Parser};
use super::search::{ResultForm, SearchRequest};
use super::sequence_set::Numbering;

const KEY: &str = "a sort key";

/// One level of an order.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SortCriterion {
    pub(crate) key: SortKey,
    pub(crate) is_reverse: bool,
}

/// What is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SortKey {
    Arrival,
    Size,
    Date,
    Subject,
    From,
    To,
    Cc,
}

impl Parser<'_> {
    pub(super) fn sort_request(&mut self, numbering: Numbering) -> Parsed<SearchRequest> {
        let mut criteria = Vec::<SortCriterion>::new();
        for criterion in self.space()?.list(Self::sort_criterion)? {
            // A repeated key decides nothing.
            if criteria.iter().all(|earlier| earlier.key != criterion.key) {
                criteria.push(criterion);
            }
        }
        if criteria.is_empty() {
            return Err(CommandError::Expected(KEY));
        }

        self.space()?.charset()?.space()?;
        self.search_keys(numbering, ResultForm::Sorted(criteria))
    }

    fn sort_criterion(&mut self) -> Parsed<SortCriterion> {
        let is_reverse = self.skip_word("REVERSE");
        if is_reverse {
            self.space()?;
        }

        let key = match self.word(KEY)?.as_str() {
            "ARRIVAL" => SortKey::Arrival,
            "SIZE" => SortKey::Size,
            "DATE" => SortKey::Date,
            "SUBJECT" => SortKey::Subject,
            "FROM" => SortKey::From,
            "TO" => SortKey::To,
            "CC" => SortKey::Cc,
            _ => return Err(CommandError::Expected(KEY)),
        };
        Ok(SortCriterion { key, is_reverse })
    }
}
