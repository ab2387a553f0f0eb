//! Clients that send messages: all messages at all ports, compared with what is stored.

mod curl;
mod msmtp;
mod mutt;
mod smtplib;
mod swaks;

use cassmail_testbed::{Maildrop, Message, Port, Server, delivery, generated, written};

use crate::endpoint::{ClientRun, DELIVERY, Endpoint, TlsMode, at_every_endpoint};
use crate::skip::present;

/// A program that sends mail.
pub(crate) trait Sender {
    /// The name of its executable file.
    const PROGRAM: &'static str;

    /// The messages that it always changes. It must send all others as they are.
    const CHANGED: &'static [&'static str] = &[];

    /// Sends messages to the account of the port, in order.
    fn send(client: &ClientRun<'_>, messages: &[Message]);

    /// What the program makes of a message. For most programs this is the message itself.
    fn sent(message: &[u8]) -> Vec<u8> {
        message.to_vec()
    }

    /// The stored message without the fields that the program adds. Most add none.
    fn without_own_fields(fetched: Vec<u8>) -> Vec<u8> {
        fetched
    }
}

fn everything_arrives<S: Sender>() {
    if !present(S::PROGRAM) {
        return;
    }
    let server = Server::plain();
    let messages: Vec<Message> = written().into_iter().chain(generated()).collect();
    let failures = at_every_endpoint(&DELIVERY, |endpoint| {
        at_endpoint::<S>(&server, endpoint, &messages)
    });
    let count = failures.len();
    assert!(
        failures.is_empty(),
        "{count} differ:\n{}",
        failures.join("\n")
    );
}

fn at_endpoint<S: Sender>(
    server: &Server,
    endpoint: Endpoint,
    messages: &[Message],
) -> Vec<String> {
    let home = tempfile::tempdir().expect("a temporary folder");
    let client = ClientRun {
        server,
        endpoint,
        home: home.path(),
    };
    S::send(&client, messages);
    let mut maildrop = Maildrop::open(server.port(Port::Pop3), endpoint.account).expect("logs in");
    let fetched = maildrop
        .retrieve_all()
        .expect("every message can be fetched");
    assert_eq!(fetched.len(), messages.len(), "by {endpoint:?}");
    let pairs = messages.iter().zip(fetched);
    pairs
        .filter_map(|(message, fetched)| {
            let error = check::<S>(endpoint, message, fetched).err()?;
            Some(format!(
                "{} by {:?} {:?}: {error}",
                message.name, endpoint.port, endpoint.tls
            ))
        })
        .collect()
}

fn check<S: Sender>(endpoint: Endpoint, message: &Message, fetched: Vec<u8>) -> Result<(), String> {
    came_by(endpoint, &fetched)?;
    let sent = S::sent(&message.octets);
    if sent != message.octets && !S::CHANGED.contains(&message.name.as_str()) {
        return Err("changed and not named".into());
    }
    let fetched = S::without_own_fields(fetched);
    if endpoint.is_submission() {
        delivery::submitted(&sent, &fetched)
    } else {
        delivery::unchanged(&sent, &fetched)
    }
}

/// Checks by the `Received` header that the client has used the configured protocol, above all TLS.
fn came_by(endpoint: Endpoint, fetched: &[u8]) -> Result<(), String> {
    // mutt says HELO if it needs no extension.
    let with: &[&str] = match (endpoint.tls, endpoint.is_submission()) {
        (TlsMode::Clear, _) => &["with SMTP", "with ESMTP"],
        (_, false) => &["with ESMTPS"],
        (_, true) => &["with ESMTPSA"],
    };
    let trace = &fetched[..fetched.len() - delivery::below_trace(fetched).len()];
    let trace = String::from_utf8_lossy(trace);
    let mut lines = trace.lines();
    let came = lines.any(|line| with.iter().any(|with| line.ends_with(with)));
    came.then_some(())
        .ok_or_else(|| format!("not {with:?}:\n{trace}"))
}

#[test]
fn curl_brings_every_message_in_unchanged() {
    everything_arrives::<curl::Curl>();
}

#[test]
fn msmtp_brings_every_message_in_unchanged() {
    everything_arrives::<msmtp::Msmtp>();
}

#[test]
fn mutt_brings_every_message_in_unchanged() {
    everything_arrives::<mutt::Mutt>();
}

#[test]
fn smtplib_brings_every_message_in_unchanged() {
    everything_arrives::<smtplib::Smtplib>();
}

#[test]
fn swaks_brings_every_message_in_unchanged() {
    everything_arrives::<swaks::Swaks>();
}
