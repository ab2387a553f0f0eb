//! Changes by forms, and the display of foreign texts.

use serde_json::{Value, json};

use crate::mailboxes::deliver;
use crate::pages::{Browser, PASSWORD, with_accounts};
use crate::queue::{hold_bob, with_queue};
use crate::test_api::{ApiAnswer, FakeStoreControl, TestApi};

pub(crate) async fn alice(api: &TestApi) -> Browser<'_> {
    let mut browser = api.browser();
    browser.enter().await;
    browser
}

/// The page after a change, with its message.
pub(crate) async fn done(browser: &mut Browser<'_>, answer: ApiAnswer) -> String {
    assert_eq!(answer.status, 303, "{answer:?}");
    let page = browser.get(answer.header("location")).await;
    assert_eq!(page.status, 200, "{page:?}");
    let said = page
        .text
        .split("<div class=\"notice\" role=\"status\">")
        .nth(1);
    let said = said.unwrap_or_else(|| panic!("nothing is said in {}", page.text));
    said.split("</div>").next().unwrap().to_owned()
}

#[tokio::test]
async fn every_page_has_one_heading_and_its_navigation_entry() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let pages = [
        "/",
        "/domains",
        "/domains/here.example",
        "/accounts",
        "/accounts?domain=here.example",
        "/accounts/bob@here.example",
        "/aliases",
        "/aliases?domain=here.example",
        "/inbound",
        "/inbound/rules",
        "/inbound/rules?for=here.example",
        "/inbound/rules?for=bob@here.example",
        "/messages",
        "/queue",
        "/limits",
        "/nodes",
        "/administrators",
        "/administrators/alice",
        "/audit",
        "/mailboxes/bob@here.example",
    ];
    for path in pages {
        let page = browser.get(path).await;
        assert_eq!(page.status, 200, "{path}: {}", page.text);
        assert_eq!(page.kind, "text/html; charset=utf-8", "{path}");
        assert_eq!(page.text.matches("<h1>").count(), 1, "{path}");
        assert_eq!(
            page.text.matches("aria-current=\"page\"").count(),
            1,
            "{path}"
        );
        assert_eq!(page.text.matches("<main id=\"main\"").count(), 1, "{path}");
        assert!(page.text.contains("href=\"#main\""), "{path}");
        assert!(page.text.contains("<html lang=\"en\">"), "{path}");
        for never in [" style=", "<style", " onclick=", "javascript:", "=\"http"] {
            assert!(
                !page.text.contains(never),
                "{never} in {path}: {}",
                page.text
            );
        }
        let tables = page.text.matches("<table").count();
        assert_eq!(page.text.matches("<caption>").count(), tables, "{path}");
        let forms = page.text.matches("<form method=\"post\"").count();
        assert_eq!(
            page.text.matches("name=\"form_token\"").count(),
            forms,
            "{path}"
        );
    }
}

#[tokio::test]
async fn pages_need_a_session_and_forms_a_token() {
    let api = with_accounts().await;
    let posts = [
        "/domains",
        "/domains/here.example/rename",
        "/domains/here.example/postmaster",
        "/domains/here.example/catch-all",
        "/domains/here.example/retention",
        "/domains/here.example/quota",
        "/domains/here.example/remove",
        "/accounts",
        "/accounts/bob@here.example/rename",
        "/accounts/bob@here.example/password",
        "/accounts/bob@here.example/state",
        "/accounts/bob@here.example/retention",
        "/accounts/bob@here.example/quota",
        "/accounts/bob@here.example/app-passwords",
        "/accounts/bob@here.example/app-passwords/remove",
        "/accounts/bob@here.example/copies",
        "/accounts/bob@here.example/copies/remove",
        "/accounts/bob@here.example/vacation",
        "/accounts/bob@here.example/vacation/remove",
        "/accounts/bob@here.example/remove",
        "/inbound/marked",
        "/inbound/entries",
        "/inbound/entries/remove",
        "/aliases",
        "/aliases/x@here.example",
        "/aliases/x@here.example/remove",
        "/mailboxes/bob@here.example/x/remove",
        "/queue/x/cancel",
        "/queue/senders/bob@here.example/release",
        "/queue/providers/far.example/pause",
        "/limits/lift",
        "/nodes/drain",
        "/certificates/reload",
        "/administrators",
        "/administrators/alice",
        "/administrators/alice/password",
        "/administrators/alice/remove",
        "/tokens",
        "/tokens/x/revoke",
        "/self/password",
        "/logout",
    ];
    let mut stranger = api.browser();
    let mut browser = alice(&api).await;
    let fields = [
        ("confirmed", "yes"),
        ("name", "x.example"),
        ("password", "longer than ten"),
    ];
    for path in posts {
        let answer = stranger.post(path, &fields).await;
        assert_eq!(
            (answer.status.as_u16(), answer.header("location")),
            (303, "/login"),
            "{path}"
        );
        let answer = browser.post(path, &fields).await;
        assert_eq!(answer.status, 403, "{path}");
    }
    assert_eq!(
        api.get("/v1/domains")
            .await
            .json()
            .as_array()
            .unwrap()
            .len(),
        1
    );
    assert_eq!(api.get("/v1/accounts/bob%40here.example").await.status, 200);
}

