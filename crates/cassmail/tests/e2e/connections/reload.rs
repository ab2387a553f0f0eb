//! SIGHUP changes some settings and leaves the others.

use std::path::PathBuf;

use cassmail_testbed::{Port, Server, Wire, write_certificate};

use super::accounts::{greeted, with_accounts};

fn file(server: &Server) -> PathBuf {
    server.folder().join("cassmail.toml")
}

/// Replaces a text in the configuration, which must contain it.
fn replace(server: &Server, old: &str, new: &str) {
    let text = std::fs::read_to_string(file(server)).expect("a writable file");
    assert!(text.contains(old), "{text}");
    std::fs::write(file(server), text.replacen(old, new, 1)).expect("free disk space");
}

/// The reply of the MX port to EHLO, on a new connection.
fn announced(server: &Server) -> String {
    greeted(server, Port::Mx, "220 ")
        .extensions("EHLO")
        .join("\n")
}

#[test]
fn reloaded_session_settings_apply_to_new_sessions() {
    let server = with_accounts();
    let mut before = greeted(&server, Port::Mx, "220 ");
    assert!(announced(&server).contains("SIZE 52428800"));
    let new = "[smtp]\nmax_recipients = 150\nmax_message_size = \"1 MiB\"\n";
    replace(&server, "[smtp]\n", new);
    let line = server.hang_up("service.reloaded");
    assert!(
        line.contains("smtp.max_message_size smtp.max_recipients"),
        "{line}"
    );
    let after = announced(&server);
    assert!(after.contains("SIZE 1048576"), "{after}");
    assert!(after.contains("LIMITS RCPTMAX=150"), "{after}");
    let old = before.extensions("EHLO").join("\n");
    assert!(
        old.contains("SIZE 52428800"),
        "an open session keeps its own: {old}"
    );
}

#[test]
fn settings_that_need_a_restart_are_named_and_not_changed() {
    let server = with_accounts();
    replace(
        &server,
        "hostname = \"here.example\"",
        "hostname = \"new.example\"",
    );
    let line = server.hang_up("service.reloaded");
    assert!(line.contains("needs_restart=\"hostname\""), "{line}");
    assert!(announced(&server).starts_with("here.example"));
    let again = server.hang_up("service.reloaded");
    assert!(
        again.contains("needs_restart=\"hostname\""),
        "still: {again}"
    );
}

#[test]
fn an_invalid_configuration_changes_nothing() {
    let server = with_accounts();
    let new = "[smtp]\nmax_recipients = 150\nmax_message_sise = \"1 MiB\"\n";
    replace(&server, "[smtp]\n", new);
    let line = server.hang_up("service.reloaded");
    assert!(
        line.contains("reload failed, the previous configuration stays in effect"),
        "{line}"
    );
    assert!(
        line.contains("did you mean smtp.max_message_size?"),
        "{line}"
    );
    assert!(announced(&server).contains("LIMITS RCPTMAX=1000"));
    std::fs::remove_file(file(&server)).expect("a writable file");
    let line = server.hang_up("service.reloaded");
    assert!(
        line.contains("reload failed, the previous configuration stays in effect"),
        "{line}"
    );
}

/// The certificate for a client that requests this name.
fn shown(server: &Server, name: &str) -> Vec<u8> {
    let wire = Wire::connect(server.port(Port::Submissions)).expect("a connection");
    let wire = wire.into_tls_of(name).expect("a TLS handshake");
    wire.certificate()
}

#[test]
fn certificates_are_chosen_by_name_and_replaced_together() {
    let server = with_accounts();
    let first = shown(&server, "here.example");
    let [chain, key] = ["other.pem", "other.key"].map(|name| server.folder().join(name));
    write_certificate(&["other.example", "*.other.example"], &chain, &key);
    let pairs = format!(
        "[tls]\nadditional_certificates = {{ \"{}\" = \"{}\" }}\n",
        chain.display(),
        key.display()
    );
    replace(&server, "[tls]\n", &pairs);
    let line = server.hang_up("service.reloaded");
    assert!(
        line.contains("changed=\"tls.additional_certificates\""),
        "{line}"
    );
    let other = shown(&server, "mail.other.example");
    assert_ne!(other, first);
    assert_eq!(shown(&server, "other.example"), other);
    assert_eq!(shown(&server, "here.example"), first);
    assert_eq!(shown(&server, "unknown.example"), first);

    // The first certificate is new, an additional one is damaged: both old ones stay in use.
    let own = ["certificate.pem", "key.pem"].map(|name| server.folder().join(name));
    write_certificate(&["here.example"], &own[0], &own[1]);
    std::fs::write(&chain, "damaged").expect("free disk space");
    let line = server.hang_up("service.reloaded");
    assert!(
        line.contains("reload failed, the previous configuration stays in effect"),
        "{line}"
    );
    assert!(line.contains("other.pem"), "{line}");
    assert_eq!(shown(&server, "here.example"), first);
    assert_eq!(shown(&server, "other.example"), other);

    write_certificate(&["other.example"], &chain, &key);
    server.hang_up("service.reloaded");
    assert_ne!(shown(&server, "here.example"), first);
    assert_ne!(shown(&server, "other.example"), other);
}
