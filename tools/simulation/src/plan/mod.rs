//! Derives from a seed what a run consists of: the cluster, the work and the faults.
//!
//! Each seed turns on about half of the kinds of work and of faults. With all kinds at once, one
//! fault would often undo what another has prepared.

mod faults;
mod filing;
mod growth;
mod imap;
mod key_changes;

use std::fmt;
use std::time::Duration;

use cassmail_outbound::OutboundMode;

use crate::cassandra::Layout;
use crate::process::machine_name;
use crate::random::Random;
use crate::work::{Job, JobKind, contest, settings, succession};
pub(crate) use faults::{FaultKind, PlannedFault, RequestScope, Trigger};
pub(crate) use growth::Growth;
pub(crate) use imap::ImapSettings;

/// How long a rush of mail lasts.
const RUSH_DURATION: Duration = Duration::from_mins(6);

/// How long the faults of a run last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Length {
    /// Long enough for takeovers and sweeps.
    Minutes,
    /// Long enough for the retirement of buckets, and for takeovers by another data center.
    Hours,
    /// Up to five days, in most of which all machines are suspended: that costs no processor time.
    Days,
    /// More than two weeks in the same way, during which no node sends mail.
    WeeksOnHold,
}

/// A machine that runs cassmail.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MachinePlan {
    pub(crate) data_center: usize,
    pub(crate) mode: OutboundMode,
    /// How far its wall clock is ahead, in milliseconds.
    pub(crate) clock_offset: i64,
}

/// The settings that all servers of a run share.
#[derive(Debug, Clone, Copy)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent choices of a seed"
)]
pub(crate) struct Settings {
    pub(crate) take_over_after: Duration,
    /// Whether the background search for stranded mail runs. It can hide errors of a takeover.
    pub(crate) finds_stranded: bool,
    pub(crate) has_retention: bool,
    pub(crate) has_trace: bool,
    pub(crate) has_keys: bool,
    pub(crate) trash_days: u16,
    /// None if no client uses IMAP.
    pub(crate) imap: Option<ImapSettings>,
}

/// Everything about a run that is decided before it begins.
#[derive(Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent choices of a seed"
)]
pub(crate) struct Plan {
    pub(crate) length: Length,
    /// How long work and faults continue, without the time in which all machines are suspended.
    pub(crate) duration: Duration,
    pub(crate) layout: Layout,
    pub(crate) growth: Option<Growth>,
    /// Whether the record of replicas is lost or outdated during the run, until its end.
    pub(crate) loses_knowledge: bool,
    pub(crate) has_hints: bool,
    pub(crate) has_logins: bool,
    pub(crate) machines: Vec<MachinePlan>,
    pub(crate) settings: Settings,
    pub(crate) mailboxes: usize,
    /// Whether an administrator retries the queue at the end, instead of waiting for its schedule.
    pub(crate) retries_queue: bool,
    /// Whether the run ends with the weeks in which the space of removed mail has to be freed.
    pub(crate) checks_space: bool,
    /// Whether users poll in the first data center. Then mail stays in the others during a cut.
    pub(crate) polls_at_home: bool,
    /// In a run of hours: when a rush of mail ends some buckets, and a long fault begins.
    pub(crate) rush_at: Option<Duration>,
    pub(crate) jobs: Vec<Job>,
    pub(crate) faults: Vec<PlannedFault>,
}

impl Plan {
    pub(crate) fn new(random: &mut Random) -> Self {
        let length = random.weighted(&[
            (80, Length::Minutes),
            (14, Length::Hours),
            (4, Length::Days),
            (2, Length::WeeksOnHold),
        ]);
        let minutes = match length {
            Length::Minutes => random.between(5, 15),
            Length::Hours => random.between(58, 70),
            Length::Days => 15,
            Length::WeeksOnHold => 45,
        };
        let layout = layout(random, length);
        let is_days = matches!(length, Length::Days | Length::WeeksOnHold);
        let mut plan = Self {
            length,
            duration: Duration::from_mins(minutes as u64),
            growth: None,
            loses_knowledge: false,
            has_hints: random.percent(60),
            has_logins: random.clone().fork().percent(70),
            machines: machines(random, length, layout.data_centers),
            layout,
            settings: Settings {
                take_over_after: Duration::from_mins(random.pick(&[3, 15, 60])),
                finds_stranded: is_days || random.percent(50),
                has_retention: random.percent(30),
                has_trace: length == Length::Minutes && random.percent(25),
                has_keys: false,
                trash_days: random.clone().fork().pick(&[0, 0, 1, 30]),
                imap: None,
            },
            mailboxes: random.between(2, if length == Length::Hours { 2 } else { 4 }),
            retries_queue: length != Length::Minutes || random.percent(80),
            checks_space: random.clone().fork().percent(15),
            polls_at_home: length == Length::Hours || random.percent(20),
            rush_at: (length == Length::Hours).then(|| random.up_to(RUSH_DURATION)),
            jobs: Vec::new(),
            faults: Vec::new(),
        };
        plan.jobs = plan.draw_jobs(&mut random.fork());
        plan.faults = faults::draw(&plan, &mut random.fork());
        plan.add_settings(&mut random.fork());
        if length == Length::Minutes {
            match random.below(10) {
                0 | 1 => plan.add_growth(random),
                2 if layout.replicas > 1 => plan.add_failed_node(random),
                3 => plan.add_missing_knowledge(&mut random.clone().fork()),
                _ => {}
            }
            plan.add_contests(&mut random.fork());
            plan.add_successions(&mut random.fork());
        }
        plan.add_key_changes(&mut random.clone().fork());
        plan.add_imap(&mut random.clone().fork().fork());
        plan.add_filing(&mut random.clone().fork().fork().fork());
        plan
    }

