//! Search and paging with thousands of accounts.

use super::checks::is_head_in_view_at_the_end;
use super::content::{ANN, BEN, CROWD_ACCOUNTS, CROWD_DOMAINS, ZOE};
use super::driver::{Browser, WIDTHS};
use super::site::Site;

#[test]
#[ignore = "takes long"]
fn each_of_thousands_of_accounts_is_listed_once_and_found_by_a_part_of_its_name() {
    let Some(browser) = Browser::chromium() else {
        return;
    };
    let site = Site::with(browser).with_clinic();
    let (crowd, browser) = (site.add_crowd(), &site.browser);
    site.open("/accounts");
    assert!(is_head_in_view_at_the_end(browser));
    let mut all = [&crowd[..], &[ANN, BEN, ZOE].map(str::to_owned)].concat();
    all.sort();
    let mut listed = walk_to_the_last_page(browser);
    let last = listed.last().expect("there are accounts").clone();
    listed.sort();
    assert!(
        listed == all,
        "{} of {} are listed",
        listed.len(),
        all.len()
    );
    browser.follow(&last);
    assert_eq!(heading(browser), last);

    // One account of each domain, from all parts of the numbers.
    let sample = (0..CROWD_DOMAINS).map(|domain| domain + domain % 33 * CROWD_DOMAINS);
    for (number, width) in sample.zip(WIDTHS.iter().cycle()) {
        browser.resize(*width);
        search_all(&site, &format!("no{number:04}"));
        let found = browser.ask_list(
            "return [...document.querySelectorAll('main li a')].map(one => one.textContent)",
        );
        assert_eq!(found, [crowd[number].as_str()], "{}", browser.text());
    }
    search_all(&site, "smith");
    browser.follow("All 5,000");
    assert!(browser.offers("Next"));
}

/// Searches until no domain is left out: a search has one second, which a busy machine can miss.
fn search_all(site: &Site, text: &str) {
    site.wait_until("the search is complete", || {
        site.browser.search(text);
        !site.browser.text().contains("ran out")
    });
}

/// Follows "Next" at changing widths; returns the addresses of all pages.
fn walk_to_the_last_page(browser: &Browser) -> Vec<String> {
    let mut listed = Vec::new();
    for width in WIDTHS.iter().cycle().take(CROWD_ACCOUNTS / 10) {
        listed.extend(browser.ask_list(
            "return [...document.querySelectorAll('tbody th a')].map(one => one.textContent)",
        ));
        if !browser.offers("Next") {
            break;
        }
        browser.resize(*width);
        browser.follow("Next");
    }
    assert!(browser.offers("First page"));
    listed
}

fn heading(browser: &Browser) -> String {
    browser.ask_text("return document.querySelector('h1').textContent")
}
