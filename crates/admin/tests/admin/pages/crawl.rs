//! Follows every link and sends every form, as administrators with all kinds of permissions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use cassmail_store::directory::Scope;
use serde_json::{Value, json};

use super::browser::{Browser, Page};
use super::fixtures::{PASSWORD, RIVAL, with_everything};
use super::form::Form;
use crate::test_api::TestApi;

const MAX_PAGES: usize = 1000;

#[derive(Default)]
struct Crawl {
    paths: BTreeSet<String>,
    /// The forms that change something, by their action and their values.
    forms: BTreeMap<String, Form>,
    faults: Vec<String>,
}

impl Crawl {
    async fn of(browser: &mut Browser<'_>, is_customer: bool) -> Self {
        let mut crawl = Self::default();
        let mut left = VecDeque::from([("/".to_owned(), String::new())]);
        while let Some((path, from)) = left.pop_front() {
            if !crawl.paths.insert(path.clone()) {
                continue;
            }
            assert!(crawl.paths.len() < MAX_PAGES, "{path}");
            let page = browser.load(&path).await;
            if page.status != 200 || !page.problem().is_empty() {
                crawl.faults.push(format!("{from} leads to {page}"));
            } else if !path.contains("/raw") && !page.answer.kind.starts_with("text/csv") {
                check_structure(&page);
            }
            if is_customer && page.answer.text.contains(RIVAL) {
                crawl.faults.push(format!("another customer is on {page}"));
            }
            let links = page
                .html
                .tagged("a")
                .into_iter()
                .map(|link| link.get("href"));
            let links = links.filter(|link| !link.starts_with('#'));
            left.extend(links.map(|link| (link.to_owned(), path.clone())));
            for form in page.forms() {
                if form.is_post {
                    let fields = form.sent().filter(|one| one.name != "page");
                    let values: Vec<_> = fields.map(|one| &*one.value).collect();
                    crawl
                        .forms
                        .insert(format!("{} {values:?}", form.action), form);
                } else if let Some(target) = with_first_row(form) {
                    left.push_back((target, path.clone()));
                }
            }
        }
        crawl
    }

    /// Removals come last, so that the other forms still find what they are about.
    async fn send_forms(&mut self, browser: &mut Browser<'_>) {
        let ends_session = ["/logout", "/self/", "/administrators/erika"];
        let mut forms: Vec<_> = self.forms.values().collect();
        forms.retain(|form| {
            !ends_session
                .iter()
                .any(|path| form.action.starts_with(path))
        });
        forms.sort_by_key(|form| {
            let is_removal = form.fields.iter().any(|one| one.name == "confirmed");
            (
                is_removal,
                is_removal && form.action.starts_with("/domains"),
            )
        });
        for form in forms {
            let page = browser.send(&completed(form)).await;
            if page.status == 403 || page.status >= 500 || page.path.starts_with("/login") {
                self.faults
                    .push(format!("{} is offered, but: {page}", form.action));
            }
        }
    }
}

/// Where a button below a list leads if the first row is ticked.
fn with_first_row(form: Form) -> Option<String> {
    let first = form
        .fields
        .iter()
        .find(|one| one.kind == "checkbox")?
        .clone();
    let form = form.set(&first.name, &first.value);
    Some(format!("{}?{}", form.action, form.query()))
}

/// With something in each field that has to be filled in.
fn completed(form: &Form) -> Form {
    let missing = form.fields.iter().filter(|one| one.is_required);
    let missing = missing.filter(|one| one.value.is_empty() || one.kind == "checkbox");
    missing.fold(form.clone(), |form, field| {
        let value = match &*field.name {
            "confirmed" => "yes",
            "password" => PASSWORD,
            "to" | "targets" => "carol@here.example",
            "file" => "imported@here.example,carol@here.example",
            "sender" => "fresh.example",
            _ => "fresh",
        };
        form.set(&field.name, value)
    })
}

pub(super) fn check_structure(page: &Page) {
    let count = |tag| page.html.tagged(tag).len();
    assert_eq!(
        (count("h1"), count("main"), count("script")),
        (1, 1, 1),
        "{page}"
    );
    assert_eq!(count("table"), count("caption"), "{page}");
    assert_eq!(page.html.with("lang", "en").len(), 1, "{page}");
    assert_eq!(page.html.with("href", "#main").len(), 1, "{page}");
    assert!(page.html.with("aria-current", "page").len() <= 1, "{page}");
    for never in [
        " style=",
        "<style",
        " onclick=",
        "javascript:",
        "href=\"http",
        "src=\"http",
    ] {
        page.lacks(never);
    }
    let all = page.html.descendants().into_iter();
    let ids: Vec<_> = all
        .filter(|one| one.has("id"))
        .map(|one| one.get("id"))
        .collect();
    assert_eq!(
        ids.len(),
        ids.iter().collect::<BTreeSet<_>>().len(),
        "{page}"
    );
}

