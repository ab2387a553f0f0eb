//! Two customers and a stranger send random messages. None of them can send as another one, get
//! another's signature, or pause, see or cancel another's mail.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_mail::{Random, ReversePath};
use cassmail_outbound::QueueAction;
use cassmail_service::administration::mail::MailQueue;
use cassmail_store::directory::DomainAccess;
use cassmail_store::queue::{Notify, QueueEntry};
use cassmail_store::sets::signing_keys;

use super::remote_servers::Behaviour::Replies;
use super::world::World;
use super::{ANN, MINUTE};
use crate::node::{TestNode, address};
use crate::remote::{queued, sent_octets};
use crate::signing::{published, signature, signing};
use crate::test_dns::TestDns;

/// Each has the account `user`, and the alias `team` for `private-DOMAIN@far.example`. The name of
/// the server is in the domain of the first one.
const CUSTOMERS: [&str; 2] = ["here.example", "shop.customer.example"];

/// Addresses that anyone writes into MAIL and the header.
const NAMES: [&str; 8] = [
    "user@here.example",
    "user@shop.customer.example",
    "team@here.example",
    "ceo@hr.here.example",
    "ceo@customer.example",
    "x@mx.here.example",
    "a@other.example",
    "",
];

/// Headers with a second name (`{2}`) next to the author (`{1}`).
const HEADERS: [&str; 6] = [
    "From: {1}",
    "From: {2} <{1}>",
    "From: {1}, {2}",
    "From: {1}\r\nFrom: {2}",
    "From: {1}\r\nSender: {2}",
    "From: {1}\r\nResent-From: {2}",
];

/// The servers of the first two defer every message, and the second has a host that refuses all.
const RECIPIENTS: [&str; 4] = [
    "later@far.example",
    "a@evil.example",
    "team@here.example",
    "team@shop.customer.example",
];

fn pick<T: Copy>(random: &mut Random, items: &[T]) -> T {
    *random.choose(items).unwrap()
}

/// A message that a customer's user submits, or else a stranger sends to port 25.
#[derive(Debug)]
struct Message {
    customer: Option<&'static str>,
    sender: String,
    header: String,
    recipients: BTreeSet<&'static str>,
}

impl Message {
    fn of_user(customer: &'static str, recipient: &'static str) -> Self {
        Self {
            customer: Some(customer),
            sender: format!("user@{customer}"),
            header: format!("From: user@{customer}"),
            recipients: [recipient].into(),
        }
    }

    fn random(random: &mut Random) -> Self {
        let customer = pick(random, &[None, Some(CUSTOMERS[0]), Some(CUSTOMERS[1])]);
        let own = customer.map_or("a@other.example".to_owned(), |own| format!("user@{own}"));
        let [sender, author, second] = [(); 3].map(|()| {
            let any = pick(random, &NAMES);
            pick(random, &[&own, &own, any]).to_owned()
        });
        Self {
            customer,
            sender,
            header: pick(random, &HEADERS)
                .replace("{1}", &author)
                .replace("{2}", &second),
            recipients: [(); 3].map(|()| pick(random, &RECIPIENTS)).into(),
        }
    }

    async fn send(&self, node: &TestNode) {
        let recipients = self
            .recipients
            .iter()
            .map(|to| ["RCPT TO:<", to, ">\r\n"].concat());
        let (sender, recipients) = (&self.sender, recipients.collect::<String>());
        let text = format!("{}\r\n\r\nhello\r\n", self.header);
        let rest = format!(
            "MAIL FROM:<{sender}>\r\n{recipients}BDAT {} LAST\r\n{text}QUIT\r\n",
            text.len()
        );
        if let Some(customer) = self.customer {
            let login = STANDARD.encode(format!("\0user@{customer}\0open sesame"));
            let input = format!("EHLO pc.example\r\nAUTH PLAIN {login}\r\n{rest}");
            node.submission(input.as_bytes()).await;
        } else {
            node.mx(format!("EHLO mx.other.example\r\n{rest}").as_bytes())
                .await;
        }
    }
}

