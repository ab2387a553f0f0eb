//! The pages without a mouse.

use super::driver::{Browser, DESKTOP, ENTER, PHONE, TAB};
use super::site::{ADMINISTRATOR, SECRET, Site};

#[test]
fn the_keyboard_is_enough_to_log_in_and_to_reach_other_pages() {
    let Some(site) = Site::start() else {
        return;
    };
    let browser = &site.browser;
    site.open("/login");
    focus(browser, "[name=name]");
    browser.leave(|| browser.press(&[ADMINISTRATOR, TAB, SECRET, ENTER].concat()));
    for (width, page) in [
        (DESKTOP, "/domains"),
        (DESKTOP, "/queue"),
        (PHONE, "/messages"),
    ] {
        browser.resize(width);
        if width == PHONE {
            focus(browser, "nav a[href^='#']");
            browser.press(ENTER);
        }
        focus(browser, &format!("nav a[href='{page}']"));
        let outline = browser.ask("return getComputedStyle(document.activeElement).outlineStyle");
        assert_ne!(outline, "none", "where the focus is can be seen");
        browser.leave(|| browser.press(ENTER));
        assert_eq!(browser.path(), page);
    }
}

/// Presses the Tab key until the wanted control has the focus.
fn focus(browser: &Browser, wanted: &str) {
    let is_there = format!("return document.activeElement.matches(\"{wanted}\")");
    for _ in 0..100 {
        if browser.ask(&is_there) == true {
            return;
        }
        browser.press(TAB);
    }
    panic!("{wanted} cannot be reached by keyboard");
}
