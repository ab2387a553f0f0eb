//! The loads that users cause, next to Postfix and Dovecot: TLS with a full handshake, a connection
//! for each poll and mail, real sizes, and a hundred a second.

use anyhow::Result;
use xtask::command::say;

use super::comparison::{Case, Comparison, Side};
use super::servers::{Accounts, Instance};
use super::{Bench, PartReport};
use crate::bench::certificate::Certificate;
use crate::bench::generator::{Load, Target};
use crate::bench::measure::{RUN_TIMEOUT, expect};
use crate::bench::peers::Peers;
use crate::bench::place::Place;

/// Operations per second of the open loops.
const RATE: u32 = 100;

const POLLED: Mailboxes = Mailboxes {
    accounts: Accounts::first(20),
    messages: 100,
};
const LARGE: Mailboxes = Mailboxes {
    accounts: POLLED.accounts.next(5),
    messages: 2000,
};
/// As many as a mail of SPECmail2001 has recipients at most.
const RECIPIENTS: Accounts = LARGE.accounts.next(20);
const ALL: Accounts =
    Accounts::first(POLLED.accounts.count + LARGE.accounts.count + RECIPIENTS.count);

const POLL: Case = Case::of_polls("poll, ECDSA");
const POLL_AT_RATE: Case = Case::of_polls("poll, ECDSA, 100 a second");
const POLL_LARGE: Case = Case::of_polls("poll, ECDSA, 2000 messages");
const POLL_RSA: Case = Case::of_polls("poll, RSA 2048");
const MAIL_AT_RATE: Case = Case::of_mails("mail, STARTTLS, real sizes, 100 a second");
const DRAIN: Case = Case::of_drains("drain of these mails, TLS, not pipelined");
const MAIL_ALONE: Case = Case::of_mails("mail, 10 KiB, one open connection in clear");

/// Mailboxes that have the same number of messages.
#[derive(Debug, Clone, Copy)]
struct Mailboxes {
    accounts: Accounts,
    messages: u32,
}

/// All servers with one certificate. They are stopped before their folder is removed.
struct Servers {
    instances: Vec<Instance>,
    peers: Option<Peers>,
    _place: Place,
}

/// One of the servers, which gets the loads.
struct Turn<'b> {
    bench: &'b Bench<'b>,
    side: Side,
    target: Target,
}

pub(super) fn measure(bench: &Bench) -> Result<PartReport> {
    let mut comparison = Comparison::default();
    let folder = bench.place.another()?;
    let peers = with_ecdsa(bench, &Certificate::create(folder.path()), &mut comparison)?;
    with_rsa(
        bench,
        &Certificate::create_rsa(folder.path())?,
        &mut comparison,
    )?;
    Ok(PartReport {
        lines: Vec::new(),
        table: Some(comparison.table()),
        loads: comparison.json(),
        peers,
    })
}

/// Returns the names and versions of the peers.
fn with_ecdsa(
    bench: &Bench,
    certificate: &Certificate,
    comparison: &mut Comparison,
) -> Result<Option<String>> {
    let servers = Servers::start(bench, certificate)?;
    let turns = servers.turns(bench);
    let large = Mailboxes {
        messages: if bench.options.quick {
            300
        } else {
            LARGE.messages
        },
        ..LARGE
    };
    for turn in &turns {
        turn.fill(POLLED)?;
        turn.fill(large)?;
    }
    let polls = [
        (POLL, POLLED, "--connections 16".to_owned()),
        (
            POLL_AT_RATE,
            POLLED,
            format!("--connections 64 --rate {RATE}"),
        ),
        (POLL_LARGE, large, "--connections 5".to_owned()),
    ];
    for round in 1..=bench.rounds {
        say(&format!("round {round} of {}: ECDSA", bench.rounds));
        for (case, mailboxes, words) in &polls {
            for turn in &turns {
                comparison.add(*case, turn.side, turn.poll(*mailboxes, words)?);
            }
        }
        for turn in &turns {
            turn.exchange_mail(comparison)?;
        }
    }
    Ok(servers.peers.as_ref().map(|peers| peers.versions.clone()))
}

