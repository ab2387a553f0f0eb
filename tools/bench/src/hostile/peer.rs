//! The connections of the attackers: from many addresses, with helpers for short dialogues.

use std::cell::Cell;
use std::io::{self, Error};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::neighbour::deliver;

/// The addresses and mailboxes that the attackers use.
#[derive(Debug)]
pub(super) struct AttackTargets {
    pub(super) smtp: SocketAddr,
    pub(super) pop3: SocketAddr,
    pub(super) victims: Vec<String>,
    pub(super) password: String,
    pub(super) tls: Arc<ClientConfig>,
    pub(super) connections: Cell<u64>,
    pub(super) sent_away: Cell<u64>,
}

/// The protocol to connect to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MailPort {
    Smtp,
    Pop3,
}

/// The way in which a connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CloseMode {
    /// Both directions are closed.
    Close,
    /// The connection is reset.
    Reset,
    /// Only the sending side is closed; all input is still read to its end.
    HalfClose,
}

/// A connection of an attacker.
#[derive(Debug)]
pub(super) struct AttackerConnection {
    pub(super) stream: TcpStream,
}

/// Time after which an attacker reports an error; longer than any answer takes.
const IO_TIMEOUT: Duration = Duration::from_mins(2);

impl AttackTargets {
    /// Connects from one of many source addresses; fifty attackers share each.
    pub(super) async fn enter(
        &self,
        port: MailPort,
        number: u32,
    ) -> io::Result<AttackerConnection> {
        self.enter_from(port, number / 50).await
    }

    /// Connects from a certain source address.
    pub(super) async fn enter_from(
        &self,
        port: MailPort,
        source: u32,
    ) -> io::Result<AttackerConnection> {
        let target = match port {
            MailPort::Smtp => self.smtp,
            MailPort::Pop3 => self.pop3,
        };
        let socket = TcpSocket::new_v4()?;
        let own = Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + source);
        socket.bind((own, 0).into())?;
        let stream = timeout(IO_TIMEOUT, socket.connect(target)).await??;
        self.connections.set(self.connections.get() + 1);
        Ok(AttackerConnection { stream })
    }

    /// A mailbox whose password the attackers know.
    pub(super) fn victim(&self, number: u32) -> &str {
        let count = self.victims.len().max(1);
        let place = usize::try_from(number).unwrap_or(0) % count;
        self.victims.get(place).map_or("", String::as_str)
    }

    /// Connects and sends lines, each after the answer to the previous one.
    pub(super) async fn enter_saying(
        &self,
        port: MailPort,
        number: u32,
        lines: &[&str],
    ) -> io::Result<AttackerConnection> {
        let mut peer = self.enter(port, number).await?;
        peer.hear().await?;
        for line in lines {
            let line = line
                .replace("{victim}", self.victim(number))
                .replace("{password}", &self.password);
            peer.say(line.as_bytes()).await?;
            peer.say(b"\r\n").await?;
            peer.hear().await?;
        }
        Ok(peer)
    }

    /// Starts TLS on the SMTP port.
    pub(super) async fn enter_under_tls(&self, number: u32) -> io::Result<TlsStream<TcpStream>> {
        let peer = self
            .enter_saying(MailPort::Smtp, number, &["EHLO a", "STARTTLS"])
            .await?;
        let name = ServerName::try_from("localhost").map_err(Error::other)?;
        let connector = TlsConnector::from(Arc::clone(&self.tls));
        timeout(IO_TIMEOUT, connector.connect(name, peer.stream)).await?
    }

    /// Delivers a large message to each victim's mailbox, for attackers that fetch it and do not
    /// read.
    pub(super) fn furnish(&self) -> Result<()> {
        let text = b"This is a line of a large message, as long as most are.\r\n".repeat(20_000);
        for victim in &self.victims {
            deliver(self.smtp, victim, &text)?;
        }
        Ok(())
    }

    pub(super) fn begin_counting(&self) {
        self.connections.set(0);
        self.sent_away.set(0);
    }
}

impl AttackerConnection {
    /// Waits for input and reads it; the end of the connection is an error.
    pub(super) async fn hear(&mut self) -> io::Result<()> {
        let mut octets = [0; 4096];
        match timeout(IO_TIMEOUT, self.stream.read(&mut octets)).await? {
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            read => read.map(|_| ()),
        }
    }

    /// Reads all input until the end.
    pub(super) async fn hear_all(&mut self) -> io::Result<()> {
        loop {
            self.hear().await?;
        }
    }

    pub(super) async fn say(&mut self, octets: &[u8]) -> io::Result<()> {
        timeout(IO_TIMEOUT, self.stream.write_all(octets)).await?
    }

    /// Sends the same bytes repeatedly and reads the answers at the same time, so that only the
    /// server can slow it down; ends with an error when the server closes the connection.
    pub(super) async fn repeat(self, octets: &[u8]) -> io::Result<()> {
        let (mut input, mut output) = self.stream.into_split();
        let listening = async {
            let mut read = vec![0; 64 * 1024];
            while input.read(&mut read).await? > 0 {}
            io::Result::Err(io::ErrorKind::UnexpectedEof.into())
        };
        let talking = async {
            loop {
                output.write_all(octets).await?;
                // Lets the other attackers run.
                tokio::task::yield_now().await;
            }
        };
        // Both are cancel safe here: the first one to end ends the connection.
        tokio::select! {
            ended = listening => ended,
            ended = talking => ended,
        }
    }

    pub(super) async fn leave(mut self, how: CloseMode) -> io::Result<()> {
        match how {
            CloseMode::Close => Ok(()),
            CloseMode::Reset => self.stream.set_zero_linger(),
            CloseMode::HalfClose => {
                self.stream.shutdown().await?;
                let _ended = timeout(Duration::from_secs(5), self.hear_all()).await;
                Ok(())
            }
        }
    }
}