#[tokio::test]
async fn a_domain_is_added_changed_and_removed() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let answer = browser
        .fill("/domains", "/domains", &[("name", "new.example")])
        .await;
    assert_eq!(answer.header("location"), "/domains/new.example");
    assert_eq!(
        done(&mut browser, answer).await,
        "Domain new.example added."
    );
    let page = "/domains/here.example";
    let to = [("target", "bob@here.example")];
    let answer = browser
        .fill(page, "/domains/here.example/catch-all", &to)
        .await;
    assert_eq!(done(&mut browser, answer).await, "Catch-all changed.");
    let bounds = [("days", "30"), ("messages", "none"), ("octets", "default")];
    let answer = browser
        .fill(page, "/domains/here.example/retention", &bounds)
        .await;
    assert_eq!(done(&mut browser, answer).await, "Retention changed.");
    let shown = api.get("/v1/domains/here.example").await.json();
    assert_eq!(shown["catch_all"], "bob@here.example");
    assert_eq!(shown["retention"], json!({ "days": 30, "messages": 0 }));
    let page = browser.get(page).await.text;
    for value in ["value=\"30\"", "value=\"none\"", "value=\"default\""] {
        assert!(page.contains(value), "{value} in {page}");
    }
    let (page, remove) = ("/domains/new.example", "/domains/new.example/remove");
    let answer = browser.fill(page, remove, &[]).await;
    assert_eq!(answer.status, 422, "without the box nothing is removed");
    let answer = browser.fill(page, remove, &[("confirmed", "yes")]).await;
    assert_eq!(
        done(&mut browser, answer).await,
        "Domain new.example removed."
    );
    assert_eq!(api.get("/v1/domains/new.example").await.status, 404);
}

#[tokio::test]
async fn a_queue_entry_is_held_released_and_cancelled() {
    let (api, bobs, _) = with_queue().await;
    let mut browser = alice(&api).await;
    let page = browser.get("/queue").await.text;
    for text in ["far.example", "other.example", "ann@far.example", &bobs] {
        assert!(page.contains(text), "{text} in {page}");
    }
    let entry = format!("/queue/{bobs}");
    for (action, notice) in [("hold", "is held"), ("release", "is sent now")] {
        let at = format!("{entry}/{action}");
        let answer = browser.fill(&entry, &at, &[]).await;
        let said = done(&mut browser, answer).await;
        assert_eq!(said, format!("Entry {bobs} {notice}."));
    }
    let cancel = format!("{entry}/cancel");
    let answer = browser.fill(&entry, &cancel, &[]).await;
    assert_eq!(answer.status, 422, "without the box nothing is given up");
    let answer = browser.fill(&entry, &cancel, &[("confirmed", "yes")]).await;
    done(&mut browser, answer).await;
    let shown = api.get(&format!("/v1/queue/entries/{bobs}")).await.json();
    assert_eq!(shown["state"], "cancelled");
}

