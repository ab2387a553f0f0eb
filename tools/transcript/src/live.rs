//! Runs a transcript against a real socket.

use std::io::{BufRead, BufReader, ErrorKind, Read, Result, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

use crate::batch::{Cut, batches};
use crate::failure::TranscriptFailure;
use crate::pattern::printable;
use crate::transcript::{Item, ScriptEntry, Transcript};

/// How long a server may take for a line, and for closing.
const READ_TIMEOUT: Duration = Duration::from_secs(20);

/// Connects to a server that is set up as the transcripts expect.
pub trait Live {
    /// Connects; with TLS from the first octet if the transcript requires it.
    ///
    /// # Errors
    /// No server answers.
    fn connect(&mut self) -> Result<Box<dyn Connection>>;

    /// Changes a line of the server to what the transcripts expect. For instance, a real server
    /// adds `Received` headers, so its messages have more octets. None for a line to be ignored.
    fn seen(&mut self, line: String) -> Option<String> {
        Some(line)
    }
}

/// A connection. Reading has to fail if the server is silent for too long.
pub trait Connection: Read + Write {
    /// Does the TLS handshake.
    ///
    /// # Errors
    /// The handshake fails, or is impossible.
    fn start_tls(self: Box<Self>) -> Result<Box<dyn Connection>>;

    /// Closes the sending direction.
    ///
    /// # Errors
    /// The connection is broken already.
    fn end(&mut self) -> Result<()>;
}

impl Live for SocketAddr {
    fn connect(&mut self) -> Result<Box<dyn Connection>> {
        let stream = TcpStream::connect(*self)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        stream.set_nodelay(true)?;
        Ok(Box::new(stream))
    }
}

impl Connection for TcpStream {
    fn start_tls(self: Box<Self>) -> Result<Box<dyn Connection>> {
        Err(ErrorKind::Unsupported.into())
    }

    fn end(&mut self) -> Result<()> {
        self.shutdown(Shutdown::Write)
    }
}

/// How the client's octets are split.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Consecutive lines together, as they are written.
    AsWritten,
    /// Octet by octet, until TLS starts; very long input in small pieces.
    Octets,
}

impl Pace {
    /// Both.
    pub const ALL: [Self; 2] = [Self::AsWritten, Self::Octets];

    fn pieces(self, bytes: &[u8]) -> std::slice::Chunks<'_, u8> {
        const MAX_BYTEWISE_SIZE: usize = 16 * 1024;
        bytes.chunks(match self {
            Self::AsWritten => bytes.len().max(1),
            Self::Octets if bytes.len() > MAX_BYTEWISE_SIZE => 251,
            Self::Octets => 1,
        })
    }
}

/// Runs a transcript that [is live](Transcript::is_live) against a server, as it is written.
///
/// # Errors
/// What differed, or that the connection broke or the server was silent for too long.
pub fn run_live(
    transcript: &Transcript,
    server: &mut dyn Live,
) -> std::result::Result<(), Box<TranscriptFailure>> {
    run_live_at(Pace::AsWritten, transcript, server)
}

/// Plays a transcript against a live server, with the bytes split as `pace` says.
///
/// # Errors
/// What differed, or that the connection broke or the server was silent for too long.
pub fn run_live_at(
    pace: Pace,
    transcript: &Transcript,
    server: &mut dyn Live,
) -> std::result::Result<(), Box<TranscriptFailure>> {
    let mut call = Call {
        transcript,
        pace,
        line: 0,
        log: Vec::new(),
        reader: None,
        server,
    };
    if !transcript.is_live() {
        return call.fail("this transcript is not live");
    }
    match call.server.connect() {
        Ok(connection) => call.reader = Some(BufReader::new(connection)),
        Err(error) => return call.fail(&format!("failed to connect: {error}")),
    }
    let mut batches = batches(transcript, Cut::AsWritten).into_iter().peekable();
    while let Some(batch) = batches.next() {
        if let Some(act) = batch.act {
            call.act(act)?;
        }
        // What follows STARTTLS has to arrive with it, or it would be a bad handshake.
        let next = batches.peek().and_then(|next| next.act);
        let before_tls = next.is_some_and(|act| matches!(act.item, Item::Tls));
        call.say(
            &batch.input,
            if before_tls { Pace::AsWritten } else { pace },
        );
        for entry in batch.inputs {
            call.log.push(entry.text.clone());
        }
        for entry in batch.expected {
            call.hear(entry)?;
        }
    }
    Ok(())
}

