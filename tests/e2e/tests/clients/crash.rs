//! Stops or kills the server under load. Each message that was answered with 250 must be there,
//! whole and once; each other message once or not at all; and nothing else.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use cassmail_testbed::{Conversation, Maildrop, Message, Port, Server, delivery, large, settings};

use crate::skip::keeps;

/// The recipients; two senders write to each at the same time.
const RECIPIENTS: [&str; 8] = [
    "alice", "bob", "carol", "dave", "alice", "bob", "carol", "dave",
];

/// The number of replies before the server is stopped.
const REPLIES_BEFORE_STOP: usize = 120;

#[test]
fn sigterm_under_load_keeps_every_message_that_was_answered_250() {
    if !keeps() {
        return;
    }
    let mut server = Server::plain();
    let sent_mail = under_load(&server, 0, |server| {
        server.terminate();
        server.wait_until_ended();
    });
    server.start_again();
    sent_mail.assert_kept(&server);
}

#[test]
fn kill_9_under_load_loses_no_message_that_was_answered_250() {
    if !keeps() {
        return;
    }
    let mut server = Server::plain();
    let mut sent_mail = SentMail::default();
    for round in 1..=settings::crash_rounds() {
        sent_mail.join(under_load(&server, round, Server::kill));
        server.start_again();
        sent_mail.assert_kept(&server);
    }
}

/// What the senders know of their messages.
#[derive(Default)]
struct SentMail {
    /// By name: the recipient, the text, and whether the reply was 250.
    messages: BTreeMap<String, (&'static str, Vec<u8>, DeliveryAnswer)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum DeliveryAnswer {
    Accepted,
    Unknown,
}

impl SentMail {
    fn join(&mut self, other: Self) {
        self.messages.extend(other.messages);
    }

    fn assert_kept(&self, server: &Server) {
        for account in ["alice", "bob", "carol", "dave"] {
            let mut maildrop = Maildrop::open(server.port(Port::Pop3), account).expect("logs in");
            let stored = maildrop
                .retrieve_all()
                .expect("every listed message can be fetched");
            self.assert_mailbox(account, &stored);
        }
    }

    fn assert_mailbox(&self, account: &str, stored: &[Vec<u8>]) {
        let mut copies: BTreeMap<&str, usize> = BTreeMap::new();
        for fetched in stored {
            let name = subject(fetched);
            let (to, sent, _) = self.messages.get(&name).expect("nothing else is there");
            assert_eq!(*to, account, "{name}");
            delivery::unchanged(sent, fetched).expect("whole");
            let (name, _) = self.messages.get_key_value(&name).expect("found above");
            *copies.entry(name).or_default() += 1;
        }
        for (name, (to, _, answer)) in &self.messages {
            let copies = copies.get(name.as_str()).copied().unwrap_or(0);
            assert!(copies <= 1, "{name} is there {copies} times");
            let wanted = *to == account && *answer == DeliveryAnswer::Accepted;
            assert!(
                !wanted || copies == 1,
                "{name} was answered 250 and is gone"
            );
        }
    }
}

fn under_load(server: &Server, round: u32, end: impl FnOnce(&Server)) -> SentMail {
    let (accepted, count) = sync_channel(REPLIES_BEFORE_STOP);
    let port = server.port(Port::Mx);
    thread::scope(|scope| {
        let senders: Vec<_> = (0..)
            .zip(RECIPIENTS)
            .map(|(sender, to)| {
                let accepted = accepted.clone();
                scope.spawn(move || send_until_the_end(port, to, round * 100 + sender, &accepted))
            })
            .collect();
        drop(accepted);
        // The senders work as long as the server runs, so it has to end even if the test fails
        // here.
        let _ended = KillOnDrop(server);
        wait_for(&count);
        end(server);
        // The channel is closed, so waiting senders end.
        drop(count);
        let mut sent_mail = SentMail::default();
        for sender in senders {
            sent_mail.join(sender.join().expect("senders do not panic"));
        }
        sent_mail
    })
}

struct KillOnDrop<'a>(&'a Server);

impl Drop for KillOnDrop<'_> {
    fn drop(&mut self) {
        self.0.kill();
    }
}

fn wait_for(count: &Receiver<()>) {
    for _ in 0..REPLIES_BEFORE_STOP {
        count
            .recv_timeout(Duration::from_mins(1))
            .expect("mail is accepted within a minute");
    }
}

/// Sends small and larger messages on one connection until it breaks or is closed with 421.
fn send_until_the_end(
    port: u16,
    to: &'static str,
    sender: u32,
    accepted: &SyncSender<()>,
) -> SentMail {
    let mut sent_mail = SentMail::default();
    let Ok(mut conversation) = Conversation::open(port) else {
        return sent_mail;
    };
    for number in 0_u32.. {
        let Message { name, octets } = message(sender, number);
        let reply = conversation.offer(to, &octets);
        let goes_on = reply.as_ref().is_ok_and(|reply| reply.starts_with("250"));
        let answer = if goes_on {
            DeliveryAnswer::Accepted
        } else {
            DeliveryAnswer::Unknown
        };
        sent_mail.messages.insert(name, (to, octets, answer));
        if !goes_on {
            return sent_mail;
        }
        // The other side has stopped counting, so the server is about to end; only the end of this
        // connection matters now.
        let _ = accepted.try_send(());
    }
    sent_mail
}

fn message(sender: u32, number: u32) -> Message {
    let octets = if number % 16 == 15 { 300_000 } else { 3000 };
    let seed = u64::from(sender) << 32 | u64::from(number);
    large(&format!("load-{sender}-{number}"), octets, seed)
}

fn subject(fetched: &[u8]) -> String {
    let text = String::from_utf8_lossy(fetched);
    let mut lines = text.lines();
    lines
        .find_map(|line| line.strip_prefix("Subject: ").map(str::to_owned))
        .expect("has a subject")
}
