//! The keeper: a small process that runs beside the nodes.
//!
//! It carries the link between the nodes, and it ends the cluster when the process ends for which
//! the cluster was started. A test that is killed cannot clean up, and its nodes, whose parent has
//! ended, would keep running.

use std::fs::OpenOptions;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::tail;
use serde::{Deserialize, Serialize};

use super::cluster;
use super::deadline::{Attempt, wait};
use super::layout::Layout;
use super::link::{self, Link};
use super::place::Place;
use super::process::Process;
use super::shaper::Shape;

/// The command with which this program starts itself as a keeper.
pub(super) const VERB: &str = "keep";

/// Time limit for the keeper to bind six addresses on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(20);

/// Time limit for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// How often the keeper checks whether its owner still runs.
const OWNER_POLL_INTERVAL: Duration = Duration::from_millis(300);

/// The process for which a cluster runs, if there is one.
pub(super) type Owner = Option<Process>;

#[derive(Serialize, Deserialize)]
enum Request {
    State,
    Cut(Vec<usize>),
    Slow(Shape),
}

/// The answer to each request.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct LinkState {
    /// The nodes that are cut off.
    pub(super) away: Vec<usize>,
    pub(super) shape: Shape,
    /// Bytes between the data centers since the start, in both directions.
    pub(super) bytes: u64,
}

/// Starts the keeper, and waits until it answers.
pub(super) fn start(place: &Place, layout: Layout, owner: Owner) -> Result<()> {
    let folder = place.keeper();
    std::fs::create_dir_all(folder.path())?;
    let log = OpenOptions::new()
        .create(true)
        .append(true)
        .open(folder.log())?;
    // Not by its path: cargo may have replaced the file since this program started.
    let program = "/proc/self/exe";
    let owner = owner.map_or(0, |owner| owner.id).to_string();
    let net = place.net.0.to_string();
    let keeper = Command::new(program)
        .args(["cassandra", VERB, "--net", &net, &layout.name(), &owner])
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0)
        .spawn()
        .context("failed to start the keeper")?;
    let process = Process::find(keeper.id());
    let process = process.with_context(|| ended(place))?;
    process.write(&folder.process())?;
    wait("the keeper", START_TIMEOUT, || look(place, process))
}

fn look(place: &Place, keeper: Process) -> Result<Attempt> {
    if !keeper.is_alive() {
        bail!("{}", ended(place));
    }
    Ok(Attempt::of(state(place)))
}

fn ended(place: &Place) -> String {
    let log = place.keeper().log();
    format!("the keeper ended:\n{}", tail(&log))
}

/// The running keeper.
pub(super) fn find(place: &Place) -> Option<Process> {
    Process::read(&place.keeper().process())
}

/// The nodes that are cut off.
pub(super) fn away(place: &Place) -> Result<Vec<usize>> {
    Ok(state(place)?.away)
}

pub(super) fn state(place: &Place) -> Result<LinkState> {
    ask(place, &Request::State)
}

/// Sets the delay and the rate between the data centers.
pub(super) fn slow(place: &Place, shape: Shape) -> Result<()> {
    ask(place, &Request::Slow(shape)).map(drop)
}

/// Cuts these nodes off from the others; without nodes, ends the cut.
pub(super) fn cut(place: &Place, nodes: &[usize]) -> Result<()> {
    ask(place, &Request::Cut(nodes.to_vec())).map(drop)
}

/// Sends one line of JSON to the keeper, and reads its answer.
fn ask(place: &Place, request: &Request) -> Result<LinkState> {
    let (_folder, path) = socket(place)?;
    let mut stream = UnixStream::connect(path).context("no keeper answers")?;
    stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    writeln!(stream, "{}", serde_json::to_string(request)?)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    serde_json::from_str(&answer).with_context(|| format!("the keeper answers: {answer}"))
}

/// The path of the socket through its open folder. The name of a socket has at most 107 bytes, and
/// the paths of checkouts may be longer.
fn socket(place: &Place) -> Result<(std::fs::File, PathBuf)> {
    use std::os::fd::AsRawFd as _;
    let folder = std::fs::File::open(place.keeper().path())?;
    let path = format!("/proc/self/fd/{}/socket", folder.as_raw_fd());
    Ok((folder, path.into()))
}

/// Runs as the keeper, until its owner ends or it is told to end.
pub(super) fn keep(place: &Place, layout: Layout, owner: u32) -> Result<()> {
    let owner = (owner != 0).then(|| Process::find(owner).context("the owner has ended"));
    let owner = owner.transpose()?;
    let link = Arc::new(Link::new(layout));
    if layout.is_linked() {
        link::listen(&link, place.net)?;
    }
    let (_folder, path) = socket(place)?;
    drop(std::fs::remove_file(&path));
    let listener = UnixListener::bind(&path).context("failed to listen for commands")?;
    std::thread::spawn(move || answer(&link, &listener));
    while owner.is_none_or(Process::is_alive) {
        std::thread::sleep(OWNER_POLL_INTERVAL);
    }
    cluster::end_for_lost_owner(place)
}

fn answer(link: &Link, listener: &UnixListener) {
    for stream in listener.incoming().flatten() {
        // If the client did not wait for the answer, it does not need the error either.
        drop(answer_one(link, stream));
    }
}

fn answer_one(link: &Link, mut stream: UnixStream) -> Result<()> {
    stream.set_read_timeout(Some(ANSWER_TIMEOUT))?;
    let mut line = String::new();
    BufReader::new(&stream).read_line(&mut line)?;
    match serde_json::from_str(&line)? {
        Request::State => (),
        Request::Cut(nodes) => link.cut(&nodes),
        Request::Slow(shape) => link.shaper().shape = shape,
    }
    let (away, shaper) = (link.away(), link.shaper());
    let state = LinkState {
        away,
        shape: shaper.shape,
        bytes: shaper.bytes,
    };
    drop(shaper);
    Ok(writeln!(stream, "{}", serde_json::to_string(&state)?)?)
}
