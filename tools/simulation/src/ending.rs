//! The end of a run: without faults, the cluster has to recover by itself.
//!
//! No process is restarted and no scrub runs before the queues are checked, since both would hide
//! work that is stuck.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_outbound::{OutboundMode, QueueAction};
use cassmail_service::Downtime;
use cassmail_store::queue::{Queue, QueueEntry};
use cassmail_store::{Health, Store as _};
use cassmail_store_cassandra::scrub::{Count, Heal};

use crate::checker::{MAX_RECOVERY_TIME, MAX_VIEW_DELAY, Phase, QueueListing, Verdict, require};
use crate::plan::Plan;
use crate::server::Server;
use crate::work::imap::{self, IMAP_CLIENTS};
use crate::work::poll::{PollStyle, poll};
use crate::work::settings::{Subject, observe};
use crate::work::{MOVING_MAILBOX, contest, filing, queue, records, scrub, succession, trash};
use crate::world::{World, command_failed};

/// The silence after which another data center finishes the spool records of a dead node.
const REMOTE_SWEEP_DELAY: Duration = Duration::from_mins(10);

/// The time after which the lock of a scrub that was killed has expired.
const SCRUB_LEASE_TTL: Duration = Duration::from_mins(6);

/// Maximum time for the delivery of all waiting mail: the longest wait between two attempts, and
/// the difference between two wrong clocks.
const MAX_DELIVERY_TIME: Duration = Duration::from_hours(7);

/// The time after which all coordinators know that a cut has ended.
const MAX_GOSSIP_DELAY: Duration = Duration::from_secs(35);

/// The promise: waiting mail survives this time without any node.
const MAX_DOWNTIME: Duration = Duration::from_hours(6 * 24);

/// The time after which a scrub deletes the small bodies that the last one has found without a row.
const SECOND_SCRUB_DELAY: Duration = Duration::from_hours(3);

/// The greatest difference between two wrong clocks.
const MAX_CLOCK_DIFFERENCE: Duration = Duration::from_hours(2);

/// The age from which a scrub deletes a body without an owner, and the day after which it confirms
/// that finding; each with a margin.
const ORPHAN_AGE: Duration = Duration::from_hours(10 * 24);
const CONFIRMATION_DELAY: Duration = Duration::from_hours(2 * 24);

/// The time in which the servers find and purge expired trash.
const PURGE_TIME: Duration = Duration::from_mins(6);

/// The time after which LIST shows a deleted folder that has got mail.
const DELETED_FOLDER_DELAY: Duration = Duration::from_hours(1);

/// Cassandra warns of a read that passes more tombstones.
const MAX_TOMBSTONES: u64 = 1000;

/// Checks everything that has to hold after the last fault.
pub(crate) fn check_recovery(world: &mut World, plan: &Plan) -> Verdict {
    wait_for_recovery(world, plan)?;
    world.run.checker().mailboxes.phase = Phase::Calm;
    check_health(world)?;
    check_queues(world, plan)?;
    if plan.has_contests() {
        check_contests(world)?;
    }

    start_sending_everywhere(world)?;
    if world.needs_scrub_to_heal {
        complete_scrub(world, Heal::AllTables)?;
    }
    deliver_all(world, plan)?;

    world.run.checker().mailboxes.phase = Phase::Healed;
    if plan.settings.imap.is_some() {
        check_imap_clients(world)?;
    }
    check_each_data_center_alone(world, plan)?;
    complete_scrub(world, Heal::Nothing)?;
    if plan.has_filing() {
        check_filed_mail(world)?;
    }
    if plan.settings.trash_days > 0 {
        world.suspend_all(SECOND_SCRUB_DELAY);
        complete_scrub(world, Heal::Nothing)?;
        world.run.cluster.repair();
        world.run.checker().mailboxes.phase = Phase::Repaired;
        check_trash(world, plan, &world.servers()[0])?;
    }
    if plan.checks_space {
        check_space(world, plan)?;
    }
    let tombstones = world.run.cluster.counters().max_tombstones;
    require(
        tombstones <= MAX_TOMBSTONES,
        "no read passes 1,000 tombstones",
        || tombstones.to_string(),
    )
}

