//! Tells the author of a change that another data center may not have it yet.

use std::cell::Cell;

use axum::http::{HeaderMap, HeaderValue};
use cassmail_store::Store;

/// The field in the answer to a change that names such data centers.
const HEADER: &str = "cassmail-lagging-data-center";

tokio::task_local! {
    /// The last value of the field in the answers that the task has got.
    static LAGGING: Cell<Option<String>>;
}

/// Adds the field to the answer to a change, during a cut.
pub(crate) fn announce(store: &dyn Store, answer: &mut HeaderMap) {
    let names = store.lagging_data_centers();
    if let Some(names) = names.and_then(|names| HeaderValue::try_from(names).ok()) {
        answer.insert(HEADER, names);
    }
}

/// Remembers the field of an answer for [`with_cut_warning`].
pub(crate) fn observe(answer: &HeaderMap) {
    if let Some(names) = answer.get(HEADER) {
        let names = String::from_utf8_lossy(names.as_bytes()).into_owned();
        // Other clients show no warning.
        let _ = LAGGING.try_with(|lagging| lagging.set(Some(names)));
    }
}

/// Runs work that calls the API. Returns its result, and a warning if it has changed something
/// during a cut.
pub async fn with_cut_warning<T>(work: impl Future<Output = T>) -> (T, Option<String>) {
    let watched = async { (work.await, LAGGING.with(Cell::take)) };
    let (result, names) = LAGGING.scope(Cell::default(), watched).await;
    let warning = names.map(|names| {
        format!(
            "data center {names} may not know this change yet; if it takes access away and \
             cannot wait, repeat it there"
        )
    });
    (result, warning)
}
