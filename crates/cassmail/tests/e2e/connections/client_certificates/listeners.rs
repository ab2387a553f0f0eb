//! Listeners with `client_ca` and `client_crl`.

use std::io::{Result, Write as _};

use cassmail_testbed::{
    Authority, Configuration, DeviceClient, Maildrop, PASSWORD, Port, Wire, free_port, listens,
    write_certificate,
};
use rcgen::ExtendedKeyUsagePurpose::ServerAuth;
use rcgen::date_time_ymd;

use super::super::accounts::LineConnection;
use super::{BOB, Clinic, has_metric, prints};

fn pop3s(authorities: &str, lists: &str) -> Clinic {
    Clinic::start(
        &Configuration::DEFAULT,
        "role = 'pop3s'",
        authorities,
        lists,
    )
}

fn with_listener(lines: &str) -> (Authority, Clinic) {
    let ca = Authority::root("Clinic CA");
    let clinic = Clinic::start(&Configuration::DEFAULT, lines, &ca.pem(), &ca.list(&[]));
    (ca, clinic)
}

/// Logs in; returns whether the TLS session was resumed.
fn poll(client: &DeviceClient, port: u16) -> Result<bool> {
    let (wire, is_resumed) = client.start_tls(Wire::connect(port)?)?;
    Maildrop::over(wire, BOB, PASSWORD)?.quit()?;
    Ok(is_resumed)
}

impl Clinic {
    /// Asserts that the handshake fails for this reason, and returns the log line.
    #[track_caller]
    fn refuses(&self, client: &DeviceClient, reason: &str) -> String {
        let before = self.server.log().len();
        assert!(poll(client, self.port).is_err(), "{reason}");
        let line = self.server.logged("net.tls.failed", before);
        assert!(line.contains(&format!("reason=\"{reason}\"")), "{line}");
        line
    }

    #[track_caller]
    fn reload(&self) -> String {
        self.server.answer(&["certificate", "reload"], "")
    }
}

#[test]
fn a_valid_certificate_is_logged_and_still_needs_the_password() {
    let (ca, clinic) = with_listener("role = 'pop3s'");
    let server = &clinic.server;
    let port = clinic.port;
    let client = ca.issue("bob").client();

    poll(&client, port).unwrap();
    let line = server.logged("net.tls.client-certificate", 0);
    assert!(
        line.contains("common_name=\"bob\" serial=\"626F62\" fingerprint="),
        "{line}"
    );

    let (wire, _) = client.start_tls(Wire::connect(port).unwrap()).unwrap();
    assert!(Maildrop::over(wire, BOB, "wrong").is_err());

    prints(
        server,
        "certificate list",
        "days left\tlistener.devices.client_ca\nClinic CA\t",
    );
    let warning = "without a client certificate: submission, submissions, pop3, pop3s;";
    assert!(prints(server, "config check", warning));
}

#[test]
fn each_refusal_has_one_reason_in_the_log_and_in_the_metric() {
    let ca = Authority::root("Clinic CA");
    let clinic = pop3s(&ca.pem(), &ca.list(&["stolen"]));
    let past = date_time_ymd(2001, 1, 1);
    let future = date_time_ymd(4000, 1, 1);
    let of_server = ca.issue_with("a", |params| params.extended_key_usages = vec![ServerAuth]);

    for (device, reason) in [
        (ca.issue("stolen"), "revoked"),
        (
            ca.issue_with("a", |params| params.not_after = past),
            "expired",
        ),
        (
            ca.issue_with("a", |params| params.not_before = future),
            "not_yet_valid",
        ),
        (of_server, "not_for_clients"),
        (Authority::root("Other").issue("a"), "unknown_authority"),
    ] {
        clinic.refuses(&device.client(), reason);
        has_metric(
            &clinic.server,
            &format!("refusals_total{{reason=\"{reason}\"}} 1"),
        );
    }

    let of_namesake = Authority::root("Clinic CA").issue("a");
    clinic.refuses(&of_namesake.client(), "unknown_authority");

    assert!(Maildrop::open_under_tls(clinic.port, BOB).is_err());
    clinic.server.logged("none_sent", 0);

    assert_eq!(clinic.server.log().matches("net.tls.failed").count(), 7);
}

