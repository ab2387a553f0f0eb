//! Sends commands of IMAP, and reads their responses unchanged.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};

use crate::Wire;

/// The untagged responses to a command, each with its literals.
pub type Responses = Vec<Vec<u8>>;

/// One connection to an IMAP port. Each method fails if the connection breaks.
#[derive(Debug)]
pub struct ImapConnection {
    stream: BufReader<Wire>,
}

impl ImapConnection {
    /// Waits for the greeting, which has to be OK.
    pub fn greeted(wire: Wire) -> io::Result<Self> {
        let mut connection = Self {
            stream: BufReader::new(wire),
        };
        let greeting = connection.response()?;
        if !greeting.starts_with(b"* OK ") {
            return Err(io::Error::other(greeting.escape_ascii().to_string()));
        }
        Ok(connection)
    }

    /// Runs a command that has to end with OK.
    pub fn command(&mut self, command: impl AsRef<[u8]>) -> io::Result<Responses> {
        self.try_command(command)?.map_err(io::Error::other)
    }

    /// Runs a command. The inner error is its completion without the tag, unless that is OK; or the
    /// BYE that comes instead of one.
    pub fn try_command(
        &mut self,
        command: impl AsRef<[u8]>,
    ) -> io::Result<Result<Responses, String>> {
        self.send(&[b"tag ", command.as_ref()].concat())?;
        self.complete()
    }

    /// Runs a command that has to end with OK. The last response is its completion.
    pub fn command_with_completion(&mut self, command: impl AsRef<[u8]>) -> io::Result<Responses> {
        self.send(&[b"tag ", command.as_ref()].concat())?;
        self.read_through_completion()?.map_err(io::Error::other)
    }

    /// Begins IDLE, and returns the responses that come before the server agrees.
    pub fn begin_idle(&mut self) -> io::Result<Responses> {
        self.send(b"tag IDLE")?;

        let mut responses = Vec::new();
        loop {
            match self.response()? {
                response if response.starts_with(b"+") => return Ok(responses),
                response => responses.push(response),
            }
        }
    }

    /// Ends IDLE.
    pub fn end_idle(&mut self) -> io::Result<Responses> {
        self.send(b"DONE")?;
        self.complete()?.map_err(io::Error::other)
    }

    /// Reads a line, and the literals and lines that continue it.
    pub fn response(&mut self) -> io::Result<Vec<u8>> {
        let mut response = Vec::new();
        loop {
            let mut line = Vec::new();
            self.stream.read_until(b'\n', &mut line)?;
            if !line.ends_with(b"\r\n") {
                let text = format!("cut off: {}", line.escape_ascii());
                return Err(io::Error::other(text));
            }
            response.extend(&line);

            let Some(size) = literal_size(&line) else {
                return Ok(response);
            };
            let mut literal = vec![0; size];
            self.stream.read_exact(&mut literal)?;
            response.extend(literal);
        }
    }

    fn send(&mut self, line: &[u8]) -> io::Result<()> {
        let wire = self.stream.get_mut();
        wire.write_all(&[line, b"\r\n"].concat())?;
        wire.flush()
    }

    /// Reads the responses up to the completion of the command.
    fn complete(&mut self) -> io::Result<Result<Responses, String>> {
        Ok(self.read_through_completion()?.map(|mut responses| {
            responses.pop();
            responses
        }))
    }

    fn read_through_completion(&mut self) -> io::Result<Result<Responses, String>> {
        let mut responses = Vec::new();
        loop {
            let response = self.response()?;
            match response.strip_prefix(b"tag ") {
                Some(completion) if completion.starts_with(b"OK ") => {
                    responses.push(response);
                    return Ok(Ok(responses));
                }
                Some(completion) => return Ok(Err(completion.escape_ascii().to_string())),
                None if response.starts_with(b"* BYE ") && self.is_closed() => {
                    return Ok(Err(response.escape_ascii().to_string()));
                }
                None => responses.push(response),
            }
        }
    }

    /// Waits for more input, or for the end of the connection.
    fn is_closed(&mut self) -> bool {
        self.stream.fill_buf().map_or(true, <[u8]>::is_empty)
    }
}

/// The size of the literal that follows a line, if one does.
fn literal_size(line: &[u8]) -> Option<usize> {
    let mut pieces = line.strip_suffix(b"}\r\n")?.rsplit(|&byte| byte == b'{');
    str::from_utf8(pieces.next()?).ok()?.parse().ok()
}
