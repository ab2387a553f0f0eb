//! A listener behind a proxy on the loopback.

use std::io::{Read, Write};

use cassmail_testbed::{Port, Server, Wire};

use super::accounts::{LineConnection, maildrop, with_accounts};

fn call(server: &Server) -> Wire {
    Wire::connect(server.port(Port::Proxied)).expect("a connection")
}

/// Version 2, for 192.0.2.7 port 56324, with an extension of three octets.
const BINARY: &[u8] =
    b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x12\xc0\0\x02\x07\xc0\0\x02\x01\xdc\x04\0\x19\
                        \x04\0\x03abc";

#[test]
fn the_trace_header_names_the_client_behind_the_proxy() {
    let server = with_accounts();
    let text = &b"PROXY TCP6 2001:db8::7 2001:db8::1 56324 25\r\n"[..];
    for header in [text, BINARY] {
        let mut wire = call(&server);
        wire.write_all(header).expect("it listens");
        let mut connection = LineConnection::over(wire);
        assert!(connection.hear(1)[0].starts_with("220 "));
        connection.extensions("EHLO");
        let envelope = "MAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\nDATA\r\n";
        connection.say(envelope, 3);
        let reply = connection.say("Subject: x\r\n\r\ntext\r\n.\r\n", 1);
        assert!(reply[0].starts_with("250 "), "{reply:?}");
        connection.say("QUIT\r\n", 1);
    }
    let messages = maildrop(&server, "bob");
    assert!(messages[0].contains("([IPv6:2001:db8::7])"), "{messages:?}");
    assert!(messages[1].contains("([192.0.2.7])"), "{messages:?}");
    server.logged("client.address=192.0.2.7", 0);
}

#[test]
fn a_proxy_connection_without_a_header_is_closed_silently() {
    let server = with_accounts();
    for words in [
        &b"EHLO client.example\r\n"[..],
        b"PROXY TCP4 unknown\r\n",
        b"\x16\x03\x01\x02",
    ] {
        let mut wire = call(&server);
        wire.write_all(words).expect("it listens");
        let mut answer = Vec::new();
        // The server closes a connection with unread input, which may be a reset for the client.
        let _ = wire.read_to_end(&mut answer);
        assert!(answer.is_empty(), "{}", answer.escape_ascii());
    }
    server.logged("net.proxy.refused", 0);
}

#[test]
fn a_proxy_header_from_other_addresses_is_an_unknown_command() {
    let server = with_accounts();
    let mut wire = Wire::connect(server.port(Port::Mx)).expect("a connection");
    wire.write_all(b"PROXY TCP4 192.0.2.7 192.0.2.1 1 25\r\n")
        .expect("it listens");
    let lines = LineConnection::over(wire).hear(2);
    assert!(lines[1].starts_with("500 "), "{lines:?}");
}

#[test]
fn a_device_behind_the_proxy_relays_and_the_proxy_does_not() {
    let server = with_accounts();
    let set = |network| ["relay", "set", "--network", network, "carol@here.example"];
    server.administer(&set("192.0.2.0/24"), "");
    let refused = server.command(&set("127.0.0.1"), "");
    assert!(refused.stderr.contains("proxy"), "{refused:?}");
    // Only a user has to name an address of their own.
    for (header, reply) in [
        (BINARY, "553 "),
        (&b"PROXY TCP6 ::ffff:192.0.2.7 ::1 1 25\r\n"[..], "553 "),
        (&b"PROXY TCP4 192.0.3.7 192.0.2.1 1 25\r\n"[..], "250 "),
        (&b"PROXY UNKNOWN\r\n"[..], "250 "),
    ] {
        let mut wire = call(&server);
        wire.write_all(header).expect("it listens");
        let mut connection = LineConnection::over(wire);
        connection.hear(1);
        let replies = connection.say("HELO scanner\r\nMAIL FROM:<bob@here.example>\r\n", 2);
        assert!(replies[1].starts_with(reply), "{replies:?}");
    }
}
