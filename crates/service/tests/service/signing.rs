//! Mail to other servers is signed as soon as the key of its domain is published.

// The verifier that follows the RFC step by step.
#[path = "../../../dkim/tests/signatures/explained.rs"]
mod explained;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_dkim::{KeyName, SigningKey};
use cassmail_dns::Resolver;
use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_outbound::{LineFolder, RecipientCheck, SigningOptions};
use cassmail_service::ServiceOptions;
use cassmail_skip::skip;
use cassmail_store::sets::{StoredKey, signing_keys};
use cassmail_store::{ErrorKind, MemoryStore, Reason, StoreSecret};
use tempfile::TempDir;

use crate::node::TestNode;
use crate::remote::{BOB, queued, sent_octets};
use crate::test_dns::TestDns;
use explained::is_valid;

const DAY: Duration = Duration::from_hours(24);

struct World {
    node: TestNode,
    dns: Arc<TestDns>,
}

/// Lets users send to other servers. Their mail is signed with Ed25519, whose keys are created
/// quickly.
pub(crate) fn signing(
    options: &mut ServiceOptions,
    dns: &Arc<TestDns>,
    secret: Option<StoreSecret>,
) {
    let resolver: Arc<dyn Resolver> = dns.clone();
    options.smtp.remote_recipients = Some(RecipientCheck::new(resolver.clone(), |_| false));
    let signing = SigningOptions::new(resolver, secret);
    let new_key = SigningKey::create_ed25519;
    options.signing = Some(signing.with_keys_from(new_key));
}

impl World {
    async fn new() -> Self {
        Self::with_secret(None).await
    }

    async fn with_secret(secret: Option<StoreSecret>) -> Self {
        Self::adjusted(|options, dns| signing(options, dns, secret)).await
    }

    async fn adjusted(adjust: impl FnOnce(&mut ServiceOptions, &Arc<TestDns>)) -> Self {
        let dns = Arc::new(TestDns::default());
        let node = TestNode::adjusted(|options| adjust(options, &dns)).await;
        Self { node, dns }
    }

    /// Another node on the same store, at the same time.
    fn beside(&self, secret: Option<StoreSecret>) -> Self {
        let dns = self.dns.clone();
        let node = TestNode::adjusted_beside(&self.node, |options| signing(options, &dns, secret));
        node.advance(self.node.clock.elapsed());
        Self { node, dns }
    }

    /// Does what background tasks have done by now.
    async fn work(&self) {
        self.node.signer.as_ref().unwrap().check_due().await;
    }

    async fn pass(&self, time: Duration) {
        self.node.advance(time);
        self.work().await;
    }

    async fn keys(&self, domain: &str) -> Vec<StoredKey> {
        let keys = signing_keys(&*self.node.store, &domain.parse().unwrap()).await;
        keys.unwrap()
    }

    /// Publishes the latest key of a domain; returns its name and its record.
    async fn publish(&self, domain: &str) -> (String, String) {
        let keys = self.keys(domain).await;
        let (name, record) = published(domain, keys.last().unwrap());
        self.dns.add(&format!("{name} TXT {record}"));
        (name, record)
    }

    /// Sends a message of bob; returns it as other servers receive it.
    async fn send(&self, message: &str) -> String {
        let sent = self.send_octets(message.as_bytes()).await;
        String::from_utf8(sent.unwrap()).unwrap()
    }

    async fn send_octets(&self, message: &[u8]) -> Option<Vec<u8>> {
        let node = &self.node;
        let envelope = "MAIL FROM:<bob@here.example>\r\nRCPT TO:<ann@far.example>\r\n";
        let data = format!("{BOB}{envelope}BDAT {} LAST\r\n", message.len());
        let answers = node.submission(&[data.as_bytes(), message].concat()).await;
        let (_, id) = answers.split_once(" OK: stored as ")?;
        let entries = queued(node).await;
        let entry = entries.iter().find(|entry| {
            let entry_id = entry.id.message.to_string();
            id.starts_with(&entry_id)
        });
        let stored = sent_octets(node, entry.unwrap()).await;
        Some(LineFolder::fold(stored.into()).into())
    }
}

/// The name and the record of a key that was stored without a secret.
pub(crate) fn published(domain: &str, key: &StoredKey) -> (String, String) {
    let name = KeyName::new(&domain.parse().unwrap(), &key.selector).unwrap();
    let key = SigningKey::from_pkcs8(&STANDARD.decode(&key.key).unwrap()).unwrap();
    (name.to_string(), key.record())
}

/// The domain and the selector of the signature; none if there is none.
pub(crate) fn signature(message: &str) -> Option<(&str, &str)> {
    let signature = message.strip_prefix("DKIM-Signature: ")?;
    let value = |tag| Some(signature.split_once(tag)?.1.split_once(';')?.0);
    Some((value("d=")?, value("s=")?))
}

