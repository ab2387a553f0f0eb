//! Runs several requests at once, up to a limit.

use std::future::Future;

use cassmail_store::StoreResult;
use futures_util::{StreamExt, TryStreamExt, stream};

/// Runs futures, at most `max_concurrent` at once. Returns their results in order, or the first
/// failure, which drops the remaining futures.
///
/// The caller creates all futures before the first one runs: closures that borrow do not live well
/// across an await.
pub(crate) async fn try_run_all<T, F>(max_concurrent: usize, futures: Vec<F>) -> StoreResult<Vec<T>>
where
    F: Future<Output = StoreResult<T>>,
{
    stream::iter(futures)
        .buffered(max_concurrent)
        .try_collect()
        .await
}

/// Runs all futures to their end, at most `max_concurrent` at once, even if some fail. Returns the
/// result of each, in order.
pub(crate) async fn run_each<T, F>(max_concurrent: usize, futures: Vec<F>) -> Vec<StoreResult<T>>
where
    F: Future<Output = StoreResult<T>>,
{
    run_all(max_concurrent, futures).await
}

/// Runs all futures, at most `max_concurrent` at once, and returns their outputs in order.
pub(crate) async fn run_all<T, F>(max_concurrent: usize, futures: Vec<F>) -> Vec<T>
where
    F: Future<Output = T>,
{
    stream::iter(futures)
        .buffered(max_concurrent)
        .collect()
        .await
}

/// Runs all changes to their end, at most `max_concurrent` at once, and returns the first failure.
/// A change that is slow holds up no other, and none is dropped half way.
pub(crate) async fn try_each<F>(max_concurrent: usize, changes: Vec<F>) -> StoreResult<()>
where
    F: Future<Output = StoreResult<()>>,
{
    let results = stream::iter(changes).buffer_unordered(max_concurrent);
    let first_failure = |outcome: StoreResult<()>, result| std::future::ready(outcome.and(result));
    results.fold(Ok(()), first_failure).await
}
