//! Benchmarks and long crash tests; each prints its result.

mod administration;
mod cassandra;
mod cassmail;
mod certificate;
mod clock;
mod cluster;
mod crash;
mod dovecot;
mod embedded;
mod evaluation;
mod faults;
mod generator;
mod hostile;
mod james;
mod loads;
mod machine;
mod measure;
mod moving;
mod options;
mod outbound;
mod peers;
mod people;
mod place;
mod postfix;
mod process;
mod receiver;
mod report;
mod results;
mod scale;
mod smarthost;
mod soak;
mod spread;
mod summary;
mod tombstones;
mod tuning;

use anyhow::Result;

use options::Options;
pub(crate) use report::{Table, write_section, write_section_of};

/// Measures the embedded store.
pub(crate) fn embedded(words: &[&str]) -> Result<()> {
    let (parts, others): (Vec<&str>, Vec<&str>) =
        words.iter().partition(|word| embedded::is_part(word));
    embedded::run(&Options::parse(&others)?.limit_numbers(1)?, &parts)
}

/// Measures the store on Cassandra.
pub(crate) fn cassandra(words: &[&str]) -> Result<()> {
    cassandra::run(&Options::parse(words)?.limit_numbers(1)?)
}

/// Measures mail to other servers.
pub(crate) fn outbound(words: &[&str]) -> Result<()> {
    outbound::run(&Options::parse(words)?.limit_numbers(1)?)
}

/// Measures a move from another server.
pub(crate) fn moving(words: &[&str]) -> Result<()> {
    moving::run(&Options::parse(words)?.limit_numbers(0)?)
}

/// Attacks a server.
pub(crate) fn hostile(words: &[&str]) -> Result<()> {
    let exempt = if words.contains(&"--exempt") {
        hostile::Exempt::All
    } else {
        hostile::Exempt::None
    };
    let others: Vec<&str> = words
        .iter()
        .filter(|word| **word != "--exempt")
        .copied()
        .collect();
    hostile::run(&Options::parse(&others)?.limit_numbers(1)?, exempt)
}

/// Tests a cluster under faults.
pub(crate) fn faults(words: &[&str]) -> Result<()> {
    let (names, others): (Vec<&str>, Vec<&str>) =
        words.iter().partition(|word| faults::is_name(word));
    faults::run(&Options::parse(&others)?.limit_numbers(0)?, &names)
}

/// Ten days of a mailbox that is emptied every hour.
pub(crate) fn tombstones(words: &[&str]) -> Result<()> {
    tombstones::run(&Options::parse(words)?.limit_numbers(2)?)
}

/// The experiment of Apache James.
pub(crate) fn james(words: &[&str]) -> Result<()> {
    james::run(&Options::parse(words)?.limit_numbers(0)?)
}

/// Measures how long an administrator waits in a large store.
pub(crate) fn administration(words: &[&str]) -> Result<()> {
    administration::run(&Options::parse(words)?.limit_numbers(0)?)
}

/// Measures which settings of Cassandra matter, how cost grows, and how little code the store
/// needs.
pub(crate) fn tuning(words: &[&str]) -> Result<()> {
    tuning::run(&Options::parse(words)?.limit_numbers(0)?)
}

/// Measures how throughput grows with machines, and tests a failure and growth under load.
pub(crate) fn scale(words: &[&str]) -> Result<()> {
    let parts: Vec<_> = words
        .iter()
        .filter_map(|word| scale::Part::parse(word))
        .collect();
    let is_option = |word: &&str| *word != "--c1" && scale::Part::parse(word).is_none();
    let others: Vec<&str> = words.iter().copied().filter(is_option).collect();
    let options = Options::parse(&others)?.limit_numbers(0)?;
    scale::run(&options, &parts, words.contains(&"--c1"))
}

/// Full load on a large index.
pub(crate) fn soak(words: &[&str]) -> Result<()> {
    soak::run(&Options::parse(words)?.limit_numbers(1)?)
}

/// The long versions of the crash tests.
pub(crate) fn crash(words: &[&str]) -> Result<()> {
    crash::run(&Options::parse(words)?.limit_numbers(2)?)
}
