//! The SMTP load: one loop per connection, which creates a mail, sends it, and records the outcome.
//!
//! Pipelined, a mail costs one write and one or two reads: the body is followed directly by the
//! envelope of the next mail, if that is due.

use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use crate::arrivals::OperationPermit;
use crate::cli::SmtpArgs;
use crate::clock;
use crate::ledger::{DeliveryOutcome, LedgerWriter};
use crate::mailboxes::Mailboxes;
use crate::message::{Framing, MessageTemplate, MessageToken, OutgoingMessage};
use crate::random::Random;
use crate::smtp::client::{self, FailedStep, SmtpClient, at};
use crate::wire::{ConnectOptions, DialogueError};
use crate::workers::{self, RunResult, Worker};

/// Pause after a failure of the connection.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);

/// The state that the connections of a run share.
#[derive(Debug)]
struct SmtpRun {
    args: SmtpArgs,
    connect_options: ConnectOptions,
    mailboxes: Mailboxes,
    template: MessageTemplate,
    run: u64,
}

/// Delivers mails according to the arguments.
pub(crate) fn deliver(args: SmtpArgs) -> Result<RunResult> {
    let mailboxes = Mailboxes::new(&args.to, args.first, args.users, args.pick)?;
    let now = clock::unix_micros();
    let workers = args.load.workers();
    let template = MessageTemplate::new(&args.from, args.content, args.load.seed, now / 1_000_000);
    let mut ledger = args
        .ledger
        .as_deref()
        .map(LedgerWriter::append_to)
        .transpose()?;
    if let Some(ledger) = &mut ledger {
        ledger.run(now);
        ledger.flush().context("cannot write the ledger")?;
    }
    let connect_options = args.load.target.connect_options();
    let smtp_run = Arc::new(SmtpRun {
        args,
        connect_options,
        mailboxes,
        template,
        run: now,
    });
    workers::run(&workers, ledger.as_ref(), move |worker, number| {
        Sender::new(Arc::clone(&smtp_run), worker, number).work()
    })
}

/// One connection of the load.
struct Sender {
    smtp_run: Arc<SmtpRun>,
    worker: Rc<Worker>,
    client: Option<SmtpClient>,
    /// The number of the next target.
    turn: usize,
    /// Mails that this connection delivered.
    carried: u64,
    mail: OutgoingMessage,
    next: OutgoingMessage,
    next_mail: NextMail,
    accepted: Vec<usize>,
}

/// The state of the next mail.
#[derive(Debug, Clone, Copy)]
enum NextMail {
    Nothing,
    /// The mail's scheduled time is not reached yet.
    Permitted(OperationPermit),
    /// The mail is created, and its envelope was sent.
    Announced {
        permit: OperationPermit,
    },
}

/// An attempt that ended without a 250.
#[derive(Debug)]
struct FailedAttempt {
    failed_step: FailedStep,
    /// Whether the server may have accepted the mail.
    was_body_sent: bool,
}

impl Sender {
    fn new(smtp_run: Arc<SmtpRun>, worker: Rc<Worker>, number: usize) -> Self {
        Self {
            smtp_run,
            worker,
            client: None,
            turn: number,
            carried: 0,
            mail: OutgoingMessage::default(),
            next: OutgoingMessage::default(),
            next_mail: NextMail::Nothing,
            accepted: Vec::new(),
        }
    }

    async fn work(mut self) {
        loop {
            let (start, is_announced) =
                match std::mem::replace(&mut self.next_mail, NextMail::Nothing) {
                    NextMail::Announced { permit } => {
                        std::mem::swap(&mut self.mail, &mut self.next);
                        (permit.due.unwrap_or_else(clock::now), self.client.is_some())
                    }
                    NextMail::Permitted(permit) => match self.begin(permit).await {
                        Some(start) => (start, false),
                        None => break,
                    },
                    NextMail::Nothing => {
                        let Some(permit) = self.worker.arrivals().take() else {
                            break;
                        };
                        let Some(start) = self.begin(permit).await else {
                            break;
                        };
                        (start, false)
                    }
                };
            self.deliver(start, is_announced).await;
        }
        self.hang_up().await;
    }

    async fn begin(&mut self, permit: OperationPermit) -> Option<Instant> {
        let start = self.worker.arrivals().wait(&permit).await?;
        self.smtp_run.draft(&mut self.mail, permit.number);
        Some(start)
    }

    /// Sends the mail, and repeats it if retries are enabled and can help.
    async fn deliver(&mut self, start: Instant, mut is_announced: bool) {
        let mut attempts_left = self.smtp_run.args.retry;
        loop {
            let Err(failed_attempt) = self.attempt(is_announced).await else {
                return self.succeed(start);
            };
            is_announced = false;
            let is_worth_it = self.enter(&failed_attempt);
            if matches!(
                failed_attempt.failed_step.failure,
                DialogueError::Impossible(_)
            ) {
                return;
            }
            if attempts_left == 0 || !is_worth_it || self.worker.arrivals().is_stopped() {
                self.worker.fail();
                return;
            }
            attempts_left -= 1;
            self.worker.stats().count("retries", 1);
            tokio::time::sleep(RECONNECT_DELAY).await;
        }
    }

