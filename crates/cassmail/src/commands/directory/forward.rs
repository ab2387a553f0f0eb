//! `account forward`: shows and changes where an account forwards its mail.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::accounts::{self, ForwardChange};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::Value;

use super::warnings;
use crate::cli::ForwardArgs;
use crate::commands::api::{call, text};

/// Applies the given options, and prints the forward.
pub(super) async fn run(client: &Client, args: ForwardArgs) -> Outcome {
    let address = args.address;
    let change = ForwardChange {
        targets: Some(args.targets).filter(|targets| args.remove || !targets.is_empty()),
        keep_copy: (args.keep_copy || args.no_copy).then_some(args.keep_copy),
    };
    if change.targets.is_some() || change.keep_copy.is_some() {
        call(client, &accounts::SET_FORWARD, [&address], &Json(change)).await?;
    }
    let account = call(client, &accounts::SHOW, [&address], &()).await?;
    let forward = described(&account).unwrap_or_else(|| "does not forward".to_owned());
    print::data(format!("{} {forward}", text(&account["address"])));
    warnings::of_delivery(client, &address, &address).await;
    Ok(())
}

/// The forward of an account in words; none if it has none.
pub(super) fn described(account: &Value) -> Option<String> {
    let targets: Vec<_> = account["forward_to"].as_array()?.iter().map(text).collect();
    let copy = if account["keep_copy"] == true {
        "a"
    } else {
        "no"
    };
    Some(format!(
        "forwards to {} and keeps {copy} copy",
        targets.join(" ")
    ))
}
