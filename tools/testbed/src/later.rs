//! Sets the clock of a server ahead, since retries wait for minutes and reports for days.
//!
//! libfaketime changes the time of day that a program gets. The monotonic clock stays right, so
//! timeouts do not end early.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The library, if it is installed.
pub fn faketime() -> Option<PathBuf> {
    let folders = ["x86_64-linux-gnu", "aarch64-linux-gnu", "."];
    let places = folders.map(|folder| {
        let library = format!("{folder}/faketime/libfaketime.so.1");
        Path::new("/usr/lib").join(library)
    });
    places.into_iter().find(|place| place.exists())
}

/// Sets the time of day of a program ahead.
///
/// # Panics
///
/// If the library is not installed.
pub(crate) fn set_ahead(command: &mut Command, by: Duration) {
    let library = faketime().expect("libfaketime is installed");
    command
        .env("LD_PRELOAD", library)
        .env("FAKETIME", format!("+{}s", by.as_secs()))
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        .env("DONT_FAKE_MONOTONIC", "1");
}