#[tokio::test]
async fn a_provider_is_paused_and_resumed() {
    let (api, ..) = with_queue().await;
    let mut browser = alice(&api).await;
    for (provider, action, notice) in [
        (
            "far.example",
            "pause",
            "mx.far.example gets no mail until you resume it.",
        ),
        (
            "mx.far.example",
            "resume",
            "mx.far.example gets mail again.",
        ),
    ] {
        let at = format!("/queue/providers/{provider}/{action}");
        let answer = browser.fill("/queue", &at, &[]).await;
        assert_eq!(done(&mut browser, answer).await, notice);
    }
}

#[tokio::test]
async fn an_account_that_may_not_send_is_shown_and_released() {
    let (api, ..) = with_queue().await;
    let mut browser = alice(&api).await;
    let page = browser.get("/queue").await.text;
    assert!(!page.contains("may not send"), "{page}");
    hold_bob(&api).await;
    let page = browser.get("/queue").await.text;
    assert!(page.contains("Accounts that may not send"), "{page}");
    let release = "/queue/senders/bob%40here.example/release";
    let answer = browser.fill("/queue", release, &[]).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "bob@here.example may send again.");
}

#[tokio::test]
async fn administrators_without_the_permission_have_no_buttons_for_the_queue() {
    let (api, bobs, _) = with_queue().await;
    let rights = json!({ "scopes": ["queue:read"], "domains": ["here.example"] });
    api.administrator("erika", rights).await;
    let mut browser = api.browser();
    browser.log_in("erika", PASSWORD).await;
    let page = browser.get("/queue").await.text;
    assert!(
        page.contains(&bobs) && !page.contains("By destination"),
        "{page}"
    );
    let page = browser.get(&format!("/queue/{bobs}")).await.text;
    assert!(
        page.contains("ann@far.example") && !page.contains("/hold"),
        "{page}"
    );
}

#[tokio::test]
async fn a_notice_is_shown_only_once() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let answer = browser
        .fill("/domains", "/domains", &[("name", "new.example")])
        .await;
    done(&mut browser, answer).await;
    let page = browser.get("/domains").await.text;
    assert!(!page.contains("class=\"notice\""), "{page}");
}

#[tokio::test]
async fn an_account_created_by_a_form_can_log_in() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let fields = [
        ("address", "dave@here.example"),
        ("password", " open & sesame "),
    ];
    let list = "/accounts?domain=here.example";
    let answer = browser.fill(list, "/accounts", &fields).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "Account dave@here.example created.");
    let at = "/accounts/dave%40here.example";
    let change = |of: &str| format!("{at}/{of}");
    let answer = browser.fill(at, &change("state"), &[]).await;
    assert_eq!(done(&mut browser, answer).await, "Account disabled.");
    let shown = api.get("/v1/accounts/dave%40here.example").await.json();
    assert_eq!(shown["state"], "disabled");
    let new = [("password", "another one")];
    let answer = browser.fill(at, &change("password"), &new).await;
    assert_eq!(done(&mut browser, answer).await, "Password changed.");
    let fields = [("name", "phone"), ("services", "pop3")];
    let made = browser.fill(at, &change("app-passwords"), &fields).await;
    assert_eq!(made.status, 200, "{made:?}");
    assert!(
        made.text.contains("<code class=\"secret\">"),
        "{}",
        made.text
    );
    assert_eq!(made.header("cache-control"), "no-store");
    assert!(browser.get(at).await.text.contains("phone"));
    let answer = browser.fill(at, &change("app-passwords/remove"), &[]).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "App password phone removed.");
    let answer = browser
        .fill(at, &change("remove"), &[("confirmed", "yes")])
        .await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "Account dave@here.example and its mail removed.");
    assert_eq!(
        api.get("/v1/accounts/dave%40here.example").await.status,
        404
    );
}

#[tokio::test]
async fn mail_of_an_account_is_copied_until_that_is_ended() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let at = "/accounts/bob%40here.example";
    let copies = format!("{at}/copies");
    let carol = [("to", "carol@here.example"), ("until", "2027-01-10")];
    let answer = browser.fill(at, &copies, &carol).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "carol@here.example gets a copy of new mail.");
    assert!(browser.get(at).await.text.contains("2027-01-10"));
    let answer = browser.fill(at, &format!("{copies}/remove"), &[]).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "carol@here.example gets no more copies.");
}

