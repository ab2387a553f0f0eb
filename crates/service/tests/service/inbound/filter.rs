//! The content filter.

use std::sync::Arc;
use std::time::Duration;

use cassmail_service::InboundMode::Mark;
use cassmail_service::RspamdOptions;
use cassmail_store::sets::Access;
use cassmail_wire::{
    BufferedText, FilterClient, HttpsError, HttpsExchange, HttpsFile, HttpsRequest,
};

use super::entries::set;
use super::{BOB, PLAIN, SHOP, SPAM, checking_beside, dns, message, outcome};
use crate::node::TestNode;
use crate::remote::{is_stored, outbound_node, submit};

const SENDER: (&str, &str) = (SHOP, "a@shop.example");

/// What rspamd adds for an attachment while clamd is down.
const SCANNER_DOWN: &str = r#","groups":{"antivirus":{}},"symbols":{"CLAMAV_FAIL":{"score":0.0}}"#;

/// Answers with this action, or not at all; for attachments, with more fields.
struct TestFilter(Option<&'static str>, &'static str);

impl FilterClient for TestFilter {
    fn check(
        &self,
        _: HttpsRequest,
        _: Vec<(&'static str, String)>,
        text: BufferedText,
    ) -> HttpsExchange<'_, HttpsFile> {
        let has_file = String::from_utf8_lossy(&text.start).contains("attachment");
        let more = if has_file { self.1 } else { "" };
        let answer = self.0.map(|action| HttpsFile {
            media_type: String::new(),
            content: format!(r#"{{"action":"{action}"{more}}}"#).into(),
        });
        Box::pin(async { answer.ok_or(HttpsError::TimedOut) })
    }
}

pub(super) fn rspamd(action: Option<&'static str>, for_files: &'static str) -> RspamdOptions {
    RspamdOptions {
        host: "127.0.0.1".to_owned(),
        port: 11333,
        resolver: dns(),
        client: Arc::new(TestFilter(action, for_files)),
    }
}

async fn filtering(action: Option<&'static str>) -> TestNode {
    checking_beside(&outbound_node().await, Mark, |options| {
        options.rspamd = Some(rspamd(action, ""));
    })
}

#[tokio::test]
async fn spam_is_marked_and_only_a_rejection_also_stops_a_user() {
    for (action, expected) in [
        ("no action", PLAIN),
        ("add header", SPAM),
        ("reject", "550 5.7.1"),
    ] {
        let node = filtering(Some(action)).await;
        assert_eq!(outcome(&node, SENDER, &message(SENDER.1)).await, expected);
        let is_sent = is_stored(&submit(&node, &[BOB], &message(BOB)).await);
        assert_eq!(is_sent, action != "reject");
    }
}

#[tokio::test]
async fn a_confirmed_correspondent_is_not_spam() {
    let node = filtering(Some("add header")).await;
    assert!(is_stored(
        &submit(&node, &["A@shop.example"], &message(BOB)).await
    ));
    assert_eq!(
        outcome(&node, SENDER, &message("a@shop.example")).await,
        PLAIN
    );
    assert_eq!(
        outcome(&node, SENDER, &message("b@shop.example")).await,
        SPAM
    );
}

#[tokio::test]
async fn a_filter_defers_a_message_for_an_hour() {
    for (action, deferral) in [(None, "451 4.3.0"), (Some("soft reject"), "451 4.7.1")] {
        let node = filtering(action).await;
        for expected in [deferral, deferral, PLAIN] {
            assert_eq!(outcome(&node, SENDER, &message(SENDER.1)).await, expected);
            node.advance(Duration::from_mins(30));
        }
        assert!(node.maildrop(BOB).await[0].contains("\r\nX-Spam-Status: unchecked\r\n"));
        let expected = if action.is_none() { PLAIN } else { deferral };
        assert_eq!(
            outcome(&node, SENDER, &message("b@shop.example")).await,
            expected
        );
    }
}

#[tokio::test]
async fn mail_whose_virus_scan_fails_waits_for_an_hour_and_plain_mail_ends_no_alert() {
    let with_file = format!("Content-Disposition: attachment\r\n{}", message(SENDER.1));
    for failure in [SCANNER_DOWN, r#","time_real":7.996"#] {
        let node = checking_beside(&outbound_node().await, Mark, |options| {
            options.rspamd = Some(rspamd(Some("add header"), failure));
        });
        for expected in ["451 4.3.0", "451 4.3.0", SPAM] {
            assert_eq!(outcome(&node, SENDER, &with_file).await, expected);
            assert_eq!(outcome(&node, SENDER, &message(SENDER.1)).await, SPAM);
            assert!(
                node.administration
                    .inbound_alerts()
                    .concat()
                    .contains("virus scanner")
            );
            node.advance(Duration::from_mins(30));
        }
        let unchecked: Vec<_> = node
            .maildrop(BOB)
            .await
            .iter()
            .map(|text| text.contains("unchecked"))
            .collect();
        assert_eq!(unchecked, [false, false, true, false]);
    }
}

#[tokio::test]
async fn what_is_to_be_quarantined_is_marked_for_all_and_refused_from_users() {
    for action in ["quarantine", "discard"] {
        let before = filtering(Some("no action")).await;
        assert!(is_stored(
            &submit(&before, &[SENDER.1], &message(BOB)).await
        ));
        let node = checking_beside(&before, Mark, |options| {
            options.rspamd = Some(rspamd(Some(action), ""));
        });
        assert_eq!(outcome(&node, SENDER, &message(SENDER.1)).await, SPAM);
        set(&node, BOB, Access::Allow, "shop.example").await;
        assert_eq!(outcome(&node, SENDER, &message(SENDER.1)).await, SPAM);
        assert!(
            submit(&node, &[SENDER.1], &message(BOB))
                .await
                .contains("550 5.7.1")
        );
    }
}
