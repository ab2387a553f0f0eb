//! Postfix, with Dovecot for logins.

use cassmail_testbed::{Dovecot, EnclosedProgram, Enclosure, Postfix, free_port};

use super::{CHAIN, KEY, MAIL, MAILBOXES, NAME, NextServer, PASSWORD, Place, USER};
use crate::skip::installed;

/// Refusals by recipient, as in access(5).
const REFUSED: &str = "full@far.example 552 5.2.2 Mailbox full\n\
    grey@far.example 450 4.2.0 Greylisted, try again later\n\
    busy@far.example 421 4.3.2 Too many connections\n";

/// The port for users, as in Debian's `master.cf`.
const FOR_USERS: &str = "-o smtpd_tls_security_level=encrypt -o smtpd_sasl_auth_enable=yes \
    -o smtpd_client_restrictions=permit_sasl_authenticated,reject";

impl NextServer for Postfix {
    const PACKAGE: &'static str = "postfix";

    fn start(enclosure: &Enclosure, place: &Place) -> Vec<EnclosedProgram> {
        let login = free_port();
        let dovecot = start_dovecot(place, login);
        let mailbox = |name| format!("{name}@far.example {name}/\n");
        enclosure.write("/etc/postfix/people", &MAILBOXES.map(mailbox).concat());
        enclosure.write("/etc/postfix/refused", REFUSED);
        let settings = [
            "mydestination=",
            "mynetworks=192.0.2.0/24",
            "inet_protocols=ipv4",
            "virtual_mailbox_domains=far.example",
            "virtual_mailbox_maps=texthash:/etc/postfix/people",
            &format!("virtual_mailbox_base={MAIL}"),
            // The user and group for mail on every Debian system.
            "virtual_uid_maps=static:8",
            "virtual_gid_maps=static:8",
            "virtual_minimum_uid=8",
            "smtpd_recipient_restrictions=check_recipient_access texthash:/etc/postfix/refused",
        ];
        let home = Self::new(NAME)
            .set_all(&settings)
            .certificate(CHAIN, KEY)
            .logins_by_dovecot(login)
            .listen_as_mx(place.address)
            .listen(place.submission, FOR_USERS)
            .start(enclosure, place.submission);
        vec![home, dovecot]
    }

    fn accept_all(home: &EnclosedProgram) {
        let words = ["postconf", "-e", "smtpd_recipient_restrictions="];
        home.run(&words).assert_success();
        home.run(&["postfix", "reload"]).assert_success();
    }
}

/// Starts Dovecot, which checks logins at this port, also with SCRAM. CI installs it with Postfix.
fn start_dovecot(place: &Place, port: u16) -> EnclosedProgram {
    let layers = installed("dovecot").expect("Postfix needs Dovecot for logins");
    let enclosure = Enclosure::new(layers, place.folder.join("dovecot"));
    let users = "/etc/dovecot/users";
    enclosure.write(users, &format!("{USER}:{{PLAIN}}{PASSWORD}\n"));
    Dovecot::new("protocols =\nssl = no\nauth_mechanisms = plain login scram-sha-256")
        .password_file(users)
        .users("mail", "/run")
        .listen("auth", "login", port)
        .start(&enclosure, "dovecot.conf", port)
}
