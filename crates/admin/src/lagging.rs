//! Tells the author of a change that another data center may not have it yet.

use std::cell::Cell;

use axum::http::{HeaderMap, HeaderValue};
use cassmail_store::Store;

/// The response header that names the data centers that may not have a change yet.
const HEADER: &str = "cassmail-lagging-data-center";

tokio::task_local! {
    /// The last value of [`HEADER`] in the responses that this task has received.
    static LAGGING: Cell<Option<String>>;
}

/// Adds [`HEADER`] to the response to a change, if a data center lags behind.
pub(crate) fn announce(store: &dyn Store, headers: &mut HeaderMap) {
    let names = store.lagging_data_centers();
    if let Some(names) = names.and_then(|names| HeaderValue::try_from(names).ok()) {
        headers.insert(HEADER, names);
    }
}

/// Remembers the lagging data centers of a response for [`with_cut_warning`].
pub(crate) fn observe(headers: &HeaderMap) {
    if let Some(names) = headers.get(HEADER) {
        let names = String::from_utf8_lossy(names.as_bytes()).into_owned();
        // Fails outside of `with_cut_warning`, where nobody would show the warning.
        let _ = LAGGING.try_with(|lagging| lagging.set(Some(names)));
    }
}

/// Runs work that calls the API. Returns its result, and a warning if it has changed something
/// during a network partition.
pub async fn with_cut_warning<T>(work: impl Future<Output = T>) -> (T, Option<String>) {
    let observed_work = async { (work.await, LAGGING.with(Cell::take)) };
    let (result, names) = LAGGING.scope(Cell::default(), observed_work).await;

    let warning = names.map(|names| {
        format!(
            "data center {names} may not know this change yet; if it takes access away and \
             cannot wait, repeat it there"
        )
    });
    (result, warning)
}
