//! An address is the same mailbox in all its spellings.

use std::sync::Arc;

use cassmail_mail::Secret;
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{AdministrationError, MaildropLock};
use cassmail_store::directory::{DomainEntry, LoginService};
use cassmail_store::{MemoryStore, NewAccount, Records as _, Store};
use cassmail_wire::Source;
use cassmail_wire::sasl::LoginAttempt;

use crate::node::{PASSWORD, TestNode, address};

const LETTERS: &str = "b\u{fc}cher.example";
const ASCII: &str = "xn--bcher-kva.example";

/// Delivers with SMTPUTF8, so that the address may have any letters.
async fn deliver(node: &TestNode, recipient: &str) -> String {
    let input = format!(
        "EHLO client.example\r\nMAIL FROM:<a@far.example> SMTPUTF8\r\nRCPT TO:<{recipient}>\r\n\
         DATA\r\nSubject: x\r\n\r\n.\r\nQUIT\r\n"
    );
    node.mx(input.as_bytes()).await
}

async fn can_log_in(node: &TestNode, user: &str) -> bool {
    let source = Source::of([192, 0, 2, 7].into());
    let attempt = LoginAttempt::of_password(user, PASSWORD);
    let checked = node.logins.check(attempt, LoginService::Pop3, source).await;
    checked.is_ok()
}

#[tokio::test]
async fn a_domain_is_the_same_in_unicode_and_in_punycode() {
    for (served, other) in [(LETTERS, ASCII), (ASCII, LETTERS)] {
        let node = TestNode::build().await;
        let administration = &node.administration;
        let add = async |name: &str| administration.add_domain(name.parse().unwrap(), None).await;
        add(served).await.unwrap();
        let again = add(other).await;
        assert!(
            matches!(again, Err(AdministrationError::DomainExists(_))),
            "{again:?}"
        );
        node.add_account(&format!("anna@{other}")).await;
        for domain in [served, other] {
            let anna = format!("anna@{domain}");
            let answers = deliver(&node, &anna).await;
            assert!(answers.contains("\r\n250 2.0.0"), "{answers}");
            assert!(can_log_in(&node, &anna).await, "{anna}");
        }
        assert_eq!(node.maildrop(&format!("anna@{served}")).await.len(), 2);
        let listed = administration
            .accounts(&other.parse().unwrap(), None, 10)
            .await;
        assert_eq!(listed.unwrap().len(), 1);
        let anna = address(&format!("anna@{other}"));
        administration.remove_account(&anna).await.unwrap();
        administration
            .remove_domain(other.parse().unwrap())
            .await
            .unwrap();
    }
}

#[tokio::test]
async fn composed_and_decomposed_names_are_the_same_mailbox() {
    let node = TestNode::build().await;
    let [composed, decomposed] = ["j\u{f6}rg@here.example", "jo\u{308}rg@here.example"];
    node.add_account(decomposed).await;
    let password = NewPassword::Clear(Secret::new(PASSWORD.to_owned()));
    let composed_too = address(composed);
    let again = node
        .administration
        .add_account(&composed_too, password)
        .await;
    assert!(
        matches!(again, Err(AdministrationError::AddressInUse(_))),
        "{again:?}"
    );
    for name in [composed, decomposed] {
        let answers = deliver(&node, name).await;
        assert!(answers.contains("\r\n250 2.0.0"), "{answers}");
        assert!(can_log_in(&node, name).await, "{name}");
    }
    assert_eq!(node.maildrop(composed).await.len(), 2);
}

/// Earlier versions stored each spelling as a separate address.
#[tokio::test]
async fn a_store_with_both_spellings_keeps_both_mailboxes() {
    let store: Arc<dyn Store> = Arc::new(MemoryStore::default());
    let node = TestNode::over(Arc::clone(&store), MaildropLock::Shared).await;
    node.add_account("carl@here.example").await;
    let carl = node.directory.account(&address("carl@here.example")).await;
    let (_, credentials) = store
        .account(carl.unwrap().unwrap())
        .await
        .unwrap()
        .unwrap();
    for domain in [LETTERS, ASCII] {
        let entry = DomainEntry::new(domain.parse().unwrap());
        store.put_record(&entry).await.unwrap();
    }
    let both = ["anna", "anna", "jo\u{308}rg", "only"];
    let domains = [LETTERS, ASCII, LETTERS, ASCII];
    for (name, domain) in both.into_iter().zip(domains) {
        let new = NewAccount::new(
            address(&format!("{name}@{domain}")),
            credentials.clone(),
            cassmail_mail::UnixTime::from_micros(1),
        );
        store.create_account(new).await.unwrap();
    }
    for (named, owner) in [
        (format!("anna@{LETTERS}"), format!("anna@{LETTERS}")),
        (format!("anna@{ASCII}"), format!("anna@{ASCII}")),
        (
            format!("j\u{f6}rg@{ASCII}"),
            format!("jo\u{308}rg@{LETTERS}"),
        ),
        (format!("only@{LETTERS}"), format!("only@{ASCII}")),
    ] {
        let before = node.maildrop(&owner).await.len();
        deliver(&node, &named).await;
        assert_eq!(node.maildrop(&owner).await.len(), before + 1, "{named}");
        assert!(can_log_in(&node, &named).await, "{named}");
    }
    let removed = address(&format!("anna@{ASCII}"));
    node.administration.remove_account(&removed).await.unwrap();
    assert_eq!(
        node.maildrop(&format!("anna@{ASCII}")).await.len(),
        1,
        "the other one is left"
    );
}
