//! What browsers do differently, in Firefox: `:target`, sticky heads, and the choice fields.

use super::checks::{assert_none, is_head_in_view_at_the_end, layout};
use super::content::{ANN, OF_ANN, OF_CLINIC};
use super::driver::{Browser, DESKTOP, PHONE, WIDTHS};
use super::site::Site;
use super::without_script::assert_menu_opens;

#[test]
#[ignore = "needs Firefox"]
fn the_menu_the_heads_of_tables_and_the_choices_work_in_firefox() {
    let Some(browser) = Browser::firefox() else {
        return;
    };
    let site = Site::with(browser).with_customers();
    site.add_crowd();
    site.add_hostile_texts();
    let browser = &site.browser;
    site.open("/accounts");
    assert!(is_head_in_view_at_the_end(browser));
    for (width, amount) in [(DESKTOP, 300_u64), (PHONE, 400)] {
        browser.resize(width);
        site.open(&format!("{OF_ANN}/quota"));
        browser.choose("Unlimited");
        // Typing selects the choice of the field.
        browser.fill("octets_amount", &amount.to_string());
        browser.click("[name=octets_unit] option:first-child");
        browser.follow("Save");
        let shown = site.json(&format!("account quota show {ANN}")).to_string();
        assert!(shown.contains(&(amount << 20).to_string()), "{shown}");
    }
    assert_menu_opens(&site);
    let mut found = Vec::new();
    for path in [
        "/",
        "/accounts",
        "/aliases",
        "/messages",
        "/queue",
        OF_ANN,
        OF_CLINIC,
    ] {
        site.open(path);
        found.extend(WIDTHS.iter().flat_map(|width| layout(browser, *width)));
    }
    assert_none(&found);
}