#[test]
fn a_revoked_client_cannot_resume_its_session() {
    let (ca, clinic) = with_listener("role = 'pop3s'");
    let client = ca.issue("bob").client();

    poll(&client, clinic.port).unwrap();
    assert!(!poll(&client, clinic.port).unwrap());
    assert_eq!(clinic.reload(), "");

    clinic.write("ca.crl", ca.list(&["bob"]));
    assert_eq!(clinic.reload(), "changed: listener.devices.client_crl\n");
    clinic.refuses(&client, "revoked");
}

#[test]
fn a_ticket_of_another_listener_leads_to_a_full_handshake() {
    let (ca, clinic) = with_listener("role = 'pop3s'");
    let expired = ca.issue_with("a", |params| params.not_after = date_time_ymd(2001, 1, 1));
    let devices = [ca.issue("a"), expired, Authority::root("Other").issue("a")];

    let [valid, expired, foreign] = devices.map(|device| {
        let client = device.client();
        let open_port = clinic.server.port(Port::Pop3s);
        poll(&client, open_port).unwrap();
        assert!(poll(&client, open_port).unwrap());
        client
    });

    assert!(!poll(&valid, clinic.port).unwrap());
    clinic.refuses(&expired, "expired");
    clinic.refuses(&foreign, "unknown_authority");
}

#[test]
fn without_a_server_certificate_the_listener_stays_closed() {
    let ca = Authority::root("Clinic CA");
    let configuration = Configuration {
        certificate: false,
        ..Configuration::DEFAULT
    };

    for role in ["role = 'mx'", "role = 'pop3'"] {
        let clinic = Clinic::start(&configuration, role, &ca.pem(), &ca.list(&[]));
        let line = clinic.server.logged("devices\"", 0);
        assert!(line.contains("listener not started"), "{line}");
        assert!(!listens(clinic.port));
    }
}

/// The client is on the loopback and exempt from limits, and POP3 allows passwords in clear.
#[test]
fn nothing_is_accepted_before_tls_even_after_a_reload() {
    for (role, command, refusal, success) in [
        ("mx", "MAIL FROM:<>\r\n", "530 5.7.0", "250"),
        ("submission", "AUTH PLAIN\r\n", "530 5.7.0", "334"),
        ("pop3", "USER bob\r\n", "-ERR", "+OK"),
        ("pop3", "AUTH PLAIN\r\n", "-ERR", "+"),
    ] {
        let (ca, clinic) = with_listener(&format!("role = '{role}'"));
        clinic.reload();
        let expect = |wire: &mut Wire, expected: &str| {
            let mut lines = LineConnection::over(wire);
            if role != "pop3" {
                lines.extensions("EHLO");
            }
            let reply = lines.say(command, 1).concat();
            assert!(reply.starts_with(expected), "{role}: {reply}");
        };

        let mut wire = Wire::connect(clinic.port).unwrap();
        LineConnection::over(&mut wire).hear(1);
        expect(&mut wire, refusal);

        let upgrade = if role == "pop3" { "STLS" } else { "STARTTLS" };
        LineConnection::over(&mut wire).say(&format!("{upgrade}\r\n"), 1);
        let (mut wire, _) = ca.issue("bob").client().start_tls(wire).unwrap();
        expect(&mut wire, success);
    }
}

