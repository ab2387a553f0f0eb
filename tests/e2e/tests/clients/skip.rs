//! Skips tests that cannot run here, with a message.

use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};

use cassmail_e2e::{Configuration, Server, installed, settings};

/// Whether a test with this client can run.
pub(crate) fn present(program: &str) -> bool {
    present_if(program, installed(program))
}

/// Whether a test can run with a client that is not just a program, such as a library.
pub(crate) fn present_if(name: &str, is_installed: bool) -> bool {
    assert!(
        is_installed || !settings::all_clients_wanted(),
        "{name} is not installed, and all clients are wanted: cargo xtask setup"
    );
    if !is_installed {
        skip(&format!("{name} is not installed"));
    }
    is_installed
}

/// Whether a test with the packages of `target/python` can run.
pub(crate) fn has_python_packages() -> bool {
    if Path::new("../../target/python/complete").is_file() {
        return true;
    }
    assert!(
        !settings::all_clients_wanted(),
        "the packages of Python are not installed, and all clients are wanted: cargo xtask setup"
    );
    skip("the packages of Python are not installed");
    false
}

/// Whether a test that restarts the server can run.
pub(crate) fn keeps() -> bool {
    if settings::store_keeps() {
        return true;
    }
    skip("the store under test keeps nothing");
    false
}

/// Whether a test with several servers on one store can go on.
pub(crate) fn on_a_cluster() -> bool {
    let has_cluster = settings::cluster().is_some();
    if !has_cluster {
        skip("the store under test is on no cluster");
    }
    has_cluster
}

/// Whether a test that pauses a whole data center of Cassandra can go on.
pub(crate) fn may_pause_a_center() -> bool {
    let has_two = settings::cluster().is_some_and(|cluster| !cluster.other_points.is_empty());
    let may_pause = has_two && settings::may_disturb_cluster();
    if !may_pause {
        skip("the store under test has no second data center that may be paused");
    }
    may_pause
}

/// Starts a server in each of two data centers, on one keyspace, with more tables in their files.
/// The second one has to end first.
pub(crate) fn in_two_centers(
    configuration: &Configuration,
    more: &str,
) -> Option<(Server, Server)> {
    if settings::cluster().is_none_or(|cluster| cluster.other_points.is_empty()) {
        skip("the store under test has no second data center");
        return None;
    }
    let near = Server::configured_with(configuration, more);
    let far = near.beside(configuration, more)?;
    Some((near, far))
}

/// Prints the reason, and the number of skipped tests.
pub(crate) fn skip(why: &str) {
    static SKIPPED: AtomicU32 = AtomicU32::new(0);
    let count = 1 + SKIPPED.fetch_add(1, Ordering::Relaxed);
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    say(&format!("skipped: {test}: {why} ({count} skipped so far)"));
}

/// Prints a line directly, since the test runner shows no output of passed tests.
pub(crate) fn say(line: &str) {
    drop(writeln!(std::io::stderr(), "{line}"));
}
