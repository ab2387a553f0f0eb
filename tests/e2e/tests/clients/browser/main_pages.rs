//! The pages that are used most.

use super::checks::{accessibility, assert_none, at, out_of_reach};
use super::content::{ANN, CLINIC, OF_ANN, OF_CLINIC};
use super::driver::{DESKTOP, PHONE, Scheme};
use super::pictures;
use super::site::{Site, deliver, maildrop};

/// Each page, with the name of its picture and a text that it has to show.
const PAGES: [(&str, &str, &str); 7] = [
    ("/", "overview", "lab@clinic.example"),
    ("/accounts", "accounts", ANN),
    (OF_ANN, "account", "team@clinic.example"),
    (OF_CLINIC, "domain", ANN),
    ("/queue", "queue", "a.novak@busy.example"),
    ("/messages", "messages", "billing@supplier.example"),
    ("/audit", "audit", CLINIC),
];

#[test]
fn the_main_pages_are_accessible_on_a_desktop_and_a_phone() {
    let Some(mut site) = Site::start().map(Site::with_customers) else {
        return;
    };
    pictures::prepare(&mut site);
    let (browser, mut found) = (&site.browser, Vec::new());
    for (path, name, says) in PAGES {
        site.open_until(path, says);
        if path == "/" {
            pictures::keep(browser, "overview-phone", PHONE);
        }
        pictures::keep(browser, name, pictures::WIDTH);
        found.extend(accessibility(browser, PHONE, Scheme::Dark));
        found.extend(accessibility(browser, DESKTOP, Scheme::Light));
        found.extend(out_of_reach(browser));
        found.extend(at(path, browser.complaints()));
    }
    assert_none(&found);
}

#[test]
fn an_account_is_created_and_used_with_the_password_from_the_browser() {
    const CARL: &str = "carl@clinic.example";
    let Some(site) = Site::start().map(Site::with_clinic) else {
        return;
    };
    let browser = &site.browser;
    assert_eq!(
        browser.ask("return document.cookie"),
        "",
        "scripts do not see the cookie"
    );
    browser.follow("Accounts");
    browser.follow("Add account");
    browser.fill("name", "carl");
    browser.fill("password", "one long password");
    browser.follow("Add account");
    browser.follow_beside("Password", "Change");
    browser.fill("password", "another long password");
    browser.follow("Change password");
    deliver(&site.server, "x@far.example", CARL, "hello");
    let mailbox = maildrop(&site.server, 1, (CARL, "another long password"));
    let fetched = mailbox.expect("logs in").retrieve_all().expect("fetches");
    assert_eq!(fetched.len(), 1);
}