/// Waits three minutes, or longer if another data center has to take over.
fn wait_for_recovery(world: &mut World, plan: &Plan) -> Verdict {
    if !world
        .servers()
        .iter()
        .any(|server| server.launch.mode != OutboundMode::Off)
    {
        restart_in_mode_on(world, 0);
        world.wait_for_servers()?;
    }
    let servers = world.servers();
    let can_own_mail = |data_center| {
        let mut launches = servers.iter().map(|server| &server.launch);
        launches.any(|launch| launch.data_center == data_center && launch.mode != OutboundMode::Off)
    };
    if !(0..plan.layout.data_centers).all(can_own_mail) {
        world
            .run
            .history
            .note("a data center has no node for its mail");
        if world.needs_scrub_to_heal {
            world.run.cluster.repair();
        }
        world.pass(plan.settings.take_over_after.max(REMOTE_SWEEP_DELAY) + MAX_RECOVERY_TIME)?;
    }
    world.pass(MAX_RECOVERY_TIME)
}

fn check_health(world: &World) -> Verdict {
    for server in world.servers() {
        let (process, health) = (server.launch.id, server.store.health());
        let is_beating = world
            .run
            .checker()
            .disturbances
            .is_beating(process, world.run.now());
        let is_fenced = server.store.queue().is_some_and(Queue::is_fenced);
        let is_healthy = is_beating && !is_fenced && health == Health::Healthy;
        require(
            is_healthy,
            "without faults, each node becomes healthy",
            || format!("{process} is {health:?}; beating: {is_beating}, fenced: {is_fenced}"),
        )?;
    }
    Ok(())
}

fn check_contests(world: &mut World) -> Verdict {
    for server in one_server_of_each_data_center(world).values() {
        world
            .call(server, async |server| contest::check(&server).await)?
            .map_err(|error| command_failed(&error))??;
        world
            .call(server, async |server| succession::check(&server).await)?
            .map_err(|error| command_failed(&error))??;
    }
    Ok(())
}

fn check_queues(world: &mut World, plan: &Plan) -> Verdict {
    let mut queues = Vec::new();
    for server in world.servers() {
        let entries = world.call(&server, async |server| queue::list(&server).await)?;
        let entries = entries.map_err(|error| command_failed(&error))?;
        let waiting = entries.iter().flat_map(QueueEntry::waiting);
        let listing = QueueListing {
            process: server.launch.id,
            mode: server.launch.mode,
            recipients: waiting.map(ToString::to_string).collect(),
        };
        let event = format!(
            "the queue of {} has {:?}",
            listing.process, listing.recipients
        );
        world.run.history.note(event);
        queues.push(listing);
    }
    // Mail whose failure was reported does not wait any more. The report may be in a data center
    // without a node, so each one gets a node now.
    start_a_node_in_each_data_center(world)?;
    poll_all(world, plan)?;
    accept_expiry(world, &queues)?;
    let checker = world.run.checker();
    checker
        .outbound
        .check_queues(&queues, world.run.now(), &checker.disturbances)
}

/// Waiting mail may be gone only after a longer downtime than the manual allows, and only as far as
/// the status says so.
fn accept_expiry(world: &mut World, queues: &[QueueListing]) -> Verdict {
    if world.longest_downtime <= MAX_DOWNTIME {
        return Ok(());
    }
    let (server, now) = (world.servers().remove(0), world.run.timeline.wall());
    let notice = world.call(&server, async move |it| {
        Downtime::recent(&it.store, now).await
    })?;
    if let Some(notice) = notice.map_err(|error| command_failed(&error))? {
        let age = now.since(UnixTime::from_secs(notice.expired_until));
        let until = world.run.now().saturating_sub(age);
        world.run.checker().outbound.expired(until, queues);
    }
    Ok(())
}

fn start_a_node_in_each_data_center(world: &mut World) -> Verdict {
    for machine in 0..world.machines.len() {
        let data_center = world.machines[machine].data_center;
        if !one_server_of_each_data_center(world).contains_key(&data_center) {
            restart_in_mode_on(world, machine);
            world.wait_for_servers()?;
        }
    }
    Ok(())
}

/// Ends the hold of all nodes, as their administrator would.
fn start_sending_everywhere(world: &mut World) -> Verdict {
    for server in world.servers() {
        if server.launch.mode == OutboundMode::Hold {
            restart_in_mode_on(world, server.launch.id.machine);
        }
    }
    world.wait_for_servers()
}

fn restart_in_mode_on(world: &mut World, machine: usize) {
    world.machines[machine].mode = OutboundMode::On;
    world.stop(machine, Some(Duration::ZERO));
    world.start(machine);
}

