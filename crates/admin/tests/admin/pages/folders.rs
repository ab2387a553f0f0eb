//! The folders of a mailbox.

use super::with_accounts;
use crate::mailboxes::deliver;

const MAILBOX: &str = "/mailboxes/bob%40here.example";

#[tokio::test]
async fn a_filed_message_is_found_read_and_removed() {
    let api = with_accounts().await;
    deliver(&api, 1, "Subject: New\r\n\r\n").await;
    let mut browser = api.alice().await;
    assert_eq!(browser.open(MAILBOX).await.link("Folders"), None);

    api.file_mail("Bills", "Subject: Filed\r\n\r\nPlease pay.\r\n")
        .await;
    let inbox = browser.open(MAILBOX).await;
    inbox.shows("All folders have 2 messages");
    let folders = browser.follow(&inbox, "Folders").await;
    let bills = browser.follow(&folders, "Bills").await;
    let message = browser.follow(&bills, "Filed").await;
    message.shows("Please pay.");

    let question = browser.follow(&message, "Remove").await;
    let bills = browser
        .press(&question, "Remove 1", &[("confirmed", "yes")])
        .await
        .done();
    bills.shows("No messages.");
    browser.open(MAILBOX).await.shows("1 message,");
}
