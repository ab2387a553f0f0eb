//! Clients of one account that file its mail in folders, while POP3 empties its INBOX.

mod client;

use std::collections::BTreeMap;

use cassmail_mail::AccountId;
use cassmail_service::AdministrationError;
use cassmail_store::folders::FolderList;
use cassmail_store::{Maildrops as _, ReadScope, StoreResult};

use super::accounts::{address, password};
use super::{PASSWORD, mail, poll, trash};
use crate::checker::{Instance, Stem, Verdict, Violation};
use crate::random::Random;
use crate::server::Server;
use client::{Client, Refused, Transfer};

/// The account with folders.
pub(crate) const FILING_MAILBOX: &str = "liz@here.example";

/// The folders that clients create. They are few, so that commands collide.
const OWN_FOLDERS: [&str; 2] = ["Bills", "Work"];

/// The folders that clients use of those that exist from the start.
const GIVEN_FOLDERS: [&str; 2] = ["INBOX", "Archive"];

/// What happens to the account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FilingJob {
    Deliver,
    /// An IMAP client sends some commands.
    File,
    /// A POP3 client removes some mail.
    Poll,
}

#[derive(Debug, Clone, Copy)]
enum Action {
    Transfer(Transfer),
    Append,
    Expunge,
    Create,
    Rename,
    Delete,
}

pub(crate) async fn set_up(server: &Server) -> Result<(), AdministrationError> {
    let administration = &server.services.administration;
    let mailbox = address(FILING_MAILBOX);
    let added = administration.add_account(&mailbox, password(PASSWORD));
    added.await.map(drop)
}

pub(crate) async fn remove_account(server: &Server) -> Result<(), AdministrationError> {
    let administration = &server.services.administration;
    administration
        .remove_account(&address(FILING_MAILBOX))
        .await
}

pub(super) async fn perform(server: &Server, job: FilingJob, random: &mut Random) {
    match job {
        FilingJob::Deliver => mail::deliver_to(server, FILING_MAILBOX, random).await,
        FilingJob::File => drop(file(server, random).await),
        FilingJob::Poll => remove_by_pop3(server, random).await,
    }
}

async fn file(server: &Server, random: &mut Random) -> Result<(), Refused> {
    let mut client = Client::log_in(server).await?;
    let mut names = client.list().await?;
    for _ in 0..random.between(1, 5) {
        let action = random.weighted(&[
            (16, Action::Transfer(Transfer::Move)),
            (2, Action::Transfer(Transfer::Copy)),
            (2, Action::Append),
            (1, Action::Expunge),
            (4, Action::Create),
            (2, Action::Rename),
            (1, Action::Delete),
        ]);
        act(&mut client, action, &names, random).await?;
        if matches!(action, Action::Create | Action::Rename | Action::Delete) {
            names = client.list().await?;
        }
    }
    client.log_out().await;
    Ok(())
}

async fn act(
    client: &mut Client<'_>,
    action: Action,
    names: &[String],
    random: &mut Random,
) -> Result<(), Refused> {
    let is_own = |name: &&str| OWN_FOLDERS.contains(&Stem::of(name).as_str());
    let own: Vec<_> = names.iter().map(String::as_str).filter(is_own).collect();
    let all = [&GIVEN_FOLDERS[..], &own].concat();
    let source = random.pick(&[&GIVEN_FOLDERS[..1], &all].concat());
    let target = random.pick(&all);

    match action {
        Action::Transfer(transfer) => {
            let mut messages = client.select(source).await?;
            messages.truncate(random.between(1, 3));
            client.transfer(transfer, &messages, target).await
        }
        Action::Append => {
            let message = mail::compose_any(client.server.run(), random);
            client.append(&message, target).await
        }
        Action::Expunge => match client.select(source).await?.first() {
            Some((uid, instance)) => client.expunge(*uid, instance).await,
            None => Ok(()),
        },
        Action::Create => client.create(random.pick(&OWN_FOLDERS)).await,
        Action::Rename | Action::Delete if own.is_empty() => Ok(()),
        Action::Rename => {
            let name = random.pick(&own);
            let new_name = format!(
                "{}{}",
                Stem::of(name).as_str(),
                random.pick(&["", "1", "2"])
            );
            client.rename(name, &new_name).await
        }
        Action::Delete => client.delete(random.pick(&own)).await,
    }
}

/// Removes the oldest messages, which IMAP clients move first. It hesitates before its QUIT.
async fn remove_by_pop3(server: &Server, random: &mut Random) {
    let run = server.run();
    let Ok(mut dialogue) = poll::log_in(server, FILING_MAILBOX, PASSWORD).await else {
        return;
    };

    let listing = dialogue.say("UIDL").await;
    let lines = listing.lines().skip(1).take(random.between(1, 2));
    let mut unwanted = Vec::new();
    for (number, unique_id) in lines.filter_map(|line| line.split_once(' ')) {
        let text = dialogue.say(&format!("RETR {number}")).await;
        if let Some(subject) = subject_in(&text)
            && dialogue
                .expect(&format!("DELE {number}"), "+OK")
                .await
                .is_ok()
        {
            let unique_id = unique_id.to_owned();
            unwanted.push(Instance { unique_id, subject });
        }
    }
    server.launch.clock.after(random.near(&[0, 1, 5])).await;

    for instance in &unwanted {
        let subject = &instance.subject;
        run.history.note(format_args!("POP3 removes {subject}"));
        run.checker().filing.removal_begun(instance);
    }
    if dialogue.expect("QUIT", "+OK").await.is_ok() {
        for instance in &unwanted {
            run.checker().filing.removed(instance);
        }
    }
}

fn subject_in(text: &str) -> Option<String> {
    let subject = text.lines().find_map(|line| line.strip_prefix("Subject: "));
    subject.map(str::to_owned)
}

/// The texts that an export of the account would have, by their unique IDs.
pub(crate) async fn stored_texts(server: &Server) -> StoreResult<BTreeMap<String, String>> {
    let store = &server.store;
    let account = AccountId::of(&address(FILING_MAILBOX), 1);

    let mut texts = BTreeMap::new();
    for folder in FolderList::read(store, account, ReadScope::Local)
        .await?
        .keys()
    {
        for message in store.list(folder).await? {
            if let Ok(text) = trash::read(store.open(folder, message.id)).await {
                texts.insert(message.uidl().to_string(), text);
            }
        }
    }
    Ok(texts)
}

/// After healing: checks what a new client finds in the folders that LIST shows.
pub(crate) async fn check_by_imap(server: &Server) -> Verdict {
    let texts = shown_texts(server).await.map_err(|Refused| Violation {
        rule: "after healing, each folder can be read",
        detail: server.launch.id.to_string(),
    })?;
    server.run().checker().filing.check_all(&texts)
}

async fn shown_texts(server: &Server) -> Result<BTreeMap<String, String>, Refused> {
    let mut client = Client::log_in(server).await?;
    let mut texts = BTreeMap::new();
    for name in client.list().await? {
        for (uid, instance) in client.select(&name).await? {
            texts.insert(instance.unique_id, client.fetch(uid).await?);
        }
    }
    client.log_out().await;
    Ok(texts)
}
