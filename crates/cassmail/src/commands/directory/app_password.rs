//! `account app-password`: creates, lists and removes app passwords.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::app_passwords::{self, NewAppPassword};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_store::directory::LoginService;
use serde_json::Value;

use crate::cli::{self, AppPasswordCommand};
use crate::commands::api::{self, call, text};

/// Runs an `account app-password` command.
pub(super) async fn app_password(client: &Client, command: AppPasswordCommand) -> Outcome {
    match command {
        AppPasswordCommand::Add {
            address,
            name,
            service,
        } => {
            let (pop3, submission) = (LoginService::Pop3, LoginService::Submission);
            let services = match service {
                None => vec![pop3, submission],
                Some(cli::LoginService::Pop3) => vec![pop3],
                Some(cli::LoginService::Submission) => vec![submission],
            };
            let new = Json(NewAppPassword { name, services });
            let created = call(client, &app_passwords::ADD, [&address], &new).await?;
            print::data(text(&created["password"]));
        }
        AppPasswordCommand::List { address, json } => {
            let listed = call(client, &app_passwords::LIST, [&address], &()).await?;
            let listed = api::items(listed);
            if json {
                api::print_json(listed);
            } else {
                listed.iter().for_each(show_app_password);
            }
        }
        AppPasswordCommand::Remove { address, name } => {
            call(client, &app_passwords::REMOVE, [&address, &name], &()).await?;
        }
    }
    Ok(())
}

fn show_app_password(one: &Value) {
    let services = one["services"].as_array().map(Vec::as_slice);
    let services: Vec<_> = services.unwrap_or_default().iter().map(text).collect();
    print::data(format!(
        "{}\t{}\t{}",
        text(&one["name"]),
        services.join(" "),
        day(one["created_at"].as_i64().unwrap_or_default())
    ));
}

/// A time in seconds since 1970, as a date (UTC).
pub(super) fn day(seconds: i64) -> String {
    let time = jiff::Timestamp::from_second(seconds).unwrap_or_default();
    time.strftime("%Y-%m-%d").to_string()
}
