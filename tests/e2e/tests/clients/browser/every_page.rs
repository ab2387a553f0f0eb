//! Every page that links lead to, with thousands of rows and hostile texts.

use std::collections::BTreeSet;

use super::checks::{accessibility_everywhere, assert_none, at, layout, out_of_reach};
use super::content::{HOSTILE, OF_ANN, OF_CLINIC};
use super::crawl::kind;
use super::driver::{Browser, DESKTOP, PHONE, WIDTHS};
use super::forms;
use super::site::Site;

/// Where the search for pages begins: with the richest of their kinds, and those without a link.
const FIRST: [&str; 11] = [
    "/",
    OF_ANN,
    OF_CLINIC,
    "/aliases/everyone%40clinic.example",
    "/aliases?domain=clinic.example",
    "/accounts?domain=clinic.example",
    "/mailboxes/ann.berger%40clinic.example",
    "/search?q=smith",
    "/search?q=nothing",
    "/search?q=%22%3E%3Cimg+src%3Dx+onerror%3Dalert(1)%3E",
    "/login",
];

/// Pages that only several steps lead to; if they were found, the search went deep enough.
const DEEPEST: [&str; 7] = [
    "/accounts/changes",
    "/administrators/*/remove",
    "/domains/*/zone",
    "/inbound/rules/marked",
    "/mailboxes/*/*",
    "/messages/*",
    "/queue/*",
];

/// The narrowest phone, and the narrowest window in which tables have all their columns.
const NARROW_WIDTHS: [u32; 2] = [360, 769];

/// Notes the timers that a page sets while it loads.
const NOTE_TIMERS: &str = "
    window.timers = [];
    for (const name of ['setInterval', 'setTimeout']) {
        const original = window[name];
        window[name] = (action, ...rest) => {
            if (document.readyState !== 'complete') timers.push(action);
            return original(action, ...rest);
        };
    }";

fn filled(site: Site) -> Site {
    let site = site.with_customers();
    site.add_crowd();
    site.add_hostile_texts();
    // The accounts of a large server are counted in the background.
    site.open_until("/", "postmaster");
    site
}

#[track_caller]
fn assert_complete(kinds: &BTreeSet<String>) {
    for page in DEEPEST {
        assert!(
            kinds.iter().any(|one| one.starts_with(page)),
            "{page}: {kinds:#?}"
        );
    }
}

#[test]
#[ignore = "takes long"]
fn every_page_is_accessible_in_light_and_dark_on_a_desktop_and_a_phone() {
    let Some(site) = Site::start().map(filled) else {
        return;
    };
    let (browser, mut found) = (&site.browser, Vec::new());
    let mut checked = BTreeSet::new();
    let kinds = site.crawl(&FIRST, "", |path| {
        // Filters change the rows of a list, and not how it is made.
        let kind = kind(path);
        let has_action = kind.contains("action=");
        let page = kind
            .split('?')
            .next()
            .filter(|_| !has_action)
            .unwrap_or(&kind);
        if checked.insert(page.to_owned()) || FIRST.contains(&path) {
            found.extend(accessibility_everywhere(browser));
            found.extend(out_of_reach(browser));
        }
    });
    site.open("/accounts/nobody%40clinic.example");
    assert_eq!(browser.status(), 404);
    found.extend(accessibility_everywhere(browser));
    assert_none(&found);
    assert_complete(&kinds);
}

#[test]
#[ignore = "takes long"]
fn every_page_fits_its_window_keeps_foreign_text_as_text_and_stays_as_it_is() {
    let Some(browser) = Browser::chromium() else {
        return;
    };
    browser.run_first(NOTE_TIMERS);
    let site = filled(Site::with(browser));
    let (browser, mut found, mut hostile) = (&site.browser, Vec::new(), 0);
    let kinds = site.crawl(&FIRST, HOSTILE, |path| {
        hostile += usize::from(browser.text().contains("<img src="));
        found.extend(at(path, browser.complaints()));
        found.extend(at(path, unasked(browser)));
        found.extend(forms::missing_case(browser));
        for width in NARROW_WIDTHS.into_iter().chain(WIDTHS) {
            found.extend(layout(browser, width));
        }
        browser.scale_text(200);
        for width in [PHONE, DESKTOP] {
            found.extend(at("with text at 200 %", layout(browser, width)));
        }
        browser.scale_text(100);
    });
    assert_none(&found);
    assert_complete(&kinds);
    assert!(hostile > 20, "only {hostile} pages have hostile texts");
}

/// What the page does that nobody has asked for.
fn unasked(browser: &Browser) -> Vec<String> {
    browser.ask_list(
        "const foreign = 'img, body script, meta[http-equiv], [onerror]';
        const found = [...document.querySelectorAll(foreign)].map(one => one.outerHTML);
        if (document.title === 'owned') found.push('a foreign script has run');
        if (timers.length > 0 && !location.search.includes('again=')) found.push('a timer is set');
        return found;",
    )
}

#[test]
fn the_charts_are_legible_on_a_phone_and_load_again_only_on_request() {
    const SIZES: &str = "
        const heading = [...document.querySelectorAll('h2')]
            .find(one => one.textContent === 'Traffic');
        return [...heading.closest('section').querySelectorAll('*')]
            .filter(one => one.checkVisibility() && one.firstChild?.nodeType === Node.TEXT_NODE)
            .map(one => one.closest('svg') ? 0 : parseFloat(getComputedStyle(one).fontSize));";
    let Some(browser) = Browser::chromium() else {
        return;
    };
    browser.run_first(NOTE_TIMERS);
    let site = Site::with(browser).with_customers();
    let browser = &site.browser;
    browser.resize(PHONE);
    site.open("/");
    let smallest = || {
        let sizes: Vec<f64> = serde_json::from_value(browser.ask(SIZES)).expect("numbers");
        sizes
            .into_iter()
            .reduce(f64::min)
            .expect("charts have texts")
    };
    assert!(smallest() >= 12.0, "{}", smallest());
    browser.scale_text(200);
    assert!(smallest() >= 24.0, "{}", smallest());
    browser.scale_text(100);
    assert_eq!(browser.ask("return timers.length"), 0);
    browser.follow("Refresh every minute");
    browser.leave(|| drop(browser.ask("timers[0]()")));
    browser.follow("Stop refreshing");
    assert_eq!(browser.ask("return timers.length"), 0);
}
