//! Installs what the tests need besides Rust: real mail clients and servers, and the requirements
//! of real Cassandra.

mod layers;
mod libraries;
mod python;

use std::process::Stdio;

use anyhow::{Result, bail};

use crate::command::{command, output, say};

/// The clients for the tests: a command that succeeds if the client is complete, and its Debian
/// package. swaks and Perl's POP3 client need an extra module for TLS, and mutt one for logins,
/// which are separate packages.
const CLIENTS: [(&str, &str); 35] = [
    ("command -v curl", "curl"),
    ("command -v swaks", "swaks"),
    ("perl -MNet::SSLeay -e 1", "libnet-ssleay-perl"),
    ("command -v msmtp", "msmtp"),
    ("command -v fetchmail", "fetchmail"),
    ("command -v mpop", "mpop"),
    ("command -v openssl", "openssl"),
    ("command -v getmail", "getmail6"),
    ("command -v mutt", "mutt"),
    ("command -v mbsync", "isync"),
    ("command -v offlineimap", "offlineimap3"),
    ("ls /usr/lib/*/sasl2/libplain.so*", "libsasl2-modules"),
    ("command -v sudo", "sudo"),
    ("command -v python3", "python3"),
    ("python3 -m pip --version", "python3-pip"),
    ("/usr/bin/python3 -c 'import dkim'", "python3-dkim"),
    (
        "/usr/bin/python3 -c 'import cryptography'",
        "python3-cryptography",
    ),
    ("/usr/bin/python3 -c 'import lz4'", "python3-lz4"),
    ("/usr/bin/python3 -c 'import xxhash'", "python3-xxhash"),
    (
        "/usr/bin/python3 -c 'import zstandard'",
        "python3-zstandard",
    ),
    ("command -v php", "php-cli"),
    ("php -m | grep -qx imap", "php-imap"),
    ("ruby -r net/pop -e 1", "ruby"),
    ("perl -MMail::POP3Client -e 1", "libmail-pop3client-perl"),
    ("perl -MIO::Socket::SSL -e 1", "libio-socket-ssl-perl"),
    ("command -v node", "nodejs"),
    ("command -v npm", "npm"),
    ("command -v go", "golang-go"),
    (
        "for java in java $(update-alternatives --list java); do $java -version; done 2>&1 |
            grep -qE '\"(17|11)\\.'",
        "openjdk-17-jre-headless",
    ),
    ("command -v javac", "openjdk-17-jdk-headless"),
    ("command -v mvn", "maven"),
    ("command -v chromium", "chromium"),
    ("command -v chromedriver", "chromium-driver"),
    ("command -v pebble", "pebble"),
    ("ls /usr/lib/*/faketime/libfaketime.so.1", "libfaketime"),
];

/// What only the tests of the package and of other servers need, in the form of [`CLIENTS`].
const SYSTEM_TOOLS: [(&str, &str); 4] = [
    ("command -v ip", "iproute2"),
    ("command -v mandb", "man-db"),
    ("command -v rsync", "rsync"),
    ("command -v systemd-analyze", "systemd"),
];

/// Which tests are going to run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Extent {
    /// The tests of `cargo xtask ci`.
    Ordinary,
    /// Also those with other mail servers, Thunderbird and the package.
    Full,
}

/// Installs the missing clients if this user may, and prints which ones are still missing.
///
/// # Errors
/// In CI (`CI=true`), as root, a client could not be installed: there, a skipped test would be
/// taken for one that passed.
pub fn run(extent: Extent) -> Result<()> {
    let wanted = missing(extent);
    let layers = layers::missing(extent);
    let python = python::missing();
    let libraries = libraries::missing(extent);
    if wanted.is_empty() && layers.is_empty() && python.is_empty() && libraries.is_empty() {
        say("all programs that the tests use are installed");
        return Ok(());
    }
    let is_root = is_root();
    if is_root
        && !wanted.is_empty()
        && let Err(error) = run_apt(&wanted)
    {
        say(&format!("{error:#}"));
    }
    for package in layers.iter().filter(|_| is_root) {
        if let Err(error) = layers::install(package) {
            say(&format!("{error:#}"));
        }
    }
    // Their tools may have come with the packages.
    for library in libraries {
        if let Err(error) = libraries::install(library) {
            say(&format!("{error:#}"));
        }
    }
    if !python.is_empty()
        && let Err(error) = python::install()
    {
        say(&format!("{error:#}"));
    }
    let left_out = remind(extent);
    if left_out > 0 && is_root && is_ci() {
        bail!("{left_out} packages could not be installed, and in CI all are wanted");
    }
    Ok(())
}

/// Prints which tests are skipped because a client is missing; returns the number of packages.
/// Printed again at the end of the tests, where users look.
pub fn remind(extent: Extent) -> usize {
    let missing = missing(extent);
    if !missing.is_empty() {
        say(&format!(
            "left out: the tests with {}, which are not installed; as root: apt-get install {}",
            missing.join(", "),
            missing.join(" ")
        ));
    }
    let layers = layers::missing(extent);
    if !layers.is_empty() {
        say(&format!(
            "left out: the tests with {} in layers, which are not installed; as root: cargo \
             xtask setup",
            layers.join(", ")
        ));
    }
    let elsewhere = [python::missing(), &libraries::missing(extent)].concat();
    if !elsewhere.is_empty() {
        say(&format!(
            "left out: the tests with {}, which are not installed: cargo xtask setup",
            elsewhere.join(", ")
        ));
    }
    missing.len() + layers.len() + elsewhere.len()
}

/// The packages that are not installed.
fn missing(extent: Extent) -> Vec<&'static str> {
    let tools = SYSTEM_TOOLS.into_iter().filter(|_| extent == Extent::Full);
    let needed = CLIENTS.into_iter().chain(tools);
    let missing = needed.filter(|(probe, _)| !is_there(probe));
    missing.map(|(_, package)| package).collect()
}

/// Installs Debian packages.
pub fn run_apt(packages: &[&str]) -> Result<()> {
    // An outdated package list may still work: only the installation matters.
    if let Err(error) = crate::command::run(apt(&["update", "-qq"])) {
        say(&format!("{error:#}"));
    }
    let mut words = vec!["install", "-y", "-qq", "--no-install-recommends"];
    words.extend(packages);
    crate::command::run(apt(&words))
}

/// Waits for other installations, which run on machines that have just started.
fn apt(words: &[&str]) -> std::process::Command {
    let mut command = command("apt-get", &["-o", "DPkg::Lock::Timeout=300"]);
    command
        .args(words)
        .env("DEBIAN_FRONTEND", "noninteractive")
        .stdout(Stdio::null());
    command
}

fn is_root() -> bool {
    output(command("id", &["-u"])).is_ok_and(|id| id.trim() == "0")
}

/// Whether `CI=true` is set, with which tests may not be skipped.
#[expect(
    clippy::disallowed_methods,
    reason = "the variable that CI services set, not a setting of cassmail"
)]
pub fn is_ci() -> bool {
    std::env::var("CI").is_ok_and(|value| value == "true")
}

/// Whether a shell command succeeds.
pub fn is_there(probe: &str) -> bool {
    let mut shell = command("sh", &["-c", probe]);
    let ended = shell.stdout(Stdio::null()).stderr(Stdio::null()).status();
    ended.is_ok_and(|status| status.success())
}
