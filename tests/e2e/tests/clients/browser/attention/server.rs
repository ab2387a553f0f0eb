//! The items about one machine: its certificate, its settings, its storage and its jobs.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::thread;

use cassmail_testbed::{Port, free_offset, listens};

use super::clinic;
use crate::browser::content::ANN;
use crate::browser::site::{ADMINISTRATOR, HOSTNAME, deliver, offer};

#[test]
#[ignore = "takes long"]
fn a_self_signed_certificate_and_one_that_expires_are_replaced_and_reloaded() {
    let Some(site) = clinic() else { return };
    for (kind, name, days_of_next) in [
        ("self_signed_certificates", "here.example", 5),
        ("expiring_certificates", HOSTNAME, 90),
    ] {
        let item = site.see(kind, name);
        site.write_certificate(days_of_next);
        site.press(&item, "Reload");
        site.see_gone(&item);
    }
}

#[test]
#[ignore = "takes long"]
fn a_drained_node_accepts_connections_again() {
    let Some(site) = clinic() else { return };
    site.open("/nodes");
    site.browser.follow("Drain");
    let item = site.see("drained_nodes", HOSTNAME);
    site.press(&item, "End draining");
    site.see_gone(&item);
}

#[test]
#[ignore = "takes long"]
fn a_changed_setting_is_shown_until_the_restart() {
    let Some(mut site) = clinic() else { return };
    site.configure("segment_size = \"16 MiB\"", "segment_size = \"8 MiB\"");
    site.open("/nodes");
    site.browser.follow("Reload");
    let item = site.see("needs_restart", "segment_size");
    site.press(&item, "Show");
    site.browser.assert_says("segment_size");
    site.restart();
    site.see_gone(&item);
}

#[test]
#[ignore = "takes long"]
fn a_full_disk_is_shown_until_there_is_room() {
    // No disk has that much room.
    const LOW_WATERS: [&str; 2] = ["low_water = \"64 MiB\"", "low_water = \"1048576 GiB\""];
    let Some(mut site) = clinic() else { return };
    site.configure(LOW_WATERS[0], LOW_WATERS[1]);
    site.server.restart_without_waiting();
    let ports = [Port::Api, Port::Mx].map(|port| site.server.port(port));
    site.wait_until("it listens", || ports.into_iter().all(listens));
    site.log_in(ADMINISTRATOR);
    assert!(offer(&site.server, "x@far.example", ANN, "").starts_with("452 "));
    let item = site.see("storage_full", "");
    site.press(&item, "Show");
    site.configure(LOW_WATERS[1], LOW_WATERS[0]);
    site.restart();
    site.see_gone(&item);
}

#[test]
#[ignore = "takes long"]
fn errors_of_the_storage_are_shown_until_a_check_finds_none() {
    const SUBJECT: &str = "Damaged on the disk";
    let Some(site) = clinic() else { return };
    deliver(&site.server, "x@far.example", ANN, SUBJECT);
    let places = find(&site.server.folder().join("data"), SUBJECT.as_bytes());
    let write = |text: &str| {
        for (path, offset) in &places {
            let file = fs::File::options().write(true).open(path);
            let written = file.and_then(|file| file.write_all_at(text.as_bytes(), *offset));
            written.expect("the file can be written");
        }
    };
    write("X");
    site.open("/nodes");
    site.browser.follow("Check now");
    let item = site.see("store_errors", "");
    write(SUBJECT);
    site.press(&item, "Check again");
    site.see_gone(&item);
}

/// The files below a folder that have these octets, each with their offset.
fn find(path: &Path, octets: &[u8]) -> Vec<(PathBuf, u64)> {
    if let Ok(entries) = fs::read_dir(path) {
        let entries = entries.flatten();
        return entries
            .flat_map(|entry| find(&entry.path(), octets))
            .collect();
    }
    let content = fs::read(path).unwrap_or_default();
    let offset = content
        .windows(octets.len())
        .position(|part| part == octets);
    Vec::from_iter(offset.map(|offset| (path.to_owned(), offset as u64)))
}

#[test]
#[ignore = "takes long"]
fn a_failed_backup_is_shown_until_one_succeeds() {
    let Some(site) = clinic() else { return };
    let (folder, target) = (
        site.server.folder(),
        site.server.folder().join("new/backup"),
    );
    let words = ["store", "backup", target.to_str().expect("UTF-8")];
    fs::write(folder.join("new"), "a file in place of the folder").expect("free disk space");
    site.server.command(&words, "");
    let item = site.see("failed_jobs", "backup");
    site.press(&item, "Show");
    site.browser.assert_says("failed");
    fs::remove_file(folder.join("new")).expect("the file is ours");
    site.server.administer(&words, "");
    site.see_gone(&item);
}

#[test]
#[ignore = "takes long"]
fn a_filter_that_does_not_answer_is_shown_until_it_does() {
    let Some(mut site) = clinic() else { return };
    let port = Port::Mx as u16 + free_offset();
    let table = format!("[inbound]\nrspamd = \"http://127.0.0.1:{port}\"\n[dns]");
    site.configure("[dns]", &table);
    site.restart();
    let item = site.see("inbound_checks", "rspamd");
    site.press(&item, "Show");
    site.browser.assert_says(&port.to_string());
    answer_as_rspamd(port);
    site.see_gone(&item);
}

/// Finds nothing in any message, until the tests end.
fn answer_as_rspamd(port: u16) {
    const BODY: &str = r#"{"action":"no action","score":0,"required_score":15,"symbols":{}}"#;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).expect("the port is free");
    let answer = format!(
        "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{BODY}",
        BODY.len()
    );
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            // The server asks again if this fails.
            drop(stream.read(&mut [0; 4096]));
            drop(stream.write_all(answer.as_bytes()));
            drop(stream.shutdown(Shutdown::Write));
            drop(stream.read_to_end(&mut Vec::new()));
        }
    });
}
