//! Finds what needs an administrator. It reads only small sets and what the background work has
//! found; the first findings of each kind are checked again, so that what was solved is gone.

use std::collections::BTreeSet;
use std::fmt::Display;

use cassmail_mail::{Address, Domain};
use cassmail_outbound::QueueView;
use cassmail_store::{DomainAccess, DomainEntry, Health, Records as _, Rights, Scope};

use super::dns_findings::{self, Finding};
use super::node_reports::{self, NodeReport};
use super::{blocked_logins, counted, jobs, survey};
use crate::api::jobs::JobOutcome;
use crate::api::status::{AttentionItem, AttentionKind as Kind, Urgency};
use crate::server::{Api, ApiResult};

/// Maximum number of names in an item.
const MAX_NAMES: usize = 3;

/// Maximum number of findings of one kind that a call checks again: each needs a few reads.
const MAX_RECHECKS: usize = 12;

/// Certificates that expire in fewer days than this should have been renewed.
const EXPIRY_WARNING_DAYS: u64 = 14;

/// The items that a login may see, the worst first.
pub(crate) async fn items(api: &Api, rights: &Rights) -> Vec<AttentionItem> {
    let visible = &rights.domain_access;
    let may = |scope| rights.scopes.contains(&scope);
    let is_of_server = *visible == DomainAccess::All;
    let mut list = Attention {
        api,
        visible,
        items: Vec::new(),
    };
    let mut checks = Vec::new();
    if is_of_server && may(Scope::ServiceRead) {
        list.items = of_mail_flow(api);
        list.process();
    }
    // Each read would only wait for its timeout.
    if matches!(
        api.monitoring.store.health(),
        Health::Unreachable(_) | Health::Poisoned(_)
    ) {
        list.add(
            Kind::NotChecked,
            "Nothing in the storage could be checked.".to_owned(),
        );
    } else {
        if is_of_server && may(Scope::ServiceRead) {
            checks.push(("The nodes", list.nodes().await));
            checks.push(("The jobs", list.jobs().await));
        }
        if is_of_server && may(Scope::QueueRead) {
            checks.push(("The queue", list.queue().await));
        }
        if may(Scope::QueueRead) {
            checks.push(("Accounts that may not send", list.held_senders().await));
        }
        if may(Scope::LimitsRead) {
            checks.push(("Blocked logins", list.blocked_accounts().await));
        }
        if may(Scope::AccountsRead) {
            checks.push(("The mailboxes", list.mailboxes().await));
        }
        if may(Scope::DomainsRead) {
            checks.push(("The postmasters", list.postmasters().await));
            checks.push(("The DNS records", list.dns_records().await));
        }
    }
    for (what, checked) in checks {
        if let Err(problem) = checked {
            // The reason may name accounts of other domains.
            let why = if is_of_server {
                format!(": {}", problem.detail)
            } else {
                String::new()
            };
            list.add(
                Kind::NotChecked,
                format!("{what} could not be checked{why}."),
            );
        }
    }
    list.items.sort_by_key(|item| (item.urgency, item.kind));
    list.items
}

/// What keeps mail from flowing, the worst first. The store is not asked.
pub(crate) fn of_mail_flow(api: &Api) -> Vec<AttentionItem> {
    let mut items = Vec::new();
    match api.monitoring.store.health() {
        Health::Healthy => {}
        Health::Full => {
            items.push(item(
                Kind::StorageFull,
                "No mail is accepted: the disk is full.".to_owned(),
            ));
        }
        Health::Degraded(how) => {
            items.push(item(
                Kind::StorageDegraded,
                format!("The storage is degraded: {how}."),
            ));
        }
        Health::Unreachable(why) | Health::Poisoned(why) => {
            items.push(item(
                Kind::StorageAway,
                format!("No mail is accepted or fetched: {why}."),
            ));
        }
    }
    if api.monitoring.metrics.outbound_unreachable.get() != 0 {
        let text = "No mail is sent: no other server can be reached on port 25.";
        items.push(item(Kind::OutboundUnreachable, text.to_owned()));
    }
    if api
        .queue
        .as_ref()
        .is_some_and(cassmail_service::MailQueue::holds_all_mail)
    {
        let text = "No mail is sent to other servers: outbound.mode is hold.";
        items.push(item(Kind::OutboundHeld, text.to_owned()));
    }
    items.sort_by_key(|item| item.kind);
    items
}

/// The entries of a queue that are not held, from this class of age on.
pub(crate) fn waiting_entries(view: &QueueView, first_age: usize) -> u64 {
    let waiting = view
        .destinations
        .iter()
        .map(|one| &one.waiting)
        .chain([&view.others]);
    waiting
        .flat_map(|by_age| by_age.iter().skip(first_age))
        .sum()
}