struct Call<'a> {
    transcript: &'a Transcript,
    pace: Pace,
    line: usize,
    log: Vec<String>,
    reader: Option<BufReader<Box<dyn Connection>>>,
    server: &'a mut dyn Live,
}

type Called = std::result::Result<(), Box<TranscriptFailure>>;

impl Call<'_> {
    fn act(&mut self, act: &ScriptEntry) -> Called {
        self.line = act.line;
        self.log.push(act.text.clone());
        match act.item {
            Item::Close => {
                if let Some(reader) = &mut self.reader {
                    // If this fails, the server has closed already, which is checked next.
                    let _ = reader.get_mut().end();
                }
                Ok(())
            }
            Item::Closed(_) => self.hear_the_end(),
            Item::Tls => self.start_tls(),
            _ => Ok(()),
        }
    }

    fn start_tls(&mut self) -> Called {
        let Some(reader) = self.reader.take() else {
            return Ok(());
        };
        if !reader.buffer().is_empty() {
            let early = printable(reader.buffer());
            return self.fail(&format!("came in clear in front of TLS: {early}"));
        }
        match reader.into_inner().start_tls() {
            Ok(connection) => {
                self.reader = Some(BufReader::new(connection));
                Ok(())
            }
            Err(error) => self.fail(&format!("failed to start TLS: {error}")),
        }
    }

    fn hear_the_end(&mut self) -> Called {
        let Some(reader) = &mut self.reader else {
            return Ok(());
        };
        let mut rest = Vec::new();
        let read = reader.read_to_end(&mut rest);
        if !rest.is_empty() {
            return self.fail(&format!("came before the end: {}", printable(&rest)));
        }
        match read {
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                self.fail("the server did not close")
            }
            // A reset is an end, too: the server closed with unread input.
            _ => Ok(()),
        }
    }

    /// Writes. If the server has closed already, the next read finds out.
    fn say(&mut self, bytes: &[u8], pace: Pace) {
        if let Some(reader) = &mut self.reader {
            let connection = reader.get_mut();
            for piece in pace.pieces(bytes) {
                let written = connection.write_all(piece);
                if written.and_then(|()| connection.flush()).is_err() {
                    break;
                }
            }
        }
    }

    fn hear(&mut self, entry: &ScriptEntry) -> Called {
        if !matches!(entry.item, Item::Output(_) | Item::Reply(_)) {
            return Ok(());
        }
        self.line = entry.line;
        loop {
            let line = self.read_line(entry)?;
            let goes_on = match &entry.item {
                Item::Output(pattern) if pattern.matches(&line) => false,
                Item::Reply(kind) if kind.matches(&line) => kind.continues_after(&line),
                _ => {
                    let what = format!("expected  {}\ncame      S: {line}", entry.text);
                    return self.fail(&what);
                }
            };
            if !goes_on {
                return Ok(());
            }
        }
    }

    fn read_line(
        &mut self,
        entry: &ScriptEntry,
    ) -> std::result::Result<String, Box<TranscriptFailure>> {
        loop {
            let line = self.read_any_line(entry)?;
            self.log.push(format!("   came:  {line}"));
            if let Some(seen) = self.server.seen(line) {
                return Ok(seen);
            }
        }
    }

    fn read_any_line(
        &mut self,
        entry: &ScriptEntry,
    ) -> std::result::Result<String, Box<TranscriptFailure>> {
        let mut bytes = Vec::new();
        let read = match &mut self.reader {
            Some(reader) => reader.read_until(b'\n', &mut bytes),
            None => Ok(0),
        };
        if let Err(error) = read {
            self.fail(&format!("expected  {}\ncame      {error}", entry.text))?;
        }
        let Some(line) = bytes.strip_suffix(b"\r\n") else {
            let came = printable(&bytes);
            self.fail(&format!(
                "expected  {}\ncame      {came}, then the end",
                entry.text
            ))?;
            return Ok(came);
        };
        Ok(printable(line))
    }

    fn fail(&self, what: &str) -> Called {
        Err(Box::new(TranscriptFailure {
            place: format!("{}:{}", self.transcript.path().display(), self.line),
            run: match self.pace {
                Pace::AsWritten => "against a server",
                Pace::Octets => "against a server, octet by octet",
            }
            .to_owned(),
            what: what.to_owned(),
            before: self.log.iter().rev().take(12).rev().cloned().collect(),
        }))
    }
}
