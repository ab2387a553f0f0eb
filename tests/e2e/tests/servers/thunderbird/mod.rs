//! Thunderbird with an account for POP3. It is restarted between the steps, so it knows only what
//! it has saved about the server.

mod cut;
mod imap;
mod program;

use std::fmt::Write as _;
use std::fs;

use cassmail_testbed::{
    Conversation, Maildrop, Message, PASSWORD, Port, Server, Wire, say, written,
};

pub(crate) use self::program::Thunderbird;
use crate::skip::installed;

/// cassmail ends the header of the first two. Thunderbird quotes lines that begin with `From ` in
/// its mailbox files.
const CHANGED: [&str; 3] = [
    "header-line-without-colon",
    "header-lone-colons",
    "mbox-from-lines",
];

/// Thunderbird's numbers for the kinds of TLS.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TlsMode {
    Clear = 0,
    Upgrade = 2,
    Implicit = 3,
}

#[test]
fn thunderbird_fetches_keeps_and_deletes_messages() {
    let Some(layers) = installed("thunderbird") else {
        return;
    };
    let server = Server::plain();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let thunderbird = Thunderbird::new(layers, folder.path());
    let works = |tls, steps: &[&str]| thunderbird.works(&bob(&server, tls), steps);
    let messages = written();
    let all = messages.len();
    for message in &messages {
        offer(&server, &message.octets);
    }

    // Messages that stay on the server are not fetched again in the same run.
    assert_eq!(works(TlsMode::Clear, &["fetch", "fetch"]), [all, all]);
    assert_eq!(listed(&server), all);
    let inbox = thunderbird.inbox("127.0.0.1");
    let changed = messages.iter().filter(|message| !has(&inbox, message));
    let changed: Vec<&str> = changed.map(|message| message.name.as_str()).collect();
    assert_eq!(changed, CHANGED);
    say(&format!(
        "thunderbird: {all} fetched, {} of them octet for octet",
        all - CHANGED.len()
    ));

    // Old messages are not fetched again after a restart either (UIDL), but new ones are.
    offer(&server, b"Subject: one more\r\n\r\nbody\r\n");
    assert_eq!(works(TlsMode::Implicit, &["fetch"]), [all + 1]);
    assert_eq!(listed(&server), all + 1);

    // A message that is deleted in Thunderbird is deleted on the server at the next fetch.
    let steps = ["delete", "fetch"];
    assert_eq!(works(TlsMode::Upgrade, &steps), [all, all]);
    assert_eq!(listed(&server), all);

    // Without "leave messages on server", the fetched ones are deleted there and stay in
    // Thunderbird.
    let steps = ["leave nothing", "fetch"];
    assert_eq!(works(TlsMode::Implicit, &steps), [all, all]);
    assert_eq!(listed(&server), 0);
}

/// The account of bob on a server of these tests.
fn bob(server: &Server, tls: TlsMode) -> PopAccount {
    let port = match tls {
        TlsMode::Clear | TlsMode::Upgrade => Port::Pop3,
        TlsMode::Implicit => Port::Pop3s,
    };
    let wire = Wire::connect(server.port(Port::Pop3s)).expect("a connection");
    PopAccount {
        host: "127.0.0.1",
        port: server.port(port),
        tls,
        user: "bob@example.org",
        password: PASSWORD,
        certificate: wire.into_tls().expect("there is TLS").certificate(),
    }
}

/// Whether an inbox has a message as it was sent, except for line ends.
fn has(inbox: &[u8], message: &Message) -> bool {
    let mut wanted = message.octets.clone();
    wanted.retain(|octet| *octet != b'\r');
    inbox.windows(wanted.len()).any(|window| window == wanted)
}

/// The settings of an account on a POP3 server.
#[derive(Debug, Clone)]
pub(crate) struct PopAccount {
    pub(crate) host: &'static str,
    pub(crate) port: u16,
    pub(crate) tls: TlsMode,
    pub(crate) user: &'static str,
    pub(crate) password: &'static str,
    /// The certificate to accept; empty without TLS.
    pub(crate) certificate: Vec<u8>,
}

impl Thunderbird {
    /// Starts it, runs these steps, and waits until it has ended; returns the number of messages in
    /// its inbox after each step.
    #[track_caller]
    pub(crate) fn works(&self, account: &PopAccount, steps: &[&str]) -> Vec<usize> {
        self.runs(&preferences(account), &account_fields(account), steps)
    }

    /// The file with the messages of its account on this server.
    fn inbox(&self, host: &str) -> Vec<u8> {
        let inbox = self.profile.join("Mail").join(host).join("Inbox");
        fs::read(inbox).expect("there is a mailbox")
    }
}

/// What the script has to know about the account of the profile.
fn account_fields(account: &PopAccount) -> String {
    let PopAccount {
        host,
        port,
        password,
        ..
    } = account;
    let certificate = base64(&account.certificate);
    format!(
        "\"host\":\"{host}\",\"port\":{port},\
         \"certificate\":\"{certificate}\",\"password\":\"{password}\""
    )
}

/// The preferences of a profile with one account.
fn preferences(account: &PopAccount) -> String {
    let PopAccount {
        host, port, user, ..
    } = account;
    let settings = [
        ("accountmanager.accounts", "\"account1\"".to_owned()),
        ("account.account1.server", "\"server1\"".to_owned()),
        ("account.account1.identities", "\"id1\"".to_owned()),
        ("identity.id1.useremail", "\"bob@example.org\"".to_owned()),
        ("server.server1.type", "\"pop3\"".to_owned()),
        ("server.server1.hostname", format!("\"{host}\"")),
        ("server.server1.port", port.to_string()),
        ("server.server1.socketType", (account.tls as u8).to_string()),
        // A password as it is.
        ("server.server1.authMethod", "3".to_owned()),
        ("server.server1.userName", format!("\"{user}\"")),
        ("server.server1.leave_on_server", "true".to_owned()),
        (
            "server.server1.delete_mail_left_on_server",
            "true".to_owned(),
        ),
        // Nothing but the script has an effect.
        ("server.server1.login_at_startup", "false".to_owned()),
        ("server.server1.check_new_mail", "false".to_owned()),
        ("shell.checkDefaultClient", "false".to_owned()),
    ];
    let mut text = String::new();
    for (name, value) in settings {
        let _ = writeln!(text, "user_pref(\"mail.{name}\", {value});");
    }
    text
}

fn offer(server: &Server, message: &[u8]) {
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let reply = conversation.offer("bob", message).expect("answers");
    assert!(reply.starts_with("250"), "{reply}");
}

fn listed(server: &Server) -> usize {
    let maildrop = Maildrop::open(server.port(Port::Pop3), "bob");
    let sizes = maildrop.and_then(|mut maildrop| maildrop.sizes());
    sizes.expect("lists").len()
}

/// RFC 4648 4.
fn base64(octets: &[u8]) -> String {
    const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut text = String::new();
    for group in octets.chunks(3) {
        let bits = (0..3).fold(0, |bits, at| {
            bits << 8 | usize::from(group.get(at).copied().unwrap_or(0))
        });
        for at in 0..4 {
            let letter = ALPHABET[bits >> (18 - 6 * at) & 63];
            text.push(if at > group.len() {
                '='
            } else {
                char::from(letter)
            });
        }
    }
    text
}
