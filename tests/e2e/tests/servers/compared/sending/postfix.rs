//! Postfix as a sender, with Debian's settings except where the comparison needs others.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use cassmail_sending_cases::{
    Case, DOMAIN, Observer, SMARTHOST_PASSWORD, SMARTHOST_USER, Status, cases, recipient_key,
};
use cassmail_testbed::{Conversation, EnclosedProgram, Enclosure, Postfix};
use tempfile::TempDir;

use super::internet::Internet;
use super::{SMTP_TIMEOUT, WAIT};

/// Postfix relays all mail that it gets at this port of the loopback.
const PORT: u16 = 2525;

/// `minimal_backoff_time`: Postfix sends mail of this age in clear if TLS fails.
const MIN_BACKOFF: Duration = Duration::from_secs(20);

/// The parameters `smtp_*_timeout`.
const TIMEOUTS: [&str; 10] = [
    "connect",
    "helo",
    "starttls",
    "mail",
    "rcpt",
    "data_init",
    "data_xfer",
    "data_done",
    "rset",
    "quit",
];

const SETTINGS: &[&str] = &[
    "mydestination=",
    "smtp_tls_security_level=may",
    // By default, chance decides between the families.
    "smtp_address_preference=ipv4",
    // Only the test begins a second attempt, and it hands its mail over without pauses.
    "queue_run_delay=1h",
    "in_flow_delay=0",
    "virtual_alias_maps=texthash:/etc/postfix/forwards",
    // Smarthosts get a login, and have to prove their name.
    "transport_maps=texthash:/etc/postfix/routes",
    "smtp_sasl_auth_enable=yes",
    "smtp_sasl_password_maps=texthash:/etc/postfix/logins",
    "smtp_sasl_tls_security_options=noanonymous",
    "smtp_tls_policy_maps=texthash:/etc/postfix/policies",
    "smtp_tls_CAfile=/etc/postfix/trusted.pem",
    "smtp_tls_CApath=",
];

/// A running Postfix. Fields are dropped in their order.
pub(super) struct SendingPostfix {
    program: EnclosedProgram,
    _folder: TempDir,
}

impl SendingPostfix {
    pub(super) fn start(layers: PathBuf, internet: &Internet) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let enclosure = Enclosure::new(layers, folder.path().join("enclosure"));
        enclosure.write("/etc/resolv.conf", "nameserver 127.0.0.1\n");
        enclosure.write("/etc/postfix/trusted.pem", &internet.certificate);
        write_tables(&enclosure);
        let backoff = format!("{}s", MIN_BACKOFF.as_secs());
        let mut postfix = Postfix::new(DOMAIN)
            .set_all(SETTINGS)
            .set("minimal_backoff_time", backoff)
            .without_chroot("*/*")
            .listen(PORT, "");
        for name in TIMEOUTS {
            postfix = postfix.set(&format!("smtp_{name}_timeout"), SMTP_TIMEOUT);
        }
        Self {
            program: postfix.start(&enclosure, PORT),
            _folder: folder,
        }
    }

    /// A connection on which Postfix accepts mail for all domains.
    pub(super) fn connect() -> Conversation {
        Conversation::open(PORT).expect("Postfix greets")
    }

    /// Observes the first attempt for the submitted cases, and a second one after the backoff.
    pub(super) fn observe_attempts(&self, observer: &mut Observer) {
        // Postfix counts whole seconds.
        let backoff = thread::spawn(|| thread::sleep(MIN_BACKOFF + Duration::from_secs(1)));
        self.observe_attempt(1, observer);
        backoff.join().expect("the time passes");
        self.program.run(&["postqueue", "-f"]).assert_success();
        self.observe_attempt(2, observer);
    }

    fn observe_attempt(&self, number: usize, observer: &mut Observer) {
        let recipients: Vec<_> = cases().iter().flat_map(Case::recipients).collect();
        let statuses = WAIT.until_some("end of the attempts of Postfix", || {
            let statuses = self.statuses();
            let is_tried = |to: &String| {
                let logged = statuses.get(&recipient_key(to));
                logged.is_some_and(|all| all.len() == number || all[0] != Status::Deferred)
            };
            (recipients.iter().all(is_tried) && self.is_idle()).then_some(statuses)
        });
        observer.note_attempt(|_, to| *statuses[&recipient_key(to)].last().expect("it is logged"));
    }

    /// Whether all mail is in the deferred queue, which is all that `postqueue -f` looks at.
    fn is_idle(&self) -> bool {
        let queue = self.program.run(&["postqueue", "-j"]).assert_success();
        let queue = queue.text();
        let mut messages = queue.lines();
        messages.all(|message| message.contains(r#""queue_name": "deferred""#))
    }

    /// The status after each attempt in the log, by the key of the recipient.
    fn statuses(&self) -> BTreeMap<String, Vec<Status>> {
        let mut statuses = BTreeMap::<_, Vec<_>>::new();
        for (to, status) in Postfix::log(&self.program).lines().filter_map(attempt) {
            statuses.entry(recipient_key(to)).or_default().push(status);
        }
        statuses
    }
}

/// The recipient and the status in a line of the log; none if the line is about something else.
fn attempt(line: &str) -> Option<(&str, Status)> {
    let (recipient, rest) = line.split_once(": to=<")?.1.split_once(">, ")?;
    let status = match rest.split_once(", status=")?.1.split_once(' ')?.0 {
        "sent" => Status::Finished,
        "deferred" => Status::Deferred,
        "bounced" => Status::Returned,
        other => panic!("the status {other} is not expected: {line}"),
    };
    Some((recipient, status))
}

/// Writes the aliases and the smarthosts of the cases. Reports to users are discarded.
fn write_tables(enclosure: &Enclosure) {
    let [mut forwards, mut logins, mut policies] = [const { Vec::new() }; 3];
    let mut routes = vec![format!("{DOMAIN} discard:\n")];
    for case in cases() {
        if let Some(alias) = case.alias() {
            forwards.push(format!("{alias} {}\n", case.recipients().join(",")));
        }
        if let Some((host, port)) = case.smarthost() {
            let server = format!("[{host}]:{port}");
            routes.push(format!("{} smtp:{server}\n", case.domain()));
            logins.push(format!("{server} {SMARTHOST_USER}:{SMARTHOST_PASSWORD}\n"));
            policies.push(format!("{server} secure\n"));
        }
    }
    for (name, lines) in [
        ("forwards", forwards),
        ("routes", routes),
        ("logins", logins),
        ("policies", policies),
    ] {
        enclosure.write(&format!("/etc/postfix/{name}"), &lines.concat());
    }
}
