//! The loop that drives every connection, whichever side opened it. It passes bytes, answers and
//! time between a peer, its session and the session's `Handler`, and knows no protocol.

use std::future::{Future, poll_fn};
use std::io;
use std::task::{Context, Poll};
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_wire::{
    CloseReason, Handler, Load, ProtocolSession, ServerIdentity, Step, TlsParameters,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::TlsStream;

use crate::budget::{Budget, Share};
use crate::clock::{ProcessClock, Timer};
use crate::limits::ConnectionPermit;
use crate::link::{Link, Traffic};
use crate::shutdown::{ShutdownSignal, ShutdownStage, StateChange, StateReceiver};
use crate::tls::{TlsClient, TlsService};

/// Timeouts that do not depend on the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// For a server to accept a connection.
    pub connect: Duration,
    /// For a TLS handshake.
    pub handshake: Duration,
    /// For a peer that does not read, counted from the last octet that it took. All output that is
    /// sent at once may take ten times as long; a peer that takes an octet now and then does not
    /// get more.
    pub write: Duration,
    /// Replaces `write` while the process is under load.
    pub write_under_load: Duration,
    /// After the last reply, for a peer that still sends: it is read from for this long so that it
    /// can see that reply. The same for the last reply of a server that takes no more output.
    pub linger: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(30),
            handshake: Duration::from_secs(30),
            write: Duration::from_mins(1),
            write_under_load: Duration::from_secs(30),
            linger: Duration::from_secs(2),
        }
    }
}

/// What all connections share.
#[derive(Clone)]
pub struct DriverContext {
    /// The clock for all deadlines.
    pub clock: ProcessClock,
    /// How long to wait for the peer.
    pub timeouts: Timeouts,
    /// Announces the shutdown.
    pub shutdown: ShutdownSignal,
    /// Limits what all connections hold together.
    pub budget: Budget,
}

/// The session's side of the connection, with what it needs for TLS.
#[derive(Clone, Copy)]
pub enum Side<'a> {
    /// The peer has connected to this process. If the session asks for TLS and there is none, it
    /// ends with [`CloseReason::Fault`].
    Server(Option<&'a TlsService>),
    /// This process has connected to the peer, which has to be this server.
    Client(&'a TlsClient, &'a ServerIdentity),
}

/// The result of a connection.
#[derive(Debug)]
pub struct ConnectionOutcome {
    /// Why it ended.
    pub reason: CloseReason,
    /// What it transferred.
    pub traffic: Traffic,
    /// An error for the log: why TLS failed, or what is wrong in the server.
    pub cause: Option<io::Error>,
}

/// Drives a connection until it ends.
///
/// *Cancel*: the connection breaks; the handler is dropped without being told of the end.
pub async fn drive<IO, D>(
    io: IO,
    session: D::Session,
    handler: D,
    side: Side<'_>,
    context: &DriverContext,
) -> ConnectionOutcome
where
    IO: AsyncRead + AsyncWrite + Unpin,
    D: Handler,
{
    Driver::new(Link::new(io), session, handler, side, context)
        .run()
        .await
}

/// One connection. It keeps the session and its handler after the end.
pub(crate) struct Driver<'a, IO, D: Handler> {
    link: Link<IO>,
    session: D::Session,
    handler: D,
    timer: Timer,
    state_receiver: StateReceiver,
    share: Share,
    /// Octets that had been transferred when other tasks last had their turn.
    carried: u64,
    side: Side<'a>,
    context: &'a DriverContext,
    /// The permit of an accepted connection, until its peer has logged in.
    pub(crate) permit: Option<&'a ConnectionPermit>,
    cause: Option<io::Error>,
    /// Whether a server has got the client certificate, and has not replied since. In TLS 1.3 it
    /// refuses a certificate only after the client has finished its handshake (RFC 8446 4.4.2.4).
    is_certificate_pending: bool,
}

/// Octets after which other tasks have their turn. Without this limit, a peer that always has more
/// to send or to read keeps its thread for as long as the runtime lets a task run, which is a
/// hundred times this much.
const MAX_BYTES_PER_TURN: u64 = 64 * 1024;

/// Octets that are read at most from a server that does not take the output any more. Replies are
/// short.
const MAX_FINAL_INPUT_SIZE: usize = 64 * 1024;

/// What ended the wait for the peer. The session has what the peer sent already.
enum Event {
    Received,
    PeerClosed,
    DeadlineOver,
    Revoked,
    Changed,
    StateChange(StateChange),
}

/// Either the session waits for its peer until the deadline, or it has ended.
type Progress = Result<Option<Moment>, CloseReason>;