#[tokio::test]
async fn an_account_and_a_domain_get_other_names() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let bob = "/accounts/bob%40here.example";
    let to = [("to", "Robert@here.example")];
    let answer = browser.fill(bob, &format!("{bob}/rename"), &to).await;
    assert_eq!(answer.header("location"), "/accounts/robert%40here.example");
    let said = done(&mut browser, answer).await;
    assert_eq!(
        said,
        "bob@here.example is now an alias of robert@here.example."
    );
    let here = "/domains/here.example";
    let to = [("to", "new.example")];
    let answer = browser.fill(here, &format!("{here}/rename"), &to).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(said, "here.example is now an alias of new.example.");
    let page = browser.get(here).await.text;
    assert!(page.contains("means the same one in"), "{page}");
    let page = browser.get("/domains").await.text;
    assert!(page.contains("alias of new.example"), "{page}");
}

#[tokio::test]
async fn an_alias_delivers_to_each_address_of_its_form() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let targets = "bob@here.example\r\ncarol@here.example\r\n";
    let fields = [("address", "team@here.example"), ("targets", targets)];
    let list = "/aliases?domain=here.example";
    let answer = browser.fill(list, "/aliases", &fields).await;
    assert_eq!(
        done(&mut browser, answer).await,
        "Alias team@here.example created."
    );
    let both = json!(["bob@here.example", "carol@here.example"]);
    let of_api = "/v1/aliases/team%40here.example";
    assert_eq!(api.get(of_api).await.json()["targets"], both);
    let at = "/aliases/team%40here.example";
    let answer = browser
        .fill(at, at, &[("targets", "carol@here.example")])
        .await;
    assert_eq!(done(&mut browser, answer).await, "Alias changed.");
    let remove = format!("{at}/remove");
    let answer = browser.fill(at, &remove, &[("confirmed", "yes")]).await;
    assert_eq!(
        done(&mut browser, answer).await,
        "Alias team@here.example removed."
    );
    assert_eq!(api.get(of_api).await.status, 404);
}

#[tokio::test]
async fn of_two_changes_to_the_same_state_the_second_is_refused() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let (page, action) = ("/domains/here.example", "/domains/here.example/catch-all");
    let old = browser.hidden(page, action).await;
    let new = json!({ "postmaster": "carol@here.example" });
    assert_eq!(api.put("/v1/domains/here.example", &new).await.status, 204);
    let mut fields: Vec<_> = old.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
    fields.push(("target", "bob@here.example"));
    let answer = browser.post(action, &fields).await;
    assert_eq!(answer.status, 412, "{answer:?}");
    assert!(
        answer.text.contains("Someone else changed it"),
        "{}",
        answer.text
    );
    assert!(
        answer.text.contains("href=\"/domains/here.example\""),
        "{}",
        answer.text
    );
    assert_eq!(
        api.get("/v1/domains/here.example").await.json()["catch_all"],
        Value::Null
    );
    let answer = browser
        .fill(page, action, &[("target", "bob@here.example")])
        .await;
    assert_eq!(answer.status, 303);
}

#[tokio::test]
async fn new_mail_does_not_invalidate_the_form_of_an_account() {
    let api = with_accounts().await;
    let quota = json!({ "octets": "100" });
    let of_api = "/v1/accounts/bob%40here.example";
    assert_eq!(
        api.put(&format!("{of_api}/quota"), &quota).await.status,
        204
    );
    let mut browser = alice(&api).await;
    let page = "/accounts/bob%40here.example";
    let action = format!("{page}/state");
    let old = browser.hidden(page, &action).await;
    let old: Vec<_> = old.iter().map(|(a, b)| (a.as_str(), b.as_str())).collect();
    deliver(&api, 1, "ten octets").await;
    api.get(&format!("{of_api}/quota")).await;
    let answer = browser.post(&action, &old).await;
    assert_eq!(done(&mut browser, answer).await, "Account disabled.");
    // Sends the old form again: it was created for an enabled account.
    let answer = browser.post(&action, &old).await;
    assert_eq!(answer.status, 412, "{answer:?}");
}

