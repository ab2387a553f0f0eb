//! `serve`: errors at the start, its first messages, and its shutdown.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use cassmail_testbed::{Process, set_mode};

use crate::directory::SERVED;
use crate::run::{OTHER_USER, ServerFolder, cassmail, is_root, run, run_with, stop, talk};

/// A service with its store in memory, on free ports.
pub(crate) const MEMORY: &str = "hostname = \"mx.here.example\"\n[store]\nkind = \"memory\"\n\
                                 [login]\nmin_password_length = 8\n\
                                 memory = \"1 MiB\"\niterations = 1\n\
                                 [[listener]]\nname = \"mx\"\nrole = \"mx\"\n\
                                 addresses = [\"127.0.0.1:0\"]\n";

#[test]
fn a_port_in_use_is_reported_with_its_listener() {
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = taken.local_addr().unwrap();
    let server = ServerFolder::configured(&MEMORY.replace("127.0.0.1:0", &address.to_string()));
    let result = server.run(&["serve"]);
    let error = result.error(69);
    assert!(
        error.starts_with(&format!("failed to listen on {address} for 'mx': ")),
        "{error}"
    );
    assert!(
        error.ends_with("; stop it, or configure another address"),
        "{error}"
    );
    assert!(!server.path("data/admin.sock").exists());
}

#[test]
fn a_monitoring_port_in_use_is_reported_with_its_setting() {
    let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = taken.local_addr().unwrap();
    let server = ServerFolder::running(&format!(
        "{MEMORY}[admin]\nmetrics_listen = \"{address}\"\n"
    ));
    let result = server.run(&["status"]);
    let expected = format!("Port {address} of admin.metrics_listen");
    assert!(result.done().contains(&expected), "{result:?}");
}

#[test]
fn a_data_folder_is_served_only_once() {
    let server = ServerFolder::running(MEMORY);
    let result = server.run(&["serve"]);
    let socket = server.path("data/admin.sock");
    assert_eq!(
        result.error(69),
        format!(
            "{} is in use by another process; stop it, or set run_dir to another folder",
            socket.display()
        )
    );
    server.run(&["domain", "list"]).done();
}

#[test]
fn a_second_server_on_a_store_ends_and_the_first_continues() {
    let mut server = SERVED.furnished();
    let result = server.run(&["serve"]);
    let expected = format!("{} is in use by process ", server.path("data").display());
    assert!(result.error(69).starts_with(&expected), "{result:?}");
    assert_eq!(
        server.run(&["account", "list"]).done(),
        "bob@here.example\n"
    );
    assert_eq!(server.stop().0, Some(0));
    server.run(&["store", "check"]).done();
    assert_eq!(
        server.run(&["account", "list"]).done(),
        "bob@here.example\n"
    );
}

#[test]
fn a_data_folder_of_another_user_is_refused() {
    let server = ServerFolder::configured(MEMORY);
    let folder = server.path("data");
    let owner = if is_root() {
        fs::create_dir(&folder).unwrap();
        std::os::unix::fs::chown(&folder, Some(OTHER_USER), None).unwrap();
        OTHER_USER
    } else {
        // Every machine has a folder of another user.
        std::os::unix::fs::symlink("/", &folder).unwrap();
        fs::metadata("/").unwrap().uid()
    };
    assert_eq!(fs::metadata(&folder).unwrap().uid(), owner);
    // Other commands of root become the owner.
    let commands = [&["serve"][..], &["account", "list"]];
    for words in &commands[..if is_root() { 1 } else { 2 }] {
        let result = server.run(words);
        let error = result.error(77);
        assert!(
            error.starts_with(&format!("{} belongs to ", folder.display())),
            "{error}"
        );
        assert!(
            error.contains("; run the command as that user: sudo -u "),
            "{error}"
        );
    }
}

#[test]
fn a_data_folder_without_write_permission_is_refused() {
    let server = ServerFolder::configured(MEMORY);
    let parent = server.path("closed");
    fs::create_dir(&parent).unwrap();
    set_mode(&parent, 0o555);
    set_mode(server.folder.path(), 0o755);
    let data = parent.join("data");
    let mut serve = server.command(&["serve"]);
    serve.env("CASSMAIL_DATA_DIR", &data);
    if is_root() {
        serve.uid(OTHER_USER);
    }
    let result = run_with(&mut serve, b"");
    let error = result.error(77);
    let expected = format!(
        "failed to create the folder {}: Permission denied",
        data.display()
    );
    assert!(error.starts_with(&expected), "{error}");
    assert!(
        error.contains("; create it for this user: install -d -m 700 -o "),
        "{error}"
    );
}

