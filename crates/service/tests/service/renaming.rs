//! Gives accounts and domains other names while mail arrives and users are logged in.

use std::sync::Arc;

use cassmail_directory::Resolution;
use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_service::administration::accounts::{NewPassword, QuotaChange, RetentionChange};
use cassmail_service::administration::aliases::ForwardingChange;
use cassmail_service::administration::search::TraceCriteria;
use cassmail_service::{AdministrationError, MaildropLock};
use cassmail_store::directory::{Bound, Deputy};
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::node::{TestNode, address};
use crate::scram_client::base64;

const BOB: &str = "bob@here.example";
const ROBERT: &str = "robert@here.example";
const MESSAGE: &str = "Subject: x\r\n\r\nbody\r\n";

async fn rename(node: &TestNode, from: &str, to: &str) -> Result<(), AdministrationError> {
    let (from, to) = (address(from), address(to));
    node.administration.rename_account(&from, &to).await
}

/// The answers of a POP3 session with the common password.
async fn unique_ids(node: &TestNode, user: &str) -> Vec<String> {
    let input = format!("USER {user}\r\nPASS open sesame\r\nUIDL\r\nQUIT\r\n");
    let answers = node.pop3(input.as_bytes()).await;
    let lines = answers.lines().skip_while(|line| !line.starts_with("1 "));
    lines
        .take_while(|line| *line != ".")
        .map(str::to_owned)
        .collect()
}

#[tokio::test]
async fn a_mail_program_with_the_old_name_downloads_nothing_again() {
    let node = TestNode::build().await;
    node.deliver(&[BOB], MESSAGE).await;
    let before = unique_ids(&node, BOB).await;
    assert_eq!(before.len(), 1);
    rename(&node, BOB, ROBERT).await.unwrap();
    for user in ["bob", ROBERT] {
        assert_eq!(unique_ids(&node, user).await, before, "{user}");
    }
    node.deliver(&[BOB], MESSAGE).await;
    node.deliver(&[ROBERT], MESSAGE).await;
    let after = unique_ids(&node, "bob").await;
    assert_eq!((after.len(), &after[..1]), (3, &before[..]));
}

#[tokio::test]
async fn a_user_can_send_from_both_addresses_in_a_session_that_was_open() {
    let node = TestNode::build().await;
    let mut dialogue = node.submission_dialogue();
    let login = base64("\0bob\0open sesame");
    let login = format!("EHLO pc\r\nAUTH PLAIN {login}\r\n");
    let answers = dialogue.say(login.as_bytes()).await;
    assert!(answers.contains("235 2.7.0"), "{answers}");
    rename(&node, BOB, ROBERT).await.unwrap();
    for from in [BOB, ROBERT] {
        let input = format!("MAIL FROM:<{from}>\r\nRSET\r\n");
        let answers = dialogue.say(input.as_bytes()).await;
        assert!(answers.starts_with("250 "), "{from}: {answers}");
    }
}

#[tokio::test]
async fn an_account_takes_the_address_of_its_alias_in_any_spelling() {
    let node = TestNode::build().await;
    let alias = address(ROBERT);
    let target = vec![address("BOB@here.example")];
    let added = node.administration.add_alias(&alias, target).await;
    added.unwrap();
    rename(&node, "Bob@here.example", "Robert@here.example")
        .await
        .unwrap();
    let line = node.administration.account_summary(&alias).await.unwrap();
    assert_eq!(line.address, alias);
    assert_eq!(
        node.administration
            .alias(&address(BOB))
            .await
            .unwrap()
            .targets,
        [alias]
    );
}

#[tokio::test]
async fn an_account_is_not_renamed_to_an_address_that_it_cannot_have() {
    let node = TestNode::build().await;
    for to in ["carol@here.example", BOB] {
        let refused = rename(&node, BOB, to).await;
        assert!(
            matches!(refused, Err(AdministrationError::AddressInUse(_))),
            "{to}"
        );
    }
    let refused = rename(&node, BOB, "bob@far.example").await;
    assert!(matches!(refused, Err(AdministrationError::NoSuchDomain(_))));
    let refused = rename(&node, "unknown@here.example", ROBERT).await;
    assert!(matches!(
        refused,
        Err(AdministrationError::NoSuchAccount(_))
    ));
    assert_eq!(unique_ids(&node, BOB).await, [""; 0]);
}

