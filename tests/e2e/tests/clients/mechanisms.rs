//! Logs in with every password mechanism that a client supports, on every port and with every kind
//! of TLS. A client that is told to use a mechanism uses it or fails.
//!
//! `senders` and `fetchers` test how mail is sent and fetched; here one letter is enough.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::process::Command;

use cassmail_testbed::{Conversation, Maildrop, PASSWORD, Port, Server};

use crate::endpoint::{
    ClientRun, DELIVERY, Endpoint, POP3_WITH_TLS, POP3_WITHOUT_TLS, TlsMode, login,
    run_successfully,
};
use crate::skip::present;

/// A client that sends: its mechanisms, and the setting that selects one.
type MechanismTest = (
    &'static str,
    &'static [&'static str],
    fn(&ClientRun<'_>, &str, &str),
);

const SENDERS: [MechanismTest; 5] = [
    ("curl", &["PLAIN", "LOGIN"], curl_sends),
    ("swaks", &["PLAIN", "LOGIN"], swaks_sends),
    ("msmtp", &["plain", "login", "scram-sha-256"], msmtp_sends),
    ("python3", &["PLAIN", "LOGIN"], smtplib_sends),
    ("mutt", &["plain", "login", "scram-sha-256"], mutt_sends),
];

const FETCHERS: [MechanismTest; 3] = [
    ("curl", &["PLAIN", "LOGIN", "*"], curl_fetches),
    (
        "mpop",
        &["user", "plain", "login", "scram-sha-256"],
        mpop_fetches,
    ),
    (
        "mutt",
        &["user", "plain", "login", "scram-sha-256"],
        mutt_fetches,
    ),
];

#[test]
fn senders_log_in_with_each_mechanism_on_each_port() {
    let server = Server::plain();
    let mut sent = BTreeSet::new();
    for (program, mechanisms, send) in SENDERS {
        if !present(program) {
            continue;
        }
        for endpoint in DELIVERY
            .into_iter()
            .filter(|endpoint| endpoint.is_submission())
        {
            for mechanism in mechanisms {
                let subject = format!("{program} {mechanism} {:?}", endpoint.port);
                through(&server, endpoint, |client| {
                    send(client, mechanism, &subject);
                });
                sent.insert(subject);
            }
        }
    }
    let came: BTreeSet<String> = ["dave", "erin"]
        .into_iter()
        .flat_map(|account| subjects(&server, account))
        .collect();
    assert_eq!(came, sent);
}

#[test]
fn fetchers_log_in_with_each_mechanism_on_each_port() {
    let server = Server::plain();
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let message = b"Subject: the letter\r\n\r\nbody\r\n";
    for account in ["bob", "carol"] {
        let reply = conversation.offer(account, message).expect("answers");
        assert!(reply.starts_with("250"), "{reply}");
    }
    for (program, mechanisms, fetch) in FETCHERS {
        if !present(program) {
            continue;
        }
        for endpoint in POP3_WITHOUT_TLS.into_iter().chain(POP3_WITH_TLS) {
            for mechanism in mechanisms {
                let shows_password = ["plain", "login"].contains(&&*mechanism.to_lowercase());
                // In clear, clients use USER, and no mechanism is announced.
                if shows_password && endpoint.tls == TlsMode::Clear {
                    continue;
                }
                let what = format!(
                    "{program} {mechanism} {:?} {:?}",
                    endpoint.port, endpoint.tls
                );
                through(&server, endpoint, |client| {
                    fetch(client, mechanism, "letter");
                    let letter = std::fs::read(client.home.join("letter")).unwrap_or_default();
                    let letter = String::from_utf8_lossy(&letter);
                    assert!(letter.contains("Subject: the letter"), "{what}: {letter}");
                });
            }
        }
    }
}