impl<'a, IO, D> Driver<'a, IO, D>
where
    IO: AsyncRead + AsyncWrite + Unpin,
    D: Handler,
{
    pub(crate) fn new(
        link: Link<IO>,
        session: D::Session,
        handler: D,
        side: Side<'a>,
        context: &'a DriverContext,
    ) -> Self {
        Self {
            link,
            session,
            handler,
            timer: Timer::new(context.clock.clone()),
            state_receiver: context.shutdown.receiver(),
            share: context.budget.share(),
            carried: 0,
            side,
            context,
            permit: None,
            cause: None,
            is_certificate_pending: false,
        }
    }

    /// Drives the connection to its end. Call it once.
    pub(crate) async fn run(&mut self) -> ConnectionOutcome {
        self.tick();
        let mut progress = self.advance().await;
        let mut reason = loop {
            progress = match progress {
                Ok(until) => self.handle_event(until).await,
                Err(reason) => break reason,
            };
        };
        let has_failed_to_send = self.link.has_unsent() && reason != CloseReason::Stopped;
        if has_failed_to_send && matches!(self.side, Side::Client(..)) {
            // Boxed, since connections that wait for their peer shall need no memory for it.
            Box::pin(self.hear_out()).await;
        }
        if self.is_certificate_pending
            && reason == CloseReason::Dropped
            && let Side::Client(tls, server) = self.side
            && let Some(certificate) = tls.certificate_for(server)
        {
            self.cause = Some(certificate.refused(self.cause.as_ref()));
            reason = CloseReason::TlsFailed;
        }
        self.handler.closed(&self.session, reason);
        if !self.session.has_unfinished_reply() {
            self.close(reason).await;
        }
        ConnectionOutcome {
            reason,
            traffic: self.link.traffic,
            cause: self.cause.take(),
        }
    }

    /// The connection, if it has ended within a reply. Its owner has to reset it, so that the
    /// client does not take a part for the whole.
    pub(crate) fn stream_to_reset(&self) -> Option<&IO> {
        self.link
            .stream()
            .filter(|_| self.session.has_unfinished_reply())
    }

    /// The certificate that the peer has shown, in DER form.
    pub(crate) fn peer_certificate(&self) -> Option<&[u8]> {
        self.link.peer_certificate()
    }

    /// Returns the session and its handler.
    pub(crate) fn into_parts(self) -> (D::Session, D) {
        (self.session, self.handler)
    }

    /// Waits for the next event and passes it to the session.
    async fn handle_event(&mut self, until: Option<Moment>) -> Progress {
        match self.wait(until).await {
            Event::Received => self.is_certificate_pending = false,
            Event::DeadlineOver => self.tick(),
            Event::Revoked => {
                self.tick();
                self.session.revoke();
            }
            Event::Changed => {
                self.tick();
                self.session.changed();
            }
            Event::StateChange(StateChange::Stage(ShutdownStage::Leaving)) => {
                return Err(CloseReason::Stopped);
            }
            Event::StateChange(StateChange::Stage(_)) => {
                self.tick();
                self.session.stop();
            }
            Event::StateChange(StateChange::Load(load)) => {
                self.tick();
                self.link.load_changed(load);
                self.session.load_changed(load);
            }
            Event::PeerClosed => {
                self.tick();
                self.session.peer_closed();
                // No more input can come, so a session that waits for some has ended.
                return self.advance().await.and(Err(CloseReason::Dropped));
            }
        }
        self.advance().await
    }

    /// Runs the session until it waits for its peer, then sends its output: one write for a batch
    /// of commands, however many questions they asked, if the handler answered at once.
    async fn advance(&mut self) -> Progress {
        let mut open_question = None;
        loop {
            match self.session.next(self.link.output()) {
                Step::Flush => {
                    self.flush().await?;
                    self.yield_if_due().await;
                }
                Step::Ask(question) => open_question = Some(question),
                Step::Body(piece) => {
                    let octets = piece.len();
                    self.await_handler(octets, |handler| handler.body(piece))
                        .await;
                    self.session.body_taken(self.context.clock.now());
                }
                Step::Note(note) => self.handler.note(note),
                Step::StartTls => self.start_tls().await?,
                Step::Idle { until } => match open_question.take() {
                    Some(question) => {
                        let answer = self
                            .await_handler(0, |handler| handler.answer(question))
                            .await;
                        self.tick();
                        self.session.answer(answer);
                        if let Some(permit) = self.permit.take_if(|_| self.handler.is_logged_in()) {
                            permit.note_login();
                        }

                        // Commands that were sent ahead are carried out without another wait.
                        let revoked = poll_fn(|cx| Poll::Ready(self.handler.poll_revoked(cx)));
                        if revoked.await.is_ready() {
                            self.session.revoke();
                        }
                    }
                    None => return self.flush().await.map(|()| until),
                },
                Step::Close(reason) => return self.flush().await.and(Err(reason)),
            }
        }
    }

    /// Awaits the handler. An answer that is ready at once neither delays nor forces output; while
    /// the handler works longer, the output is sent. A broken connection does not stop the handler
    /// from finishing: the next flush notices it.
    ///
    /// The future is boxed so that connections that wait for their peer need no memory for it.
    async fn await_handler<'h, T, F>(
        &'h mut self,
        octets: usize,
        work: impl FnOnce(&'h mut D) -> F,
    ) -> T
    where
        F: Future<Output = T> + 'h,
    {
        let buffered = self.buffered().saturating_add(octets);
        let share = &mut self.share;
        let mut work = Box::pin(work(&mut self.handler));
        let link = &mut self.link;
        let mut sendable = true;
        poll_fn(move |cx| {
            let done = work.as_mut().poll(cx);
            if done.is_pending() {
                share.hold(buffered);
            }
            if done.is_pending() && sendable && link.has_unsent() {
                sendable = !matches!(link.poll_send(cx), Poll::Ready(Err(_)));
            }
            done
        })
        .await
    }

    /// Gives the session what a server has sent that does not take the output any more. Its reply
    /// says more than the error: many refuse a message and close the connection while the client
    /// still sends.
    async fn hear_out(&mut self) {
        let deadline = self.context.clock.now().after(self.context.timeouts.linger);
        let mut last = Vec::new();
        let link = &mut self.link;
        let hearing = async {
            while last.len() < MAX_FINAL_INPUT_SIZE {
                let heard = poll_fn(|cx| link.poll_receive(cx, |bytes| last.extend(bytes))).await;
                if !matches!(heard, Ok(1..)) {
                    break;
                }
            }
        };
        // What has come by the deadline counts.
        let _ = self.timer.within(deadline, hearing).await;
        self.is_certificate_pending &= last.is_empty();
        self.link.abandon();
        self.tick();
        self.session.sending_failed(&last);
        // The session may have questions, but it can only end.
        let _ = self.advance().await;
    }

    /// Sends all output. A peer that does not read ends the session with
    /// [`CloseReason::SlowReader`].
    async fn flush(&mut self) -> Result<(), CloseReason> {
        if !self.link.has_unsent() {
            return Ok(());
        }
        let mut taken = self.link.traffic.sent;
        let mut begun = None;
        let mut since = Moment::default();
        poll_fn(|cx| {
            if let Poll::Ready(sent) = self.link.poll_send(cx) {
                return Poll::Ready(sent.map_err(|_| CloseReason::Dropped));
            }
            let now = self.context.clock.now();
            let began = *begun.get_or_insert_with(|| {
                since = now;
                now
            });
            if taken != self.link.traffic.sent {
                taken = self.link.traffic.sent;
                since = now;
            }
            self.hold_waiting();
            if self.link.evict_if_due() {
                return Poll::Ready(Err(CloseReason::SlowReader));
            }
            let timeout = self.write_timeout();
            let deadline = since
                .after(timeout)
                .min(began.after(timeout.saturating_mul(10)));
            if self.timer.poll(cx, deadline).is_ready() {
                return Poll::Ready(Err(CloseReason::SlowReader));
            }
            self.state_receiver
                .poll_leaving(cx)
                .map(|()| Err(CloseReason::Stopped))
        })
        .await
    }

    /// Yields to other tasks if this connection has had its turn.
    async fn yield_if_due(&mut self) {
        let carried = self
            .link
            .traffic
            .received
            .saturating_add(self.link.traffic.sent);
        if carried.saturating_sub(self.carried) >= MAX_BYTES_PER_TURN {
            self.carried = carried;
            tokio::task::yield_now().await;
        }
    }

    fn write_timeout(&self) -> Duration {
        let DriverContext {
            timeouts, budget, ..
        } = self.context;
        let usual = match budget.load() {
            Load::Usual => timeouts.write,
            Load::High | Load::Full => timeouts.write.min(timeouts.write_under_load),
        };
        let longer = self.session.write_timeout();
        longer.map_or(usual, |longer| longer.max(usual))
    }

    /// Counts what the connection holds while it waits for its peer.
    fn hold_waiting(&mut self) {
        let octets = self.buffered();
        let exceeds_share = self.handler.exceeds_share(octets);
        self.share.hold_waiting(octets, exceeds_share);
    }

    /// The octets that the connection holds in memory between two inputs.
    fn buffered(&self) -> usize {
        let inside = self
            .session
            .buffered()
            .saturating_add(self.handler.buffered());
        inside.saturating_add(self.link.buffered())
    }

    /// Waits for the peer, the deadline, or a change of the shutdown or the load. A read is tried
    /// before the timer is, since it is the most frequent event; these changes come first, so a
    /// peer that never pauses cannot hold up the shutdown.
    async fn wait(&mut self, until: Option<Moment>) -> Event {
        self.yield_if_due().await;
        self.link.rest();
        self.hold_waiting();
        poll_fn(|cx| self.poll_event(cx, until)).await
    }

    fn poll_event(&mut self, cx: &mut Context<'_>, until: Option<Moment>) -> Poll<Event> {
        if let Some(change) = self.state_receiver.next_change() {
            return Poll::Ready(Event::StateChange(change));
        }
        if self.handler.poll_revoked(cx).is_ready() {
            return Poll::Ready(Event::Revoked);
        }
        let (clock, session) = (&self.context.clock, &mut self.session);
        let received = self.link.poll_receive(cx, |bytes| {
            session.tick(clock.now());
            session.receive(bytes);
        });
        match received {
            Poll::Ready(Err(error)) if self.is_certificate_pending => {
                self.cause = Some(error);
                return Poll::Ready(Event::PeerClosed);
            }
            Poll::Ready(Ok(0) | Err(_)) => return Poll::Ready(Event::PeerClosed),
            Poll::Ready(Ok(_)) => return Poll::Ready(Event::Received),
            Poll::Pending => {}
        }
        if until.is_some_and(|until| self.timer.poll(cx, until).is_ready()) {
            return Poll::Ready(Event::DeadlineOver);
        }
        if self.handler.poll_changed(cx).is_ready() {
            return Poll::Ready(Event::Changed);
        }
        self.state_receiver.poll(cx).map(Event::StateChange)
    }

    async fn start_tls(&mut self) -> Result<(), CloseReason> {
        self.flush().await?;
        let shaken = match self.side {
            Side::Server(None) => {
                let text = "a session asked for TLS where there is none";
                self.cause = Some(io::Error::other(text));
                return Err(CloseReason::Fault);
            }
            Side::Server(Some(service)) => self.shake_hands(|io| service.accept(io)).await,
            Side::Client(tls, server) => self.shake_hands(|io| tls.connect(io, server)).await,
        };
        match shaken {
            Ok(parameters) => {
                self.tick();
                self.is_certificate_pending = parameters.is_certificate_requested;
                self.session.tls_started(parameters);
                Ok(())
            }
            Err(error) => {
                self.cause = Some(error);
                Err(CloseReason::TlsFailed)
            }
        }
    }

    async fn shake_hands<S, F>(
        &mut self,
        handshake: impl FnOnce(IO) -> F,
    ) -> io::Result<TlsParameters>
    where
        S: Into<TlsStream<IO>>,
        F: Future<Output = io::Result<(S, TlsParameters)>>,
    {
        let DriverContext {
            clock, timeouts, ..
        } = self.context;
        let deadline = clock.now().after(timeouts.handshake);
        let shaking = self.link.start_tls(handshake);
        let shaken = self.timer.within(deadline, shaking).await;
        shaken.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into()))
    }

    /// Closes the connection. Closing a socket with unread input resets the connection, and the
    /// peer may never see the last reply. So if the peer did not expect the end, its input is read
    /// and discarded for a moment.
    async fn close(&mut self, reason: CloseReason) {
        let lingers = matches!(
            reason,
            CloseReason::Abuse | CloseReason::Stopped | CloseReason::Revoked | CloseReason::Fault
        );
        if !lingers && !self.link.is_under_tls() {
            return;
        }
        let DriverContext {
            clock, timeouts, ..
        } = self.context;
        let deadline = clock.now().after(timeouts.linger);
        let link = &mut self.link;
        let linger = async {
            poll_fn(|cx| link.poll_shutdown(cx)).await?;
            while lingers && poll_fn(|cx| link.poll_receive(cx, |_| {})).await? > 0 {}
            io::Result::Ok(())
        };
        // The connection is closed in any case.
        let _ = self.timer.within(deadline, linger).await;
    }

    fn tick(&mut self) {
        self.session.tick(self.context.clock.now());
    }
}

#[cfg(test)]
mod tests;