#[tokio::test]
async fn a_quota_is_changed_and_shown_as_bar_and_text() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let page = "/accounts/bob%40here.example";
    let bounds = [("messages", "none"), ("octets", "20")];
    let answer = browser.fill(page, &format!("{page}/quota"), &bounds).await;
    assert_eq!(done(&mut browser, answer).await, "Quota changed.");
    deliver(&api, 1, "ten octets").await;
    deliver(&api, 2, "ten octets").await;
    for path in [page, "/mailboxes/bob%40here.example"] {
        let shown = browser.get(path).await.text;
        assert!(
            shown.contains("<meter min=\"0\" max=\"20\" value=\"20\""),
            "{shown}"
        );
        assert!(shown.contains("20 bytes of 20 bytes"), "{shown}");
        assert!(shown.contains("<span class=\"bad\">full</span>"), "{shown}");
    }
    let page = "/domains/here.example";
    let bounds = [("messages", "1000"), ("octets", "default")];
    let answer = browser.fill(page, &format!("{page}/quota"), &bounds).await;
    assert_eq!(done(&mut browser, answer).await, "Quota changed.");
}

#[tokio::test]
async fn sizes_are_entered_and_shown_with_their_unit() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let page = "/accounts/bob%40here.example";
    for (rule, typed, bytes, shown) in [
        ("quota", "2G", 2_147_483_648_u64, "2 GiB"),
        ("retention", "1.5 GB", 1_500_000_000, "1500 MB"),
    ] {
        let (action, size) = (format!("{page}/{rule}"), [("octets", typed)]);
        let answer = browser.fill(page, &action, &size).await;
        done(&mut browser, answer).await;
        let account = api.get(&format!("/v1{page}")).await.json();
        assert_eq!(account[rule]["octets"], bytes);
        let form = browser.get(page).await.text;
        assert!(form.contains(&format!("value=\"{shown}\"")), "{form}");
    }
}

#[tokio::test]
async fn a_message_is_shown_and_removed() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let mail = "Subject: \"><script>alert(1)</script>\r\n\r\n<b>bold</b>\r\n";
    let id = deliver(&api, 1, mail).await.to_string();
    let page = browser.get("/mailboxes/bob%40here.example").await.text;
    assert!(page.contains(&id), "{page}");
    assert!(page.contains("2023-11-14 22:13:21 UTC"), "{page}");
    let at = format!("/mailboxes/bob%40here.example/{id}");
    let shown = browser.get(&at).await;
    is_harmless(&shown, &at);
    let subject = "Subject: &quot;&gt;&lt;script&gt;alert(1)&lt;/script&gt;";
    assert!(shown.text.contains(subject), "{}", shown.text);
    let raw = browser.get(&format!("{at}/raw")).await;
    assert_eq!(raw.text, mail);
    assert_eq!(raw.kind, "application/octet-stream");
    assert_eq!(
        raw.header("content-disposition"),
        "attachment; filename=\"message.eml\""
    );
    assert_eq!(raw.header("x-content-type-options"), "nosniff");
    let remove = format!("{at}/remove");
    let answer = browser.fill(&at, &remove, &[]).await;
    assert_eq!(answer.status, 422, "without the box nothing is removed");
    let answer = browser.fill(&at, &remove, &[("confirmed", "yes")]).await;
    assert_eq!(
        done(&mut browser, answer).await,
        format!("Message {id} removed.")
    );
    assert_eq!(browser.get(&at).await.status, 404);
}

#[tokio::test]
async fn invalid_input_shows_the_error_of_the_api() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let answer = browser
        .fill("/domains", "/domains", &[("name", "a b")])
        .await;
    assert_eq!(answer.status, 422, "{answer:?}");
    assert!(answer.text.contains("role=\"alert\""), "{}", answer.text);
    assert!(
        answer.text.contains("name: &quot;a b&quot;"),
        "{}",
        answer.text
    );
    let answer = browser
        .fill("/domains", "/domains", &[("name", "here.example")])
        .await;
    assert_eq!(answer.status, 409, "{answer:?}");
    let answer = browser.get("/domains/nowhere.example").await;
    assert_eq!(answer.status, 404, "{answer:?}");
    assert_eq!(answer.kind, "text/html; charset=utf-8");
}