fn through(server: &Server, endpoint: Endpoint, work: impl FnOnce(&ClientRun<'_>)) {
    let home = tempfile::tempdir().expect("a temporary folder");
    work(&ClientRun {
        server,
        endpoint,
        home: home.path(),
    });
}

fn subjects(server: &Server, account: &str) -> Vec<String> {
    let maildrop = Maildrop::open(server.port(Port::Pop3), account);
    let messages = maildrop.and_then(|mut maildrop| maildrop.retrieve_all());
    let subject = |message: &Vec<u8>| {
        let text = String::from_utf8_lossy(message).into_owned();
        let mut lines = text.lines();
        let subject = lines.find_map(|line| line.strip_prefix("Subject: ").map(str::to_owned));
        subject.expect("every message has a subject")
    };
    messages.expect("fetches").iter().map(subject).collect()
}

fn letter(subject: &str) -> String {
    format!(
        "From: alice@example.org\r\nSubject: {subject}\r\n\
         Date: Tue, 24 Nov 2026 10:00:00 +0000\r\nMessage-ID: <1@client.example>\r\n\r\nbody\r\n"
    )
}

/// The options of curl for a server with a self-signed certificate.
fn curl(client: &ClientRun<'_>, protocol: &str, account: &str, mechanism: &str) -> Command {
    let mut command = client.command("curl");
    let secure = if client.endpoint.tls == TlsMode::Implicit {
        "s"
    } else {
        ""
    };
    let url = format!("{protocol}{secure}://127.0.0.1:{}", client.port());
    command.args([
        "--disable",
        "--silent",
        "--show-error",
        "--insecure",
        "--max-time",
        "60",
    ]);
    command.args(["--login-options", &format!("AUTH={mechanism}")]);
    command.args(["--user", &login(account)]);
    if client.endpoint.tls == TlsMode::Upgrade {
        command.arg("--ssl-reqd");
    }
    command.arg("--url");
    match protocol {
        "pop3" => command.arg(format!("{url}/1")),
        _ => command.arg(format!("{url}/client.example")),
    };
    command
}

fn curl_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let mut command = curl(client, "smtp", "alice", mechanism);
    command.args([
        "--mail-from",
        "alice@example.org",
        "--mail-rcpt",
        &client.endpoint.address(),
    ]);
    run_successfully(
        command.args(["--upload-file", "-"]),
        letter(subject).as_bytes(),
    );
}

fn curl_fetches(client: &ClientRun<'_>, mechanism: &str, file: &str) {
    let mut command = curl(client, "pop3", client.endpoint.account, mechanism);
    run_successfully(command.args(["--output", file]), b"");
}

fn swaks_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let mut command = client.command("swaks");
    command.args([
        "--server",
        "127.0.0.1",
        "--port",
        &client.port().to_string(),
    ]);
    command.args([
        "--from",
        "alice@example.org",
        "--to",
        &client.endpoint.address(),
    ]);
    command.args([
        "--ehlo",
        "client.example",
        "--header",
        &format!("Subject: {subject}"),
    ]);
    command.args(["--auth", mechanism, "--auth-user", "alice@example.org"]);
    command.args(["--auth-password", PASSWORD, "--timeout", "60"]);
    let tls = if client.endpoint.tls == TlsMode::Upgrade {
        "--tls"
    } else {
        "--tls-on-connect"
    };
    run_successfully(command.arg(tls), b"");
}

/// The common lines of msmtp and mpop.
fn marlam(client: &ClientRun<'_>, user: &str, mechanism: &str) -> String {
    let on = |yes: bool| if yes { "on" } else { "off" };
    format!(
        "account default\nhost 127.0.0.1\nport {}\ntimeout 60\nauth {mechanism}\nuser {user}\n\
         password {PASSWORD}\ntls {}\ntls_starttls {}\ntls_certcheck off\n",
        client.port(),
        on(client.endpoint.tls != TlsMode::Clear),
        on(client.endpoint.tls == TlsMode::Upgrade),
    )
}

fn msmtp_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let config = marlam(client, "alice@example.org", mechanism) + "from alice@example.org\n";
    let config = client.write("msmtprc", config.as_bytes());
    let mut command = client.command("msmtp");
    command.arg(format!("--file={}", config.display()));
    let letter = letter(subject).replace("\r\n", "\n");
    run_successfully(
        command.args(["--", &client.endpoint.address()]),
        letter.as_bytes(),
    );
}

