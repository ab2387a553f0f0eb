//! Runs deliveries, and POP3 and IMAP clients with caches, while servers are killed and data
//! centers are cut apart. In the end, each client must have what the ledger says.
//!
//! Servers are killed only in the first half of the time, so that a leak of memory shows in the
//! second. The cut is in the second half, since a restart during a cut needs a scrub.

mod actors;
mod imap_client;
mod ledger;
mod plan;
mod pop3_client;
mod servers;

use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use cassmail_testbed::Wait;
use serde_json::json;
use xtask::command::say;

use super::clock;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::random::SeededRandom;
use super::report::{Table, real, save};
use super::summary::MAX_MEMORY_MIB;
use actors::{Client, Scene};
use servers::{Servers, Store};

/// Clients work without pauses for up to this many milliseconds before a fault, so that it meets
/// commands that are under way.
const MAX_RUSH_MILLIS: u64 = 500;

/// The figures of one store.
struct SoakResult {
    scene: Scene,
    kills: u32,
    /// The peak memory of a server in the third and in the last quarter of the time, in MiB.
    memory: [f64; 2],
}

pub(super) fn store_names() -> [&'static str; Store::ALL.len()] {
    Store::ALL.map(Store::name)
}

/// Soaks the stores with these names, or all. Fails if a client has wrong mail, or memory grows.
pub(super) fn run(options: &Options, names: &[String]) -> Result<()> {
    let duration = match options.minutes {
        Some(minutes) => Duration::from_mins(minutes.into()),
        None if options.quick => Duration::from_secs(30),
        None => Duration::from_mins(30),
    };
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;

    let is_chosen =
        |store: &Store| names.is_empty() || names.iter().any(|name| name == store.name());
    for store in Store::ALL.into_iter().filter(is_chosen) {
        let result = place.in_new_folder(|place| {
            let servers = Servers::start(place, store, options.net)?;
            soak(servers, store, duration)
        })?;

        let table = result.table(store, duration);
        let text = format!("{}\n{}", table.text(), machine.line(options));
        say(&format!("\n{text}"));
        let section = format!("imap-soak-{}", store.name());
        save(&place, options, &section, &json!(table), &text)?;

        let peak = result.memory[0].max(result.memory[1]);
        ensure!(peak <= MAX_MEMORY_MIB, "a server has taken {peak:.0} MiB");
    }
    Ok(())
}

fn soak(mut servers: Servers, store: Store, duration: Duration) -> Result<SoakResult> {
    let scene = Scene::new(store, servers.ports());
    let mut clients = Scene::clients();

    let (kills, memory) = thread::scope(|scope| -> Result<_> {
        let _running = scene.start(scope, &mut clients);

        say("servers are killed");
        let kills = kill_repeatedly(&scene, &mut servers, store, duration / 2)?;

        say("no server is killed");
        let quarter = duration / 4;
        let earlier = servers.peak_memory_during(|servers| cut_once(&scene, servers, quarter))?;
        let later = servers.peak_memory_during(|_| {
            thread::sleep(quarter);
            Ok(())
        })?;
        Ok((
            kills,
            [earlier, later].map(|bytes| real(bytes) / 1_048_576.0),
        ))
    })?;

    say("each client is compared with the ledger");
    let wait = Wait::up_to(store.settling_time()).every(Duration::from_secs(5));
    wait.until_ok(|| compare(&scene, &mut clients))?;
    scene.ledger().check_observations()?;

    Ok(SoakResult {
        scene,
        kills,
        memory,
    })
}

/// Kills the servers in turns, and starts each again at once. Returns the number of kills.
fn kill_repeatedly(
    scene: &Scene,
    servers: &mut Servers,
    store: Store,
    duration: Duration,
) -> Result<u32> {
    let end = clock::now() + duration;
    let mut random = SeededRandom::new(1);

    let mut kills = 0;
    while clock::now() < end {
        thread::sleep(store.time_between_kills());
        let rush = Duration::from_millis(random.between(50, MAX_RUSH_MILLIS));
        scene.rush_until(rush, || servers.kill_next());
        servers.start_killed()?;
        kills += 1;
    }
    Ok(kills)
}

/// Lets this time pass. If there are two data centers, they are cut apart after a third.
fn cut_once(scene: &Scene, servers: &Servers, duration: Duration) -> Result<()> {
    // What killed servers have left unfinished is completed within this time.
    thread::sleep(duration / 3);
    scene.rush_until(Duration::from_millis(MAX_RUSH_MILLIS), || servers.cut())?;

    thread::sleep(duration * 2 / 3);
    servers.heal()
}

/// Lets each client update its cache from each server, and compares the cache with the ledger.
fn compare(scene: &Scene, clients: &mut [Box<dyn Client>]) -> Result<()> {
    for &ports in scene.ports() {
        for client in &mut *clients {
            client.compare(scene, ports)?;
        }
    }
    Ok(())
}

impl SoakResult {
    fn table(&self, store: Store, duration: Duration) -> Table {
        let heading = format!("{} minutes", duration.as_secs_f64() / 60.0);
        let mut table = Table::new(&[&heading, store.name()]);
        let mut row = |name: &str, value: String| table.row(vec![name.to_owned(), value]);

        let counts = self.scene.ledger().counts();
        let [earlier, later] = self.memory;
        row("kills", self.kills.to_string());
        row("messages", counts.messages.to_string());
        row("acknowledged changes", counts.acknowledged.to_string());
        row("changes without an answer", counts.uncertain.to_string());
        row(
            "messages fetched again under a new UID",
            counts.renumbered.to_string(),
        );
        row(
            "copies that the caches have in the end",
            counts.compared.to_string(),
        );
        row(
            "peak memory, third and last quarter",
            format!("{earlier:.0} and {later:.0} MiB"),
        );
        table
    }
}
