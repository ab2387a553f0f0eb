//! A client's connection to a server: the real session and its real handler, without a socket.

use cassmail_mail::Clock as _;
use cassmail_wire::{
    ChannelBindings, Handler, Peer, ProtocolSession, SessionId, Source, Step, TlsParameters,
    TlsVersion,
};

use crate::server::Server;

/// A session with its handler.
pub(super) struct Dialogue<S, H> {
    session: S,
    handler: H,
    is_open: bool,
}

/// A client under TLS, to which no limits per source apply.
pub(super) fn peer(server: &Server) -> Peer {
    let (client, local) = ([192, 0, 2, 7], [192, 0, 2, 1]);
    Peer {
        session: SessionId(1),
        address: (client, 4000).into(),
        source: Source::of(client.into()).exempted(),
        local: (local, 25).into(),
        tls: Some(TlsParameters {
            version: TlsVersion::Tls13,
            cipher: "TLS_AES_256_GCM_SHA384",
            server_name: None,
            bindings: ChannelBindings::default(),
            flaw: None,
            is_certificate_requested: false,
        }),
        accepted_at: server.launch.clock.now(),
    }
}

impl<S: ProtocolSession, H: Handler<Session = S>> Dialogue<S, H> {
    /// Connects, and reads the greeting. The clock of the session stands still, so it never times
    /// out.
    pub(super) async fn open(peer: &Peer, mut session: S, handler: H) -> Self {
        session.tick(peer.accepted_at);
        let mut dialogue = Self {
            session,
            handler,
            is_open: true,
        };
        dialogue.replies(|_| {}).await;
        dialogue
    }

    /// Sends a line, and returns the reply; that is empty or incomplete if the server has closed
    /// the connection.
    pub(super) async fn say(&mut self, line: &str) -> String {
        self.say_and_watch(line, |_| {}).await
    }

    /// Sends a line; returns the reply as an error unless it begins with `start`.
    pub(super) async fn expect(&mut self, line: &str, start: &str) -> Result<(), String> {
        let reply = self.say(line).await;
        if reply.starts_with(start) {
            return Ok(());
        }
        Err(format!("expected {start}, got {}", reply.trim_end()))
    }

    /// Like [`Dialogue::say`], and shows to `watch` what the session reports for the log.
    pub(super) async fn say_and_watch(
        &mut self,
        line: &str,
        watch: impl FnMut(&S::Note),
    ) -> String {
        if self.is_open {
            self.session.receive([line, "\r\n"].concat().as_bytes());
        }
        self.replies(watch).await
    }

    async fn replies(&mut self, mut watch: impl FnMut(&S::Note)) -> String {
        let mut output = Vec::new();
        while self.is_open {
            match self.session.next(&mut output) {
                Step::Flush => {}
                Step::Ask(question) => self.session.answer(self.handler.answer(question).await),
                Step::Body(piece) => self.handler.body(piece).await,
                Step::Note(note) => {
                    watch(&note);
                    self.handler.note(note);
                }
                Step::Idle { .. } => break,
                Step::Close(reason) => {
                    self.handler.closed(&self.session, reason);
                    self.is_open = false;
                }
                Step::StartTls => unreachable!("the connection has TLS from its start"),
            }
        }
        String::from_utf8_lossy(&output).into_owned()
    }
}
