//! `relay`: the accounts as which networks and local users send without a login.

use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::relays::{self, RelayRequest};
use cassmail_server::exit::Outcome;
use cassmail_server::print;

use super::api::call;
use super::output::{only_if, prefixed, print_list};
use crate::cli::{RelayClientArgs, RelayCommand};

/// Runs a `relay` command.
pub(crate) async fn run(client: &Client, command: RelayCommand) -> Outcome {
    match command {
        RelayCommand::Set {
            client: relay_client,
            account,
        } => set(client, relay_client, account).await,
        RelayCommand::List { json } => list(client, json).await,
        RelayCommand::Remove(relay_client) => remove(client, relay_client).await,
    }
}

async fn set(client: &Client, relay_client: RelayClientArgs, account: String) -> Outcome {
    let request = Json(RelayRequest { account });
    if let Some(network) = relay_client.network {
        call(client, &relays::SET_NETWORK, [&network], &request).await?;
        print::data(format!("network {network} sends as {}", request.account));
    }
    if let Some(user) = relay_client.user {
        call(client, &relays::SET_USER, [&user], &request).await?;
        print::data(format!("user {user} sends as {}", request.account));
        if !cassmail_sendmail::is_user(&user) {
            print::remark(format!("warning: this machine has no user {user}"));
        }
    }
    Ok(())
}

async fn remove(client: &Client, relay_client: RelayClientArgs) -> Outcome {
    if let Some(network) = relay_client.network {
        call(client, &relays::REMOVE_NETWORK, [&network], &()).await?;
        print::data(format!("relay of network {network} removed"));
    }
    if let Some(user) = relay_client.user {
        call(client, &relays::REMOVE_USER, [&user], &()).await?;
        print::data(format!("relay of user {user} removed"));
    }
    Ok(())
}

async fn list(client: &Client, json: bool) -> Outcome {
    let list = call(client, &relays::LIST, [], &()).await?;
    print_list(&list, json, |relay| {
        let network = prefixed("network\t", relay.network.as_ref());
        let user = prefixed("user\t", relay.user.as_ref());
        let state = only_if(!relay.may_send, "\tdisabled");
        format!("{network}{user}\t{}{state}", relay.account)
    });
    Ok(())
}
