//! Commands while a service starts or ends, when it does not answer or has just stopped.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::chown;
use std::os::unix::net::UnixListener;
use std::process::{Command, Stdio};

use cassmail_skip::skip;
use rustix::fs::{FlockOperation, flock};

use crate::directory::ALONE;
use crate::run::{OTHER_USER, is_root};

fn piped(mut command: Command) -> Command {
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.stderr(Stdio::piped());
    command
}

#[test]
fn a_command_continues_without_the_server_after_it_ended() {
    let server = ALONE.furnished();
    let socket = server.path("data/admin.sock");
    let service = UnixListener::bind(&socket).unwrap();
    let add = ["account", "add", "carol@here.example", "--password-stdin"];
    let mut command = piped(server.command(&add)).spawn().unwrap();
    // The command has found a service, and waits for the password.
    drop(service.accept().unwrap());
    std::fs::remove_file(&socket).unwrap();
    drop(service);
    let mut input = command.stdin.take().unwrap();
    input.write_all(b"open sesame\n").unwrap();
    drop(input);
    let result = command.wait_with_output().unwrap();
    assert!(result.status.success(), "{result:?}");
    let accounts = server.run(&["account", "list"]);
    assert_eq!(accounts.done(), "bob@here.example\ncarol@here.example\n");
}

#[test]
fn a_command_waits_while_another_process_holds_the_store() {
    let server = ALONE.furnished();
    let lock = File::open(server.path("data/LOCK")).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    let mut command = piped(server.command(&["account", "list"])).spawn().unwrap();
    let mut said = String::new();
    let mut errors = BufReader::new(command.stderr.take().unwrap());
    errors.read_line(&mut said).unwrap();
    assert!(said.starts_with("waiting: "), "{said}");
    assert!(said.contains("is in use by process "), "{said}");
    drop(lock);
    let result = command.wait_with_output().unwrap();
    assert!(result.status.success(), "{result:?}");
    assert_eq!(result.stdout, b"bob@here.example\n");
}

#[test]
#[ignore = "needs root: cargo xtask ci runs it"]
fn root_waits_for_a_service_of_another_user_that_is_starting() {
    if !is_root() {
        return skip("only root can change the owner of a folder");
    }
    let server = ALONE.furnished();
    let folder = server.path("data");
    let lock = File::open(folder.join("LOCK")).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    chown(&folder, Some(OTHER_USER), None).unwrap();
    let mut command = piped(server.command(&["account", "list"])).spawn().unwrap();
    let mut said = String::new();
    let mut errors = BufReader::new(command.stderr.take().unwrap());
    errors.read_line(&mut said).unwrap();
    assert!(said.starts_with("waiting: "), "{said}");
    // In place of a service that answers.
    chown(&folder, Some(0), None).unwrap();
    drop(lock);
    let result = command.wait_with_output().unwrap();
    assert!(result.status.success(), "{result:?}");
    assert_eq!(result.stdout, b"bob@here.example\n");
}
