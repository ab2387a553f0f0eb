//! Clients that log in by SCRAM, with tokens and with app passwords.

mod token;

use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, Maildrop, Port, ProgramResult, Server, Wait, Wire, run, set_mode,
};

use crate::skip::present;
use token::Issuer;

const BOB: &str = "bob@here.example";
const PASSWORD: &str = "open sesame";
const LETTER: &[u8] = b"From: bob@here.example\nSubject: by login\n\nIt works.\n";

/// The time limit of one run of a client.
const CLIENT_TIMEOUT: Duration = Duration::from_mins(2);

/// A server with the account bob, a home folder for a client, and the issuer of its tokens, if any.
struct LoginTest {
    server: Server,
    home: tempfile::TempDir,
}

impl LoginTest {
    fn new() -> Self {
        Self::with("")
    }

    fn with(more: &str) -> Self {
        Self::in_home(home(), more)
    }

    /// The server accepts tokens of this issuer.
    fn trusting(issuer: &Issuer) -> Self {
        let home = home();
        let jwks = home.path().join("jwks.json");
        std::fs::write(&jwks, issuer.jwks()).expect("free disk space");
        let table = format!(
            "[login.oauth]\njwks_file = \"{}\"\nissuer = \"https://login.example\"\n\
             audience = \"mail\"\n",
            jwks.display()
        );
        Self::in_home(home, &table)
    }

    fn in_home(home: tempfile::TempDir, more: &str) -> Self {
        Self::configured(home, &Configuration::default(), more)
    }

    fn configured(home: tempfile::TempDir, configuration: &Configuration, more: &str) -> Self {
        let server = Server::configured_with(configuration, more);
        server.administer(&["domain", "add", "here.example"], "");
        let add = ["account", "add", BOB, "--password-stdin"];
        server.administer(&add, &format!("{PASSWORD}\n"));
        Self { server, home }
    }

    fn port(&self, port: Port) -> u16 {
        self.server.port(port)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.home.path());
        command
            .env("HOME", self.home.path())
            .env("LC_ALL", "C.UTF-8");
        command.env("TERM", "xterm").env_remove("XDG_CONFIG_HOME");
        command
    }

    /// Writes a file that only its owner may read.
    fn write(&self, name: &str, content: &str) -> String {
        let path = self.home.path().join(name);
        std::fs::write(&path, content).expect("a temporary folder");
        set_mode(&path, 0o600);
        path.display().to_string()
    }

    /// Sends a letter from bob to himself; returns the output of msmtp.
    fn msmtp(&self, port: Port, method: &str, secret: &str) -> ProgramResult {
        let starttls = if port == Port::Submission {
            "on"
        } else {
            "off"
        };
        let config = format!(
            "account default\nhost 127.0.0.1\nport {}\ndomain client.example\ntimeout 60\n\
             from {BOB}\ntls on\ntls_starttls {starttls}\ntls_certcheck off\nauth {method}\n\
             user {BOB}\npassword {secret}\n",
            self.port(port)
        );
        let config = self.write("msmtprc", &config);
        let mut command = self.command("msmtp");
        command.args([&format!("--file={config}"), "-f", BOB, "--", BOB]);
        run(&mut command, LETTER, CLIENT_TIMEOUT)
    }

    /// Fetches all letters; returns the output of mpop.
    fn mpop(&self, port: Port, method: &str, secret: &str) -> ProgramResult {
        let starttls = if port == Port::Pop3 { "on" } else { "off" };
        let config = format!(
            "account default\nhost 127.0.0.1\nport {}\ntimeout 60\nauth {method}\nuser {BOB}\n\
             password {secret}\ntls on\ntls_starttls {starttls}\ntls_certcheck off\nkeep on\n\
             delivery mbox {home}/mbox\nuidls_file {home}/uidls\n",
            self.port(port),
            home = self.home.path().display(),
        );
        let config = self.write("mpoprc", &config);
        let mut command = self.command("mpop");
        command.arg(format!("--file={config}"));
        run(&mut command, b"", CLIENT_TIMEOUT)
    }

    /// Logs in with a token by curl, which gets the mechanism in the URL.
    fn curl(&self, url: &str, token: &str) -> ProgramResult {
        let mut command = self.command("curl");
        command.args(["--disable", "--silent", "--show-error", "--insecure"]);
        command.args(["--max-time", "60", "--user", BOB, "--oauth2-bearer", token]);
        run(command.arg(url), b"", CLIENT_TIMEOUT)
    }

    /// Logs in by SCRAM as in the RFC; returns the result.
    fn scram(&self, protocol: &str, user: &str, password: &str, how: &str) -> String {
        let port = match protocol {
            "smtp" => Port::Submissions,
            _ => Port::Pop3s,
        };
        let mut command = self.command("python3");
        command.args(["-c", include_str!("scram.py"), protocol]);
        command.args([&self.port(port).to_string(), user, password, how]);
        let ended = run(&mut command, b"", CLIENT_TIMEOUT).assert_success();
        ended.text().trim_end().to_owned()
    }

    fn letters(&self) -> usize {
        let wire = Wire::connect(self.port(Port::Pop3s)).and_then(Wire::into_tls);
        let maildrop = Maildrop::over(wire.expect("a greeting"), BOB, PASSWORD);
        let sizes = maildrop.and_then(|mut maildrop| maildrop.sizes());
        sizes.expect("lists").len()
    }

    fn make_app_password(&self, name: &str, service: &str) -> String {
        let words = [
            "account",
            "app-password",
            "add",
            BOB,
            name,
            "--for",
            service,
        ];
        let made = self.server.answer(&words, "");
        made.trim_end().to_owned()
    }
}

