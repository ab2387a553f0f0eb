//! Passes the limits of what a mailbox holds. Each has an account of its own.

use anyhow::Result;
use cassmail_testbed::ImapConnection;

use super::{Scene, append_command, attempt, numbered};
use crate::bench::people::address;

const SMALL_MESSAGE: &str = "Subject: small\r\n\r\n";

pub(super) fn pass_small_ones(scene: &Scene) -> Result<()> {
    let mut session = open_with_messages(scene, 2, 16)?;
    scene.pass("keywords of a folder", "LIMIT", 10..=10, |number| {
        let keywords = numbered(&format!("k{number}-"), 0..100);
        let command = format!("STORE {} +FLAGS ({keywords})", number + 1);
        attempt(&mut session, &command)
    })?;

    pass_quota_and_trash(scene, 3)
}

pub(super) fn pass_large_ones(scene: &Scene) -> Result<()> {
    // Each name has ten levels, which count, too.
    let mut session = scene.log_in(4)?;
    for (limit, verb) in [("folders", "CREATE"), ("subscriptions", "SUBSCRIBE")] {
        scene.pass(limit, "LIMIT", 999..=1000, |number| {
            attempt(&mut session, &format!("{verb} {number}/a/b/c/d/e/f/g/h/i"))
        })?;
    }

    let mut session = open_with_messages(scene, 5, 4096)?;
    let keywords = numbered(&"k".repeat(97), 0..100);
    scene.pass("size of all keywords", "LIMIT", 33..=33, |number| {
        let first = number * 100 + 1;
        let command = format!("STORE {first}:{} +FLAGS.SILENT ({keywords})", first + 99);
        attempt(&mut session, &command)
    })?;

    let mut session = open_with_messages(scene, 6, 1_000_000)?;
    let append = append_command("INBOX", SMALL_MESSAGE);
    scene.refuse("messages of a folder", "LIMIT", &mut session, &append)?;

    let mut others = Vec::new();
    scene.pass("sessions of that folder", "LIMIT", 19..=19, |_| {
        attempt(others.push_mut(scene.log_in(6)?), "SELECT INBOX")
    })
}

pub(super) fn pass_disk_space(scene: &Scene) -> Result<()> {
    let mut session = open_with_messages(scene, 1, 1)?;
    scene.refuse(
        "disk space for copies",
        "disk",
        &mut session,
        "COPY 1 INBOX",
    )
}

fn pass_quota_and_trash(scene: &Scene, user: u32) -> Result<()> {
    let address = address(user);
    let cassmail = &scene.cassmail;
    cassmail.run(&["account", "quota", "set", &address, "--size", "1MiB"])?;
    cassmail.run(&["trash", "set", "--days", "7"])?;

    let mut session = scene.log_in(user)?;
    session.command("SELECT INBOX")?;
    let append = append_command("INBOX", &"a line of text\r\n".repeat(40_000));
    scene.pass("quota", "OVERQUOTA", 1..=1, |_| {
        attempt(&mut session, &append)
    })?;

    scene.pass("trash", "LIMIT", 15..=20, |_| {
        session.command("STORE 1:* +FLAGS (\\Deleted)")?;
        session.command("EXPUNGE")?;
        attempt(&mut session, &append)
    })
}

/// Fills the INBOX of a user with copies of one message, and selects it.
fn open_with_messages(scene: &Scene, user: u32, messages: u32) -> Result<ImapConnection> {
    let mut session = scene.log_in(user)?;
    session.command(append_command("INBOX", SMALL_MESSAGE))?;
    session.command("SELECT INBOX")?;

    let mut count = 1;
    while count < messages {
        let more = count.min(messages - count);
        session.command(format!("COPY 1:{more} INBOX"))?;
        count += more;
    }
    Ok(session)
}
