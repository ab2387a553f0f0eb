//! Lists of accounts and of domains as CSV files (RFC 4180), such as for bills.

use axum::extract::Query;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use axum::{Json, Router};

use super::PageState;
use super::accounts::matching;
use super::frame::{Failure, PageUser};
use super::parts::{ListQuery, word};
use crate::api::domains;
use crate::api::search::{self, AccountQuery, DomainQuery, DomainRow};

/// The rows that one call reads.
const BATCH_SIZE: usize = 1000;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/accounts.csv", get(accounts))
        .route("/domains.csv", get(domains))
}

async fn accounts(user: PageUser, list: ListQuery) -> Result<Response, Failure> {
    let mut file = CsvFile::new("address,state,messages,bytes,max_messages,max_bytes,last_login");
    let mut wanted = Query(AccountQuery {
        limit: Some(BATCH_SIZE),
        ..matching(&list)?
    });
    let number = |number: Option<u64>| number.map(|known| known.to_string()).unwrap_or_default();
    loop {
        let Json(page) = user.get(&search::ACCOUNTS, [], &wanted).await?;
        for row in &page.accounts {
            let (used, limits) = (row.account.used.as_ref(), row.account.limits.as_ref());
            file.add_row(
                &row.account.address,
                &[
                    word(row.account.state),
                    number(used.map(|used| used.messages)),
                    number(used.map(|used| used.octets)),
                    number(limits.and_then(|limits| limits.messages)),
                    number(limits.and_then(|limits| limits.octets)),
                    row.last_login.map(|at| time(at, "%F")).unwrap_or_default(),
                ],
            );
        }
        wanted.after = page.next;
        if wanted.after.is_none() {
            return Ok(file.into_download("accounts.csv"));
        }
    }
}

async fn domains(user: PageUser, list: ListQuery) -> Result<Response, Failure> {
    let mut file = CsvFile::new("domain,accounts,aliases,messages,bytes,counted_at");
    let mut wanted = Query(DomainQuery {
        q: list.given("q"),
        after: None,
        limit: Some(BATCH_SIZE),
    });
    loop {
        let Json(page) = user.get(&search::DOMAINS, [], &wanted).await?;
        let hosted = page
            .domains
            .into_iter()
            .filter(|row| row.domain.alias_of.is_none());
        for DomainRow { domain, figures } in hosted {
            let (accounts, aliases, used, at) = if let Some(known) = figures {
                (known.accounts, known.aliases, known.used, known.counted_at)
            } else {
                let Json(now) = user.get(&domains::SHOW_USAGE, [&domain.name], &()).await?;
                (now.accounts, now.aliases, now.used, user.now())
            };
            let counts =
                [accounts, aliases, used.messages, used.octets].map(|count| count.to_string());
            file.add_row(&domain.name, &[counts.join(","), time(at, "%FT%TZ")]);
        }
        wanted.after = page.next;
        if wanted.after.is_none() {
            return Ok(file.into_download("domains.csv"));
        }
    }
}

fn time(seconds: u64, format: &str) -> String {
    let stamp = jiff::Timestamp::from_second(seconds.try_into().unwrap_or_default());
    stamp.unwrap_or_default().strftime(format).to_string()
}

/// A table whose first column has names that people have chosen; the others need no quotes.
struct CsvFile(String);

impl CsvFile {
    /// Without the byte order mark, Excel does not read UTF-8.
    fn new(headings: &str) -> Self {
        Self(format!("\u{feff}{headings}\r\n"))
    }

    fn add_row(&mut self, name: &str, others: &[String]) {
        // A spreadsheet would take such a name for a formula, also in quotes.
        let guard = if name.starts_with(char::is_alphanumeric) || name.starts_with('_') {
            ""
        } else {
            "'"
        };
        let name = name.replace('"', "\"\"");
        self.0
            .extend(["\"", guard, &name, "\",", &others.join(","), "\r\n"]);
    }

    fn into_download(self, name: &str) -> Response {
        let fields = [
            (CONTENT_TYPE, "text/csv; charset=utf-8".to_owned()),
            (
                CONTENT_DISPOSITION,
                format!("attachment; filename=\"{name}\""),
            ),
        ];
        (fields, self.0).into_response()
    }
}