/// The ID of a renamed account is not derived from its address.
#[tokio::test]
async fn the_trace_of_a_renamed_account_is_found_by_both_addresses() {
    let node = TestNode::build().await;
    node.deliver(&[BOB], MESSAGE).await;
    rename(&node, BOB, ROBERT).await.unwrap();
    assert!(node.recorder.flush().await);
    for named in [BOB, ROBERT] {
        let criteria = TraceCriteria {
            address: Some(address(named)),
            limit: 10,
            ..TraceCriteria::default()
        };
        let found = node.trace_search.find(&criteria).await.unwrap();
        assert_eq!(found.events.len(), 1, "{named}");
    }
}

async fn rename_domain(
    node: &TestNode,
    from: &str,
    to: &str,
) -> Result<(u64, u64), AdministrationError> {
    let (from, to) = (from.parse().unwrap(), to.parse().unwrap());
    let renamed = node.administration.rename_domain(&from, to).await?;
    Ok((renamed.moved.accounts, renamed.moved.aliases))
}

/// The addresses of the accounts that get the mail for one; or why there are none.
pub(crate) async fn resolved(node: &TestNode, named: &str) -> Vec<String> {
    match node.directory.resolve(&address(named)).await.unwrap() {
        Resolution::Found(to) => {
            let mut names = Vec::new();
            for receiver in to.accounts {
                let account = node.store.account(receiver.account).await.unwrap();
                names.push(account.unwrap().0.address.to_string());
            }
            names
        }
        other => vec![format!("{other:?}")],
    }
}

pub(crate) async fn add_alias(node: &TestNode, name: &str, targets: &[&str]) {
    let targets: Vec<_> = targets.iter().map(|target| address(target)).collect();
    let added = node.administration.add_alias(&address(name), targets).await;
    added.unwrap();
}

#[tokio::test]
async fn the_alias_of_a_domain_means_the_same_addresses() {
    let node = TestNode::build().await;
    let add = async |name: &str, of: &str| {
        let (name, of) = (name.parse().unwrap(), of.parse().unwrap());
        node.administration.add_domain_alias(name, &of).await
    };
    add("old.example", "here.example").await.unwrap();
    for (named, expected) in [
        ("bob@old.example", BOB),
        ("BOB+tag@OLD.example", BOB),
        ("abuse@old.example", BOB),
        ("unknown@old.example", "Unknown"),
        ("dave@old.example", "Disabled"),
    ] {
        assert_eq!(resolved(&node, named).await, [expected], "{named}");
    }
    add_alias(&node, "x@also.example", &["carol@old.example"]).await;
    assert_eq!(
        resolved(&node, "x@also.example").await,
        ["carol@here.example"]
    );
    node.deliver(&["bob@old.example"], MESSAGE).await;
    for user in ["bob@old.example", "bob"] {
        assert_eq!(unique_ids(&node, user).await.len(), 1, "{user}");
    }
    let also = || "also.example".parse().unwrap();
    let carol = Some(address("Carol@old.example"));
    let set = node.administration.set_catch_all(also(), carol);
    set.await.unwrap();
    assert_eq!(
        resolved(&node, "any@also.example").await,
        ["carol@here.example"]
    );
    let chained = add("older.example", "old.example").await;
    assert!(matches!(
        chained,
        Err(AdministrationError::DomainIsAlias(..))
    ));
    let password = NewPassword::Hash("*".to_owned());
    let new = address("x@old.example");
    let created = node.administration.add_account(&new, password).await;
    assert!(matches!(
        created,
        Err(AdministrationError::DomainIsAlias(..))
    ));
    let remove = async |name: &str| {
        let name = name.parse().unwrap();
        node.administration.remove_domain(name).await
    };
    let removed = remove("here.example").await;
    assert!(matches!(
        removed,
        Err(AdministrationError::DomainHasAlias(..))
    ));
    remove("old.example").await.unwrap();
    assert_eq!(resolved(&node, "bob@old.example").await, ["NotLocal"]);
}