/// Lets other servers accept everything, and waits until nothing is owed any more.
fn deliver_all(world: &mut World, plan: &Plan) -> Verdict {
    world
        .run
        .history
        .note("other servers accept all mail from now on");
    world.run.remote_servers.lock().accepts_all = true;
    let (began_at, mut pause) = (world.run.now(), Duration::from_secs(20));
    loop {
        change_queues(world, QueueAction::Release)?;
        if plan.retries_queue {
            change_queues(world, QueueAction::Retry)?;
        }
        world.pass(pause)?;
        poll_all(world, plan)?;
        let verdict = check_nothing_is_owed(world);
        if verdict.is_ok() || world.run.now() > began_at + MAX_DELIVERY_TIME {
            verdict?;
            break;
        }
        pause = (pause * 2).min(Duration::from_mins(10));
    }
    // An entry that is left behind shows now, as a second copy.
    change_queues(world, QueueAction::Retry)?;
    world.pass(Duration::from_secs(20))
}

fn check_nothing_is_owed(world: &World) -> Verdict {
    let checker = world.run.checker();
    let (recipient, import) = (
        checker.outbound.open_recipient(),
        checker.mailboxes.missing_import(),
    );
    require(
        recipient.is_none(),
        "accepted mail arrives or is reported",
        || recipient.unwrap_or_default().to_owned(),
    )?;
    require(
        import.is_none(),
        "all mail of an old server is imported",
        || import.unwrap_or_default().to_owned(),
    )
}

fn change_queues(world: &mut World, action: QueueAction) -> Verdict {
    for server in world.servers() {
        let changed = world.call(&server, async move |server| {
            queue::change_all(&server, action).await
        })?;
        changed.map_err(|error| command_failed(&error))?;
    }
    Ok(())
}

/// Waits until cached views have all that was healed. Then each client synchronizes, on each node
/// at least one.
fn check_imap_clients(world: &mut World) -> Verdict {
    world.pass(MAX_VIEW_DELAY)?;
    world.run.checker().imap.settle();

    let servers = world.servers();
    for turn in 0..servers.len().max(IMAP_CLIENTS) {
        let server = &servers[turn % servers.len()];
        world.call(server, async move |server| {
            Box::pin(imap::check_cache(&server, turn % IMAP_CLIENTS)).await
        })??;
        require(
            !server.gives_provisional_uids(),
            "after healing, UIDs are final",
            || server.launch.id.to_string(),
        )?;
    }
    Ok(())
}

/// Each node has to show all filed mail, once it has looked into the deleted folders again.
fn check_filed_mail(world: &mut World) -> Verdict {
    world.suspend_all(DELETED_FOLDER_DELAY);
    world.pass(MAX_RECOVERY_TIME)?;
    for server in one_server_of_each_data_center(world).values() {
        world.call(server, async |server| {
            Box::pin(filing::check_by_imap(&server)).await
        })??;
    }
    Ok(())
}

/// Cuts the data centers off from each other, so that no read can repair what one has missed.
fn check_each_data_center_alone(world: &mut World, plan: &Plan) -> Verdict {
    let others = 1..plan.layout.data_centers;
    world.run.history.note("each data center is checked alone");
    others
        .clone()
        .for_each(|data_center| world.run.cluster.cut(data_center));
    for server in one_server_of_each_data_center(world).values() {
        for &mailbox in world.run.mailboxes() {
            world.call(server, async move |server| {
                poll(&server, mailbox, PollStyle::FetchAll).await;
            })?;
        }
        if plan.has_filing() {
            let texts = world.call(server, async |server| filing::stored_texts(&server).await)?;
            let texts = texts.map_err(|error| command_failed(&error))?;
            world.run.checker().filing.check_all(&texts)?;
        }
        check_settings(world, plan, server)?;
        if plan.settings.trash_days > 0 {
            check_trash(world, plan, server)?;
        }
        let stored = world.call(server, async |server| records::read(&server).await)?;
        let stored = stored.map_err(|error| command_failed(&error))?;
        world
            .run
            .checker()
            .records
            .check(server.launch.data_center, &stored)?;
    }
    world.run.cluster.calm();
    world.pass(if others.is_empty() {
        Duration::ZERO
    } else {
        MAX_GOSSIP_DELAY
    })
}

