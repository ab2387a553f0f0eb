//! Measures a move from another server: its accounts with their passwords, its mailboxes from files
//! and by POP3, and what deliveries notice meanwhile.

mod import_run;
mod old_mailboxes;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use xtask::command::say;

use super::cassmail::{Cassmail, RunningServer};
use super::clock;
use super::generator::{DELIVERY, Generator, Load, PASSWORD};
use super::machine::MachineInfo;
use super::options::Options;
use super::peers::Peer;
use super::people::write_passwords;
use super::place::Place;
use super::report::{DETAILS, Table, save};
use super::summary::{self, Figure, Quantity};
use import_run::{COLUMNS, ExpectedMail, ImportRun};
use old_mailboxes::OldMailboxes;

const MOVE_FILES: Quantity = Quantity::new("messages/s from Maildirs", "", 0);
const MOVE_FROM_SERVER: Quantity = Quantity::new("messages/s by POP3", "", 0);
const MOVE_MEMORY: Quantity =
    Quantity::new("peak memory of the command", "MiB", 1).at_most(summary::MAX_MEMORY_MIB);
const MOVE_REPEATED_IMPORT: Quantity = Quantity::new("unchanged mailboxes per minute", "", 0);
const MOVE_DELIVERIES: Quantity =
    Quantity::new("p99 of deliveries, with / without an import", "times", 1);
const MOVE_EXPORT: Quantity = Quantity::new("messages/s exported, 1 KiB each", "", 0);
const MOVE_ACCOUNTS: Quantity =
    Quantity::new("importing 10,000 accounts with SHA-512 hashes", "s", 2);
const MOVE_LOGIN: Quantity = Quantity::new("extra time of their first login", "ms", 1);

const RUN_TIMEOUT: Duration = Duration::from_mins(10);

/// The hash of [`PASSWORD`], as `openssl passwd -6` prints it.
const SHA512: &str = "$6$benchmark$0J9n1bb9nvROHLd1R04SP/\
    HXS0zmYalQF7otHwISksLY7tzxxZ/FUtBnSusvnIxxYokRb522zkTfb5ZJZnmbV0";

/// The domain of the names on the old server.
const OLD: &str = "old.example";

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct MoveSize {
    accounts: u32,
    /// Accounts that log in for the first time.
    logins: u32,
    /// Mailboxes whose messages are imported.
    full: OldMailboxes,
    /// Mailboxes that are imported once more.
    known: OldMailboxes,
    /// Seconds of deliveries without an import.
    seconds: u32,
}

const LARGE: MoveSize = MoveSize {
    accounts: 10_000,
    logins: 50,
    full: OldMailboxes {
        name: "full",
        mailboxes: 8,
        messages: 4000,
        size: 10 * 1024,
    },
    known: OldMailboxes {
        name: "known",
        mailboxes: 1000,
        messages: 10,
        size: 1024,
    },
    seconds: 20,
};
const SMALL: MoveSize = MoveSize {
    accounts: 200,
    logins: 5,
    full: OldMailboxes {
        messages: 50,
        ..LARGE.full
    },
    known: OldMailboxes {
        mailboxes: 20,
        ..LARGE.known
    },
    seconds: 2,
};

struct MoveResults {
    accounts: Duration,
    logins: LoginTimes,
    files: ImportRun,
    from_server: Option<ImportRun>,
    /// Imports during deliveries.
    during: Vec<ImportRun>,
    /// Imports that find nothing new.
    again: Vec<ImportRun>,
    exported_per_second: f64,
    /// Deliveries without an import, and during some.
    deliveries: [Load; 2],
}

/// Medians in milliseconds.
#[derive(Debug, Clone, Copy)]
struct LoginTimes {
    /// With the hash of the old server.
    first: f64,
    /// With the hash that has replaced it.
    second: f64,
    later: f64,
}

/// Measures, prints the tables, and fails if memory is not bounded.
pub(super) fn run(options: &Options) -> Result<()> {
    let size = if options.quick { SMALL } else { LARGE };
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    say("mailboxes of the old server");
    let mail = place.folder("mail")?;
    size.full.write(&mail)?;
    size.known.write(&mail)?;
    // Old mail is on the disk; writing it must not slow the imports down.
    rustix::fs::sync();
    let users = size.full.addresses(OLD).chain(size.known.addresses(OLD));
    let peer = Peer::old_server(options, &place, &mail, users)?;
    let cassmail = Cassmail::install(&place, &options.store, None, "")?;
    let server = cassmail.start_first()?;
    let benchmark = ImportBenchmark {
        generator: Generator::new(&place)?,
        place: &place,
        cassmail: &cassmail,
        server: &server,
        old_server: peer.as_ref(),
        mail,
        size,
    };
    let figures = benchmark.measure()?;
    let version = peer.as_ref().map(|peer| peer.version.clone());
    drop(peer);
    server.stop()?;

    let lines = figures.lines();
    let text = figures.text(&lines, (&machine, options, size), version.as_deref());
    say(&format!("\n{text}"));
    let json = json!({
        "store": options.store,
        "quick": options.quick,
        "machine": machine.json(),
        "old_server": version,
        "summary": lines.iter().map(Figure::json).collect::<Vec<_>>(),
        "imports": figures.imports().map(ImportRun::json).collect::<Vec<_>>(),
        "deliveries": figures.deliveries.each_ref().map(|load| load.0.clone()),
    });
    save(&place, options, "moving", &json, &text)?;
    summary::check(&lines)
}

