//! `account app-password`: creates, lists and removes app passwords.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::app_passwords::{self, NewAppPassword};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_service::login_services;
use cassmail_store::directory::LoginService;

use crate::cli::{self, AppPasswordCommand};
use crate::commands::api::call;
use crate::commands::output::{day, print_list, word};

/// Runs an `account app-password` command.
pub(super) async fn app_password(client: &Client, command: AppPasswordCommand) -> Outcome {
    match command {
        AppPasswordCommand::Add {
            address,
            name,
            service,
        } => {
            let is_chosen =
                |other: &LoginService| service.is_none_or(|chosen| chosen == argument_for(*other));
            let services = login_services().filter(is_chosen).collect();
            let new = Json(NewAppPassword { name, services });
            let created = call(client, &app_passwords::ADD, [&address], &new).await?;
            print::data(&created.password);
        }
        AppPasswordCommand::List { address, json } => {
            let listed = call(client, &app_passwords::LIST, [&address], &()).await?;
            print_list(&listed, json, |one| {
                let services: Vec<_> = one.services.iter().map(word).collect();
                let created = day(one.created_at);
                format!("{}\t{}\t{created}", one.name, services.join(" "))
            });
        }
        AppPasswordCommand::Remove { address, name } => {
            call(client, &app_passwords::REMOVE, [&address, &name], &()).await?;
        }
    }
    Ok(())
}

/// The value on the command line that chooses a service.
fn argument_for(service: LoginService) -> cli::LoginService {
    match service {
        LoginService::Pop3 => cli::LoginService::Pop3,
        LoginService::Submission => cli::LoginService::Submission,
    }
}