#[tokio::test]
async fn domain_administrators_see_and_change_only_their_domains() {
    let api = with_accounts().await;
    api.domain("there.example").await;
    api.administrator("dora", json!({ "domains": ["there.example"] }))
        .await;
    let mut browser = api.browser();
    assert_eq!(browser.log_in("dora", PASSWORD).await.status, 303);
    let page = browser.get("/domains").await.text;
    assert!(
        page.contains("there.example") && !page.contains(">here.example<"),
        "{page}"
    );
    for foreign in [
        "/domains/here.example",
        "/accounts/bob@here.example",
        "/accounts?domain=here.example",
        "/mailboxes/bob@here.example",
    ] {
        let page = browser.get(foreign).await;
        assert!(
            page.text
                .contains("permission denied: you do not administer here.example")
                || page.text.contains("does not exist"),
            "{foreign}: {}",
            page.text
        );
    }
    let page = browser.get("/nodes").await.text;
    assert!(
        page.contains("only for administrators of the whole server"),
        "{page}"
    );
    let page = browser.get("/").await.text;
    assert!(!page.contains("<svg class=\"plot\""), "{page}");
    assert!(!page.contains("Forbidden"), "{page}");
    for (tab, is_there) in [("/domains", true), ("/messages", true), ("/nodes", false)] {
        let link = format!("<a href=\"{tab}\"");
        assert_eq!(page.contains(&link), is_there, "{tab}: {page}");
    }
}

#[tokio::test]
async fn changes_by_forms_are_in_the_audit_log_with_administrator_and_source() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let answer = browser
        .fill("/domains", "/domains", &[("name", "new.example")])
        .await;
    assert_eq!(answer.status, 303);
    let log = api.get("/v1/audit?who=alice").await.json();
    assert_eq!(log[0]["who"], "alice", "{log}");
    assert_eq!(log[0]["from"], "192.0.2.7");
    assert_eq!(log[0]["resource"], "/v1/domains");
    let page = browser.get("/audit?who=alice").await.text;
    assert!(page.contains("POST /v1/domains"), "{page}");
    assert!(page.contains("from 192.0.2.7"), "{page}");
}

#[tokio::test]
async fn a_node_is_drained_and_certificates_are_reloaded() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let answer = browser.fill("/nodes", "/nodes/drain", &[]).await;
    assert_eq!(done(&mut browser, answer).await, "This node is drained.");
    assert_eq!(api.get("/v1/store").await.json()["drained"], true);
    let answer = browser.fill("/nodes", "/nodes/drain", &[]).await;
    assert_eq!(
        done(&mut browser, answer).await,
        "This node is accepting mail again."
    );
    let meant = [("confirmed", "yes")];
    let answer = browser.fill("/nodes", "/certificates/reload", &meant).await;
    let said = done(&mut browser, answer).await;
    assert_eq!(
        said,
        "Reloaded. Changed: log.level. Restart required for: nothing."
    );
    assert_eq!(*api.server.reloads.lock(), 1);
}

#[tokio::test]
async fn blocked_logins_are_listed_and_unblocked() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let mut stranger = api.browser();
    for guess in ["one", "two", "three"] {
        assert_eq!(stranger.log_in("unknown", guess).await.status, 403);
    }
    let page = browser.get("/").await.text;
    let said = "192.0.2.7 is blocked (3 failed logins)";
    assert!(page.contains(said), "{page}");
    let answer = browser.fill("/limits", "/limits/lift", &[]).await;
    assert_eq!(done(&mut browser, answer).await, "192.0.2.7 was unblocked.");
}