    fn succeed(&mut self, start: Instant) {
        let taken = clock::now().duration_since(start);
        let copies = self.accepted.len() as u64;
        let mut stats = self.worker.stats();
        stats.time("mail", taken);
        let since = start.duration_since(self.worker.arrivals().begin());
        stats.time_in_minute(since.as_secs() / 60, taken);
        stats.count("mails", 1);
        stats.count("copies", copies);
        stats.count("octets", self.mail.size() as u64);
        drop(stats);
        self.worker.succeed();
        self.enter_fate(DeliveryOutcome::Acknowledged);
    }

    /// Records a failed attempt; returns whether another one could succeed.
    fn enter(&mut self, failed_attempt: &FailedAttempt) -> bool {
        self.worker.stats().fail(
            failed_attempt.failed_step.stage,
            &failed_attempt.failed_step.failure,
        );
        let outcome = match &failed_attempt.failed_step.failure {
            DialogueError::Impossible(reason) => {
                self.worker.give_up(reason.clone());
                return false;
            }
            DialogueError::Refused { code, .. } if *code >= 500 => DeliveryOutcome::Refused,
            _ => DeliveryOutcome::Uncertain,
        };
        if failed_attempt.was_body_sent {
            let what = if outcome == DeliveryOutcome::Refused {
                "refused"
            } else {
                "uncertain"
            };
            self.worker.stats().count(what, 1);
            self.enter_fate(outcome);
        }
        outcome == DeliveryOutcome::Uncertain
    }

    fn enter_fate(&self, outcome: DeliveryOutcome) {
        self.worker.enter(|ledger| {
            ledger.sent(
                outcome,
                &self.mail,
                &self.accepted,
                &self.smtp_run.mailboxes,
            );
        });
    }

    /// Tries once to send the mail, on the open connection or a new one.
    async fn attempt(&mut self, is_announced: bool) -> Result<(), FailedAttempt> {
        self.accepted.clear();
        let mut client = match self.client.take() {
            Some(client) => client,
            None => self.connect().await?,
        };
        let result = self.exchange(&mut client, is_announced).await;
        let is_usable = match &result {
            Ok(()) => true,
            Err(failed_attempt) => failed_attempt.failed_step.failure.leaves_connection(),
        };
        self.carried += 1;
        let limit = self
            .smtp_run
            .args
            .per_connection
            .filter(|_| !self.is_next_announced());
        if is_usable && limit.is_none_or(|limit| self.carried < limit) {
            self.client = Some(client);
        } else {
            // If the next envelope was sent on this connection, it is sent again on the next one.
            self.part(client, is_usable).await;
        }
        result
    }

    async fn connect(&mut self) -> Result<SmtpClient, FailedAttempt> {
        let before = clock::now();
        let opened = client::open(
            &self.smtp_run.connect_options,
            self.turn,
            &self.smtp_run.args,
        )
        .await;
        self.turn = self.turn.wrapping_add(1);
        self.carried = 0;
        match opened {
            Ok(client) => {
                self.worker
                    .stats()
                    .time("connect", clock::now().duration_since(before));
                self.worker.stats().count("connections", 1);
                Ok(client)
            }
            Err(failed_step) => {
                tokio::time::sleep(RECONNECT_DELAY).await;
                Err(not_sent(failed_step))
            }
        }
    }

    async fn exchange(
        &mut self,
        client: &mut SmtpClient,
        is_announced: bool,
    ) -> Result<(), FailedAttempt> {
        let smtp_run = Arc::clone(&self.smtp_run);
        match (smtp_run.args.bdat, smtp_run.args.pipeline) {
            (true, true) => return self.chunk_pipelined(client, &smtp_run).await,
            (true, false) => return self.chunk_in_turns(client, &smtp_run).await,
            (false, _) => {}
        }
        let offered = if smtp_run.args.pipeline {
            if !is_announced {
                smtp_run.announce(client, &self.mail);
                client.wire.command(&["DATA"]);
            }
            self.envelope_pipelined(client).await
        } else {
            match self.envelope_in_turns(client, &smtp_run).await {
                Ok(()) => client.ask(&["DATA"], 354, "DATA").await,
                refused => refused,
            }
        };
        if let Err(failed_step) = offered {
            return Err(not_sent(settle(client, failed_step).await));
        }
        smtp_run
            .template
            .write(&self.mail, Framing::Dotted, &mut client.wire.out);
        self.announce_next(client);
        self.finish(client).await
    }

