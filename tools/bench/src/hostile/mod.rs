//! Hostile load: attacks as on the open network, while a normal client, the neighbour, delivers and
//! fetches mail.
//!
//! In each scene, attackers repeat one thing until the scene is over; the neighbour delivers and
//! polls all the time, in a thread of its own. Then all attackers disconnect, and the server has to
//! release what it used for them: sockets, sessions, memory.
//!
//! Everything is bounded: attackers, seconds, waits. It attacks only loopback addresses.

mod monitor;
mod neighbour;
mod peer;
mod scenes;

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use serde::Serialize;
use tokio::runtime;
use tokio::task::{JoinSet, LocalSet};

use crate::clock;
use crate::wire::ConnectOptions;
use monitor::{ServerMonitor, ServerUsage};
use neighbour::{Neighbour, NeighbourResult};
use peer::AttackTargets;
use scenes::AttackScene;

/// What is attacked, and how hard.
#[derive(Debug, Args)]
pub(crate) struct HostileArgs {
    /// The SMTP port, a loopback address, with STARTTLS for what needs TLS.
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub(crate) smtp: SocketAddr,
    /// The POP3 port, passwords in clear.
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub(crate) pop3: SocketAddr,
    /// The address of /metrics; without it, sessions are not counted.
    #[arg(long, value_name = "ADDRESS:PORT")]
    pub(crate) readings: Option<SocketAddr>,
    /// The mailbox of the neighbour; everything in it is removed.
    #[arg(long)]
    pub(crate) neighbour: String,
    /// Mailboxes whose passwords the attackers know.
    #[arg(long, value_delimiter = ',')]
    pub(crate) victims: Vec<String>,
    /// The password of all of them.
    #[arg(long)]
    pub(crate) password: String,
    /// The server's process.
    #[arg(long)]
    pub(crate) pid: u32,
    /// The number of attackers, in percent of the full strength.
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=100))]
    pub(crate) strength: u32,
    /// How long a scene lasts.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub(crate) seconds: u64,
    /// Only scenes with this in their name.
    #[arg(long)]
    pub(crate) only: Option<String>,
    /// Write JSON to this file, or to standard output if it is "-".
    #[arg(long)]
    pub(crate) json: Option<std::path::PathBuf>,
}

/// The result of all scenes.
#[derive(Debug, Serialize)]
pub(crate) struct HostileReport {
    pub(crate) command: &'static str,
    /// The warm, idle server before the first scene.
    pub(crate) start: ServerUsage,
    pub(crate) scenes: Vec<SceneResult>,
    /// The idle server after the last scene.
    pub(crate) end: ServerUsage,
}

/// The result of one scene.
#[derive(Debug, Serialize)]
pub(crate) struct SceneResult {
    pub(crate) name: &'static str,
    pub(crate) attackers: u32,
    /// Connections that the attackers opened.
    pub(crate) connections: u64,
    /// Connections that the server closed or refused.
    pub(crate) sent_away: u64,
    pub(crate) neighbour: NeighbourResult,
    /// The highest values during the scene.
    pub(crate) peak: ServerUsage,
    /// The values after all attackers disconnected and the server had time to settle.
    pub(crate) end: ServerUsage,
    /// The time that this took, from when they disconnected.
    pub(crate) settled_seconds: f64,
    /// Whether the number of sockets and sessions returned to that before the scene.
    pub(crate) settled: bool,
}

impl HostileReport {
    /// Whether the neighbour was served in every scene and the server released everything.
    pub(crate) fn is_good(&self) -> bool {
        let is_good = |scene: &SceneResult| scene.neighbour.is_good() && scene.settled;
        !self.scenes.is_empty() && self.scenes.iter().all(is_good)
    }

    /// The report as a table.
    pub(crate) fn table(&self) -> String {
        let mut text = format!(
            "{:<26} {:>9} {:>9} {:>6} {:>6} {:>9} {:>9} {:>8} {:>8}\n",
            "scene",
            "made",
            "sent away",
            "served",
            "failed",
            "slowest",
            "peak MiB",
            "end MiB",
            "settled"
        );
        for scene in &self.scenes {
            let served = &scene.neighbour;
            // Writing into a string does not fail.
            let _ = writeln!(
                text,
                "{:<26} {:>9} {:>9} {:>6} {:>6} {:>6.0} ms {:>9.1} {:>8.1} {:>6.1} s{}",
                scene.name,
                scene.connections,
                scene.sent_away,
                served.deliveries + served.polls,
                served.failures,
                served.slowest_ms,
                scene.peak.memory_mib,
                scene.end.memory_mib,
                scene.settled_seconds,
                if scene.settled { "" } else { " NOT SETTLED" }
            );
            if let Some(first) = &served.first_failure {
                let _ = writeln!(text, "    {first}");
            }
        }
        text
    }
}

