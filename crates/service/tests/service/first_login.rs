//! The first login of an account is checked on the old server of its domain, and imports its
//! mailbox.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Moment, Uidl, UnixTime};
use cassmail_pop3::client::{Failure, Login, Options, Session, TlsUse};
use cassmail_service::administration::accounts::{AccountRequest, NewPassword};
use cassmail_service::{
    FetchHandler, Importer, OldMailbox, OldServerSession, OldServers, ServerUrl,
};
use cassmail_store::directory::{AccountState, Quota};
use cassmail_wire::{CloseReason, Handler as _, ProtocolSession as _, Rate, Step};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::node::{PASSWORD, TestNode, address, let_others_work};

const ANN: &str = "ann@here.example";

/// What the server does instead of the right answer to a command.
#[derive(Clone, Copy)]
enum Fault {
    /// The server answers only after [`ScriptedServer::wake`].
    Hang,
    /// The server sends this and closes the connection.
    Cut(&'static str),
    /// The server sends this.
    Say(&'static str),
}

/// An old server without sockets, with one mailbox.
#[derive(Default)]
struct ScriptedServer {
    unique_ids: Mutex<Vec<String>>,
    faults: Mutex<HashMap<&'static str, Fault>>,
    awake: Notify,
    /// All lines that it got.
    lines: Mutex<Vec<String>>,
}

impl ScriptedServer {
    fn with(unique_ids: &[&str]) -> Arc<Self> {
        let server = Self::default();
        for unique_id in unique_ids {
            server.add(unique_id);
        }
        Arc::new(server)
    }

    fn add(&self, unique_id: &str) {
        self.unique_ids.lock().push(unique_id.to_owned());
    }

    fn fail_at(&self, command: &'static str, fault: Fault) {
        self.faults.lock().insert(command, fault);
    }

    fn recover(&self) {
        self.faults.lock().clear();
    }

    /// Lets it answer what it did not answer before.
    async fn wake(&self) {
        self.recover();
        self.awake.notify_waiters();
        let_others_work().await;
    }

    fn count(&self, start: &str) -> usize {
        let lines = self.lines.lock();
        lines.iter().filter(|line| line.starts_with(start)).count()
    }

    /// What it sends, and whether it closes the connection then.
    async fn answer(&self, line: &str) -> (String, bool) {
        self.lines.lock().push(line.to_owned());
        let (command, argument) = line.split_once(' ').unwrap_or((line, ""));
        let fault = self.faults.lock().get(command).copied();
        match fault {
            None => {}
            Some(Fault::Hang) => self.awake.notified().await,
            Some(Fault::Cut(text)) => return (text.to_owned(), true),
            Some(Fault::Say(text)) => return (text.to_owned(), false),
        }
        (self.right_answer(command, argument), false)
    }

    fn right_answer(&self, command: &str, argument: &str) -> String {
        let unique_ids = self.unique_ids.lock();
        match command {
            "CAPA" => "+OK\r\nPIPELINING\r\n.\r\n".to_owned(),
            "PASS" if argument != PASSWORD => "-ERR [AUTH] no\r\n".to_owned(),
            "UIDL" => {
                let ids = unique_ids.iter().enumerate();
                let lines = ids.map(|(at, unique_id)| format!("{} {unique_id}\r\n", at + 1));
                format!("+OK\r\n{}.\r\n", lines.collect::<String>())
            }
            "RETR" => {
                let at: usize = argument.parse().unwrap();
                format!(
                    "+OK\r\nReceived: by old; Mon, 2 Nov 2020 08:{at:02}:00 +0000\r\n\
                     Subject: {}\r\n\r\ntext\r\n.\r\n",
                    unique_ids[at - 1]
                )
            }
            _ => "+OK\r\n".to_owned(),
        }
    }

    async fn serve(&self, login: Login, handler: &mut FetchHandler) -> Result<(), Failure> {
        let mut session = Session::new(Options {
            tls: TlsUse::Never,
            login,
            timeout: Duration::from_mins(1),
        });
        session.tick(Moment::default());
        session.receive(b"+OK\r\n");
        loop {
            let mut output = Vec::new();
            let step = session.next(&mut output);
            for line in String::from_utf8(output).unwrap().lines() {
                let (answer, closes) = self.answer(line).await;
                session.receive(answer.as_bytes());
                if closes {
                    session.peer_closed();
                    break;
                }
            }
            match step {
                Step::Ask(question) => session.answer(handler.answer(question).await),
                Step::Body(piece) => handler.body(piece).await,
                Step::Close(CloseReason::Quit) => return Ok(()),
                Step::Close(_) => return Err(session.failure().unwrap().clone()),
                Step::Idle { .. } | Step::Flush => {}
                Step::StartTls | Step::Note(_) => panic!("not expected"),
            }
        }
    }
}

/// Each connection leads to the same server.
struct Connections(Arc<ScriptedServer>);

impl OldServers for Connections {
    fn run<'a>(
        &'a self,
        _server: &'a ServerUrl,
        login: Login,
        mut handler: FetchHandler,
    ) -> OldServerSession<'a> {
        Box::pin(async move {
            let result = self.0.serve(login, &mut handler).await;
            (handler, result)
        })
    }
}