#[tokio::test]
async fn a_login_that_is_blocked_at_a_known_source_is_listed_and_unblocked() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let mut other = api.browser();
    for guess in ["one", "two", "three"] {
        assert_eq!(other.log_in("alice", guess).await.status, 403);
    }
    assert_eq!(other.log_in("alice", PASSWORD).await.status, 429);
    let bob = async |password: &str| api.log_in_to_mail("bob@here.example", password).await;
    assert!(bob("open sesame").await);
    for guess in 0..100 {
        assert!(!bob(&format!("guess {guess}")).await);
    }
    assert!(!bob("open sesame").await, "nothing is looked at any more");
    let overview = browser.get("/").await.text;
    for said in [
        "alice is blocked from 192.0.2.7 (3 failed logins)",
        "bob@here.example is blocked from 192.0.2.9 (100 failed logins)",
    ] {
        assert!(overview.contains(said), "{said} in {overview}");
    }
    let hidden = browser.hidden("/limits", "/limits/lift").await;
    let token = hidden.iter().find(|(name, _)| name == "form_token");
    let token = &token.unwrap().1;
    let page = browser.get("/limits").await.text;
    for (list, name) in [
        ("administrators", "alice"),
        ("accounts", "bob@here.example"),
    ] {
        let button = format!("Unblock {name}</button>");
        assert!(page.contains(&button), "{button} in {page}");
        let fields = [
            ("form_token", token.as_str()),
            ("list", list),
            ("name", name),
        ];
        let answer = browser.post("/limits/lift", &fields).await;
        let said = format!("{name} was unblocked.");
        assert_eq!(done(&mut browser, answer).await, said);
    }
    assert!(bob("open sesame").await);
    assert_eq!(other.log_in("alice", PASSWORD).await.status, 303);
}

#[tokio::test]
async fn without_a_minimum_only_pages_refuse_short_passwords() {
    let (list, bob) = (
        "/accounts?domain=here.example",
        "/accounts/bob%40here.example",
    );
    let reset = format!("{bob}/password");
    for (min_password_length, status) in [(None, 422), (Some(6), 303)] {
        let api = TestApi::with_store_control(FakeStoreControl {
            min_password_length,
            ..FakeStoreControl::default()
        });
        api.domain("here.example").await;
        api.administrator("alice", json!({})).await;
        let new = json!({ "address": "bob@here.example", "password": "k7Rq2w" });
        assert_eq!(api.post("/v1/accounts", &new).await.status, 201);
        let mut browser = alice(&api).await;
        let fields = [("address", "ann@here.example"), ("password", "k7Rq2w")];
        for (page, action) in [(list, "/accounts"), (bob, &*reset)] {
            let answer = browser.fill(page, action, &fields).await;
            assert_eq!(answer.status, status, "{action}: {}", answer.text);
        }
        let ann = api.get("/v1/accounts/ann@here.example").await;
        assert_eq!(ann.status == 200, min_password_length.is_some());
    }
}

#[tokio::test]
async fn administrators_and_tokens_are_created_changed_and_removed() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let home = "/administrators";
    let fields = [
        ("name", "erin"),
        ("password", "long enough it is"),
        ("scopes", "domains:read"),
        ("domains", "here.example"),
    ];
    let answer = browser.fill(home, home, &fields).await;
    assert_eq!(
        done(&mut browser, answer).await,
        "Administrator erin created."
    );
    let erin = api.get("/v1/administrators/erin").await.json();
    assert_eq!(erin["scopes"], json!(["domains:read"]));
    assert_eq!(erin["domains"], json!(["here.example"]));
    let neither = [
        ("name", "erin"),
        ("password", "long enough it is"),
        ("scopes", "audit:read"),
    ];
    let answer = browser.fill(home, home, &neither).await;
    assert_eq!(
        answer.status, 422,
        "an empty field does not grant all domains"
    );
    let at = "/administrators/erin";
    let fields = [
        ("scopes", "domains:read"),
        ("scopes", "accounts:read"),
        ("everywhere", "yes"),
    ];
    let answer = browser.fill(at, at, &fields).await;
    assert_eq!(done(&mut browser, answer).await, "Permissions changed.");
    let erin = api.get("/v1/administrators/erin").await.json();
    assert_eq!(erin["domains"], Value::Null);
    let fields = [
        ("label", "backup"),
        ("days", "7"),
        ("scopes", "service:read"),
        ("everywhere", "yes"),
    ];
    let made = browser.fill(home, "/tokens", &fields).await;
    assert_eq!(made.status, 200, "{made:?}");
    assert!(made.text.contains("cassmail_"), "{}", made.text);
    let tokens = api.get("/v1/tokens").await.json();
    let id = tokens[0]["id"].as_str().unwrap().to_owned();
    let answer = browser
        .fill(home, &format!("/tokens/{id}/revoke"), &[])
        .await;
    assert_eq!(
        done(&mut browser, answer).await,
        format!("API token {id} revoked.")
    );
    let remove = format!("{at}/remove");
    let answer = browser.fill(at, &remove, &[("confirmed", "yes")]).await;
    assert_eq!(
        done(&mut browser, answer).await,
        "Administrator erin removed."
    );
}

