//! The SMTP servers of other domains. The address of a recipient says how they treat it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver, Resolver};
use cassmail_mail::Clock as _;
use cassmail_outbound::OutboundHandler;
use cassmail_smtp::client::Session;
use cassmail_wire::{
    ConnectionEnd, ConnectionRequests as _, Handler as _, ProtocolSession as _, Step,
};

use crate::checker::Transfer;
use crate::plan::Trigger;
use crate::server::Server;

pub(crate) const REMOTE_DOMAINS: [&str; 3] = ["far.example", "near.example", "wide.example"];

const RECORDS: &str = "
    far.example   A  11.0.0.1
    near.example  A  11.0.1.1
    wide.example  A  11.0.2.1
    set.example   MX 10 far.example
    spare.example MX 10 far.example
";

const ROUND_TRIP: Duration = Duration::from_millis(30);

/// The time for a slow reply to the final dot. It is shorter than a shutdown waits.
const SLOW_REPLY_DELAY: Duration = Duration::from_secs(15);

/// The DNS of all runs.
pub(crate) fn resolver() -> Arc<dyn Resolver> {
    let resolver =
        DnsResolver::from_table(RECORDS, AllowedNetworks::default(), DnsLimits::default());
    Arc::new(resolver.expect("the records are valid"))
}

/// What the server of a recipient does with its mail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Treatment {
    Accept,
    /// Accepts the message, and takes long to say so.
    Slow,
    /// Defers the first attempt.
    Greylist,
    /// Defers all attempts until the end of the run.
    Defer,
    Reject,
    /// Keeps the first copy, but closes the connection instead of replying.
    HangUp,
}

impl Treatment {
    const ALL: [Self; 6] = [
        Self::Accept,
        Self::Slow,
        Self::Greylist,
        Self::Defer,
        Self::Reject,
        Self::HangUp,
    ];

    /// An address that gets this treatment, such as `m12.0-greylist@far.example`.
    pub(crate) fn address(self, name: &str, domain: &str) -> String {
        format!("{name}-{self:?}@{domain}").to_lowercase()
    }

    fn of(address: &str) -> Self {
        let is_named = |treatment: &Self| address.contains(&treatment.address("", ""));
        Self::ALL.into_iter().find(is_named).unwrap_or(Self::Accept)
    }
}

/// What the servers remember.
#[derive(Default)]
pub(crate) struct RemoteServers {
    /// Recipients whose first attempt is over.
    tried: BTreeSet<String>,
    /// Whether all recipients that exist are accepted from now on.
    pub(crate) accepts_all: bool,
}

impl RemoteServers {
    /// How the next attempt for a recipient is treated.
    fn treatment(&mut self, recipient: &str) -> Treatment {
        let is_first = self.tried.insert(recipient.to_owned());
        match Treatment::of(recipient) {
            Treatment::Reject => Treatment::Reject,
            Treatment::Greylist | Treatment::HangUp if !is_first => Treatment::Accept,
            _ if self.accepts_all => Treatment::Accept,
            treatment => treatment,
        }
    }
}

/// Opens the connections that a server requests, as `cassmail-net` does.
pub(crate) async fn connect_to_remote_servers(server: Arc<Server>) {
    while let Some(request) = server.outbound.next().await {
        let server = Arc::clone(&server);
        tokio::spawn(async move {
            let _open = server.connections.read().await;
            let (mut session, mut handler) = (request.session, request.handler);
            let end = Connection::new(&server)
                .drive(&mut session, &mut handler)
                .await;
            server.outbound.ended(session, handler, end).await;
        });
    }
}

/// The remote end of one connection. It gets the output of the client at once, and replies later.
struct Connection<'a> {
    client: &'a Server,
    input: String,
    replies: String,
    delay: Duration,
    recipients: Vec<(String, Treatment)>,
    is_in_text: bool,
    is_closed: bool,
}

impl<'a> Connection<'a> {
    fn new(client: &'a Server) -> Self {
        Self {
            client,
            input: String::new(),
            replies: "220 there ESMTP\r\n".to_owned(),
            delay: Duration::ZERO,
            recipients: Vec::new(),
            is_in_text: false,
            is_closed: false,
        }
    }

