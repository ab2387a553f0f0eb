//! Reads the pieces of a walk: whole partitions, in the order of their tokens.

use std::ops::ControlFlow;
use std::sync::Arc;

use cassmail_store::StoreResult;
use scylla::deserialize::row::DeserializeRow;

use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CqlSession;
use crate::error::Verb;
use crate::rows::row;
use crate::statements::Cql;

/// No partition has this token.
pub(crate) const BEFORE_ALL: i64 = i64::MIN;
pub(crate) const MAX_TOKEN: i64 = i64::MAX;

/// How much of the ring is asked for at once: all of it, or less when that is too much for a node,
/// which also has to read everything that was deleted, up to a limit. Each step halves it.
#[derive(Debug, Default)]
pub(crate) struct Span {
    steps: u32,
    /// A span of fewer steps has failed ...
    widest: u32,
    /// ... this many pieces ago.
    pieces: u32,
}

impl Span {
    /// A failure narrows the span by this many steps; a success widens it by one.
    const STEPS_PER_FAILURE: u32 = 4;
    const MAX_STEPS: u32 = 16;
    /// After this many pieces a span that has failed is tried again: one place may have caused it.
    const PIECES_BEFORE_RETRY: u32 = 64;

    pub(crate) fn end(&self, from: i64) -> i64 {
        let width = (1_i128 << 64) >> self.steps;
        i64::try_from(i128::from(from) + width).unwrap_or(MAX_TOKEN)
    }

    /// A piece was read.
    pub(crate) fn widen(&mut self) {
        self.pieces += 1;
        if self.pieces == Self::PIECES_BEFORE_RETRY {
            self.pieces = 0;
            self.widest = self.widest.saturating_sub(1);
        }
        self.steps = self.steps.saturating_sub(1).max(self.widest);
    }

    /// A piece could not be read. Breaks when the span cannot get narrower.
    pub(crate) fn narrow(&mut self) -> ControlFlow<()> {
        self.pieces = 0;
        if self.steps >= Self::MAX_STEPS {
            return ControlFlow::Break(());
        }
        self.widest = self.steps + 1;
        self.steps = (self.steps + Self::STEPS_PER_FAILURE).min(Self::MAX_STEPS);
        ControlFlow::Continue(())
    }
}

/// The rows of all partitions up to a token.
pub(crate) struct Slice<R> {
    pub(crate) rows: Vec<R>,
    pub(crate) end: i64,
    /// The number of rows that were read for it; more than it has, since it ends with a partition.
    pub(crate) cost: usize,
}

/// How many rows a slice is to have, and how many a page.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SliceSize {
    pub(crate) rows: i32,
    pub(crate) page: i32,
}

impl<R> Slice<R> {
    /// Replaces each row by what is derived from it.
    pub(crate) fn flat_map<I: IntoIterator>(self, derive: impl Fn(R) -> I) -> Slice<I::Item> {
        Slice {
            rows: self.rows.into_iter().flat_map(derive).collect(),
            end: self.end,
            cost: self.cost,
        }
    }

    /// Leaves out the rows after a token.
    pub(crate) fn cut(&mut self, end: i64, token: impl Fn(&R) -> i64) {
        if end < self.end {
            self.rows.retain(|row| token(row) <= end);
            self.end = end;
        }
    }
}

impl CqlSession {
    /// Reads about `size.rows` rows after one token and up to another, and only whole partitions.
    pub(crate) async fn read_slice<R>(
        self: &Arc<Self>,
        verb: Verb,
        cql: Cql,
        size: SliceSize,
        range: (i64, i64),
        token: impl Fn(&R) -> i64,
    ) -> StoreResult<Slice<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        self.read_slice_at(cql.profile(), verb, cql, size, range, token)
            .await
    }

    /// [`CqlSession::read_slice`] at another level than that of the statement.
    pub(crate) async fn read_slice_at<R>(
        self: &Arc<Self>,
        level: ConsistencyProfile,
        verb: Verb,
        cql: Cql,
        size: SliceSize,
        (from, to): (i64, i64),
        token: impl Fn(&R) -> i64,
    ) -> StoreResult<Slice<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let (mut limit, mut cost) = (size.rows, 0);
        loop {
            let key = row![from, to, limit];
            let read = self.read_in_pages::<R>(size.page, level, verb, cql, key);
            let mut rows = read.await?;
            cost += rows.len();
            let is_all = rows.len() < usize::try_from(limit).unwrap_or(usize::MAX);
            let end = if is_all {
                Some(to)
            } else {
                cut_last(&mut rows, &token)
            };
            if let Some(end) = end {
                return Ok(Slice { rows, end, cost });
            }
            // One partition has more rows than that.
            limit = limit.saturating_mul(4);
        }
    }
}

/// Removes the last partition, which may be incomplete, and returns where the rest ends.
fn cut_last<R>(rows: &mut Vec<R>, token: impl Fn(&R) -> i64) -> Option<i64> {
    let last = token(rows.last()?);
    rows.retain(|row| token(row) != last);
    rows.last().map(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_span_covers_the_ring_until_it_is_narrowed() {
        let mut span = Span::default();
        assert_eq!(span.end(BEFORE_ALL), MAX_TOKEN);
        assert!(span.narrow().is_continue());
        assert_eq!(span.end(BEFORE_ALL), i64::MIN + (1 << 60));
        assert_eq!(span.end(i64::MAX - 5), MAX_TOKEN);
        while span.narrow().is_continue() {}
        assert_eq!(span.end(0), 1 << 48);
        for _ in 0..1000 {
            span.widen();
        }
        assert_eq!(span.end(BEFORE_ALL), MAX_TOKEN);
    }

    /// Walks over a ring of which a node can read `readable` tokens at once; returns how many
    /// pieces it took, and how many reads failed.
    fn walk(readable: i128) -> (u32, u32) {
        let (mut span, mut from) = (Span::default(), BEFORE_ALL);
        let (mut pieces, mut failures) = (0, 0);
        while from != MAX_TOKEN {
            let to = span.end(from);
            if i128::from(to) - i128::from(from) > readable {
                assert!(span.narrow().is_continue(), "nothing is given up");
                failures += 1;
            } else {
                from = to;
                span.widen();
                pieces += 1;
            }
        }
        (pieces, failures)
    }

    #[test]
    fn a_span_that_was_too_wide_is_seldom_tried_again() {
        for steps in 0..=16 {
            let min_pieces = 1 << steps;
            let (pieces, failures) = walk((1 << 64) >> steps);
            assert!(
                pieces <= min_pieces + min_pieces / 4 + 20,
                "{steps}: {pieces}"
            );
            assert!(failures <= 4 + min_pieces / 32, "{steps}: {failures}");
        }
    }

    #[test]
    fn a_partition_is_never_cut() {
        let mut rows = vec![(1, 'a'), (1, 'b'), (2, 'c'), (3, 'd'), (3, 'e')];
        assert_eq!(cut_last(&mut rows, |row| row.0), Some(2));
        assert_eq!(rows.len(), 3);
        let mut one = vec![(7, 'a'), (7, 'b')];
        assert_eq!(cut_last(&mut one, |row| row.0), None);
    }
}