    /// Adds changes of settings to half of the runs. They are close together, since later changes
    /// would hide what a conflict has done, and most have a cut of their own.
    fn add_settings(&mut self, random: &mut Random) {
        if self.length == Length::WeeksOnHold || random.percent(50) {
            return;
        }
        let chosen = settings::choose(random);
        let period = random.near(&[1, 30, 120, 120, 240]);
        let start = random.up_to(self.duration.saturating_sub(period));
        for _ in 0..random.between(8, 40) {
            let kind = JobKind::ChangeSetting(random.pick(&chosen));
            self.jobs
                .push(self.job(start + random.up_to(period), kind, random));
        }
        if self.layout.data_centers > 1 && random.percent(80) {
            let lasting = period / 2 + random.up_to(period) + random.near(&[0, 30]);
            self.faults.push(PlannedFault {
                at: start + random.up_to(period / 2),
                after: None,
                machine: random.below(self.machines.len()),
                kind: FaultKind::Cut { lasting },
            });
        }
    }

    /// Adds contests for addresses to a quarter of the runs. The commands of a round begin within
    /// some round trips, and half of the rounds just before a fault.
    fn add_contests(&mut self, random: &mut Random) {
        const ROUNDS: usize = 5;
        if !random.percent(25) {
            return;
        }

        for group in 0..contest::GROUPS {
            for number in 0..ROUNDS {
                let spread = Duration::from_millis(random.pick(&[5, 50, 500]));
                let start = if self.faults.is_empty() || random.percent(50) {
                    random.up_to(self.duration)
                } else {
                    self.faults[random.below(self.faults.len())]
                        .at
                        .min(self.duration)
                };

                for _ in 0..random.between(2, 3) {
                    let at = start.saturating_sub(random.up_to(spread));
                    self.jobs
                        .push(self.job(at, JobKind::Compete { group, number }, random));
                }
            }
        }
    }

    /// Adds forwards to the runs with contests, each against a removal around the start of a fault.
    fn add_successions(&mut self, random: &mut Random) {
        use succession::Step::{CreateBoth, Forward, ReplaceColleague};
        if !self.has_contests() || self.faults.is_empty() {
            return;
        }

        for office in 0..succession::OFFICES {
            let fault = self.faults[random.below(self.faults.len())]
                .at
                .min(self.duration);
            let spread = Duration::from_millis(random.pick(&[50, 500, 20_000]));
            let start = fault.saturating_sub(spread / 2);
            for (at, step) in [
                (random.up_to(start), CreateBoth),
                (start + random.up_to(spread), Forward),
                (start + random.up_to(spread), ReplaceColleague),
            ] {
                let kind = JobKind::Succession { office, step };
                self.jobs
                    .push(self.job(at.min(self.duration), kind, random));
            }
        }
    }

    pub(crate) fn has_contests(&self) -> bool {
        self.jobs
            .iter()
            .any(|job| matches!(job.kind, JobKind::Compete { .. }))
    }

    pub(crate) fn has_settings(&self) -> bool {
        let is_setting = |job: &Job| matches!(job.kind, JobKind::ChangeSetting(_));
        self.jobs.iter().any(is_setting)
    }

    /// Machines with the default settings on one Cassandra node, without jobs and faults.
    pub(crate) fn without_faults(machines: usize) -> Self {
        let machine = MachinePlan {
            data_center: 0,
            mode: OutboundMode::On,
            clock_offset: 0,
        };
        Self {
            length: Length::Minutes,
            duration: Duration::ZERO,
            layout: Layout::SINGLE,
            growth: None,
            loses_knowledge: false,
            has_hints: true,
            has_logins: false,
            machines: vec![machine; machines],
            settings: Settings {
                take_over_after: Duration::from_hours(1),
                finds_stranded: true,
                has_retention: false,
                has_trace: true,
                has_keys: false,
                trash_days: 0,
                imap: None,
            },
            mailboxes: 0,
            retries_queue: false,
            checks_space: false,
            polls_at_home: false,
            rush_at: None,
            jobs: Vec::new(),
            faults: Vec::new(),
        }
    }

