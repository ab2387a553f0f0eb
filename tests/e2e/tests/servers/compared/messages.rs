//! Delivers messages to both servers, and compares what is stored.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_testbed::{
    Maildrop, Message, Port, Server, Wait, Wire, delivery, refused, stuffed, written,
};

use super::OtherServers;
use super::difference::{ComparisonResult, Difference};
use super::exchange::{Input, each, label, replies};
use super::reply::{self, Reply};
use super::variants::{LOGIN, hello};

/// How long the mail may take from Postfix to the mailbox.
const DELIVERY_TIMEOUT: Duration = Duration::from_mins(2);

/// Unusual line ends and ends of the text; each is a message of its own.
const TEXTS: [(&str, &str); 14] = [
    ("lf-alone", "Subject: x\r\n\r\none\ntwo\r\n"),
    ("lf-everywhere", "Subject: x\n\none\ntwo\n"),
    ("cr-alone", "Subject: x\r\n\r\none\rtwo\r\n"),
    ("cr-cr-lf", "Subject: x\r\n\r\none\r\r\ntwo\r\n"),
    ("lf-dot-lf", "Subject: x\r\n\r\none\n.\ntwo\r\n"),
    ("lf-dot-crlf", "Subject: x\r\n\r\none\n.\r\ntwo\r\n"),
    ("crlf-dot-lf", "Subject: x\r\n\r\none\r\n.\ntwo\r\n"),
    ("cr-dot-cr", "Subject: x\r\n\r\none\r.\rtwo\r\n"),
    ("nul", "Subject: x\r\n\r\none\0two\r\n"),
    ("no-line", ""),
    ("header-alone", "Subject: x\r\n"),
    ("body-alone", "\r\ntext\r\n"),
    ("field-without-colon", "Subject x\r\n\r\ntext\r\n"),
    ("space-before-the-colon", "Subject : x\r\n\r\ntext\r\n"),
];

/// Sends all messages to each port. The text below the trace fields must be stored in the same
/// form.
pub(super) fn stored(server: &Server, other_servers: &OtherServers) -> ComparisonResult {
    let inputs = inputs();
    let numbered: Vec<(usize, &Input)> = inputs.iter().enumerate().collect();
    let replied = each(&numbered, |(_, input)| {
        let ours = replies(server.port(input.port), input);
        let theirs = replies(other_servers.port(input.port), input);
        [ours, theirs].map(|heard| reply::of_smtp(&heard))
    });
    let accepted = |side: usize| {
        let accepted = replied.iter().filter(|replies| is_accepted(&replies[side]));
        accepted.count()
    };
    let ours = fetch(server.port(Port::Pop3), accepted(0));
    let theirs = fetch(other_servers.dovecot.port(Port::Pop3), accepted(1));
    let differences = numbered
        .iter()
        .zip(&replied)
        .map(|((number, input), replies)| {
            let [our_replies, their_replies] = replies;
            let by_reply = Difference::between(&input.name, our_replies, their_replies);
            by_reply.or_else(|| {
                let (ours, theirs) = (ours.get(number)?, theirs.get(number)?);
                let ours = delivery::below_fields(ours, 3);
                let theirs = delivery::below_fields(theirs, hops(input.port));
                Difference::between_stored(&input.name, ours, theirs)
            })
        });
    ComparisonResult::of(differences.collect())
}

/// The trace fields: Dovecot writes three, and Postfix one more.
fn hops(port: Port) -> usize {
    if port == Port::Lmtp { 3 } else { 4 }
}

/// Each has an address of its own, by which the test recognizes it.
fn inputs() -> Vec<Input> {
    let texts = TEXTS.map(|(name, text)| (format!("text-{name}"), text.as_bytes().to_vec()));
    let wires = |messages: Vec<Message>, name: &str, wire: fn(&[u8]) -> Vec<u8>| {
        let texts = messages
            .into_iter()
            .map(|message| (format!("{name}-{}", message.name), wire(&message.octets)));
        texts.collect::<Vec<_>>()
    };
    let mut all = wires(written(), "message", stuffed);
    all.extend(wires(refused(), "refused", <[u8]>::to_vec));
    all.extend(texts);
    let ports = [Port::Mx, Port::Submissions, Port::Lmtp];
    let pairs = ports
        .iter()
        .flat_map(|port| all.iter().map(move |text| (*port, text)));
    let inputs = pairs
        .enumerate()
        .map(|(number, (port, (name, wire)))| Input {
            name: format!("{}/{name}", label(port)),
            port,
            turns: turns(port, number, wire),
        });
    inputs.collect()
}

fn turns(port: Port, number: usize, wire: &[u8]) -> Vec<Vec<u8>> {
    let mut lines = vec![format!("{} client.example", hello(port))];
    if port == Port::Submissions {
        lines.push(LOGIN.to_owned());
    }
    lines.push("MAIL FROM:<bob@here.example> BODY=8BITMIME".to_owned());
    lines.push(format!("RCPT TO:<bob+{number}@here.example>"));
    lines.push("DATA".to_owned());
    let turns = lines.into_iter().map(|line| (line + "\r\n").into_bytes());
    turns.chain([[wire, b".\r\n"].concat()]).collect()
}

fn is_accepted(replies: &[Reply]) -> bool {
    let text = replies.iter().skip_while(|reply| reply.class != "3xx");
    text.skip(1).any(|reply| reply.class == "2xx")
}

/// Waits for this number of messages; returns each with the number in its address.
fn fetch(pop3: u16, wanted: usize) -> BTreeMap<usize, Vec<u8>> {
    Wait::up_to(DELIVERY_TIMEOUT).until_some(&format!("{wanted} messages"), || {
        let wire = Wire::connect(pop3).expect("the server listens");
        let mut maildrop = Maildrop::over(wire, "bob", "secret").expect("logs in");
        let count = maildrop.sizes().expect("lists").len();
        let messages = (1..=count).map(|number| maildrop.retrieve(number).expect("fetches"));
        let numbered = messages.filter_map(|message| Some((number(&message)?, message)));
        (count >= wanted).then(|| numbered.collect())
    })
}

/// The number in the address of the first `Delivered-To`.
fn number(message: &[u8]) -> Option<usize> {
    let head = String::from_utf8_lossy(&message[..message.len().min(1024)]).into_owned();
    let (_, address) = head.split_once("Delivered-To: bob+")?;
    address.split('@').next()?.parse().ok()
}