#[tokio::test]
async fn a_renamed_domain_takes_its_addresses_along_and_stays_as_an_alias() {
    let node = TestNode::build().await;
    add_alias(&node, "team@here.example", &[BOB, "carol@here.example"]).await;
    node.deliver(&[BOB], MESSAGE).await;
    let before = unique_ids(&node, BOB).await;
    let older = "older.example".parse().unwrap();
    let here = "here.example".parse().unwrap();
    let added = node.administration.add_domain_alias(older, &here).await;
    added.unwrap();
    let renamed = rename_domain(&node, "here.example", "new.example").await;
    assert_eq!(renamed.unwrap(), (3, 1));
    for domain in ["new.example", "here.example", "older.example"] {
        let user = format!("bob@{domain}");
        assert_eq!(unique_ids(&node, &user).await, before, "{domain}");
        let team = resolved(&node, &format!("team@{domain}")).await;
        assert_eq!(team, ["bob@new.example", "carol@new.example"], "{domain}");
        let abuse = resolved(&node, &format!("abuse@{domain}")).await;
        assert_eq!(abuse, ["bob@new.example"], "{domain}");
    }
    let again = rename_domain(&node, "here.example", "new.example").await;
    assert_eq!(again.unwrap(), (0, 0));
    // A new address works in both domains at once.
    node.add_account("erin@new.example").await;
    assert_eq!(
        resolved(&node, "erin@here.example").await,
        ["erin@new.example"]
    );
}

#[tokio::test]
async fn a_domain_can_be_renamed_back() {
    let node = TestNode::build().await;
    add_alias(&node, "team@here.example", &[BOB, "carol@here.example"]).await;
    rename_domain(&node, "here.example", "new.example")
        .await
        .unwrap();
    node.add_account("erin@new.example").await;
    let back = rename_domain(&node, "new.example", "here.example").await;
    assert_eq!(back.unwrap(), (4, 1));
    for domain in ["new.example", "here.example"] {
        let team = resolved(&node, &format!("team@{domain}")).await;
        assert_eq!(team, [BOB, "carol@here.example"], "{domain}");
        let erin = resolved(&node, &format!("erin@{domain}")).await;
        assert_eq!(erin, ["erin@here.example"], "{domain}");
    }
}

/// Whichever operation of the store fails, mail for each address is accepted, and a repetition
/// completes the rest.
#[tokio::test]
async fn an_interrupted_rename_of_a_domain_refuses_no_mail_and_can_be_repeated() {
    let engine = ErrorKind::Unavailable(Reason::Engine);
    for failing in 1.. {
        let script = Script::new();
        let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
        let node = TestNode::over(Arc::new(store), MaildropLock::Shared).await;
        add_alias(&node, "team@here.example", &[BOB, "carol@here.example"]).await;
        script.restart();
        script.fail(At::Operation(failing), InjectedFault::After(engine));
        let renamed = rename_domain(&node, "here.example", "new.example").await;
        script.restart();
        for (named, accounts) in [("bob", 1), ("team", 2)] {
            let named = address(&format!("{named}@here.example"));
            let found = node.directory.resolve(&named).await.unwrap();
            let Resolution::Found(to) = found else {
                panic!("{named} after operation {failing}: {found:?}");
            };
            assert_eq!(to.accounts.len(), accounts, "{named} after {failing}");
        }
        if renamed.is_ok() {
            assert!(failing > 10, "{failing}");
            return;
        }
        let again = rename_domain(&node, "here.example", "new.example").await;
        again.unwrap();
        assert_eq!(resolved(&node, BOB).await, ["bob@new.example"]);
    }
}

#[tokio::test]
async fn an_address_in_use_stops_the_rename_of_a_domain_before_any_has_moved() {
    let node = TestNode::build().await;
    node.add_account("carol@also.example").await;
    let renamed = rename_domain(&node, "here.example", "also.example").await;
    let Err(AdministrationError::AddressInUse(address)) = renamed else {
        panic!("{renamed:?}");
    };
    assert_eq!(address.to_string(), "carol@also.example");
    assert_eq!(resolved(&node, BOB).await, [BOB]);
}

