//! Postfix, with Dovecot for logins.

use cassmail_testbed::{EnclosedProgram, Enclosure};

use super::{CHAIN, COMMAND_TIMEOUT, KEY, MAIL, MAILBOXES, NAME, NextServer, Place, dovecot};

pub(super) struct Postfix;

/// Refusals by recipient, as in access(5).
const REFUSED: &str = "full@far.example 552 5.2.2 Mailbox full\n\
    grey@far.example 450 4.2.0 Greylisted, try again later\n\
    busy@far.example 421 4.3.2 Too many connections\n";

/// The port for users, as in Debian's `master.cf`.
const FOR_USERS: &str = "-o smtpd_tls_security_level=encrypt -o smtpd_sasl_auth_enable=yes \
    -o smtpd_client_restrictions=permit_sasl_authenticated,reject";

/// Dovecot distinguishes its clients by their process IDs. Its own processes are counted from one
/// as well, so the IDs must not be the same.
const START: &str = "echo 10000 > /proc/sys/kernel/ns_last_pid; exec postfix start-fg";

impl NextServer for Postfix {
    const PACKAGE: &'static str = "postfix";

    fn start(enclosure: &Enclosure, place: &Place) -> Vec<EnclosedProgram> {
        let (login, dovecot) = dovecot::start(&place.folder);
        let mailbox = |name| format!("{name}@far.example {name}/\n");
        enclosure.write("/etc/postfix/people", &MAILBOXES.map(mailbox).concat());
        enclosure.write("/etc/postfix/refused", REFUSED);
        let settings = [
            &format!("myhostname={NAME}"),
            "mydestination=",
            "mynetworks=192.0.2.0/24",
            "inet_protocols=ipv4",
            "maillog_file=/var/log/postfix.log",
            "virtual_mailbox_domains=far.example",
            "virtual_mailbox_maps=texthash:/etc/postfix/people",
            &format!("virtual_mailbox_base={MAIL}"),
            // The user and group for mail on every Debian system.
            "virtual_uid_maps=static:8",
            "virtual_gid_maps=static:8",
            "virtual_minimum_uid=8",
            "smtpd_recipient_restrictions=check_recipient_access texthash:/etc/postfix/refused",
            "smtpd_tls_security_level=may",
            &format!("smtpd_tls_cert_file={CHAIN}"),
            &format!("smtpd_tls_key_file={KEY}"),
            "smtpd_sasl_type=dovecot",
            &format!("smtpd_sasl_path=inet:127.0.0.1:{login}"),
        ];
        let words = [["postconf", "-e"].as_slice(), &settings].concat();
        enclosure.run(&words, COMMAND_TIMEOUT).assert_success();
        let words = ["postconf", "-MX", "smtp/inet"];
        enclosure.run(&words, COMMAND_TIMEOUT).assert_success();
        let mx = format!("{}:25", place.address);
        let submission = format!("127.0.0.1:{}", place.submission);
        for (own, options) in [(mx, ""), (submission, FOR_USERS)] {
            let service = format!("{own}/inet={own} inet n - n - - smtpd {options}");
            let words = ["postconf", "-M", &service];
            enclosure.run(&words, COMMAND_TIMEOUT).assert_success();
        }
        let words = ["sh", "-c", START];
        let home = enclosure.serve(&words, &place.output(), place.submission);
        vec![home, dovecot]
    }

    fn accept_all(home: &EnclosedProgram) {
        let words = ["postconf", "-e", "smtpd_recipient_restrictions="];
        home.run(&words, COMMAND_TIMEOUT).assert_success();
        home.run(&["postfix", "reload"], COMMAND_TIMEOUT)
            .assert_success();
    }
}