    /// RFC 2920: MAIL, all RCPT and DATA in one write.
    async fn envelope_pipelined(&mut self, client: &mut SmtpClient) -> Result<(), FailedStep> {
        if !client.wire.out.is_empty() {
            client.flush("MAIL").await?;
        }
        let from = client.reply("MAIL").await;
        let to = self.read_recipients(client, from).await?;
        match (client.expect(354, "DATA").await, to) {
            (Ok(()), Ok(())) => Ok(()),
            (Ok(()), Err(failed_step)) => {
                // No recipient was accepted, but the server still waits for a body. RFC 2920 3.1.
                client.wire.out.extend_from_slice(b".\r\n");
                client.flush("DATA").await?;
                match client.reply("DATA").await {
                    Ok(_)
                    | Err(FailedStep {
                        failure: DialogueError::Refused { .. },
                        ..
                    }) => Err(failed_step),
                    Err(other) => Err(other),
                }
            }
            (Err(refused), to) if refused.failure.leaves_connection() => {
                Err(to.err().unwrap_or(refused))
            }
            (Err(lost), _) => Err(lost),
        }
    }

    async fn envelope_in_turns(
        &mut self,
        client: &mut SmtpClient,
        smtp_run: &SmtpRun,
    ) -> Result<(), FailedStep> {
        smtp_run.write_mail(client, &self.mail);
        client.flush("MAIL").await?;
        client.reply("MAIL").await?;
        let mut refusal = None;
        for index in 0..self.mail.recipients().len() {
            smtp_run.write_recipient(client, &self.mail, index);
            client.flush("RCPT").await?;
            self.read_recipient(client, index, &mut refusal).await?;
        }
        match refusal.filter(|_| self.accepted.is_empty()) {
            Some(refusal) => Err(refusal),
            None => Ok(()),
        }
    }

    /// RFC 3030: the whole mail in one write.
    async fn chunk_pipelined(
        &mut self,
        client: &mut SmtpClient,
        smtp_run: &SmtpRun,
    ) -> Result<(), FailedAttempt> {
        smtp_run.announce(client, &self.mail);
        smtp_run.write_chunk(client, &self.mail);
        let to = match self.send_chunk(client).await {
            Ok(to) => to,
            Err(failed_step) => {
                // It is unknown which recipients were accepted: it may have been all of them.
                self.accepted.clear();
                self.accepted.extend(self.mail.recipients());
                return Err(maybe_sent(failed_step));
            }
        };
        match (self.read_acceptance(client).await, to) {
            (Err(refused), Err(failed_step)) if refused.failure.leaves_connection() => {
                Err(not_sent(settle(client, failed_step).await))
            }
            (Err(failed_step), _) | (Ok(()), Err(failed_step)) => Err(maybe_sent(failed_step)),
            (Ok(()), Ok(())) => Ok(()),
        }
    }

    async fn send_chunk(
        &mut self,
        client: &mut SmtpClient,
    ) -> Result<Result<(), FailedStep>, FailedStep> {
        client.flush("body").await?;
        let from = client.reply("MAIL").await;
        self.read_recipients(client, from).await
    }

    async fn chunk_in_turns(
        &mut self,
        client: &mut SmtpClient,
        smtp_run: &SmtpRun,
    ) -> Result<(), FailedAttempt> {
        if let Err(failed_step) = self.envelope_in_turns(client, smtp_run).await {
            return Err(not_sent(settle(client, failed_step).await));
        }
        smtp_run.write_chunk(client, &self.mail);
        client.flush("body").await.map_err(maybe_sent)?;
        self.read_acceptance(client).await.map_err(maybe_sent)
    }

    /// Reads the answers to all RCPT. The outer error ends the connection, the inner one the mail.
    async fn read_recipients(
        &mut self,
        client: &mut SmtpClient,
        from: Result<u16, FailedStep>,
    ) -> Result<Result<(), FailedStep>, FailedStep> {
        let mut refusal = match from {
            Ok(_) => None,
            Err(failed_step) if failed_step.failure.leaves_connection() => Some(failed_step),
            Err(failed_step) => return Err(failed_step),
        };
        for index in 0..self.mail.recipients().len() {
            self.read_recipient(client, index, &mut refusal).await?;
        }
        Ok(match refusal.filter(|_| self.accepted.is_empty()) {
            Some(refusal) => Err(refusal),
            None => Ok(()),
        })
    }

    async fn read_recipient(
        &mut self,
        client: &mut SmtpClient,
        index: usize,
        refusal: &mut Option<FailedStep>,
    ) -> Result<(), FailedStep> {
        match client.reply("RCPT").await {
            Ok(_) => self.accepted.extend(self.mail.recipients().get(index)),
            Err(failed_step) if failed_step.failure.leaves_connection() => {
                self.worker.stats().count("recipients refused", 1);
                refusal.get_or_insert(failed_step);
            }
            Err(failed_step) => return Err(failed_step),
        }
        Ok(())
    }

