//! Puts load on servers that share a Cassandra cluster, and measures the cost of each operation for
//! both.

use std::time::Duration;

use anyhow::{Result, bail};

use super::cassmail::RunningServer;
use super::cluster::Nodes;
use super::generator::{Generator, Load, MeasuredPort};

/// Time limit for a single run.
const RUN_TIMEOUT: Duration = Duration::from_mins(10);

const REQUESTS: &str = "cassmail_store_requests_total";

/// The servers and processes that the loads use.
#[derive(Clone, Copy)]
pub(super) struct Loads<'a> {
    pub(super) generator: &'a Generator,
    pub(super) nodes: &'a Nodes,
    /// The running servers, from the first one on.
    pub(super) services: &'a [RunningServer],
    /// The process IDs of the Cassandra nodes.
    pub(super) ring: &'a [u32],
}

/// A load and its cost.
#[derive(Debug, Clone)]
pub(super) struct Cost {
    /// The CPU time of this load is that of servers and Cassandra together.
    pub(super) load: Load,
    /// The CPU time of the servers alone.
    own: Duration,
    /// Requests to Cassandra.
    requests: f64,
}

impl Loads<'_> {
    /// Delivers mails of 10 KiB over 32 connections.
    pub(super) fn deliver(self, users: &str, words: &str) -> Result<Cost> {
        self.deliver_with(users, &format!("--size 10KiB --connections 32 {words}"))
    }

    /// Delivers mails with no other options of the generator than `words`.
    pub(super) fn deliver_with(self, users: &str, words: &str) -> Result<Cost> {
        let words = format!("--to {users} {words}");
        let measured_ports = self.measured_ports(|service| service.target.smtp);
        self.cost_of(&words, |words| {
            self.generator.deliver(&measured_ports, words, RUN_TIMEOUT)
        })
    }

    pub(super) fn visit(self, users: &str, words: &str) -> Result<Cost> {
        let words = format!("--login {users} {words}");
        let measured_ports = self.measured_ports(|service| service.target.pop3);
        self.cost_of(&words, |words| {
            self.generator.visit(&measured_ports, words, RUN_TIMEOUT)
        })
    }

    fn measured_ports(
        &self,
        measured_port: impl Fn(&RunningServer) -> MeasuredPort,
    ) -> Vec<MeasuredPort> {
        self.services.iter().map(measured_port).collect()
    }

    fn cost_of(self, words: &str, load: impl Fn(&str) -> Result<Load>) -> Result<Cost> {
        let processes = self.ring.iter().map(|process| format!(" --pid {process}"));
        let words = format!("{words}{}", processes.collect::<String>());
        let (own, requests) = (self.own()?, self.requests()?);
        let load = load(&words)?;
        Ok(Cost {
            load,
            own: self.own()?.saturating_sub(own),
            requests: self.requests()? - requests,
        })
    }

    fn own(self) -> Result<Duration> {
        self.services.iter().map(|it| it.process.cpu()).sum()
    }

    fn requests(self) -> Result<f64> {
        let numbers = 0..self.services.len();
        numbers
            .map(|number| self.nodes.metric(number, REQUESTS))
            .sum()
    }
}

impl Cost {
    /// Fails if the count differs from the expected one: then the work was not done.
    pub(super) fn expect(&self, of: &str, expected: u64) -> Result<()> {
        let found = self.load.count(of);
        if found != expected {
            bail!("{of}: {found} messages instead of {expected}");
        }
        Ok(())
    }

    /// CPU milliseconds of the servers for each of these.
    pub(super) fn own_cpu(&self, of: &str) -> f64 {
        self.own.as_secs_f64() * 1e3 / self.number_of(of)
    }

    /// CPU milliseconds of Cassandra for each of these.
    pub(super) fn store_cpu(&self, of: &str) -> f64 {
        self.load.cpu_per(of) - self.own_cpu(of)
    }

    pub(super) fn requests(&self, of: &str) -> f64 {
        self.requests / self.number_of(of)
    }

    #[expect(clippy::cast_precision_loss, reason = "there are few")]
    fn number_of(&self, of: &str) -> f64 {
        self.load.count(of).max(1) as f64
    }
}
