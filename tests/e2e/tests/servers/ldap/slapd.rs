//! OpenLDAP: outages, TLS, unusual names and large imports.

use std::io::Read as _;
use std::net::{Ipv4Addr, TcpListener};
use std::time::Duration;

use cassmail_testbed::{
    Authority, Port, STARTUP, Server, Slapd, Wait, free_port, listens, monitoring_page,
};

use super::logins::{ACCEPTED, DEFERRED, REFUSED, app_password, assert_login, deliver, log_in};
use super::site::{
    ANN, BOB, HOST, PASSWORD, SERVICE_LOGIN, SERVICE_PASSWORD, Site, assert_prints, import, table,
    typed,
};

const LOOPBACK: Ipv4Addr = Ipv4Addr::LOCALHOST;

/// For a change in `status`. A failed server is tried every 30 seconds.
const STATUS_CHANGE: Wait = Wait::up_to(Duration::from_mins(3)).every(Duration::from_secs(1));

fn free_ports() -> [u16; 2] {
    [free_port(), free_port()]
}

fn cassmail_with_ldaps(site: &Site, [_, port]: [u16; 2]) -> Server {
    site.cassmail(
        LOOPBACK,
        &table(&[format!("ldaps://{HOST}:{port}")], SERVICE_LOGIN),
    )
}

#[test]
fn a_silent_server_is_skipped_and_named_in_the_status_until_it_answers() {
    let Some(site) = Site::with("slapd") else {
        return;
    };
    // Without TLS and a login, the first request of a connection shows for whom it is.
    let public = Slapd::default().set("access to * by * read");
    let ports = [free_ports(), free_ports()];
    let urls = ports.map(|[port, _]| format!("ldap://127.0.0.1:{port}"));
    let [first, _second] = ports.map(|ports| site.slapd(public.clone(), ports));
    let server = site.cassmail(LOOPBACK, &table(&urls, ""));
    import(&server);
    drop(first);
    let silent = STARTUP.until_ok(|| TcpListener::bind((LOOPBACK, ports[0][0])));

    assert_login(&server, ANN, PASSWORD, ACCEPTED);
    let status = || typed(&server, "status").1;
    let shown = STATUS_CHANGE.until_contains("no answer within 5 seconds", status);
    assert!(
        shown.contains(&urls[0]) && !shown.contains(&urls[1]),
        "{shown}"
    );
    assert_login(&server, BOB, PASSWORD, ACCEPTED);
    let requests = unanswered_requests(&silent.unwrap());
    assert!(
        requests.contains(ANN) && !requests.contains(BOB),
        "{requests:?}"
    );

    let first = site.slapd(public, ports[0]);
    STATUS_CHANGE.until("the server works again", || !status().contains(&urls[0]));
    assert_login(&server, BOB, "a wrong password", REFUSED);
    first.process.wait_for_log(BOB).unwrap();
}

fn unanswered_requests(listener: &TcpListener) -> String {
    listener.set_nonblocking(true).unwrap();
    let mut requests = Vec::new();
    for mut stream in listener.incoming().map_while(Result::ok) {
        stream
            .set_read_timeout(Some(Duration::from_mins(1)))
            .unwrap();
        stream.read_to_end(&mut requests).unwrap();
    }
    String::from_utf8_lossy(&requests).into_owned()
}

#[test]
fn a_wrong_password_of_the_service_defers_logins_and_blocks_nobody() {
    let Some(site) = Site::with("slapd") else {
        return;
    };
    let ports = free_ports();
    let _slapd = site.slapd(Slapd::default(), ports);
    let server = cassmail_with_ldaps(&site, ports);
    import(&server);
    let (printer, phone) = ("printer@clinic.example", app_password(&server, BOB));
    server.administer(
        &["account", "add", printer, "--password-stdin"],
        "more toner",
    );
    let bans = typed(&server, "ban list");

    site.write("ldap-password", "an expired password");
    for password in [PASSWORD, &phone, "a wrong password"].repeat(5) {
        assert_login(&server, BOB, password, DEFERRED);
    }
    assert_login(&server, "nobody@clinic.example", PASSWORD, DEFERRED);
    assert_eq!(typed(&server, "ban list"), bans);
    assert_login(&server, printer, "more toner", ACCEPTED);
    deliver(&server, BOB);
    let ready = monitoring_page((LOOPBACK, server.port(Port::Admin)).into(), "/readyz");
    assert_eq!(ready.unwrap().0, 200);
    STATUS_CHANGE.until_contains("bind_dn and password_file", || typed(&server, "status").1);

    // As an editor on Windows saves it.
    site.write("ldap-password", &format!("\u{feff}{SERVICE_PASSWORD}\r\n"));
    assert_login(&server, BOB, PASSWORD, ACCEPTED);
    assert_login(&server, BOB, &phone, ACCEPTED);
    for secret in [PASSWORD, &phone, SERVICE_PASSWORD, "an expired password"] {
        assert!(!server.log().contains(secret), "{secret}");
    }
}