/// What all measurements of imports and exports share.
struct ImportBenchmark<'a> {
    generator: Generator,
    place: &'a Place,
    cassmail: &'a Cassmail,
    server: &'a RunningServer,
    /// Dovecot on the Maildirs, if it can run.
    old_server: Option<&'a Peer>,
    /// The folder of the Maildirs.
    mail: PathBuf,
    size: MoveSize,
}

impl ImportBenchmark<'_> {
    fn measure(&self) -> Result<MoveResults> {
        let MoveSize { full, known, .. } = self.size;
        say(&format!("{} accounts", self.size.accounts));
        let people = (1..=self.size.accounts).map(|n| format!("user{n}@people.example"));
        let accounts = self.create_accounts("people.example", people)?;
        let logins = self.log_in()?;
        let all = ExpectedMail {
            mailboxes: full.mailboxes,
            messages: full.all_messages(),
        };
        self.create_accounts("files.example", full.addresses("files.example"))?;
        let files = self.import_files("Maildirs", "files.example", all)?;
        let from_server = self
            .old_server
            .map(|old_server| {
                self.warm_up(old_server)?;
                self.create_accounts("server.example", full.addresses("server.example"))?;
                self.import_from_server("POP3", "server.example", full, all)
            })
            .transpose()?;

        say("deliveries without an import");
        self.deliver(1)?;
        let without = self.deliver(self.size.seconds)?;
        let domains = ["a.example", "b.example", "c.example"];
        for domain in domains {
            self.create_accounts(domain, full.addresses(domain))?;
        }
        let deliveries = self
            .generator
            .start_delivery(&[self.server.target.smtp], &delivery(600))?;
        // Several, since one pause of the disk would decide about the slowest of a few deliveries.
        let during = domains.map(|domain| self.import_files("during deliveries", domain, all));
        let during = during.into_iter().collect::<Result<_>>()?;
        let deliveries = [without, deliveries.finish(RUN_TIMEOUT)?];

        self.create_accounts("known.example", known.addresses("known.example"))?;
        let mailboxes = known.mailboxes;
        let first = ExpectedMail {
            mailboxes,
            messages: known.all_messages(),
        };
        self.import_files("Maildirs, small ones", "known.example", first)?;
        let nothing = ExpectedMail {
            mailboxes,
            messages: 0,
        };
        let mut again =
            vec![self.import_files("Maildirs, nothing new", "known.example", nothing)?];
        if self.old_server.is_some() {
            let what = "POP3, nothing new";
            again.push(self.import_from_server(what, "known.example", known, nothing)?);
        }
        Ok(MoveResults {
            accounts,
            logins,
            files,
            from_server,
            during,
            again,
            exported_per_second: self.export("known.example", known)?,
            deliveries,
        })
    }

    /// Creates accounts with hashes from another server in a new domain; returns how long their
    /// import took.
    fn create_accounts(
        &self,
        domain: &str,
        addresses: impl Iterator<Item = String>,
    ) -> Result<Duration> {
        self.cassmail.run(&["domain", "add", domain])?;
        let file = self.place.path().join("accounts.csv");
        let file = write_passwords(&file, addresses, SHA512)?;
        let begin = clock::now();
        self.cassmail.run(&["account", "import", &file])?;
        Ok(clock::now().duration_since(begin))
    }

    /// Each account logs in three times, a while after the one before: the first login replaces its
    /// hash in the background.
    fn log_in(&self) -> Result<LoginTimes> {
        say("logins");
        let count = self.size.logins;
        let words = format!(
            "--login user{{n}}@people.example --users {count} --count {count} --mode stat --rate 8"
        );
        let log_in = || {
            let visited = self
                .generator
                .visit(&[self.server.target.pop3], &words, RUN_TIMEOUT)?;
            Ok::<_, anyhow::Error>(visited.latency("login", "p50"))
        };
        Ok(LoginTimes {
            first: log_in()?,
            second: log_in()?,
            later: log_in()?,
        })
    }

    fn import_files(
        &self,
        what: &'static str,
        domain: &str,
        expected: ExpectedMail,
    ) -> Result<ImportRun> {
        let maildir = self.mail.join("%n").display().to_string();
        self.import(what, &["--domain", domain, "--maildir", &maildir], expected)
    }

    /// Imports from Dovecot, whose users have the same names in another domain.
    fn import_from_server(
        &self,
        what: &'static str,
        domain: &str,
        mailboxes: OldMailboxes,
        expected: ExpectedMail,
    ) -> Result<ImportRun> {
        let old_server = self.old_server.map(Peer::measured_port);
        let port = old_server.map_or(0, |old_server| old_server.port);
        let url = format!("pop3://127.0.0.1:{port}");
        let file = self.place.path().join("passwords.csv");
        let passwords = write_passwords(&file, mailboxes.addresses(domain), PASSWORD)?;
        let user = format!("%n@{OLD}");
        let source = ["--domain", domain, "--from", &url, "--user", &user];
        let more = ["--passwords", &passwords, "--parallel", "8"];
        self.import(what, &[&source[..], &more].concat(), expected)
    }

    fn import(
        &self,
        what: &'static str,
        source: &[&str],
        expected: ExpectedMail,
    ) -> Result<ImportRun> {
        say(&format!("import: {what}"));
        let target = (self.cassmail, self.server);
        ImportRun::measure(what, self.place, target, source, expected)
    }

    /// Exports the mailboxes of a domain as Maildirs; returns the messages per second.
    fn export(&self, domain: &str, mailboxes: OldMailboxes) -> Result<f64> {
        say("export");
        let maildir = self
            .place
            .folder("export")?
            .join("%n")
            .display()
            .to_string();
        let begin = clock::now();
        self.cassmail.run(&[
            "mailbox",
            "export",
            "--domain",
            domain,
            "--maildir",
            &maildir,
        ])?;
        let seconds = clock::now().duration_since(begin).as_secs_f64();
        Ok(f64::from(mailboxes.all_messages()) / seconds)
    }

    /// Opens each mailbox once, since a server in use has an index of its mail.
    fn warm_up(&self, old_server: &Peer) -> Result<()> {
        for mailboxes in [self.size.full, self.size.known] {
            let words = format!(
                "--login {}{{n}}@{OLD} --users {} --mode poll --connections 8",
                mailboxes.name, mailboxes.mailboxes
            );
            let port = old_server.measured_port();
            self.generator.visit(&[port], &words, RUN_TIMEOUT)?;
        }
        Ok(())
    }

    fn deliver(&self, seconds: u32) -> Result<Load> {
        let port = self.server.target.smtp;
        self.generator
            .deliver(&[port], &delivery(seconds), RUN_TIMEOUT)
    }
}

