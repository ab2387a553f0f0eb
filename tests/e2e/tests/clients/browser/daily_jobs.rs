//! Jobs whose effect only a real store or a real session shows.

use cassmail_testbed::PASSWORD;

use super::content::{ANN, OF_ANN};
use super::site::{Site, deliver, maildrop};

#[test]
#[ignore = "takes long"]
fn mail_that_its_owner_has_deleted_is_restored_from_a_backup() {
    let Some(site) = Site::start().map(Site::with_clinic) else {
        return;
    };
    let (browser, folder) = (&site.browser, site.server.folder().join("backup"));
    let folder = folder.to_str().expect("UTF-8");
    let mailbox = || maildrop(&site.server, 1, (ANN, PASSWORD)).expect("logs in");
    deliver(&site.server, "x@far.example", ANN, "hello");
    site.open("/nodes/backup");
    browser.fill("folder", folder);
    browser.follow("Back up");
    let before = mailbox().retrieve_all().expect("fetches");
    mailbox().empty().expect("deletes");
    site.open(OF_ANN);
    browser.follow("Mailbox");
    browser.follow("Restore from a backup");
    browser.fill("folder", folder);
    browser.follow("Compare");
    assert_eq!(mailbox().sizes().expect("lists"), [0; 0]);
    browser.follow("Restore 1 message");
    assert_eq!(mailbox().retrieve_all().expect("fetches"), before);
}

#[test]
#[ignore = "takes long"]
fn an_open_session_is_ended() {
    let Some(site) = Site::start().map(Site::with_clinic) else {
        return;
    };
    let mut session = maildrop(&site.server, 1, (ANN, PASSWORD)).expect("logs in");
    site.open("/limits");
    site.browser.follow_beside(ANN, "End");
    site.open_until("/limits", "No open sessions");
    assert!(session.sizes().is_err());
}
