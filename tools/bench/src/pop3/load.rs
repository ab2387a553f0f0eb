//! The POP3 load: one session after the other, each on a new connection, as clients do.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};

use crate::arrivals::OperationPermit;
use crate::cli::{Mode, Pop3Args};
use crate::clock;
use crate::ledger::{LedgerWriter, RemovalOutcome};
use crate::mailboxes::Mailboxes;
use crate::message::{Examination, MessageToken, examine, own_token};
use crate::pop3::client::{FailedStep, ListedMessage, Pop3Client, unstuff};
use crate::random::Random;
use crate::wire::{ConnectOptions, DialogueError};
use crate::workers::{self, RunResult, Worker};

/// Pause after a failure of the connection.
const RECONNECT_DELAY: Duration = Duration::from_millis(100);
/// Messages whose commands are sent at once when pipelining.
const PIPELINE_DEPTH: usize = 32;

/// The state that the connections of a run share.
#[derive(Debug)]
struct Pop3Run {
    args: Pop3Args,
    connect_options: ConnectOptions,
    mailboxes: Mailboxes,
}

/// A message that was marked as deleted: its token and unique ID.
type DeletedMessage = (MessageToken, String);

/// Runs POP3 sessions according to the arguments.
pub(crate) fn visit(args: Pop3Args) -> Result<RunResult> {
    if args.mode == Mode::Remove && args.ledger.is_some() {
        bail!("--mode remove reads nothing, so it cannot say to a ledger what it removed");
    }
    let mailboxes = Mailboxes::new(&args.names, args.first, args.users, args.pick)?;
    let mut workers = args.load.workers();
    if workers.plan.duration.is_none() && workers.plan.count.is_none() {
        workers.plan.count = Some(mailboxes.len() as u64);
    }
    let ledger = args
        .ledger
        .as_deref()
        .map(LedgerWriter::append_to)
        .transpose()?;
    let connect_options = args.load.target.connect_options();
    let pop3_run = Arc::new(Pop3Run {
        args,
        connect_options,
        mailboxes,
    });
    workers::run(&workers, ledger.as_ref(), move |worker, number| {
        work(Arc::clone(&pop3_run), worker, number)
    })
}

async fn work(pop3_run: Arc<Pop3Run>, worker: Rc<Worker>, number: usize) {
    let mut turn = number;
    while let Some(permit) = worker.arrivals().take() {
        let Some(start) = worker.arrivals().wait(&permit).await else {
            break;
        };
        let visited = session(&pop3_run, &worker, turn, &permit).await;
        turn = turn.wrapping_add(1);
        match visited {
            Ok(()) => {
                worker
                    .stats()
                    .time("session", clock::now().duration_since(start));
                worker.stats().count("sessions", 1);
                worker.succeed();
            }
            Err(FailedStep {
                failure: DialogueError::Impossible(reason),
                ..
            }) => worker.give_up(reason),
            Err(broken) => {
                worker.stats().fail(broken.stage, &broken.failure);
                worker.fail();
                tokio::time::sleep(RECONNECT_DELAY).await;
            }
        }
    }
}

async fn session(
    pop3_run: &Pop3Run,
    worker: &Worker,
    turn: usize,
    permit: &OperationPermit,
) -> Result<(), FailedStep> {
    let mut random = Random::of_item(pop3_run.args.load.seed, permit.number);
    let name = pop3_run
        .mailboxes
        .name(pop3_run.mailboxes.choose(permit.number, &mut random));
    let before = clock::now();
    let mut client =
        Pop3Client::open(&pop3_run.connect_options, turn, &pop3_run.args.login).await?;
    worker
        .stats()
        .time("connect", clock::now().duration_since(before));
    match pop3_run.args.mode {
        Mode::Poll | Mode::Stat if pop3_run.args.login.pipeline => {
            glance_pipelined(pop3_run, worker, &mut client, name).await?;
        }
        Mode::Poll | Mode::Stat => glance(pop3_run, worker, &mut client, name).await?,
        Mode::Retrieve | Mode::Drain => fetch(pop3_run, worker, &mut client, name).await?,
        Mode::Remove => remove(pop3_run, worker, &mut client, name).await?,
    }
    client.wire.closed().await;
    Ok(())
}

async fn glance(
    pop3_run: &Pop3Run,
    worker: &Worker,
    client: &mut Pop3Client,
    name: &str,
) -> Result<(), FailedStep> {
    let before = clock::now();
    client.log_in(&pop3_run.args.login, name).await?;
    worker
        .stats()
        .time("login", clock::now().duration_since(before));
    client.send("STAT", "STAT").await?;
    let (messages, _) = client.read_stat().await?;
    worker
        .stats()
        .time("login to STAT", clock::now().duration_since(before));
    worker.stats().count("listed", messages);
    if pop3_run.args.mode == Mode::Poll {
        client.send("UIDL", "UIDL").await?;
        client.count_listing("UIDL").await?;
    }
    client.quit().await
}

