//! One administrator lets a chief forward to a colleague, while others remove the colleague and
//! give the address to a successor. The successor must not get the mail of the chief.

use cassmail_directory::Resolution;
use cassmail_mail::{AccountId, Address};
use cassmail_service::AdministrationError;
use cassmail_service::administration::aliases::ForwardingChange;

use super::accounts::{address, password};
use super::{DOMAIN, PASSWORD, outcome};
use crate::checker::{Verdict, require};
use crate::server::Server;

/// The number of pairs of a chief and a colleague.
pub(crate) const OFFICES: usize = 4;

/// What an administrator does in an office.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    CreateBoth,
    Forward,
    ReplaceColleague,
}

fn people(office: usize) -> [Address; 2] {
    ["chief", "colleague"].map(|name| address(&format!("{name}{office}@{DOMAIN}")))
}

pub(super) async fn take(server: &Server, office: usize, step: Step) {
    let result = try_step(server, office, step).await;
    server.run().history.note(format_args!(
        "office {office}, {step:?}: {}",
        outcome(&result)
    ));
}

async fn try_step(server: &Server, office: usize, step: Step) -> Result<(), AdministrationError> {
    let administration = &server.services.administration;
    let [chief, colleague] = people(office);
    match step {
        Step::CreateBoth => {
            administration
                .add_account(&chief, password(PASSWORD))
                .await?;
        }
        Step::ReplaceColleague => administration.remove_account(&colleague).await?,
        Step::Forward => return forward(server, office).await,
    }
    administration
        .add_account(&colleague, password(PASSWORD))
        .await
}

async fn forward(server: &Server, office: usize) -> Result<(), AdministrationError> {
    let [chief, colleague] = people(office);
    let directory = &server.services.live_status.directory;
    let Some(seen) = directory.account_at(&colleague).await? else {
        return Ok(());
    };

    let change = ForwardingChange {
        targets: Some(vec![colleague.clone()]),
        keeps_copy: None,
    };
    let result = server
        .services
        .administration
        .set_forwarding(&chief, change)
        .await;

    // If this node has seen the address change meanwhile, either holder may have been meant.
    if directory.account_at(&colleague).await? == Some(seen) {
        server.run().checker().forwards.insert(office, seen);
    }
    result
}

/// Replaces each colleague who has got a forward, if that has failed so far, and checks its mail.
pub(crate) async fn check(server: &Server) -> Result<Verdict, AdministrationError> {
    let directory = &server.services.live_status.directory;
    let forwards = server.run().checker().forwards.clone();

    let mut heirs: Vec<AccountId> = Vec::new();
    for (office, given_to) in forwards {
        let [chief, colleague] = people(office);
        if directory.account_at(&colleague).await? == Some(given_to) {
            take(server, office, Step::ReplaceColleague).await;
        }

        if let Resolution::Found(to) = directory.resolve(&chief).await? {
            let entitled = [Some(given_to), directory.account_at(&chief).await?];
            heirs.extend(
                to.accounts
                    .iter()
                    .map(|receiver| receiver.account)
                    .filter(|id| !entitled.contains(&Some(*id))),
            );
        }
    }
    Ok(require(
        heirs.is_empty(),
        "a forward ends with its account",
        || format!("{heirs:?}"),
    ))
}
