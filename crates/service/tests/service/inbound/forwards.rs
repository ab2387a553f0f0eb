//! Forwards of mail whose sender may be forged.

use std::time::Duration;

use cassmail_service::InboundMode::{Enforce, Mark};
use cassmail_service::administration::accounts::QuotaChange;
use cassmail_store::directory::Bound;
use cassmail_store::traces::EventKind;

use super::filter::rspamd;
use super::{
    BOB, CAROL, LIST, PLAIN, SHOP, UNVERIFIED, checking, checking_beside, last_mark, message, send,
};
use crate::forwarding_accounts::forward;
use crate::message_trace::id_in;
use crate::node::address;
use crate::outbound::remote_servers::Behaviour;
use crate::outbound::smarthost;
use crate::outbound::world::World;
use crate::remote::{outbound_node, queued};

const MINUTE: Duration = Duration::from_mins(1);

#[tokio::test]
async fn a_failed_forward_bounces_only_to_a_sender_who_may_be_genuine() {
    for (client, sender, is_bounced) in [
        (SHOP, "a@far.example", true),
        (LIST, "a@far.example", false),
        (LIST, "a@twin.example", true),
    ] {
        let world = World::new().await;
        let sales = "sales@here.example";
        for (alias, to) in [(sales, "ann@two.example"), ("postmaster@here.example", BOB)] {
            let (administration, alias) = (&world.node.administration, address(alias));
            administration
                .add_alias(&alias, vec![address(to)])
                .await
                .unwrap();
        }
        let unknown = Behaviour::Replies("550 5.1.1 No such user");
        world
            .servers
            .set("RCPT TO:<ann@two.example>", Some(unknown));
        let node = checking_beside(&world.node, Mark, |_| {});
        let reply = send(&node, (client, sender), &[sales], &message(sender)).await;
        assert!(reply.starts_with("250"), "{reply}");
        // So that it finds what another process has queued.
        let mut world = world.crash(|_| {});
        world.pass(10 * MINUTE, MINUTE);
        assert_eq!(
            world.servers.copies(sender),
            usize::from(is_bounced),
            "{sender}"
        );
        if is_bounced {
            assert!(world.mailbox(BOB).await.is_empty());
        } else {
            assert_eq!(last_mark(&node, BOB).await, "flag Hello");
        }
    }
}

/// Such a sender is not kept in a marked forward: the next server would take it for genuine.
#[tokio::test]
async fn spf_may_pass_for_a_domain_that_names_this_server_or_perhaps_its_smarthost() {
    for (host, domain, may_pass) in [
        (None, "partner.example", true),
        (None, "broken.example", true),
        (None, "hosted.example", false),
        (None, "far.example", false),
        (Some("smart.example"), "hosted.example", false),
        (Some("other.example"), "hosted.example", true),
        (Some("other.example"), "far.example", false),
    ] {
        let world = World::adjusted(|options| {
            options.smarthost = host.map(|host| cassmail_outbound::Smarthost {
                host: host.to_owned(),
                ..smarthost()
            });
        });
        let sender = address(&format!("a@{domain}"));
        let found = world.await.outbound.may_pass_spf(&sender).await;
        assert_eq!(found, may_pass, "{host:?} {domain}");
    }
}

#[tokio::test]
async fn mail_that_may_not_be_forwarded_stays_with_the_account_and_the_trace_says_so() {
    let scanner = "scanner@here.example";
    for (client, mark) in [
        ("127.0.0.1", PLAIN),
        ("10.0.0.7", PLAIN),
        (LIST, UNVERIFIED),
    ] {
        for lines in [0, 50_000] {
            let node = checking(Mark).await;
            forward(&node, CAROL, &["carol@far.example"], None).await;
            let body = "a scan\r\n".repeat(lines);
            let reply = send(
                &node,
                (client, scanner),
                &[CAROL],
                &(message(scanner) + &body),
            )
            .await;
            assert_eq!(last_mark(&node, CAROL).await, mark);
            assert!(node.maildrop(CAROL).await[0].ends_with(&format!("body\r\n{body}")));
            assert!(queued(&node).await.is_empty() && node.recorder.flush().await);
            let events = node
                .trace_search
                .message(id_in(&reply))
                .await
                .unwrap()
                .events;
            assert!(matches!(&events[1].kind, EventKind::Failed(of) if of.alias.is_some()));
        }
    }
}

#[tokio::test]
async fn an_alias_without_a_mailbox_refuses_such_mail_only_if_nobody_else_would_lose_it() {
    let (node, scanner, alias) = (
        checking(Mark).await,
        "scanner@here.example",
        "oncall@here.example",
    );
    node.administration
        .add_alias(&address(alias), vec![address("doc@far.example")])
        .await
        .unwrap();
    forward(&node, BOB, &["bob@far.example"], None).await;
    for (to, code) in [(&[alias][..], "550"), (&[alias, CAROL], "250")] {
        assert!(
            send(&node, (LIST, scanner), to, &message(scanner))
                .await
                .starts_with(code)
        );
    }
    assert_eq!(
        node.administration
            .inbound_status()
            .await
            .unwrap()
            .counts
            .refused,
        1
    );
    for account in [CAROL, BOB] {
        assert_eq!(
            last_mark(&node, account).await,
            UNVERIFIED,
            "Bob is the postmaster"
        );
    }
}

#[tokio::test]
async fn a_recipient_that_only_forwards_refuses_only_spam_of_doubtful_origin() {
    for (action, author, code) in [
        ("add header", "a@plain.example", "550"),
        ("add header", "a@list.example", "250"),
        (
            "add header",
            "a@plain.example\r\nList-Id: <list.example>",
            "250",
        ),
        (
            "no action",
            "a@shop.example via Forms <a@list.example>",
            "250",
        ),
        ("no action", "web@also.example", "250"),
    ] {
        let node = checking_beside(&outbound_node().await, Enforce, |options| {
            options.rspamd = Some(rspamd(Some(action), ""));
        });
        forward(&node, CAROL, &["carol@far.example"], None).await;
        let reply = send(&node, (LIST, "a@list.example"), &[CAROL], &message(author)).await;
        assert!(reply.starts_with(code), "{author}: {reply}");
    }
}

#[tokio::test]
async fn mail_that_may_not_be_forwarded_is_in_its_own_mailbox_unless_its_sender_is_told() {
    let (node, scanner) = (checking(Mark).await, "scanner@here.example");
    forward(&node, CAROL, &["carol@far.example"], None).await;
    let quota = QuotaChange {
        octets: Some(Some(Bound::At(10_000.try_into().unwrap()))),
        ..QuotaChange::default()
    };
    node.administration
        .set_quota(&address(CAROL), quota)
        .await
        .unwrap();
    let text = message(scanner) + &"a scan\r\n".repeat(2000);
    let many: Vec<_> = (0..21)
        .map(|tag| format!("carol+{tag}@here.example"))
        .collect();
    let many = many.iter().map(String::as_str).collect();
    for (to, code, kept) in [
        (vec![CAROL], "552", 0),
        (many, "550", 0),
        (vec![BOB, CAROL], "250", 1),
    ] {
        let reply = send(&node, (LIST, scanner), &to, &text).await;
        assert!(reply.starts_with(code), "{reply}");
        assert_eq!(node.maildrop(CAROL).await.len(), kept);
    }
}