/// Lets an entry of each kind name bob, in different spellings.
async fn name_bob_everywhere(node: &TestNode) {
    let admin = &node.administration;
    node.add_account("erin@also.example").await;
    node.add_account("fred@also.example").await;
    add_alias(node, "office@also.example", &["Bob+office@here.example"]).await;
    let also = "also.example".parse().unwrap();
    admin.set_catch_all(also, Some(address(BOB))).await.unwrap();
    let deputy = Deputy::new(address(BOB), None);
    admin
        .add_deputy(&address("erin@also.example"), deputy)
        .await
        .unwrap();
    let forward = ForwardingChange {
        targets: Some(vec![address(BOB)]),
        keeps_copy: None,
    };
    admin
        .set_forwarding(&address("fred@also.example"), forward)
        .await
        .unwrap();
}

async fn assert_all_entries_reach(node: &TestNode, account: &str) {
    for name in ["office", "anything", "postmaster", "fred"] {
        let named = format!("{name}@also.example");
        assert_eq!(resolved(node, &named).await, [account], "{named}");
    }
    assert_eq!(
        resolved(node, "erin@also.example").await,
        ["erin@also.example", account]
    );
}

#[tokio::test]
async fn a_new_colleague_with_the_old_address_gets_no_mail_of_a_renamed_account() {
    let node = TestNode::build().await;
    name_bob_everywhere(&node).await;
    rename(&node, BOB, ROBERT).await.unwrap();
    node.administration
        .remove_alias(&address(BOB))
        .await
        .unwrap();
    node.add_account(BOB).await;
    assert_all_entries_reach(&node, ROBERT).await;
}

#[tokio::test]
async fn nothing_is_forwarded_to_the_next_owner_of_a_renamed_domain() {
    let node = crate::remote::outbound_node().await;
    name_bob_everywhere(&node).await;
    rename_domain(&node, "here.example", "new.example")
        .await
        .unwrap();
    add_alias(&node, "later@also.example", &[BOB]).await;
    let here = "here.example".parse().unwrap();
    node.administration.remove_domain(here).await.unwrap();
    assert_all_entries_reach(&node, "bob@new.example").await;
    assert_eq!(
        resolved(&node, "later@also.example").await,
        ["bob@new.example"]
    );
}

/// Renames here.example, which has a catch-all, a quota and retention, to also.example. Returns the
/// conflicts, and whether also.example has got the retention.
async fn rename_to_existing_domain(node: &TestNode) -> (Vec<&'static str>, bool) {
    let admin = &node.administration;
    let [here, also]: [cassmail_mail::Domain; 2] =
        ["here.example", "also.example"].map(|name| name.parse().unwrap());
    admin
        .set_catch_all(here.clone(), Some(address(BOB)))
        .await
        .unwrap();
    let thirty = Some(Some(Bound::from(30)));
    let quota = QuotaChange {
        messages: thirty,
        octets: None,
    };
    admin.set_quota_of(here.clone(), quota).await.unwrap();
    let retention = RetentionChange {
        days: thirty,
        ..RetentionChange::default()
    };
    admin
        .set_retention_of(here.clone(), retention)
        .await
        .unwrap();
    admin.set_postmaster(also.clone(), None).await.unwrap();
    let renamed = admin.rename_domain(&here, also.clone()).await.unwrap();
    for named in ["any@here.example", "any@also.example", "abuse@also.example"] {
        assert_eq!(resolved(node, named).await, ["bob@also.example"], "{named}");
    }
    let new = admin.domain(&also).await.unwrap();
    assert_eq!(new.quota.is_inherited(), new.retention.is_inherited());
    (renamed.conflicts, !new.retention.is_inherited())
}

#[tokio::test]
async fn a_domain_that_was_added_before_the_rename_gets_the_settings_of_the_old_one() {
    let node = TestNode::build().await;
    assert_eq!(rename_to_existing_domain(&node).await, (vec![], true));
}

#[tokio::test]
async fn a_rename_does_not_limit_the_accounts_that_the_new_domain_has_already() {
    let node = TestNode::build().await;
    node.add_account("erin@also.example").await;
    assert_eq!(
        rename_to_existing_domain(&node).await,
        (vec!["retention", "quota"], false)
    );
}
