//! The checks of incoming mail, with a table as the DNS and parts that a test controls.

mod decisions;
mod entries;
mod faults;
mod filter;
mod forwards;
mod junk;
mod marks;
mod properties;
mod trace;
mod vacation;

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_outbound::RecipientCheck;
use cassmail_service::{InboundMode, InboundOptions};
use cassmail_smtp::server::{Options, Session};
use cassmail_wire::{BufferError, BufferFile, BufferFiles, BufferFuture, Peer, Source};
use parking_lot::Mutex;

use crate::node::{TestDialogue, TestNode, hostname, peer};
use crate::remote::outbound_node;

const BOB: &str = "bob@here.example";
const CAROL: &str = "carol@here.example";

/// Clients: of the shop, of a mailing list, without a name, on a block list, and a backup MX.
const SHOP: &str = "192.0.2.10";
const LIST: &str = "192.0.2.20";
const NAMELESS: &str = "192.0.2.30";
const LISTED: &str = "192.0.2.40";
const BACKUP: &str = "192.0.2.50";

const ZONE: &str = "\
here.example TXT v=spf1 ip4:192.0.2.10 -all
here.example MX 20 backup.example
backup.example A 192.0.2.50
_dmarc.here.example TXT v=DMARC1; p=reject
shop.example TXT v=spf1 ip4:192.0.2.10 ip4:192.0.2.40 -all
_dmarc.shop.example TXT v=DMARC1; p=reject
list.example TXT v=spf1 ip4:192.0.2.20 -all
192.0.2.20 PTR out.list.example
out.list.example A 192.0.2.20
_dmarc.careful.example TXT v=DMARC1; p=quarantine
far.example TXT v=spf1 ip4:192.0.2.10 -all
twin.example FAIL servfail
1.0.0.127.all.example A 127.0.0.2
2.0.0.127.all.example A 127.0.0.2
40.2.0.192.all.example A 127.0.0.2
2.0.0.127.closed.example A 127.255.255.254
40.2.0.192.closed.example A 127.255.255.254
_dmarc.mail.also.example FAIL servfail
dead.example FAIL servfail
_dmarc.dead.example FAIL servfail
60.2.0.192.in-addr.arpa FAIL servfail
lame.example FAIL timeout
_dmarc.lame.example TXT v=DMARC1; p=reject
2.0.0.127.key.bl.example A 127.0.0.2
40.2.0.192.key.bl.example A 127.0.0.2
";

/// Buffer files in memory, or the error of their creation.
#[derive(Default)]
struct TestFiles(Option<BufferError>);

#[derive(Default)]
struct TestFile(Mutex<Vec<u8>>);

impl BufferFiles for TestFiles {
    fn create(&self, _: Source) -> BufferFuture<'_, Arc<dyn BufferFile>> {
        let file: Arc<dyn BufferFile> = Arc::new(TestFile::default());
        Box::pin(async { self.0.clone().map_or(Ok(file), Err) })
    }
}

impl BufferFile for TestFile {
    fn append(&self, piece: Bytes) -> BufferFuture<'_, ()> {
        self.0.lock().extend_from_slice(&piece);
        Box::pin(async { Ok(()) })
    }

    fn read_at(&self, offset: u64) -> BufferFuture<'_, Bytes> {
        let content = self.0.lock();
        let piece = content.iter().skip(offset.try_into().unwrap()).take(50_000);
        let piece = piece.copied().collect();
        Box::pin(async { Ok(piece) })
    }
}

fn dns() -> Arc<DnsResolver> {
    let table = DnsResolver::from_table(ZONE, AllowedNetworks::default(), DnsLimits::default());
    Arc::new(table.unwrap())
}

/// Another node over the same store that checks mail, and may send.
fn checking_beside(
    other: &TestNode,
    mode: InboundMode,
    adjust: impl FnOnce(&mut InboundOptions),
) -> TestNode {
    let mut inbound = InboundOptions {
        mode,
        dns: dns(),
        buffer_files: Arc::new(TestFiles::default()),
        block_lists: vec!["key.bl.example".parse().unwrap()],
        rspamd: None,
    };
    adjust(&mut inbound);
    TestNode::adjusted_beside(other, |options| {
        options.smtp.remote_recipients = Some(RecipientCheck::new(dns(), |_| false));
        options.inbound = Some(inbound);
    })
}

async fn checking(mode: InboundMode) -> TestNode {
    checking_beside(&outbound_node().await, mode, |_| {})
}

fn message(author: &str) -> String {
    format!("From: {author}\r\nTo: {BOB}\r\nSubject: Hello\r\n\r\nbody\r\n")
}

/// Sends a message; returns the first refusal of a recipient, or else the reply to its end.
async fn send(node: &TestNode, (client, sender): (&str, &str), to: &[&str], text: &str) -> String {
    let client: IpAddr = client.parse().unwrap();
    let peer = Peer {
        address: (client, 4000).into(),
        source: Source::of(client),
        ..peer(None)
    };
    let session = Session::new(Arc::new(Options::mx(hostname())), &peer);
    let handler = node.smtp_service.handler(peer).with_sender_checks();
    let recipients: String = to
        .iter()
        .flat_map(|to| ["RCPT TO:<", to, ">\r\n"])
        .collect();
    let envelope = format!("EHLO client.example\r\nMAIL FROM:<{sender}>\r\n{recipients}");
    let input = format!("{envelope}DATA\r\n{text}.\r\n");
    let replies = TestDialogue::begin(session, handler)
        .whole(input.as_bytes())
        .await;
    let refusal = replies.lines().find(|line| line.starts_with(['4', '5']));
    refusal.or(replies.lines().last()).unwrap().to_owned()
}

/// The subject of the last message of an account, after `flag` if it has that.
async fn last_mark(node: &TestNode, account: &str) -> String {
    let text = node.maildrop(account).await.pop().unwrap();
    let subject = text.lines().find_map(|line| line.strip_prefix("Subject: "));
    let flag = if text.contains("\r\nX-Spam-Flag: YES\r\n") {
        "flag "
    } else {
        ""
    };
    format!("{flag}{}", subject.unwrap())
}

/// What becomes of a message for Bob: its mark, or the codes of its refusal.
async fn outcome(node: &TestNode, sender: (&str, &str), text: &str) -> String {
    let before = node.maildrop(BOB).await.len();
    let reply = send(node, sender, &[BOB], text).await;
    let is_stored = reply.starts_with("250 2.0.0");
    assert_eq!(
        node.maildrop(BOB).await.len(),
        before + usize::from(is_stored),
        "{reply}"
    );
    if is_stored {
        return last_mark(node, BOB).await;
    }
    assert!(
        reply.ends_with("write to postmaster@here.example"),
        "{reply}"
    );
    reply.split(' ').take(2).collect::<Vec<_>>().join(" ")
}

const PLAIN: &str = "Hello";
const UNVERIFIED: &str = "flag [Unverified sender] Hello";
const SPAM: &str = "flag [Spam] Hello";