fn with_rsa(bench: &Bench, certificate: &Certificate, comparison: &mut Comparison) -> Result<()> {
    let servers = Servers::start(bench, certificate)?;
    let turns = servers.turns(bench);
    for turn in &turns {
        turn.fill(POLLED)?;
    }
    for round in 1..=bench.rounds {
        say(&format!("round {round} of {}: RSA", bench.rounds));
        for turn in &turns {
            comparison.add(POLL_RSA, turn.side, turn.poll(POLLED, "--connections 16")?);
        }
    }
    Ok(())
}

impl Servers {
    fn start(bench: &Bench, certificate: &Certificate) -> Result<Self> {
        let place = bench.place.another()?;
        let instances = Instance::start_all(bench, &place, certificate)?;
        for instance in &instances {
            instance.create(&place, ALL)?;
        }
        let peers = Peers::start(bench.options, &place, &ALL.addresses(), Some(certificate))?;
        Ok(Self {
            instances,
            peers,
            _place: place,
        })
    }

    fn turns<'b>(&self, bench: &'b Bench) -> Vec<Turn<'b>> {
        let instances = self.instances.iter().map(|it| (it.side, it.target()));
        let peers = self.peers.iter().map(|it| (Side::Peer, it.target()));
        let turn = |(side, target)| Turn {
            bench,
            side,
            target,
        };
        instances.chain(peers).map(turn).collect()
    }
}

impl Turn<'_> {
    /// Fills mailboxes, and logs in to each: the first login computes a hash or creates an index.
    fn fill(&self, Mailboxes { accounts, messages }: Mailboxes) -> Result<()> {
        let count = accounts.count * messages;
        self.deliver(
            accounts,
            &format!("--size 2KiB --connections 32 --count {count}"),
        )?;
        let first = self.visit(accounts, "--mode poll")?;
        expect("listed", first.count("listed"), count.into())
    }

    fn poll(&self, mailboxes: Mailboxes, words: &str) -> Result<Load> {
        let words = format!("--mode poll --duration {}s {words}", self.bench.seconds());
        let poll = self.visit(mailboxes.accounts, &words)?;
        let all = poll.count("sessions") * u64::from(mailboxes.messages);
        expect("listed", poll.count("listed"), all)?;
        Ok(poll)
    }

    /// Delivers mails and fetches them; the mailboxes are empty before and afterwards.
    fn exchange_mail(&self, comparison: &mut Comparison) -> Result<()> {
        let count = RATE * self.bench.seconds();
        // A first login, so that the drain computes no hash.
        self.visit(RECIPIENTS, "--mode poll")?;
        let words = format!(
            "--tls starttls --per-connection 1 --size spec --recipients spec --connections 64 \
             --rate {RATE} --count {count}"
        );
        let real = self.deliver(RECIPIENTS, &words)?;
        let drain = self.visit(RECIPIENTS, "--mode drain --connections 5")?;
        expect("drained", drain.count("removed"), real.count("copies"))?;
        let words = format!("--size 10KiB --connections 1 --count {}", 2 * count);
        let alone = self.deliver(RECIPIENTS, &words)?;
        let removal = self.visit(RECIPIENTS, "--mode remove --pipeline")?;
        expect("removed", removal.count("removed"), alone.count("copies"))?;
        for (case, load) in [(MAIL_AT_RATE, real), (DRAIN, drain), (MAIL_ALONE, alone)] {
            comparison.add(case, self.side, load);
        }
        Ok(())
    }

    fn deliver(&self, accounts: Accounts, words: &str) -> Result<Load> {
        let words = format!("--to {} --idle-wait 60 {words}", accounts.words());
        let generator = &self.bench.generator;
        generator.deliver(&[self.target.smtp], &words, RUN_TIMEOUT)
    }

    fn visit(&self, accounts: Accounts, words: &str) -> Result<Load> {
        let words = format!("--login {} --tls implicit {words}", accounts.words());
        let generator = &self.bench.generator;
        generator.visit(&[self.target.pop3], &words, RUN_TIMEOUT)
    }
}
