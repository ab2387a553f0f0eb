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
    let trash = |words: &str| {
        let line = format!("trash {words}").replace("USER", &client.endpoint.address());
        server.answer(&line.split(' ').collect::<Vec<_>>(), "")
    };
    let fetched = || {
        let file = client.write("fetched", b"");
        fetch(&client, &format!("cat >> {}", file.display()));
        std::fs::read_to_string(file).unwrap()
    };
    trash("set --days 14");
    let mut sender = Conversation::open(server.port(Port::Mx)).unwrap();
    for number in 0..MESSAGES {
        if number % 50 == 49 {
            sender = Conversation::open(server.port(Port::Mx)).unwrap();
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
    let original = fetched();
    assert_eq!(original.matches("Subject: result").count(), MESSAGES);
    assert_eq!(
        trash("list USER --headers subject")
            .matches("\tresult ")
            .count(),
        MESSAGES
    );
    for _ in 0..2 {
        assert_eq!(
            trash("restore USER --since 1d").trim(),
            "1000 messages restored as new mail"
        );
        assert_eq!(
            trash("restore USER --since 1d").trim(),
            "0 messages restored as new mail, 1000 here already"
        );
        assert!(fetched() == original, "the restored mail differs");
    }
    assert!(
        server
            .answer(&["status"], "")
            .contains("\ntrash\t3000 messages")
    );
    if settings::store().is_none() {
        backups_have_the_trash_and_copies_its_days(&client);
    }
    assert!(trash("empty USER --before 1d").starts_with("0 messages"));
    let listed = trash("list USER");
    let (oldest, _) = listed.lines().last().unwrap().split_once('\t').unwrap();
    assert!(
        server
            .answer(&["message", "trace", oldest], "")
            .contains("but in its trash")
    );
    assert!(trash(&format!("empty USER --id {oldest}")).starts_with("1 message "));
    assert!(trash("empty --all").starts_with("2999 messages"));
    assert_eq!(trash("list USER"), "");
}

fn backups_have_the_trash_and_copies_its_days(client: &ClientRun<'_>) {
    let [backup, copy] =
        ["backup", "copy"].map(|name| client.home.join(name).display().to_string());
    client.server.administer(&["store", "backup", &backup], "");
    let run = |line: String| {
        let ended = run_successfully(settings::command().args(line.split(' ')), b"");
        ended.text() + &ended.stderr
    };
    let copied = run(format!(
        "copy --from embedded:{backup} --to embedded:{copy}"
    ));
    assert!(
        copied.contains("the trash stays in the source, with 3000"),
        "{copied}"
    );
    assert!(run(format!("status --data {copy}")).contains("trash days\t14"));
    run(format!("store check --data {backup}"));
    let restore = format!("mailbox restore bob@example.org --from {backup} --with-trash --again");
    let restored = run(format!("{restore} --data {copy}"));
    assert!(restored.contains(": 1000 messages restored"), "{restored}");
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
        let (port, user) = (client.port(), client.endpoint.address());
        let settings = format!(
            "set invisible\npoll 127.0.0.1 service {port} protocol pop3 uidl\n\
             user '{user}' there with password '{PASSWORD}' is root here\n\
             options no keep no rewrite sslproto '' mda '{command}'\n"
        );
        let mut fetchmail = client.command("fetchmail");
        fetchmail.env("FETCHMAILHOME", client.home);
        fetchmail
            .args(["--nodetach", "--nosyslog", "--pidfile"])
            .arg(client.home.join("pid"));
        run_successfully(
            fetchmail
                .arg("-f")
                .arg(client.write("fetchmailrc", settings.as_bytes())),
            b"",
        );
    });
}
