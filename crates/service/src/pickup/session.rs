//! One SMTP transaction in memory, with the session and the handler that serve the network.

use std::fmt;
use std::io::{self, BufRead};
use std::net::SocketAddr;
use std::sync::Arc;

use cassmail_mail::ReversePath;
use cassmail_smtp::server::{Limits, Options, Recipient, Session};
use cassmail_wire::{
    BareLf, CloseReason, Handler as _, Peer, ProtocolSession as _, SessionId, Source, Step, Stuffer,
};

use super::PickupOptions;
use crate::relays::RelayAccount;
use crate::smtp::{SmtpHandler, SmtpService};

/// The last line of a reply of the session.
#[derive(Debug, Clone)]
pub(super) struct Reply(pub(super) String);

impl Reply {
    pub(super) fn is_positive(&self) -> bool {
        self.0.starts_with(['2', '3'])
    }

    pub(super) fn is_permanent(&self) -> bool {
        self.0.starts_with('5')
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The envelope of a transaction.
pub(super) struct Mail<'a> {
    pub(super) sender: ReversePath,
    pub(super) recipients: &'a [Recipient],
    /// The size of the text in bytes, so that a large one is refused before it is read.
    pub(super) size: u64,
}

/// A session in which a user is logged in from the start.
pub(super) struct LocalSession {
    session: Session,
    handler: SmtpHandler,
    end: Option<CloseReason>,
    last_reply: Reply,
}

impl LocalSession {
    pub(super) fn new(
        service: &Arc<SmtpService>,
        options: &PickupOptions,
        user: RelayAccount,
    ) -> Self {
        let address = SocketAddr::from(([127, 0, 0, 1], 0));
        let peer = Peer {
            session: SessionId(0),
            address,
            source: Source::of(address.ip()),
            local: address,
            tls: None,
            accepted_at: service.clock.now(),
        };
        let options = Options {
            bare_lf: BareLf::Convert,
            limits: Limits {
                // Each recipient gets a reply of its own, however many are refused.
                errors: u32::MAX,
                ..options.limits.clone()
            },
            ..Options::mx(options.hostname.clone())
        };
        Self {
            session: Session::new(Arc::new(options), &peer),
            handler: service.handler(peer).with_local_user(user),
            end: None,
            last_reply: Reply(String::new()),
        }
    }

    /// Submits a message; returns the final reply for each recipient. If the text cannot be read to
    /// its end, nothing is stored.
    pub(super) async fn send(
        mut self,
        mail: Mail<'_>,
        text: impl BufRead,
    ) -> io::Result<Vec<Reply>> {
        self.advance().await;
        let replies = self.transaction(mail, text).await;
        let stored = replies.iter().flatten().filter(|reply| reply.is_positive());
        self.handler.count_only_stored(stored.count());
        if replies.is_ok() {
            self.say(b"QUIT\r\n").await;
        }
        let end = self.end.unwrap_or(CloseReason::Dropped);
        self.handler.closed(&self.session, end);
        replies
    }

    async fn transaction(&mut self, mail: Mail<'_>, text: impl BufRead) -> io::Result<Vec<Reply>> {
        self.say(b"EHLO localhost\r\n").await;
        let commands = mail.recipients.iter().map(|to| format!("RCPT TO:{to}\r\n"));
        let commands: Vec<String> = commands.collect();
        let mut first = format!("MAIL FROM:{} SIZE={}", mail.sender, mail.size);
        if !first.is_ascii() || !commands.iter().all(|command| command.is_ascii()) {
            first.push_str(" SMTPUTF8");
        }
        let reply = self.say((first + "\r\n").as_bytes()).await;
        if !reply.is_positive() {
            return Ok(vec![reply; commands.len()]);
        }
        let mut replies = Vec::with_capacity(commands.len());
        for command in commands {
            replies.push(self.say(command.as_bytes()).await);
        }
        if replies.iter().any(Reply::is_positive) {
            let last = self.data(text).await?;
            for reply in replies.iter_mut().filter(|reply| reply.is_positive()) {
                reply.clone_from(&last);
            }
        }
        Ok(replies)
    }

    async fn data(&mut self, mut text: impl BufRead) -> io::Result<Reply> {
        let reply = self.say(b"DATA\r\n").await;
        if !reply.is_positive() {
            return Ok(reply);
        }
        let (mut stuffer, mut stuffed) = (Stuffer::default(), Vec::new());
        while let piece @ [_, ..] = text.fill_buf()? {
            stuffer.stuff(piece, &mut stuffed);
            let length = piece.len();
            text.consume(length);
            self.say(&stuffed).await;
            stuffed.clear();
        }
        stuffer.finish(&mut stuffed);
        let reply = self.say(&stuffed).await;
        if reply.is_positive() && self.session.messages() == 0 {
            return Err(io::Error::other(
                "the session has not found the end of the text",
            ));
        }
        Ok(reply)
    }

    /// Gives the session input; returns its latest reply, which is its last one once it has ended.
    async fn say(&mut self, input: &[u8]) -> Reply {
        if self.end.is_none() {
            self.session.receive(input);
            self.advance().await;
        }
        self.last_reply.clone()
    }

    /// Runs the session until it waits for input.
    async fn advance(&mut self) {
        let mut output = Vec::new();
        while self.end.is_none() {
            match self.session.next(&mut output) {
                Step::Flush => {}
                Step::Ask(question) => self.session.answer(self.handler.answer(question).await),
                Step::Body(piece) => self.handler.body(piece).await,
                Step::Note(note) => self.handler.note(note),
                Step::Idle { .. } => break,
                Step::StartTls => self.end = Some(CloseReason::Fault),
                Step::Close(reason) => self.end = Some(reason),
            }
        }
        if let Some(line) = String::from_utf8_lossy(&output).lines().last() {
            self.last_reply = Reply(line.to_owned());
        }
    }
}