fn item(kind: Kind, sentence: String) -> AttentionItem {
    let is_broken = matches!(
        kind,
        Kind::StorageAway
            | Kind::StorageFull
            | Kind::OutboundUnreachable
            | Kind::OutboundHeld
            | Kind::SilentNodes
            | Kind::HeldSenders
            | Kind::FullMailboxes
            | Kind::StoreErrors
    );
    AttentionItem {
        kind,
        urgency: if is_broken {
            Urgency::Now
        } else {
            Urgency::Soon
        },
        sentence,
        names: Vec::new(),
        total: 1,
    }
}

/// The list for one login, while it is made.
struct Attention<'a> {
    api: &'a Api,
    visible: &'a DomainAccess,
    items: Vec<AttentionItem>,
}

/// What a finding of the background work claims.
#[derive(Clone, Copy)]
enum Claim<'a> {
    IsFull(&'a Address),
    AwaitsImport(&'a Address),
    LacksPostmaster(&'a Domain),
    Exists(&'a Domain),
}

impl Claim<'_> {
    async fn holds(self, api: &Api) -> ApiResult<bool> {
        let administration = &api.administration;
        Ok(match self {
            Self::IsFull(address) => administration.survey_account(address).await?.is_full,
            Self::AwaitsImport(address) => {
                administration.survey_account(address).await?.awaits_import
            }
            Self::LacksPostmaster(domain) => administration.lacks_postmaster(domain).await?,
            Self::Exists(domain) => api
                .monitoring
                .store
                .get_record::<DomainEntry>(domain)
                .await?
                .is_some(),
        })
    }

    fn domain(&self) -> &Domain {
        match self {
            Self::IsFull(address) | Self::AwaitsImport(address) => address.domain(),
            Self::LacksPostmaster(domain) | Self::Exists(domain) => domain,
        }
    }
}

impl Display for Claim<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::IsFull(address) | Self::AwaitsImport(address) => address.fmt(f),
            Self::LacksPostmaster(domain) | Self::Exists(domain) => domain.fmt(f),
        }
    }
}

