//! `search`, and the lists of accounts, aliases and domains with filters.

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::search::{
    ACCOUNTS, ALIASES, AccountQuery, AccountSort, AliasQuery, SEARCH, SearchQuery,
};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_store::directory::AccountState;
use serde_json::Value;

use super::account::account_notes;
use super::alias::alias_line;
use super::show::last_login;
use crate::cli::{AccountFilterArgs, AccountOrder, SearchArgs};
use crate::commands::api::{self, call, text};

/// The largest page of the API.
const PAGE_SIZE: Option<usize> = Some(1000);

/// Runs `search`.
pub(crate) async fn search(client: &Client, args: SearchArgs) -> Outcome {
    let found = call(client, &SEARCH, [], &Query(SearchQuery { q: args.text })).await?;
    if args.json {
        print::data(format!("{found:#}"));
        return Ok(());
    }
    let mut total = 0;
    for (kind, field) in [
        ("account", "accounts"),
        ("alias", "aliases"),
        ("domain", "domains"),
    ] {
        let names = api::items(found[field]["names"].clone());
        let count = found[field]["count"].as_u64().unwrap_or_default();
        for name in &names {
            print::data(format!("{kind}\t{}", text(name)));
        }
        if count > names.len() as u64 {
            print::remark(format!(
                "{count} {field} match; list all with: cassmail {kind} list --search TEXT"
            ));
        }
        total += count;
    }
    if let Some(domain) = found["stopped_in"].as_str() {
        print::remark(format!(
            "the search stopped in {domain}; search all with: cassmail account list --search TEXT"
        ));
    } else if total == 0 {
        print::remark("no account, alias or domain contains this text");
    }
    Ok(())
}

/// Prints the accounts that pass filters, with their usage and last login.
pub(super) async fn list_accounts(
    client: &Client,
    domain: Option<String>,
    filter: AccountFilterArgs,
    old_hashes: bool,
    json: bool,
) -> Outcome {
    let query = AccountQuery {
        domain,
        q: filter.search,
        state: filter.disabled.then_some(AccountState::Disabled),
        full: Some(filter.full),
        may_not_send: Some(filter.may_not_send),
        awaits_import: Some(filter.awaits_import),
        old_hash: Some(old_hashes),
        unused_days: filter.unused_days,
        sort: filter.sort.map(|order| match order {
            AccountOrder::Used => AccountSort::Used,
            AccountOrder::LastLogin => AccountSort::LastLogin,
        }),
        after: None,
        limit: PAGE_SIZE,
    };
    let page = async |after| {
        let query = Query(AccountQuery {
            after,
            ..query.clone()
        });
        call(client, &ACCOUNTS, [], &query).await
    };
    let line = |account: &Value| {
        let is_held = account["may_send"] == false;
        format!(
            "{}{}{}\tlast login {}",
            text(&account["address"]),
            account_notes(account, old_hashes),
            if is_held { "\tmay not send" } else { "" },
            last_login(account)
        )
    };
    print_pages("accounts", page, line, json).await
}

/// Prints the aliases whose address contains a text.
pub(super) async fn list_aliases(
    client: &Client,
    domain: Option<String>,
    part: String,
    json: bool,
) -> Outcome {
    let page = async |after| {
        let query = Query(AliasQuery {
            domain: domain.clone(),
            q: Some(part.clone()),
            after,
            limit: PAGE_SIZE,
        });
        call(client, &ALIASES, [], &query).await
    };
    print_pages("aliases", page, alias_line, json).await
}

/// Prints the list in `field` of each page, until a page has no `next`.
async fn print_pages(
    field: &str,
    page: impl AsyncFn(Option<String>) -> Outcome<Value>,
    line: impl Fn(&Value) -> String,
    json: bool,
) -> Outcome {
    let (mut gathered, mut after) = (Vec::new(), None);
    loop {
        let mut read = page(after).await?;
        let items = api::items(read[field].take());
        if json {
            gathered.extend(items);
        } else {
            items.iter().map(&line).for_each(print::data);
        }
        after = read["next"].as_str().map(str::to_owned);
        if after.is_none() {
            break;
        }
    }
    if json {
        api::print_json(gathered);
    }
    Ok(())
}