/// The configuration allows passwords in clear.
#[test]
fn imap_takes_no_login_without_a_client_certificate() {
    let ca = Authority::root("Clinic CA");
    let with_imap = Configuration {
        imap: true,
        ..Configuration::DEFAULT
    };
    let clinic = Clinic::start(&with_imap, "role = 'imap'", &ca.pem(), &ca.list(&[]));
    let login = format!("a LOGIN {BOB} {PASSWORD}\r\n");
    let before_tls = || {
        let mut wire = Wire::connect(clinic.port).unwrap();
        let mut lines = LineConnection::over(&mut wire);
        assert!(lines.say(&login, 2)[1].starts_with("a NO"));
        lines.say("s STARTTLS\r\n", 1);
        wire
    };

    // In TLS 1.3, the handshake of the client ends before the server has refused it.
    let _without_certificate = before_tls().into_tls();
    let line = clinic.server.logged("net.tls.failed", 0);
    assert!(line.contains("reason=\"none_sent\""), "{line}");

    let (wire, _) = ca.issue("bob").client().start_tls(before_tls()).unwrap();
    assert!(LineConnection::over(wire).say(&login, 1)[0].starts_with("a OK"));
}

#[test]
fn an_overdue_list_still_applies_and_is_reported() {
    let ca = Authority::root("Clinic CA");
    let clinic = pop3s(&ca.pem(), &ca.list_until(2001, &["stolen"]).pem().unwrap());

    poll(&ca.issue("bob").client(), clinic.port).unwrap();
    clinic.refuses(&ca.issue("stolen").client(), "revoked");

    let server = &clinic.server;
    prints(server, "status", "A revocation list is overdue");
    prints(server, "certificate list", "\toverdue\t");
    assert!(prints(server, "config check", "has an overdue list"));
    has_metric(
        server,
        "not_after_seconds{setting=\"client_crl\"} 978307200",
    );

    clinic.write("ca.crl", ca.list(&[]));
    clinic.reload();
    assert!(
        !server
            .command(&["status"], "")
            .text()
            .contains("revocation")
    );
}

#[test]
fn clients_of_an_authority_without_a_list_are_refused_as_the_check_says() {
    let with_crl = Authority::root("One");
    let without_crl = Authority::root("Other");
    let clinic = pop3s(&(with_crl.pem() + &without_crl.pem()), &with_crl.list(&[]));

    assert!(prints(&clinic.server, "config check", "no list of Other"));
    prints(&clinic.server, "status", "no list of Other");

    poll(&with_crl.issue("bob").client(), clinic.port).unwrap();
    clinic.refuses(&without_crl.issue("bob").client(), "no_revocation_list");
}

#[test]
fn the_root_of_an_intermediate_authority_needs_no_list() {
    let root = Authority::root("Root");
    let ca = root.intermediate("Issuing");
    let clinic = pop3s(&ca.pem(), &ca.list(&["stolen"]));

    for authorities in [ca.pem(), root.pem(), root.pem() + &ca.pem()] {
        clinic.write("ca.pem", authorities);
        clinic.reload();
        poll(&ca.issue("bob").client(), clinic.port).unwrap();
        clinic.refuses(&ca.issue("stolen").client(), "revoked");
    }

    let result = clinic.server.command(&["config", "check"], "");
    assert!(!result.assert_success().stderr.contains("no list"));
}

#[test]
fn a_bad_file_fails_the_reload_and_keeps_its_last_good_content() {
    let ca = Authority::root("Clinic CA");
    let pem = ca.pem();
    let list = ca.list(&[]);
    let clinic = pop3s(&pem, &ca.list(&["stolen"]));

    let [of_client, _] = ca.issue("bob").write(clinic.files.path(), "bob");
    let of_namesake = Authority::root("Clinic CA").list(&[]);
    let cases: [(_, Vec<u8>, _); 9] = [
        (
            "ca.crl",
            ca.list_until(2001, &[]).der().to_vec(),
            "older than that in use",
        ),
        ("ca.pem", Vec::new(), "BEGIN CERTIFICATE"),
        ("ca.pem", pem[..200].into(), "damaged"),
        (
            "ca.pem",
            std::fs::read(of_client).unwrap(),
            "bob is no authority",
        ),
        ("ca.crl", Vec::new(), "BEGIN X509 CRL"),
        ("ca.crl", list[..200].into(), "damaged"),
        (
            "ca.crl",
            ca.list_until(4000, &[]).der()[..99].into(),
            "damaged",
        ),
        ("ca.crl", list.repeat(2).into(), "two lists of Clinic CA"),
        ("ca.crl", of_namesake.into(), "not signed by the key"),
    ];

    for (file, content, words) in cases {
        clinic.write("ca.pem", &pem);
        clinic.write("ca.crl", ca.list(&["stolen"]));
        clinic.write(file, content);

        assert!(!prints(&clinic.server, "certificate reload", words));
        poll(&ca.issue("bob").client(), clinic.port).unwrap();
        clinic.refuses(&ca.issue("stolen").client(), "revoked");
    }
}

