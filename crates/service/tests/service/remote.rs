//! Accepts mail of users for other servers, and puts it into the queue.

use std::future::pending;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_dns::{
    AllowedNetworks, DnsLimits, DnsLookup, DnsResolver, HostCertificates, MailHost, ProofCheck,
    RecordKind, RecordSet, RecordSource, Resolver,
};
use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_mail::{Domain, Needs, QueueHint, TlsNeed, UnixTime};
use cassmail_outbound::RecipientCheck;
use cassmail_service::ServiceOptions;
use cassmail_service::administration::accounts::SendersChange;
use cassmail_store::ErrorKind::{Indeterminate, Unavailable};
use cassmail_store::queue::QueueEntry;
use cassmail_store::traces::{EventKind, TraceKey, TraceQuery};
use cassmail_store::{MemoryStore, Reason};
use cassmail_wire::Rate;
use futures_util::future::BoxFuture;

use crate::node::{TestNode, address};

/// AUTH PLAIN with bob's name and password.
pub(crate) const BOB: &str = "EHLO [192.0.2.7]\r\nAUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==\r\n";

const MESSAGE: &str = "From: bob@here.example\r\nSubject: hello\r\n\r\nIt works.\r\n";

/// Later than everything.
const END_OF_TIME: UnixTime = UnixTime::from_micros(u64::MAX);

/// The DNS of these tests.
const DNS: &str = "
    far.example     MX    10 mx.far.example
    other.example   MX    10 mx.far.example
    mx.far.example  A     192.0.2.25
    parked.example  MX    0 .
    empty.example   TXT   nothing else
    slow.example    FAIL  timeout
";

fn resolver() -> Arc<DnsResolver> {
    let all = AllowedNetworks::only(|_| true);
    let resolver = DnsResolver::from_table(DNS, all, DnsLimits::default());
    Arc::new(resolver.unwrap())
}

/// Users may send to other servers.
pub(crate) fn switch_on(options: &mut ServiceOptions) {
    options.smtp.remote_recipients = Some(RecipientCheck::new(resolver(), |_| true));
}

pub(crate) async fn outbound_node() -> TestNode {
    TestNode::adjusted(switch_on).await
}

/// The replies to a message of bob for these recipients.
pub(crate) async fn submit(node: &TestNode, recipients: &[&str], message: &str) -> String {
    let recipients = recipients.iter().map(|to| format!("RCPT TO:<{to}>\r\n"));
    let recipients: String = recipients.collect();
    let input =
        format!("{BOB}MAIL FROM:<bob@here.example>\r\n{recipients}DATA\r\n{message}.\r\nQUIT\r\n");
    node.submission(input.as_bytes()).await
}

pub(crate) fn is_stored(answers: &str) -> bool {
    answers.contains("\r\n250 2.0.0 OK: stored as ")
}

/// All entries of the queue.
pub(crate) async fn queued(node: &TestNode) -> Vec<QueueEntry> {
    let queue = node.store.queue().unwrap();
    let mut entries = Vec::new();
    for due in queue.due(None, END_OF_TIME, 1000).await.unwrap() {
        let entry = queue.entry(due.position.id).await.unwrap();
        entries.push(entry.unwrap());
    }
    entries
}

/// A message as other servers receive it.
pub(crate) async fn sent_octets(node: &TestNode, entry: &QueueEntry) -> Vec<u8> {
    let queue = node.store.queue().unwrap();
    let mut body = queue.open_queued(entry.id.message).await.unwrap();
    let mut octets = Vec::new();
    while let Some(piece) = body.next().await.unwrap() {
        octets.extend_from_slice(&piece);
    }
    assert_eq!(octets.len() as u64, entry.size);
    octets
}

async fn sent_text(node: &TestNode, entry: &QueueEntry) -> String {
    String::from_utf8(sent_octets(node, entry).await).unwrap()
}

fn waiting(entry: &QueueEntry) -> Vec<String> {
    entry.waiting().map(ToString::to_string).collect()
}

