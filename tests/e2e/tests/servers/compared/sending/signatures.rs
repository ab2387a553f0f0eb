//! Verifies the DKIM signatures of cassmail with dkimpy: as the messages have arrived, and after
//! Postfix has relayed them, as a smarthost or the gateway of a recipient does.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use cassmail_sending_cases::{DOMAIN, OTHER_DOMAIN, ReceivedMessage, cases};
use cassmail_testbed::{run, say, stuffed};

use super::cassmail::PublicKey;
use super::internet::Internet;
use super::postfix::SendingPostfix;
use super::{STEP_TIMEOUT, WAIT};

/// Prints the names of the files in a folder whose signature is valid.
const VERIFY: &str = "../../crates/dkim/tests/signatures/verify.py";

/// A message with a name for people, which can also be that of a file.
type NamedMessage = (String, Arc<ReceivedMessage>);

/// The names of those messages of users and reports of cassmail that have no valid signature.
pub(super) fn broken(internet: &Internet, layers: PathBuf, key: &PublicKey) -> Vec<String> {
    let received = internet.servers.received().into_iter().enumerate();
    let own: Vec<NamedMessage> = received
        .filter_map(|(number, message)| Some((format!("{number} {}", name(&message)?), message)))
        .collect();
    let relayed = relay(&own, internet, layers);
    let (count, all) = (own.len(), [own, relayed].concat());
    let broken = invalid(&all, key);
    say(&format!(
        "sending: {count} signatures, each also behind Postfix, {} do not verify",
        broken.len()
    ));
    broken
}

/// The case of a message that cassmail has to sign; none for forwarded mail.
fn name(message: &ReceivedMessage) -> Option<String> {
    let sender = message.mail_argument.split(['<', '>']).nth(1)?;
    if sender.is_empty() {
        return Some(format!("report to {}", message.recipients.concat()));
    }
    let case = cases().iter().find(|case| case.sender() == sender);
    let case = case.filter(|_| sender.ends_with(DOMAIN))?;
    Some(case.name.replace('/', " "))
}

/// Lets Postfix relay each message, and returns them as the next server has got them.
fn relay(messages: &[NamedMessage], internet: &Internet, layers: PathBuf) -> Vec<NamedMessage> {
    let _postfix = SendingPostfix::start(layers, internet);
    let recipient = |number: usize| format!("relayed{number}@{OTHER_DOMAIN}");
    let mut conversation = SendingPostfix::connect();
    for (number, (name, message)) in messages.iter().enumerate() {
        let (to, text) = (format!("<{}>", recipient(number)), stuffed(&message.text));
        let reply = conversation.hand_over(&message.mail_argument, &to, &text);
        assert!(reply.is_ok_and(|reply| reply.starts_with("250")), "{name}");
    }
    WAIT.until_some("relayed mail", || {
        let received = internet.servers.received();
        let relayed = |(number, (name, _)): (usize, &NamedMessage)| {
            let to = [recipient(number)];
            let message = received.iter().find(|message| message.recipients == to)?;
            Some((format!("{name} behind Postfix"), Arc::clone(message)))
        };
        messages.iter().enumerate().map(relayed).collect()
    })
}

/// The names of the messages that dkimpy does not verify.
fn invalid(messages: &[NamedMessage], key: &PublicKey) -> Vec<String> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [texts, keys] = ["messages", "keys"].map(|name| folder.path().join(name));
    fs::create_dir(&texts).expect("a temporary folder");
    fs::write(&keys, format!("{} {}\n", key.name, key.record)).expect("free disk space");
    for (name, message) in messages {
        fs::write(texts.join(name), &message.text).expect("free disk space");
    }
    // Debian's Python, which has Debian's packages.
    let mut python = Command::new("/usr/bin/python3");
    let valid = run(python.arg(VERIFY).args([texts, keys]), b"", STEP_TIMEOUT).assert_success();
    let valid = valid.text();
    let names = messages.iter().map(|(name, _)| name.clone());
    let is_invalid = |name: &String| !valid.lines().any(|line| line == name);
    names.filter(is_invalid).collect()
}