    async fn drive(
        mut self,
        session: &mut Session,
        handler: &mut OutboundHandler,
    ) -> ConnectionEnd {
        let clock = &self.client.launch.clock;
        loop {
            let mut output = Vec::new();
            session.tick(clock.now());
            let step = session.next(&mut output);
            self.receive(&output);
            match step {
                Step::Flush => {}
                Step::Ask(question) => {
                    let answer = handler.answer(question).await;
                    session.tick(clock.now());
                    session.answer(answer);
                }
                Step::Note(note) => handler.note(note),
                Step::Close(reason) => {
                    handler.closed(session, reason);
                    return ConnectionEnd::Closed(reason, None);
                }
                Step::Idle { .. } => {
                    clock
                        .after(ROUND_TRIP + std::mem::take(&mut self.delay))
                        .await;
                    match std::mem::take(&mut self.replies) {
                        replies if !replies.is_empty() => session.receive(replies.as_bytes()),
                        _ if self.is_closed => session.peer_closed(),
                        _ => {}
                    }
                }
                Step::Body(_) | Step::StartTls => unreachable!("not with these servers"),
            }
        }
    }

    fn receive(&mut self, output: &[u8]) {
        self.input.push_str(&String::from_utf8_lossy(output));
        while !self.is_closed {
            let end = if self.is_in_text { "\r\n.\r\n" } else { "\r\n" };
            let Some(length) = self.input.find(end) else {
                return;
            };
            let part: String = self.input.drain(..length + end.len()).collect();
            let reply = if self.is_in_text {
                self.receive_text(&part[..length + 2])
            } else {
                self.receive_command(&part[..length])
            };
            self.replies.push_str(reply);
        }
    }

    fn receive_command(&mut self, command: &str) -> &'static str {
        match command.split(' ').next().unwrap_or_default() {
            "EHLO" => "250-there\r\n250-PIPELINING\r\n250 8BITMIME\r\n",
            "MAIL" | "RSET" => {
                self.recipients.clear();
                "250 OK\r\n"
            }
            "RCPT" => self.receive_recipient(command.split(['<', '>']).nth(1).unwrap_or_default()),
            "DATA" if self.recipients.is_empty() => "554 no recipients\r\n",
            "DATA" => {
                self.client.run().triggers.lock().push(Trigger::DataCommand);
                self.is_in_text = true;
                "354 continue\r\n"
            }
            "QUIT" => "221 Bye\r\n",
            _ => "500 unknown command\r\n",
        }
    }

    fn receive_recipient(&mut self, recipient: &str) -> &'static str {
        let run = self.client.run();
        let treatment = run.remote_servers.lock().treatment(recipient);
        match treatment {
            Treatment::Greylist | Treatment::Defer => {
                run.history
                    .note(format_args!("is told to try {recipient} later"));
                "450 4.2.0 try again later\r\n"
            }
            Treatment::Reject => {
                run.history
                    .note(format_args!("is told that {recipient} does not exist"));
                run.checker().outbound.rejected(recipient);
                "550 5.1.1 user unknown\r\n"
            }
            Treatment::Accept | Treatment::Slow | Treatment::HangUp => {
                self.recipients.push((recipient.to_owned(), treatment));
                "250 OK\r\n"
            }
        }
    }

    fn receive_text(&mut self, text: &str) -> &'static str {
        self.is_in_text = false;
        let recipients = std::mem::take(&mut self.recipients);
        let has = |wanted| recipients.iter().any(|(_, treatment)| *treatment == wanted);
        self.is_closed = has(Treatment::HangUp);
        if has(Treatment::Slow) {
            self.delay = SLOW_REPLY_DELAY;
        }
        let run = self.client.run();
        let transfer = Transfer {
            process: self.client.launch.id,
            at: run.now(),
            replied_at: (!self.is_closed).then(|| run.now() + self.delay),
            was_degraded: self.client.is_degraded(),
        };
        for (recipient, _) in &recipients {
            run.history.note(format_args!("sends to {recipient}"));
            run.check(|checker| checker.transferred(recipient, text, transfer));
        }
        if self.is_closed {
            ""
        } else {
            "250 2.0.0 queued\r\n"
        }
    }
}
