//! The laboratory of the project: `cargo lab` without arguments lists its commands.

mod bench;
mod cassandra;
mod compare;
mod demo;
mod fuzz;
mod plot;
mod simulate;

use std::process::ExitCode;

use xtask::command::{SKIPPED, say};

const HELP: &str = "\
cargo lab COMMAND

  demo [--large]     two data centers with Cassandra and cassmail on the loopback, to send mail
                     through, and to cut, kill and heal; --help has all options
  cassandra ...      run real Cassandra clusters of one to six nodes; lists its commands if alone
  compare            send the same bytes to cassmail, Postfix and Dovecot, and let cassmail and
                     Postfix send the same mail; print each difference, and whether
                     docs/engineering/behaviour.md has a reason for it
  fuzz [TARGETS] [--seconds N] [--seed S] [--at-once N]
                     send random bytes to every parser and session, ten seconds each;
                     --list, --replay TARGET FILE
  fuzz guided [TARGETS] [--seconds N] [--at-once N] [--write]
                     the same, guided by coverage: libFuzzer on nightly Rust, with the address
                     sanitizer; ten minutes each
  simulate --seed N [--without FAULTS] [--requests]
                     run a cluster on virtual time, with the work and the faults of a seed, and
                     print its history
  simulate [--seeds A..B] [--minutes N] [--quick]
                     run many seeds on all processors, and reduce those that fail; --quick uses
                     the debug build. --check runs the seeds of CI
  simulate --planted [NAMES] [--quick]
                     plant each fault of tools/simulation/planted in a copy of the sources, and
                     print the first seed that finds it
  simulate --cost [--nodes 1,10,50,200] [--rate N] [--statements] [--quick] [--write]
                     count the requests of a mail, a poll and an idle node in simulated clusters,
                     at N sessions a second and node (100); --statements shows each statement
  bench embedded [PARTS] [ROUNDS] [--beside PROGRAM] [--accounts N]
                     the embedded store, with Postfix and Dovecot beside it where
                     they can be installed. The parts: peak (open connections in clear), users
                     (TLS, real sizes), mailboxes (80 and 100 000), restart (the first polls of N
                     accounts). In users and mailboxes, PROGRAM is another build of cassmail that
                     takes turns with this one
  bench outbound [ROUNDS]
                     mail to other servers, with Postfix beside it where it can be
                     installed; some ten minutes
  bench moving       a move from another server: accounts with their passwords, mailboxes from
                     files and from Dovecot, and deliveries meanwhile; some five minutes
  bench crash [ROUNDS] [HISTORIES]
                     200 rounds of kill -9 and 10 000 simulated power cuts
  bench hostile [SECONDS] [--exempt]
                     attackers on the loopback, SECONDS for each of their scenes (20), beside a
                     normal client; some six minutes. With --exempt, the limits per source do not
                     apply to them
  bench cassandra [ROUNDS]
                     the store on Cassandra, on one node; some six minutes
  bench administration
                     an import, a page of each list and the trace of a message in a store with
                     100 000 accounts and a million messages; some five minutes
  bench soak [MESSAGES] [--minutes N]
                     full load for twenty minutes on an index with five million messages, with a
                     check, a backup, a kill -9 and an orderly stop; some ninety minutes
  bench tombstones [DAYS] [MAILS_A_DAY]
                     ten days of a mailbox that is emptied every hour, in some ten minutes
  bench james [--minutes N] [--rate MAILS_A_SECOND]
                     the experiment of Apache James on two data centers: 60 000 mails in ten
                     minutes; some twenty minutes in all
  bench tuning [--minutes N]
                     the effect of eight settings of Cassandra, each three times, and of the number
                     of mailboxes; up to ninety minutes, 16 GB of memory, and ten nets from --net
                     on. Results are saved in target/bench-tuning.json, the next run continues, and
                     nothing begins after N minutes
  bench scale [PARTS] [--c1] [--minutes N]
                     mails and polls against machines with a quarter of a processor each; needs
                     root; some eighty minutes with the first JIT compiler only (--c1), else more.
                     Results are saved as by tuning. Named PARTS are measured again: 1/1 2/1 3/1 6/1
                     3/3 6/3 (machines/replicas), 3/separate 6/separate (a cluster for each
                     machine), failure (a machine is killed), growth (a node is added, one is
                     removed, a data center is added; needs no root)
  bench faults [NAMES] [--running NET]
                     a cluster of two data centers that loses nodes, links and disks under
                     load; up to an hour. --running takes a cluster that was started before

  All benchmarks take --write (the tables go into their page in docs/engineering), --json FILE,
  --dir DIR (where the servers keep their files, /var/tmp), --quick, and --release (without
  link-time optimization, to build faster); the first four --no-peers and --store KIND; those with
  Cassandra --net NET, as the commands of cassandra do.
";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["cassandra", rest @ ..] => cassandra::run(rest),
        ["demo", rest @ ..] => demo::run(rest),
        ["compare"] => compare::run(),
        ["fuzz", "guided", rest @ ..] => fuzz::guided(rest),
        ["fuzz", rest @ ..] => fuzz::run(rest),
        ["simulate", rest @ ..] => simulate::run(rest),
        ["bench", "embedded", rest @ ..] => bench::embedded(rest),
        ["bench", "outbound", rest @ ..] => bench::outbound(rest),
        ["bench", "moving", rest @ ..] => bench::moving(rest),
        ["bench", "crash", rest @ ..] => bench::crash(rest),
        ["bench", "hostile", rest @ ..] => bench::hostile(rest),
        ["bench", "cassandra", rest @ ..] => bench::cassandra(rest),
        ["bench", "faults", rest @ ..] => bench::faults(rest),
        ["bench", "administration", rest @ ..] => bench::administration(rest),
        ["bench", "tuning", rest @ ..] => bench::tuning(rest),
        ["bench", "scale", rest @ ..] => bench::scale(rest),
        ["bench", "soak", rest @ ..] => bench::soak(rest),
        ["bench", "tombstones", rest @ ..] => bench::tombstones(rest),
        ["bench", "james", rest @ ..] => bench::james(rest),
        [] | ["help" | "--help"] => {
            say(HELP);
            return ExitCode::SUCCESS;
        }
        _ => {
            say(&format!("unknown command: {}\n\n{HELP}", words.join(" ")));
            return ExitCode::from(2);
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.is::<cassandra::MissingProgram>() => {
            say(&format!("skipped: {error}"));
            ExitCode::from(SKIPPED)
        }
        Err(error) => {
            say(&format!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}
