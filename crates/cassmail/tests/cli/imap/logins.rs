//! Which app passwords open IMAP.

use super::{BOB, Client, with_bob};

#[test]
fn a_new_app_password_opens_imap_unless_it_is_for_another_service() {
    let mut server = with_bob("");
    for (name, options, completion) in [
        ("phone", &[][..], "a OK"),
        ("tablet", &["--for", "imap"], "a OK"),
        (
            "fetchmail",
            &["--for", "pop3"],
            "a NO [AUTHENTICATIONFAILED]",
        ),
    ] {
        let words = [&["account", "app-password", "add", BOB, name], options].concat();
        let password = server.run(&words).done().trim_end().to_owned();

        let response = Client::connect(&mut server, "imap").log_in(&password);
        assert!(response.starts_with(completion), "{name}: {response}");
    }

    server.log_with("from before IMAP; create a new one that opens IMAP");

    // The shutdown writes the last events of the trace.
    server.stop();
    let trace = server.run(&["message", "trace", BOB]);
    assert!(trace.done().contains("app password of another service"));
}

#[test]
fn removing_an_app_password_ends_its_imap_session() {
    let mut server = with_bob("");
    let created = server.run(&["account", "app-password", "add", BOB, "phone"]);
    let mut phone = Client::connect(&mut server, "imap");
    assert!(phone.log_in(created.done().trim_end()).starts_with("a OK"));

    server
        .run(&["account", "app-password", "remove", BOB, "phone"])
        .done();
    assert!(phone.line().starts_with("* BYE"));
}
