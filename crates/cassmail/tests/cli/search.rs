//! `search`, lists with filters, `show` and `account bulk`.

use crate::directory::ALONE;

#[test]
fn accounts_are_found_shown_and_changed_together() {
    let server = ALONE.furnished();
    let run = |line: &str| server.run(&line.split(' ').collect::<Vec<_>>());
    run("alias add bobby@here.example bob@here.example").done();
    let found = "account\tbob@here.example\nalias\tbobby@here.example\n";
    assert_eq!(run("search BOB").done(), found);
    let alias = "bobby@here.example\tbob@here.example\n";
    assert_eq!(run("alias list --search bby").done(), alias);
    assert_eq!(run("domain list --search HERE").done(), "here.example\n");
    assert_eq!(run("domain list --search there").done(), "");
    assert_eq!(run("account list --disabled").done(), "");

    run("account bulk disable bob@here.example").done();
    run("account bulk quota bob@here.example --messages 4").done();
    assert_eq!(
        run("account list --disabled --domain here.example --sort used").done(),
        "bob@here.example\tdisabled\t0 of 4 messages\tlast login not recorded\n"
    );
    assert_eq!(
        run("account show bob@here.example").done(),
        "address     bob@here.example\n\
         state       disabled\n\
         last login  not recorded\n\
         messages    0 of 4 [--------------------] 0 %\n\
         size        0 bytes, no limit\n\
         alias       bobby@here.example\n"
    );
    assert_eq!(
        run("domain show here.example").done(),
        "domain      here.example\n\
         state       enabled\n\
         accounts    1\n\
         disabled    1\n\
         aliases     1\n\
         stored      0 messages, 0 bytes\n"
    );

    let removed = server
        .command(&[
            "account",
            "bulk",
            "remove",
            "no@here.example",
            "bob@here.example",
        ])
        .output();
    let removed = removed.unwrap();
    assert_eq!(removed.status.code(), Some(1));
    let said = String::from_utf8(removed.stderr).unwrap();
    assert!(said.starts_with("no@here.example: "), "{said}");
    assert!(said.contains("1 account removed"), "{said}");
    assert_eq!(run("account list").done(), "");
}

#[test]
fn a_change_of_many_accounts_has_an_audit_record_for_each_domain() {
    let server = ALONE.furnished();
    let run = |line: &str| server.run(&line.split(' ').collect::<Vec<_>>());
    run("domain add there.example").done();
    run("account bulk disable bob@here.example no@there.example").error(1);
    let audit = run("audit");
    let log = audit.done();
    let records: Vec<_> = log
        .lines()
        .filter(|line| line.contains("no@there"))
        .collect();
    assert!(
        matches!(records[..], [one] if !one.contains("bob@")),
        "{log}"
    );
    assert!(run("account list --disabled").done().contains("bob@"));
}
