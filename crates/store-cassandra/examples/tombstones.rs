//! Measures what a listing reads, and how long it takes, for a mailbox that is emptied every hour,
//! over days that pass in minutes; and the same for the same mails in one partition. `cargo lab
//! bench tombstones` runs it on a cluster of its own.
//!
//! Cassandra does not know that time is short: the grace period of the directory, which is three
//! days, is set to what the last three days took.
//!
//! Prints a line of JSON for each day, and one for the end.

#[expect(dead_code, reason = "tests turn it in more ways")]
#[path = "../tests/cluster/clock.rs"]
mod clock;
#[path = "../tests/cluster/emptied.rs"]
mod emptied;
#[path = "../tests/cluster/role.rs"]
mod role;

use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _};
use cassmail_store::Maildrops as _;
use cassmail_store_cassandra::{Options, Replication, init};
use serde_json::{Value, json};

use clock::OffsetClock;
use emptied::{EmptiedMailbox, ReadCost};
use role::login;

const USAGE: &str = "tombstones CONTACT_POINT KEYSPACE DAYS MAILS_A_DAY";

/// Each hour ends with a session.
const HOURS_PER_DAY: usize = 24;

/// The grace period of the directory, as the schema sets it.
const GRACE_IN_DAYS: usize = 3;

/// Each listing is timed this often; the median counts.
const TIMED_LISTINGS: usize = 21;

/// Fewer for the other layout, which takes long.
const TIMED_LISTINGS_OF_ONE_PARTITION: usize = 5;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [point, keyspace, days, mails] = &arguments[..] else {
        panic!("{USAGE}");
    };
    let days: usize = days.parse().expect(USAGE);
    let mails: usize = mails.parse().expect(USAGE);
    let clock = Arc::new(OffsetClock::default());
    let time = Arc::clone(&clock);
    let options = Options {
        login: Some(login()),
        ..Options::new(vec![point.clone()], "dc1", keyspace.clone(), time)
    };
    let replication = Replication(vec![("dc1".to_owned(), 1)]);
    init(&options, &replication).await.expect("a schema");
    let mut emptied = EmptiedMailbox::begin(&options, &clock).await;
    let mut waiting = 0;
    let mut took = Vec::new();
    for day in 1..=days {
        let began = clock.real();
        let mut reads = Vec::new();
        for hour in 0..HOURS_PER_DAY {
            let arrived = |hour| mails * hour / HOURS_PER_DAY;
            waiting = arrived(hour + 1) - arrived(hour);
            emptied.pass_an_hour(waiting).await;
            reads.push(emptied.read().await);
            // The last mails of all are listed once more.
            if (day, hour + 1) != (days, HOURS_PER_DAY) {
                assert_eq!(emptied.empty().await, waiting);
            }
        }
        took.push(clock.real().saturating_sub(began));
        if let Some(latest) = took.last_chunk::<GRACE_IN_DAYS>() {
            set_grace_of_directory(&emptied, latest.iter().sum()).await;
        }
        say(&report(day, &reads, &emptied).await);
    }
    say(&compare(&emptied, waiting).await);
}

/// Lets Cassandra drop tombstones of the directory that are older than this by its own clock.
async fn set_grace_of_directory(emptied: &EmptiedMailbox, grace: Duration) {
    let seconds = grace.as_secs();
    let text = format!("ALTER TABLE mbox_dir WITH gc_grace_seconds = {seconds}");
    let changed = emptied.session.query_unpaged(text, ()).await;
    changed.expect("another grace");
}

/// The figures of a day.
async fn report(day: usize, reads: &[ReadCost], emptied: &EmptiedMailbox) -> Value {
    let all = || reads.iter().map(|read| read.all());
    let one = emptied.one.read(emptied.account).await;
    json!({
        "day": day,
        "read_most": all().max(),
        "tombstones_most": reads.iter().map(|read| read.tombstones).max(),
        "read_mean": all().sum::<u64>() / u64::try_from(reads.len()).expect("fits"),
        // The directory is one more.
        "buckets_most": reads.iter().map(|read| read.partitions - 1).max(),
        "listing_ms": milliseconds(time_listing(emptied, emptied.account).await),
        "one_partition_read": one.map(ReadCost::all),
        "one_partition_ms": time_one_partition(emptied).await.map(milliseconds),
    })
}

/// Compares the mailbox as it is now with a new one that has as many mails.
async fn compare(emptied: &EmptiedMailbox, mails: usize) -> Value {
    let fresh = emptied.writers[0].account("fresh").await;
    for number in 0..mails {
        emptied.deliver(fresh, number).await;
    }
    let (mut used_times, mut fresh_times) = (Vec::new(), Vec::new());
    // In turns, so that other load of the machine affects both.
    for _ in 0..5 {
        used_times.push(time_listing(emptied, emptied.account).await);
        fresh_times.push(time_listing(emptied, fresh).await);
    }
    json!({
        "mails": mails,
        "used_ms": milliseconds(median(used_times)),
        "fresh_ms": milliseconds(median(fresh_times)),
    })
}

async fn time_listing(emptied: &EmptiedMailbox, account: AccountId) -> Duration {
    let mut times = Vec::new();
    for number in 0..TIMED_LISTINGS {
        let store = &emptied.writers[number % 2].store;
        let begin = emptied.clock.now();
        store.list(account).await.expect("a listing");
        times.push(emptied.clock.now().since(begin));
    }
    median(times)
}

async fn time_one_partition(emptied: &EmptiedMailbox) -> Option<Duration> {
    let mut times = Vec::new();
    for _ in 0..TIMED_LISTINGS_OF_ONE_PARTITION {
        let begin = emptied.clock.now();
        emptied.one.list(emptied.account).await?;
        times.push(emptied.clock.now().since(begin));
    }
    Some(median(times))
}

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort_unstable();
    times[times.len() / 2]
}

fn milliseconds(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

fn say(line: &Value) {
    let mut output = std::io::stdout();
    writeln!(output, "{line}").expect("an open output");
}