#[test]
fn a_data_folder_that_is_a_file_is_refused() {
    let server = ServerFolder::configured(MEMORY);
    fs::write(server.path("data"), "a file").unwrap();
    let result = server.run(&["serve"]);
    let expected = format!(
        "failed to create the folder {}: ",
        server.path("data").display()
    );
    assert!(result.error(69).starts_with(&expected), "{result:?}");
}

#[test]
fn a_too_long_socket_path_is_avoided_with_run_dir() {
    let server = ServerFolder::configured(MEMORY);
    let long = server.path(&"x".repeat(100));
    let text = format!("data_dir = {long:?}\n{MEMORY}");
    fs::write(server.path("cassmail.toml"), &text).unwrap();
    for command in [&["serve"][..], &["config", "check"]] {
        let result = server.run(command);
        let error = result.error(78);
        assert!(
            error.contains("cassmail.toml:1: data_dir: path too long"),
            "{error}"
        );
        assert!(
            error.contains("; set run_dir to a shorter one, such as"),
            "{error}"
        );
    }
    let run_dir = server.path("run");
    let text = format!("run_dir = {run_dir:?}\n{text}");
    fs::write(server.path("cassmail.toml"), text).unwrap();
    let _service = server.serve(&mut server.command(&["serve"]), "run");
    server.run(&["domain", "list"]).done();
    let mode = fs::metadata(&run_dir).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o700, "for the service's user alone");
}

#[test]
fn a_too_long_folder_of_the_command_line_is_refused() {
    let long = format!("/tmp/{}", "x".repeat(100));
    for words in [
        &["config", "check"][..],
        &["serve", "--dev", "--store", "memory"],
    ] {
        let result = run(&[words, &["--data", &long]].concat());
        let error = result.error(2);
        assert!(error.starts_with("--data: path too long"), "{error}");
        assert!(
            error.ends_with(
                "choose a shorter one, or set data_dir and run_dir in a configuration file"
            ),
            "{error}"
        );
        assert!(!Path::new(&long).exists());
    }
}

#[test]
fn the_start_warns_of_a_missing_certificate_and_a_missing_domain() {
    let more = "[[listener]]\nname = \"submissions\"\nrole = \"submissions\"\n\
                addresses = [\"127.0.0.1:0\"]\n";
    let mut server = ServerFolder::running(&format!("{MEMORY}{more}"));
    server.log_with("no domains configured");
    let (code, log) = server.stop();
    assert_eq!(code, Some(0));
    for said in [
        "WARN no certificate, so TLS is not available; set tls.certificate and tls.key",
        "WARN listener not started: it needs a certificate; set tls.certificate and tls.key",
        "WARN no domains configured, all recipients are rejected; add one: cassmail domain add \
         NAME, then: cassmail account add ADDRESS",
        "WARN the store is in memory, all mail is lost when the server stops",
    ] {
        assert_eq!(log.matches(said).count(), 1, "{said}: {log}");
    }
    let left_out = log
        .lines()
        .find(|line| line.contains("listener not started"))
        .unwrap();
    assert!(left_out.contains("listener=\"submissions\""), "{left_out}");
    assert!(
        !server.path("data/admin.sock").exists(),
        "the end leaves no socket"
    );
}

#[test]
fn a_domain_added_to_a_running_server_receives_mail() {
    let mut server = ServerFolder::running(MEMORY);
    let log = server.log_with("service.started");
    let ready = log
        .lines()
        .find(|line| line.contains("listener=\"mx\""))
        .unwrap();
    let (_, address) = ready.split_once("server.address=").unwrap();
    let address: SocketAddr = address.split_whitespace().next().unwrap().parse().unwrap();
    let rcpt = || {
        let lines = "EHLO c\r\nMAIL FROM:<>\r\nRCPT TO:<bob@here.example>\r\nQUIT\r\n";
        let answers = talk(address, lines);
        answers.lines().rev().nth(1).unwrap().to_owned()
    };
    assert!(rcpt().starts_with("451 4.3.5 "), "{}", rcpt());
    server.run(&["domain", "add", "other.example"]).done();
    assert!(rcpt().starts_with("550 5.7.1 "), "{}", rcpt());
    server.run(&["domain", "add", "here.example"]).done();
    assert!(rcpt().starts_with("550 5.1.1 "), "{}", rcpt());
    let add = ["account", "add", "bob@here.example", "--password-stdin"];
    server.run_with(&add, "open sesame\n").done();
    assert!(rcpt().starts_with("250 2.1.5 "), "{}", rcpt());
}

