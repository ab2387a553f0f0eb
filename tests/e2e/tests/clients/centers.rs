//! Two servers in two data centers on one keyspace: a change at one has an effect at the other.

use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, MailReceiver, Maildrop, PASSWORD, Port, Server, Wait, Wire, ask,
    ask_with,
};

use crate::skip::in_two_centers;

const BOB: &str = "bob@here.example";

/// The pause between two polls: the other server needs seconds, and other tests run meanwhile.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The servers in both data centers, and the account bob, which is created in the first one.
fn settled(more: &str) -> Option<(Server, Server)> {
    settled_as(&Configuration::default(), more)
}

/// Starts the servers in both data centers with this configuration, and creates the account bob.
fn settled_as(configuration: &Configuration, more: &str) -> Option<(Server, Server)> {
    let (near, far) = in_two_centers(configuration, more)?;
    near.add_domain_with(BOB);
    Some((near, far))
}

fn api(server: &Server) -> Wire {
    Wire::connect(server.port(Port::ApiInClear)).expect("a connection")
}

/// The response of the API to a GET with this token.
fn look(server: &Server, path: &str, token: &str) -> String {
    let answer = ask(api(server), &format!("GET {path}"), token);
    assert!(answer.starts_with("HTTP/1.1 200 OK\r\n"), "{answer}");
    answer
}

fn tag(answer: &str) -> &str {
    let lines = answer.lines().take_while(|line| !line.is_empty());
    let mut tags = lines.filter_map(|line| line.strip_prefix("etag: "));
    tags.next().expect("an ETag")
}

/// Enables or disables bob, as the entity tag requires; returns the status line.
fn put_state(server: &Server, token: &str, tag: &str, state: &str) -> String {
    let request = format!("PUT /v1/accounts/{BOB}/state");
    let body = format!("{{\"state\":\"{state}\"}}");
    let answer = ask_with(
        api(server),
        &request,
        token,
        &format!("If-Match: {tag}\r\n"),
        &body,
    );
    answer.lines().next().expect("a status line").to_owned()
}

/// Sends a small message to bob; returns the last reply.
fn offer(server: &Server) -> String {
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    let message = b"Message-ID: <1@far.example>\r\nSubject: hello\r\n\r\nhello\r\n";
    match conversation.offer_to(BOB, message) {
        Ok(reply) => reply,
        Err(refused) => refused.to_string(),
    }
}

fn maildrop(server: &Server) -> Maildrop {
    let wire = Wire::connect(server.port(Port::Pop3)).expect("a greeting");
    Maildrop::over(wire, BOB, PASSWORD).expect("logs in")
}

/// The trace of a message, an address or a `Message-ID`; perhaps still empty.
fn trace(server: &Server, what: &str) -> String {
    let ended = server.command(&["message", "trace", what], "");
    ended.text() + &ended.stderr
}

/// Polls until the response is as expected.
#[track_caller]
fn in_time(question: impl Fn() -> String, is_wanted: impl Fn(&str) -> bool) {
    let mut answer = String::new();
    let wait = Wait::up_to(Duration::from_mins(2)).every(POLL_INTERVAL);
    let is_met = wait.is_met(|| {
        answer = question();
        is_wanted(&answer)
    });
    assert!(is_met, "{answer}");
}

#[test]
fn administrative_changes_apply_in_both_data_centers() {
    let Some((near, far)) = settled("") else {
        return;
    };
    let token = near.answer(&["token", "add", "test"], "");
    let token = token.trim_end();
    let path = format!("/v1/accounts/{BOB}");
    let before = look(&near, &path, token);
    assert_eq!(tag(&look(&far, &path, token)), tag(&before));
    let done = put_state(&far, token, tag(&before), "disabled");
    assert!(done.starts_with("HTTP/1.1 204 "), "{done}");
    // The account was changed meanwhile, on the other server.
    let refused = put_state(&near, token, tag(&before), "disabled");
    assert!(refused.starts_with("HTTP/1.1 412 "), "{refused}");
    let after = look(&near, &path, token);
    assert!(after.contains("\"state\":\"disabled\""), "{after}");
    let done = put_state(&near, token, tag(&after), "enabled");
    assert!(done.starts_with("HTTP/1.1 204 "), "{done}");
    for server in [&near, &far] {
        let log = server.answer(&["audit", "--resource", BOB], "");
        let changes = log.lines().filter(|line| line.contains("/state\t204"));
        assert_eq!(changes.count(), 2, "{log}");
        let nodes = || server.answer(&["node", "list"], "");
        let two = |nodes: &str| nodes.contains("\tdc1\t") && nodes.contains("\tdc2\t");
        in_time(nodes, two);
    }
}