/// The time in which a server has to notice that all attackers have disconnected.
const DISCONNECT_TIMEOUT: Duration = Duration::from_mins(1);

/// The idle time after which a server has freed memory that it keeps for the next clients, such as
/// that of password hashes.
const MEMORY_RELEASE_DELAY: Duration = Duration::from_secs(15);

/// Memory has returned to normal when it is at most this many times that of the start.
const MAX_MEMORY_FACTOR: f64 = 1.2;

/// Runs all scenes.
pub(crate) fn attack(args: &HostileArgs) -> Result<HostileReport> {
    for address in [args.smtp, args.pop3] {
        if !address.ip().is_loopback() {
            bail!("{address} is not on the loopback");
        }
    }
    if args.victims.is_empty() {
        bail!("no victims are named");
    }
    let connect_options = ConnectOptions::new(Vec::new(), Duration::from_secs(30), false);
    let targets = AttackTargets {
        smtp: args.smtp,
        pop3: args.pop3,
        victims: args.victims.clone(),
        password: args.password.clone(),
        tls: connect_options.tls,
        connections: 0.into(),
        sent_away: 0.into(),
    };
    let neighbour = Neighbour {
        smtp: args.smtp,
        pop3: args.pop3,
        mailbox: args.neighbour.clone(),
        password: args.password.clone(),
    };
    let monitor = ServerMonitor {
        pid: args.pid,
        readings: args.readings,
    };
    neighbour
        .warm_up()
        .context("the neighbour, before the first scene")?;
    targets.furnish()?;
    thread::sleep(MEMORY_RELEASE_DELAY);
    let start = monitor.measure()?;
    let wanted = |scene: &&AttackScene| {
        let only = args.only.as_deref();
        only.is_none_or(|only| scene.name.contains(only))
    };
    let mut played = Vec::new();
    let targets = Rc::new(targets);
    for scene in scenes::ALL.iter().filter(wanted) {
        played.push(play(scene, args, &targets, &neighbour, &monitor)?);
    }
    monitor.wait_for_memory(
        start.memory_mib * MAX_MEMORY_FACTOR,
        MEMORY_RELEASE_DELAY * 2,
    );
    Ok(HostileReport {
        command: "hostile",
        start,
        scenes: played,
        end: monitor.measure()?,
    })
}

fn play(
    scene: &AttackScene,
    args: &HostileArgs,
    targets: &Rc<AttackTargets>,
    neighbour: &Neighbour,
    monitor: &ServerMonitor,
) -> Result<SceneResult> {
    let attackers = (scene.attackers * args.strength).div_ceil(100);
    let before = monitor.measure()?;
    monitor.forget_peak();
    targets.begin_counting();
    let is_over = Arc::new(AtomicBool::new(false));
    let (served, peak) = thread::scope(|threads| {
        let serving = threads.spawn(|| neighbour.live(&is_over));
        let watching = threads.spawn(|| monitor.until(&is_over));
        let stormed = storm(scene, attackers, args.seconds, targets);
        is_over.store(true, Ordering::Relaxed);
        let served = serving.join().unwrap_or_default();
        stormed.map(|()| (served, watching.join().unwrap_or_default()))
    })?;
    let left = clock::now();
    let settled = monitor.wait_for_disconnects(&before, DISCONNECT_TIMEOUT);
    let settled_seconds = clock::now().duration_since(left).as_secs_f64();
    Ok(SceneResult {
        name: scene.name,
        attackers,
        connections: targets.connections.get(),
        sent_away: targets.sent_away.get(),
        neighbour: served,
        peak,
        end: monitor.measure()?,
        settled_seconds,
        settled,
    })
}

/// Runs the attackers until the scene is over; then all their connections are closed.
fn storm(
    scene: &AttackScene,
    attackers: u32,
    seconds: u64,
    targets: &Rc<AttackTargets>,
) -> Result<()> {
    let runtime = runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let local = LocalSet::new();
    let until = clock::now() + Duration::from_secs(seconds);
    local.block_on(&runtime, async {
        let mut crowd = JoinSet::new();
        for number in 0..attackers {
            let attack = (scene.attack)(Rc::clone(targets), number);
            let targets = Rc::clone(targets);
            crowd.spawn_local(async move {
                if attack.await.is_err() {
                    targets.sent_away.set(targets.sent_away.get() + 1);
                }
            });
        }
        tokio::time::sleep(until.saturating_duration_since(clock::now())).await;
        crowd.shutdown().await;
    });
    Ok(())
}