/// RFC 5321 3.6.3.
#[tokio::test]
async fn a_message_is_stored_here_and_queued_for_other_servers_at_once() {
    let node = outbound_node().await;
    let recipients = [
        "ann@far.example",
        "carol@here.example",
        "ben@other.example",
        "ann@far.example",
        "carl@FAR.example",
    ];
    let message = "Bcc: ben@other.example\r\nSubject: x\r\n\r\nbody\r\n";
    let answers = submit(&node, &recipients, message).await;
    assert!(is_stored(&answers), "{answers}");
    assert_eq!(node.maildrop("carol@here.example").await.len(), 1);

    let entries = queued(&node).await;
    let [far, other] = &entries[..] else {
        panic!("{entries:?}");
    };
    assert_eq!(waiting(far), ["ann@far.example", "carl@far.example"]);
    assert_eq!(waiting(other), ["ben@other.example"]);
    assert!(answers.contains(&far.id.message.to_string()), "{answers}");
    let bob = node.directory.account(&address("bob@here.example")).await;
    let bob = bob.unwrap();
    assert_eq!((far.account, other.account), (bob, bob));
    assert_eq!(far.reverse_path.to_string(), "<bob@here.example>");
    let hint = QueueHint::new(&"far.example".parse().unwrap(), bob);
    assert_eq!(far.hint, hint);

    let text = sent_text(&node, far).await;
    assert!(
        text.starts_with("Received: from mx.here.example\r\n"),
        "{text}"
    );
    assert!(
        text.ends_with("From: <bob@here.example>\r\nSubject: x\r\n\r\nbody\r\n"),
        "{text}"
    );
    assert!(!text.contains("192.0.2.7"), "{text}");
}

/// RFC 5321 7.1: clients without a login may not do this.
#[tokio::test]
async fn only_users_can_name_recipients_at_other_servers() {
    const DENIED: &str = "550 5.7.1 Relay access denied\r\n";
    const ENVELOPE: &str = "MAIL FROM:<bob@here.example>\r\nRCPT TO:<ann@far.example>\r\n";
    let node = outbound_node().await;
    let answers = node.mx(format!("EHLO c\r\n{ENVELOPE}").as_bytes()).await;
    assert!(answers.ends_with(DENIED), "{answers}");
    let mut lmtp = node.lmtp_dialogue();
    let answers = lmtp.say(format!("LHLO c\r\n{ENVELOPE}").as_bytes()).await;
    assert!(answers.ends_with(DENIED), "{answers}");
    let answers = node
        .submission(format!("EHLO c\r\n{ENVELOPE}").as_bytes())
        .await;
    assert!(
        answers.ends_with("530 5.7.0 Authentication required\r\n"),
        "{answers}"
    );
    assert_eq!(queued(&node).await, []);
}

#[tokio::test]
async fn a_domain_without_mail_is_refused_while_its_author_can_correct_it() {
    let node = outbound_node().await;
    for (recipient, reply) in [
        ("ann@gmial.example", "550 5.1.2 "),
        ("ann@empty.example", "550 5.1.2 "),
        ("ann@parked.example", "556 5.1.10 "),
        ("ann@[192.0.2.25]", "550 5.1.2 "),
        ("ann@slow.example", "250 2.1.5 "),
        ("ann@far.example", "250 2.1.5 "),
    ] {
        let input = format!("{BOB}MAIL FROM:<>\r\nRCPT TO:<{recipient}>\r\n");
        let answers = node.submission(input.as_bytes()).await;
        let last = answers.lines().last().unwrap();
        assert!(last.starts_with(reply), "{recipient}: {last}");
    }
}

#[tokio::test]
async fn a_smarthost_may_know_domains_that_the_dns_does_not() {
    let node = TestNode::adjusted(|options| {
        options.smtp.remote_recipients = Some(RecipientCheck::new(resolver(), |_| false));
    });
    let node = node.await;
    let answers = submit(&node, &["ann@intranet.example"], MESSAGE).await;
    assert!(is_stored(&answers), "{answers}");
}

