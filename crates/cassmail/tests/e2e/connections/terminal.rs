//! Commands that ask in a terminal do not ask with `--yes`, so scripts also work under `ssh -t`.

use cassmail_testbed::{Port, Server, Wire, ask_with, run_in_terminal};

use super::accounts::with_accounts;

fn succeeds_in_terminal(server: &Server, line: &str, answer: &str) -> bool {
    let words: Vec<_> = line.split(' ').collect();
    run_in_terminal(&mut server.prepared_command(&words), answer)
        .unwrap()
        .success()
}

#[test]
fn domains_are_merged_without_a_question_after_yes() {
    let server = with_accounts();
    server.administer(&["domain", "add", "there.example"], "");
    server.administer(
        &["account", "import", "-"],
        "tom@there.example,three blue trams",
    );

    let merge = "domain rename here.example there.example";
    assert!(!succeeds_in_terminal(&server, merge, "n"));
    assert!(succeeds_in_terminal(
        &server,
        &format!("{merge} --yes"),
        "n"
    ));
}

#[test]
fn revoking_a_token_with_yes_keeps_the_tokens_that_it_has_created() {
    let server = with_accounts();
    for (option, is_kept) in [("", false), (" --yes", true)] {
        let token = server.answer(&["token", "add", "old"], "");
        let wire = Wire::connect(server.port(Port::ApiInClear)).unwrap();
        let renewal = r#"{"label":"renewed","days":1}"#;
        let response = ask_with(wire, "POST /v1/tokens", token.trim_end(), "", renewal);
        assert!(response.starts_with("HTTP/1.1 201 "), "{response}");

        let id = token.split('_').nth(1).unwrap();
        assert!(succeeds_in_terminal(
            &server,
            &format!("token revoke {id}{option}"),
            "y"
        ));

        let tokens = server.answer(&["token", "list"], "");
        assert_eq!(tokens.contains("renewed"), is_kept, "{tokens}");
    }
}
