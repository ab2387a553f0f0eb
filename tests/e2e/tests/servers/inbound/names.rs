//! The DNS: knot serves a root zone with all names, and unbound resolves them for all programs.

use std::path::{Path, PathBuf};

use cassmail_testbed::{EnclosedProgram, Enclosure};

use crate::knot::{Knot, ROOT_SERVER};

const UNBOUND: &str = "server:\nusername: \"\"\nchroot: \"\"\nuse-syslog: no\ndo-ip6: no\n\
                       interface: 127.0.0.1\nroot-hints: /run/root.hints\n";

/// Both name servers. The resolver is at port 53 of the loopback.
pub(super) struct Names {
    knot: Knot,
    unbound: EnclosedProgram,
}

impl Names {
    /// Publishes the lines of a zone file.
    pub(super) fn start([knot, unbound]: [PathBuf; 2], folder: &Path, records: &str) -> Self {
        let knot = Knot::start(knot, folder, records);
        let enclosure = Enclosure::new(unbound, folder.join("unbound"));
        enclosure.write("/run/root.hints", ROOT_SERVER);
        enclosure.write("/etc/unbound/unbound.conf", UNBOUND);
        let unbound = enclosure.serve(&["unbound", "-d"], 53);
        Self { knot, unbound }
    }

    /// From now on the resolver knows only what it has cached.
    pub(super) fn end_authority(&self) {
        self.knot.kill();
    }

    /// Sends the resolver a signal, such as `STOP`.
    pub(super) fn signal_resolver(&self, signal: &str) {
        signal_all(&self.unbound, signal);
    }
}

/// Sends a signal to all programs of an enclosure, which sees no others.
pub(super) fn signal_all(program: &EnclosedProgram, signal: &str) {
    let others = "for id in $(ls /proc | grep -x '[0-9]*' | grep -vx $$)";
    let line = format!("{others}; do kill -{signal} $id; done");
    program.run(&["sh", "-c", &line]);
}

/// A line of a zone file with a text of any length.
pub(super) fn text_record(name: &str, text: &str) -> String {
    let pieces = text.as_bytes().chunks(255).map(String::from_utf8_lossy);
    let pieces: Vec<_> = pieces.collect();
    format!("{name}. TXT \"{}\"\n", pieces.join("\" \""))
}
