//! `domain set --old-server`: first logins are checked on another server, and import the mailbox.

use std::net::SocketAddr;

use cassmail_testbed::set_mode;

use crate::old_server::{Fault, OLD_PASSWORD, OldServer};
use crate::run::{ServerFolder, talk};
use crate::serve::MEMORY;

/// A service whose POP3 port accepts logins in clear.
pub(crate) const WITH_POP3: &str = "[[listener]]\nname = \"pop3\"\nrole = \"pop3\"\n\
                         addresses = [\"127.0.0.1:0\"]\n\
                         [pop3]\nclear_text_login = true\n";

/// The address of the listener of [`WITH_POP3`].
pub(crate) fn pop3_address(server: &mut ServerFolder) -> SocketAddr {
    let log = server.log_with("service.started");
    let ready = log.lines().find(|line| line.contains("listener=\"pop3\""));
    let (_, address) = ready.unwrap().split_once("server.address=").unwrap();
    address.split_whitespace().next().unwrap().parse().unwrap()
}

/// A service for accounts that move from an old server.
struct MovingServer {
    server: ServerFolder,
    pop3: SocketAddr,
}

impl MovingServer {
    /// A service with ann and ben, whose passwords only the old server knows.
    fn with(old: &OldServer) -> Self {
        let mut server = ServerFolder::running(&format!("{MEMORY}{WITH_POP3}"));
        let pop3 = pop3_address(&mut server);
        server.run(&["domain", "add", "here.example"]).done();
        let set = ["domain", "set", "here.example", "--old-server", &old.url()];
        assert_eq!(server.run(&set).done(), "");
        let table = "ann@here.example,\nben@here.example,\n";
        let import = ["account", "import", "-", "--await-import"];
        server.run_with(&import, table).done();
        Self { server, pop3 }
    }

    /// The answers to a login and UIDL.
    fn log_in(&self, user: &str, password: &str) -> String {
        let lines =
            format!("CAPA\r\nUSER {user}@here.example\r\nPASS {password}\r\nUIDL\r\nQUIT\r\n");
        talk(self.pop3, &lines)
    }
}

#[test]
fn a_first_login_finds_the_mailbox_of_the_old_server() {
    let old = OldServer::start(&["b", "a"]);
    let moving = MovingServer::with(&old);
    let listed = moving.server.run(&["domain", "list"]);
    assert_eq!(
        listed.done(),
        format!("here.example\told-server {}\n", old.url())
    );
    let answers = moving.log_in("ann", OLD_PASSWORD);
    assert!(answers.contains("\r\n1 b\r\n2 a\r\n.\r\n"), "{answers}");
    assert!(!answers.contains("SCRAM"), "{answers}");
    let refused = moving.log_in("ben", "another");
    assert!(refused.contains("\r\n-ERR [AUTH] "), "{refused}");

    let none = ["domain", "set", "here.example", "--old-server", "none"];
    moving.server.run(&none).done();
    old.fail_at("USER", Fault::Say("-ERR gone\r\n"));
    let answers = moving.log_in("ann", OLD_PASSWORD);
    assert!(answers.contains("\r\n1 b\r\n2 a\r\n.\r\n"), "{answers}");
    let refused = moving.log_in("ben", OLD_PASSWORD);
    assert!(refused.contains("\r\n-ERR [AUTH] "), "{refused}");
}

#[test]
fn a_connection_that_is_cut_costs_no_mail() {
    let old = OldServer::start(&["a", "b"]);
    let moving = MovingServer::with(&old);
    old.fail_at("RETR", Fault::Cut("+OK\r\nSubject: half a mess"));
    let refused = moving.log_in("ann", OLD_PASSWORD);
    assert!(refused.contains("\r\n-ERR [SYS/TEMP] "), "{refused}");
    old.recover();
    let answers = moving.log_in("ann", OLD_PASSWORD);
    assert!(answers.contains("\r\n1 a\r\n2 b\r\n.\r\n"), "{answers}");
    assert_eq!((old.count("DELE"), old.count("QUIT")), (0, 0));
}