fn check_trash(world: &mut World, plan: &Plan, server: &Arc<Server>) -> Verdict {
    let kept_for = Duration::from_hours(24) * u32::from(plan.settings.trash_days);
    for &mailbox in world.run.mailboxes().iter().chain([&MOVING_MAILBOX]) {
        let texts = world.call(server, async move |it| {
            trash::kept_texts(&it, mailbox).await
        })?;
        let texts = texts.map_err(|error| command_failed(&error))?;
        let since = (world.run.now() + MAX_CLOCK_DIFFERENCE).saturating_sub(kept_for);
        world
            .run
            .checker()
            .mailboxes
            .check_kept(mailbox, since, &texts)?;
    }
    Ok(())
}

/// Removes all mail. When the trash has expired and scrubs have run, no text may be left.
fn check_space(world: &mut World, plan: &Plan) -> Verdict {
    // Mail that was never acknowledged may be on a single replica, where its owner cannot see it.
    world.run.cluster.repair();
    let server = world.servers().remove(0);
    let moving = plan.has_imports().then_some(MOVING_MAILBOX);
    for mailbox in world.run.mailboxes().iter().copied().chain(moving) {
        world.call(&server, async move |server| {
            poll(&server, mailbox, PollStyle::RemoveAll).await;
            // The second copy of an imported message is removed by the next listing (ADR 32).
            poll(&server, mailbox, PollStyle::Keep).await;
        })?;
    }
    if plan.has_filing() {
        let removed = world.call(&server, async |process| {
            filing::remove_account(&process).await
        })?;
        removed.map_err(|error| command_failed(&error))?;
    }
    world.pass(MAX_GOSSIP_DELAY)?;

    // Later rows are new mail: the postmaster is told of each long downtime.
    let removed_rows = rows_of_mail(world);
    let kept_for = Duration::from_hours(24) * u32::from(plan.settings.trash_days);
    for wait in [
        kept_for + ORPHAN_AGE,
        CONFIRMATION_DELAY,
        CONFIRMATION_DELAY,
    ] {
        world.suspend_all(wait);
        world.pass(PURGE_TIME)?;
        complete_scrub(world, Heal::Nothing)?;
    }

    let left = &rows_of_mail(world) & &removed_rows;
    require(left.is_empty(), "removed mail leaves the store", || {
        format!("{left:?}")
    })
}

/// The table and the ID of each row with a part of a message.
fn rows_of_mail(world: &World) -> BTreeSet<String> {
    let rows_of = |table| {
        let rows = world
            .run
            .cluster
            .query(&format!("SELECT id FROM {table}"), &[]);
        rows.into_iter().map(move |id| format!("{table} {id:?}"))
    };
    ["mbox", "mbox_trash", "mbox_body", "mbox_summary", "blob"]
        .into_iter()
        .flat_map(rows_of)
        .collect()
}

fn check_settings(world: &mut World, plan: &Plan, server: &Arc<Server>) -> Verdict {
    let accounts = (0..world.run.checker().accounts.len()).map(Subject::NamedAccount);
    let others = Subject::ALL.into_iter().filter(|_| plan.has_settings());
    for subject in accounts.chain(others) {
        world.call(server, async move |server| {
            observe::check(&server, subject).await
        })??;
    }
    Ok(())
}

/// Runs a scrub, which has to find nothing that needs an administrator.
fn complete_scrub(world: &mut World, heal: Heal) -> Verdict {
    let server = world.servers().remove(0);
    let scrub = |world: &mut World| {
        world.call(&server, async move |server| {
            scrub::scrub(&server, heal).await
        })
    };
    let mut report = scrub(world)?;
    if report.is_none() {
        world.pass(SCRUB_LEASE_TTL)?;
        report = scrub(world)?;
    }
    let report = report.ok_or_else(|| command_failed(&"scrub"))?;

    // Only older versions and restores leave these.
    let inconsistencies = report.get(Count::WrongMarks) + report.get(Count::TargetsMissing);
    require(
        !report.has_trouble() && inconsistencies == 0,
        "a scrub finds no error",
        || format!("{:?}", report.remarkable().collect::<Vec<_>>()),
    )
}

fn poll_all(world: &mut World, plan: &Plan) -> Verdict {
    let moving = plan.has_imports().then_some(MOVING_MAILBOX);
    for server in one_server_of_each_data_center(world).values() {
        for mailbox in world.run.mailboxes().iter().copied().chain(moving) {
            world.call(server, async move |server| {
                poll(&server, mailbox, PollStyle::Keep).await;
            })?;
        }
    }
    Ok(())
}

fn one_server_of_each_data_center(world: &World) -> BTreeMap<usize, Arc<Server>> {
    let servers = world.servers().into_iter();
    servers
        .map(|server| (server.launch.data_center, server))
        .collect()
}
