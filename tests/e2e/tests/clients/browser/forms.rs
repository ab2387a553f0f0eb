//! Each form with one wrong field, and the pages that only a form leads to.

use serde_json::json;

use super::checks::{accessibility, accessibility_everywhere, assert_none, at};
use super::content::{ANN, BEN, OF_ANN};
use super::crawl::kind;
use super::driver::{Browser, DESKTOP, PHONE, Scheme};
use super::site::{SECRET, Site};

/// The path of a form, and what is typed into its fields. The last one is wrong.
type Case = (&'static str, &'static [(&'static str, &'static str)]);

/// Is no address, domain or name, and must come back as text.
const WRONG: &str = "\"><img src=x>@@";

/// Can be neither read nor created.
const NO_FOLDER: &str = "/dev/null/backup";

const SIZE: &[(&str, &str)] = &[("messages_amount", "70"), ("octets_amount", "much")];
const DAYS: &[(&str, &str)] = &[("messages_amount", "70"), ("days_amount", "-1")];
const RATE: &[(&str, &str)] = &[
    ("messages_per_hour_amount", "70"),
    ("recipients_per_hour_amount", "1.5"),
];

/// `ANN` in a path stands for that account, `CLINIC` for its domain.
const CASES: &[Case] = &[
    ("/new/domain", &[("postmaster", ANN), ("name", WRONG)]),
    (
        "/new/domain",
        &[("name", "new.example"), ("postmaster", WRONG)],
    ),
    (
        "/new/account",
        &[("name", "carl"), ("octets_amount", "3"), ("password", "x")],
    ),
    (
        "/new/account",
        &[("password", SECRET), ("name", "ann.berger")],
    ),
    ("/new/alias", &[("name", "desk"), ("targets", WRONG)]),
    (
        "/new/administrator",
        &[("name", "erika"), ("password", SECRET), ("domains", WRONG)],
    ),
    (
        "/new/administrator",
        &[("name", "erika"), ("password", "x")],
    ),
    ("/new/token", &[("label", "billing"), ("days", "0")]),
    ("/administrators/bob/role", &[("domains", WRONG)]),
    ("/administrators/bob/password", &[("password", "x")]),
    (
        "/self/password",
        &[
            ("current_password", SECRET),
            ("password", SECRET),
            ("repeated", "x"),
        ],
    ),
    (
        "/self/password",
        &[
            ("password", SECRET),
            ("repeated", SECRET),
            ("current_password", "x"),
        ],
    ),
    (
        "/self/second-factor",
        &[("current_password", SECRET), ("code", "12345")],
    ),
    ("/accounts/ANN/password", &[("password", "x")]),
    ("/accounts/ANN/app-passwords", &[("name", "phone")]),
    ("/accounts/ANN/forward", &[("targets", WRONG)]),
    (
        "/accounts/ANN/copies",
        &[("until", "01012099"), ("to", WRONG)],
    ),
    (
        "/accounts/ANN/copies",
        &[("to", BEN), ("until", "01012001")],
    ),
    (
        "/accounts/ANN/vacation",
        &[("text", "\nAway.\n</textarea>"), ("until", "01012001")],
    ),
    ("/accounts/ANN/senders", &[("add", WRONG)]),
    ("/accounts/ANN/rename", &[("to", BEN)]),
    ("/accounts/ANN/quota", SIZE),
    ("/accounts/ANN/retention", DAYS),
    ("/accounts/ANN/sending-limits", RATE),
    (
        "/accounts/changes?action=quota&address=ANN",
        &[("octets_amount", "much")],
    ),
    ("/aliases/team%40CLINIC", &[("targets", WRONG)]),
    ("/domains/CLINIC/postmaster", &[("postmaster", WRONG)]),
    ("/domains/CLINIC/catch-all", &[("target", WRONG)]),
    (
        "/domains/CLINIC/caps",
        &[("accounts_amount", "250"), ("aliases_amount", "few")],
    ),
    ("/domains/CLINIC/rename", &[("to", WRONG)]),
    ("/domains/CLINIC/quota", SIZE),
    ("/domains/CLINIC/retention", DAYS),
    ("/domains/CLINIC/sending-limits", RATE),
    ("/domains/CLINIC/trash", &[("days", WRONG)]),
    ("/nodes/trash", &[("days", "366")]),
    ("/inbound/rules/add?for=CLINIC", &[("sender", WRONG)]),
    ("/inbound/rules/marked?for=CLINIC", &[("account", WRONG)]),
    ("/new/relay", &[("account", ANN), ("who", WRONG)]),
    ("/new/relay", &[("who", "192.0.2.7"), ("account", WRONG)]),
    ("/nodes/backup", &[("folder", NO_FOLDER)]),
    ("/mailboxes/ANN/restore", &[("folder", NO_FOLDER)]),
    ("/import/accounts", &[("file", FILE), ("domain", WRONG)]),
    ("/import/aliases", &[("file", FILE), ("domain", WRONG)]),
];

/// Stands for the path of a small file with accounts.
const FILE: &str = "accounts.csv";

/// The values of all fields but those that are not kept.
const VALUES: &str = "
    const fields = [...document.querySelectorAll('main :is(input, select, textarea)')];
    return fields.filter(one => !['hidden', 'password', 'file'].includes(one.type))
        .map(one => `${one.name}=${one.value} ${one.checked}`);";

