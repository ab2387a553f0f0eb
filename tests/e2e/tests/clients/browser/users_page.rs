//! The users' page on the public port.

use std::time::Duration;

use cassmail_testbed::{Conversation, PASSWORD, Port, free_offset};

use super::checks::{accessibility_everywhere, assert_none, at, layout, out_of_reach};
use super::content::{ANN, BEN, CLINIC};
use super::driver::{DESKTOP, PHONE};
use super::pictures;
use super::site::{Site, deliver, maildrop};

const NEW_PASSWORD: &str = "four green hats";

/// Each page below the first one, with a text that it has to show.
const PAGES: [(&str, &str); 8] = [
    ("/vacation", "Vacation reply"),
    ("/forwarding", "Enter the code"),
    ("/senders", "Set by your administrator"),
    ("/marks", "Gets a tag"),
    ("/filtered", BEN),
    ("/mail-programs", "with SSL/TLS"),
    ("/password", "stay valid: phone"),
    ("/app-passwords", "Fetch mail"),
];

/// A clinic whose users may forward their mail, and the port of their page.
struct Clinic {
    site: Site,
    port: u16,
}

impl Clinic {
    /// The browser also has the cookie of an administrator, from the same host.
    fn start() -> Option<Self> {
        let mut site = Site::start()?.with_clinic();
        let port = Port::Mx as u16 + free_offset();
        site.configure(
            "[dns]",
            &format!("[web]\nlisten = [\"127.0.0.1:{port}\"]\n[dns]"),
        );
        site.server.start_again_after(Duration::ZERO);
        site.run(&format!(
            "domain set {CLINIC} --self-service with-forwarding"
        ));
        Some(Self { site, port })
    }

    fn open(&self, path: &str) {
        self.site
            .browser
            .open(&format!("https://127.0.0.1:{}{path}", self.port));
    }

    /// Opens a page until it shows this text: the trace is written after the replies.
    fn open_until(&self, path: &str, words: &str) {
        self.site.wait_until(&format!("{path} says {words}"), || {
            self.open(path);
            self.site.browser.text().contains(words)
        });
    }

    /// Fills in fields of the page in the browser, and presses a button.
    fn send(&self, button: &str, typed: &[(&str, &str)]) {
        for (name, text) in typed {
            self.site.browser.fill(name, text);
        }
        self.site.browser.follow(button);
    }

    fn log_in_as_ann(&self, password: &str) {
        self.open("/");
        self.send("Log in", &[("name", ANN), ("password", password)]);
    }

    /// The messages in a mailbox.
    fn mail_of(&self, login: (&str, &str)) -> Vec<String> {
        let mailbox = maildrop(&self.site.server, 1, login);
        let all = mailbox.expect("logs in").retrieve_all().expect("fetches");
        all.iter()
            .map(|one| String::from_utf8_lossy(one).into_owned())
            .collect()
    }

    fn ask_for_code(&self, password: &str) {
        self.open("/forwarding");
        self.send(
            "Send code",
            &[("target", BEN), ("current_password", password)],
        );
    }
}

#[test]
fn a_user_changes_the_password_and_forwards_mail_on_a_phone() {
    let Some(clinic) = Clinic::start() else {
        return;
    };
    let (browser, server) = (&clinic.site.browser, &clinic.site.server);
    browser.resize(PHONE);
    clinic.log_in_as_ann(PASSWORD);
    assert_eq!(
        browser.ask("return document.cookie"),
        "",
        "scripts see no cookie"
    );
    browser.follow_beside("For this page", "Change");
    let new = [("password", NEW_PASSWORD), ("repeated", NEW_PASSWORD)];
    browser.fill("current_password", PASSWORD);
    clinic.send("Change password", &new);
    browser.assert_says("Your password is changed");
    clinic.ask_for_code(NEW_PASSWORD);
    let letter = clinic.mail_of((BEN, PASSWORD)).remove(0);
    let code = letter.lines().rfind(|line| line.starts_with("    "));
    clinic.send(
        "Start forwarding",
        &[("code", code.expect("a code").trim())],
    );
    deliver(server, "x@far.example", ANN, "hello");
    for login in [(ANN, NEW_PASSWORD), (BEN, PASSWORD)] {
        assert!(
            clinic.mail_of(login)[1].contains("Subject: hello"),
            "{login:?}"
        );
    }
    assert_none(&[accessibility_everywhere(browser), browser.complaints()].concat());
    browser.follow("Log out");
    clinic.log_in_as_ann(PASSWORD);
    browser.assert_says("Wrong address or password");
    // The filter for fail2ban looks for these fields, in this order.
    let fields = format!("session.id=web client.address=127.0.0.1 user=\"{ANN}\" reason=");
    server.logged(&format!("INFO event=\"login.refused\" {fields}"), 0);
}

#[test]
#[ignore = "takes long"]
fn every_page_of_users_is_accessible_in_light_and_dark_on_a_desktop_and_a_phone() {
    let Some(clinic) = Clinic::start() else {
        return;
    };
    let (browser, mut found) = (&clinic.site.browser, Vec::new());
    let mut check = || {
        found.extend(layout(browser, 360));
        found.extend(accessibility_everywhere(browser));
        found.extend(out_of_reach(browser));
    };
    clinic.open("/");
    check();
    fill_the_account_of_ann(&clinic);
    check();
    clinic.open("/");
    pictures::keep(browser, "self-service", pictures::WIDTH);
    browser.resize(DESKTOP);
    check();
    for (path, says) in PAGES {
        clinic.open_until(path, says);
        check();
    }
    assert_none(&at("the log of the browser", browser.complaints()));
    clinic.send(
        "Create app password",
        &[("name", "tablet"), ("current_password", "wrong")],
    );
    browser.assert_says("Wrong password");
    check();
    assert_none(&found);
}

/// Ends on the page that shows a new app password.
fn fill_the_account_of_ann(clinic: &Clinic) {
    let (site, long) = (
        &clinic.site,
        format!("{}@{}.example", "w".repeat(64), "w".repeat(60)),
    );
    site.run(&format!("account quota set {ANN} --size 20KiB"));
    site.run(&format!("inbound block offers@shop.example --for {ANN}"));
    deliver(&site.server, "x@far.example", ANN, "Invoice 2041");
    clinic.log_in_as_ann(PASSWORD);
    clinic.open("/senders");
    clinic.send("Add sender", &[("sender", &long)]);
    assert!(!site.browser.text().contains("no effect"));
    for sender in ["offers@shop.example", &long] {
        assert!(offer_from_outside(site, sender).is_err(), "{sender}");
    }
    offer_from_outside(site, BEN).expect("forged mail is only marked");
    clinic.ask_for_code(PASSWORD);
    clinic.open("/app-passwords");
    clinic.send(
        "Create app password",
        &[("name", "phone"), ("current_password", PASSWORD)],
    );
}

/// Offers a message to ann through a proxy: the mail of clients on the loopback is not checked.
fn offer_from_outside(site: &Site, sender: &str) -> Result<(), String> {
    let (client, port) = ([192, 0, 2, 66].into(), site.server.port(Port::Proxied));
    let mut conversation = Conversation::open_as_proxy_of(client, port).expect("a greeting");
    let text = format!("From: <{sender}>\r\nSubject: Offer\r\n\r\n");
    let reply =
        conversation.hand_over(&format!("<{sender}>"), &format!("<{ANN}>"), text.as_bytes());
    reply.map(drop).map_err(|refusal| refusal.to_string())
}
