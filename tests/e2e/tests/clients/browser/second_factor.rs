//! The second factor, with the real clock.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_testbed::{Port, Wire, ask_with};
use serde_json::json;

use super::checks::{accessibility_everywhere, assert_none};
use super::driver::{Browser, PHONE};
use super::site::{ADMINISTRATOR, SECRET, Site};

/// The code for a key in base32, some steps of 30 seconds from now, as an app computes it
/// (RFC 6238 4.2).
const CODE: &str = "
    const [key, steps] = arguments;
    const digits = [...key].map(letter => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.indexOf(letter));
    const bits = digits.map(digit => digit.toString(2).padStart(5, '0')).join('');
    const octets = Uint8Array.from(bits.match(/.{8}/g), octet => parseInt(octet, 2));
    const counter = new DataView(new ArrayBuffer(8));
    counter.setUint32(4, Math.floor(Date.now() / 30000) + steps);
    return crypto.subtle.importKey('raw', octets, { name: 'HMAC', hash: 'SHA-1' }, false, ['sign'])
        .then(key => crypto.subtle.sign('HMAC', key, counter))
        .then(hash => new DataView(hash))
        .then(hash => hash.getUint32(hash.getUint8(19) & 15) & 0x7fffffff)
        .then(number => String(number % 1e6).padStart(6, '0'));";

/// What the owner of a second factor has.
pub(super) struct Factor {
    key: String,
    pub(super) recovery_codes: Vec<String>,
}

impl Factor {
    /// Sets one up, on the page that is open.
    pub(super) fn set_up(browser: &Browser) -> Self {
        let key = browser.ask_text("return document.querySelector('main code').textContent");
        browser.fill("current_password", SECRET);
        browser.fill("code", &code(browser, &key, 0));
        browser.follow("Set up");
        let codes = "return document.querySelector('main pre').textContent.split('\\n')";
        Self {
            key,
            recovery_codes: browser.ask_list(codes),
        }
    }

    /// The code of the next step, since that of the set-up is used.
    pub(super) fn next_code(&self, browser: &Browser) -> String {
        code(browser, &self.key, 1)
    }
}

fn code(browser: &Browser, key: &str, steps: u32) -> String {
    serde_json::from_value(browser.ask_with(CODE, &json!([key, steps]))).expect("a code")
}

/// Logs in with the password and a code; returns whether that opens the pages.
pub(super) fn logs_in(site: &Site, code: &str) -> bool {
    site.log_in(ADMINISTRATOR);
    site.browser.fill("code", code);
    site.browser.follow("Log in");
    site.browser.path() == "/"
}

fn opens_the_api_with_the_password(site: &Site) -> bool {
    let wire = Wire::connect(site.server.port(Port::Api)).and_then(Wire::into_tls);
    let login = STANDARD.encode(format!("{ADMINISTRATOR}:{SECRET}"));
    let header = format!("Authorization: Basic {login}\r\n");
    let answer = ask_with(
        wire.expect("a connection"),
        "GET /v1/domains",
        "",
        &header,
        "",
    );
    answer.starts_with("HTTP/1.1 200 ")
}

#[test]
fn each_code_works_once_and_the_password_alone_opens_nothing() {
    let Some(site) = Site::start() else {
        return;
    };
    let browser = &site.browser;
    assert!(opens_the_api_with_the_password(&site));
    site.log_in(ADMINISTRATOR);
    browser.choose(ADMINISTRATOR);
    browser.follow("Second factor");
    let factor = Factor::set_up(browser);
    let mut found = accessibility_everywhere(browser);
    assert_eq!(factor.recovery_codes.len(), 10);
    assert!(!opens_the_api_with_the_password(&site));
    site.log_in(ADMINISTRATOR);
    site.open("/accounts");
    assert!(browser.path().starts_with("/login"));

    let code = factor.next_code(browser);
    assert!(logs_in(&site, &code));
    assert!(!logs_in(&site, &code));
    assert_eq!(browser.ask("return document.activeElement.name"), "code");
    found.extend(accessibility_everywhere(browser));
    browser.resize(PHONE);
    assert!(logs_in(&site, &factor.recovery_codes[0]));
    assert!(!logs_in(&site, &factor.recovery_codes[0]));
    assert!(logs_in(&site, &factor.recovery_codes[1]));
    assert_none(&found);
}
