//! The named parts of CI. Together they run every test; `coverage.rs` checks that.

use anyhow::Result;
use xtask::setup::Extent;

use super::plan::Plan;
use super::programs::Programs;
use super::runner::TestRunner;
use super::{clusters, laboratory, local, released};

/// `CONTRIBUTING.md` says which change needs which part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Ordinary,
    Clusters,
    Faults,
    Versions,
    Servers,
    Browsers,
    Package,
    Procedures,
    Growth,
    Rebuilds,
    Restores,
    Planted,
    Benchmarks,
}

/// The modules of `tests/e2e/tests/package` whose procedures have a part of their own.
const GROWTH: &[&str] = &["cluster::growth::"];
const REBUILDS: &[&str] = &["cluster::empty_nodes::", "cluster::table_options::"];
const RESTORES: &[&str] = &["cluster::restore::", "cluster::space::"];

impl Part {
    /// The ordinary part comes first, since it finds most errors.
    pub(crate) const ALL: [Self; 13] = [
        Self::Ordinary,
        Self::Clusters,
        Self::Faults,
        Self::Versions,
        Self::Servers,
        Self::Browsers,
        Self::Package,
        Self::Procedures,
        Self::Growth,
        Self::Rebuilds,
        Self::Restores,
        Self::Planted,
        Self::Benchmarks,
    ];

    /// Finds a part by its name.
    ///
    /// # Errors
    /// No part has that name.
    pub(crate) fn named(name: &str) -> Result<Self> {
        let part = Self::ALL.into_iter().find(|part| part.name() == name);
        part.ok_or_else(|| {
            let names = Self::ALL.map(Self::name).join(", ");
            anyhow::anyhow!("CI has no part {name}; expected one of {names}")
        })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Ordinary => "ordinary",
            Self::Clusters => "clusters",
            Self::Faults => "faults",
            Self::Versions => "versions",
            Self::Servers => "servers",
            Self::Browsers => "browsers",
            Self::Package => "package",
            Self::Procedures => "procedures",
            Self::Growth => "growth",
            Self::Rebuilds => "rebuilds",
            Self::Restores => "restores",
            Self::Planted => "planted",
            Self::Benchmarks => "benchmarks",
        }
    }

    /// The programs that have to be installed.
    pub(super) fn extent(self) -> Extent {
        match self {
            Self::Ordinary | Self::Clusters | Self::Faults | Self::Versions | Self::Planted => {
                Extent::Ordinary
            }
            Self::Servers
            | Self::Browsers
            | Self::Package
            | Self::Procedures
            | Self::Growth
            | Self::Rebuilds
            | Self::Restores
            | Self::Benchmarks => Extent::Full,
        }
    }

    /// Installs the versions of Cassandra, and builds those of cassmail, that the steps need.
    pub(super) fn prepare(self, runner: &TestRunner) -> Result<()> {
        if self != Self::Planted {
            clusters::install(runner)?;
        }
        if matches!(self, Self::Versions | Self::Procedures | Self::Restores) {
            clusters::install_4_1(runner)?;
        }
        if self == Self::Versions {
            released::build_all(runner)?;
        }
        Ok(())
    }

    /// # Errors
    /// When a test program is missing, or cannot list its tests.
    pub(super) fn plan(self, programs: &Programs) -> Result<Plan> {
        Ok(match self {
            Self::Ordinary => Plan {
                in_turn: clusters::on_one_node(programs)?,
                anywhere: local::ordinary(programs)?,
            },
            Self::Clusters => Plan::serial([
                clusters::on_six_nodes(programs)?,
                clusters::with_encryption(programs)?,
                clusters::with_commands(programs)?,
            ]),
            Self::Faults => Plan::serial([
                clusters::with_faults(programs)?,
                clusters::with_restarts(programs)?,
            ]),
            Self::Versions => {
                let mut jobs = clusters::with_released_versions(programs)?;
                jobs.extend(clusters::on_version_4_1(programs)?);
                Plan::serial(jobs)
            }
            Self::Servers => Plan {
                in_turn: vec![
                    clusters::with_ldap(programs)?,
                    clusters::with_imap_programs(programs)?,
                ],
                anywhere: local::with_other_servers(programs)?,
            },
            Self::Browsers => Plan::serial([local::in_browsers(programs)?]),
            Self::Package => Plan {
                in_turn: Vec::new(),
                anywhere: local::of_package(programs)?,
            },
            Self::Procedures => {
                let of_other_parts = [GROWTH, REBUILDS, RESTORES].concat();
                Plan::serial(local::procedures(
                    programs,
                    &["cluster::"],
                    &of_other_parts,
                )?)
            }
            Self::Growth => Plan::serial(local::procedures(programs, GROWTH, &[])?),
            Self::Rebuilds => Plan::serial(local::procedures(programs, REBUILDS, &[])?),
            Self::Restores => Plan::serial(local::procedures(programs, RESTORES, &[])?),
            Self::Planted => Plan::serial(laboratory::planted_faults()?),
            Self::Benchmarks => Plan::serial(laboratory::benchmarks(programs)?),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use xtask::command::root;

    use super::*;

    #[test]
    fn the_workflow_runs_each_part_and_the_guide_says_when_it_is_needed() {
        let read = |path| fs::read_to_string(root().join(path)).unwrap();
        let workflow = read(".github/workflows/ci.yml");
        let guide = read("CONTRIBUTING.md");

        for name in Part::ALL[1..].iter().map(|part| part.name()) {
            assert!(workflow.contains(&format!("- {name}\n")), "{name}");
            assert!(guide.contains(&format!("| `{name}` |")), "{name}");
        }
    }

    #[test]
    fn an_unknown_name_is_refused_with_the_known_ones() {
        assert_eq!(Part::named("package").unwrap(), Part::Package);
        let error = Part::named("pakage").unwrap_err().to_string();
        assert!(error.contains("package, procedures"), "{error}");
    }
}