const MESSAGE: &str = "From: bob@here.example\r\nSubject: hello\r\n\r\nIt works.\r\n";

#[tokio::test]
async fn mail_is_signed_as_soon_as_the_key_of_its_domain_is_published() {
    let world = World::new().await;
    assert_eq!(signature(&world.send(MESSAGE).await), None);
    assert_eq!(world.keys("here.example").await, []);
    world.work().await;
    let [key] = &world.keys("here.example").await[..] else {
        panic!("one key");
    };
    assert_eq!(key.selector, "cassmail-2023-11-14");
    let (_, record) = world.publish("here.example").await;
    world.node.advance(Duration::from_mins(1));
    let sent = world.send(MESSAGE).await;
    let expected = Some(("here.example", "cassmail-2023-11-14"));
    assert_eq!(signature(&sent), expected);
    assert!(is_valid(sent.as_bytes(), &record), "{sent}");

    // Another node, or the same one after a restart, does not need to ask the DNS for that.
    world.dns.is_silent.store(true, Ordering::Relaxed);
    let beside = world.beside(None);
    assert_eq!(signature(&beside.send(MESSAGE).await), expected);
    beside.work().await;
    assert_eq!(signature(&beside.send(MESSAGE).await), expected);
}

#[tokio::test]
async fn a_signature_names_the_domain_of_the_author() {
    let world = World::new().await;
    for author in ["bob@here.example", "postmaster@also.example"] {
        world.send(&format!("From: {author}\r\n\r\n")).await;
    }
    world.work().await;
    for domain in ["here.example", "also.example"] {
        world.publish(domain).await;
    }
    world.pass(Duration::from_hours(1)).await;
    for (authors, domain) in [
        ("bob@here.example", "here.example"),
        ("Bob <postmaster@ALSO.example>", "also.example"),
        ("postmaster@also.example, bob@here.example", "also.example"),
    ] {
        let sent = world.send(&format!("From: {authors}\r\n\r\n")).await;
        let found = signature(&sent).map(|found| found.0);
        assert_eq!(found, Some(domain), "{authors}");
    }
}

#[tokio::test]
async fn local_copies_have_no_signature() {
    let world = World::new().await;
    world.send(MESSAGE).await;
    world.work().await;
    world.publish("here.example").await;
    world.pass(Duration::from_hours(1)).await;
    let recipients = "RCPT TO:<carol@here.example>\r\nRCPT TO:<ann@far.example>\r\n";
    let input = format!("{BOB}MAIL FROM:<>\r\n{recipients}DATA\r\n{MESSAGE}.\r\n");
    world.node.submission(input.as_bytes()).await;
    let entries = queued(&world.node).await;
    let sent = sent_octets(&world.node, entries.last().unwrap()).await;
    assert!(sent.starts_with(b"DKIM-Signature: "));
    let local = world.node.maildrop("carol@here.example").await;
    assert!(!local[0].contains("DKIM-Signature"), "{}", local[0]);
}

#[tokio::test]
async fn the_dns_decides_which_key_signs() {
    let world = World::new().await;
    let selector = async || {
        let sent = world.send(MESSAGE).await;
        signature(&sent).map(|found| found.1.to_owned())
    };
    world.send(MESSAGE).await;
    world.work().await;
    let (first, _) = world.publish("here.example").await;
    world.pass(Duration::from_hours(1)).await;
    assert_eq!(selector().await.unwrap(), "cassmail-2023-11-14");

    // Half a year later there is a new key, which signs as soon as it is published.
    world.pass(179 * DAY).await;
    assert_eq!(world.keys("here.example").await.len(), 1);
    world.pass(DAY).await;
    assert_eq!(world.keys("here.example").await.len(), 2);
    world.pass(100 * DAY).await;
    assert_eq!(world.keys("here.example").await.len(), 2);
    assert_eq!(selector().await.unwrap(), "cassmail-2023-11-14");
    let (second, _) = world.publish("here.example").await;
    world.pass(Duration::from_hours(1)).await;
    assert_eq!(selector().await.unwrap(), "cassmail-2024-05-12");

    // If the DNS does not answer, nothing changes; if the record is missing, the key is not used.
    world.dns.is_silent.store(true, Ordering::Relaxed);
    world.pass(Duration::from_hours(1)).await;
    assert_eq!(selector().await.unwrap(), "cassmail-2024-05-12");
    world.dns.is_silent.store(false, Ordering::Relaxed);
    world.dns.remove(&second);
    world.pass(Duration::from_hours(1)).await;
    assert_eq!(selector().await.unwrap(), "cassmail-2023-11-14");
    world.dns.remove(&first);
    world.pass(Duration::from_hours(1)).await;
    assert_eq!(selector().await, None);
}

