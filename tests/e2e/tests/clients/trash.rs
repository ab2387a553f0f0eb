//! Clients remove what they have fetched, and get it once more from the trash.

use cassmail_testbed::{Configuration, Conversation, PASSWORD, Port, Server, installed, settings};

use crate::endpoint::{ClientRun, POP3_WITHOUT_TLS, run_successfully};
use crate::skip::present_if;

const MESSAGES: usize = 1000;

/// Fetches and removes all new mail, and gives each message to a command.
type Fetch = fn(&ClientRun<'_>, &str);

fn gets_each_message_once_after_each_restore(program: &str, fetch: Fetch) {
    if !present_if(program, installed(program)) {
        return;
    }

    let server = Server::configured(&Configuration {
        clear_text_login: true,
        exempt: true,
        ..Configuration::default()
    });
    server.administer(&["domain", "add", "example.org"], "");
    server.administer(
        &["account", "import", "-"],
        &format!("bob@example.org,{PASSWORD}\n"),
    );
    let home = tempfile::tempdir().unwrap();
    let client = ClientRun {
        server: &server,
        endpoint: POP3_WITHOUT_TLS[0],
        home: home.path(),
    };
    trash(&client, "set --days 14");
    deliver_messages(&client);

    let fetch_mail = || {
        let file = client.write("fetched", b"");
        fetch(&client, &format!("cat >> {}", file.display()));
        std::fs::read_to_string(file).unwrap()
    };
    let original = fetch_mail();
    assert_eq!(original.matches("Subject: result").count(), MESSAGES);
    let listing = trash(&client, "list USER --headers subject");
    assert_eq!(listing.matches("\tresult ").count(), MESSAGES);

    for _ in 0..2 {
        assert_eq!(
            trash(&client, "restore USER --since 1d").trim(),
            "1000 messages restored as new mail"
        );
        assert_eq!(
            trash(&client, "restore USER --since 1d").trim(),
            "0 messages restored as new mail, 1000 here already"
        );
        assert!(fetch_mail() == original, "the restored mail differs");
    }
    let status = server.answer(&["status"], "");
    assert!(status.contains("\ntrash\t3000 messages"));

    if settings::store().is_none() {
        check_backup_and_copy(&client);
    }
    check_emptying(&client);
}

/// Runs `cassmail trash`, and returns its output. `USER` stands for the client's account.
fn trash(client: &ClientRun<'_>, words: &str) -> String {
    let line = format!("trash {words}").replace("USER", &client.endpoint.address());
    client
        .server
        .answer(&line.split(' ').collect::<Vec<_>>(), "")
}

fn deliver_messages(client: &ClientRun<'_>) {
    let connect = || Conversation::open(client.server.port(Port::Mx)).unwrap();

    let mut sender = connect();
    for number in 0..MESSAGES {
        if number % 50 == 49 {
            sender = connect();
        }

        let text = format!(
            "Subject: result {number}\r\n\r\n{}",
            ".fine\r\n".repeat(number)
        );
        let reply = sender
            .offer(client.endpoint.account, text.as_bytes())
            .unwrap();
        assert!(reply.starts_with("250"), "{reply}");
    }
}

fn check_emptying(client: &ClientRun<'_>) {
    assert!(trash(client, "empty USER --before 1d").starts_with("0 messages"));

    let listing = trash(client, "list USER");
    let (oldest_id, _) = listing.lines().last().unwrap().split_once('\t').unwrap();
    let trace = client.server.answer(&["message", "trace", oldest_id], "");
    assert!(trace.contains("but in its trash"));
    assert!(trash(client, &format!("empty USER --id {oldest_id}")).starts_with("1 message "));

    assert!(trash(client, "empty --all").starts_with("2999 messages"));
    assert_eq!(trash(client, "list USER"), "");
}

/// Checks that a backup contains the trash, and that `copy` carries over only the trash setting.
fn check_backup_and_copy(client: &ClientRun<'_>) {
    let backup = client.home.join("backup").display().to_string();
    let copy = client.home.join("copy").display().to_string();
    client.server.administer(&["store", "backup", &backup], "");
    let run = |line: String| {
        let result = run_successfully(settings::command().args(line.split(' ')), b"");
        result.text() + &result.stderr
    };

    let report = run(format!(
        "copy --from embedded:{backup} --to embedded:{copy}"
    ));
    assert!(
        report.contains("the trash stays in the source, with 3000"),
        "{report}"
    );
    assert!(run(format!("status --data {copy}")).contains("trash days\t14"));

    run(format!("store check --data {backup}"));
    let restore = format!("mailbox restore bob@example.org --from {backup} --with-trash --again");
    let report = run(format!("{restore} --data {copy}"));
    assert!(report.contains(": 1000 messages restored"), "{report}");
}

#[test]
fn mpop_gets_restored_mail_once() {
    gets_each_message_once_after_each_restore("mpop", |client, command| {
        let settings =
            format!("received_header off\nkeep off\nonly_new on\ndelivery mda {command}\n");
        client.mpop("user", &settings);
    });
}

#[test]
fn fetchmail_gets_restored_mail_once() {
    gets_each_message_once_after_each_restore("fetchmail", |client, command| {
        let port = client.port();
        let user = client.endpoint.address();
        let settings = format!(
            "set invisible\npoll 127.0.0.1 service {port} protocol pop3 uidl\n\
             user '{user}' there with password '{PASSWORD}' is root here\n\
             options no keep no rewrite sslproto '' mda '{command}'\n"
        );
        let settings_file = client.write("fetchmailrc", settings.as_bytes());

        let mut fetchmail = client.command("fetchmail");
        fetchmail.env("FETCHMAILHOME", client.home);
        fetchmail
            .args(["--nodetach", "--nosyslog", "--pidfile"])
            .arg(client.home.join("pid"));
        run_successfully(fetchmail.arg("-f").arg(settings_file), b"");
    });
}
