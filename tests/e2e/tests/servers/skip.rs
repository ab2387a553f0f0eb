//! Skips tests that cannot run here, with a message.

use std::path::PathBuf;

use cassmail_skip::skip;
use cassmail_testbed::{layers, settings};

/// The layers of a package, if they are there.
pub(crate) fn installed(package: &str) -> Option<PathBuf> {
    let found = layers(package);
    if found.is_none() {
        skip(&format!("{package} is not installed"));
    }
    found
}

/// Whether a test of IMAP can run.
pub(crate) fn serves_imap() -> bool {
    let is_served = settings::cluster().is_none();
    if !is_served {
        skip("a node on Cassandra serves no IMAP");
    }
    is_served
}