    /// Adds the next envelope after the body, if one can be sent now.
    fn announce_next(&mut self, client: &mut SmtpClient) {
        let args = &self.smtp_run.args;
        if !args.pipeline || args.retry > 0 || args.per_connection.is_some() {
            return;
        }
        let Some(permit) = self.worker.arrivals().take() else {
            return;
        };
        if permit.due.is_some_and(|due| due > clock::now()) {
            self.next_mail = NextMail::Permitted(permit);
            return;
        }
        self.smtp_run.draft(&mut self.next, permit.number);
        self.smtp_run.announce(client, &self.next);
        client.wire.command(&["DATA"]);
        self.next_mail = NextMail::Announced { permit };
    }

    fn is_next_announced(&self) -> bool {
        matches!(self.next_mail, NextMail::Announced { .. })
    }

    /// Sends the body and waits for its final answer.
    async fn finish(&mut self, client: &mut SmtpClient) -> Result<(), FailedAttempt> {
        client.flush("body").await.map_err(maybe_sent)?;
        self.read_acceptance(client).await.map_err(maybe_sent)
    }

    async fn read_acceptance(&self, client: &mut SmtpClient) -> Result<(), FailedStep> {
        let sent = clock::now();
        client.expect(250, "body").await?;
        let taken = clock::now().duration_since(sent);
        self.worker.stats().time("accept", taken);
        Ok(())
    }

    async fn part(&self, mut client: SmtpClient, is_usable: bool) {
        if is_usable && client.ask(&["QUIT"], 221, "QUIT").await.is_ok() {
            client.wire.closed().await;
        }
    }

    async fn hang_up(&mut self) {
        if let Some(client) = self.client.take() {
            self.part(client, true).await;
        }
    }
}

impl SmtpRun {
    fn draft(&self, draft: &mut OutgoingMessage, number: u64) {
        let mut random = Random::of_item(self.args.load.seed, number);
        let wanted = self.args.recipients.draw(&mut random);
        let recipients = draft.recipients_mut();
        self.mailboxes
            .choose_several(number, wanted, &mut random, recipients);
        let size = self.args.size.draw(&mut random);
        self.template.draft(
            draft,
            MessageToken {
                run: self.run,
                number,
            },
            &self.mailboxes,
            size,
        );
    }

    fn announce(&self, client: &mut SmtpClient, mail: &OutgoingMessage) {
        self.write_mail(client, mail);
        for index in 0..mail.recipients().len() {
            self.write_recipient(client, mail, index);
        }
    }

    fn write_mail(&self, client: &mut SmtpClient, mail: &OutgoingMessage) {
        if client.takes_size {
            let size = mail.size().to_string();
            client
                .wire
                .command(&["MAIL FROM:<", &self.args.from, "> SIZE=", &size]);
        } else {
            client.wire.command(&["MAIL FROM:<", &self.args.from, ">"]);
        }
    }

    fn write_chunk(&self, client: &mut SmtpClient, mail: &OutgoingMessage) {
        client
            .wire
            .command(&["BDAT ", &mail.size().to_string(), " LAST"]);
        self.template
            .write(mail, Framing::Chunk, &mut client.wire.out);
    }

    fn write_recipient(&self, client: &mut SmtpClient, mail: &OutgoingMessage, index: usize) {
        let name = mail
            .recipients()
            .get(index)
            .map_or("", |mailbox| self.mailboxes.name(*mailbox));
        client.wire.command(&["RCPT TO:<", name, ">"]);
    }
}

impl DialogueError {
    /// Whether the connection can still be used: the answer was negative, but not 421.
    fn leaves_connection(&self) -> bool {
        matches!(self, Self::Refused { code, .. } if *code != 421)
    }
}

fn not_sent(failed_step: FailedStep) -> FailedAttempt {
    FailedAttempt {
        failed_step,
        was_body_sent: false,
    }
}

fn maybe_sent(failed_step: FailedStep) -> FailedAttempt {
    FailedAttempt {
        failed_step,
        was_body_sent: true,
    }
}

/// Ends the transaction of a refused mail; returns the reason, or the error if that failed, too.
async fn settle(client: &mut SmtpClient, failed_step: FailedStep) -> FailedStep {
    if !failed_step.failure.leaves_connection() {
        return failed_step;
    }
    match client.ask(&["RSET"], 250, "RSET").await {
        Ok(()) => failed_step,
        Err(FailedStep { failure, .. }) if failure.leaves_connection() => {
            at("RSET")(DialogueError::Garbled("RSET was refused".into()))
        }
        Err(lost) => lost,
    }
}
