//! `search`, and the lists of accounts, aliases and domains with filters.

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::overviews::AccountRow;
use cassmail_admin::api::search::{
    ACCOUNTS, ALIASES, AccountQuery, AccountSort, AliasQuery, Matches, SEARCH, SearchQuery,
};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_store::directory::AccountState;

use super::account::account_notes;
use super::alias::alias_line;
use super::show::last_login;
use crate::cli::{AccountFilterArgs, AccountOrder, SearchArgs};
use crate::commands::api::{ApiAnswer, call};
use crate::commands::output::{only_if, print_json, print_list};

/// The largest page of the API.
const PAGE_SIZE: Option<usize> = Some(1000);

/// Runs `search`.
pub(crate) async fn search(client: &Client, args: SearchArgs) -> Outcome {
    let found = call(client, &SEARCH, [], &Query(SearchQuery { q: args.text })).await?;
    if args.json {
        print_json(&found);
        return Ok(());
    }
    let mut total = 0;
    for (kind, plural, Matches { names, count }) in [
        ("account", "accounts", &found.accounts),
        ("alias", "aliases", &found.aliases),
        ("domain", "domains", &found.domains),
    ] {
        for name in names {
            print::data(format!("{kind}\t{name}"));
        }
        if *count > names.len() as u64 {
            print::remark(format!(
                "{count} {plural} match; list all with: cassmail {kind} list --search TEXT"
            ));
        }
        total += count;
    }
    if let Some(domain) = &found.stopped_in {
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
        let page = call(client, &ACCOUNTS, [], &query).await?;
        Ok((page.items()?, page.typed.next))
    };
    let line = |row: &AccountRow| {
        format!(
            "{}{}{}\tlast login {}",
            row.account.address,
            account_notes(&row.account, old_hashes),
            only_if(!row.may_send, "\tmay not send"),
            last_login(row)
        )
    };
    print_pages(page, line, json).await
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
        let page = call(client, &ALIASES, [], &query).await?;
        Ok((page.items()?, page.typed.next))
    };
    print_pages(page, alias_line, json).await
}

/// Prints all pages of a list. `page` returns the items after a cursor, and the next cursor.
async fn print_pages<T>(
    page: impl AsyncFn(Option<String>) -> Outcome<(Vec<ApiAnswer<T>>, Option<String>)>,
    line: impl Fn(&T) -> String,
    json: bool,
) -> Outcome {
    let (mut gathered, mut after) = (Vec::new(), None);
    loop {
        let (items, next) = page(after).await?;
        if json {
            gathered.extend(items);
        } else {
            print_list(&items, false, &line);
        }
        after = next;
        if after.is_none() {
            break;
        }
    }
    if json {
        print_json(&gathered);
    }
    Ok(())
}
