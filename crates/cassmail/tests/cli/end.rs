//! The shutdown of the service, which does not wait for clients without limit.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::process::Command;

use cassmail_testbed::Process;
use rustix::process::{Resource, Rlimit, Signal, prlimit};

use crate::directory::ALONE;
use crate::run::{ServerFolder, exit_status, talk};

/// The beginning of a request that is never completed.
const INCOMPLETE_REQUEST: &[u8] = b"GET /healthz HTTP/1.1\r\nHost: x\r\n";

/// Maximum file size in bytes, where a test lets writes fail.
const MAX_FILE_SIZE: u64 = 256 * 1024;

/// Starts a service whose store fails once a file grows above the limit; also returns the port for
/// health and metrics.
fn start(server: &ServerFolder) -> (Process, SocketAddr) {
    let free = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let readings = free.local_addr().unwrap();
    drop(free);
    let serve = server.command(&["serve"]);
    let mut command = Command::new("sh");
    // Without this the signal would end the process before the write can fail.
    command.args(["-c", "trap '' XFSZ; exec \"$@\"", "service"]);
    command.arg(serve.get_program()).args(serve.get_args());
    command.env("CASSMAIL_ADMIN__METRICS_LISTEN", readings.to_string());
    let server_process = server.serve(&mut command, "data");
    server_process.wait_for_log("service.started").unwrap();
    (server_process, readings)
}

#[test]
fn shutdown_does_not_wait_for_an_incomplete_request() {
    let server = ALONE.furnished();
    let (server_process, readings) = start(&server);
    let mut socket = UnixStream::connect(server.path("data/admin.sock")).unwrap();
    socket.write_all(INCOMPLETE_REQUEST).unwrap();
    let mut port = TcpStream::connect(readings).unwrap();
    port.write_all(INCOMPLETE_REQUEST).unwrap();
    server_process.signal(Signal::TERM);
    let result = exit_status(&server_process);
    assert!(result.success(), "{result}: {}", server_process.log());
    for mut half in [Box::new(socket) as Box<dyn std::io::Read>, Box::new(port)] {
        // Returns when the connection is closed, in order or with a reset.
        let _ = half.read(&mut [0; 100]);
    }
}

/// The next process can accept mail again, and waits until this one has ended.
#[test]
fn a_failed_store_ends_the_server_despite_open_connections() {
    let server = ALONE.furnished();
    let (server_process, readings) = start(&server);
    let log = server_process.log();
    let ready = log.lines().find(|line| line.contains("listener=\"mx\""));
    let (_, address) = ready.unwrap().split_once("server.address=").unwrap();
    let address = address.split_whitespace().next().unwrap().parse().unwrap();
    let envelope = "EHLO c\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\nDATA\r\n";
    talk(
        address,
        &format!("{envelope}Subject: x\r\n\r\nx\r\n.\r\nQUIT\r\n"),
    );

    let mut half = TcpStream::connect(readings).unwrap();
    half.write_all(INCOMPLETE_REQUEST).unwrap();
    let mut client = TcpStream::connect(address).unwrap();
    client.read_exact(&mut [0; 3]).unwrap();

    let limit = Rlimit {
        current: Some(MAX_FILE_SIZE),
        maximum: Some(MAX_FILE_SIZE),
    };
    prlimit(Some(server_process.pid()), Resource::Fsize, limit).unwrap();
    let line = "x".repeat(998);
    let large = format!("{line}\r\n").repeat(1000);
    let answers = talk(address, &format!("{envelope}{large}.\r\nQUIT\r\n"));
    assert!(!answers.contains("stored as"), "{answers}");
    let result = exit_status(&server_process);
    assert_eq!(result.code(), Some(70), "{}", server_process.log());
}