#[tokio::test]
async fn changing_the_own_password_ends_the_session() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    let new = "a longer password";
    let fields = [("password", new)];
    let answer = browser
        .fill("/administrators", "/self/password", &fields)
        .await;
    assert_eq!(answer.status, 303, "{answer:?}");
    assert!(!browser.is_in().await);
    assert_eq!(browser.log_in("alice", new).await.status, 303);
}

/// Texts with a special meaning in HTML, headers, SQL or spreadsheets.
const AWKWARD: &[&str] = &[
    "<script>alert(1)</script>",
    "\"><img src=x onerror=alert(1)>",
    "' OR 1=1; --",
    "=HYPERLINK(\"http://evil.example\")",
    "x\r\nSet-Cookie: a=b\r\n\r\n<b>",
    "</title></textarea><svg onload=alert(1)>",
    "{{7*7}}",
];

#[tokio::test]
async fn foreign_text_is_escaped_on_every_page() {
    let api = with_accounts().await;
    let mut browser = alice(&api).await;
    for awkward in AWKWARD {
        let encoded: String = form_urlencoded::byte_serialize(awkward.as_bytes()).collect();
        let part = encoded.replace('+', "%20");
        for path in [
            format!("/login?to={encoded}"),
            format!("/domains?after={encoded}"),
            format!("/domains/{part}"),
            format!("/accounts?domain={encoded}"),
            format!("/accounts/{part}"),
            format!("/aliases/{part}"),
            format!("/mailboxes/{part}"),
            format!("/mailboxes/bob@here.example/{part}"),
            format!("/mailboxes/bob@here.example/{part}/raw"),
            format!("/messages?address={encoded}&message_id={encoded}&source={encoded}"),
            format!("/messages/{part}"),
            format!("/administrators/{part}"),
            format!("/audit?who={encoded}&resource={encoded}"),
            format!("/audit?domain={encoded}"),
        ] {
            let page = browser.get(&path).await;
            is_harmless(&page, &path);
        }
        for (list, action, name) in [
            ("/domains", "/domains", "name"),
            ("/accounts?domain=here.example", "/accounts", "address"),
            ("/aliases?domain=here.example", "/aliases", "address"),
            ("/administrators", "/administrators", "name"),
            (
                "/domains/here.example",
                "/domains/here.example/catch-all",
                "target",
            ),
            (
                "/domains/here.example",
                "/domains/here.example/retention",
                "days",
            ),
            ("/nodes", "/nodes/drain", "drained"),
        ] {
            let fields = [
                (name, *awkward),
                ("targets", *awkward),
                ("password", *awkward),
            ];
            let page = browser.fill(list, action, &fields).await;
            is_harmless(&page, action);
        }
    }
    // The audit log contains them now, since the changes were requested.
    let page = browser.get("/audit").await;
    is_harmless(&page, "/audit");
    assert!(
        page.text.contains("&lt;script&gt;alert(1)&lt;/script&gt;"),
        "{}",
        page.text
    );
}

/// Only this word marks text that `maud` does not escape.
#[test]
fn no_page_uses_unescaped_markup() {
    let pages = concat!(env!("CARGO_MANIFEST_DIR"), "/src/pages");
    let mut sources = 0;
    for file in std::fs::read_dir(pages).unwrap() {
        let path = file.unwrap().path();
        let source = std::fs::read_to_string(&path).unwrap();
        assert!(!source.contains("PreEscaped"), "{}", path.display());
        sources += 1;
    }
    assert!(sources > 15, "{sources}");
}

fn is_harmless(page: &ApiAnswer, path: &str) {
    assert_eq!(page.headers.get("set-cookie"), None, "{path}");
    assert!(page.status.as_u16() < 500, "{path}: {page:?}");
    for never in ["<script>", "<img", "<svg onload", "<b>"] {
        assert!(
            !page.text.contains(never),
            "{never} in {path}: {}",
            page.text
        );
    }
    let scripts = page.text.matches("<script").count();
    assert!(scripts <= 1, "{path}: {}", page.text);
}