async fn two_customers() -> World {
    let mut world = World::new().await;
    let administration = &world.node.administration;
    let second = CUSTOMERS[1].parse().unwrap();
    let postmaster = address("bob@here.example");
    administration
        .add_domain(second, Some(postmaster))
        .await
        .unwrap();
    let dns = Arc::new(TestDns::default());
    let signer = TestNode::adjusted_beside(&world.node, |options| signing(options, &dns, None));
    for customer in CUSTOMERS {
        world.node.add_account(&format!("user@{customer}")).await;
        let target = format!("private-{customer}@far.example");
        let alias = address(&format!("team@{customer}"));
        administration
            .add_alias(&alias, vec![address(&target)])
            .await
            .unwrap();
        world.servers.set(
            &format!("RCPT TO:<{target}>"),
            Some(Replies("450 4.7.1 Later")),
        );

        // The first message creates the key, the second one finds it in the DNS.
        Message::of_user(customer, ANN).send(&signer).await;
        signer.signer.as_ref().unwrap().check_due().await;
        let keys = signing_keys(&*world.store, &customer.parse().unwrap()).await;
        let (name, record) = published(customer, &keys.unwrap()[0]);
        dns.add(&format!("{name} TXT {record}"));
        signer.advance(MINUTE);
        Message::of_user(customer, ANN).send(&signer).await;
    }
    for to in &RECIPIENTS[..2] {
        world
            .servers
            .set(&format!("RCPT TO:<{to}>"), Some(Replies("451 4.7.1 Later")));
    }
    world
        .servers
        .set("11.0.2.1", Some(Replies("421 4.7.0 Go away")));
    world.pass(10 * MINUTE, MINUTE);
    world
}

/// Checks that nothing which others could verify says that the message is of another customer.
/// Returns whether it is signed.
async fn check_identity(world: &World, message: &Message, entry: &QueueEntry) -> bool {
    let text = String::from_utf8(sent_octets(&world.node, entry).await).unwrap();
    let signer = signature(&text).map(|(domain, _)| domain);
    assert_eq!(signer, message.customer, "{message:?}");
    let spf_domain = match &entry.reverse_path {
        ReversePath::Mailbox(sender) => sender.domain().as_str(),
        ReversePath::Null => "mx.here.example",
    };
    for other in CUSTOMERS
        .into_iter()
        .filter(|&one| Some(one) != message.customer)
    {
        let organization = other.trim_start_matches("shop.");
        let lines = message.header.lines().filter(|line| text.contains(line));
        // Only `From` counts for DMARC, but users are trusted with the other fields, too.
        let mut claims =
            lines.filter(|line| message.customer.is_some() || line.starts_with("From"));
        let is_claimed = claims.any(|line| line.contains(organization));
        let passes_spf =
            [other, "mx.here.example"].contains(&spf_domain) && spf_domain.ends_with(organization);
        assert!(
            !is_claimed || (message.customer.is_none() && !passes_spf),
            "{message:?} as {entry:?}"
        );
        let is_own_address =
            spf_domain == other && !entry.reverse_path.to_string().contains("SRS0=");
        assert!(!is_own_address, "{message:?} as {entry:?}");
    }
    signer.is_some()
}

/// Checks that only the owner of an entry sees it, and that no other customer can cancel it.
async fn check_access(queue: &MailQueue, message: &Message, entry: &QueueEntry) {
    let target = entry.recipients[0].address.local().as_str();
    let has_sender = entry.reverse_path != ReversePath::Null;
    let owner = target
        .strip_prefix("private-")
        .or(message.customer.filter(|_| has_sender));
    for customer in CUSTOMERS {
        let access = DomainAccess::Domains([customer.parse().unwrap()].into());
        let is_seen = queue.entry(entry.id, &access).await.is_ok();
        assert_eq!(is_seen, owner == Some(customer), "{message:?} as {entry:?}");
        if !is_seen {
            let (cancel, ids) = (QueueAction::Cancel(Notify::None), [entry.id]);
            let change = queue.change(cancel, &ids, &access).await.unwrap();
            assert_eq!(change.missing, ids);
        }
    }
}

/// RFC 5322 3.2.5, RFC 5322 3.6.2.
#[tokio::test]
async fn no_one_can_send_as_sign_for_pause_see_or_cancel_what_is_anothers() {
    let mut world = Box::pin(two_customers()).await;
    let queue = MailQueue::new(world.outbound.clone());
    let (mut random, mut checked, mut signed) = (Random::new(30), HashSet::new(), 0);
    for _ in 0..300 {
        let message = Message::random(&mut random);
        message.send(&world.node).await;
        world.settle();
        for entry in queued(&world.node).await {
            if checked.insert(entry.id) {
                signed += usize::from(check_identity(&world, &message, &entry).await);
                check_access(&queue, &message, &entry).await;
            }
        }
        let before = world.servers.copies(ANN);
        Message::of_user(pick(&mut random, &CUSTOMERS), ANN)
            .send(&world.node)
            .await;
        world.settle();
        assert_eq!(world.servers.copies(ANN), before + 1, "after {message:?}");
    }
    assert!(
        signed > 50 && checked.len() - signed > 50,
        "{signed} of {}",
        checked.len()
    );
}
