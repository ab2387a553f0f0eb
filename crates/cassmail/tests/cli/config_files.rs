//! `config check` reads each file that the start reads.

use std::collections::BTreeSet;

use crate::run::{ServerFolder, run, run_with};

/// No port is opened, and no name server is asked.
const LOCAL: &str = "dns.name_servers = ['127.0.0.1:9']\n\
    listener = [{ name = 'lmtp', role = 'lmtp', addresses = [], socket = 'FOLDER/lmtp' }]\n\
    store.embedded = { segment_size = '16 MiB', low_water = '64 MiB' }\n";

const TLS: &str = "tls.certificate = 'FOLDER/chain'\ntls.key = 'FOLDER/key'\n";
const SMARTHOST: &str = "[outbound.smarthost]\nhost = '127.0.0.1:9'\nuser = 'me'\n";
const ROUTE: &str =
    "[[outbound.route]]\ndomains = ['far.example']\nhost = '127.0.0.1:9'\nuser = 'me'\n";
const OAUTH: &str = "[login.oauth]\nissuer = 'https://id.example'\naudience = 'mail'\n";
const CASSANDRA: &str = "store.kind = 'cassandra'\n[store.cassandra]\n\
    contact_points = ['127.0.0.1:9']\nlocal_datacenter = 'dc1'\n";

fn in_table(key: &'static str, table: &str) -> (&'static str, String) {
    let (_, name) = key.rsplit_once('.').unwrap();
    (key, format!("{table}{name} = 'FOLDER/missing'\n"))
}

/// As [`cases`], for the files without which the server starts, so that mail arrives.
fn optional_cases() -> [(&'static str, String); 3] {
    let with_key = |table: &str| table.replace("user = 'me'", "client_key = 'FOLDER/key'");
    let ldap = "[[login.ldap]]\ndomains = ['here.example']\nurls = ['ldap://127.0.0.1:9']\n\
                base = 'dc=a'\nbind_dn = 'cn=me'\n";
    [
        in_table(
            "outbound.smarthost.client_certificate",
            &with_key(SMARTHOST),
        ),
        in_table("outbound.route.client_certificate", &with_key(ROUTE)),
        in_table("login.ldap.password_file", ldap),
    ]
}

/// Each setting that names a file, and a configuration in which only that file is missing.
fn cases() -> Vec<(&'static str, String)> {
    let own = format!("{CASSANDRA}ca_certificate = 'FOLDER/chain'\n");
    let others = "tls.additional_certificates = { 'FOLDER/missing' = 'FOLDER/key' }\n";
    vec![
        in_table("tls.certificate", "[tls]\nkey = 'FOLDER/key'\n"),
        in_table("tls.key", "[tls]\ncertificate = 'FOLDER/chain'\n"),
        ("tls.additional_certificates", format!("{TLS}{others}")),
        in_table("tls.ca_certificates", "[tls]\n"),
        in_table("outbound.smarthost.password_file", SMARTHOST),
        in_table("outbound.smarthost.token_file", SMARTHOST),
        in_table("outbound.route.password_file", ROUTE),
        in_table("outbound.route.token_file", ROUTE),
        in_table("login.salt_secret_file", "[login]\n"),
        in_table("login.oauth.jwks_file", OAUTH),
        in_table("store.secret_file", "store."),
        in_table("store.mail_key_file", "store."),
        in_table(
            "store.cassandra.password_file",
            &format!("{CASSANDRA}user = 'me'\n"),
        ),
        in_table("store.cassandra.ca_certificate", CASSANDRA),
        in_table(
            "store.cassandra.certificate",
            &format!("{own}key = 'FOLDER/key'\n"),
        ),
        in_table(
            "store.cassandra.key",
            &format!("{own}certificate = 'FOLDER/chain'\n"),
        ),
    ]
}

#[test]
fn a_missing_file_fails_the_check_as_it_fails_the_start() {
    for (key, text) in cases().into_iter().chain(optional_cases()) {
        let server = ServerFolder::configured("");
        let (chain, private) = (server.path("chain"), server.path("key"));
        cassmail_testbed::write_certificate(&["here.example"], &chain, &private);
        let text = format!("data_dir = 'FOLDER/data'\n{LOCAL}{text}");
        let text = text.replace("FOLDER", server.folder.path().to_str().unwrap());
        std::fs::write(server.path("cassmail.toml"), text).unwrap();
        let checked = server.run(&["config", "check"]);
        let error = checked.error(78);
        // The path of a secret may be the secret itself, so only its setting is named.
        let (_, name) = key.rsplit_once('.').unwrap();
        let is_secret = name == "key" || (name.ends_with("_file") && name != "jwks_file");
        assert_eq!(error.contains("/missing"), !is_secret, "{key}: {error}");
        assert!(!is_secret || error.contains(name), "{key}: {error}");
        assert!(!server.path("data").exists(), "the check creates nothing");
        if optional_cases().iter().any(|case| case.0 == key) {
            continue;
        }
        let started = run_with(&mut server.command(&["serve"]), b"");
        assert_eq!(started.error(78), checked.error(78), "{key}");
    }
}

#[test]
fn each_setting_that_names_a_file_has_a_case() {
    let defaults = run(&["config", "show"]);
    let (mut table, mut keys) = (String::new(), BTreeSet::new());
    for line in defaults.done().lines() {
        let name = line.split(' ').next().unwrap();
        let endings = ["_file", "certificate", "certificates", ".key"];
        if name.starts_with('[') {
            table = format!("{}.", name.trim_matches(['[', ']']));
        } else if endings.iter().any(|ending| name.ends_with(ending)) {
            keys.insert(format!("{table}{name}"));
        }
    }
    let tested = cases()
        .into_iter()
        .chain(optional_cases())
        .map(|(key, _)| key.to_owned());
    assert_eq!(keys, tested.collect());
}
