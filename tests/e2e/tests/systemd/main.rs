//! The service as systemd runs it: restrictions of the file system, signals, a second service, and
//! starts that fail.
//!
//! No systemd is needed: `restrictions.rs` applies the settings of `deploy/cassmail.service` to the
//! folders, and refuses settings that it does not know.

mod backup;
mod closed;
mod file;
mod machine;
mod restrictions;
mod start;

use std::io::Write;

/// Prints a line directly, since the test runner shows no output of passed tests.
fn skip(why: &str) {
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    drop(writeln!(std::io::stderr(), "skipped: {test}: {why}"));
}