fn mpop_fetches(client: &ClientRun<'_>, mechanism: &str, file: &str) {
    let user = client.endpoint.address();
    let mut config = marlam(client, &user, mechanism);
    let file = client.home.join(file);
    let collect = client.write("collect", format!("cat > {}\n", file.display()).as_bytes());
    let _ = write!(
        config,
        "keep on\ndelivery mda /bin/sh {}\nuidls_file {}\n",
        collect.display(),
        client.home.join("uidls").display()
    );
    let config = client.write("mpoprc", config.as_bytes());
    let mut command = client.command("mpop");
    run_successfully(
        command
            .arg(format!("--file={}", config.display()))
            .arg("--quiet"),
        b"",
    );
}

fn smtplib_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let script = "import smtplib, ssl, sys\n\
        port, tls, mechanism, recipient = sys.argv[1:]\n\
        context = ssl._create_unverified_context()\n\
        name = 'client.example'\n\
        if tls == 'Implicit':\n    \
            server = smtplib.SMTP_SSL('127.0.0.1', int(port), name, timeout=60, context=context)\n\
        else:\n    \
            server = smtplib.SMTP('127.0.0.1', int(port), name, timeout=60)\n    \
            server.starttls(context=context)\n\
        server.ehlo()\n\
        server.user, server.password = 'alice@example.org', 'cassmail-dev'\n\
        method = {'PLAIN': server.auth_plain, 'LOGIN': server.auth_login}[mechanism]\n\
        code, text = server.auth(mechanism, method)\n\
        assert code == 235, text\n\
        server.sendmail('alice@example.org', [recipient], sys.stdin.buffer.read())\n\
        server.quit()\n";
    let tls = format!("{:?}", client.endpoint.tls);
    let mut command = client.command("python3");
    command.args(["-c", script, &client.port().to_string(), &tls, mechanism]);
    run_successfully(
        command.arg(client.endpoint.address()),
        letter(subject).as_bytes(),
    );
}

/// The settings of mutt for sending and fetching.
fn mutt_settings(client: &ClientRun<'_>) -> String {
    let starttls = if client.endpoint.tls == TlsMode::Upgrade {
        "yes"
    } else {
        "no"
    };
    let home = client.home.display();
    format!(
        "set ssl_starttls = {starttls}\nset ssl_force_tls = {starttls}\n\
         set ssl_verify_host = no\nset ssl_verify_dates = no\nset certificate_file = \"{}\"\n\
         set folder = \"{home}\"\nset quit = yes\nset wait_key = no\nset sleep_time = 0\n\
         set hostname = client.example\n",
        client.certificate().display()
    )
}

fn mutt_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let scheme = if client.endpoint.tls == TlsMode::Implicit {
        "smtps"
    } else {
        "smtp"
    };
    let mailbox = format!("From a Tue Nov 24 10:00:00 2026\n{}", letter(subject));
    client.write("mailbox", mailbox.replace("\r\n", "\n").as_bytes());
    let config = format!(
        "{}set smtp_url = \"{scheme}://alice%40example.org@127.0.0.1:{}/\"\n\
         set smtp_pass = \"{PASSWORD}\"\nset smtp_authenticators = \"{mechanism}\"\n\
         set from = \"alice@example.org\"\nset envelope_from_address = \"alice@example.org\"\n\
         set use_envelope_from = yes\nset spoolfile = \"{}/mailbox\"\nset bounce = yes\n\
         push \"<bounce-message>{}<enter><exit>\"\n",
        mutt_settings(client),
        client.port(),
        client.home.display(),
        client.endpoint.address(),
    );
    client.press(&config);
}

fn mutt_fetches(client: &ClientRun<'_>, mechanism: &str, file: &str) {
    let scheme = if client.endpoint.tls == TlsMode::Implicit {
        "pops"
    } else {
        "pop"
    };
    let config = format!(
        "{}set spoolfile = \"{scheme}://{}%40example.org@127.0.0.1:{}/\"\n\
         set pop_pass = \"{PASSWORD}\"\nset pop_authenticators = \"{mechanism}\"\n\
         set pop_delete = no\nset delete = no\nset pipe_decode = no\n\
         push \"<pipe-message>cat > {}<enter><exit>\"\n",
        mutt_settings(client),
        client.endpoint.account,
        client.port(),
        client.home.join(file).display(),
    );
    client.press(&config);
}
