//! The public web port: where it sends clients, what it does not have, and its limits.

use std::io::{Read as _, Write as _};
use std::net::Ipv4Addr;

use cassmail_testbed::{Configuration, Conversation, Port, Server, Wire, ask, ask_with, free_port};

/// A server, and its ports without TLS and with it. `web` are more lines of `[web]`.
fn with_public_port(configuration: &Configuration, web: &str) -> (Server, u16, u16) {
    let (http, https) = (free_port(), free_port());
    let more = format!(
        "[web]\nlisten = [\"127.0.0.1:{https}\"]\nlisten_in_clear = [\"127.0.0.1:{http}\"]\n{web}"
    );
    (Server::configured_with(configuration, &more), http, https)
}

fn in_clear(port: u16) -> Wire {
    Wire::connect(port).expect("a connection")
}

#[test]
fn requests_without_tls_are_redirected_whatever_a_stranger_claims() {
    let (_server, http, https) = with_public_port(&Configuration::DEFAULT, "");
    let claim = "X-Forwarded-Proto: https\r\nX-Forwarded-Host: far.example\r\n";
    let answer = ask_with(in_clear(http), "GET /login?a=b", "", claim, "");
    let location = format!("location: https://here.example:{https}/login?a=b\r\n");
    assert!(answer.starts_with("HTTP/1.1 308 "), "{answer}");
    assert!(answer.contains(&location), "{answer}");
}

#[test]
fn a_trusted_proxy_is_served_without_tls_and_others_are_not() {
    let web = "tls_in_front = true\ntrusted_proxies = [\"127.0.0.9\"]\n";
    let (_server, http, _) = with_public_port(&Configuration::DEFAULT, web);
    let proxy = || Wire::connect_from(Ipv4Addr::new(127, 0, 0, 9), http).unwrap();
    let is_redirected = |wire, more| {
        let answer = ask_with(wire, "GET /nothing", "", more, "");
        answer.contains("location: https://here.example/nothing\r\n")
    };
    assert!(!is_redirected(proxy(), ""));
    assert!(is_redirected(proxy(), "X-Forwarded-Proto: http\r\n"));
    assert!(is_redirected(
        in_clear(http),
        "X-Forwarded-Proto: https\r\n"
    ));
}

#[test]
fn no_route_of_the_administration_exists_even_with_a_token() {
    let (server, _, https) = with_public_port(&Configuration::DEFAULT, "");
    let token = server.answer(&["token", "add", "test"], "");
    let description = std::fs::read("../../docs/reference/openapi.json").unwrap();
    let description: serde_json::Value = serde_json::from_slice(&description).unwrap();
    let calls = description["paths"].as_object().unwrap().iter();
    let calls = calls.flat_map(|(path, methods)| {
        let path = path.replace(['{', '}'], "");
        let methods = methods.as_object().unwrap().keys();
        methods.map(move |method| format!("{} {path}", method.to_uppercase()))
    });
    let others = ["/metrics", "/readyz", "/accounts", "/nodes"].map(|path| format!("GET {path}"));
    for request in calls.chain(others) {
        let wire = in_clear(https).into_tls_of("here.example").unwrap();
        let answer = ask(wire, &request, token.trim_end());
        assert!(answer.starts_with("HTTP/1.1 404 "), "{request}: {answer}");
    }
}

#[test]
fn slow_clients_of_one_source_keep_out_neither_others_nor_mail() {
    let configuration = Configuration {
        exempt: false,
        ..Configuration::DEFAULT
    };
    let (server, http, _) = with_public_port(&configuration, "max_connections = 120\n");
    let slow = |last: u8| {
        let mut wire = Wire::connect_from(Ipv4Addr::new(127, 0, 0, last), http).unwrap();
        wire.write_all(b"GET / HTTP/1.1\r\nHo").unwrap();
        wire
    };
    let is_closed = |last: u8| {
        let mut wire = Wire::connect_from(Ipv4Addr::new(127, 0, 0, last), http).unwrap();
        let _ = wire.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n");
        !matches!(wire.read(&mut [0]), Ok(1))
    };
    // The default of limits.per_source.
    let mut open: Vec<_> = (0..100).map(|_| slow(7)).collect();
    assert!(is_closed(7));
    assert!(!is_closed(8));
    open.extend((0..20).map(|_| slow(9)));
    assert!(Conversation::open(server.port(Port::Mx)).is_ok());
}