impl Attention<'_> {
    fn add(&mut self, kind: Kind, sentence: String) {
        self.items.push(item(kind, sentence));
    }

    /// Adds an item unless `total` is zero; `words` follow the number, for one and for many.
    fn add_counted(&mut self, kind: Kind, words: [&str; 2], names: &[impl Display], total: u64) {
        if total > 0 {
            self.items.push(AttentionItem {
                names: names
                    .iter()
                    .take(MAX_NAMES)
                    .map(ToString::to_string)
                    .collect(),
                total,
                ..item(kind, format!("{}.", counted(total, words[0], words[1])))
            });
        }
    }

    fn add_named(&mut self, kind: Kind, words: [&str; 2], names: &[impl Display]) {
        self.add_counted(kind, words, names, names.len() as u64);
    }

    /// Adds the visible claims, without the first ones that no longer hold.
    async fn add_claims(
        &mut self,
        kind: Kind,
        words: [&str; 2],
        mut claims: Vec<Claim<'_>>,
    ) -> ApiResult<()> {
        claims.retain(|claim| self.visible.has(claim.domain()));
        let mut confirmed = 0;
        for _ in 0..MAX_RECHECKS {
            let Some(&claim) = claims.get(confirmed).filter(|_| confirmed < MAX_NAMES) else {
                break;
            };
            if claim.holds(self.api).await? {
                confirmed += 1;
            } else {
                claims.remove(confirmed);
            }
        }
        self.add_named(kind, words, &claims);
        Ok(())
    }

    fn process(&mut self) {
        for alert in self.api.administration.inbound_alerts() {
            self.add(
                Kind::InboundChecks,
                format!("Incoming mail is not fully checked: {alert}."),
            );
        }
        let Some(server) = &self.api.server else {
            return;
        };
        let mut ending = server.certificates();
        ending.retain(|one| one.days_left.is_none_or(|days| days < EXPIRY_WARNING_DAYS));
        let names: Vec<_> = ending
            .iter()
            .map(|one| one.names.first().map_or("", String::as_str))
            .collect();
        let words = [
            "certificate has expired or expires within 14 days",
            "certificates have expired or expire within 14 days",
        ];
        self.add_named(Kind::ExpiringCertificates, words, &names);
        let words = ["certificate is self-signed", "certificates are self-signed"];
        self.add_named(Kind::SelfSignedCertificates, words, &server.self_signed());
        let words = [
            "changed setting needs a restart",
            "changed settings need a restart",
        ];
        self.add_named(Kind::NeedsRestart, words, &server.needs_restart());
    }

    async fn nodes(&mut self) -> ApiResult<()> {
        let mut reports = vec![NodeReport::of_this_node(self.api)];
        reports.extend(node_reports::of_other_nodes(self.api).await?);
        let (mut silent, mut drained) = (Vec::new(), Vec::new());
        for report in reports {
            if report.is_silent(self.api.now()) {
                silent.push(report.name);
            } else if report.drained {
                drained.push(report.name);
            }
        }
        self.add_named(
            Kind::SilentNodes,
            ["node does not respond", "nodes do not respond"],
            &silent,
        );
        self.add_named(
            Kind::DrainedNodes,
            ["node is drained", "nodes are drained"],
            &drained,
        );
        Ok(())
    }

    async fn jobs(&mut self) -> ApiResult<()> {
        let mut failed = Vec::new();
        for job in jobs::all(self.api).await? {
            let Some(run) = job.last_run.filter(|run| run.outcome == JobOutcome::Failed) else {
                continue;
            };
            match job.name.as_str() {
                jobs::CHECK | jobs::SCRUB => {
                    let text = format!("The last check of the storage failed: {}.", run.result);
                    self.add(Kind::StoreErrors, text);
                }
                // The domains for which it failed are an item of their own.
                jobs::DNS => {}
                _ => failed.push(job.name),
            }
        }
        self.add_named(
            Kind::FailedJobs,
            ["job has failed", "jobs have failed"],
            &failed,
        );
        Ok(())
    }

    async fn queue(&mut self) -> ApiResult<()> {
        /// The first class of age in which entries have waited for four hours.
        const DELAYED: usize = 2;
        let Some(queue) = &self.api.queue else {
            return Ok(());
        };
        let view = queue.view().await?;
        let delayed = view.destinations.iter();
        let delayed =
            delayed.filter(|one| one.waiting.iter().skip(DELAYED).any(|count| *count > 0));
        let names: Vec<_> = delayed.map(|one| &one.to).collect();
        let words = [
            "message has waited for more than four hours",
            "messages have waited for more than four hours",
        ];
        self.add_counted(
            Kind::DelayedMail,
            words,
            &names,
            waiting_entries(&view, DELAYED),
        );
        let words = [
            "message in the queue is held",
            "messages in the queue are held",
        ];
        self.add_counted(Kind::HeldMail, words, &[""; 0], view.held.iter().sum());
        Ok(())
    }

    async fn held_senders(&mut self) -> ApiResult<()> {
        if let Some(queue) = &self.api.queue {
            let held = queue.held_senders(self.visible).await?;
            let names: Vec<_> = held.iter().map(|held| &held.address).collect();
            let words = ["account may not send", "accounts may not send"];
            self.add_named(Kind::HeldSenders, words, &names);
        }
        Ok(())
    }

    async fn blocked_accounts(&mut self) -> ApiResult<()> {
        let reports = node_reports::of_other_nodes(self.api).await?;
        let mut lines = blocked_logins::reported(self.api, &reports, self.visible).await?;
        lines.retain(|line| line.blocked && line.kind == "account");
        let mut names: BTreeSet<_> = lines.into_iter().map(|line| line.name).collect();
        if let Some(live) = &self.api.live_status {
            let mut here = live.blocked_accounts().await?;
            here.retain(|address| self.visible.has(address.domain()));
            names.extend(here.iter().map(ToString::to_string));
        }
        let words = [
            "account is blocked after failed logins",
            "accounts are blocked after failed logins",
        ];
        self.add_named(Kind::BlockedAccounts, words, &Vec::from_iter(names));
        Ok(())
    }

    async fn mailboxes(&mut self) -> ApiResult<()> {
        let Some(survey) = survey::last(self.api).await else {
            let text = "The mailboxes have not been checked since the start.";
            self.add(Kind::NotChecked, text.to_owned());
            return Ok(());
        };
        let words = [
            "mailbox is full and rejects mail",
            "mailboxes are full and reject mail",
        ];
        let full = survey.full.iter().map(Claim::IsFull).collect();
        self.add_claims(Kind::FullMailboxes, words, full).await?;
        let words = ["mailbox awaits its import", "mailboxes await their import"];
        let awaiting = survey
            .awaiting_import
            .iter()
            .map(Claim::AwaitsImport)
            .collect();
        self.add_claims(Kind::AwaitedImports, words, awaiting).await
    }

    async fn postmasters(&mut self) -> ApiResult<()> {
        let survey = survey::last(self.api).await.unwrap_or_default();
        let words = [
            "domain has no working postmaster",
            "domains have no working postmaster",
        ];
        let claims = survey
            .without_postmaster
            .iter()
            .map(Claim::LacksPostmaster)
            .collect();
        self.add_claims(Kind::NoPostmaster, words, claims).await
    }

    async fn dns_records(&mut self) -> ApiResult<()> {
        let findings = dns_findings::all(self.api).await?;
        let with = |wanted| -> Vec<Domain> {
            let found = findings.iter().filter(|(_, finding)| **finding == wanted);
            found.filter_map(|(name, _)| name.parse().ok()).collect()
        };
        let (wrong, unknown) = (with(Finding::Wrong), with(Finding::Unknown));
        let words = [
            "domain has DNS records that are missing or different",
            "domains have DNS records that are missing or different",
        ];
        self.add_claims(
            Kind::DnsRecords,
            words,
            wrong.iter().map(Claim::Exists).collect(),
        )
        .await?;
        let words = [
            "domain could not be checked, since the DNS did not answer",
            "domains could not be checked, since the DNS did not answer",
        ];
        self.add_claims(
            Kind::NotChecked,
            words,
            unknown.iter().map(Claim::Exists).collect(),
        )
        .await
    }
}