    pub(crate) fn has_imports(&self) -> bool {
        self.jobs.iter().any(|job| job.kind == JobKind::Import)
    }

    fn draw_jobs(&self, random: &mut Random) -> Vec<Job> {
        let is_on_hold = self.length == Length::WeeksOnHold;
        let mut weight = |weight, chance| if random.percent(chance) { weight } else { 0 };
        let kinds = [
            (20, JobKind::Poll),
            (weight(30, 70), JobKind::Deliver),
            (weight(1, 20), JobKind::Burst),
            (
                weight(30, if is_on_hold { 100 } else { 75 }),
                JobKind::Submit,
            ),
            (weight(5, 30), JobKind::QueueCommand),
            (weight(3, 30), JobKind::PauseProvider),
            (weight(15, 40), JobKind::ChangeAccount),
            (weight(12, 30), JobKind::Import),
            (weight(1, 20), JobKind::Scrub),
        ];
        let count = random.between(40, 120);
        // Mail on hold has to be older than two weeks at the end.
        let period = if is_on_hold {
            self.duration / 15
        } else {
            self.duration
        };
        let mut jobs = Vec::new();
        for _ in 0..count {
            let (at, kind) = (random.up_to(period), random.weighted(&kinds));
            jobs.push(self.job(at, kind, random));
        }
        if let Some(rush_at) = self.rush_at {
            for _ in 0..50 {
                let at = rush_at + random.up_to(RUSH_DURATION);
                jobs.push(self.job(at, JobKind::Deliver, random));
            }
            for _ in 0..3 {
                let at = rush_at + RUSH_DURATION / 6 + random.up_to(RUSH_DURATION / 3);
                jobs.push(self.job(at, JobKind::Burst, random));
            }
        }
        jobs
    }

    fn job(&self, at: Duration, kind: JobKind, random: &mut Random) -> Job {
        let is_at_home = self.polls_at_home && matches!(kind, JobKind::Poll | JobKind::Burst);
        Job {
            at,
            kind,
            data_center: is_at_home.then_some(0),
            random: random.fork(),
        }
    }
}

fn layout(random: &mut Random, length: Length) -> Layout {
    let single = if length == Length::Minutes { 50 } else { 25 };
    let (nodes, replicas) = random.weighted(&[(1, (1, 1)), (4, (3, 3)), (4, (5, 3)), (1, (12, 3))]);
    Layout {
        data_centers: random.weighted(&[(single, 1), (40, 2), (8, 3)]),
        nodes,
        replicas,
    }
}

fn machines(random: &mut Random, length: Length, data_centers: usize) -> Vec<MachinePlan> {
    let (has_modes, has_wrong_clocks) = (random.percent(30), random.percent(30));
    let mut machines = Vec::new();
    for data_center in 0..data_centers {
        let count = match data_centers {
            1 if length == Length::Hours => 2,
            1 => random.weighted(&[(1, 1), (5, 2), (3, 3), (1, 4)]),
            2 => random.between(1, 2),
            _ => random.weighted(&[(3, 1), (1, 2)]),
        };
        for number in 0..count {
            let mode = match length {
                Length::WeeksOnHold => OutboundMode::Hold,
                _ if has_modes && number > 0 => any_mode(random),
                _ => OutboundMode::On,
            };
            machines.push(MachinePlan {
                data_center,
                mode,
                clock_offset: if has_wrong_clocks {
                    clock_error(random)
                } else {
                    0
                },
            });
        }
    }
    machines
}

fn any_mode(random: &mut Random) -> OutboundMode {
    random.pick(&[OutboundMode::On, OutboundMode::Hold, OutboundMode::Off])
}

/// Up to an hour ahead or behind, in milliseconds.
fn clock_error(random: &mut Random) -> i64 {
    let error = random.near(&[0, 1, 8, 60, 300, 3000]).as_millis();
    i64::try_from(error).unwrap_or_default() * random.pick(&[1, -1])
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hints = if self.has_hints { "on" } else { "off" };
        writeln!(f, "{:?}, hints {hints}", self.layout)?;
        writeln!(f, "logins: {}, growth: {:?}", self.has_logins, self.growth)?;
        writeln!(f, "loses knowledge of replicas: {}", self.loses_knowledge)?;
        writeln!(f, "{:?}", self.settings)?;
        for (number, machine) in self.machines.iter().enumerate() {
            let (name, data_center) = (machine_name(number), machine.data_center + 1);
            let MachinePlan {
                mode, clock_offset, ..
            } = machine;
            writeln!(
                f,
                "machine {name}: dc{data_center}, mode {mode:?}, clock {clock_offset:+} ms"
            )?;
        }
        let (jobs, faults) = (self.jobs.len(), self.faults.len());
        write!(f, "{:?}: {jobs} jobs and {faults} faults", self.length)
    }
}
