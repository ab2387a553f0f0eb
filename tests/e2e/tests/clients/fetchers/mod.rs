//! Clients that fetch messages: all messages at all ports, compared with what the client returns.

mod curl;
mod fetchmail;
mod getmail;
mod libraries;
mod mpop;
mod mutt;

use cassmail_testbed::{
    Conversation, Maildrop, Message, Options, Port, Server, delivery, generated, installed,
    stuffed, written,
};

use crate::endpoint::{
    ClientRun, Endpoint, POP3_WITH_TLS, POP3_WITHOUT_TLS, TlsMode, at_every_endpoint,
};
use crate::skip::present_if;

/// A program or a library that fetches mail.
pub(crate) trait Fetcher {
    /// The name of its executable file, or of the library.
    const NAME: &'static str;

    /// Whether it supports STLS.
    const UPGRADES: bool = true;

    /// Bytes of the largest message that the client can fetch.
    const MAX_MESSAGE_SIZE: usize = usize::MAX;

    /// The messages that it always changes. It must return all others as they are stored.
    const CHANGED: &'static [&'static str] = &[];

    /// Whether it deletes what it has fetched. The others leave it on the server.
    const DELETES: bool = false;

    /// Whether it is installed.
    fn is_installed() -> bool {
        installed(Self::NAME)
    }

    /// Fetches all messages of the port's account, in order.
    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>>;

    /// What the program makes of each stored message with its trace fields; `None` if it is known
    /// to damage it. For most programs this is the message itself.
    fn handed_on(_client: &ClientRun<'_>, stored: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        stored.iter().cloned().map(Some).collect()
    }
}

fn everything_is_fetched<F: Fetcher>() {
    if !present_if(F::NAME, F::is_installed()) {
        return;
    }
    let messages = written().into_iter().chain(generated());
    let messages: Vec<Message> = messages
        .filter(|message| message.octets.len() <= F::MAX_MESSAGE_SIZE)
        .collect();
    // Ports without passwords in clear are tested with TLS.
    let options = |plaintext| Options {
        plaintext,
        ..Options::default()
    };
    let strict = (options(false), POP3_WITH_TLS.as_slice());
    let lenient = (options(true), POP3_WITHOUT_TLS.as_slice());
    let failures: Vec<String> = [strict, lenient]
        .into_iter()
        .flat_map(|(options, endpoints)| {
            let server = Server::start(options);
            let endpoints: Vec<Endpoint> = endpoints
                .iter()
                .filter(|endpoint| F::UPGRADES || endpoint.tls != TlsMode::Upgrade)
                .copied()
                .collect();
            fill(&server, &endpoints, &messages);
            at_every_endpoint(&endpoints, |endpoint| {
                at_endpoint::<F>(&server, endpoint, &messages)
            })
        })
        .collect();
    let count = failures.len();
    assert!(
        failures.is_empty(),
        "{count} differ:\n{}",
        failures.join("\n")
    );
}

/// Sends the messages to the mailbox of each port.
fn fill(server: &Server, endpoints: &[Endpoint], messages: &[Message]) {
    let recipients = endpoints
        .iter()
        .map(|endpoint| format!("<{}>", endpoint.address()));
    let recipients: Vec<String> = recipients.collect();
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    for message in messages {
        let wire = stuffed(&message.octets);
        let reply = conversation.hand_over_to_all("<alice@example.org>", &recipients, &wire);
        let reply = reply.expect("answers");
        assert!(reply.starts_with("250"), "{}: {reply}", message.name);
    }
}

/// Returns what a strict reader fetches, after checking that only the trace fields are new.
fn stored(server: &Server, account: &str, messages: &[Message]) -> Vec<Vec<u8>> {
    let mut maildrop =
        Maildrop::open_under_tls(server.port(Port::Pop3s), account).expect("logs in");
    let stored = maildrop
        .retrieve_all()
        .expect("every message can be fetched");
    assert_eq!(stored.len(), messages.len());
    for (message, stored) in messages.iter().zip(&stored) {
        delivery::unchanged(&message.octets, stored).unwrap_or_else(|error| {
            panic!("{} in a strict reader: {error}", message.name);
        });
    }
    stored
}

