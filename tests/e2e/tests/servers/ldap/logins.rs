//! Logs in with POP3 and for submission, and delivers mail.

use std::io::{Read as _, Write as _};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cassmail_testbed::{Conversation, Port, Server, Wire};

/// How the replies of POP3 and of submission begin.
type Replies = [&'static str; 2];

pub(super) const ACCEPTED: Replies = ["+OK", "235 "];
pub(super) const REFUSED: Replies = ["-ERR [AUTH]", "535 "];
pub(super) const DEFERRED: Replies = ["-ERR [SYS/TEMP]", "454 "];

/// Logs in with both protocols, checks how their replies begin, and returns the replies.
#[track_caller]
pub(super) fn assert_login(
    server: &Server,
    user: &str,
    password: &str,
    expected: Replies,
) -> [String; 2] {
    let replies = log_in(server, user, password);
    for (reply, start) in replies.iter().zip(expected) {
        assert!(reply.starts_with(start), "{user}, {password}: {replies:?}");
    }
    replies
}

/// The replies of POP3 and of submission to a login.
pub(super) fn log_in(server: &Server, user: &str, password: &str) -> [String; 2] {
    let login = BASE64_STANDARD.encode(format!("\0{user}\0{password}"));
    [
        (Port::Pop3s, "CAPA"),
        (Port::Submissions, "EHLO client.example"),
    ]
    .map(|(port, hello)| {
        let mut wire = Wire::connect(server.port(port))
            .unwrap()
            .into_tls()
            .unwrap();

        // A client must not talk before the greeting.
        wire.read_exact(&mut [0]).unwrap();
        let commands = format!("{hello}\r\nAUTH PLAIN {login}\r\nQUIT\r\n");
        wire.write_all(commands.as_bytes()).unwrap();

        let mut replies = String::new();
        wire.read_to_string(&mut replies).unwrap();
        assert!(!replies.contains("SCRAM"), "{replies}");

        // The last line is the reply to QUIT.
        replies.lines().nth_back(1).unwrap().to_owned()
    })
}

/// Creates an app password for both protocols.
pub(super) fn app_password(server: &Server, user: &str) -> String {
    let output = server.answer(&["account", "app-password", "add", user, "phone"], "");
    output.trim().to_owned()
}

#[track_caller]
pub(super) fn deliver(server: &Server, recipient: &str) {
    let mut session = Conversation::open(server.port(Port::Mx)).unwrap();
    let reply = session
        .offer_to(recipient, b"Subject: Hello\r\n\r\n")
        .unwrap();
    assert!(reply.starts_with("250 "), "{reply}");
}
