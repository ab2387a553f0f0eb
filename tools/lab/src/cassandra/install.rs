//! Downloads Cassandra, and prepares it for quick starts.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::tail;
use xtask::command::{command, run as run_command, say};

use super::cluster::{self, Cluster};
use super::cql::Connection;
use super::deadline::Stopwatch;
use super::java;
use super::layout::{Layout, Net};
use super::place::Place;
use super::process::Process;
use super::ready;
use super::settings::{Jit, Settings};
use super::version::Version;

/// The addresses of the node that runs to create the class archive.
const TRAINING_NET: Net = Net(254);

/// The JVM writes the archive when it ends. That takes some seconds, on a busy machine a minute.
const ARCHIVE_TIMEOUT: Duration = Duration::from_mins(5);

/// Parts of the names of jars with native libraries for other systems. `ppc` alone would match
/// hppc, which is none of them.
const FOREIGN_PLATFORMS: [&str; 5] = ["-osx", "-windows", "-aarch_64", "-riscv64", "-linux-ppc"];

/// sstableloader needs this driver, which Maven does not fetch with Cassandra 4.1.
const DRIVER_OF_4_1: &str = "
    <dependency>
      <groupId>com.datastax.cassandra</groupId>
      <artifactId>cassandra-driver-core</artifactId>
      <version>3.11.0</version>
      <classifier>shaded</classifier>
      <exclusions>
        <exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion>
      </exclusions>
    </dependency>";

/// Statements that use most of what a test uses: a schema, a write, a read.
const EXERCISE: [&str; 4] = [
    "CREATE KEYSPACE t WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1}",
    "CREATE TABLE t.t (a int, b text, PRIMARY KEY (a, b))",
    "INSERT INTO t.t (a, b) VALUES (1, 'x')",
    "SELECT a, b FROM t.t WHERE a = 1",
];

/// Installs what is missing. Several checkouts may share the folder: one installs, the others wait.
pub(super) fn ensure(version: &Version) -> Result<()> {
    fs::create_dir_all(version.home())?;
    let lock = File::create(version.home().join("lock"))?;
    lock.lock()?;

    java::ensure(version)?;
    if !version.jars().exists() {
        java::find_maven()?;
        fetch(version)?;
    }
    // Java 11 cannot archive the classes of a run.
    if !version.is_4_1() && !version.class_archive().exists() {
        train(version)?;
    }
    Ok(())
}

/// Downloads the jars with Maven. The folder gets its final name only when it is complete.
fn fetch(version: &Version) -> Result<()> {
    let watch = Stopwatch::start();
    let staging = version.home().join("lib.new");
    drop(fs::remove_dir_all(&staging));
    let pom = version.home().join("pom.xml");
    fs::write(&pom, project(version))?;
    let pom = pom.display().to_string();
    let output = format!("-DoutputDirectory={}", staging.display());
    let copy = "dependency:copy-dependencies";
    let maven = [
        "-q",
        "-B",
        "-f",
        &pom,
        copy,
        "-DincludeScope=runtime",
        &output,
    ];
    run_command(command("mvn", &maven)).context("the jars could not be fetched")?;
    let count = remove_foreign(&staging)?;
    fs::rename(&staging, version.jars())?;
    say(&format!(
        "Cassandra {version}: {count} jars, {}",
        watch.shown()
    ));
    Ok(())
}

/// A Maven project that has only dependencies.
fn project(version: &Version) -> String {
    let driver = if version.is_4_1() { DRIVER_OF_4_1 } else { "" };
    format!(
        "<project xmlns=\"http://maven.apache.org/POM/4.0.0\">
  <modelVersion>4.0.0</modelVersion>
  <groupId>cassmail</groupId>
  <artifactId>cassandra-for-tests</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.cassandra</groupId>
      <artifactId>cassandra-all</artifactId>
      <version>{version}</version>
    </dependency>{driver}
  </dependencies>
</project>
"
    )
}

/// Removes jars for other systems; returns the number of the remaining ones.
fn remove_foreign(folder: &Path) -> Result<usize> {
    let mut count = 0;
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if cfg!(target_arch = "x86_64") && FOREIGN_PLATFORMS.iter().any(|word| name.contains(word))
        {
            fs::remove_file(entry.path())?;
        } else {
            count += 1;
        }
    }
    Ok(count)
}

/// Runs one node briefly, and saves the classes that it loaded.
fn train(version: &Version) -> Result<()> {
    let watch = Stopwatch::start();
    let place = Place::of(TRAINING_NET);
    let staging = version.home().join("classes.jsa.new");
    cluster::wipe(&place)?;
    let mut settings = Settings::new(Layout::SINGLE);
    settings.version = version.clone();
    settings.jit = Jit::Full;
    settings.jvm = vec![format!("-XX:ArchiveClassesAtExit={}", staging.display())];
    settings.jvm.extend(java::QUIET_ARCHIVE.map(str::to_owned));
    let owner = Process::find(std::process::id());
    let cluster = Cluster::create(place.clone(), settings, owner)?;
    let trained = cluster.start().and_then(|()| exercise(&cluster));
    cluster::stop_within(&place, ARCHIVE_TIMEOUT)?;
    trained?;
    if !staging.exists() {
        let log = place.node(1).log();
        bail!("java made no archive of classes:\n{}", tail(&log));
    }
    fs::rename(&staging, version.class_archive())?;
    cluster::wipe(&place)?;
    say(&format!("archive of classes, {}", watch.shown()));
    Ok(())
}

fn exercise(cluster: &Cluster) -> Result<()> {
    let mut connection: Connection = ready::connect(cluster, 1)?;
    for statement in EXERCISE {
        connection.query(statement, "ONE")?;
    }
    Ok(())
}
