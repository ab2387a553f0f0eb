//! Logs in with every password mechanism that a client supports, on every port and with every kind
//! of TLS. A client that is told to use a mechanism uses it or fails.
//!
//! `senders` and `fetchers` test how mail is sent and fetched; here one letter is enough.

use std::collections::BTreeSet;
use std::process::Command;

use cassmail_testbed::{Conversation, Port, Server};

use crate::endpoint::{
    ClientRun, DELIVERY, Endpoint, POP3_WITH_TLS, POP3_WITHOUT_TLS, TlsMode, login,
    run_successfully, subjects,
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

fn letter(subject: &str) -> String {
    format!(
        "From: alice@example.org\r\nSubject: {subject}\r\n\
         Date: Tue, 24 Nov 2026 10:00:00 +0000\r\nMessage-ID: <1@client.example>\r\n\r\nbody\r\n"
    )
}

/// The options of curl for a server with a self-signed certificate.
fn curl(client: &ClientRun<'_>, protocol: &str, account: &str, mechanism: &str) -> Command {
    let mut command = client.command("curl");
    let scheme = client.endpoint.scheme(protocol);
    let url = format!("{scheme}://127.0.0.1:{}", client.port());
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
    let header = format!("Subject: {subject}");
    run_successfully(client.swaks(mechanism).args(["--header", &header]), b"");
}

fn msmtp_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let letter = letter(subject).replace("\r\n", "\n");
    run_successfully(&mut client.msmtp(mechanism, ""), letter.as_bytes());
}

fn mpop_fetches(client: &ClientRun<'_>, mechanism: &str, file: &str) {
    let file = client.home.join(file);
    let collect = client.write("collect", format!("cat > {}\n", file.display()).as_bytes());
    let delivery = format!("delivery mda /bin/sh {}\n", collect.display());
    client.mpop(mechanism, &delivery);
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

fn mutt_sends(client: &ClientRun<'_>, mechanism: &str, subject: &str) {
    let mailbox = format!("From a Tue Nov 24 10:00:00 2026\n{}", letter(subject));
    client.write("mailbox", mailbox.replace("\r\n", "\n").as_bytes());
    client.mutt_sending(&format!(
        "set smtp_authenticators = \"{mechanism}\"\npush \"<bounce-message>{}<enter><exit>\"\n",
        client.endpoint.address()
    ));
}

fn mutt_fetches(client: &ClientRun<'_>, mechanism: &str, file: &str) {
    client.mutt_fetching(&format!(
        "set pop_authenticators = \"{mechanism}\"\npush \"<pipe-message>cat > {}<enter><exit>\"\n",
        client.home.join(file).display()
    ));
}