#[test]
fn a_server_that_hangs_delays_only_its_own_users() {
    let old = OldServer::start(&["a"]);
    let moving = MovingServer::with(&old);
    old.fail_at("PASS", Fault::Hang);
    std::thread::scope(|scope| {
        let waiting = scope.spawn(|| moving.log_in("ann", OLD_PASSWORD));
        old.wait_for("PASS");
        let add = ["account", "add", "carl@here.example", "--password-stdin"];
        let added = moving.server.run_with(&add, "three blue trams");
        let carls = moving.log_in("carl", "three blue trams");
        old.recover();
        let anns = waiting.join().unwrap();
        added.done();
        assert!(!carls.contains("-ERR"), "{carls}");
        assert!(anns.contains("\r\n1 a\r\n.\r\n"), "{anns}");
    });
}

#[test]
fn a_server_that_lies_leaves_the_mailbox_closed() {
    let old = OldServer::start(&["a"]);
    let moving = MovingServer::with(&old);
    for lie in [
        "+OK\r\nnonsense\r\n.\r\n",
        "HTTP/1.1 400 Bad Request\r\n",
        "-ERR no\r\n",
    ] {
        old.fail_at("UIDL", Fault::Say(lie));
        let refused = moving.log_in("ann", OLD_PASSWORD);
        assert!(refused.contains("\r\n-ERR [SYS/TEMP] "), "{refused}");
    }
}

#[test]
fn an_old_server_needs_a_url() {
    let server = ServerFolder::configured(MEMORY);
    let set = [
        "domain",
        "set",
        "here.example",
        "--old-server",
        "imaps://old.example",
    ];
    let refused = server.run(&set);
    assert_eq!(refused.code, Some(2));
    assert!(
        refused.stderr.contains("expected pop3s://HOST"),
        "{refused:?}"
    );
}

#[test]
fn a_renamed_user_is_checked_under_the_name_that_the_old_server_knows() {
    let old = OldServer::start(&["b", "a"]);
    let moving = MovingServer::with(&old);
    for (from, to) in [("ann", "anna"), ("anna", "annabel")] {
        let [from, to] = [from, to].map(|name| format!("{name}@here.example"));
        moving.server.run(&["account", "rename", &from, &to]).done();
    }
    let answers = moving.log_in("annabel", OLD_PASSWORD);
    assert!(answers.contains("\r\n1 b\r\n2 a\r\n.\r\n"), "{answers}");
    assert_eq!(old.users(), ["ann@here.example"]);
}

#[test]
fn an_old_server_may_have_a_certificate_of_the_configured_authorities() {
    let files = tempfile::tempdir().unwrap();
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let [certificate, key] = ["certificate", "key"].map(|name| files.path().join(name));
    std::fs::write(&certificate, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    set_mode(&key, 0o600);
    let (certificate, key) = (certificate.display(), key.display());
    let with_ann = |settings: &str, password: &str| {
        let server = ServerFolder::running(&format!("{MEMORY}{settings}"));
        server.run(&["domain", "add", "here.example"]).done();
        let import = ["account", "import", "-", "--await-import"];
        server
            .run_with(&import, &format!("ann@here.example,{password}\n"))
            .done();
        server
    };
    let pop3s = WITH_POP3.replace("role = \"pop3\"", "role = \"pop3s\"");
    let settings = format!("{pop3s}[tls]\ncertificate = '{certificate}'\nkey = '{key}'\n");
    let mut old = with_ann(&settings, OLD_PASSWORD);
    old.run(&["mailbox", "open", "ann@here.example"]).done();
    let url = format!("pop3s://{}", pop3_address(&mut old));

    let mut new = with_ann(
        &format!("{WITH_POP3}[tls]\nca_certificates = '{certificate}'\n"),
        "",
    );
    for (command, option) in [("import", "--from"), ("compare", "--with")] {
        let words = [
            "mailbox",
            command,
            "ann@here.example",
            option,
            &url,
            "--password-stdin",
        ];
        assert_eq!(old.run_with(&words, OLD_PASSWORD).code, Some(1));
        new.run_with(&words, OLD_PASSWORD).done();
    }
    new.run(&["domain", "set", "here.example", "--old-server", &url])
        .done();
    let pop3 = pop3_address(&mut new);
    let answers = MovingServer { server: new, pop3 }.log_in("ann", OLD_PASSWORD);
    assert!(!answers.contains("-ERR"), "{answers}");
}