#[test]
fn systemd_sockets_without_a_listener_are_reported() {
    let server = ServerFolder::configured(MEMORY);
    let serve = server.command(&["serve"]);
    // The variables of sd_listen_fds(3); the first socket is descriptor 3.
    let hand_over = "exec 3<&0 0</dev/null; export LISTEN_PID=$$ LISTEN_FDS=1 LISTEN_FDNAMES=mxx; \
                     exec \"$@\"";
    let mut command = Command::new("sh");
    command.args(["-c", hand_over, "systemd"]);
    command.arg(serve.get_program()).args(serve.get_args());
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let log = server.path("log");
    let input = OwnedFd::from(socket).into();
    let server_process = Process::start_with(&mut command, input, &log, &log).unwrap();
    server_process.wait_for_log("service.started").unwrap();
    let log = server_process.log();
    let said = "socket from systemd matches no listener";
    let line = log.lines().find(|line| line.contains(said)).expect(&log);
    assert!(line.contains("socket=\"mxx\" listeners=\"mx\""), "{line}");
}

/// An offset with which the ports of development mode are free. They are above those of the
/// end-to-end tests, which may run beside these.
fn free_offset() -> u16 {
    let start = 29_100 + u16::try_from(std::process::id() % 300).unwrap();
    let is_free = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok();
    let all_free = |offset: &u16| {
        let ports = [2525, 2587, 2465, 2110, 2995, 2143, 2993, 2080, 2480, 2743];
        ports.into_iter().all(|port| is_free(port + offset))
    };
    (start..29_700).find(all_free).expect("some ports are free")
}

#[test]
fn development_mode_serves_all_protocols_on_the_loopback() {
    let server = ServerFolder::configured("");
    let data = server.path("data");
    let data = data.to_str().unwrap();
    let offset = free_offset();
    let text = offset.to_string();
    let mut serve = cassmail(&["serve", "--dev", "--store", "memory", "--dev-plaintext"]);
    serve.args(["--data", data, "--port-offset", &text]);
    let server_process = server.serve(&mut serve, "data");
    server_process.wait_for_log("service.started").unwrap();
    let log = server_process.log() + &server.cassmail.stdout();
    for line in log
        .lines()
        .filter(|line| line.contains("net.listener.ready"))
    {
        assert!(line.contains("server.address=127.0.0.1:"), "{line}");
    }
    assert!(
        log.contains("accounts     alice bob carol dave erin @example.org"),
        "{log}"
    );
    let accounts = run(&["account", "list", "--data", data]);
    assert_eq!(accounts.done().lines().count(), 5);
    let pages = format!("http://127.0.0.1:{}/", 2480 + offset);
    let printed = format!("web pages    {pages}   (name admin, password cassmail-dev)");
    assert!(log.contains(&printed), "{log}");
    let user_page = format!("users' page  https://127.0.0.1:{}/ ", 2743 + offset);
    assert!(log.contains(&user_page), "{log}");
    assert_eq!(log.contains("not for measuring"), cfg!(debug_assertions));
    let administrators = run(&["admin", "list", "--data", data]);
    assert!(administrators.done().starts_with("admin\t"));
    let log_in = |password: &str| {
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 2110 + offset));
        let answers = talk(address, &format!("USER bob\r\nPASS {password}\r\nQUIT\r\n"));
        answers.lines().nth(2).unwrap().to_owned()
    };
    assert!(log_in("cassmail-dev").starts_with("+OK"));
    let words = ["account", "password", "bob@example.org", "--password-stdin"];
    let mut passwd = cassmail(&[&words[..], &["--data", data]].concat());
    run_with(&mut passwd, b"another one\n").done();
    assert!(log_in("cassmail-dev").starts_with("-ERR [AUTH]"));
    assert!(log_in("another one").starts_with("+OK"));
    assert_eq!(stop(&server_process), Some(0));
}

#[test]
fn development_mode_refuses_addresses_beyond_the_loopback() {
    for (more, address) in [
        (
            "[[listener]]\nname = \"mx\"\nrole = \"mx\"\naddresses = [\"0.0.0.0:2525\"]\n",
            "0.0.0.0:2525",
        ),
        ("[admin]\nmetrics_listen = \"[::]:2080\"\n", "[::]:2080"),
    ] {
        let server = ServerFolder::configured(more);
        let result = server.run(&["serve", "--dev", "--store", "memory"]);
        let error = result.error(2);
        let expected = "serve --dev listens on loopback addresses only, but the configuration has ";
        assert!(
            error.starts_with(&format!("{expected}{address}; ")),
            "{error}"
        );
    }
}
