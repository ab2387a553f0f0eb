//! The pages of `serve --dev`, as a newcomer opens them.

use cassmail_testbed::{Options, PASSWORD, Port, Server, Wire, ask_with};

/// Logs in, and returns the first page.
fn first_page(connect: impl Fn() -> Wire, name: &str) -> String {
    let form = format!("name={name}&password={PASSWORD}");
    let answer = ask_with(connect(), "POST /login", "", "", &form);

    let (_, cookie) = answer.split_once("set-cookie: ").expect(&answer);
    let cookie = format!("Cookie: {}\r\n", cookie.split(';').next().unwrap());
    ask_with(connect(), "GET /", "", &cookie, "")
}

#[test]
fn the_overview_leads_to_a_first_message_and_to_the_users_page() {
    let server = Server::start(Options::default());
    let connect = |port| Wire::connect(server.port(port)).unwrap();

    let overview = first_page(|| connect(Port::Pages), "admin");
    for part in [
        format!("curl smtp://127.0.0.1:{} ", server.port(Port::Mx)),
        format!(
            "href=\"https://127.0.0.1:{}/\"",
            server.port(Port::UserPage)
        ),
        "href=\"/mailboxes/bob%40example.org\"".to_owned(),
    ] {
        assert!(overview.contains(&part), "{part}: {overview}");
    }
    assert!(!overview.contains("certificate"), "{overview}");

    let connect_with_tls = || connect(Port::UserPage).into_tls_of("localhost").unwrap();
    let home = first_page(connect_with_tls, "bob%40example.org");
    assert!(home.contains("href=\"/vacation\""), "{home}");
}
