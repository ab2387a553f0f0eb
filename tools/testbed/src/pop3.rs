//! A strict POP3 reader, which returns octets unchanged.

use std::io::{BufRead, BufReader, Error, ErrorKind, Result, Write};

use crate::{PASSWORD, Wire};

/// A logged-in POP3 session.
#[derive(Debug)]
pub struct Maildrop {
    stream: BufReader<Wire>,
}

impl Maildrop {
    /// Connects to a port in clear and logs in.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the login is refused.
    pub fn open(port: u16, user: &str) -> Result<Self> {
        Self::over(Wire::connect(port)?, user, PASSWORD)
    }

    /// Connects to a port for TLS and logs in.
    ///
    /// # Errors
    ///
    /// As above, or if the handshake fails.
    pub fn open_under_tls(port: u16, user: &str) -> Result<Self> {
        Self::over(Wire::connect(port)?.into_tls()?, user, PASSWORD)
    }

    /// Logs in on a new connection.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the login is refused.
    pub fn over(wire: Wire, user: &str, password: &str) -> Result<Self> {
        Self::greeted(wire)?.log_in(user, password)
    }

    /// Logs in as a client that reads UTF-8 (RFC 6856 2.1). Some servers send others a notice
    /// instead of an internationalized message.
    ///
    /// # Errors
    ///
    /// As above, or if the server does not know UTF-8.
    pub fn over_utf8(wire: Wire, user: &str, password: &str) -> Result<Self> {
        let mut maildrop = Self::greeted(wire)?;
        maildrop.wants("UTF8")?;
        maildrop.log_in(user, password)
    }

    fn greeted(wire: Wire) -> Result<Self> {
        let mut maildrop = Self {
            stream: BufReader::new(wire),
        };
        accepted(&maildrop.line()?)?;
        Ok(maildrop)
    }

    fn log_in(mut self, user: &str, password: &str) -> Result<Self> {
        self.wants(&format!("USER {user}"))?;
        self.wants(&format!("PASS {password}"))?;
        Ok(self)
    }

    /// Sends a line and returns the first line of the reply.
    ///
    /// # Errors
    ///
    /// If the connection breaks.
    pub fn say(&mut self, line: &str) -> Result<String> {
        self.stream
            .get_mut()
            .write_all(format!("{line}\r\n").as_bytes())?;
        let answer = self.line()?;
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }

    /// The sizes of all messages, by number.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the reply is not that of RFC 1939 5.
    pub fn sizes(&mut self) -> Result<Vec<usize>> {
        let listing = self.multi_line("LIST")?;
        let listing = String::from_utf8_lossy(&listing).into_owned();
        listing.lines().map(size).collect()
    }

    /// The unique IDs of all messages, by number.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the reply is not that of RFC 1939 7.
    pub fn identifiers(&mut self) -> Result<Vec<String>> {
        let listing = self.multi_line("UIDL")?;
        let listing = String::from_utf8_lossy(&listing).into_owned();
        let identifier = |line: &str| line.split(' ').nth(1).map(str::to_owned);
        let identifiers: Option<Vec<String>> = listing.lines().map(identifier).collect();
        identifiers.ok_or_else(|| Error::other(format!("not a listing of UIDL: {listing}")))
    }

    /// One message.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the message is refused.
    pub fn retrieve(&mut self, number: usize) -> Result<Vec<u8>> {
        self.multi_line(&format!("RETR {number}"))
    }

    /// All messages; each must have the size that LIST shows.
    ///
    /// # Errors
    ///
    /// If the connection breaks, a message is refused, or a size is wrong.
    pub fn retrieve_all(&mut self) -> Result<Vec<Vec<u8>>> {
        let sizes = self.sizes()?;
        let mut all = Vec::with_capacity(sizes.len());
        for (number, size) in (1..).zip(sizes) {
            let message = self.retrieve(number)?;
            if message.len() != size {
                let came = message.len();
                return Err(Error::other(format!("{number}: LIST {size}, RETR {came}")));
            }
            all.push(message);
        }
        Ok(all)
    }

    /// Marks all messages as deleted and ends the session.
    ///
    /// # Errors
    ///
    /// If the connection breaks or a message was not removed.
    pub fn empty(mut self) -> Result<()> {
        for number in 1..=self.sizes()?.len() {
            self.wants(&format!("DELE {number}"))?;
        }
        self.quit()
    }

    /// Ends the session, which removes the marked messages.
    ///
    /// # Errors
    ///
    /// If the connection breaks or a message was not removed.
    pub fn quit(mut self) -> Result<()> {
        self.wants("QUIT")
    }

    fn wants(&mut self, line: &str) -> Result<()> {
        let answer = self.say(line)?;
        accepted(answer.as_bytes())
    }

    /// The lines behind +OK without stuffed dots and without the last line.
    fn multi_line(&mut self, command: &str) -> Result<Vec<u8>> {
        self.wants(command)?;
        let mut all = Vec::new();
        loop {
            let line = self.line()?;
            match line.strip_prefix(b".") {
                Some(b"\r\n") => return Ok(all),
                Some(unstuffed) => all.extend_from_slice(unstuffed),
                None => all.extend_from_slice(&line),
            }
        }
    }

    fn line(&mut self) -> Result<Vec<u8>> {
        let mut line = Vec::new();
        self.stream.read_until(b'\n', &mut line)?;
        if line.ends_with(b"\r\n") {
            Ok(line)
        } else {
            Err(ErrorKind::UnexpectedEof.into())
        }
    }
}

fn accepted(answer: &[u8]) -> Result<()> {
    if answer.starts_with(b"+OK") {
        return Ok(());
    }
    Err(Error::other(String::from_utf8_lossy(answer).into_owned()))
}

fn size(line: &str) -> Result<usize> {
    let size = line
        .split_whitespace()
        .nth(1)
        .and_then(|size| size.parse().ok());
    size.ok_or_else(|| Error::other(format!("not a line of LIST: {line}")))
}