/// Never answers.
struct SilentDns;

impl RecordSource for SilentDns {
    fn records<'a>(&'a self, _: &'a str, _: RecordKind) -> DnsLookup<'a, RecordSet> {
        Box::pin(pending())
    }

    fn responds(&self) -> BoxFuture<'_, bool> {
        Box::pin(pending())
    }
}

impl Resolver for SilentDns {
    fn mail_hosts<'a>(&'a self, _: &'a Domain, _: u64) -> DnsLookup<'a, Vec<MailHost>> {
        Box::pin(pending())
    }

    fn configured_host<'a>(&'a self, _: &'a str, _: u64) -> DnsLookup<'a, Vec<IpAddr>> {
        Box::pin(pending())
    }

    fn addresses<'a>(&'a self, _: &'a Domain) -> DnsLookup<'a, Vec<IpAddr>> {
        Box::pin(pending())
    }

    fn allowed_addresses<'a>(&'a self, _: &'a Domain) -> DnsLookup<'a, Vec<IpAddr>> {
        Box::pin(pending())
    }

    fn certificates<'a>(&'a self, _: &'a Domain, _: &'a Domain) -> DnsLookup<'a, HostCertificates> {
        Box::pin(pending())
    }

    fn check_dnssec(&self) -> ProofCheck<'_> {
        Box::pin(pending())
    }

    fn names(&self, _: IpAddr) -> DnsLookup<'_, Vec<Domain>> {
        Box::pin(pending())
    }

    fn texts<'a>(&'a self, _: &'a Domain) -> DnsLookup<'a, Vec<String>> {
        Box::pin(pending())
    }
}

#[tokio::test]
async fn without_an_answer_of_the_dns_a_recipient_is_accepted_after_two_seconds() {
    let node = TestNode::adjusted(|options| {
        let check = RecipientCheck::new(Arc::new(SilentDns), |_| true);
        options.smtp.remote_recipients = Some(check);
    });
    let node = node.await;
    node.clock.slept.lock().clear();
    let answers = submit(&node, &["ann@far.example", "ben@far.example"], MESSAGE).await;
    assert!(is_stored(&answers), "{answers}");
    assert_eq!(*node.clock.slept.lock(), [Duration::from_secs(2)]);
}

/// RFC 6409 6.1.
#[tokio::test]
async fn other_servers_get_only_what_is_from_the_user() {
    let node = outbound_node().await;
    let from = async |from: &str, to: &str| {
        let message = format!("From: {from}\r\nSubject: x\r\n\r\nbody\r\n");
        submit(&node, &[to], &message).await
    };
    for own in [
        "bob@here.example",
        "\"Bob\" <BOB+x@here.example>",
        "bob@here.example, <postmaster@also.example>",
    ] {
        let answers = from(own, "ann@far.example").await;
        assert!(is_stored(&answers), "{own}: {answers}");
    }
    let before = queued(&node).await.len();
    for (foreign, text) in [
        (
            "carol@here.example",
            "not owned by user, use the address of your account",
        ),
        (
            "bob@here.example, carol@here.example",
            "not owned by user, use the address",
        ),
        ("ghost@here.example", "not owned by user, use the address"),
        (
            "Bob <bob@old.example>",
            "can allow it: cassmail account senders bob@here.example --add bob@old.example",
        ),
        ("the printer", "From header rejected"),
        ("", "From header rejected"),
    ] {
        let answers = from(foreign, "ann@far.example").await;
        let refusal = answers.lines().find(|line| line.starts_with("550 5.7.1 "));
        assert!(
            refusal.is_some_and(|line| line.contains(text)),
            "{foreign}: {answers}"
        );
        let answers = from(foreign, "carol@here.example").await;
        assert!(is_stored(&answers), "local mail is not checked: {answers}");
    }
    assert_eq!(queued(&node).await.len(), before);

    let change = SendersChange {
        add: vec![address("bob@old.example")],
        remove: Vec::new(),
    };
    let bob = address("bob@here.example");
    node.administration
        .change_further_senders(&bob, change)
        .await
        .unwrap();
    let answers = from("Bob <Bob@old.example>", "ann@far.example").await;
    assert!(is_stored(&answers), "{answers}");
    let answers = from("eve@old.example", "ann@far.example").await;
    assert!(!is_stored(&answers), "{answers}");
    for (sender, reply) in [("bob", "\r\n250 2.1.0 "), ("eve", "\r\n553 5.7.1 ")] {
        let input = format!("{BOB}MAIL FROM:<{sender}@old.example>\r\n");
        let answers = node.submission(input.as_bytes()).await;
        assert!(answers.contains(reply), "{answers}");
    }
}

