//! knot as the name server of a root zone with all names, at 198.18.0.53.

use std::path::{Path, PathBuf};

use cassmail_testbed::{EnclosedProgram, Enclosure};

/// The port on the loopback only shows that it is ready.
const CONFIGURATION: &str = "server:\n  listen: [198.18.0.53@53, 127.0.0.1@5301]\n  rundir: /run\n\
                             zone:\n  - domain: .\n    file: /run/root.zone\n";

/// The records by which a resolver finds it.
pub(crate) const ROOT_SERVER: &str = "$TTL 3600\n. NS names.\nnames. A 198.18.0.53\n";

/// Makes `$1` the zone.
const LOAD: &str = r#"printf %s "$1" > /run/root.zone; knotc --blocking zone-reload"#;

pub(crate) struct Knot {
    program: EnclosedProgram,
    serial: u32,
}

impl Knot {
    /// Publishes the lines of a zone file.
    pub(crate) fn start(layers: PathBuf, folder: &Path, records: &str) -> Self {
        let enclosure = Enclosure::new(layers, folder.join("knot"));
        enclosure.write("/run/root.zone", &zone(1, ""));
        enclosure.write("/etc/knot/knot.conf", CONFIGURATION);
        let program = enclosure.serve(&["knotd"], 5301);
        let mut knot = Self { program, serial: 1 };
        knot.publish(records);
        knot
    }

    /// Replaces all records, and waits until the new ones are served.
    pub(crate) fn publish(&mut self, records: &str) {
        self.serial += 1;
        let words = ["sh", "-euc", LOAD, "load", &zone(self.serial, records)];
        self.program.run(&words).assert_success();
    }

    pub(crate) fn kill(&self) {
        self.program.process.kill();
    }
}

fn zone(serial: u32, records: &str) -> String {
    format!("{ROOT_SERVER}. SOA names. admin. {serial} 3600 600 86400 3600\n{records}")
}
