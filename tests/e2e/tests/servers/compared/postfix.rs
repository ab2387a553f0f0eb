//! Postfix as Debian installs it. It receives mail for here.example and passes it to Dovecot.

use std::path::{Path, PathBuf};

use cassmail_testbed::{EnclosedProgram, Enclosure, Port, Postfix, free_port, write_certificate};

use super::PEOPLE;
use super::dovecot::Dovecot;

/// A running Postfix with a port for each of its services.
pub(super) struct ReceivingPostfix {
    mx: u16,
    submission: u16,
    submissions: u16,
    _program: EnclosedProgram,
}

/// To Postfix, a test on the loopback is one of its own hosts. These settings remove that
/// privilege, and the delay after errors.
const SETTINGS: &[&str] = &[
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
    "virtual_alias_maps=texthash:/etc/postfix/others",
];

/// The ports for users, as in Debian's `master.cf`.
const OF_USERS: &str = "-o smtpd_sasl_auth_enable=yes -o smtpd_relay_restrictions=\
    permit_sasl_authenticated,reject -o smtpd_recipient_restrictions= \
    -o local_header_rewrite_clients=permit_sasl_authenticated";

impl ReceivingPostfix {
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
        let encrypted = format!("-o smtpd_tls_security_level=encrypt {OF_USERS}");
        let wrapped = format!("-o smtpd_tls_wrappermode=yes {OF_USERS}");
        let program = Postfix::new("here.example")
            .set_all(SETTINGS)
            .set("virtual_transport", format!("lmtp:inet:127.0.0.1:{lmtp}"))
            .logins_by_dovecot(dovecot.login_port())
            .certificate(chain, key)
            .listen(mx, "")
            .listen(submission, &encrypted)
            .listen(submissions, &wrapped)
            .start(&enclosure, mx);
        Self {
            mx,
            submission,
            submissions,
            _program: program,
        }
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