/// RFC 6152 3, RFC 6531 3.1.
#[tokio::test]
async fn an_entry_knows_what_its_message_needs() {
    let node = outbound_node().await;
    for (parameter, message, eight_bit, utf8_header) in [
        (" SMTPUTF8", "Subject: x\r\n\r\nbody\r\n", false, false),
        ("", "Subject: x\r\n\r\nb\u{f6}dy\r\n", true, false),
        ("", "Subject: \u{f6}\r\n\r\nbody\r\n", true, false),
        (" SMTPUTF8", "Subject: \u{f6}\r\n\r\nbody\r\n", true, true),
    ] {
        let input = format!(
            "{BOB}MAIL FROM:<bob@here.example>{parameter}\r\nRCPT TO:<ann@far.example>\r\n\
             DATA\r\n{message}.\r\n"
        );
        let answers = node.submission(input.as_bytes()).await;
        assert!(is_stored(&answers), "{answers}");
        let needs = Needs {
            eight_bit,
            utf8_header,
            ..Needs::default()
        };
        let last = queued(&node).await.pop().unwrap();
        assert_eq!(last.needs, needs, "{message}");
    }
}

/// RFC 8689 3.
#[tokio::test]
async fn an_entry_knows_that_its_message_does_not_need_tls() {
    let node = outbound_node().await;
    let message = format!("TLS-Required: No\r\n{MESSAGE}");
    let answers = submit(&node, &["ann@far.example"], &message).await;
    assert!(is_stored(&answers), "{answers}");
    let last = queued(&node).await.pop().unwrap();
    assert_eq!(last.needs.tls, TlsNeed::Optional);
    let far = "far.example".parse().unwrap();
    let usual = QueueHint::new(&far, last.account);
    assert!(last.hint != usual && last.hint.is_for(&far));
}

/// RFC 8689 4.1, RFC 8689 4.3.
#[tokio::test]
async fn requiretls_goes_before_what_the_header_of_its_message_says() {
    let node = outbound_node().await;
    let input = format!(
        "{BOB}MAIL FROM:<bob@here.example> REQUIRETLS\r\nRCPT TO:<ann@far.example>\r\nDATA\r\n\
         TLS-Required: No\r\n\r\n.\r\n"
    );
    let answers = node.submission(input.as_bytes()).await;
    assert!(is_stored(&answers), "{answers}");
    let last = queued(&node).await.pop().unwrap();
    assert_eq!(last.needs.tls, TlsNeed::Required);
}

