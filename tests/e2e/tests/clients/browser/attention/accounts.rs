//! The items about accounts and administrators.

use std::time::Duration;

use cassmail_testbed::PASSWORD;

use super::clinic;
use crate::browser::content::ANN;
use crate::browser::second_factor::{Factor, logs_in};
use crate::browser::site::{ADMINISTRATOR, block, deliver, is_blocked, maildrop, offer};

#[test]
#[ignore = "takes long"]
fn a_full_mailbox_gets_a_higher_quota() {
    let Some(mut site) = clinic() else { return };
    site.run(&format!("account quota set {ANN} --messages 1"));
    deliver(&site.server, "x@far.example", ANN, "First");
    assert!(offer(&site.server, "x@far.example", ANN, "").starts_with("452 4.2.2 "));
    site.restart();
    let item = site.see("full_mailboxes", ANN);
    site.press(&item, "Raise quota");
    site.browser.fill("messages_amount", "100");
    site.browser.follow("Save");
    site.see_gone(&item);
    deliver(&site.server, "x@far.example", ANN, "Second");
}

#[test]
#[ignore = "takes long"]
fn a_blocked_account_is_unblocked() {
    let Some(site) = clinic() else { return };
    block(&site.server, ANN);
    let item = site.see("blocked_accounts", ANN);
    site.press(&item, "Unblock");
    site.see_gone(&item);
    assert!(!is_blocked(&site.server, ANN));
}

#[test]
#[ignore = "takes long"]
fn a_mailbox_that_awaits_its_import_is_opened() {
    const CARL: &str = "carl@clinic.example";
    let Some(site) = clinic() else { return };
    let words = ["account", "import", "--await-import", "-"];
    site.server
        .administer(&words, &format!("{CARL},{PASSWORD}\n"));
    let item = site.see("awaited_imports", CARL);
    site.press(&item, "Show");
    for label in [CARL, "Stop waiting", "Open the mailbox"] {
        site.browser.follow(label);
    }
    site.see_gone(&item);
    assert!(maildrop(&site.server, 1, (CARL, PASSWORD)).is_some());
}

#[test]
#[ignore = "takes long"]
fn a_required_second_factor_is_missed_until_it_is_set_up() {
    let Some(mut site) = clinic() else { return };
    site.add_administrator("bob", "--role help-desk");
    site.configure("[admin]\n", "[admin]\nsecond_factor = \"required\"\n");
    site.server.start_again_after(Duration::ZERO);
    site.log_in(ADMINISTRATOR);
    let factor = Factor::set_up(&site.browser);
    assert!(logs_in(&site, &factor.next_code(&site.browser)));
    let item = site.see("missing_second_factors", "bob");
    site.press(&item, "Show");
    site.browser.assert_says("bob");
    site.log_in("bob");
    Factor::set_up(&site.browser);
    assert!(logs_in(&site, &factor.recovery_codes[0]));
    site.see_gone(&item);
}