#[test]
fn ldaps_and_start_tls_need_a_known_authority_and_the_right_name() {
    let Some(site) = Site::with("slapd") else {
        return;
    };
    let [port, tls_port] = free_ports();
    let _slapd = site.slapd(Slapd::default().set("security tls=1"), [port, tls_port]);
    let urls = [
        format!("ldaps://{HOST}:{tls_port}"),
        format!("ldap://{HOST}:{port}"),
        format!("ldaps://127.0.0.1:{tls_port}"),
    ];
    let assert_results = |expected: [&str; 3]| {
        let server = site.cassmail(LOOPBACK, &table(&urls, SERVICE_LOGIN));
        let checked = server.command(&["ldap", "check", BOB, "--password-stdin"], PASSWORD);
        let printed = checked.text();
        assert!(!checked.status.success(), "{printed}");
        assert_eq!(printed.lines().count(), 3, "{printed}");
        for (line, words) in printed.lines().zip(expected) {
            assert!(line.contains(words), "{printed}");
        }
    };
    assert_results(["\tok\t", "\tok\t", "not for 127.0.0.1"]);
    site.write("ca.pem", &Authority::root("Other").pem());
    assert_results(["not from an authority"; 3]);
}

#[test]
fn neither_signs_of_a_filter_nor_an_empty_password_open_a_mailbox() {
    let Some(site) = Site::with("slapd") else {
        return;
    };
    let (star, bracket) = ("b*@clinic.example", "\"b)(cn=bob\"@clinic.example");
    let slapd = Slapd::default()
        .set("allow bind_anon_dn")
        .user("star", star, "their own")
        .user("bracket", bracket, "their own");
    let ports = free_ports();
    let slapd = site.slapd(slapd, ports);
    let server = cassmail_with_ldaps(&site, ports);
    assert_prints(
        &server,
        &format!("ldap check {bracket}"),
        "found cn=bracket,",
    );
    import(&server);
    for user in [star, bracket] {
        assert_login(&server, user, PASSWORD, REFUSED);
        assert_login(&server, user, "their own", ACCEPTED);
    }
    slapd.process.wait_for_log(r"(mail=b\2A@").unwrap();

    let (url, dn) = (
        format!("ldap://127.0.0.1:{}", ports[0]),
        "cn=bob,cn=Users,dc=clinic,dc=example",
    );
    slapd
        .run(&["ldapwhoami", "-x", "-H", &url, "-D", dn, "-w", ""])
        .assert_success();
    let [pop3, smtp] = log_in(&server, BOB, "");
    assert!(
        pop3.starts_with("-ERR") && smtp.starts_with('5'),
        "{pop3}, {smtp}"
    );
}

#[test]
fn an_import_reads_all_pages_and_one_that_is_cut_off_changes_nothing() {
    let Some(site) = Site::with("slapd") else {
        return;
    };
    let limited = (2..2500).fold(Slapd::default(), |slapd, number| {
        slapd.user(
            &format!("u{number}"),
            &format!("u{number}@clinic.example"),
            PASSWORD,
        )
    });
    // The line of the manual. A search without pages still ends after 500 entries.
    let paged = limited.clone().set("sizelimit size.prtotal=unlimited");
    let ports = free_ports();
    let slapd = site.slapd(limited, ports);
    let server = cassmail_with_ldaps(&site, ports);
    // Bob is the last entry, which the server does not reach.
    server.administer(
        &["account", "add", BOB, "--password-stdin"],
        "a local password",
    );
    server.administer(&["account", "password", BOB, "--ldap"], "");
    let (is_success, printed) = typed(&server, "ldap import clinic.example");
    assert!(!is_success && !printed.contains(BOB), "{printed}");
    assert!(printed.contains("sizeLimitExceeded"), "{printed}");
    assert_login(&server, BOB, PASSWORD, ACCEPTED);

    drop(slapd);
    STARTUP.until("slapd has ended", || !ports.into_iter().any(listens));
    let _slapd = site.slapd(paged, ports);
    assert_eq!(
        import(&server),
        "2499 accounts created, 0 converted, 1 unchanged\n"
    );
    assert_login(&server, "u2499@clinic.example", PASSWORD, ACCEPTED);
}

#[test]
fn an_exported_account_keeps_its_password_in_ldap() {
    let Some(site) = Site::with("slapd") else {
        return;
    };
    let ports = free_ports();
    let _slapd = site.slapd(Slapd::default(), ports);
    let [old, new] = [ports; 2].map(|ports| cassmail_with_ldaps(&site, ports));
    import(&old);
    // A login must not replace the marker with a hash.
    assert_login(&old, BOB, PASSWORD, ACCEPTED);
    let exported = old.answer(&["account", "export", "-"], "");
    let (_, id) = exported.split_once(&format!("{BOB}:{{LDAP}}")).unwrap();
    assert!(id.starts_with(char::is_alphanumeric), "{exported}");
    new.administer(&["account", "import", "-"], &exported);
    assert_prints(&new, &format!("account show {BOB}"), "LDAP");
    assert_login(&new, BOB, "{LDAP}", REFUSED);
    assert_login(&new, BOB, PASSWORD, ACCEPTED);
}