/// A node whose domain has this old server, and ann without a password.
async fn node_with(server: &Arc<ScriptedServer>) -> TestNode {
    let node = TestNode::adjusted(|options| {
        options.logins.throttle.per_account = Rate::per_hour(3);
    })
    .await;
    node.old_mailboxes
        .connect_with(Arc::new(Connections(Arc::clone(server))));
    set_old_server(&node, Some("pop3s://pop.old.example")).await;
    let request = AccountRequest {
        address: address(ANN),
        password: NewPassword::Hash("*".to_owned()),
        state: AccountState::Enabled,
        quota: Quota::default(),
        awaits_import: true,
        logins_disabled: false,
    };
    node.administration.create_account(request).await.unwrap();
    node
}

async fn set_old_server(node: &TestNode, url: Option<&str>) {
    let url = url.map(|url| url.parse().unwrap());
    let domain = "here.example".parse().unwrap();
    let set = node.administration.set_old_server(domain, url);
    set.await.unwrap();
}

/// The answers to a login of ann and UIDL.
async fn log_in(node: &TestNode, password: &str) -> String {
    let input = format!("USER {ANN}\r\nPASS {password}\r\nUIDL\r\nQUIT\r\n");
    node.pop3(input.as_bytes()).await
}

/// The unique IDs that ann's mail program sees.
async fn listed(node: &TestNode) -> Vec<String> {
    let answers = log_in(node, PASSWORD).await;
    let lines = answers.lines().skip_while(|line| !line.starts_with("1 "));
    let lines = lines.take_while(|line| *line != ".");
    lines
        .map(|line| line.split_once(' ').unwrap().1.to_owned())
        .collect()
}

async fn account(node: &TestNode) -> AccountId {
    let found = node.directory.account(&address(ANN)).await;
    found.unwrap().unwrap()
}

#[tokio::test]
async fn the_first_login_imports_the_mailbox_and_keeps_the_password() {
    let server = ScriptedServer::with(&["c", "a", "b"]);
    let node = node_with(&server).await;
    assert_eq!(listed(&node).await, ["c", "a", "b"]);
    assert_eq!(server.count("PASS"), 1);
    assert!(node.maildrop(ANN).await[0].ends_with("Subject: c\r\n\r\ntext\r\n"));

    server.fail_at("PASS", Fault::Say("-ERR gone\r\n"));
    assert_eq!(listed(&node).await, ["c", "a", "b"]);
    let refused = log_in(&node, "another").await;
    assert!(refused.contains("-ERR [AUTH] "), "{refused}");
    assert_eq!(server.count("PASS"), 1, "the password is known here");
    let (_, credentials) = node
        .store
        .account(account(&node).await)
        .await
        .unwrap()
        .unwrap();
    assert!(credentials.password_hash.starts_with("$argon2id$"));
    assert!(credentials.scram_sha_256.is_some());
}

