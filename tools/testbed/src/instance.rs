//! A server that is installed on the system, and runs with all its files in a folder of its own.
//!
//! Benchmarks start Postfix and Dovecot in this way: in an [`Enclosure`](crate::Enclosure), they
//! would write through an overlay file system, which cassmail does not.

use std::process::Command;
use std::time::Duration;

use crate::Process;
use crate::run::try_run;

const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// A running server. Dropping it stops it in an orderly way, so that its helpers end too.
#[derive(Debug)]
pub struct Instance {
    /// The ancestor of all the server's processes.
    pub process: Process,
    /// The server's port on the loopback.
    pub port: u16,
    /// The command that stops the server; `None` if SIGTERM does.
    pub(crate) stop: Option<Command>,
}

impl Drop for Instance {
    fn drop(&mut self) {
        // If this fails, the process is killed, and its helpers end without it.
        match &mut self.stop {
            Some(stop) => drop(try_run(stop, b"", STOP_TIMEOUT)),
            None => self.process.terminate(),
        }
        self.process.wait(STOP_TIMEOUT);
    }
}
