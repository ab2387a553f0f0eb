//! `domain sending-limits`, `account sending-limits`: show and change how much an account may send.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::sending_limits::RequestedSendingLimits;
use cassmail_admin::api::{Endpoint, PathVariable, RequestedBound};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::Value;

use crate::cli::SendingLimitsArgs;
use crate::commands::api::call;

/// The fields of the limits. With hyphens they are the names of the options.
const FIELDS: [&str; 3] = [
    "messages_per_hour",
    "recipients_per_hour",
    "remote_recipients_per_day",
];

/// Changes the limits that are named, and prints all of them.
pub(super) async fn run<At: PathVariable, Shown>(
    client: &Client,
    set: &Endpoint<At, Json<RequestedSendingLimits>, ()>,
    show: &Endpoint<At, (), Shown>,
    name: &str,
    args: SendingLimitsArgs,
) -> Outcome {
    let change = RequestedSendingLimits {
        messages_per_hour: args.messages_per_hour.map(RequestedBound),
        recipients_per_hour: args.recipients_per_hour.map(RequestedBound),
        remote_recipients_per_day: args.remote_recipients_per_day.map(RequestedBound),
    };
    if change.messages_per_hour.is_some()
        || change.recipients_per_hour.is_some()
        || change.remote_recipients_per_day.is_some()
    {
        call(client, set, [name], &Json(change)).await?;
    }
    let shown = call(client, show, [name], &()).await?;
    if args.json {
        print::data(format!("{shown:#}"));
        return Ok(());
    }
    for field in FIELDS {
        let origin = if shown["own"][field].is_null() {
            "\tinherited"
        } else {
            ""
        };
        let limit = limit(field, &shown["limits"]).unwrap_or_default();
        print::data(format!("{limit}{origin}"));
    }
    Ok(())
}

/// The limits of a domain or an account, as a listing shows them.
pub(super) fn note(of: &Value) -> String {
    let set = FIELDS
        .iter()
        .filter_map(|field| limit(field, &of["sending_limits"]));
    set.flat_map(|limit| ["\t".to_owned(), limit]).collect()
}

fn limit(field: &str, limits: &Value) -> Option<String> {
    let name = field.replace('_', "-");
    Some(match limits[field].as_u64()? {
        0 => format!("{name} none"),
        number => format!("{name} {number}"),
    })
}
