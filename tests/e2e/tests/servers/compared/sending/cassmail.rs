//! The binary as a sender, observed only by its commands and by the mailboxes of its users.

use std::io::Write as _;
use std::time::UNIX_EPOCH;

use cassmail_sending_cases::{
    Case, DOMAIN, Observer, Origin, POSTMASTER, SMARTHOST_PASSWORD, SMARTHOST_USER, SenderState,
    Servers, cases,
};
use cassmail_testbed::{Configuration, Conversation, Maildrop, PASSWORD, Port, Record, Server};
use serde_json::Value;
use tempfile::NamedTempFile;

use super::internet::{DNS_PORT, Internet};
use super::{SMTP_TIMEOUT, WAIT};

/// An entry that is due in more than this number of seconds has had its attempt.
const MIN_RETRY_DELAY_SECONDS: u64 = 5;

/// A running server with the accounts, aliases and routes of all cases.
pub(super) struct Cassmail {
    server: Server,
    _files: [NamedTempFile; 2],
}

/// The DNS record of a DKIM key.
pub(super) struct PublicKey {
    pub(super) name: &'static str,
    pub(super) record: &'static str,
}

impl Cassmail {
    pub(super) fn start(internet: &Internet) -> Self {
        let [trusted, password] = [&internet.certificate, SMARTHOST_PASSWORD].map(private_file);
        let outbound = format!(
            "allowed_networks = [\"198.18.0.0/15\", \"2001:db8::/32\"]\n\
             smtp_timeout = \"{SMTP_TIMEOUT}\"\nconnections = 200"
        );
        let configuration = Configuration {
            outbound: true,
            outbound_settings: outbound.leak(),
            ..Configuration::default()
        };
        let mut more = format!(
            "ca_certificates = \"{}\"\n[dns]\nname_servers = [\"127.0.0.1:{DNS_PORT}\"]\n",
            trusted.path().display()
        );
        more.extend(cases().iter().filter_map(|case| route(case, &password)));
        let server = Server::configured_with(&configuration, &more);
        server.administer(&["domain", "add", DOMAIN, "--postmaster", POSTMASTER], "");
        let accounts: Vec<_> = accounts().map(|it| format!("{it},{PASSWORD}\n")).collect();
        server.administer(&["account", "import", "-"], &accounts.concat());
        let alias = |it: &Case| Some(format!("{} {}\n", it.alias()?, it.recipients().join(",")));
        let aliases: String = cases().iter().filter_map(alias).collect();
        server.administer(&["alias", "import", "-"], &aliases);
        Self {
            server,
            _files: [trusted, password],
        }
    }

    /// Publishes the DKIM key that the server asks for, and waits until it has seen the record.
    pub(super) fn publish_key(&self, internet: &Internet) -> PublicKey {
        let columns = || -> Vec<String> {
            let records = self.server.command(&["domain", "records", DOMAIN], "");
            let records = records.text();
            let line = records.lines().find(|line| line.contains("._domainkey."));
            let line = line.expect("the domain needs a key");
            line.split('\t').map(str::to_owned).collect()
        };
        let wanted = columns().leak();
        let (name, record) = (&wanted[2], &wanted[3]);
        internet.names.add(name, Record::Text(record));
        WAIT.until("DKIM record", || columns()[0] == "present");
        PublicKey { name, record }
    }

    /// A connection on which the author of a case can hand its message over.
    pub(super) fn connect(&self, case: &Case) -> Conversation {
        let conversation = match case.origin {
            Origin::User => {
                Conversation::log_in(self.server.port(Port::Submissions), &case.sender())
            }
            Origin::Forward => Conversation::open(self.server.port(Port::Mx)),
        };
        conversation.expect("cassmail greets")
    }

    /// Observes the first attempt for the submitted cases, and a second one after `queue retry`.
    pub(super) fn observe_attempts(
        &self,
        refused: &[&Case],
        servers: &Servers,
        observer: &mut Observer,
    ) {
        self.observe_attempt(refused, servers, observer);
        self.server.administer(&["queue", "retry", "--all"], "");
        self.observe_attempt(refused, servers, observer);
    }

    fn observe_attempt(&self, refused: &[&Case], servers: &Servers, observer: &mut Observer) {
        // A listing can miss a report that replaces its entry meanwhile, but the next one has it.
        let queue = WAIT.until_some("end of the attempts of cassmail", || {
            self.idle_queue().and_then(|_| self.idle_queue())
        });
        let mut state = SenderState::new(refused, servers);
        let recipients = queue.iter().filter_map(|it| it["recipients"].as_array());
        for recipient in recipients.flatten().filter(|to| to["state"] == "waiting") {
            state.add_waiting(recipient["address"].as_str().expect("an address"));
        }
        for account in accounts() {
            let maildrop = Maildrop::open(self.server.port(Port::Pop3), &account);
            let messages = maildrop.and_then(|mut maildrop| maildrop.retrieve_all());
            for message in messages.expect("the user can fetch mail") {
                state.add_mail(&account, &message);
            }
        }
        observer.note_attempt(|case, recipient| state.status(case, recipient));
    }

    /// The entries of the queue; none while one of them is due.
    fn idle_queue(&self) -> Option<Vec<Value>> {
        let queue = self.server.answer(&["queue", "list", "--json"], "");
        let entry = |line| serde_json::from_str(line).expect("each line is JSON");
        let entries: Vec<Value> = queue.lines().map(entry).collect();
        let now = UNIX_EPOCH.elapsed().expect("it is after 1970").as_secs();
        let is_due = |entry: &Value| {
            entry["next_at"]
                .as_u64()
                .is_some_and(|at| at < now + MIN_RETRY_DELAY_SECONDS)
        };
        (!entries.iter().any(is_due)).then_some(entries)
    }
}

/// The addresses of all accounts.
fn accounts() -> impl Iterator<Item = String> {
    let of_users = cases().iter().filter(|case| case.origin == Origin::User);
    of_users.map(Case::sender).chain([POSTMASTER.to_owned()])
}

/// The table of the configuration for the smarthost of a case, if it has one.
fn route(case: &Case, password: &NamedTempFile) -> Option<String> {
    let (host, port) = case.smarthost()?;
    Some(format!(
        "[[outbound.route]]\ndomains = [\"{}\"]\nhost = \"{host}:{port}\"\n\
         user = \"{SMARTHOST_USER}\"\npassword_file = \"{}\"\n",
        case.domain(),
        password.path().display()
    ))
}

fn private_file(text: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().expect("a temporary folder");
    file.write_all(text.as_bytes()).expect("free disk space");
    file
}
