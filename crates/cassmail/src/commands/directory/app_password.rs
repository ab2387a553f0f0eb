//! `account app-password`: creates, lists and removes app passwords.

use axum::Json;
use cassmail_admin::api::app_passwords::{
    self, AppPasswordInfo, CreatedAppPassword, NewAppPassword,
};
use cassmail_admin::{Client, ClientError};
use cassmail_server::exit::Outcome;
use cassmail_server::print;
use cassmail_service::login_services;
use cassmail_store::directory::{ListedService, LoginService};

use crate::cli::{self, AppPasswordCommand};
use crate::commands::api::{ApiAnswer, call, parse, refused};
use crate::commands::output::{day, print_list, word};

/// Runs an `account app-password` command.
pub(super) async fn app_password(client: &Client, command: AppPasswordCommand) -> Outcome {
    match command {
        AppPasswordCommand::Add {
            address,
            name,
            service,
        } => add(client, &address, name, service).await?,
        AppPasswordCommand::List { address, json } => {
            let listed = call(client, &app_passwords::LIST, [&address], &()).await?;
            print_list(&listed, json, line);
            if !json {
                remark_on_imap(&listed);
            }
        }
        AppPasswordCommand::Remove { address, name } => {
            call(client, &app_passwords::REMOVE, [&address, &name], &()).await?;
        }
    }
    Ok(())
}

/// Creates an app password for the chosen service, or else for all, and prints it.
async fn add(
    client: &Client,
    address: &str,
    name: String,
    chosen: Option<cli::LoginService>,
) -> Outcome {
    let is_chosen =
        |service: &LoginService| chosen.is_none_or(|chosen| chosen == argument_for(*service));
    let services = login_services().filter(is_chosen).collect();
    let mut request = Json(NewAppPassword::new(name, services));

    let mut answer = client.call(&app_passwords::ADD, [address], &request).await;
    // After an upgrade of the package, the old server runs until it is restarted.
    if chosen.is_none() && answer.as_ref().is_err_and(is_from_before_imap) {
        request.imap = false;
        answer = client.call(&app_passwords::ADD, [address], &request).await;
        if answer.is_ok() {
            print::remark("the app password does not open IMAP: the running server is too old");
        }
    }

    let created: CreatedAppPassword = parse(&answer.map_err(refused)?)?;
    print::data(&created.password);
    Ok(())
}

/// Whether the server has refused a request because it does not know IMAP.
fn is_from_before_imap(error: &ClientError) -> bool {
    const REFUSAL: &str = "unknown field `imap`";
    matches!(error, ClientError::Refused(problem) if problem.detail.contains(REFUSAL))
}

/// The line of an app password in the list.
fn line(app: &AppPasswordInfo) -> String {
    let mut services: Vec<_> = app.services.iter().map(word).collect();
    services.extend(app.imap.then(|| word(LoginService::Imap)));
    format!(
        "{}\t{}\t{}",
        app.name,
        services.join(" "),
        day(app.created_at)
    )
}

/// Says why app passwords that fetch mail do not open IMAP. It is no column, since scripts read the
/// lines.
fn remark_on_imap(listed: &[ApiAnswer<AppPasswordInfo>]) {
    let lacks_imap = |app: &&ApiAnswer<AppPasswordInfo>| {
        !app.imap && app.services.contains(&ListedService::Pop3)
    };
    let names: Vec<_> = listed
        .iter()
        .filter(lacks_imap)
        .map(|app| app.name.as_str())
        .collect();
    if !names.is_empty() {
        let names = names.join(", ");
        print::remark(format!(
            "not created for IMAP, which needs a new app password: {names}"
        ));
    }
}

/// The value on the command line that chooses a service.
fn argument_for(service: LoginService) -> cli::LoginService {
    match service {
        LoginService::Pop3 => cli::LoginService::Pop3,
        LoginService::Imap => cli::LoginService::Imap,
        LoginService::Submission => cli::LoginService::Submission,
    }
}
