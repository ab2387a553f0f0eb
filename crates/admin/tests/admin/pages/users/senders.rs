//! Allow and block entries, marks, and the mail that was marked or rejected.

use cassmail_store::traces::RejectReason;
use serde_json::json;

use crate::inbound::{BOB, HERE};
use crate::pages::with_accounts;
use crate::test_api::{FakeStoreControl, TestApi};

const NAME: &str = "bob@here.example";

#[tokio::test]
async fn an_entry_is_added_replaced_and_removed() {
    let api = with_accounts().await;
    let (mut bob, path) = (api.bob().await, format!("{BOB}/inbound/entries"));
    for access in ["block", "allow"] {
        let typed = [("sender", " Shop.example "), ("access", access)];
        assert_eq!(
            bob.change("/senders", "Add", &typed).await.rows(),
            ["shop.example"]
        );
        let entry =
            json!({ "sender": "shop.example", "access": access, "for": NAME, "by_user": true });
        assert_eq!(api.shown(&path).await, json!([entry]));
    }
    bob.change("/senders", "Remove", &[]).await;
    assert_eq!(api.shown(&path).await, json!([]));
}

#[tokio::test]
async fn a_server_that_checks_no_mail_says_that_entries_have_no_effect() {
    let api = with_accounts().await;
    api.bob().await.open("/senders").await.shows("no effect");
}

#[tokio::test]
async fn the_entry_of_an_administrator_is_neither_replaced_nor_removed() {
    let api = with_accounts().await;
    let mut bob = api.bob().await;
    let allow = [("sender", "shop.example"), ("access", "allow")];
    let removal = bob.change("/senders", "Add", &allow).await.form("Remove");
    api.set_entry(BOB, "shop.example", "block").await;
    let page = bob.open("/senders").await;
    page.shows("Set by your administrator");
    page.lacks("/senders/remove");
    bob.press(&page, "Add", &allow).await.expect(403);
    bob.send(&removal).await.expect(403);
    assert_eq!(
        api.inbound_entries(BOB).await,
        ["block shop.example bob@here.example"]
    );
}

#[tokio::test]
async fn a_user_cannot_allow_a_network() {
    let api = with_accounts().await;
    let typed = [("sender", "192.0.2.0/24"), ("access", "allow")];
    let refused = api.bob().await.submit("/senders", "Add", &typed).await;
    assert_eq!(refused.wrong_fields(), ["sender"]);
    assert_eq!(api.inbound_entries(BOB).await, [""; 0]);
}

#[tokio::test]
async fn a_user_chooses_how_marks_look_but_no_account_for_marked_mail() {
    let api = with_accounts().await;
    let mut bob = api.bob().await;
    let form = bob
        .open("/marks")
        .await
        .form("Save")
        .set("marked", "subject");
    bob.send(&form)
        .await
        .done()
        .shows("Gets a tag in its subject");
    let to = |account| form.clone().forged("marked", account);
    let existing = bob.send(&to("carol@here.example")).await.expect(403);
    assert_eq!(
        bob.send(&to("eve@here.example")).await.problem(),
        existing.problem()
    );
    assert_eq!(api.marked(BOB).await, "subject");
}

#[tokio::test]
async fn the_account_that_an_administrator_has_chosen_for_marked_mail_stays() {
    let api = with_accounts().await;
    let mut bob = api.bob().await;
    let form = bob.open("/marks").await.form("Save");
    api.set_marked(HERE, "carol@here.example").await;
    bob.open("/").await.lacks("/marks");
    bob.send(&form)
        .await
        .expect(403)
        .shows("Goes to carol@here.example");
    assert_eq!(api.marked(BOB).await, "(carol@here.example)");
}

#[tokio::test]
async fn only_the_filtered_mail_for_the_account_is_listed_and_its_sender_can_be_allowed() {
    let api = with_accounts().await;
    let carol = "carol@here.example";
    api.trace_marked("marked@a.example", NAME).await;
    api.trace_rejected("forged@b.example", NAME, RejectReason::Unverified)
        .await;
    api.trace_rejected("blocked@c.example", NAME, RejectReason::Blocked)
        .await;
    api.trace_accepted(api.new_message_id(), "clean@d.example", &[NAME], NAME)
        .await;
    for sender in ["other@e.example", NAME] {
        api.trace_marked(sender, carol).await;
        api.trace_rejected(sender, carol, RejectReason::Blocked)
            .await;
    }
    let mut bob = api.bob().await;
    let page = bob.open("/filtered").await;
    assert_eq!(
        page.rows(),
        ["blocked@c.example", "forged@b.example", "marked@a.example"]
    );
    page.lacks("Allow: blocked@");
    page.lacks("Allow: forged@");
    bob.press(&page, "Allow: marked@a.example", &[])
        .await
        .done();
    let allowed = ["allow marked@a.example bob@here.example"];
    assert_eq!(api.inbound_entries(BOB).await, allowed);
}

#[tokio::test]
async fn the_next_owner_of_an_address_does_not_see_the_filtered_mail_of_the_previous_one() {
    let api = with_accounts().await;
    api.trace_marked("marked@a.example", NAME).await;
    api.trace_rejected("forged@b.example", NAME, RejectReason::Unverified)
        .await;
    api.delete(BOB).await;
    api.account(NAME).await;
    api.bob()
        .await
        .open("/filtered")
        .await
        .shows("No mail was marked or rejected");
}

#[tokio::test]
async fn without_a_message_trace_no_filtered_mail_is_offered() {
    let api = TestApi::with_store_control(FakeStoreControl {
        has_no_trace: true,
        ..FakeStoreControl::default()
    });
    api.domain("here.example").await;
    api.account(NAME).await;
    let mut bob = api.bob().await;
    bob.open("/").await.lacks("/filtered");
    bob.open("/filtered").await.shows("keeps no record");
}