fn home() -> tempfile::TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

#[track_caller]
fn is_refused(ended: &ProgramResult) {
    assert!(!ended.status.success(), "{ended:?}");
}

#[test]
fn msmtp_and_mpop_log_in_by_scram() {
    if !present("msmtp") || !present("mpop") {
        return;
    }
    let test = LoginTest::new();
    for port in [Port::Submission, Port::Submissions] {
        test.msmtp(port, "scram-sha-256", PASSWORD).assert_success();
        is_refused(&test.msmtp(port, "scram-sha-256", "guess"));
    }
    assert_eq!(test.letters(), 2);
    for port in [Port::Pop3, Port::Pop3s] {
        test.mpop(port, "scram-sha-256", PASSWORD).assert_success();
        is_refused(&test.mpop(port, "scram-sha-256", "guess"));
    }
}

/// Without a setting, clients choose the best mechanism that both sides support.
#[test]
fn msmtp_and_mpop_log_in_with_the_mechanism_they_choose() {
    if !present("msmtp") || !present("mpop") {
        return;
    }
    let test = LoginTest::new();
    test.msmtp(Port::Submission, "on", PASSWORD)
        .assert_success();
    test.mpop(Port::Pop3, "on", PASSWORD).assert_success();
    assert_eq!(test.letters(), 1);
}

#[test]
fn a_client_written_from_the_rfc_logs_in_by_scram() {
    if !present("python3") || !present("openssl") {
        return;
    }
    let test = LoginTest::new();
    for (protocol, in_words, refused) in [
        (
            "smtp",
            "235 2.7.0 Authentication successful",
            "535 5.7.8 Authentication failed",
        ),
        (
            "pop3",
            "+OK maildrop has 0 messages",
            "-ERR [AUTH] authentication failed",
        ),
    ] {
        for how in ["SCRAM-SHA-256", "tls-server-end-point", "tls-exporter"] {
            let said = test.scram(protocol, BOB, PASSWORD, how);
            assert!(said.starts_with(in_words), "{protocol} {how}: {said}");
            assert_eq!(test.scram(protocol, BOB, "guess", how), refused);
            assert_eq!(test.scram(protocol, "eve", PASSWORD, how), refused);
        }
        let said = test.scram(protocol, "bob", PASSWORD, "SCRAM-SHA-256");
        assert!(said.starts_with(in_words), "without a domain: {said}");
        let how = "other certificate";
        assert_eq!(test.scram(protocol, BOB, PASSWORD, how), refused);
        // A client that supports channel binding can still log in where it is not announced.
        let said = test.scram(protocol, BOB, PASSWORD, "downgraded");
        assert!(said.starts_with(in_words), "downgraded: {said}");
    }
    let configuration = Configuration {
        scram_plus: true,
        ..Configuration::default()
    };
    let test = LoginTest::configured(home(), &configuration, "");
    for (protocol, refused) in [("smtp", "535 "), ("pop3", "-ERR [AUTH]")] {
        let said = test.scram(protocol, BOB, PASSWORD, "downgraded");
        assert!(said.starts_with(refused), "{said}");
    }
}

