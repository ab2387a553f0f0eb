//! Allow and block entries.

use cassmail_mail::Domain;
use cassmail_service::InboundMode::{Enforce, Mark, Observe};
use cassmail_service::administration::mail::{InboundEntry, RuleAuthor, RulesScope};
use cassmail_store::sets::Access::{self, Allow, Block};

use super::{
    BOB, CAROL, LIST, NAMELESS, PLAIN, SHOP, SPAM, UNVERIFIED, checking, last_mark, message,
    outcome, send,
};
use crate::node::{TestNode, address};
use crate::remote::{is_stored, queued, sent_octets, submit};

pub(super) async fn set(node: &TestNode, scope: &str, access: Access, sender: &str) {
    set_by(node, RuleAuthor::Administrator, scope, access, sender).await;
}

pub(super) async fn set_by(
    node: &TestNode,
    author: RuleAuthor,
    scope: &str,
    access: Access,
    sender: &str,
) {
    let scope = match scope {
        "" => RulesScope::Server,
        _ if scope.contains('@') => RulesScope::Account(address(scope)),
        _ => RulesScope::Domain(scope.parse().unwrap()),
    };
    let sender = sender.parse().unwrap();
    let entry = InboundEntry {
        scope,
        sender,
        access,
        author,
    };
    node.administration.set_inbound_entry(entry).await.unwrap();
}

#[tokio::test]
async fn a_block_entry_fits_what_is_claimed() {
    for entry in [
        "A@news.shop.example",
        "shop.example",
        "b@Other.example",
        "other.example",
        "192.0.2.0/24",
    ] {
        for (mode, expected) in [(Mark, "550 5.7.1"), (Observe, PLAIN)] {
            let node = checking(mode).await;
            set(&node, "", Block, entry).await;
            let found = outcome(
                &node,
                (LIST, "a@news.shop.example"),
                &message("B@other.example"),
            )
            .await;
            assert_eq!(found, expected, "{entry}");
        }
    }
}

#[tokio::test]
async fn the_entry_of_a_user_goes_first_but_undoes_no_block_of_an_administrator() {
    const REFUSED: &str = "550 5.7.1";
    for (of_user, of_administrators, expected) in [
        (Allow, &[][..], PLAIN),
        (Block, &[], REFUSED),
        (Allow, &[(BOB, Block)], REFUSED),
        (Allow, &[("here.example", Block)], REFUSED),
        (Allow, &[("", Block)], REFUSED),
        (Allow, &[("here.example", Allow), ("", Block)], PLAIN),
        (Block, &[(BOB, Allow)], REFUSED),
        (Block, &[("", Allow)], REFUSED),
    ] {
        let node = checking(Mark).await;
        set_by(&node, RuleAuthor::User, BOB, of_user, "list.example").await;
        for &(scope, access) in of_administrators {
            set(&node, scope, access, LIST).await;
        }
        let text = message("a@careful.example");
        let found = outcome(&node, (LIST, "a@list.example"), &text).await;
        assert_eq!(found, expected, "{of_user:?} {of_administrators:?}");
    }
}

#[tokio::test]
async fn an_allow_entry_fits_only_what_is_proved() {
    for (entry, client, expected) in [
        ("list.example", LIST, PLAIN),
        ("list.example", NAMELESS, UNVERIFIED),
        ("a@careful.example", LIST, UNVERIFIED),
        ("careful.example", LIST, UNVERIFIED),
        (NAMELESS, NAMELESS, PLAIN),
    ] {
        let node = checking(Enforce).await;
        set(&node, BOB, Allow, entry).await;
        let found = outcome(
            &node,
            (client, "a@list.example"),
            &message("a@careful.example"),
        )
        .await;
        assert_eq!(found, expected, "{entry} {client}");
    }
}

#[tokio::test]
async fn the_account_goes_before_its_domain_and_that_before_the_server() {
    let node = checking(Mark).await;
    let (sender, text) = ((SHOP, "a@shop.example"), message("a@shop.example"));
    for (scope, access, expected) in [
        ("", Block, "550 5.7.1"),
        ("also.example", Allow, "550 5.7.1"),
        ("here.example", Allow, PLAIN),
        (CAROL, Block, PLAIN),
        (BOB, Block, "550 5.7.1"),
        ("here.example", Block, "550 5.7.1"),
        (BOB, Allow, PLAIN),
    ] {
        set(&node, scope, access, "shop.example").await;
        assert_eq!(
            outcome(&node, sender, &text).await,
            expected,
            "{scope} {access:?}"
        );
    }
    let all = node
        .administration
        .inbound_entries(&RulesScope::Server)
        .await;
    assert_eq!(all.unwrap().len(), 5);
}

