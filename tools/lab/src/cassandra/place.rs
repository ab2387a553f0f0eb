//! The folders for jars and data.

use std::path::{Path, PathBuf};

use xtask::command::root;

use super::layout::Net;

/// The variable that names another folder for the jars, so that several checkouts can share them.
const HOME: &str = "CASSANDRA_HOME";

/// The folder in which each version of Cassandra has a folder of its own.
pub(super) fn installations() -> PathBuf {
    std::env::var_os(HOME).map_or_else(target, PathBuf::from)
}

fn target() -> PathBuf {
    root().join("target").join("cassandra")
}

/// The folders of one cluster.
#[derive(Clone, Debug)]
pub(super) struct Place {
    pub(super) net: Net,
    pub(super) cluster: PathBuf,
}

impl Place {
    /// The folders of a cluster in this checkout.
    pub(super) fn of(net: Net) -> Self {
        Self {
            net,
            cluster: target().join(format!("net-{}", net.0)),
        }
    }

    pub(super) fn settings(&self) -> PathBuf {
        self.cluster.join("cluster.json")
    }

    /// The certificates of a cluster with TLS.
    pub(super) fn encryption(&self) -> PathBuf {
        self.cluster.join("encryption")
    }

    /// This file exists after the cluster was ready once.
    pub(super) fn was_ready(&self) -> PathBuf {
        self.cluster.join("was-ready")
    }

    pub(super) fn node(&self, node: usize) -> Folder {
        Folder(self.cluster.join(format!("node{node}")))
    }

    pub(super) fn keeper(&self) -> Folder {
        Folder(self.cluster.join("keeper"))
    }
}

/// The folder of one process.
#[derive(Clone, Debug)]
pub(super) struct Folder(pub(super) PathBuf);

impl Folder {
    pub(super) fn path(&self) -> &Path {
        &self.0
    }

    pub(super) fn log(&self) -> PathBuf {
        self.0.join("log")
    }

    pub(super) fn process(&self) -> PathBuf {
        self.0.join("process")
    }

    pub(super) fn conf(&self, file: &str) -> PathBuf {
        self.0.join("conf").join(file)
    }
}
