//! The pages with their script blocked.

use super::content::{ANN, BEN, ZOE};
use super::driver::{Browser, DESKTOP, PHONE};
use super::site::Site;

#[test]
fn without_the_script_an_account_is_found_changed_and_removed() {
    let Some(browser) = Browser::chromium() else {
        return;
    };
    browser.block_scripts();
    let site = Site::with(browser).with_clinic();
    let browser = &site.browser;
    assert!(browser.offers("Refresh") && !browser.offers("Refresh every minute"));
    for (width, part, account) in [(DESKTOP, "schneider", ZOE), (PHONE, "okafor", BEN)] {
        browser.resize(width);
        browser.search(part);
        browser.follow(account);
        browser.follow_beside("Usage and quota", "Change");
        browser.click("[name=octets][value=own]");
        browser.fill("octets_amount", "5");
        browser.follow("Save");
        browser.assert_says("5 GiB");
        let shown = site
            .json(&format!("account quota show {account}"))
            .to_string();
        assert!(shown.contains(&(5_u64 << 30).to_string()), "{shown}");
        browser.follow_beside("Remove account", "Remove");
        browser.click("main [type=checkbox]");
        browser.follow("Remove account");
    }
    assert_eq!(site.run("account list"), format!("{ANN}\n"));
    assert_menu_opens(&site);
}

/// On a phone, "Menu" shows the links to the other pages.
pub(super) fn assert_menu_opens(site: &Site) {
    let browser = &site.browser;
    site.open("/audit");
    assert!(!browser.offers("Aliases"));
    browser.choose("Menu");
    browser.follow("Aliases");
    assert_eq!(browser.path(), "/aliases");
    assert!(browser.offers("Menu") && !browser.offers("Queue"));
}