/// Sends the whole session in one write, the cheapest possible session.
async fn glance_pipelined(
    pop3_run: &Pop3Run,
    worker: &Worker,
    client: &mut Pop3Client,
    name: &str,
) -> Result<(), FailedStep> {
    client.write_login(&pop3_run.args.login, name);
    client.wire.command(&["STAT"]);
    if pop3_run.args.mode == Mode::Poll {
        client.wire.command(&["UIDL"]);
    }
    client.wire.command(&["QUIT"]);
    client.flush("USER").await?;
    client.read_login().await?;
    let (messages, _) = client.read_stat().await?;
    worker.stats().count("listed", messages);
    if pop3_run.args.mode == Mode::Poll {
        client.count_listing("UIDL").await?;
    }
    client.ok("QUIT").await.map(|_| ())
}

async fn fetch(
    pop3_run: &Pop3Run,
    worker: &Worker,
    client: &mut Pop3Client,
    name: &str,
) -> Result<(), FailedStep> {
    let before = clock::now();
    client.log_in(&pop3_run.args.login, name).await?;
    worker
        .stats()
        .time("login", clock::now().duration_since(before));
    let listed = client.list().await?;
    worker.stats().count("listed", listed.len() as u64);
    let (mut deleted, mut text) = (Vec::new(), Vec::new());
    let window = if pop3_run.args.login.pipeline {
        PIPELINE_DEPTH
    } else {
        1
    };
    for messages in listed.chunks(window) {
        let deleted = (pop3_run.args.mode == Mode::Drain).then_some(&mut deleted);
        retrieve(worker, client, messages, deleted, &mut text).await?;
    }
    let before = clock::now();
    // From here on the server may remove messages; a session that ended before QUIT removes none.
    // RFC 1939 6.
    let left = client.quit().await;
    worker
        .stats()
        .time("QUIT", clock::now().duration_since(before));
    let how = if left.is_ok() {
        RemovalOutcome::Certain
    } else {
        RemovalOutcome::Uncertain
    };
    let what = if left.is_ok() {
        "removed"
    } else {
        "maybe removed"
    };
    worker.stats().count(what, deleted.len() as u64);
    worker.enter(|ledger| {
        for (token, uid) in &deleted {
            ledger.removed(how, name, *token, uid);
        }
    });
    left
}

async fn remove(
    pop3_run: &Pop3Run,
    worker: &Worker,
    client: &mut Pop3Client,
    name: &str,
) -> Result<(), FailedStep> {
    client.log_in(&pop3_run.args.login, name).await?;
    let listed = client.list().await?;
    worker.stats().count("listed", listed.len() as u64);
    let window = if pop3_run.args.login.pipeline {
        PIPELINE_DEPTH
    } else {
        1
    };
    for messages in listed.chunks(window) {
        for message in messages {
            client.write_delete(message);
        }
        client.flush("DELE").await?;
        for _ in messages {
            client.ok("DELE").await?;
        }
    }
    let before = clock::now();
    client.quit().await?;
    worker
        .stats()
        .time("QUIT", clock::now().duration_since(before));
    worker.stats().count("removed", listed.len() as u64);
    Ok(())
}

/// Sends RETR for these messages and, if `deleted` is given, DELE. Checks every message of this
/// program.
async fn retrieve(
    worker: &Worker,
    client: &mut Pop3Client,
    messages: &[ListedMessage],
    mut deleted: Option<&mut Vec<DeletedMessage>>,
    text: &mut Vec<u8>,
) -> Result<(), FailedStep> {
    let is_pipelined = messages.len() > 1;
    for message in messages {
        client.write_retrieve(message);
        if is_pipelined && deleted.is_some() {
            client.write_delete(message);
        }
    }
    client.flush("RETR").await?;
    for message in messages {
        let travelled = client.read_message().await?;
        worker.stats().count("messages", 1);
        worker.stats().count("octets", travelled.len() as u64);
        unstuff(travelled, text);
        let token = own_token(text);
        if let Examination::Corrupt(token) = examine(text) {
            worker.stats().count("corrupt", 1);
            worker.stats().fail(
                "RETR",
                &DialogueError::Garbled(format!("{token} is corrupt")),
            );
            worker.fail();
        }
        if let Some(deleted) = deleted.as_deref_mut() {
            if !is_pipelined {
                client.write_delete(message);
                client.flush("DELE").await?;
            }
            client.ok("DELE").await?;
            deleted.extend(token.map(|token| (token, message.uid.clone())));
        }
    }
    Ok(())
}
