//! The public port: the settings for mail programs, and the DNS records that lead to it.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::http::{Request, header};
use cassmail_admin::{
    AdminServices, ClientPort, ClientSettings, Monitoring, PortSecurity, PublicPort, PublicSite,
    Transport, UserPageOptions, public_routes, user_page,
};
use cassmail_service::Source;
use serde_json::Value;

use crate::status::item;
use crate::test_api::{ApiAnswer, FakeStoreControl, TestApi};

const AUTOCONFIG: &str = "/mail/config-v1.1.xml";

/// The public port of `mx.here.example`, whose port 465 is elsewhere.
fn open() -> PublicPort {
    let port = |number, security| ClientPort { number, security };
    PublicPort {
        client_settings: Arc::new(ClientSettings {
            hostname: "mx.here.example".parse().unwrap(),
            imap: vec![port(993, PortSecurity::ImplicitTls)],
            pop3: vec![
                port(995, PortSecurity::ImplicitTls),
                port(110, PortSecurity::StartTls),
            ],
            submission: vec![port(1465, PortSecurity::ImplicitTls)],
        }),
        has_tls_in_front: false,
    }
}

/// Its routes, with a trusted proxy at 10.0.0.1.
pub(crate) fn routes(services: &AdminServices, monitoring: &Monitoring) -> Router {
    let options = UserPageOptions {
        hostname: "mx.here.example".to_owned(),
        client_settings: open().client_settings,
        source_of: Arc::new(Source::of),
    };
    let store_control = Arc::clone(&monitoring.store_control);
    public_routes(PublicSite {
        challenges: None,
        https_port: Some(443),
        trusted_proxies: vec!["10.0.0.1".parse().unwrap()],
        client_settings: open().client_settings,
        administration: services.administration.clone(),
        user_page: user_page(services.clone(), store_control, monitoring.clone(), options),
    })
}

impl TestApi {
    /// `here.example` on a server with a public port, with these additional lines in the DNS.
    pub(crate) async fn with_public_port(dns: &str) -> Self {
        let api = Self::with_store_control(FakeStoreControl {
            public_port: Some(open()),
            dns: dns.to_owned(),
            ..FakeStoreControl::default()
        });
        api.domain("here.example").await;
        api
    }

    /// Sends GET to the public port.
    pub(crate) async fn visit(&self, transport: Transport, host: &str, path: &str) -> ApiAnswer {
        let request = Request::get(path)
            .header(header::HOST, host)
            .extension(transport);
        Self::call_at(&self.public, request.body(Body::empty()).unwrap()).await
    }

    /// The DNS records of `here.example`.
    pub(crate) async fn dns_records(&self) -> Vec<Value> {
        let records = self.get("/v1/domains/here.example/records").await;
        serde_json::from_value(records.json()).unwrap()
    }
}

async fn states(api: &TestApi) -> Vec<Value> {
    let records = api.dns_records().await.into_iter();
    records.map(|mut record| record["state"].take()).collect()
}

#[tokio::test]
async fn autoconfig_has_the_real_ports_with_the_best_one_first() {
    let api = TestApi::empty();
    let file = api
        .visit(Transport::Secured, "autoconfig.here.example", AUTOCONFIG)
        .await;
    assert_eq!(file.kind, "application/xml; charset=utf-8");
    let server = |element, kind, port, socket_type| {
        format!(
            "<{element} type=\"{kind}\"><hostname>mx.here.example</hostname><port>{port}</port>\
             <socketType>{socket_type}</socketType><username>%EMAILADDRESS%</username>\
             <authentication>password-cleartext</authentication></{element}>"
        )
    };
    let servers = [
        server("incomingServer", "imap", 993, "SSL"),
        server("incomingServer", "pop3", 995, "SSL"),
        server("incomingServer", "pop3", 110, "STARTTLS"),
        server("outgoingServer", "smtp", 1465, "SSL"),
    ];
    assert!(file.text.contains(&servers.concat()), "{file:?}");
}

#[tokio::test]
async fn autoconfig_is_the_same_for_every_address_and_at_both_paths() {
    let api = TestApi::with_accounts().await;
    let first = api
        .visit(Transport::Secured, "autoconfig.here.example", AUTOCONFIG)
        .await;
    assert_eq!(first.status, 200);
    for (host, start, address) in [
        ("autoconfig.here.example", "", "bob%40here.example"),
        ("autoconfig.here.example", "", "nobody%40here.example"),
        ("autoconfig.other.example", "", "%3Cdomain%3E"),
        (
            "here.example",
            "/.well-known/autoconfig",
            "bob%40here.example",
        ),
    ] {
        let path = format!("{start}{AUTOCONFIG}?emailaddress={address}");
        assert_eq!(
            api.visit(Transport::Secured, host, &path).await.text,
            first.text
        );
    }
}

#[tokio::test]
async fn autoconfig_is_not_served_in_clear() {
    let api = TestApi::empty();
    let answer = api
        .visit(Transport::Clear, "autoconfig.here.example", AUTOCONFIG)
        .await;
    let expected = format!("https://autoconfig.here.example{AUTOCONFIG}");
    assert_eq!(answer.header("location"), expected);
}

#[tokio::test]
async fn optional_records_are_recommended_and_in_the_zone_file() {
    let api = TestApi::with_public_port("").await;
    let states = states(&api).await;
    assert_eq!(states[1..], ["recommended"; 5]);
    let zone = api
        .get("/v1/domains/here.example/records/zone")
        .await
        .json();
    let zone = zone["text"].as_str().unwrap();
    let records: Vec<_> = zone.lines().filter(|line| !line.starts_with(';')).collect();
    let expected = [
        "here.example. IN MX 10 mx.here.example.",
        "autoconfig.here.example. IN CNAME mx.here.example.",
        "mta-sts.here.example. IN CNAME mx.here.example.",
        "_imaps._tcp.here.example. IN SRV 0 1 993 mx.here.example.",
        "_pop3s._tcp.here.example. IN SRV 10 1 995 mx.here.example.",
        "_submissions._tcp.here.example. IN SRV 0 1 1465 mx.here.example.",
    ];
    assert_eq!(records, expected);
    assert!(zone.ends_with("outbound.mode is off\n"), "{zone}");
}

#[tokio::test]
async fn optional_records_with_the_same_effect_are_present() {
    let api = TestApi::with_public_port(
        "autoconfig.here.example CNAME mx.here.example.
         mta-sts.here.example A 192.0.2.1
         _imaps._tcp.here.example SRV 0 1 993 mx.here.example.
         _pop3s._tcp.here.example SRV 20 5 995 mx.here.example.
         _submissions._tcp.here.example SRV 0 1 1465 mx.here.example.",
    )
    .await;
    assert_eq!(states(&api).await, ["present"; 6]);
}

#[tokio::test]
async fn optional_records_that_are_wrong_or_unknown_need_no_attention() {
    let api = TestApi::with_public_port(
        "autoconfig.here.example CNAME mx.far.example.
         mta-sts.here.example A 198.51.100.1
         _pop3s._tcp.here.example SRV 0 1 1995 mx.here.example.
         _submissions._tcp.here.example FAIL servfail",
    )
    .await;
    let expected = [
        "present",
        "recommended",
        "recommended",
        "recommended",
        "recommended",
        "unknown",
    ];
    assert_eq!(states(&api).await, expected);
    for kind in ["dns_records", "not_checked"] {
        assert_eq!(item(&api, kind).await, Value::Null);
    }
}
