//! The pages offer each role only what it may do.

use super::checks::{assert_none, at};
use super::content::{ANN, CLINIC};
use super::driver::{Browser, DESKTOP, PHONE};
use super::site::{SECRET, Site};

/// The forms of the content that change something. Those about one's own login would end it.
const FORMS: &str = "[...document.querySelectorAll('main [method=post]:not([action^=\"/self\"])')]";

#[test]
#[ignore = "takes long"]
fn nothing_that_a_domain_administrator_is_offered_is_forbidden() {
    assert_nothing_is_forbidden("--role domain-admin --domain clinic.example", DESKTOP, true);
}

#[test]
#[ignore = "takes long"]
fn nothing_that_the_help_desk_is_offered_is_forbidden() {
    assert_nothing_is_forbidden("--role help-desk", DESKTOP, true);
    assert_nothing_is_forbidden("--role help-desk --domain clinic.example", PHONE, true);
}

#[test]
#[ignore = "takes long"]
fn nothing_that_a_reader_is_offered_is_forbidden() {
    assert_nothing_is_forbidden("--role read-only", PHONE, false);
    assert_nothing_is_forbidden("--role read-only --domain clinic.example", DESKTOP, false);
}

/// Follows all links, and presses all buttons, as an administrator with these options.
fn assert_nothing_is_forbidden(options: &str, width: u32, may_change: bool) {
    let Some(browser) = Browser::chromium() else {
        return;
    };
    let site = Site::with(browser).with_customers();
    site.add_hostile_texts();
    // Lists show the colleague first, so that is the one whom forms change.
    site.add_administrator("colleague", options);
    site.add_administrator("erika", options);
    site.log_in("erika");
    let (browser, mut found, mut forms) = (&site.browser, Vec::new(), Vec::new());
    browser.resize(width);
    let first = ["/", &format!("/search?q={ANN}"), "/search?q=example"];
    let kinds = site.crawl(&first, CLINIC, |path| {
        found.extend(at(path, refusals(browser)));
        let count = browser.ask(&format!("return {FORMS}.length")).as_u64();
        let places = (0..count.expect("a number")).rev();
        forms.extend(places.map(|place| (path.to_owned(), place)));
    });
    assert!(kinds.contains("/messages/*"), "{kinds:#?}");
    assert_eq!(!forms.is_empty(), may_change, "{forms:#?}");
    // What takes other pages away comes last.
    forms.sort_by_key(|(path, _)| {
        let is_final = path.contains("remove") || path.ends_with("/state");
        (is_final, path.starts_with("/domains"))
    });
    for (path, place) in forms {
        site.open(&path);
        if press(browser, place) && (browser.status() == 403 || browser.path().contains("/login")) {
            found.push(format!("{path}, form {place}: {}", browser.text()));
        }
    }
    assert_none(&found);
}

/// The problems that a page or its sections show.
fn refusals(browser: &Browser) -> Vec<String> {
    let mut found = browser.ask_list(
        "return [...document.querySelectorAll('[role=alert]')].map(one => one.textContent)",
    );
    found.extend((browser.status() != 200).then(|| format!("status {}", browser.status())));
    found
}

/// Fills in what a form requires, and sends it; false if an earlier change has taken it away.
fn press(browser: &Browser, place: u64) -> bool {
    let form = format!("{FORMS}[{place}]");
    let is_there = browser.ask(&format!("return !!{form}")) == true;
    let send = format!(
        "const form = {form};
        const texts = {{ password: '{SECRET}', name: 'new' }};
        for (const field of form.querySelectorAll('[required]:not([type=file])')) {{
            field.checked = true;
            field.value ||= texts[field.name] ?? 'reception@{CLINIC}';
        }}
        form.submit();"
    );
    if is_there {
        browser.leave(|| drop(browser.ask(&send)));
    }
    is_there
}