#[tokio::test]
async fn the_daily_limit_counts_recipients_of_messages_that_were_stored() {
    const ALL: [&str; 3] = ["a@far.example", "b@far.example", "c@other.example"];
    let node = TestNode::adjusted(|options| {
        switch_on(options);
        options.smtp.rates.remote_recipients_per_account = Rate::per_day(3);
    });
    let node = node.await;
    for _ in 0..3 {
        let foreign = "From: x@y.example\r\n\r\n";
        let answers = submit(&node, &ALL, foreign).await;
        assert!(
            !is_stored(&answers) && !answers.contains("\r\n450 "),
            "{answers}"
        );
    }
    let four = [&ALL[..], &["d@far.example"]].concat();
    let answers = submit(&node, &four, MESSAGE).await;
    assert!(is_stored(&answers), "{answers}");
    assert_eq!(
        answers.matches("\r\n450 4.7.1 Daily limit").count(),
        1,
        "{answers}"
    );
    let answers = submit(&node, &["d@far.example", "carol@here.example"], MESSAGE).await;
    assert!(
        is_stored(&answers) && answers.contains("\r\n450 4.7.1 "),
        "{answers}"
    );
    let counted = "cassmail_limit_refusals_total{limit=\"remote_recipients_per_account\"} 2\n";
    assert!(node.metrics.encode().contains(counted));
    node.advance(Duration::from_hours(24));
    let answers = submit(&node, &ALL, MESSAGE).await;
    assert!(!answers.contains("\r\n450 "), "{answers}");
}

/// Two sessions each name the maximum number of recipients; the second message is refused at its
/// end.
#[tokio::test]
async fn sessions_at_the_same_time_share_the_daily_limit() {
    let node = TestNode::adjusted(|options| {
        switch_on(options);
        options.smtp.rates.remote_recipients_per_account = Rate::per_day(1);
    });
    let node = node.await;
    let envelope = "MAIL FROM:<>\r\nRCPT TO:<ann@far.example>\r\nDATA\r\n";
    let mut dialogues = [node.submission_dialogue(), node.submission_dialogue()];
    for dialogue in &mut dialogues {
        let answers = dialogue.say(format!("{BOB}{envelope}").as_bytes()).await;
        assert!(answers.contains("\r\n354 "), "{answers}");
    }
    let [mut first, mut second] = dialogues;
    let end = format!("{MESSAGE}.\r\n");
    assert!(first.say(end.as_bytes()).await.starts_with("250 "));
    assert!(second.say(end.as_bytes()).await.starts_with("450 4.7.1 "));
    assert_eq!(queued(&node).await.len(), 1);
}

#[tokio::test]
async fn the_message_trace_names_recipients_at_other_servers_and_the_client() {
    let node = outbound_node().await;
    submit(&node, &["ann@far.example"], MESSAGE).await;
    assert!(node.recorder.flush().await);
    let query = TraceQuery {
        key: Some(TraceKey::address(&address("ann@far.example"))),
        from: UnixTime::from_micros(0),
        until: END_OF_TIME,
        before: None,
        limit: 10,
    };
    let found = node.store.find_traces(query).await.unwrap();
    let [event] = &found[..] else {
        panic!("{found:?}");
    };
    let EventKind::Accepted(accepted) = &event.kind else {
        panic!("{event:?}");
    };
    assert_eq!(event.source, Some([192, 0, 2, 7].into()));
    assert_eq!(accepted.smtp_details.helo, "[192.0.2.7]");
    let [to] = &accepted.recipients[..] else {
        panic!("{accepted:?}");
    };
    assert_eq!(to.named, Some(address("ann@far.example")));
    assert_eq!(to.accounts, []);
}

const FAULTS: [InjectedFault; 4] = [
    InjectedFault::Before(Unavailable(Reason::Engine)),
    InjectedFault::Before(Indeterminate),
    InjectedFault::After(Unavailable(Reason::Engine)),
    InjectedFault::After(Indeterminate),
];

/// Sends a message to two other servers, and to two addresses of carol, who gets two copies. Stops
/// at the first refusal.
async fn send(node: &TestNode) -> bool {
    let mut dialogue = node.submission_dialogue();
    let message = format!("{MESSAGE}.");
    for command in [
        "EHLO c.example",
        "AUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==",
        "MAIL FROM:<bob@here.example>",
        "RCPT TO:<ann@far.example>",
        "RCPT TO:<carol@here.example>",
        "RCPT TO:<carol+2@here.example>",
        "RCPT TO:<ben@other.example>",
        "DATA",
        &message,
    ] {
        let reply = dialogue.say(format!("{command}\r\n").as_bytes()).await;
        let reply = reply.lines().last().unwrap();
        if !reply.starts_with(['2', '3']) {
            assert!(reply.starts_with('4'), "a fault is temporary: {reply}");
            return false;
        }
    }
    true
}

