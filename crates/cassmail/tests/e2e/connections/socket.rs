//! LMTP over the Unix socket.

use std::net::TcpStream;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use cassmail_testbed::{Configuration, Port, Server};

use super::accounts::{LineConnection, add_accounts, maildrop, with_accounts};

fn lmtp(server: &Server) -> LineConnection<UnixStream> {
    let stream = UnixStream::connect(server.folder().join("lmtp.sock")).expect("is there");
    let timeout = Some(Duration::from_mins(2));
    stream.set_read_timeout(timeout).expect("can be set");
    let mut connection = LineConnection::over(stream);
    assert_eq!(connection.hear(1), ["220 here.example LMTP cassmail"]);
    assert!(connection.extensions("LHLO").len() > 5);
    connection
}

#[test]
fn lmtp_answers_for_each_recipient_and_delivers_once() {
    let server = with_accounts();
    let path = server.folder().join("lmtp.sock");
    let metadata = std::fs::metadata(&path).expect("is there");
    assert!(metadata.file_type().is_socket());
    assert_eq!(metadata.permissions().mode() & 0o777, 0o660);

    let mut connection = lmtp(&server);
    let envelope = "MAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\n\
                    RCPT TO:<unknown@here.example>\r\nRCPT TO:<carol@here.example>\r\n\
                    RCPT TO:<bob@here.example>\r\nDATA\r\n";
    let replies = connection.say(envelope, 6);
    let codes: Vec<_> = replies.iter().map(|line| &line[..3]).collect();
    assert_eq!(codes, ["250", "250", "550", "250", "250", "354"]);
    let replies = connection.say("Subject: x\r\n\r\nonce\r\n.\r\n", 3);
    for reply in &replies {
        assert!(reply.starts_with("250 2.0.0 OK: stored as "), "{replies:?}");
    }
    assert!(connection.say("QUIT\r\n", 1)[0].starts_with("221 "));
    for account in ["bob", "carol"] {
        let messages = maildrop(&server, account);
        let [message] = &messages[..] else {
            panic!("one message, not {}", messages.len());
        };
        assert!(message.contains("with LMTP\r\n"), "{message}");
        assert!(message.ends_with("\r\nonce\r\n"), "{message}");
    }
    server.terminate();
    server.wait_until_ended();
    assert!(!path.exists(), "the socket goes with the server");
}

/// All mail of another server comes from one address; one source may send 600 messages in a
/// minute.
#[test]
fn relays_over_lmtp_have_no_source_limits() {
    let server = add_accounts(Server::configured(&Configuration {
        exempt: false,
        ..Configuration::default()
    }));
    let stream = TcpStream::connect(("127.0.0.1", server.port(Port::Lmtp))).expect("listens");
    let mut connection = LineConnection::over(stream);
    connection.hear(1);
    connection.extensions("LHLO");
    let envelope = "MAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\nDATA\r\n";
    for number in 0..620 {
        let replies = connection.say(envelope, 3);
        assert!(replies[2].starts_with("354"), "{number}: {replies:?}");
        let replies = connection.say("Subject: x\r\n\r\n.\r\n", 1);
        assert!(replies[0].starts_with("250"), "{number}: {replies:?}");
    }
}

#[test]
fn an_unused_lmtp_socket_is_replaced() {
    let mut server = with_accounts();
    let path = server.folder().join("lmtp.sock");
    server.kill();
    assert!(path.exists(), "the socket is still there");
    server.start_again();
    lmtp(&server);
}
