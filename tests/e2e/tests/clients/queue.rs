//! Kills the server while it sends mail of its users to another server. Each message that was
//! answered with 250 must arrive, and at most one message on each open connection may arrive again.

use std::thread;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, MailReceiver, Port, Server, letter, say, settings, stuffed,
};

use crate::skip::{keeps, on_a_cluster};

const SENDER: &str = "bob@here.example";

/// The time limit for each part of the queue.
const ARRIVAL_TIMEOUT: Duration = Duration::from_mins(3);

/// The number of connections that fill the queue.
const SENDER_COUNT: usize = 4;

#[test]
fn kill_9_with_a_full_queue_loses_no_message_for_other_servers() {
    if !keeps() {
        return;
    }
    let receiver = MailReceiver::start();
    let mut server = sending_to(&receiver);
    let length = settings::queue_length();
    fill(&server, length);
    let kills = settings::crash_rounds() as usize;
    let mut may_repeat = 0;
    for kill in 0..kills {
        let answered = length * kill / kills;
        receiver.answer_until(answered);
        // The replies to these messages are delayed, so the server does not know that they have
        // arrived.
        receiver.wait_for(answered + 1, ARRIVAL_TIMEOUT);
        may_repeat += receiver.connections();
        server.kill();
        server.start_again();
    }
    receiver.answer_until(usize::MAX);
    receiver.wait_for(length, ARRIVAL_TIMEOUT);

    // Mail that waits after an orderly stop is sent before a new message.
    server.terminate();
    server.wait_until_ended();
    server.start_again();
    send(&server, &["the last one".to_owned()]);
    receiver.wait_for(length + 1, ARRIVAL_TIMEOUT);
    let repeated: usize = receiver.copies().values().map(|copies| copies - 1).sum();
    say(&format!(
        "{length} messages for another server, {kills} kills: 0 lost, {repeated} repeated, with \
         {may_repeat} connections open at the kills"
    ));
    assert!(repeated <= may_repeat, "{repeated} were repeated");
}

/// Two servers on one keyspace. The second one has no mail of its own to send.
#[test]
fn another_node_sends_the_mail_of_one_that_was_killed() {
    const QUEUE_LENGTH: usize = 20;
    const ANSWERED_MESSAGES: usize = 5;
    if !on_a_cluster() {
        return;
    }
    let receiver = MailReceiver::start();
    let killed = sending_to(&receiver);
    let (configuration, smarthost) = settings_for(&receiver);
    let other = killed.next_to(&configuration, &smarthost);
    let _other = other.expect("the store is on a cluster");
    fill(&killed, QUEUE_LENGTH);
    receiver.answer_until(ANSWERED_MESSAGES);
    receiver.wait_for(ANSWERED_MESSAGES + 1, ARRIVAL_TIMEOUT);
    let may_repeat = receiver.connections();
    killed.kill();
    receiver.answer_until(usize::MAX);
    receiver.wait_for(QUEUE_LENGTH, ARRIVAL_TIMEOUT);
    let repeated: usize = receiver.copies().values().map(|copies| copies - 1).sum();
    say(&format!(
        "{QUEUE_LENGTH} messages of a node that was killed: 0 lost, {repeated} repeated, with \
         {may_repeat} connections open at the kill"
    ));
    assert!(repeated <= may_repeat, "{repeated} were repeated");
}

/// Lets users send, and this server take all mail for others.
fn settings_for(receiver: &MailReceiver) -> (Configuration, String) {
    let configuration = Configuration {
        outbound: true,
        ..Configuration::default()
    };
    let smarthost = format!(
        "[outbound.smarthost]\nhost = \"127.0.0.1:{}\"\ntls = \"off\"\n",
        receiver.port()
    );
    (configuration, smarthost)
}

/// A server with a user, which hands all mail for others to this one.
fn sending_to(receiver: &MailReceiver) -> Server {
    let (configuration, smarthost) = settings_for(receiver);
    let server = Server::configured_with(&configuration, &smarthost);
    server.add_domain_with(SENDER);
    server
}

fn fill(server: &Server, length: usize) {
    let names: Vec<String> = (0..length)
        .map(|number| format!("queued-{number}"))
        .collect();
    thread::scope(|scope| {
        for part in names.chunks(length.div_ceil(SENDER_COUNT).max(1)) {
            scope.spawn(|| send(server, part));
        }
    });
}

fn send(server: &Server, names: &[String]) {
    let port = server.port(Port::Submissions);
    let mut conversation = Conversation::log_in(port, SENDER).expect("logs in");
    for (seed, name) in (0..).zip(names) {
        let message = stuffed(&letter(SENDER, name, 3000, seed));
        let (from, to) = (format!("<{SENDER}>"), "<ann@far.example>");
        let reply = conversation.hand_over(&from, to, &message);
        let reply = reply.expect("mail for other servers is accepted");
        assert!(reply.starts_with("250"), "{reply}");
    }
}