/// Crawls as erika with these permissions; returns the addresses of the pages.
async fn crawl(rights: Value) -> BTreeSet<String> {
    let api = with_everything().await;
    api.administrator("erika", rights.clone()).await;
    let mut browser = api.browser_of("erika").await;
    let mut crawl = Crawl::of(&mut browser, rights["domains"].is_array()).await;
    crawl.send_forms(&mut browser).await;
    assert!(
        crawl.faults.is_empty(),
        "{rights}:\n{}",
        crawl.faults.join("\n")
    );
    crawl.paths
}

#[track_caller]
fn check_reached(paths: &BTreeSet<String>, parts: &[&str]) {
    for part in parts {
        assert!(
            paths.iter().any(|path| path.contains(part)),
            "no {part} in {paths:?}"
        );
    }
}

#[tokio::test]
async fn a_full_administrator_reaches_every_kind_of_page() {
    let paths = crawl(json!({ "role": "full" })).await;
    let parts = [
        "/zone",
        "/caps",
        "/open",
        "/senders",
        "/raw",
        "/messages/",
        "/queue/changes",
        "/queue/suppressed",
        "/accounts/changes",
        "/import/aliases",
        "/inbound/rules/marked",
        "/nodes/sending",
        "/limits",
        "/revoke",
        "/role",
        "/audit",
        "/self/second-factor",
    ];
    check_reached(&paths, &parts);
}

#[tokio::test]
async fn a_server_without_domains_has_no_broken_page() {
    let api = TestApi::empty();
    api.administrator("alice", json!({})).await;
    let crawl = Crawl::of(&mut api.alice().await, false).await;
    assert_eq!(crawl.faults, [""; 0]);
    check_reached(&crawl.paths, &["/new/domain", "/messages"]);
}

#[tokio::test]
async fn the_administrator_of_one_domain_meets_no_refusal_and_no_other_customer() {
    let paths = crawl(json!({ "role": "domain-admin", "domains": ["here.example"] })).await;
    check_reached(
        &paths,
        &["/accounts/bob", "/aliases/team", "/catch-all", "/messages/"],
    );
}

#[tokio::test]
async fn the_administrator_of_several_domains_meets_no_refusal_and_no_other_customer() {
    let domains = ["here.example", "second.example", "old.example"];
    let paths = crawl(json!({ "role": "domain-admin", "domains": domains })).await;
    check_reached(
        &paths,
        &["/accounts/bob", "/accounts/new", "/domains/old.example"],
    );
}

#[tokio::test]
async fn a_customer_with_every_scope_meets_no_refusal_and_no_other_customer() {
    let paths = crawl(json!({ "domains": ["here.example", "second.example"] })).await;
    check_reached(
        &paths,
        &["/raw", "/queue/changes", "/limits", "/audit", "/new/token"],
    );
}

#[tokio::test]
async fn a_help_desk_meets_no_refusal() {
    for domains in [Value::Null, json!(["here.example"])] {
        let paths = crawl(json!({ "role": "help-desk", "domains": domains })).await;
        check_reached(&paths, &["/accounts/bob%40here.example/password"]);
    }
}

#[tokio::test]
async fn who_may_only_read_meets_no_refusal() {
    for domains in [Value::Null, json!(["here.example"])] {
        let paths = crawl(json!({ "role": "read-only", "domains": domains })).await;
        check_reached(&paths, &["/accounts/bob", "/domains"]);
    }
}

#[tokio::test]
async fn no_single_scope_leads_to_a_refusal() {
    for scope in Scope::ALL {
        let paths = crawl(json!({ "scopes": [scope.to_string()] })).await;
        check_reached(&paths, &["/self/password"]);
    }
}

#[tokio::test]
async fn the_scopes_for_accounts_alone_are_enough_to_manage_them() {
    for domains in [Value::Null, json!(["here.example"])] {
        let scopes = ["accounts:read", "accounts:write"];
        let paths = crawl(json!({ "scopes": scopes, "domains": domains })).await;
        check_reached(
            &paths,
            &["/new/account", "/new/alias", "/quota", "/accounts/changes"],
        );
    }
}

#[tokio::test]
async fn the_scopes_of_another_area_alone_lead_to_no_refusal() {
    for area in ["domains", "queue", "service", "limits", "admins"] {
        let scopes = [format!("{area}:read"), format!("{area}:write")];
        check_reached(
            &crawl(json!({ "scopes": scopes })).await,
            &["/self/password"],
        );
    }
}

#[tokio::test]
async fn every_form_needs_a_session_and_its_token_and_its_address_can_be_loaded() {
    let api = with_everything().await;
    let (mut browser, mut stranger) = (api.alice().await, api.browser());
    let forms = Crawl::of(&mut browser, false).await.forms;
    assert!(forms.len() > 50, "{}", forms.len());
    let newest_record = api.shown("/v1/audit?limit=1").await;
    for form in forms.values() {
        let form = completed(form);
        let login = stranger.send(&form).await;
        assert!(login.path.starts_with("/login"), "{}", form.action);
        let is_told = login.text().contains("not saved");
        assert_eq!(is_told, form.action != "/logout", "{}", form.action);
        browser
            .send(&form.forged("form_token", ""))
            .await
            .expect(403);
    }
    assert_eq!(api.shown("/v1/audit?limit=1").await, newest_record);
    for form in forms.values() {
        browser.open(&form.action).await;
    }
}