#[test]
fn a_message_is_traced_from_each_data_center() {
    let Some((near, far)) = settled("") else {
        return;
    };
    let reply = offer(&near);
    assert!(reply.starts_with("250 "), "{reply}");
    let mut conversation = Conversation::open(far.port(Port::Mx)).expect("a greeting");
    let refused = conversation.offer_to("bib@here.example", b"\r\n");
    assert!(refused.is_err(), "the name is unknown");
    let mut reader = maildrop(&far);
    assert_eq!(reader.retrieve_all().expect("fetches").len(), 1);
    reader.empty().expect("removes");
    let id = reply.trim_end().rsplit(' ').next().expect("an id");
    // The trace is written after the replies, once a second.
    let story = |answer: &str| {
        let told = ["accepted  from", "retrieved by bob@", "removed   by its"];
        let at = told.map(|words| answer.find(words));
        at.iter().all(Option::is_some)
            && at.is_sorted()
            && answer.contains("now is not in the mailbox of bob@here.example")
    };
    for server in [&near, &far] {
        in_time(|| trace(server, id), story);
        // The search for these must find it where it was accepted, with its ID.
        for known in ["<1@far.example>", BOB] {
            let found = trace(server, known);
            assert!(found.contains("accepted  from"), "{found}");
            assert!(found.contains(id), "{found}");
        }
        let refusal = || trace(server, "bib@here.example");
        in_time(refusal, |answer| answer.contains("550 5.1.1"));
    }
}

#[test]
fn a_quota_applies_across_data_centers() {
    const MAX_MESSAGES: usize = 4;
    let Some((near, far)) = settled("[quota]\nmessages = 4\n") else {
        return;
    };
    let is_full = |reply: &str| reply.starts_with("452 4.2.2 ");
    let fill = || {
        for _ in 0..MAX_MESSAGES {
            let reply = offer(&near);
            assert!(reply.starts_with("250 "), "{reply}");
        }
        assert!(is_full(&offer(&near)), "as it knows itself");
    };
    fill();
    in_time(|| offer(&far), is_full);
    let shown = far.answer(&["account", "quota", "show", BOB], "");
    let count = shown.lines().find(|line| line.starts_with("messages"));
    let count = count.and_then(|line| line.split_whitespace().nth(1)?.parse::<usize>().ok());
    // The limit may be exceeded by 5 percent for each server, and by at least one message each.
    let max_accepted = MAX_MESSAGES + 2;
    assert!(
        count.is_some_and(|count| (MAX_MESSAGES..=max_accepted).contains(&count)),
        "{shown}"
    );
    maildrop(&far).empty().expect("removes");
    in_time(|| offer(&near), |reply| reply.starts_with("250 "));
}

#[test]
fn mail_that_waits_in_one_data_center_is_shown_and_retried_in_the_other() {
    let receiver = MailReceiver::start();
    let next = format!("127.0.0.1:{}", receiver.port());
    let smarthost = format!("[outbound.smarthost]\nhost = \"{next}\"\ntls = \"off\"\n");
    let configuration = Configuration {
        outbound: true,
        ..Configuration::default()
    };
    let Some((near, far)) = settled_as(&configuration, &smarthost) else {
        return;
    };
    receiver.answer_until(usize::MAX);
    receiver.defer(true);
    let port = near.port(Port::Submissions);
    let mut conversation = Conversation::log_in(port, BOB).expect("logs in");
    let message = b"Subject: waits\r\n\r\nhello\r\n";
    let (from, to) = (format!("<{BOB}>"), "<ann@other.example>");
    let reply = conversation.hand_over(&from, to, message);
    let reply = reply.expect("mail for other servers is accepted");
    assert!(reply.starts_with("250 "), "{reply}");

    let queue = || far.answer(&["queue"], "");
    in_time(queue, |queue| {
        let row = queue.lines().find(|line| line.contains("451 4.3.2"));
        row.is_some_and(|row| row.split_whitespace().nth(1) == Some("1"))
    });
    let listed = near.answer(&["queue", "list"], "");
    let id = listed.split('\t').next().expect("an ID");
    let shown = far.answer(&["queue", "show", id], "");
    for line in ["to        ann@other.example, waiting", "attempts  1"] {
        assert!(shown.contains(line), "{shown}");
    }

    // The next attempt would come later than this test waits.
    receiver.defer(false);
    far.administer(&["queue", "retry", id], "");
    receiver.wait_for(1, Duration::from_mins(3));
    in_time(queue, str::is_empty);
    assert_eq!(receiver.copies()["waits"], 1);
}