#[tokio::test]
async fn nothing_is_removed_on_the_old_server() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    listed(&node).await;
    assert_eq!((server.count("DELE"), server.count("QUIT")), (0, 0));
}

#[tokio::test]
async fn later_logins_fetch_new_mail_until_the_domain_has_no_old_server() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    assert_eq!(listed(&node).await, ["a"]);
    server.add("b");
    node.advance(Duration::from_mins(2));
    assert_eq!(listed(&node).await, ["a", "b"]);

    let input = format!("USER {ANN}\r\nPASS {PASSWORD}\r\nDELE 1\r\nQUIT\r\n");
    node.pop3(input.as_bytes()).await;
    node.advance(Duration::from_mins(2));
    assert_eq!(
        listed(&node).await,
        ["b"],
        "what was removed here does not come back"
    );

    set_old_server(&node, None).await;
    server.add("c");
    node.advance(Duration::from_mins(2));
    assert_eq!(listed(&node).await, ["b"]);
}

#[tokio::test]
async fn a_wrong_password_is_refused_and_asked_for_only_once() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    for _ in 0..5 {
        let refused = log_in(&node, "wrong").await;
        assert!(refused.contains("-ERR [AUTH] "), "{refused}");
    }
    assert_eq!(server.count("PASS"), 1);
    assert_eq!(listed(&node).await, ["a"]);
}

#[tokio::test]
async fn a_throttled_login_does_not_reach_the_old_server() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    for guess in 0..10 {
        log_in(&node, &format!("guess {guess}")).await;
    }
    assert_eq!(server.count("PASS"), 3);
}

#[tokio::test]
async fn an_account_that_awaits_no_import_is_not_opened_by_the_old_server() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    let (erin, none) = (
        address("erin@here.example"),
        NewPassword::Hash("*".to_owned()),
    );
    node.administration.add_account(&erin, none).await.unwrap();
    let input = format!("USER {erin}\r\nPASS {PASSWORD}\r\nQUIT\r\n");
    let refused = node.pop3(input.as_bytes()).await;
    assert!(refused.contains("-ERR [AUTH] "), "{refused}");
    assert_eq!(server.count("USER"), 0);
}

#[tokio::test]
async fn guesses_that_the_old_server_does_not_judge_are_counted() {
    for fault in [Fault::Say("-ERR [SYS/TEMP] busy\r\n"), Fault::Hang] {
        let server = ScriptedServer::with(&["a"]);
        let node = node_with(&server).await;
        server.fail_at("PASS", fault);
        for guess in 0..10 {
            log_in(&node, &format!("guess {guess}")).await;
        }
        assert_eq!(server.count("PASS"), 3);
    }
}

#[tokio::test]
async fn few_logins_of_an_account_wait_for_a_server_that_hangs() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    server.fail_at("PASS", Fault::Hang);
    for _ in 0..10 {
        log_in(&node, PASSWORD).await;
    }
    assert_eq!(server.count("PASS"), 4);
}

/// RFC 3206 6.
#[tokio::test]
async fn a_password_that_was_refused_without_a_code_is_tried_again_after_a_minute() {
    for (reply, answer) in [
        ("-ERR maildrop is locked\r\n", "-ERR [SYS/TEMP] "),
        ("-ERR no\r\n", "-ERR [AUTH] "),
    ] {
        let server = ScriptedServer::with(&["a"]);
        let node = node_with(&server).await;
        server.fail_at("PASS", Fault::Say(reply));
        for _ in 0..2 {
            let refused = log_in(&node, PASSWORD).await;
            assert!(refused.contains(answer), "{refused}");
        }
        assert_eq!(server.count("PASS"), 1);
        server.recover();
        node.advance(Duration::from_mins(1));
        assert_eq!(listed(&node).await, ["a"]);
    }
}