/// A node whose store follows a script from now on.
async fn scripted() -> (TestNode, Script) {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::adjusted_over(Arc::new(store), switch_on).await;
    script.restart();
    (node, script)
}

/// The copies in carol's mailbox and the entries in the queue.
async fn stored(node: &TestNode) -> (usize, usize) {
    let copies = node.maildrop("carol@here.example").await.len();
    (copies, queued(node).await.len())
}

/// RFC 3463 3.4. If this server died, the older one would not send the message.
#[tokio::test]
async fn users_send_to_other_servers_when_no_older_server_shares_the_store() {
    let (node, script) = scripted().await;
    script.set_older_process(true);
    let answers = submit(&node, &["ann@far.example", "carol@here.example"], MESSAGE).await;
    let refused = "\r\n451 4.3.2 Mail to other servers is not accepted during an upgrade";
    assert!(answers.contains(refused), "{answers}");
    assert_eq!(stored(&node).await, (1, 0));
    script.set_older_process(false);
    assert!(send(&node).await);
}

/// The last step of the store makes the queue entries durable. So other servers get a message twice
/// only if that step fails although it has happened.
#[tokio::test]
async fn a_store_error_loses_no_mail_for_other_servers_and_doubles_as_little_as_possible() {
    let (node, script) = scripted().await;
    assert!(send(&node).await);
    let operations = script.operations();
    let mut doubled = Vec::new();
    for k in 1..=operations {
        for fault in FAULTS {
            let (node, script) = scripted().await;
            script.fail(At::Operation(k), fault);
            let is_accepted = send(&node).await;
            script.restart();
            let (copies, entries) = stored(&node).await;
            if is_accepted {
                assert_eq!((copies, entries), (2, 2), "{fault:?} at {k}");
                continue;
            }
            let is_uncertain = matches!(fault, InjectedFault::After(_));
            assert!(copies <= usize::from(is_uncertain), "{fault:?} at {k}");
            if entries > 0 {
                assert!(is_uncertain && entries == 2, "{fault:?} at {k}");
                doubled.push(k);
            }
            assert!(send(&node).await, "{fault:?} at {k}");
            assert_eq!(stored(&node).await, (copies + 2, entries + 2));
        }
    }
    let [first, second] = doubled[..] else {
        panic!("{doubled:?}");
    };
    assert_eq!(first, second, "one operation, with two faults");
}

/// RFC 6409 8.1.
#[tokio::test]
async fn a_foreign_sender_field_is_removed_and_that_of_another_account_is_refused() {
    for (agent, is_kept) in [
        ("www-data@web1.internal", false),
        ("app@localhost", false),
        ("a b@", false),
        ("bob+app@here.example", true),
        ("www-data", true),
    ] {
        let node = outbound_node().await;
        let text =
            format!("Sender: {agent}\r\nFrom: bob@here.example\r\n\r\nSender: a@b.example\r\n");
        assert!(
            is_stored(&submit(&node, &["ann@far.example"], &text).await),
            "{agent}"
        );
        let sent = String::from_utf8(sent_octets(&node, &queued(&node).await[0]).await).unwrap();
        assert_eq!(sent.contains(agent), is_kept, "{sent}");
        assert!(sent.ends_with("From: bob@here.example\r\n\r\nSender: a@b.example\r\n"));
    }
    let text = "From: bob@here.example\r\nSender: carol@here.example\r\n\r\n";
    let replies = submit(&outbound_node().await, &["ann@far.example"], text).await;
    assert!(
        replies.contains("550 5.7.1 Sender address rejected"),
        "{replies}"
    );
}