/// What is wrong with how the page shows a problem of the field `arguments[0]`.
const PROBLEM: &str = "
    const field = document.activeElement;
    const isInView = one => one.checkVisibility() && one.getBoundingClientRect().top >= 0
        && one.getBoundingClientRect().top < innerHeight;
    if (field.name !== arguments[0]) return [`the focus is at ${field.name ?? field.tagName}`];
    const text = document.getElementById(field.getAttribute('aria-describedby'));
    if (!text?.textContent.trim()) return ['no text describes the field'];
    const distance = text.getBoundingClientRect().top - field.getBoundingClientRect().bottom;
    return Object.entries({
        'the field is not marked': field.getAttribute('aria-invalid') !== 'true',
        'the field or the text is out of view': !isInView(field) || !isInView(text),
        'the text is not at the field': distance < -field.offsetHeight || distance > 60,
        'a password came back': [...document.querySelectorAll('[type=password]')]
            .some(one => one.value),
        'a text became markup': document.images.length > 0,
    }).filter(([, isSo]) => isSo).map(([what]) => what);";

fn path_of(case: &Case) -> String {
    let path = case.0.replace("ANN", "ann.berger%40CLINIC");
    path.replace("CLINIC", "clinic.example")
}

/// Complains if the page has a form into which one can type, and [`CASES`] does not have it.
pub(super) fn missing_case(browser: &Browser) -> Option<String> {
    let page = |path: &str| kind(path.split('?').next().unwrap_or_default());
    let here = page(&browser.path());
    let has_fields = browser.ask(
        "return !!document.querySelector(
            'main [method=post] :is(textarea, [type=text], [type=password], [type=date])')",
    );
    let is_known = here == "/login" || CASES.iter().any(|case| page(&path_of(case)) == here);
    let is_missing = has_fields == true && !is_known;
    is_missing.then(|| format!("{here}: no test sends this form with a wrong field"))
}

/// Writes the file for [`FILE`]; returns its path.
fn write_file(site: &Site) -> String {
    let file = site.server.folder().join(FILE);
    let lines = "address,password\ncarl@clinic.example,a long password\n<img src=x>@@,x\n";
    std::fs::write(&file, lines).expect("free disk space");
    file.display().to_string()
}

fn send_form(browser: &Browser) {
    let form = "main [method=post]:has(input:not([type=hidden]), textarea)";
    browser.leave(|| browser.click(&format!("{form} button:not([type=button])")));
}

#[test]
#[ignore = "takes long"]
fn a_wrong_field_gets_its_message_and_the_focus_and_the_others_keep_their_values() {
    let Some(site) = Site::start().map(Site::with_customers) else {
        return;
    };
    site.add_administrator("bob", "--role help-desk");
    let (browser, file, mut found) = (&site.browser, write_file(&site), Vec::new());
    for (width, scheme) in [(DESKTOP, Scheme::Light), (PHONE, Scheme::Dark)] {
        browser.resize(width);
        for case @ (_, fields) in CASES {
            site.open(&path_of(case));
            for (name, text) in *fields {
                browser.fill(name, if *text == FILE { &file } else { text });
            }
            let typed = browser.ask_list(VALUES);
            send_form(browser);
            let (wrong, _) = fields.last().expect("one field is wrong");
            let place = format!("{} at {width}, {wrong}, {}", case.0, browser.status());
            let problems = serde_json::from_value(browser.ask_with(PROBLEM, &json!([wrong])));
            found.extend(at(&place, problems.expect("a list of texts")));
            let kept = browser.ask_list(VALUES);
            if kept != typed {
                found.push(format!("{place}: {typed:?} became {kept:?}"));
            }
            found.extend(accessibility(browser, width, scheme));
        }
    }
    assert_none(&found);
}

/// It must not tell which of the two is wrong, so the message stands above both.
#[test]
fn a_refused_login_keeps_the_name_and_has_the_focus_at_the_password() {
    let Some(site) = Site::start() else {
        return;
    };
    let browser = &site.browser;
    site.log_in("nobody");
    let shown = browser.ask_list(
        "const field = document.activeElement;
        const text = document.getElementById(field.getAttribute('aria-describedby'));
        return [field.form.elements.name.value, field.name, field.value, text.innerText.trim()];",
    );
    assert_eq!(shown, ["nobody", "password", "", "Wrong name or password."]);
    assert_none(&accessibility_everywhere(browser));
}

#[test]
#[ignore = "takes long"]
fn the_pages_that_only_a_form_leads_to_are_accessible() {
    let Some(site) = Site::start().map(Site::with_clinic) else {
        return;
    };
    let (browser, file, mut found) = (&site.browser, write_file(&site), Vec::new());
    for (path, field, text, next) in [
        ("/new/token", "label", "billing", "Done"),
        (&format!("{OF_ANN}/app-passwords"), "name", "phone", "Done"),
        ("/import/accounts", "file", &file, "Import 1 account"),
    ] {
        site.open(path);
        browser.fill(field, text);
        send_form(browser);
        found.extend(accessibility_everywhere(browser));
        browser.follow(next);
        found.extend(accessibility_everywhere(browser));
    }
    assert!(site.run("account list").contains("carl@clinic.example"));
    assert_none(&found);
}