#[tokio::test]
async fn a_password_that_is_always_refused_without_a_code_is_tried_less_and_less() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    server.fail_at("PASS", Fault::Say("-ERR no\r\n"));
    for _ in 0..60 {
        log_in(&node, "old").await;
        node.advance(Duration::from_mins(1));
    }
    // After 0, 1, 3, 7, 15 and 31 minutes.
    assert_eq!(server.count("PASS"), 6);
}

#[tokio::test]
async fn a_server_that_hangs_delays_the_first_login_for_half_a_minute() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    server.fail_at("PASS", Fault::Hang);
    let refused = log_in(&node, PASSWORD).await;
    assert!(refused.contains("-ERR [SYS/TEMP] "), "{refused}");
    let slept = node.clock.slept.lock().clone();
    assert_eq!(slept.first(), Some(&Duration::from_secs(30)));
    server.wake().await;
    assert_eq!(listed(&node).await, ["a"]);
}

#[tokio::test]
async fn an_import_that_takes_long_goes_on_after_the_login() {
    let server = ScriptedServer::with(&["a", "b"]);
    let node = node_with(&server).await;
    server.fail_at("RETR", Fault::Hang);
    let refused = log_in(&node, PASSWORD).await;
    assert!(refused.contains("-ERR [SYS/TEMP] "), "{refused}");
    let slept = node.clock.slept.lock().clone();
    let pauses = slept.iter().filter(|slept| slept.as_secs() <= 1);
    assert_eq!(pauses.sum::<Duration>(), Duration::from_secs(45));
    server.wake().await;
    assert_eq!(listed(&node).await, ["a", "b"]);
    assert_eq!(
        server.count("PASS"),
        1,
        "the first session has fetched everything"
    );
}

#[tokio::test]
async fn a_cut_connection_loses_nothing_and_the_next_login_continues() {
    let server = ScriptedServer::with(&["a", "b", "c"]);
    let node = node_with(&server).await;
    server.fail_at("RETR", Fault::Cut("+OK\r\nSubject: half a mess"));
    let refused = log_in(&node, PASSWORD).await;
    assert!(refused.contains("-ERR [SYS/TEMP] "), "{refused}");
    assert!(
        node.maildrop(ANN).await.is_empty(),
        "half a message is none"
    );
    server.recover();
    assert_eq!(listed(&node).await, ["a", "b", "c"]);
}

#[tokio::test]
async fn a_server_that_lies_does_no_harm() {
    // Two messages with one ID, and one that it lists and does not have.
    let server = ScriptedServer::with(&["a", "a"]);
    let node = node_with(&server).await;
    server.fail_at("UIDL", Fault::Say("+OK\r\nnonsense\r\n.\r\n"));
    let refused = log_in(&node, PASSWORD).await;
    assert!(refused.contains("-ERR [SYS/TEMP] "), "{refused}");
    server.recover();
    assert_eq!(listed(&node).await, ["a", "a-2"]);

    server.add("gone");
    server.fail_at("RETR", Fault::Say("-ERR no such message\r\n"));
    node.advance(Duration::from_mins(2));
    assert_eq!(listed(&node).await, ["a", "a-2"]);
    // An empty list must not empty the mailbox.
    server.fail_at("UIDL", Fault::Say("+OK\r\n.\r\n"));
    node.advance(Duration::from_mins(2));
    assert_eq!(listed(&node).await, ["a", "a-2"]);
}

#[tokio::test]
async fn two_nodes_that_import_at_once_list_nothing_twice() {
    let unique_ids: Vec<String> = (0..50).map(|number| format!("id-{number}")).collect();
    let unique_ids: Vec<&str> = unique_ids.iter().map(String::as_str).collect();
    let server = ScriptedServer::with(&unique_ids);
    let first = node_with(&server).await;
    let second = TestNode::beside(&first);
    second
        .old_mailboxes
        .connect_with(Arc::new(Connections(Arc::clone(&server))));
    second.old_mailboxes.reload().await.unwrap();
    let (one, other) = tokio::join!(listed(&first), listed(&second));
    assert_eq!(one, unique_ids);
    assert_eq!(other, unique_ids);
}

