//! An SMTP server that stores nothing, and whose replies a callback chooses.

use std::io::{BufRead, BufReader, ErrorKind, Result, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::thread;

/// What happens in a session.
#[derive(Debug, Clone, Copy)]
pub enum SmtpEvent<'a> {
    /// The client has connected, and waits for the greeting.
    Connected,
    /// The client has sent this command line.
    Command(&'a str),
    /// The client has sent this message, still dot-stuffed, and its final dot.
    Message(&'a [u8]),
    /// The connection has ended, in whatever way.
    Closed,
}

/// Serves until the process ends; returns the address. Each connection has a thread and a clone of
/// `session`, which returns the reply to an event without its line end, or `None` for success.
pub fn serve_smtp(
    address: (Ipv4Addr, u16),
    session: impl FnMut(SmtpEvent<'_>) -> Option<String> + Clone + Send + 'static,
) -> SocketAddr {
    let listener = TcpListener::bind(address).expect("the port is free");
    let address = listener.local_addr().expect("it has an address");

    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut session = session.clone();
            thread::spawn(move || {
                // A client that is killed breaks its connection.
                drop(run_session(&stream, &mut session));
                session(SmtpEvent::Closed);
            });
        }
    });
    address
}

/// The rest of the first line of a message that begins with `prefix`, such as `Subject: `.
pub fn field_value(message: &[u8], prefix: &str) -> Option<String> {
    let mut lines = message.split(|byte| *byte == b'\n');
    let value = lines.find_map(|line| line.strip_prefix(prefix.as_bytes()))?;
    Some(String::from_utf8_lossy(value.trim_ascii_end()).into_owned())
}

fn run_session(
    mut stream: &TcpStream,
    mut session: impl FnMut(SmtpEvent<'_>) -> Option<String>,
) -> Result<()> {
    let mut input = BufReader::with_capacity(64 * 1024, stream);
    let mut reply = |event: SmtpEvent<'_>, success: &str| {
        let reply = session(event).unwrap_or_else(|| success.to_owned());
        stream.write_all((reply + "\r\n").as_bytes())
    };

    reply(SmtpEvent::Connected, "220 next.example ESMTP")?;
    input.get_ref().set_nodelay(true)?;

    let mut line = String::new();
    while input.read_line(&mut line)? > 0 {
        let command = SmtpEvent::Command(&line);
        let verb = line.get(..4).unwrap_or_default().to_ascii_uppercase();
        match verb.as_str() {
            "EHLO" => reply(
                command,
                "250-next.example\r\n250-8BITMIME\r\n250 PIPELINING",
            )?,
            "DATA" => {
                reply(command, "354 Go on")?;
                let message = read_message(&mut input)?;
                reply(SmtpEvent::Message(&message), "250 2.0.0 Queued")?;
            }
            "QUIT" => return reply(command, "221 2.0.0 Bye"),
            _ => reply(command, "250 2.0.0 OK")?,
        }
        line.clear();
    }
    Ok(())
}

fn read_message(input: &mut impl BufRead) -> Result<Vec<u8>> {
    let mut message = Vec::new();
    let mut line = Vec::new();
    while input.read_until(b'\n', &mut line)? > 0 {
        if line == b".\r\n" {
            return Ok(message);
        }
        message.append(&mut line);
    }
    Err(ErrorKind::UnexpectedEof.into())
}
