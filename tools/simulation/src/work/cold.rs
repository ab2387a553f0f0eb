//! Numbered mailboxes and the sessions whose cost is measured. The checker knows nothing of them.

use cassmail_service::administration::accounts::AccountRequest;
use cassmail_store::directory::{AccountState, Bound, Quota};

use super::accounts::{address, password};
use super::{DOMAIN, PASSWORD, mail, poll};
use crate::server::Server;

/// The quota of mailboxes that have one, in bytes.
const QUOTA_SIZE: u64 = 1 << 30;

/// The error is the reply or the message of the server.
type SessionResult = Result<(), String>;

fn name(mailbox: u32) -> String {
    format!("user{mailbox}@{DOMAIN}")
}

/// Adds the domain, and creates accounts. Each is polled once, as its owner would have done long
/// ago: that counts its mailbox.
pub(crate) async fn set_up(server: &Server, count: u32, has_quota: bool) -> SessionResult {
    let administration = &server.services.administration;
    let added = administration.add_domain(DOMAIN.parse().expect("a valid name"), None);
    added.await.map_err(|error| error.to_string())?;
    for mailbox in 0..count {
        let created = administration.create_account(AccountRequest {
            address: address(&name(mailbox)),
            password: password(PASSWORD),
            state: AccountState::Enabled,
            quota: Quota {
                messages: None,
                octets: has_quota.then(|| Bound::from(QUOTA_SIZE)),
            },
            awaits_import: false,
            logins_disabled: false,
        });
        created.await.map_err(|error| error.to_string())?;
        poll(server, mailbox).await?;
    }
    Ok(())
}

/// Delivers a short message. Each mailbox has a sender in a domain of its own, so that no cache
/// hides a request about the sender.
pub(crate) async fn deliver(server: &Server, mailbox: u32) -> SessionResult {
    let (sender, recipient) = (format!("sender@far{mailbox}.example"), name(mailbox));
    let number = server.run().next_number();
    let text = format!(
        "From: {sender}\r\nTo: {recipient}\r\nMessage-ID: <{number}@far.example>\r\n\
        Subject: m{number}\r\n\r\nHello.\r\n."
    );
    let mut dialogue = mail::connect(server, None).await;
    dialogue
        .expect(&format!("MAIL FROM:<{sender}>"), "250")
        .await?;
    dialogue
        .expect(&format!("RCPT TO:<{recipient}>"), "250")
        .await?;
    dialogue.expect("DATA", "354").await?;
    dialogue.expect(&text, "250").await?;
    dialogue.expect("QUIT", "221").await
}

/// Polls a mailbox, which has to be empty.
pub(crate) async fn poll(server: &Server, mailbox: u32) -> SessionResult {
    let mut dialogue = poll::log_in(server, &name(mailbox), PASSWORD).await?;
    dialogue.expect("STAT", "+OK 0 0").await?;
    dialogue.expect("UIDL", "+OK").await?;
    dialogue.expect("QUIT", "+OK").await
}