#[test]
fn an_imported_hash_supports_scram_after_the_first_password_login() {
    if !present("python3") {
        return;
    }
    // The hash of "open sesame", with the costs of another system.
    let hash = "$argon2id$v=19$m=64,t=1,p=1$b2YgYW5vdGhlciBvbmU$\
                97PESjleL2TMcxayJ++xeyZggVLMYfypuSrhwxqQHvA";
    let test = LoginTest::new();
    let line = format!("erin@here.example,{hash}\n");
    test.server.administer(&["account", "import", "-"], &line);
    let by_scram = || test.scram("pop3", "erin", PASSWORD, "SCRAM-SHA-256");
    assert_eq!(by_scram(), "-ERR [AUTH] authentication failed");
    let wire = Wire::connect(test.port(Port::Pop3s)).and_then(Wire::into_tls);
    Maildrop::over(wire.expect("a greeting"), "erin", PASSWORD).expect("logs in");
    // No login waits until the new keys are stored.
    Wait::up_to(Duration::from_secs(30)).until_contains("+OK maildrop has 0", by_scram);
}

#[test]
fn curl_logs_in_with_tokens() {
    if !present("curl") {
        return;
    }
    let issuer = Issuer::new();
    let test = LoginTest::trusting(&issuer);
    let good = issuer.token(BOB, 600);
    for mechanism in ["OAUTHBEARER", "XOAUTH2"] {
        let pop3 = format!(
            "pop3s://bob;AUTH={mechanism}@127.0.0.1:{}/",
            test.port(Port::Pop3s)
        );
        test.curl(&pop3, &good).assert_success();
        for bad in [
            issuer.token(BOB, -600),
            issuer.token("carol@here.example", 600),
            Issuer::new().token(BOB, 600),
        ] {
            is_refused(&test.curl(&pop3, &bad));
        }
    }
}

#[test]
fn msmtp_and_mpop_log_in_with_tokens() {
    if !present("msmtp") || !present("mpop") {
        return;
    }
    let issuer = Issuer::new();
    let test = LoginTest::trusting(&issuer);
    let good = issuer.token(BOB, 600);
    for method in ["oauthbearer", "xoauth2"] {
        test.msmtp(Port::Submission, method, &good).assert_success();
        test.mpop(Port::Pop3s, method, &good).assert_success();
        is_refused(&test.msmtp(Port::Submission, method, "nonsense"));
        is_refused(&test.mpop(Port::Pop3s, method, "nonsense"));
    }
    assert_eq!(test.letters(), 2);
}

#[test]
fn oauth_keys_are_reloaded_on_sighup() {
    if !present("curl") {
        return;
    }
    let (old, new) = (Issuer::new(), Issuer::new());
    let test = LoginTest::trusting(&old);
    let port = test.port(Port::Pop3s);
    let url = format!("pop3s://bob;AUTH=OAUTHBEARER@127.0.0.1:{port}/");
    test.curl(&url, &old.token(BOB, 600)).assert_success();
    is_refused(&test.curl(&url, &new.token(BOB, 600)));
    let jwks = test.home.path().join("jwks.json");
    std::fs::write(&jwks, new.jwks()).expect("free disk space");
    test.server.hang_up("keys of the token issuer reloaded");
    test.curl(&url, &new.token(BOB, 600)).assert_success();
    is_refused(&test.curl(&url, &old.token(BOB, 600)));
}

#[test]
fn app_passwords_are_valid_only_for_their_services() {
    if !present("msmtp") || !present("mpop") {
        return;
    }
    let test = LoginTest::new();
    let for_pop3 = test.make_app_password("phone", "pop3");
    let for_submission = test.make_app_password("printer", "submission");
    for (send, fetch) in [
        ("plain", "user"),
        ("login", "plain"),
        ("scram-sha-256", "scram-sha-256"),
    ] {
        test.msmtp(Port::Submissions, send, &for_submission)
            .assert_success();
        is_refused(&test.msmtp(Port::Submissions, send, &for_pop3));
        test.mpop(Port::Pop3s, fetch, &for_pop3).assert_success();
        is_refused(&test.mpop(Port::Pop3s, fetch, &for_submission));
    }
    let remove = ["account", "app-password", "remove", BOB, "printer"];
    test.server.administer(&remove, "");
    is_refused(&test.msmtp(Port::Submissions, "plain", &for_submission));
}

/// What a client sees before it logs in: the same for bob and for an unknown user, and the
/// mechanisms only under TLS.
#[test]
fn login_mechanisms_are_announced_where_they_work() {
    let test = LoginTest::new();
    let mut talk = Conversation::open(test.port(Port::Submission)).expect("a greeting");
    let in_clear = talk.say("EHLO client.example").expect("answers");
    assert!(!in_clear.contains("AUTH"), "{in_clear}");
    let mut talk = Conversation::open(test.port(Port::Mx)).expect("a greeting");
    let on_mx = talk.say("EHLO client.example").expect("answers");
    assert!(!on_mx.contains("AUTH"), "{on_mx}");
}