#[tokio::test]
async fn a_key_whose_record_was_removed_is_replaced() {
    let world = World::new().await;
    world.send(MESSAGE).await;
    world.work().await;
    let (name, _) = world.publish("here.example").await;
    world.pass(Duration::from_hours(1)).await;
    world.dns.remove(&name);
    for _ in 0..2 {
        world.pass(Duration::from_hours(1)).await;
        assert_eq!(world.keys("here.example").await.len(), 2);
    }
    let (new_name, record) = world.publish("here.example").await;
    assert_ne!(new_name, name);
    world.pass(Duration::from_hours(1)).await;
    let sent = world.send(MESSAGE).await;
    assert!(is_valid(sent.as_bytes(), &record), "{sent}");
}

#[tokio::test]
async fn when_two_nodes_create_a_key_at_once_both_sign_with_the_one_that_is_published() {
    let one = World::new().await;
    let other = one.beside(None);
    for world in [&one, &other] {
        world.send(MESSAGE).await;
    }
    tokio::join!(one.work(), other.work());
    let (_, record) = one.publish("here.example").await;
    for world in [&one, &other] {
        world.pass(Duration::from_hours(1)).await;
        let sent = world.send(MESSAGE).await;
        assert!(is_valid(sent.as_bytes(), &record), "{sent}");
    }
}

/// That data center may have the key whose record is published.
#[tokio::test]
async fn mail_of_a_local_user_is_signed_by_the_domain_of_the_hostname() {
    let world = World::new().await;
    world.send(MESSAGE).await;
    world.work().await;
    world.publish("here.example").await;
    world.node.advance(Duration::from_mins(1));
    let mut spool = crate::pickup::Spool::of(&world.node);
    spool.send(&world.node, "ann@far.example", "\ntext\n").await;
    let entries = queued(&world.node).await;
    let entry = entries.iter().max_by_key(|entry| entry.id.message).unwrap();
    let sent = String::from_utf8(sent_octets(&world.node, entry).await).unwrap();
    assert!(sent.contains("@mx.here.example>\r\n"), "{sent}");
    assert_eq!(
        signature(&sent),
        Some(("here.example", "cassmail-2023-11-14"))
    );
}

#[tokio::test]
async fn no_key_is_created_while_a_data_center_is_away() {
    let (script, dns) = (Script::new(), Arc::new(TestDns::default()));
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::adjusted_over(store, |options| signing(options, &dns, None)).await;
    let world = World { node, dns };
    let cut = || {
        let away = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        script.fail(At::Every(Verb::ItemsEverywhere), away);
    };
    cut();
    world.send(MESSAGE).await;
    world.work().await;
    assert_eq!(world.keys("here.example").await, []);

    script.restart();
    world.pass(DAY).await;
    let (_, record) = world.publish("here.example").await;
    world.pass(DAY).await;
    cut();
    world.pass(200 * DAY).await;
    assert_eq!(world.keys("here.example").await.len(), 1);
    assert!(is_valid(world.send(MESSAGE).await.as_bytes(), &record));
}

#[tokio::test]
async fn encrypted_keys_sign_only_with_their_secret() {
    let [right, wrong] = [b"one", b"two"].map(|octets| Some(StoreSecret::of(octets)));
    let world = World::with_secret(right).await;
    world.send(MESSAGE).await;
    world.work().await;
    let keys = world.keys("here.example").await;
    assert!(keys[0].key.starts_with("aes-256-gcm:"), "{}", keys[0].key);
    assert_eq!(world.beside(None).keys("here.example").await, keys);
    for secret in [None, wrong] {
        let beside = world.beside(secret);
        assert_eq!(signature(&beside.send(MESSAGE).await), None);
    }
}

#[tokio::test]
async fn a_key_that_cannot_be_read_is_replaced_only_after_it_was_revoked() {
    let [right, wrong] = [b"one", b"two"].map(|octets| Some(StoreSecret::of(octets)));
    for secret in [None, wrong] {
        let world = World::with_secret(right).await;
        world.send(MESSAGE).await;
        world.work().await;
        let keys = world.keys("here.example").await;
        let beside = world.beside(secret);
        beside.send(MESSAGE).await;
        beside.pass(DAY).await;
        let unreadable = &beside.node.metrics.outbound_keys_unreadable;
        assert_eq!(beside.keys("here.example").await, keys);
        assert_eq!(unreadable.get(), 1);

        let name = format!("{}._domainkey.here.example", keys[0].selector);
        world.dns.add(&format!("{name} TXT v=DKIM1; p="));
        beside.pass(DAY).await;
        assert_eq!(beside.keys("here.example").await.len(), 2);
        assert_eq!(unreadable.get(), 0);
    }
}