#[test]
fn a_bad_list_holds_back_neither_other_lists_nor_the_certificate_of_the_server() {
    let ca = Authority::root("Clinic CA");
    let files = tempfile::tempdir().unwrap();
    let write = |file, text: &str| std::fs::write(files.path().join(file), text).unwrap();
    write("other.pem", &ca.pem());
    write("other.crl", &ca.list(&["stolen"]));

    let port = free_port();
    let folder = files.path().display();
    let lines = format!(
        "role = 'pop3s'\n[[listener]]\nname = 'other'\nrole = 'pop3s'\n\
         addresses = ['127.0.0.1:{port}']\n\
         client_ca = '{folder}/other.pem'\nclient_crl = '{folder}/other.crl'"
    );
    let clinic = Clinic::start(&Configuration::DEFAULT, &lines, &ca.pem(), &ca.list(&[]));
    let server = &clinic.server;
    let bob = ca.issue("bob").client();

    write("other.crl", "");
    clinic.write("ca.crl", ca.list(&["bob"]));
    assert!(!prints(server, "certificate reload", "other.crl"));
    assert!(server.logged("service.reloaded", 0).contains("other.crl"));
    prints(server, "status", "other.crl");

    clinic.refuses(&bob, "revoked");
    poll(&bob, port).unwrap();
    assert!(poll(&ca.issue("stolen").client(), port).is_err());

    let chain = server.folder().join("certificate.pem");
    let key = server.folder().join("key.pem");
    write_certificate(&["renewed.example"], &chain, &key);
    assert!(!prints(server, "certificate reload", "other.crl"));
    prints(server, "certificate list", "renewed.example");
}

#[test]
fn one_file_of_a_listener_takes_effect_while_the_other_is_bad() {
    let ca = Authority::root("Clinic CA");
    let withdrawn = Authority::root("Withdrawn");
    let lists = ca.list(&["stolen"]) + &withdrawn.list(&[]);
    let clinic = pop3s(&(ca.pem() + &withdrawn.pem()), &lists);
    let older = ca.list_until(2001, &[]).pem().unwrap();

    for (authorities, lists, revoked) in [
        (ca.pem(), String::new(), "stolen"),
        (String::new(), older, "stolen"),
        (String::new(), ca.list(&["lost"]), "lost"),
    ] {
        clinic.write("ca.pem", authorities);
        clinic.write("ca.crl", lists);

        assert!(!prints(&clinic.server, "certificate reload", "in part"));
        poll(&ca.issue("bob").client(), clinic.port).unwrap();
        clinic.refuses(&ca.issue(revoked).client(), "revoked");
        clinic.refuses(&withdrawn.issue("bob").client(), "unknown_authority");
    }
}

#[test]
fn files_are_read_as_editors_and_authorities_save_them() {
    let (ca, clinic) = with_listener("role = 'pop3s'");
    let windows = |text: String| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let other = Authority::root("Other");
    clinic.write("ca.pem", windows(other.pem()) + &windows(ca.pem()));
    let wide = windows(ca.list(&["d"]));

    for (name, list) in [
        ("a", ca.list_until(4000, &["a"]).der().to_vec()),
        ("b", windows(ca.list(&["b"])).into()),
        ("c", format!("01 March\n{}", ca.list(&["c"])).into()),
        (
            "d",
            wide.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ),
    ] {
        clinic.write("ca.crl", list);
        clinic.reload();
        clinic.refuses(&ca.issue(name).client(), "revoked");
    }
}

