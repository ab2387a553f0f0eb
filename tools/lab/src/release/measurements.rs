//! The measurements that are repeated for each release.

/// A run of `cargo lab bench`.
pub(super) struct Measurement {
    /// The name of the benchmark.
    pub(super) name: &'static str,
    options: &'static [&'static str],
    /// The sections of the documents that the run writes.
    pub(super) sections: &'static [&'static str],
}

/// The tests of the promise come first: the fix of a fault that they find outdates all tables.
pub(super) const MEASUREMENTS: [Measurement; 11] = [
    Measurement {
        name: "crash",
        options: &[],
        sections: &["crash"],
    },
    Measurement {
        name: "faults",
        options: &[],
        sections: &["faults"],
    },
    Measurement {
        name: "imap-soak",
        options: &[],
        sections: &["imap-soak-embedded", "imap-soak-cassandra"],
    },
    Measurement {
        name: "embedded",
        options: &[],
        sections: &["embedded", "embedded-users", "embedded-restart"],
    },
    Measurement {
        name: "imap",
        options: &[],
        sections: &[
            "imap-operations",
            "imap-large",
            "imap-cassandra",
            "imap-neighbours",
            "imap-phones",
            "imap-limits",
            "imap-erasure",
        ],
    },
    Measurement {
        name: "outbound",
        options: &[],
        sections: &["outbound"],
    },
    Measurement {
        name: "cassandra",
        options: &["--jit", "full"],
        sections: &["cassandra"],
    },
    Measurement {
        name: "distance",
        options: &[],
        sections: &["distance-latency", "distance-burst", "distance-overload"],
    },
    Measurement {
        name: "james",
        options: &[],
        sections: &["james"],
    },
    Measurement {
        name: "scale",
        options: &["--c1"],
        sections: &["machines", "nodes", "failure", "growth"],
    },
    Measurement {
        name: "build-times",
        options: &[],
        sections: &["build-times"],
    },
];

impl Measurement {
    /// The arguments of `cargo lab`.
    pub(super) fn arguments(&self) -> Vec<&'static str> {
        [&["bench", self.name, "--write"], self.options].concat()
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use xtask::command::root;

    use super::*;
    use crate::release::documents::Documents;

    #[test]
    fn each_measurement_is_a_benchmark_whose_sections_name_a_commit() {
        let documents = Documents::read(&root()).unwrap();
        for measurement in MEASUREMENTS {
            let line = [vec!["lab"], measurement.arguments()].concat();
            assert!(crate::Command::try_parse_from(&line).is_ok(), "{line:?}");

            for section in measurement.sections {
                assert!(documents.commit_of(section).is_some(), "{section}");
            }
        }
    }
}