#[tokio::test]
async fn a_removed_domain_loses_its_keys() {
    let world = World::new().await;
    let from = "From: postmaster@also.example\r\n\r\n";
    world.send(from).await;
    world.work().await;
    assert_eq!(world.keys("also.example").await.len(), 1);
    let domain = "also.example".parse().unwrap();
    let removed = world.node.administration.remove_domain(domain).await;
    removed.unwrap();
    assert_eq!(world.keys("also.example").await, []);
}

/// The files of `tests/messages`, with bob as the author.
fn messages() -> Vec<(String, Vec<u8>)> {
    let files = Path::new("../../tests/messages").read_dir().unwrap();
    let paths = files.map(|file| file.unwrap().path());
    let messages = paths.filter(|path| path.extension().is_some_and(|ending| ending == "eml"));
    let message = |path: PathBuf| {
        let name = path.file_stem().unwrap().to_str().unwrap().to_owned();
        (name, without_author(&fs::read(path).unwrap()))
    };
    messages.map(message).collect()
}

/// The message without the fields that name its senders. Submission adds `From`.
fn without_author(message: &[u8]) -> Vec<u8> {
    let mut kept = Vec::new();
    let (mut is_header, mut is_kept) = (true, true);
    for line in message.split_inclusive(|&octet| octet == b'\n') {
        is_header &= line != b"\r\n";
        if !matches!(line[0], b' ' | b'\t') {
            let name = line.split(|&octet| octet == b':').next().unwrap();
            let name = name.trim_ascii().to_ascii_lowercase();
            let names_sender = matches!(
                &name[..],
                b"from" | b"sender" | b"resent-from" | b"resent-sender"
            );
            is_kept = !is_header || !names_sender;
        }
        if is_kept {
            kept.extend_from_slice(line);
        }
    }
    kept
}

/// RFC 6376 3.4.2, 3.4.4: the signature covers what is sent, with the fields that the server adds.
#[tokio::test]
async fn what_is_sent_is_what_was_signed() {
    let world = World::new().await;
    world.send(MESSAGE).await;
    world.work().await;
    let (_, record) = world.publish("here.example").await;
    world.pass(Duration::from_hours(1)).await;
    let mut count = 0;
    for (name, message) in messages() {
        let sent = world.send_octets(&message).await;
        let sent = sent.unwrap_or_else(|| panic!("{name} is refused"));
        assert!(is_valid(&sent, &record), "{name}");
        count += 1;
    }
    assert!(count > 100, "{count}");
}

/// Messages whose header dkimpy refuses to read, since a line of it is no field.
const NOT_FOR_DKIMPY: [&str; 5] = [
    "bom-at-the-start",
    "header-line-without-colon",
    "header-lone-colons",
    "header-name-utf-8",
    "header-space-before-colon",
];

/// Uses RSA keys, as a real server does.
#[tokio::test]
#[ignore = "needs dkimpy: cargo xtask ci runs it"]
async fn dkimpy_verifies_what_is_sent() {
    // Debian's Python, which has Debian's packages.
    let python = || Command::new("/usr/bin/python3");
    let import = python().args(["-c", "import dkim"]).output();
    if !import.is_ok_and(|output| output.status.success()) {
        return skip("python3-dkim is not installed");
    }
    let world = World::adjusted(|options, dns| {
        signing(options, dns, None);
        options.signing = Some(SigningOptions::new(dns.clone(), None));
    });
    let world = world.await;
    world.send(MESSAGE).await;
    world.work().await;
    let (name, record) = world.publish("here.example").await;
    assert!(record.starts_with("v=DKIM1; k=rsa; "), "{record}");
    world.pass(Duration::from_hours(1)).await;

    let folder = TempDir::new().unwrap();
    let [sent, keys] = ["sent", "keys"].map(|name| folder.path().join(name));
    fs::create_dir(&sent).unwrap();
    fs::write(&keys, format!("{name} {record}\n")).unwrap();
    let mut names = Vec::new();
    for (name, message) in messages() {
        if !NOT_FOR_DKIMPY.contains(&&*name) {
            let message = world.send_octets(&message).await.unwrap();
            fs::write(sent.join(&name), message).unwrap();
            names.push(name);
        }
    }
    names.sort();
    let verify = python()
        .arg("../dkim/tests/signatures/verify.py")
        .args([sent, keys])
        .output();
    let verify = verify.unwrap();
    let valid = String::from_utf8(verify.stdout).unwrap();
    let errors = String::from_utf8_lossy(&verify.stderr);
    assert_eq!(valid.lines().collect::<Vec<_>>(), names, "{errors}");
}
