//! `node`, `ban`, `session`, `certificate`, `store status`: show and change the running server.

use std::net::IpAddr;

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::nodes::{self, DrainRequest, RenewRequest};
use cassmail_admin::api::{accounts, limits, store};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use serde_json::{Value, json};

use super::api::{self, call, text};
use crate::cli::{BanCommand, CertificateCommand, NodeCommand, SessionCommand};

/// Runs a `node` command.
pub(crate) async fn node(client: &Client, command: NodeCommand) -> Outcome {
    match command {
        NodeCommand::List { json } => {
            let list = call(client, &nodes::LIST, [], &()).await?;
            show(api::items(list), json, |node| {
                let this = if node["is_this"] == true {
                    "\tthis"
                } else {
                    ""
                };
                format!(
                    "{}\t{}\t{}\t{}{this}",
                    text(&node["id"]),
                    node["data_center"].as_str().unwrap_or("-"),
                    text(&node["state"]),
                    moment(&node["seen_at"])
                )
            });
        }
        NodeCommand::Drain => drain(client, true).await?,
        NodeCommand::Resume => drain(client, false).await?,
    }
    Ok(())
}

async fn drain(client: &Client, drained: bool) -> Outcome {
    let wanted = Json(DrainRequest { drained });
    call(client, &nodes::DRAIN, [], &wanted).await?;
    print::remark(if drained {
        "this node is drained until: cassmail node resume"
    } else {
        "this node is no longer drained"
    });
    Ok(())
}

/// Runs a `ban` command.
pub(crate) async fn ban(client: &Client, command: BanCommand) -> Outcome {
    match command {
        BanCommand::List { json } => {
            let list = api::all(client, &limits::LIST, "name").await?;
            show(list, json, |line| {
                let of = line["of"].as_str().map(|of| format!(" for {of}"));
                let of = of.unwrap_or_default();
                let blocked = if line["blocked"] == true {
                    "\tblocked"
                } else {
                    ""
                };
                format!(
                    "{}\t{}{of}\t{}\t{} of {}{blocked}",
                    text(&line["kind"]),
                    text(&line["name"]),
                    text(&line["at"]),
                    line["used"],
                    line["most"]
                )
            });
        }
        BanCommand::Lift { who, administrator } => {
            if !administrator && who.parse::<IpAddr>().is_ok() {
                call(client, &limits::UNBLOCK_SOURCE, [&who], &()).await?;
            } else if !administrator && who.contains('@') {
                call(client, &limits::UNBLOCK_ACCOUNT, [&who], &()).await?;
            } else {
                call(client, &limits::UNBLOCK_ADMINISTRATOR, [&who], &()).await?;
            }
            print::remark(format!("{who} is not blocked any more"));
        }
    }
    Ok(())
}

/// Runs a `session` command.
pub(crate) async fn session(client: &Client, command: SessionCommand) -> Outcome {
    match command {
        SessionCommand::List { json } => list_sessions(client, json).await,
        SessionCommand::End { address } => {
            call(client, &accounts::END_SESSIONS, [&address], &()).await?;
            print::remark(format!("sessions of {address} ended"));
            Ok(())
        }
    }
}

async fn list_sessions(client: &Client, json: bool) -> Outcome {
    let list = api::all(client, &limits::LIST_SESSIONS, "address").await?;
    show(list, json, |line| {
        let (address, service) = (text(&line["address"]), text(&line["service"]));
        format!("{address}\t{service}\t{}", line["open"])
    });
    Ok(())
}

/// Runs a `certificate` command.
pub(crate) async fn certificate(client: &Client, command: CertificateCommand) -> Outcome {
    match command {
        CertificateCommand::List { json } => {
            let list = call(client, &nodes::LIST_CERTIFICATES, [], &()).await?;
            show(api::items(list), json, |one| {
                let names = one["names"].as_array().map(Vec::as_slice);
                let names: Vec<_> = names.unwrap_or_default().iter().map(text).collect();
                let end = moment(&one["not_after"]);
                let order = order_state(&one["order"]);
                format!("{}\t{end}\t{}{order}", names.join(" "), validity(one))
            });
        }
        CertificateCommand::Renew { name } => {
            let request = Json(RenewRequest { name });
            call(client, &nodes::RENEW_CERTIFICATE, [], &request).await?;
            print::remark("it is being ordered; to see the result: cassmail certificate list");
        }
        CertificateCommand::Reload => {
            let result = call(client, &nodes::RELOAD, [], &()).await?;
            for (key, words) in [("changed", "changed"), ("needs_restart", "needs a restart")] {
                for name in result[key].as_array().into_iter().flatten() {
                    print::data(format!("{words}: {}", text(name)));
                }
            }
            print::remark("configuration and certificates reloaded");
        }
    }
    Ok(())
}

/// How long a certificate is still valid.
fn validity(certificate: &Value) -> String {
    let now = jiff::Timestamp::now().as_second();
    let has_ended = certificate["not_after"]
        .as_i64()
        .is_some_and(|end| end <= now);
    match certificate["days_left"].as_u64() {
        _ if has_ended => "has ended".to_owned(),
        Some(days) => format!("{days} days left"),
        None if certificate["order"].is_object() => "no certificate".to_owned(),
        None => "? days left".to_owned(),
    }
}

/// A further column for a name whose certificate the server orders.
fn order_state(order: &Value) -> String {
    let next = &order["next_at"];
    match (order["problem"].as_str(), next.is_null()) {
        (None, true) => String::new(),
        (None, false) => format!("\tnext order at {}", moment(next)),
        (Some(problem), true) => format!("\tnot ordered: {problem}"),
        (Some(problem), false) => format!("\t{problem}; next order at {}", moment(next)),
    }
}

/// Runs `store status`.
pub(crate) async fn status(client: &Client, json: bool) -> Outcome {
    let store = call(client, &store::SHOW, [], &()).await?;
    let scrub = call(client, &store::SHOW_SCRUB, [], &()).await?;
    if json {
        print::data(format!("{:#}", json!({ "store": store, "scrub": scrub })));
        return Ok(());
    }
    let detail = store["detail"].as_str().map(|how| format!(": {how}"));
    print::data(format!(
        "store\t{}\t{}{}",
        text(&store["kind"]),
        text(&store["health"]),
        detail.unwrap_or_default()
    ));
    if let Some(number) = store["format"]["number"].as_u64() {
        let opened_by = text(&store["format"]["opened_by"]);
        print::data(format!("format\t{number}\topened by {opened_by}"));
    }
    if store["drained"] == true {
        print::data("node\tdrained");
    }
    for (name, number) in store["cluster"].as_object().into_iter().flatten() {
        print::data(format!("{name}\t{number}"));
    }
    if let Some(done) = scrub["done"].as_f64() {
        let state = match (scrub["finished"] == true, scrub["trouble"] == true) {
            (false, _) => format!("{:.0} % done", done * 100.0),
            (true, false) => "finished".to_owned(),
            (true, true) => "finished, with errors that it cannot fix".to_owned(),
        };
        print::data(format!("scrub\t{}\t{state}", moment(&scrub["at"])));
    }
    Ok(())
}

fn show(list: Vec<Value>, json: bool, line: impl Fn(&Value) -> String) {
    if json {
        api::print_json(list);
    } else {
        for one in &list {
            print::data(line(one));
        }
    }
}

/// A time in seconds since 1970, for people.
pub(super) fn moment(seconds: &Value) -> String {
    let Some(seconds) = seconds.as_i64() else {
        return "-".to_owned();
    };
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%Y-%m-%d %H:%M:%S").to_string()
}
