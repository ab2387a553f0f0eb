//! With a store on Cassandra, users can send to other servers, and restarts lose none of that mail.
//! The nodes have their default times.

use std::fs;
use std::thread;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, MailReceiver, Port, Server, Wait, letter, settings, stuffed,
};

use crate::timeouts::TimeoutProxy;

const SENDER: &str = "bob@here.example";

/// The messages that wait on each of two nodes.
const QUEUED_MESSAGE_COUNT: usize = 12;

/// What `cassmail queue` prints if all nodes have answered.
const NOTHING_WAITS: &str = "no mail waits for other servers";

/// Much longer than a takeover takes.
const ARRIVAL_TIMEOUT: Duration = Duration::from_mins(5);

/// Two nodes on one keyspace, which hand all mail for others to one receiver.
struct Pair {
    /// The one that has the keyspace comes last, since it has to end last.
    nodes: [Server; 2],
    receiver: MailReceiver,
}

impl Pair {
    fn start() -> Self {
        assert!(
            settings::cluster().is_some(),
            "CASSMAIL_STORE must be cassandra"
        );
        let receiver = MailReceiver::start();
        receiver.answer_until(usize::MAX);
        let configuration = Configuration {
            outbound: true,
            ..Configuration::default()
        };
        let port = receiver.port();
        let smarthost =
            format!("[outbound.smarthost]\nhost = \"127.0.0.1:{port}\"\ntls = \"off\"\n");
        let first = Server::configured_with(&configuration, &smarthost);
        first.add_domain_with(SENDER);
        let second = first.next_to(&configuration, &smarthost);
        let nodes = [second.expect("the store is on a cluster"), first];
        Self { nodes, receiver }
    }

    /// Submits this many messages on each node.
    fn submit(&self, count: usize) {
        for (place, node) in self.nodes.iter().enumerate() {
            let port = node.port(Port::Submissions);
            let mut user = Conversation::log_in(port, SENDER).expect("a login");
            for number in 0..count {
                let message = stuffed(&letter(SENDER, &format!("{place}-{number}"), 3000, 1));
                let reply = user.hand_over(&format!("<{SENDER}>"), "<ann@far.example>", &message);
                let reply = reply.expect("the recipient is accepted");
                assert!(reply.starts_with("250"), "{reply}");
            }
        }
    }

    /// Stops a node in order, and starts it again at once.
    fn restart(&mut self, place: usize) {
        let node = &mut self.nodes[place];
        node.terminate();
        node.wait_until_ended();
        node.start_again();
    }

    /// Lets both nodes reach Cassandra through a proxy.
    fn add_proxy(&mut self) -> TimeoutProxy {
        let direct = &crate::contact_points()[0];
        let proxy = TimeoutProxy::start(direct.parse().expect("an address with a port"));
        for place in 0..self.nodes.len() {
            let file = self.nodes[place].folder().join("cassmail.toml");
            let text = fs::read_to_string(&file).expect("the configuration");
            let text = text.replace(direct, &proxy.address.to_string());
            fs::write(file, text).expect("the configuration");
            self.restart(place);
        }
        proxy
    }

    /// Lets the receiver accept mail, and waits until no node has any.
    fn assert_each_arrives_once(&self, messages: usize) {
        self.receiver.defer(false);
        let wait = Wait::up_to(ARRIVAL_TIMEOUT).every(Duration::from_secs(2));
        let is_idle = |node: &Server| node.command(&["queue"], "").stderr.trim() == NOTHING_WAITS;
        let has_arrived = wait.is_met(|| {
            if self.receiver.copies().len() >= messages && self.nodes.iter().all(is_idle) {
                return true;
            }
            for node in &self.nodes {
                node.administer(&["queue", "retry", "--all"], "");
            }
            false
        });
        let copies = self.receiver.copies();
        assert!(has_arrived, "arrived: {copies:?}");
        assert!(copies.values().all(|copies| *copies == 1), "{copies:?}");
    }
}

#[test]
fn a_recipient_at_another_server_is_accepted_and_gets_the_message() {
    let pair = Pair::start();
    pair.submit(1);
    pair.receiver.wait_for(2, ARRIVAL_TIMEOUT);
}

/// Seconds between restarts, so that the next one comes before, during and after the takeover.
const RESTART_DELAY_SECONDS: [u64; 6] = [12, 0, 25, 5, 12, 25];

#[test]
fn after_six_restarts_in_turns_each_message_arrives_once() {
    let mut pair = Pair::start();
    pair.receiver.defer(true);
    pair.submit(QUEUED_MESSAGE_COUNT);
    for (turn, pause) in RESTART_DELAY_SECONDS.into_iter().enumerate() {
        pair.restart(turn % 2);
        thread::sleep(Duration::from_secs(pause));
    }
    pair.assert_each_arrives_once(2 * QUEUED_MESSAGE_COUNT);
}

#[test]
fn after_six_restarts_with_writes_that_time_out_and_take_effect_each_message_arrives_once() {
    let mut pair = Pair::start();
    let proxy = pair.add_proxy();
    pair.receiver.defer(true);
    pair.submit(QUEUED_MESSAGE_COUNT);
    for (turn, pause) in RESTART_DELAY_SECONDS.into_iter().enumerate() {
        pair.restart(turn % 2);
        proxy.set(true);
        // At times longer than a node repeats one write.
        thread::sleep(Duration::from_secs(pause + 10));
        proxy.set(false);
    }
    assert!(proxy.timeouts() > 0);
    pair.assert_each_arrives_once(2 * QUEUED_MESSAGE_COUNT);
}
