//! Large input, folders and messages take bounded memory, and a bounded number of steps.

use cassmail_imap::Limits;
use cassmail_mail::{FlagChange, Flags, MAX_KEYWORD_LENGTH, MAX_KEYWORDS, SystemFlag, Uid};
use cassmail_wire::ProtocolSession;

use crate::client::{Exchange, connect, select, send};
use crate::world::World;

const MESSAGES: usize = 20_000;

/// More than the limit of output by one response of a test.
fn max_flush() -> usize {
    Limits::default().output + 1024
}

fn large_folder() -> (World, Vec<Uid>) {
    let mut world = World::new();
    let uids = (0..MESSAGES)
        .map(|_| world.deliver("Subject: x\r\n\r\ny\r\n"))
        .collect();
    (world, uids)
}

fn count_lines(exchange: &Exchange, ending: &str) -> usize {
    exchange
        .text()
        .lines()
        .filter(|line| line.ends_with(ending))
        .count()
}

/// Gluon 19b8f7b.
#[test]
fn each_command_over_a_whole_folder_waits_for_its_reader() {
    let (mut world, _) = large_folder();
    let mut session = select(&mut world);
    for (command, ending, lines) in [
        ("FETCH 1:* FLAGS", "(FLAGS ())", MESSAGES),
        (
            "UID FETCH 1:4294967295 BODY[TEXT]",
            "BODY[TEXT] {3}",
            MESSAGES,
        ),
        ("SEARCH SEEN BODY y", " 19999 20000", 1),
        ("STORE 1:* FLAGS \\Deleted", "FLAGS (\\Deleted))", MESSAGES),
        ("EXPUNGE", "* 1 EXPUNGE", MESSAGES),
    ] {
        let exchange = send(
            &mut session,
            &mut world,
            format!("t {command}\r\n").as_bytes(),
        );
        assert_eq!(count_lines(&exchange, ending), lines, "{command}");
        assert!(
            exchange.text().lines().last().unwrap().starts_with("t OK"),
            "{command}"
        );
        assert!(exchange.largest_flush < max_flush(), "{command}");
    }
}

#[test]
fn many_changes_of_others_are_announced_in_parts_with_the_right_numbers() {
    let (mut world, uids) = large_folder();
    let mut session = select(&mut world);
    let (removed, flagged): (Vec<Uid>, Vec<Uid>) = uids.iter().partition(|uid| uid.get() % 2 == 1);
    world.remove(&removed);
    world.change_flags(&flagged, &FlagChange::Add(SystemFlag::Seen.into()));

    let exchange = send(&mut session, &mut world, b"t NOOP\r\n");
    let mut expected = Vec::new();
    for (number, uid) in (1..).zip(flagged) {
        expected.push(format!("* {number} EXPUNGE"));
        expected.push(format!("* {number} FETCH (UID {uid} FLAGS (\\Seen))"));
    }
    expected.push("t OK done".to_owned());
    assert!(exchange.text().lines().eq(&expected));
    assert!(exchange.largest_flush < max_flush());
}

#[test]
fn the_questions_of_a_command_depend_on_its_messages_and_not_on_its_numbers() {
    let mut world = World::new();
    world.deliver("Subject: x\r\n\r\n");
    let mut session = select(&mut world);
    let set = vec!["1:4294967295"; 50_000].join(",");
    for command in [
        format!("UID FETCH {set} FLAGS"),
        format!("UID STORE {set} +FLAGS \\Seen"),
        format!("SEARCH {set}"),
        format!("UID EXPUNGE {set}"),
    ] {
        let exchange = send(
            &mut session,
            &mut world,
            format!("t {command}\r\n").as_bytes(),
        );
        assert!(exchange.text().contains("t OK"));
        assert!(exchange.questions <= 3);
    }
}

#[test]
fn a_large_section_and_a_large_header_are_sent_piece_by_piece() {
    let mut world = World::new();
    world.piece_size = 512;
    world.deliver(
        [
            "Comments: x\r\n".repeat(20_000),
            "\r\n".to_owned(),
            "y".repeat(300_000),
        ]
        .concat(),
    );
    let mut session = select(&mut world);

    let command = b"t FETCH 1 (BODY[TEXT] BODY[HEADER.FIELDS (Comments)])\r\n";
    let exchange = send(&mut session, &mut world, command);
    assert!(exchange.text().contains("BODY[TEXT] {300000}"));
    assert!(exchange.text().contains("(Comments)] {260002}"));
    assert!(exchange.largest_flush < max_flush());
}

