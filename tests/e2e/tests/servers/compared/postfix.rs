//! Postfix as Debian installs it. It receives mail for here.example and passes it to Dovecot.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cassmail_testbed::{EnclosedProgram, Enclosure, Port, free_port, write_certificate};

use super::PEOPLE;
use super::dovecot::Dovecot;

const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);

/// A running Postfix with a port for each of its services.
pub(super) struct Postfix {
    mx: u16,
    submission: u16,
    submissions: u16,
    home: EnclosedProgram,
}

/// To Postfix, a test on the loopback is one of its own hosts. These settings remove that
/// privilege, and the delay after errors.
const SETTINGS: [&str; 12] = [
    "myhostname=here.example",
    "myorigin=here.example",
    "mydestination=",
    "mynetworks=192.0.2.0/24",
    "local_header_rewrite_clients=",
    "inet_protocols=ipv4",
    "smtpd_error_sleep_time=0",
    "smtpd_client_connection_count_limit=0",
    "recipient_delimiter=+",
    "virtual_mailbox_domains=here.example",
    "virtual_mailbox_maps=texthash:/etc/postfix/people",
    "maillog_file=/var/log/postfix.log",
];

/// The ports for users, as in Debian's `master.cf`.
const OF_USERS: &str = "-o smtpd_sasl_auth_enable=yes -o smtpd_relay_restrictions=\
    permit_sasl_authenticated,reject -o smtpd_recipient_restrictions= \
    -o local_header_rewrite_clients=permit_sasl_authenticated";

/// Dovecot distinguishes its clients by their process IDs. Its own processes are counted from one
/// as well, so the IDs must not be the same.
const START: &str = "echo 10000 > /proc/sys/kernel/ns_last_pid; exec postfix start-fg";

impl Postfix {
    pub(super) fn start(layers: PathBuf, folder: &Path, dovecot: &Dovecot) -> Self {
        let enclosure = Enclosure::new(layers, folder.to_owned());
        let people = PEOPLE.map(|name| format!("{name}@here.example x\n"));
        enclosure.write("/etc/postfix/people", &people.concat());
        let aliases = "postmaster@here.example bob@here.example\n";
        enclosure.write("/etc/postfix/others", aliases);
        let [chain, key] = ["chain", "key"].map(|name| format!("/etc/postfix/{name}.pem"));
        write_certificate(
            &["here.example"],
            &enclosure.file(&chain),
            &enclosure.file(&key),
        );
        let [mx, submission, submissions] = [(); 3].map(|()| free_port());
        let lmtp = dovecot.port(Port::Lmtp);
        let more = [
            "virtual_alias_maps=texthash:/etc/postfix/others".to_owned(),
            format!("virtual_transport=lmtp:inet:127.0.0.1:{lmtp}"),
            "smtpd_sasl_type=dovecot".to_owned(),
            format!("smtpd_sasl_path=inet:127.0.0.1:{}", dovecot.login_port()),
            "smtpd_tls_security_level=may".to_owned(),
            format!("smtpd_tls_cert_file={chain}"),
            format!("smtpd_tls_key_file={key}"),
        ];
        let settings = SETTINGS.iter().copied();
        let settings = settings.chain(more.iter().map(String::as_str));
        let words: Vec<&str> = ["postconf", "-e"].into_iter().chain(settings).collect();
        enclosure.run(&words, COMMAND_TIMEOUT).assert_success();
        let words = ["postconf", "-MX", "smtp/inet"];
        enclosure.run(&words, COMMAND_TIMEOUT).assert_success();
        let encrypted = format!("-o smtpd_tls_security_level=encrypt {OF_USERS}");
        let wrapped = format!("-o smtpd_tls_wrappermode=yes {OF_USERS}");
        for (port, options) in [(mx, ""), (submission, &encrypted), (submissions, &wrapped)] {
            let own = format!("127.0.0.1:{port}");
            let service = format!("{own}/inet={own} inet n - n - - smtpd {options}");
            enclosure
                .run(&["postconf", "-M", &service], COMMAND_TIMEOUT)
                .assert_success();
        }
        let home = enclosure.serve(&["sh", "-c", START], &folder.join("output"), mx);
        Self {
            mx,
            submission,
            submissions,
            home,
        }
    }

    /// Lets Postfix deliver for a moment: nothing tells when a message is in the mailbox.
    ///
    /// # Panics
    ///
    /// If Postfix has ended.
    pub(super) fn pause(&self) {
        let ended = self.home.wait(Duration::from_millis(100));
        assert!(ended.is_none(), "Postfix ended: {ended:?}");
    }

    pub(super) fn port(&self, port: Port) -> Option<u16> {
        match port {
            Port::Mx => Some(self.mx),
            Port::Submission => Some(self.submission),
            Port::Submissions => Some(self.submissions),
            _ => None,
        }
    }
}
