//! `account forward`: shows and changes where an account forwards its mail.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::accounts::{self, AccountInfo, ForwardChange};
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use super::warnings;
use crate::cli::ForwardArgs;
use crate::commands::api::call;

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
    print::data(format!("{} {forward}", account.address));
    warnings::of_delivery(client, &address, &address).await;
    Ok(())
}

/// The forward of an account in words; none if it has none.
pub(super) fn described(account: &AccountInfo) -> Option<String> {
    let targets = account.forward_to.join(" ");
    let copy = if account.keep_copy { "a" } else { "no" };
    (!targets.is_empty()).then(|| format!("forwards to {targets} and keeps {copy} copy"))
}