#[tokio::test]
async fn who_blocks_an_author_gets_a_mark_if_another_recipient_accepts() {
    let node = checking(Mark).await;
    set(&node, CAROL, Block, "offers@shop.example").await;
    send(
        &node,
        (SHOP, "a@shop.example"),
        &[CAROL, BOB],
        &message("offers@shop.example"),
    )
    .await;
    assert_eq!(last_mark(&node, BOB).await, PLAIN);
    assert_eq!(last_mark(&node, CAROL).await, SPAM);
}

#[tokio::test]
async fn a_block_entry_holds_for_users_unless_it_guards_their_own_domain_against_strangers() {
    const KIM: &str = "kim@also.example";
    for (scope, entry, to, is_blocked) in [
        (KIM, BOB, KIM, true),
        (KIM, "here.example", KIM, true),
        ("also.example", "here.example", KIM, true),
        (CAROL, BOB, CAROL, true),
        (BOB, BOB, BOB, false),
        (CAROL, "here.example", CAROL, false),
        ("here.example", BOB, CAROL, false),
        ("", "here.example", KIM, false),
        (KIM, "192.0.2.0/24", KIM, false),
    ] {
        let node = checking(Mark).await;
        node.add_account(KIM).await;
        set(&node, scope, Block, entry).await;
        let replies = submit(&node, &[to], &message(BOB)).await;
        assert_eq!(replies.contains("550 5.7.1"), is_blocked, "{scope} {entry}");
        assert_eq!(is_stored(&replies), !is_blocked);
    }
}

#[tokio::test]
async fn an_entry_that_contains_the_domain_of_its_owner_blocks_only_strangers() {
    const LAB: &str = "lab.here.example";
    const KIM: &str = "kim@lab.here.example";
    const ANN: &str = "ann@also.example";
    // Bob of here.example logs in, and writes in the name of the author.
    for (scope, entry, author, recipient) in [
        (LAB, "here.example", BOB, KIM),
        (KIM, "here.example", BOB, KIM),
        (LAB, LAB, "cron@lab.here.example", KIM),
        (KIM, LAB, "cron@x.lab.here.example", KIM),
        (
            "also.example",
            "cron@also.example",
            "cron@also.example",
            ANN,
        ),
        ("also.example", "old.example", "cron@lab.old.example", ANN),
        (ANN, "old.example", "cron@lab.old.example", ANN),
    ] {
        let node = checking(Mark).await;
        node.administration
            .add_domain(LAB.parse().unwrap(), None)
            .await
            .unwrap();
        node.administration
            .add_domain_alias(
                "old.example".parse().unwrap(),
                &"also.example".parse().unwrap(),
            )
            .await
            .unwrap();
        node.add_account(recipient).await;
        set(&node, scope, Block, entry).await;

        let replies = submit(&node, &[recipient], &message(author)).await;
        assert!(is_stored(&replies), "{scope} {entry}: {replies}");
        assert_eq!(last_mark(&node, recipient).await, PLAIN, "{scope} {entry}");

        let reply = send(
            &node,
            (SHOP, "a@shop.example"),
            &[recipient],
            &message(author),
        )
        .await;
        assert!(reply.starts_with("550 5.7.1"), "{scope} {entry}: {reply}");
    }
}

#[tokio::test]
async fn an_entry_for_the_parent_of_a_former_name_blocks_only_strangers() {
    let node = checking(Mark).await;
    let [old, new] =
        ["lab.here.example", "lab.example"].map(|name| name.parse::<Domain>().unwrap());
    node.administration
        .add_domain(old.clone(), None)
        .await
        .unwrap();
    node.add_account("kim@lab.here.example").await;
    set(&node, "lab.here.example", Block, "here.example").await;

    node.administration.rename_domain(&old, new).await.unwrap();

    for kim in ["kim@lab.here.example", "kim@lab.example"] {
        assert!(is_stored(&submit(&node, &[kim], &message(BOB)).await));
        let reply = send(&node, (SHOP, "a@shop.example"), &[kim], &message(BOB)).await;
        assert!(reply.starts_with("550 5.7.1"), "{reply}");
    }
}

#[tokio::test]
async fn the_mail_of_a_user_to_a_list_is_marked_only_for_those_who_block_them() {
    let node = checking(Mark).await;
    let (team, targets) = (
        "team@here.example",
        vec![address(CAROL), address("a@far.example")],
    );
    node.administration
        .add_alias(&address(team), targets)
        .await
        .unwrap();
    set(&node, CAROL, Block, BOB).await;
    assert!(is_stored(&submit(&node, &[team], &message(BOB)).await));
    assert_eq!(last_mark(&node, CAROL).await, SPAM);
    let sent = sent_octets(&node, &queued(&node).await[0]).await;
    assert!(!String::from_utf8(sent).unwrap().contains("Spam"));
}
