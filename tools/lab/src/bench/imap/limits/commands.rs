//! Passes the limits of single commands, and those of the structure of a message.

use std::io::Write as _;

use anyhow::Result;
use cassmail_testbed::ImapConnection;

use super::{Scene, append_command, numbered};

const USER: u32 = 1;

pub(super) fn pass_all(scene: &Scene) -> Result<()> {
    pass_those_before_the_login(scene)?;

    let mut session = scene.log_in(USER)?;
    session.command(append_command("INBOX", "Subject: one\r\n\r\n"))?;
    session.command("SELECT INBOX")?;
    for (limit, words, command) in commands() {
        scene.refuse(limit, words, &mut session, &command)?;
    }

    pass_those_of_the_structure(scene, &mut session)
}

fn pass_those_before_the_login(scene: &Scene) -> Result<()> {
    let mut stranger = scene.connect()?;
    let login = format!("LOGIN {} a", "a".repeat(5000));
    scene.refuse("command before the login", "TOOBIG", &mut stranger, &login)?;
    let authenticate = format!("AUTHENTICATE PLAIN {}", "A".repeat(13_000));
    scene.refuse("AUTHENTICATE", "TOOBIG", &mut stranger, &authenticate)?;

    scene.pass("tag", "LIMIT", 0..=0, |_| {
        let mut wire = scene.wire(scene.new_source())?;
        wire.write_all(format!("{} NOOP\r\n", "a".repeat(256)).as_bytes())?;
        let response = ImapConnection::greeted(wire)?.response()?;
        Ok(Err(response.escape_ascii().to_string()))
    })
}

/// Each limit, words of its refusal, and a command that passes it.
fn commands() -> [(&'static str, &'static str, String); 13] {
    let fields = format!("BODY[HEADER.FIELDS ({})]", numbered("a", 0..700));
    let sections = |count| {
        let section = |offset| format!("BODY[]<{offset}.1>");
        Vec::from_iter((0..count).map(section)).join(" ")
    };
    let long_term = format!("BODY {}", "a".repeat(40_000));
    [
        (
            "command",
            "TOOBIG",
            format!("FETCH {}1 UID", "1,".repeat(10_000_000)),
        ),
        ("APPEND", "TOOBIG", "APPEND INBOX {4000000000}".to_owned()),
        (
            "list",
            "LIMIT",
            format!("STATUS INBOX ({}UNSEEN)", "UNSEEN ".repeat(1000)),
        ),
        ("sections", "LIMIT", format!("FETCH 1 ({})", sections(201))),
        (
            "names of fields",
            "LIMIT",
            format!("FETCH 1 ({fields} {fields}<0.1> {fields}<1.1>)"),
        ),
        (
            "search keys",
            "LIMIT",
            format!("SEARCH {}ALL", "SEEN ".repeat(2000)),
        ),
        (
            "levels of keys",
            "LIMIT",
            format!("SEARCH {}ALL", "(".repeat(500_000)),
        ),
        (
            "search strings",
            "LIMIT",
            format!("SEARCH {}", numbered("BODY a", 0..251)),
        ),
        (
            "size of these",
            "LIMIT",
            format!("SEARCH {long_term} {long_term}b"),
        ),
        (
            "name of a folder",
            "LIMIT",
            format!("CREATE {}", "a".repeat(513)),
        ),
        (
            "patterns",
            "LIMIT",
            format!("LIST \"\" {}", "%a".repeat(1025)),
        ),
        (
            "length of a keyword",
            "LIMIT",
            format!("STORE 1 +FLAGS ({})", "a".repeat(101)),
        ),
        (
            "keywords of a message",
            "LIMIT",
            format!("STORE 1 +FLAGS ({})", numbered("a", 0..101)),
        ),
    ]
}

/// These limits refuse nothing, but shorten the answer.
fn pass_those_of_the_structure(scene: &Scene, session: &mut ImapConnection) -> Result<()> {
    let multipart = "Content-Type: multipart/mixed; boundary=b\r\n\r\n";
    let messages = [
        (
            "levels of parts",
            "Content-Type: message/rfc822\r\n\r\n".repeat(1_000_000),
        ),
        (
            "parts",
            multipart.to_owned() + &"--b\r\n\r\na\r\n".repeat(3_000_000),
        ),
        (
            "addresses",
            "To: a@example.org, b@example.org\r\n".repeat(1_000_000),
        ),
    ];

    for (limit, text) in messages {
        session.command(append_command("INBOX", &text))?;
        scene.pass(limit, "KiB", 0..=0, |_| {
            let answer = session.command("FETCH * (ENVELOPE BODYSTRUCTURE)")?;
            let kibibytes = answer.concat().len() >> 10;
            Ok(Err(format!("{kibibytes} KiB for {} MiB", text.len() >> 20)))
        })?;
    }
    Ok(())
}
