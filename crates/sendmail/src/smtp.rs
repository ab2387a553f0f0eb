//! `sendmail -bs`: SMTP on standard input and output, as the mailers of Symfony and Laravel use it.
//!
//! This is not the session of the server, whose 250 needs the receipt of a store. Here it means
//! that the message is in the drop folder; senders and recipients are judged at the pickup.

use std::io::{self, BufRead, Read as _, Write};

use cassmail_mail::UnixTime;

use crate::envelope::{Envelope, GivenSender};
use crate::error::SendmailError;
use crate::folder::DropFolder;
use crate::header::Header;
use crate::input::{InputEnd, Lines};
use crate::submit::save;

/// Maximum length of a command in bytes: room for the longest address and its parameters.
const MAX_COMMAND_LENGTH: u64 = 2048;

const OK: &str = "250 2.0.0 OK";

/// Serves one session. An error is one of the input or output: others are replies.
pub fn serve_smtp(
    folder: &DropFolder,
    mut input: &mut dyn BufRead,
    output: &mut dyn Write,
    now: &dyn Fn() -> UnixTime,
) -> Result<(), SendmailError> {
    let mut say = |reply: &str| write!(output, "{reply}\r\n").and_then(|()| output.flush());
    say("220 localhost ESMTP cassmail")?;
    let mut envelope = Envelope::default();
    while let Some(line) = read_command(&mut input)? {
        let (verb, argument) = line.split_once(' ').unwrap_or((&line, ""));
        let reply = match verb.to_ascii_uppercase().as_str() {
            "QUIT" => return Ok(say("221 2.0.0 Bye")?),
            "DATA" if !envelope.recipients.is_empty() => {
                say("354 End data with <CR><LF>.<CR><LF>")?;
                receive(folder, &std::mem::take(&mut envelope), &mut input, now)?
            }
            verb => answer(verb, argument, &mut envelope),
        };
        say(&reply)?;
    }
    Ok(())
}

/// The next command; none at the end of the input.
fn read_command(input: &mut impl BufRead) -> Result<Option<String>, SendmailError> {
    let mut line = Vec::new();
    input
        .take(MAX_COMMAND_LENGTH)
        .read_until(b'\n', &mut line)?;
    if line.len() as u64 == MAX_COMMAND_LENGTH {
        let text = format!("expected SMTP commands of less than {MAX_COMMAND_LENGTH} bytes");
        return Err(SendmailError::Data(text));
    }
    Ok((!line.is_empty()).then(|| String::from_utf8_lossy(line.trim_ascii()).into_owned()))
}

/// Carries out a command that is followed by no message.
fn answer(verb: &str, argument: &str, envelope: &mut Envelope) -> String {
    if matches!(verb, "EHLO" | "HELO" | "RSET") {
        *envelope = Envelope::default();
    }
    let done = match (verb, envelope.sender.is_some()) {
        ("EHLO", _) => return "250-localhost\r\n250-8BITMIME\r\n250 SMTPUTF8".to_owned(),
        ("HELO", _) => return "250 localhost".to_owned(),
        ("RSET" | "NOOP", _) => Ok(()),
        ("MAIL", false) => path(argument, "FROM:")
            .and_then(GivenSender::parse)
            .map(|sender| envelope.sender = Some(sender)),
        ("RCPT", true) => {
            path(argument, "TO:").and_then(|to| envelope.add_recipients(to.as_bytes()))
        }
        ("MAIL" | "RCPT" | "DATA", _) => return "503 5.5.1 Bad sequence of commands".to_owned(),
        _ => return "502 5.5.1 Command not implemented".to_owned(),
    };
    done.map_or_else(|text| format!("501 5.5.4 {text}"), |()| OK.to_owned())
}

/// The path in `FROM:<path> parameters`, with its brackets.
fn path<'a>(argument: &'a str, keyword: &str) -> Result<&'a str, String> {
    let parts = argument.split_at_checked(keyword.len());
    let parts = parts.filter(|(given, _)| given.eq_ignore_ascii_case(keyword));
    let (_, rest) = parts.ok_or_else(|| format!("expected {keyword}<address>"))?;
    let path = rest.rfind('>').map_or(rest, |end| &rest[..=end]).trim();
    if path.is_empty() {
        return Err(format!("expected an address after {keyword}"));
    }
    Ok(path)
}

/// Reads a message to its end, also if it is refused; returns the reply.
fn receive(
    folder: &DropFolder,
    envelope: &Envelope,
    input: impl BufRead,
    now: &dyn Fn() -> UnixTime,
) -> io::Result<String> {
    let mut lines = Lines::new(input, InputEnd::Smtp);
    let header = Header::read(&mut lines);
    let saved = header.and_then(|header| save(folder, envelope, header, &mut lines, now));
    while lines.next_piece()?.is_some() {}
    Ok(match saved {
        Ok(()) => OK.to_owned(),
        Err(SendmailError::Data(text)) => format!("554 5.6.0 {text}"),
        Err(error) => format!("451 4.3.0 {error}"),
    })
}
