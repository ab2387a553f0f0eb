//! `domain caps`: shows and changes how much may be created in a domain.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::RequestedBound;
use cassmail_admin::api::caps::{RequestedCaps, SET, SHOW};
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use crate::cli::CapsArgs;
use crate::commands::api::call;
use crate::commands::output::print_json;
use crate::commands::sizes::{number, size};

/// Changes the caps that are named, and prints all of them with what is in use.
pub(super) async fn run(client: &Client, args: CapsArgs) -> Outcome {
    let change = RequestedCaps {
        accounts: args.accounts.map(RequestedBound),
        aliases: args.aliases.map(RequestedBound),
        octets: args.total_size.map(RequestedBound),
    };
    if change.accounts.is_some() || change.aliases.is_some() || change.octets.is_some() {
        call(client, &SET, [&args.name], &Json(change)).await?;
    }
    let shown = call(client, &SHOW, [&args.name], &()).await?;
    if args.json {
        print_json(&shown);
        return Ok(());
    }
    let line = |name: &str, used: Option<u64>, cap: Option<u64>, text: fn(u64) -> String| {
        print::data(match (used.map(text), cap.map(text)) {
            (Some(used), Some(cap)) => format!("{name}\t{used} of {cap}"),
            (Some(used), None) => format!("{name}\t{used}, no cap"),
            (None, Some(cap)) => format!("{name}\tmore than {cap}: an account has no size limit"),
            (None, None) => format!("{name}\tno cap"),
        });
    };
    let (used, caps) = (&shown.in_use, &shown.caps);
    line("accounts", Some(used.accounts), caps.accounts, number);
    line("aliases", Some(used.aliases), caps.aliases, number);
    line("total-size", used.octets, caps.octets, size);
    Ok(())
}