fn at_endpoint<F: Fetcher>(
    server: &Server,
    endpoint: Endpoint,
    messages: &[Message],
) -> Vec<String> {
    let stored = stored(server, endpoint.account, messages);
    let home = tempfile::tempdir().expect("a temporary folder");
    let client = ClientRun {
        server,
        endpoint,
        home: home.path(),
    };
    let expected = F::handed_on(&client, &stored);
    let changed = unnamed::<F>(messages, &stored, &expected);
    assert!(changed.is_empty(), "changed and not named: {changed:?}");
    let fetched = F::fetch(&client);
    assert_eq!(fetched.len(), messages.len(), "by {endpoint:?}");
    let left = if F::DELETES { 0 } else { messages.len() };
    assert_eq!(
        count(server, endpoint.account),
        left,
        "left by {endpoint:?}"
    );
    let triples = messages.iter().zip(&expected).zip(&fetched);
    triples
        .filter_map(|((message, expected), fetched)| {
            let expected = expected.as_ref().filter(|expected| *expected != fetched)?;
            let difference = delivery::difference(expected, fetched);
            Some(format!(
                "{} by {:?} {:?} {difference}",
                message.name, endpoint.port, endpoint.tls
            ))
        })
        .collect()
}

/// The number of messages that a strict reader finds.
fn count(server: &Server, account: &str) -> usize {
    let maildrop = Maildrop::open_under_tls(server.port(Port::Pop3s), account);
    let sizes = maildrop.and_then(|mut maildrop| maildrop.sizes());
    sizes.expect("lists").len()
}

/// The messages except those with these names.
fn unnamed<'a, F: Fetcher>(
    messages: &'a [Message],
    stored: &[Vec<u8>],
    expected: &[Option<Vec<u8>>],
) -> Vec<&'a str> {
    let triples = messages.iter().zip(stored).zip(expected);
    triples
        .filter(|((_, stored), expected)| expected.as_ref() != Some(stored))
        .map(|((message, _), _)| message.name.as_str())
        .filter(|name| !F::CHANGED.contains(name))
        .collect()
}

#[test]
fn curl_fetches_every_message_unchanged() {
    everything_is_fetched::<curl::Curl>();
}

#[test]
fn fetchmail_fetches_every_message_unchanged() {
    everything_is_fetched::<fetchmail::Fetchmail>();
}

#[test]
fn getmail_fetches_every_message_unchanged() {
    everything_is_fetched::<getmail::Getmail>();
}

#[test]
fn mpop_fetches_every_message_unchanged() {
    everything_is_fetched::<mpop::Mpop>();
}

#[test]
fn mutt_fetches_every_message_unchanged() {
    everything_is_fetched::<mutt::Mutt>();
}

#[test]
fn poplib_fetches_every_message_unchanged() {
    everything_is_fetched::<libraries::Poplib>();
}

#[test]
fn php_fetches_and_deletes_every_message() {
    everything_is_fetched::<libraries::PhpImap>();
}

#[test]
fn ruby_fetches_and_deletes_every_message() {
    everything_is_fetched::<libraries::NetPop3>();
}

#[test]
fn perl_fetches_and_deletes_every_message() {
    everything_is_fetched::<libraries::MailPop3Client>();
}

#[test]
fn node_fetches_and_deletes_every_message() {
    everything_is_fetched::<libraries::NodePop3>();
}

#[test]
fn go_fetches_and_deletes_every_message() {
    everything_is_fetched::<libraries::GoPop3>();
}

#[test]
fn java_fetches_and_deletes_every_message() {
    everything_is_fetched::<libraries::JakartaMail>();
}