/// A node starts although it cannot list the domains, when a range of the ring has no quorum.
#[tokio::test]
async fn a_node_that_has_never_listed_the_domains_finds_the_old_server() {
    let server = ScriptedServer::with(&["a"]);
    let node = TestNode::beside(&node_with(&server).await);
    node.old_mailboxes
        .connect_with(Arc::new(Connections(Arc::clone(&server))));
    assert_eq!(listed(&node).await, ["a"]);
}

#[tokio::test]
async fn a_password_that_was_set_here_is_not_sent_to_the_old_server() {
    let server = ScriptedServer::with(&["a"]);
    let node = node_with(&server).await;
    let input = format!("USER bob@here.example\r\nPASS {PASSWORD}\r\nQUIT\r\n");
    let answers = node.pop3(input.as_bytes()).await;
    assert!(!answers.contains("-ERR"), "{answers}");
    assert_eq!(server.count("PASS"), 0);
}

/// SCRAM proves that a client knows the password, and does not show it.
#[tokio::test]
async fn scram_is_not_offered_while_a_domain_has_an_old_server() {
    let node = node_with(&ScriptedServer::with(&[])).await;
    assert!(!node.pop3_service.can_offer_scram());
    set_old_server(&node, None).await;
    assert!(node.pop3_service.can_offer_scram());
}

/// Imports files for ann. The first message is the one that a server has at its first place.
async fn import_files(node: &TestNode, unique_ids: &[&str], is_whole: bool) {
    let importer = Importer::new(node.administration.clone(), node.retention_worker.clone());
    let ann = address(ANN);
    let ids: Vec<Uidl> = unique_ids.iter().map(|id| id.parse().unwrap()).collect();
    let files = OldMailbox {
        source: "files".to_owned(),
        messages: ids.iter().cloned().map(Into::into).collect(),
        is_whole,
        ..OldMailbox::default()
    };
    importer.begin(&ann, &files).await.unwrap();
    for (place, id) in (0..).zip(ids) {
        let text =
            format!("Received: by old; Mon, 2 Nov 2020 08:01:00 +0000\r\nSubject: {id}\r\n\r\n");
        let time = UnixTime::from_micros(1_600_000_000_000_000 + place);
        let mut message = importer.message(&ann, id, time).await.unwrap();
        message.write(text.into()).await.unwrap();
        importer.commit(message).await.unwrap();
    }
}

#[tokio::test]
async fn a_login_does_not_trust_the_counters_of_another_source() {
    for is_refused_first in [false, true] {
        let server = ScriptedServer::with(&["1", "2", "3"]);
        let node = node_with(&server).await;
        import_files(&node, &["1", "2", "3"], false).await;
        if is_refused_first {
            server.fail_at("RETR", Fault::Say("-ERR not now\r\n"));
            assert_eq!(listed(&node).await, ["1", "2", "3"]);
            server.recover();
            node.advance(Duration::from_mins(2));
        }
        let expected = ["1", "2", "3", "2-2", "3-2"];
        assert_eq!(listed(&node).await, expected);
        let read = server.count("RETR");
        node.advance(Duration::from_mins(2));
        assert_eq!(listed(&node).await, expected);
        assert_eq!(
            server.count("RETR"),
            read,
            "a later login reads nothing again"
        );
    }
}

#[tokio::test]
async fn the_first_login_removes_only_what_came_from_the_files_of_the_same_mailbox() {
    for (shared, is_whole, is_removed) in [
        ("0000000100000010", true, true),
        ("0000000100000010", false, false),
        ("1", true, false),
    ] {
        let node = node_with(&ScriptedServer::with(&[shared])).await;
        import_files(&node, &[shared, "gone"], is_whole).await;
        assert_eq!(listed(&node).await.len(), 2 - usize::from(is_removed));
    }
}
