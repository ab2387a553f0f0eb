//! cassmail with a user who writes to far.example, a name server, and the next mail server.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use cassmail_skip::skip;
use cassmail_testbed::{
    Configuration, Conversation, EnclosedProgram, Enclosure, Maildrop, Port, Postfix, Record,
    Server, Wait, faketime, letter, read_log, serve_names, set_mode, settings, stuffed,
};
use tempfile::TempDir;

use super::{CHAIN, MAIL, NAME, NextServer, PASSWORD, Place, USER};

const SENDER: &str = "bob@here.example";

/// A name for the next server that is not in its certificate.
const OTHER_NAME: &str = "other.far.example";

/// The time limit for the arrival of a message.
const ARRIVAL_TIMEOUT: Duration = Duration::from_mins(1);

/// The time after which cassmail has retried deferred mail.
const MAX_RETRY_DELAY: Duration = Duration::from_mins(10);

/// How cassmail finds the next server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Route {
    /// As the configured smarthost, with a login.
    Smarthost,
    /// As the configured smarthost, by a name that is not in its certificate.
    OtherName,
    /// As the MX host of far.example in the DNS.
    MailHost,
}

/// All servers of a test. Fields are dropped in their order.
pub(super) struct Scene {
    server: Server,
    /// The protocol in the `Received` field of the next server.
    with: &'static str,
    /// Whether the next server offers TLS that fails, so that each message needs a second attempt.
    has_broken_tls: bool,
    /// The user's server.
    programs: Vec<EnclosedProgram>,
    enclosure: Enclosure,
    _folder: TempDir,
}

impl Scene {
    /// Starts all servers, if the next server is installed.
    pub(super) fn start<S: NextServer>(route: Route) -> Option<Self> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        // The users of mail servers have to pass through the folder.
        set_mode(folder.path(), 0o755);
        let place = Place::new(folder.path());
        let (enclosure, programs) = super::start::<S>(&place)?;
        let configuration = Configuration {
            outbound: true,
            ..Configuration::default()
        };
        let more = tables::<S>(route, &place, &enclosure.file(CHAIN));
        let server = Server::configured_with(&configuration, &more);
        server.add_domain_with(SENDER);
        Some(Self {
            server,
            with: match route {
                _ if !S::HAS_TLS => "with esmtp ",
                Route::MailHost => "with esmtps ",
                Route::Smarthost | Route::OtherName => "with esmtpsa ",
            },
            has_broken_tls: !S::HAS_TLS && matches!(route, Route::MailHost),
            programs,
            enclosure,
            _folder: folder,
        })
    }

    /// Mail arrives unchanged and once, failures are reported, and mail that is refused for now is
    /// retried.
    pub(super) fn sends_and_reports<S: NextServer>(mut self) {
        let message = letter(SENDER, "four", 20_000, 4);
        self.send(&["ann", "ghost", "full", "grey"], &message);
        self.arrives("ann", &message);
        let report = self.reported("Mail not delivered");
        for failed in ["ghost@far.example", "full@far.example", "552 5.2.2"] {
            assert!(report.contains(failed), "{failed}: {report}");
        }
        for other in ["ann@far.example", "grey@far.example"] {
            let failed = format!("Final-Recipient: rfc822; {other}");
            assert!(!report.contains(&failed), "{other}: {report}");
        }
        self.traced("Greylisted, try again later");

        let second = letter(SENDER, "one", 2_000, 1);
        self.send(&["busy"], &second);
        self.traced("421 4.3.2 ");

        if !can_wait() {
            return;
        }
        S::accept_all(&self.programs[0]);
        self.server.start_again_after(MAX_RETRY_DELAY);
        self.arrives("grey", &message);
        self.arrives("busy", &second);
        assert_eq!(self.mail("ann").len(), 1);
    }

    /// No mail goes to a server that cannot prove its name. The trace has the reason, and the
    /// sender gets a notice and a report.
    pub(super) fn waits_for_a_certificate(mut self) {
        self.send(&["ann"], &letter(SENDER, "proof", 2_000, 1));
        let traced = self.traced("certificate");
        assert!(traced.contains(OTHER_NAME), "{traced}");
        if !can_wait() {
            return;
        }
        self.server.start_again_after(Duration::from_hours(5));
        self.reported("Mail delayed, still trying");
        self.server.start_again_after(Duration::from_hours(120));
        let report = self.reported("Mail not delivered");
        assert!(report.contains("certificate"), "{report}");
        assert_eq!(self.mail("ann").len(), 0);
    }

    /// Sends a message to these mailboxes of far.example, as the program of the user does.
    fn send(&self, to: &[&str], message: &[u8]) {
        let port = self.server.port(Port::Submissions);
        let mut conversation = Conversation::log_in(port, SENDER).expect("logs in");
        let first = format!("{}@far.example", to[0]);
        let to: Vec<_> = to
            .iter()
            .map(|name| format!("<{name}@far.example>"))
            .collect();
        let from = format!("<{SENDER}> BODY=8BITMIME");
        let reply = conversation.hand_over_to_all(&from, &to, &stuffed(message));
        let reply = reply.expect("mail for other servers is accepted");
        assert!(reply.starts_with("250"), "{reply}");
        if self.has_broken_tls {
            self.wait_for("a failed handshake", || {
                let listed = self.server.answer(&["queue", "list", "--to", &first], "");
                listed.contains("TLS failed").then_some(())
            });
            self.server
                .administer(&["queue", "retry", "--to", &first, "--yes"], "");
        }
    }

    /// Waits for a message in a mailbox of the next server, which must have no other.
    #[track_caller]
    fn arrives(&self, name: &str, sent: &[u8]) {
        let mail = self.wait_for(&format!("mail for {name}"), || {
            let mail = self.mail(name);
            (!mail.is_empty()).then_some(mail)
        });
        assert_eq!(mail.len(), 1, "{name} has copies");
        let (header, came) = split(&mail[0]);
        assert_eq!(came, split(sent).1, "{name} got another text");
        let header = String::from_utf8_lossy(&header).to_lowercase();
        assert!(header.contains(self.with), "{header}");
    }

    /// The messages in a mailbox of the next server.
    fn mail(&self, name: &str) -> Vec<Vec<u8>> {
        let folder = self.enclosure.file(&format!("{MAIL}/{name}/new"));
        let files = fs::read_dir(folder).into_iter().flatten().flatten();
        let files = files.map(|file| fs::read(file.path()));
        files.map(|file| file.expect("mail can be read")).collect()
    }

    /// Waits for a report with this subject in the mailbox of the sender.
    #[track_caller]
    fn reported(&self, subject: &str) -> String {
        let subject = format!("Subject: {subject}\r\n");
        self.wait_for(&subject, || {
            let port = self.server.port(Port::Pop3);
            let mut maildrop = Maildrop::open(port, SENDER).expect("logs in");
            let reports = maildrop.retrieve_all().expect("fetches").into_iter();
            let mut reports = reports.map(|report| String::from_utf8_lossy(&report).into_owned());
            reports.find(|report| report.contains(&subject))
        })
    }

    /// Waits until the message trace of the sender contains these words.
    #[track_caller]
    fn traced(&self, words: &str) -> String {
        self.wait_for(&format!("{words} in the trace"), || {
            let trace = self.server.answer(&["message", "trace", SENDER], "");
            trace.contains(words).then_some(trace)
        })
    }

    /// Polls, since nothing tells when mail has arrived.
    #[track_caller]
    fn wait_for<T>(&self, what: &str, look: impl Fn() -> Option<T>) -> T {
        let found = Wait::up_to(ARRIVAL_TIMEOUT).until_ok(|| look().ok_or(()));
        found.unwrap_or_else(|()| panic!("{what} is missing; {}", self.said()))
    }

    /// The log of the next server.
    fn said(&self) -> String {
        let exim = read_log(&self.enclosure.file("/var/log/exim4/mainlog"));
        Postfix::log(&self.programs[0]) + &exim + &self.programs[0].process.log()
    }
}

