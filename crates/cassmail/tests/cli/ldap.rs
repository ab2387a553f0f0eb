//! `config check` with wrong settings and password files of `[[login.ldap]]`.

use std::fs;

use cassmail_testbed::set_mode;

use crate::run::ServerFolder;

/// Valid settings. No server needs to listen at the URL, since `config check` does not connect.
const TABLE: &str = "[[login.ldap]]
domains = ['clinic.example']
urls = ['ldaps://127.0.0.1:9']
bind_dn = 'cn=cassmail,dc=example'
password_file = 'ldap-password'
base = 'dc=example'
";

const CHECK: &[&str] = &["config", "check"];

fn configured(tables: &str, password: &[u8]) -> ServerFolder {
    let server = ServerFolder::configured(tables);
    fs::write(server.path("ldap-password"), password).unwrap();
    set_mode(server.path("ldap-password"), 0o600);
    server
}

/// Asserts that `config check` fails with these words, and does not print the password, "trams".
#[track_caller]
fn assert_refused(server: &ServerFolder, words: &str) {
    let result = server.run(CHECK);

    result.error(78);
    let has = |words| result.stderr.contains(words);
    assert!(has(words) && !has("trams"), "{words}: {result:?}");
}

#[test]
fn a_wrong_setting_is_named() {
    let changed = |old, new| TABLE.replace(old, new);
    for (tables, words) in [
        (changed("ldaps://", ""), "urls: expected ldaps://"),
        (
            changed("'ldaps://127.0.0.1:9'", ""),
            "since domains has one",
        ),
        (changed("'clinic.example'", ""), "since urls has one"),
        (changed("'clinic.", "'@clinic."), "login.ldap.domains"),
        (changed("bind_dn", "# "), "since password_file has one"),
        (changed("password_file", "# "), "since bind_dn has one"),
        (changed("base", "# "), "base"),
        (changed("'dc=example'", "'example'"), "base: expected a DN"),
        (changed("[[login.ldap]]", "[login.ldap]"), "[[login.ldap]]"),
        (changed("clinic", "CLINIC") + TABLE, "each domain once"),
        (format!("{TABLE}filter = '(mail=%s)'"), "placeholder"),
        (format!("{TABLE}filter = '(&(a=b)'"), "filter: expected"),
        (
            format!("{TABLE}address_attribute = ''"),
            "address_attribute",
        ),
        (format!("{TABLE}password = 'trams'"), "mean password_file"),
    ] {
        assert_refused(&configured(&tables, b"trams"), words);
    }
}

#[test]
fn a_password_file_of_any_editor_passes_with_a_warning_about_scram() {
    for password in ["trams", "trams\n", "trams\r\n\r\n", "\u{feff}trams\r\n"] {
        let result = configured(TABLE, password.as_bytes()).run(CHECK);

        result.done();
        assert!(result.stderr.contains("SCRAM is not offered"), "{result:?}");
    }
}

#[test]
fn a_password_file_has_to_be_one_line_of_utf8() {
    let utf16 = b"\xff\xfet\0r\0a\0m\0s\0";
    for password in [
        &b""[..],
        b"\n",
        b"\xef\xbb\xbf\r\n",
        b"two\ntrams",
        utf16,
        &utf16[2..],
    ] {
        assert_refused(&configured(TABLE, password), "UTF-8");
    }
}

#[test]
fn a_password_file_that_all_can_read_or_that_is_missing_is_refused() {
    let server = configured(TABLE, b"trams");

    set_mode(server.path("ldap-password"), 0o644);
    assert_refused(&server, "chmod");

    fs::remove_file(server.path("ldap-password")).unwrap();
    assert_refused(&server, "password_file: found no such file");
}
