//! Mail that is damaged or lacks its key holds back no newer mail, and no client deletes it.

mod administration;
mod scene;

use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{last_line, run};

use self::scene::{SUBJECTS, Scene, UNREADABLE};
use crate::endpoint::{ClientRun, Endpoint, POP3_WITH_TLS, POP3_WITHOUT_TLS, files};
use crate::skip::present;

/// The time limit of one poll.
const POLL_TIMEOUT: Duration = Duration::from_mins(2);

/// What a client does with the mail that it has fetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FetchedMail {
    Kept,
    Deleted,
}

/// Makes the command of a client that gives each new message to a delivery agent.
type PollCommand = fn(&ClientRun<'_>, FetchedMail, &str) -> Command;

fn passes_unreadable_mail(program: &str, poll_command: PollCommand) {
    if !present(program) {
        return;
    }

    // getmail has no STLS.
    for endpoint in [POP3_WITHOUT_TLS[0], POP3_WITH_TLS[1]] {
        for fetched_mail in [FetchedMail::Kept, FetchedMail::Deleted] {
            check_polls(endpoint, fetched_mail, poll_command);
        }
    }
}

fn check_polls(endpoint: Endpoint, fetched_mail: FetchedMail, poll_command: PollCommand) {
    let mut scene = Scene::sound();
    scene.spoil();
    let home = tempfile::tempdir().unwrap();
    let client = ClientRun {
        server: &scene.server,
        endpoint,
        home: home.path(),
    };
    let case = format!("{:?}, {fetched_mail:?}", endpoint.tls);

    let (folder, mda) = client.collector();
    let poll = || {
        let mut command = poll_command(&client, fetched_mail, &mda);
        run(&mut command, b"", POLL_TIMEOUT);
    };
    let whole_copies = |subject: &str| {
        let is_whole = |file: &Vec<u8>| String::from_utf8_lossy(file).contains(&last_line(subject));
        files(&folder).into_iter().filter(is_whole).count()
    };
    let message_ids = scene.message_ids(&endpoint.address());
    let is_stored = |subject: &str| {
        let index = SUBJECTS.iter().position(|&known| known == subject).unwrap();
        let stored = scene.message_ids(&endpoint.address());
        stored.contains(&message_ids[index])
    };
    let is_kept = fetched_mail == FetchedMail::Kept;

    for _ in 0..3 {
        poll();
    }
    assert_eq!(UNREADABLE.map(whole_copies), [0; 3], "{case}");
    assert_eq!(["third", "fourth"].map(whole_copies), [1; 2], "{case}");
    for subject in ["first", "second"] {
        // getmail forgets what it has fetched in the session that the large message breaks off.
        assert!(matches!(whole_copies(subject), 1 | 2), "{case}: {subject}");
    }

    // Another poll brings neither a duplicate nor a part of the large message.
    let delivered = files(&folder).len();
    poll();
    assert_eq!(files(&folder).len(), delivered, "{case}");
    assert_eq!(UNREADABLE.map(is_stored), [true; 3], "{case}");
    assert_eq!(is_stored("fourth"), is_kept, "{case}");

    scene.repair();
    poll();
    poll();
    assert_eq!(UNREADABLE.map(whole_copies), [1; 3], "{case}");
    assert_eq!(files(&folder).len(), delivered + UNREADABLE.len(), "{case}");
    assert_eq!(UNREADABLE.map(is_stored), [is_kept; 3], "{case}");
}

#[test]
fn mpop_gets_newer_mail_and_later_each_unreadable_message_once() {
    passes_unreadable_mail("mpop", |client, fetched_mail, mda| {
        let keep = match fetched_mail {
            FetchedMail::Kept => "on",
            FetchedMail::Deleted => "off",
        };
        client.mpop_command("user", &format!("keep {keep}\ndelivery mda {mda}\n"))
    });
}

#[test]
fn fetchmail_gets_newer_mail_and_later_each_unreadable_message_once() {
    passes_unreadable_mail("fetchmail", |client, fetched_mail, mda| {
        let options = match fetched_mail {
            FetchedMail::Kept => "keep",
            FetchedMail::Deleted => "no keep",
        };
        client.fetchmail(options, mda)
    });
}

#[test]
fn getmail_gets_newer_mail_and_later_each_unreadable_message_once() {
    passes_unreadable_mail("getmail", |client, fetched_mail, mda| {
        let deletes = fetched_mail == FetchedMail::Deleted;
        client.getmail(&format!("read_all = false\ndelete = {deletes}\n"), mda)
    });
}
