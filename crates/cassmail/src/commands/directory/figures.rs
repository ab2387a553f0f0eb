//! Gets the figures of a domain: a kept count if it is large, and otherwise a new one.

use std::convert::Infallible;
use std::time::Duration;

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::overviews::{COUNT_PROGRESS, DomainFiguresInfo, FiguresQuery, OF_DOMAIN};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_service::administration::domains::{MAX_KEPT_AGE, is_large};
use jiff::Timestamp;

use crate::commands::api::{ApiAnswer, call};

/// The time between two lines of progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

type Figures = ApiAnswer<Option<DomainFiguresInfo>>;

/// The last count, if the domain is large and the count is recent. Errors are left to [`count`].
pub(super) async fn kept(client: &Client, name: &str) -> Option<Figures> {
    let last = Query(FiguresQuery::default());
    let answer = call(client, &OF_DOMAIN, [name], &last).await.ok()?;

    let figures = answer.typed.as_ref()?;
    let age = Timestamp::now()
        .as_second()
        .unsigned_abs()
        .abs_diff(figures.counted_at);
    (is_large(figures.accounts) && age <= MAX_KEPT_AGE.as_secs()).then_some(answer)
}

/// Counts the domain now.
pub(super) async fn count(client: &Client, name: &str) -> Outcome<Figures> {
    let fresh = Query(FiguresQuery { fresh: Some(true) });
    tokio::select! {
        figures = call(client, &OF_DOMAIN, [name], &fresh) => figures,
        never = print_progress(client, name) => match never {},
    }
}

/// Prints the progress of a count at intervals. Servers before 0.5.0 report no progress.
async fn print_progress(client: &Client, name: &str) -> Infallible {
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        if let Ok(answer) = call(client, &COUNT_PROGRESS, [name], &()).await
            && let Some(progress) = answer.typed
        {
            let accounts = print::count(progress.accounts, "account", "accounts");
            print::remark(format!("{accounts} counted so far"));
        }
    }
}