/// Whether the slow part of a test can run: it waits for hours of server time.
fn can_wait() -> bool {
    let can_wait = settings::store_keeps() && faketime().is_some();
    if !can_wait {
        skip("what is sent again later, without libfaketime or in memory");
    }
    can_wait
}

/// The part of cassmail's configuration that names the next server.
fn tables<S: NextServer>(route: Route, place: &Place, authorities: &Path) -> String {
    let here = Ipv4Addr::LOCALHOST;
    let names = vec![
        ("far.example", Record::MailHost(10, NAME)),
        (OTHER_NAME, Record::Address(here)),
        match route {
            Route::MailHost => (NAME, Record::Address(place.address)),
            Route::Smarthost | Route::OtherName => (NAME, Record::Address(here)),
        },
    ];
    let common = format!(
        "ca_certificates = \"{}\"\n[dns]\nname_servers = [\"{here}:{}\"]\n",
        authorities.display(),
        serve_names(names)
    );
    let host = match route {
        Route::MailHost => return common,
        Route::Smarthost => NAME,
        Route::OtherName => OTHER_NAME,
    };
    let (host, login) = if S::HAS_TLS {
        let secret = place.folder.join("password");
        fs::write(&secret, PASSWORD).expect("a temporary folder");
        set_mode(&secret, 0o600);
        let secret = secret.display();
        let login = format!("user = \"{USER}\"\npassword_file = \"{secret}\"");
        (host, login)
    } else {
        // Without TLS, the smarthost must be on the same machine.
        ("127.0.0.1", "tls = \"off\"".to_owned())
    };
    let port = place.submission;
    format!("{common}[outbound.smarthost]\nhost = \"{host}:{port}\"\n{login}\n")
}

/// The header and the text of a message, with LF line ends.
fn split(message: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let mut message = message.to_vec();
    message.retain(|octet| *octet != b'\r');
    let end = message.windows(2).position(|ends| ends == b"\n\n");
    let text = message.split_off(end.expect("there is a header"));
    (message, text)
}
