//! A strict SMTP sender, which sends octets unchanged.

use std::io::{BufRead, BufReader, Error, ErrorKind, Result, Write};
use std::net::Ipv4Addr;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::{PASSWORD, Wire};

/// One connection to an SMTP port.
#[derive(Debug)]
pub struct Conversation {
    stream: BufReader<Wire>,
}

impl Conversation {
    /// Connects and says EHLO.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the server refuses it.
    pub fn open(port: u16) -> Result<Self> {
        Self::over(Wire::connect(port)?, "EHLO")
    }

    /// Connects from another address of this machine, and says EHLO.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the server refuses it.
    pub fn open_from(client: Ipv4Addr, port: u16) -> Result<Self> {
        Self::over(Wire::connect_from(client, port)?, "EHLO")
    }

    /// Connects as a proxy that names this client, and says EHLO.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the server refuses it.
    pub fn open_as_proxy_of(client: Ipv4Addr, port: u16) -> Result<Self> {
        let mut wire = Wire::connect(port)?;
        wire.write_all(format!("PROXY TCP4 {client} 127.0.0.1 4000 25\r\n").as_bytes())?;
        Self::over(wire, "EHLO")
    }

    /// Connects to an LMTP port and says LHLO.
    ///
    /// # Errors
    ///
    /// If the connection breaks or the server refuses it.
    pub fn open_lmtp(port: u16) -> Result<Self> {
        Self::over(Wire::connect(port)?, "LHLO")
    }

    /// Connects to a port for TLS and logs in, as the program of a user does.
    ///
    /// # Errors
    ///
    /// As above, and if there is no TLS or the login is refused.
    pub fn log_in(port: u16, user: &str) -> Result<Self> {
        let mut conversation = Self::over(Wire::connect(port)?.into_tls()?, "EHLO")?;
        let login = BASE64_STANDARD.encode(format!("\0{user}\0{PASSWORD}"));
        conversation.wants(&format!("AUTH PLAIN {login}"), "235")?;
        Ok(conversation)
    }

    fn over(wire: Wire, hello: &str) -> Result<Self> {
        let mut conversation = Self {
            stream: BufReader::new(wire),
        };
        expect(&conversation.reply()?, "220")?;
        conversation.wants(&format!("{hello} client.example"), "250")?;
        Ok(conversation)
    }

    /// Sends a message to a local account; returns the reply to the end of data.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or a command before the end of data is refused.
    pub fn offer(&mut self, account: &str, message: &[u8]) -> Result<String> {
        self.offer_raw(account, &stuffed(message))
    }

    /// Offers a message whose dots are stuffed already, or on purpose are not.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or a command before the end of data is refused.
    pub fn offer_raw(&mut self, account: &str, wire: &[u8]) -> Result<String> {
        self.offer_to(&format!("{account}@example.org"), wire)
    }

    /// Offers a message with stuffed dots to any address, and returns the last reply.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or a command before the end of data is refused.
    pub fn offer_to(&mut self, recipient: &str, wire: &[u8]) -> Result<String> {
        let sender = "<alice@example.org>";
        self.hand_over(sender, &format!("<{recipient}>"), wire)
    }

    /// Sends a message with stuffed dots. Sender and recipient are paths with their parameters.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or a command before the end of data is refused.
    pub fn hand_over(&mut self, sender: &str, recipient: &str, wire: &[u8]) -> Result<String> {
        self.hand_over_to_all(sender, &[recipient.to_owned()], wire)
    }

    /// Sends a message with stuffed dots to several recipients, each a path with its parameters.
    ///
    /// # Errors
    ///
    /// If the connection breaks, or a command before the end of data is refused.
    pub fn hand_over_to_all(
        &mut self,
        sender: &str,
        recipients: &[String],
        wire: &[u8],
    ) -> Result<String> {
        self.wants(&format!("MAIL FROM:{sender}"), "250")?;
        for recipient in recipients {
            self.wants(&format!("RCPT TO:{recipient}"), "250")?;
        }
        self.wants("DATA", "354")?;
        self.stream.get_mut().write_all(wire)?;
        self.say(".")
    }

    /// Sends octets that get no reply.
    ///
    /// # Errors
    ///
    /// If the connection breaks.
    pub fn write(&mut self, octets: &[u8]) -> Result<()> {
        self.stream.get_mut().write_all(octets)
    }

    /// Sends a line and returns the reply with its lines joined.
    ///
    /// # Errors
    ///
    /// If the connection breaks.
    pub fn say(&mut self, line: &str) -> Result<String> {
        self.stream
            .get_mut()
            .write_all(format!("{line}\r\n").as_bytes())?;
        self.reply()
    }

    fn wants(&mut self, line: &str, code: &str) -> Result<()> {
        expect(&self.say(line)?, code)
    }

    fn reply(&mut self) -> Result<String> {
        let mut all = String::new();
        loop {
            let start = all.len();
            if self.stream.read_line(&mut all)? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            if all.as_bytes().get(start + 3) != Some(&b'-') {
                return Ok(all);
            }
        }
    }
}

/// The message with stuffed dots, without the end of data (RFC 5321 4.5.2).
pub fn stuffed(message: &[u8]) -> Vec<u8> {
    let mut wire = Vec::with_capacity(message.len() + 64);
    let mut rest = message;
    // `read_until` is optimized also in tests, which send hundreds of megabytes.
    while let Some(&first) = rest.first() {
        if first == b'.' {
            wire.push(b'.');
        }
        let line = rest.read_until(b'\n', &mut wire);
        line.expect("a slice can be read");
    }
    wire
}

fn expect(reply: &str, code: &str) -> Result<()> {
    if reply.starts_with(code) {
        Ok(())
    } else {
        Err(Error::other(reply.to_owned()))
    }
}
