//! Users with something to show, and all that their pages offer.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::ReversePath;
use cassmail_store::directory::AddressEntry;
use cassmail_store::traces::{
    AcceptedMessage, AffectedAccount, EventKind, MessageDetails, RefusedCommand, RejectReason,
    ResolvedRecipient, SmtpDetails,
};
use serde_json::{Value, json};

use crate::inbound::{BOB, HERE};
use crate::pages::browser::{Browser, Page};
use crate::pages::form::Form;
use crate::test_api::TestApi;

/// The password of all accounts.
pub(super) const OWN_PASSWORD: &str = "open sesame";
pub(super) const NEW_PASSWORD: &str = "four green hats";

/// The field in which users repeat their password.
pub(super) const PROOF: (&str, &str) = ("current_password", OWN_PASSWORD);

pub(super) const TO_NEW_PASSWORD: [(&str, &str); 3] = [
    PROOF,
    ("password", NEW_PASSWORD),
    ("repeated", NEW_PASSWORD),
];

/// All that bob has entered or received in [`with_busy_bob`] contains this word.
pub(super) const PRIVATE: &str = "private";

/// Bob and carol, who may forward their mail, also to other servers.
pub(super) async fn with_forwarding() -> TestApi {
    let api = TestApi::with_remote_recipients();
    api.domain("here.example").await;
    api.account("bob@here.example").await;
    api.account("carol@here.example").await;
    api.administrator("alice", json!({})).await;
    api.set_self_service("with-forwarding").await;
    api
}

/// Bob has used every part of the page.
pub(super) async fn with_busy_bob() -> TestApi {
    let api = with_forwarding().await;
    let (own, forward) = (
        "bob@here.example",
        json!({ "targets": ["private@far.example"] }),
    );
    api.set(&format!("{BOB}/forward"), forward).await;
    api.trace_marked("private@shop.example", own).await;
    let mut bob = api.bob().await;
    let phone = [("name", "private phone"), PROOF];
    bob.submit("/app-passwords", "Create", &phone)
        .await
        .expect(200);
    bob.change("/vacation", "Save", &[("text", PRIVATE)]).await;
    bob.change("/senders", "Add", &[("sender", "private.example")])
        .await;
    bob.ask_for_code("private-too@far.example").await.done();
    api
}

impl TestApi {
    /// A browser in which the user of this account has logged in.
    pub(super) async fn user(&self, address: &str) -> Browser<'_> {
        let mut browser = self.visitor();
        let answer = browser.log_in(address, OWN_PASSWORD).await;
        assert_eq!(answer.status, 303, "{answer:?}");
        browser
    }

    pub(super) async fn bob(&self) -> Browser<'_> {
        self.user("bob@here.example").await
    }

    pub(super) async fn set_self_service(&self, level: &str) {
        let path = format!("{HERE}/self-service");
        self.set(&path, json!({ "self_service": level })).await;
    }

    pub(super) async fn newest_record(&self) -> Value {
        self.shown("/v1/audit?limit=1").await[0].take()
    }

    /// All that the page can change of bob, except his password.
    pub(super) async fn settings_of_bob(&self) -> Vec<Value> {
        let mut all = Vec::new();
        for part in [
            "",
            "/app-passwords",
            "/vacation",
            "/inbound/entries",
            "/inbound/marked",
        ] {
            all.push(self.shown(&format!("{BOB}{part}")).await);
        }
        all
    }

    /// The messages in a mailbox, the oldest first.
    pub(super) async fn mail_of(&self, address: &str) -> Vec<String> {
        let path = format!("/v1/mailboxes/{address}/messages");
        let listed = self.shown(&path).await;
        let ids = listed.as_array().unwrap().iter();
        let ids: BTreeSet<_> = ids.map(|one| one["id"].as_str().unwrap()).collect();
        let mut all = Vec::new();
        for id in ids {
            all.push(self.get(&format!("{path}/{id}/raw")).await.text);
        }
        all
    }

    /// The code in the newest message of carol.
    pub(super) async fn code_of_carol(&self) -> String {
        let letter = self.mail_of("carol@here.example").await.pop().unwrap();
        let line = letter.lines().find(|line| line.starts_with("    "));
        line.unwrap().trim().to_owned()
    }

    pub(super) async fn trace_marked(&self, from: &str, to: &str) {
        let entry = self.store.resolve(to.parse().unwrap()).await.unwrap();
        let Some(AddressEntry::Account { id, .. }) = entry else {
            panic!("{to} is no account");
        };
        let accepted = AcceptedMessage {
            message: self.new_message_id(),
            smtp_details: SmtpDetails {
                helo: "mx.far.example".to_owned(),
                with: "ESMTP".to_owned(),
                tls: None,
            },
            user: None,
            reverse_path: ReversePath::Mailbox("b-77@service.example".parse().unwrap()),
            size: 1234,
            header_id: None,
            recipients: vec![ResolvedRecipient {
                named: Some(to.parse().unwrap()),
                accounts: vec![id],
                copies: Vec::new(),
                forwarders: Vec::new(),
            }],
            checks: vec!["marked".to_owned()],
            details: Some(MessageDetails {
                author: from.parse().ok(),
                affected: vec![AffectedAccount {
                    account: id,
                    remedy: from.parse().ok(),
                }],
                ..MessageDetails::default()
            }),
        };
        self.trace(EventKind::Accepted(Box::new(accepted))).await;
    }

    pub(super) async fn trace_rejected(&self, from: &str, to: &str, reason: RejectReason) {
        let refused = RefusedCommand {
            command: "RCPT".to_owned(),
            message: None,
            user: None,
            reverse_path: Some(ReversePath::Mailbox(from.parse().unwrap())),
            recipients: Vec::new(),
            about: None,
            recipient: Some(to.parse().unwrap()),
            reply: "550 5.7.1 Access denied".to_owned(),
            reason,
            checks: Vec::new(),
            details: None,
        };
        self.trace(EventKind::Refused(Box::new(refused))).await;
    }
}

/// All that links lead to from the first page.
#[derive(Default)]
pub(super) struct Offered {
    pub(super) pages: BTreeMap<String, Page>,
    /// By their action, with a valid value in each field.
    pub(super) forms: BTreeMap<String, Form>,
}

impl Browser<'_> {
    pub(super) async fn ask_for_code(&mut self, target: &str) -> Page {
        self.submit("/forwarding", "Send code", &[("target", target), PROOF])
            .await
    }

    pub(super) async fn enter_code(&mut self, code: &str) -> Page {
        self.submit("/forwarding", "Start", &[("code", code)]).await
    }

    pub(super) async fn offered(&mut self) -> Offered {
        let (mut found, mut left) = (Offered::default(), vec!["/".to_owned()]);
        while let Some(path) = left.pop() {
            if path.starts_with('#') || found.pages.contains_key(&path) {
                continue;
            }
            let page = self.open(&path).await;
            let links = page.html.tagged("a").into_iter();
            left.extend(links.map(|link| link.get("href").to_owned()));
            for form in page.forms() {
                found.forms.insert(form.action.clone(), completed(&form));
            }
            found.pages.insert(path, page);
        }
        found
    }
}

fn completed(form: &Form) -> Form {
    let missing = form.fields.iter();
    let missing = missing.filter(|one| one.is_required && one.value.is_empty());
    missing.fold(form.clone(), |form, field| {
        let value = match &*field.name {
            "current_password" => OWN_PASSWORD,
            "password" | "repeated" => NEW_PASSWORD,
            "target" => "fresh@far.example",
            _ => "fresh.example",
        };
        form.set(&field.name, value)
    })
}