#[test]
fn a_certificate_of_version_1_is_refused_with_advice() {
    let (ca, clinic) = with_listener("role = 'pop3s'");
    let line = clinic.refuses(&ca.issue("bob").with_version_1().client(), "unsupported");
    assert!(line.contains("version 1; issue it again"), "{line}");
}

#[test]
fn for_a_list_of_version_1_the_check_names_crlnumber() {
    let (ca, clinic) = with_listener("role = 'pop3s'");
    let mut list = ca.list_until(4000, &[]).der().to_vec();
    // Removes the version, and shortens the two sequences around it.
    let version = list
        .windows(3)
        .position(|bytes| bytes == [2, 1, 1])
        .unwrap();
    list.drain(version..version + 3);
    list[2] -= 3;
    list[version - 1] -= 3;
    clinic.write("ca.crl", list);

    assert!(!prints(&clinic.server, "config check", "set crlnumber"));
}

#[test]
fn after_a_proxy_header_the_log_has_the_address_of_the_client() {
    let (ca, clinic) = with_listener("role = 'pop3s'\nproxy_protocol_from = ['127.0.0.1']");
    for (ca, is_valid, event) in [
        (ca, true, "net.tls.client-certificate"),
        (Authority::root("Other"), false, "net.tls.failed"),
    ] {
        let mut wire = Wire::connect(clinic.port).unwrap();
        wire.write_all(b"PROXY TCP4 192.0.2.7 127.0.0.1 4000 995\r\n")
            .unwrap();

        let handshake = ca.issue("bob").client().start_tls(wire);
        let session = handshake.and_then(|(wire, _)| Maildrop::over(wire, BOB, PASSWORD)?.quit());

        assert_eq!(session.is_ok(), is_valid);
        assert!(clinic.server.logged(event, 0).contains("192.0.2.7"));
    }
}

#[test]
fn an_authority_can_have_an_old_and_a_new_key_each_with_its_list() {
    let old = Authority::root("Clinic CA");
    let new = Authority::root("Clinic CA");
    let clinic = pop3s(
        &(old.pem() + &new.pem()),
        &(old.list(&["a"]) + &new.list(&["b"])),
    );

    for (ca, revoked, valid) in [(&old, "a", "b"), (&new, "b", "a")] {
        poll(&ca.issue(valid).client(), clinic.port).unwrap();
        clinic.refuses(&ca.issue(revoked).client(), "revoked");
    }

    clinic.write(
        "ca.crl",
        old.list(&[]) + &new.list_until(2001, &[]).pem().unwrap(),
    );
    assert!(!prints(&clinic.server, "certificate reload", "is older"));

    clinic.write("ca.crl", old.list(&[]));
    assert!(prints(
        &clinic.server,
        "config check",
        "no list of Clinic CA"
    ));
    clinic.reload();
    assert!(poll(&new.issue("a").client(), clinic.port).is_err());
}

#[test]
fn a_bad_list_at_the_start_closes_only_its_listener_until_a_reload() {
    let ca = Authority::root("Clinic CA");
    let clinic = pop3s(&ca.pem(), "");
    let client = ca.issue("bob").client();

    assert!(poll(&client, clinic.port).is_err());
    assert!(!prints(&clinic.server, "certificate reload", "ca.crl"));
    assert!(poll(&client, clinic.port).is_err());
    poll(&client, clinic.server.port(Port::Pop3s)).unwrap();
    prints(&clinic.server, "status", "BEGIN X509 CRL");

    clinic.write("ca.crl", ca.list(&[]));
    clinic.reload();
    poll(&client, clinic.port).unwrap();
    assert!(
        !clinic
            .server
            .command(&["status"], "")
            .text()
            .contains("ca.crl")
    );
}