/// A hundred mails a second, however busy the server is.
fn delivery(seconds: u32) -> String {
    format!(
        "--to user{{n}}@example.org --users 5 --size 10KiB --connections 16 --rate 100 --duration \
         {seconds}s"
    )
}

impl MoveResults {
    fn imports(&self) -> impl Iterator<Item = &ImportRun> {
        let first = std::iter::once(&self.files).chain(&self.from_server);
        first.chain(&self.during).chain(&self.again)
    }

    fn lines(&self) -> Vec<Figure> {
        let from_server = self.from_server.as_ref();
        let again = self.again.iter().map(ImportRun::mailboxes_per_minute);
        let [without, during] = &self.deliveries;
        let p99 = |load: &Load| load.latency("mail", "p99");
        vec![
            MOVE_FILES.of(self.files.messages_per_second()),
            MOVE_FROM_SERVER.of(from_server.map(ImportRun::messages_per_second)),
            MOVE_MEMORY.of(self.imports().map(ImportRun::memory).reduce(f64::max)),
            MOVE_REPEATED_IMPORT.of(again.reduce(f64::min)),
            MOVE_DELIVERIES.of(p99(during) / p99(without).max(1e-3)),
            MOVE_EXPORT.of(self.exported_per_second),
            MOVE_ACCOUNTS.of(self.accounts.as_secs_f64()),
            MOVE_LOGIN.of(Some(self.logins.first - self.logins.later)),
        ]
    }

    fn text(
        &self,
        lines: &[Figure],
        (machine, options, size): (&MachineInfo, &Options, MoveSize),
        old_server: Option<&str>,
    ) -> String {
        let mut imports = Table::new(&COLUMNS);
        for import in self.imports() {
            imports.row(import.cells());
        }
        let mut deliveries = Table::new(&[&["deliveries"], &DELIVERY[..]].concat());
        for (when, load) in ["without an import", "during imports"]
            .into_iter()
            .zip(&self.deliveries)
        {
            let mut cells = vec![when.to_owned()];
            cells.extend(load.delivery_cells());
            deliveries.row(cells);
        }
        let LoginTimes {
            first,
            second,
            later,
        } = self.logins;
        format!(
            "{}\n{}Store {}, {} accounts. Peer: {}.\n{DETAILS}{}\n{}\n\
             Median time of a login: {first:.1} ms with the hash of the old server, \
             {second:.1} ms with the one that replaces it, {later:.1} ms later.",
            summary::table(lines).text(),
            machine.line(options),
            options.store,
            size.accounts,
            old_server.unwrap_or("none"),
            imports.text(),
            deliveries.text(),
        )
    }
}
