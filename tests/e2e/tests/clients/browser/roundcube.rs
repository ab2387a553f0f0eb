//! Debian's Roundcube behind nginx, configured as in "Webmail with Roundcube".

use std::fs;
use std::path::{Path, PathBuf};

use cassmail_testbed::{
    Configuration, EnclosedProgram, Enclosure, ImapClient, ManualStep, PASSWORD, Port, STARTUP,
    Server, free_port, layers, manual_steps,
};

use super::driver::{Browser, ENTER};
use crate::skip::present_if;

const BOB: &str = "bob@here.example";

/// Roundcube's log of its IMAP sessions.
const IMAP_LOG: &str = "/var/log/roundcube/imap.log";

/// What the units of systemd would do.
const START: &str = "
mkdir -p /run/php
/usr/sbin/php-fpm[0-9]*
ln -s /run/php/php*-fpm.sock /run/php/php-fpm.sock
nginx -g 'daemon off;'";

const WITH_ATTACHMENT: &str = "From: ann@here.example\r\nSubject: Bill\r\n\
    Content-Type: multipart/mixed; boundary=b\r\n\r\n\
    --b\r\n\r\nPlease pay.\r\n\
    --b\r\nContent-Type: text/plain; name=bill.txt\r\nContent-Disposition: attachment\r\n\
    Content-Transfer-Encoding: base64\r\n\r\nU2V2ZW4gcmVkIGJvYXRz\r\n--b--\r\n";

/// Starts PHP and nginx, which listens on `port`.
fn start_roundcube(layers: PathBuf, folder: &Path, server: &Server, port: u16) -> EnclosedProgram {
    let certificate = server.folder().join("certificate.pem");
    let mut script = vec![
        "echo '127.0.0.1 here.example' >> /etc/hosts".to_owned(),
        format!(
            "cat {} >> /etc/ssl/certs/ca-certificates.crt",
            certificate.display()
        ),
        "echo '$config[\"imap_debug\"] = true;' >> /etc/roundcube/config.inc.php".to_owned(),
        // Debian's own site would take port 80.
        "rm /etc/nginx/sites-enabled/default".to_owned(),
    ];
    for step in manual_steps("manual/webmail.md") {
        let ManualStep::Write { file, text } = step else {
            panic!("the page has a new command");
        };
        let text = text
            .replace("listen 80", &format!("listen 127.0.0.1:{port}"))
            .replace(
                "mail.clinic.example:993",
                &format!("here.example:{}", server.port(Port::Imaps)),
            )
            .replace(
                "mail.clinic.example:465",
                &format!("here.example:{}", server.port(Port::Submissions)),
            )
            .replace("clinic.example", "here.example");
        script.push(format!("cat >> {file} << 'THE END'\n{text}THE END"));
    }
    script.push(START.to_owned());

    let enclosure = Enclosure::new(layers, folder.to_owned());
    enclosure.serve(&["sh", "-euc", &script.join("\n")], port)
}

/// Waits until the list of messages has these subjects, in this order.
#[track_caller]
fn wait_for_list(browser: &Browser, subjects: &str) {
    browser.wait_for(&format!(
        "!rcmail.busy && [...document.querySelectorAll('#messagelist span.subject a')]
            .map(link => link.textContent).join() === '{subjects}'"
    ));
}

fn sort_by_subject(browser: &Browser) {
    browser.click("#messagelist-header a.options");
    browser.click(".ui-dialog [name=sort_col] [value=subject]");
    browser.click(".ui-dialog [name=sort_ord] [value=ASC]");
    browser.click(".ui-dialog button.save");
}

#[test]
#[ignore = "takes long"]
fn roundcube_logs_in_sorts_searches_opens_an_attachment_replies_and_moves() {
    let layers = layers("roundcube");
    present_if("roundcube", layers.is_some());
    let (Some(layers), Some(browser)) = (layers, Browser::chromium()) else {
        return;
    };
    let server = Server::configured(&Configuration {
        imap: true,
        ..Configuration::DEFAULT
    });
    server.add_domain_with(BOB);
    server.administer(
        &["account", "import", "-"],
        &format!("ann@here.example,{PASSWORD}\n"),
    );
    let mut phone = ImapClient::open(&server, BOB);
    phone.append("()", b"Subject: Re: =?utf-8?q?=C3=84rger?=\r\n\r\ntext\r\n");
    phone.append("()", b"Subject: Rota\r\n\r\ntext\r\n");
    phone.append("()", WITH_ATTACHMENT.as_bytes());

    let folder = tempfile::tempdir().unwrap();
    let port = free_port();
    let roundcube = start_roundcube(layers, folder.path(), &server, port);
    let home = format!("http://127.0.0.1:{port}/");
    browser.open(&home);
    browser.type_into("#rcmloginuser", "bob");
    browser.leave(|| browser.type_into("#rcmloginpwd", &format!("{PASSWORD}{ENTER}")));
    wait_for_list(&browser, "Bill,Rota,Re: \u{c4}rger");

    sort_by_subject(&browser);
    wait_for_list(&browser, "Re: \u{c4}rger,Bill,Rota");

    browser.type_into("#mailsearchform", &format!("body:pay{ENTER}"));
    wait_for_list(&browser, "Bill");

    browser.open(
        &browser.ask_text("return document.querySelector('#messagelist span.subject a').href"),
    );
    let message = browser.path();
    let attachment = browser.ask_text("return document.querySelector('#attachment-list a').href");
    browser.open(&format!("{attachment}&_frame=1"));
    browser.wait_for("frames[0].document.body.innerText.includes('Seven red boats')");

    browser.open(&format!("{home}{}", &message[1..]));
    browser.leave(|| browser.click("#toolbar-menu a.reply"));
    browser.type_into("#composebody", "Paid.");
    browser.leave(|| browser.click("button.send"));

    browser.open(&format!("{home}{}", &message[1..]));
    browser.click("#messagemenulink");
    browser.click("#message-menu a.move");
    browser.wait_for("document.querySelector('#folder-selector')?.checkVisibility() === true");
    browser.click("#folder-selector li:last-child a");

    let expected = [
        "Archive: Bill \\Answered \\Seen",
        "INBOX: Re: =?utf-8?q?=C3=84rger?=",
        "INBOX: Rota",
        "Sent: Re: Bill \\Seen",
    ];
    STARTUP.until("Roundcube has moved it", || {
        phone.overview_of_all() == expected
    });
    assert_eq!(
        ImapClient::open(&server, "ann@here.example").overview(),
        ["Re: Bill"]
    );

    let log = fs::read_to_string(roundcube.enclosure.file(IMAP_LOG)).unwrap();
    for used in [" SORT (SUBJECT) ", " UID MOVE "] {
        assert!(log.contains(used), "no {used} in:\n{log}");
    }
    assert!(!log.contains(" BAD ") && !log.contains(" NO "), "{log}");
}