/// maddy #470.
#[test]
fn an_upload_of_34_mb_is_not_kept_by_the_session() {
    let mut world = World::new();
    let mut session = select(&mut world);
    let piece = vec![b'x'; 34_000];

    send(&mut session, &mut world, b"t APPEND INBOX {34000000+}\r\n");
    for _ in 0..1000 {
        send(&mut session, &mut world, &piece);
        assert!(session.buffered() < 3 * piece.len());
    }
    assert!(
        send(&mut session, &mut world, b"\r\n")
            .text()
            .contains("t OK [APPENDUID")
    );
    assert_eq!(world.view.messages()[0].entry.size, 34_000_000);
}

#[test]
fn an_endless_line_or_literal_gets_one_bad_and_is_not_kept() {
    for beginning in [
        "t LOGIN ",
        "t LOGIN {99999999999999999999+}\r\n",
        "t AUTHENTICATE PLAIN ",
    ] {
        let mut world = World::new();
        let mut session = connect(&mut world);
        let mut output = send(&mut session, &mut world, beginning.as_bytes()).text();
        for _ in 0..1000 {
            output += &send(&mut session, &mut world, &[b'x'; 1000]).text();
            assert!(session.buffered() < 32 * 1024);
        }
        assert!(
            output.starts_with("t BAD") && output.lines().count() == 1,
            "{output}"
        );
    }
}

#[test]
fn a_chain_of_100_ors_is_searched_and_endless_nesting_is_refused() {
    let mut world = World::new();
    world.deliver("Subject: x\r\n\r\n");
    let mut session = select(&mut world);
    let mut search = |keys: String| {
        send(
            &mut session,
            &mut world,
            format!("t SEARCH {keys}\r\n").as_bytes(),
        )
        .text()
    };

    let chain = "(OR SUBJECT no ".repeat(100) + "SUBJECT x" + &")".repeat(100);
    assert!(search(chain).starts_with("* SEARCH 1\r\nt OK"));
    for key in ["(", "NOT ", "OR ", "ALL ", "BODY x "] {
        let answer = search(key.repeat(100_000) + "ALL");
        assert!(answer.starts_with("t BAD [LIMIT]"), "{key}: {answer}");
    }
}

/// Flags with as many and as long keywords as a message may have; `salt` makes them differ.
fn largest_flags(salt: usize) -> Flags {
    let name = |number| format!("{:x<MAX_KEYWORD_LENGTH$}", format!("k{salt}-{number}-"));
    let names: Vec<_> = (0..MAX_KEYWORDS).map(name).collect();
    Flags::from_names(names.iter().map(String::as_str)).unwrap()
}

#[test]
fn an_expensive_search_lets_others_run_after_each_message() {
    let mut world = World::new();
    let uids: Vec<_> = (0..10)
        .map(|_| world.deliver("Subject: x\r\n\r\n"))
        .collect();
    world.change_flags(&uids, &FlagChange::Add(largest_flags(0)));
    let mut session = select(&mut world);

    let command = format!("t SEARCH {}ALL\r\n", "UNKEYWORD z ".repeat(50));
    let exchange = send(&mut session, &mut world, command.as_bytes());
    assert!(
        exchange
            .text()
            .starts_with("* SEARCH 1 2 3 4 5 6 7 8 9 10\r\n")
    );
    assert!(exchange.questions > uids.len());
}

#[test]
fn a_session_forgets_keywords_that_no_message_has_any_more() {
    let mut world = World::new();
    world.deliver("Subject: x\r\n\r\n");
    let mut session = select(&mut world);

    for round in 0..20 {
        let command = format!("t STORE 1 FLAGS.SILENT ({})\r\n", largest_flags(round));
        let exchange = send(&mut session, &mut world, command.as_bytes());
        assert!(exchange.output.len() < 10 * command.len(), "round {round}");
    }
}
