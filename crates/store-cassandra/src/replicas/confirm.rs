//! Records that the actual replicas are complete, once a repair has made them so.

use std::collections::BTreeSet;

use cassmail_store::folders::UidEpoch;
use scylla::client::session::Session;
use scylla::statement::Consistency;

use super::incomplete::IncompleteCenter;
use super::record::ReplicaCounts;
use super::survey::Survey;
use super::view::{Completeness, Loss, ReplicaView};
use super::{canaries, stored};
use crate::check::repairs::{MissingRepairs, missing_repairs_since};
use crate::cluster::contact::connect;
use crate::schema::{self, checked_keyspace};
use crate::{OpenError, Options};

/// What shows that the replicas are complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairEvidence {
    /// Cassandra's history has full repairs of all tables and ranges since the last change.
    History,
    /// The operator says so: after a restore or another tool's repair, or to accept a loss.
    Operator,
}

/// What was recorded.
#[derive(Debug, Clone)]
pub struct Confirmation {
    /// The replicas that count as complete.
    pub complete: ReplicaCounts,
    /// The data centers that lack rows which other replicas have. Not even the operator's word
    /// counts against that: their mail is read from all replicas, and a repair ends it.
    pub incomplete: Vec<IncompleteCenter>,
    /// The data centers that count as complete on the operator's word, although nodes lack rows.
    pub accepted_losses: Vec<String>,
    /// Whether all folders have a new UIDVALIDITY.
    pub has_new_uid_validity: bool,
    /// Whether a data center may still have the old UIDVALIDITY. If that data center was restored,
    /// it knows nothing of the UIDs that were given after its snapshot.
    pub may_keep_old_uid_validity: bool,
}

/// Which data centers have acknowledged a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reach {
    All,
    Some,
}

/// Why the replicas were not confirmed.
#[derive(Debug, thiserror::Error)]
pub enum ConfirmError {
    /// The history of repairs does not cover the ring.
    #[error(
        "{0}, so nothing was confirmed; run cassmail-cassandra repair on each Cassandra node of \
         all data centers, then this command again"
    )]
    NotRepaired(MissingRepairs),
    /// Nodes lack rows that all of them had.
    #[error("nothing was confirmed, since {0}. {remedy}", remedy = .0.remedy)]
    MissingRows(IncompleteCenter),
    /// The keyspace cannot be used, or the cluster has failed.
    #[error(transparent)]
    Store(#[from] OpenError),
}

const CONFIRM: &str = "confirm the replicas";

/// Records the actual replicas as complete.
pub async fn confirm_replicas(
    options: &Options,
    evidence: RepairEvidence,
) -> Result<Confirmation, ConfirmError> {
    checked_keyspace(&options.keyspace)?;
    let session = connect(options).await?;
    let mut stored_view = stored::read_agreed(&session, options).await?;
    // Otherwise the check needs all replicas, and the confirmation is what ends that need.
    if stored_view.record_at.is_none() || stored_view.trusts_quorum(&options.data_center) {
        schema::check(&session, options).await?;
        stored_view = stored::read_agreed(&session, options).await?;
    }

    let survey = Survey::take(&session, options, &stored_view).await;
    match evidence {
        RepairEvidence::History => check_repairs(&session, options, &stored_view, &survey).await?,
        // Other tools restore in place, without `init`.
        RepairEvidence::Operator => {
            let void_at = |level| schema::void_address_marks(&session, options, Some(level));
            write_where_possible(void_at).await?;
        }
    }

    let new_epoch = begin_epoch(&session, options, &stored_view, evidence).await?;
    let mut view = confirmed_view(&session, options, &stored_view, &survey, evidence).await;
    let may_keep_old_uid_validity = new_epoch == Some(Reach::Some);
    // A snapshot from before the first login has no epoch, but clients may know UIDs.
    let may_lack_epoch = new_epoch.is_none() && evidence == RepairEvidence::Operator;
    // A data center that misses the epoch gets the record when it is back, and then skips UIDs.
    view.record.losses += usize::from(may_keep_old_uid_validity || may_lack_epoch);

    // Servers may know of changes that they could not store. Only a new record overrules those.
    let is_recorded = stored_view.is_confirmed()
        && stored_view.record.hosts == view.record.hosts
        && stored_view.record.has_canaries == view.record.has_canaries;
    if !is_recorded || evidence == RepairEvidence::Operator {
        write_unless_changed(&session, options, &view).await?;
    }

    let incomplete = view.incomplete();
    let mut complete = view.actual;
    complete.retain(|name, _| incomplete.iter().all(|center| center.name != *name));

    let accepted_losses = survey
        .lacking_centers(&stored_view)
        .into_iter()
        .filter(|center| complete.contains_key(*center))
        .cloned()
        .collect();
    Ok(Confirmation {
        complete,
        incomplete,
        accepted_losses,
        has_new_uid_validity: new_epoch.is_some(),
        may_keep_old_uid_validity,
    })
}

/// Gives all folders a new UIDVALIDITY if replicas may lack UIDs that clients know: after a restore
/// or a loss.
async fn begin_epoch(
    session: &Session,
    options: &Options,
    stored_view: &ReplicaView,
    evidence: RepairEvidence,
) -> Result<Option<Reach>, OpenError> {
    if evidence == RepairEvidence::History && !stored_view.awaits_restore() {
        return Ok(None);
    }

    let read_at = |level| schema::read_epoch(session, options, level);
    let previous = match read_at(Consistency::All).await {
        // A snapshot that is still loading may yet bring an epoch.
        Ok(None) if !stored_view.awaits_restore() => return Ok(None),
        Ok(previous) => previous,
        Err(error) => {
            tracing::warn!(
                event = crate::MAINTAINED,
                ?error,
                "epoch of UIDs not read from all replicas; if IMAP is in use, run cassmail store \
                 reset-uids when all nodes are back"
            );
            read_at(Consistency::LocalQuorum).await.ok().flatten()
        }
    };

    // Also without a known one, it follows another: only then does it win over that of a snapshot.
    let previous = previous.unwrap_or(UidEpoch(0));
    let epoch = UidEpoch::beginning(options.clock.wall(), Some(previous));
    let write_at = |level| schema::write_epoch(session, options, epoch, level);
    write_where_possible(write_at).await.map(Some)
}

/// Fails unless each data center is complete, or has been repaired since it ceased to be.
async fn check_repairs(
    session: &Session,
    options: &Options,
    stored_view: &ReplicaView,
    survey: &Survey,
) -> Result<(), ConfirmError> {
    let mut view = stored_view.clone();
    if view.lacks_record {
        // Without the record, the rows of the nodes are all that is known.
        if let Some(center) = survey.silent_centers().next() {
            let reason =
                format!("data center {center} does not respond; bring it back, or add --force");
            return Err(OpenError::other(CONFIRM)(reason).into());
        }
        view.record = view.confirmed();
        view.record.has_canaries = !survey.has_lost_canaries();
        view.lacks_record = false;
    }

    let believed_record = view.record.clone();
    survey.update(&mut view, options.clock.wall());
    if view.record != believed_record {
        // The next attempt has to know from when repairs count.
        write_unless_changed(session, options, &view).await?;
    }

    let incomplete = view.incomplete();
    let has_no_evidence = stored_view.lacks_record && survey.has_lost_canaries();
    if (!incomplete.is_empty() || has_no_evidence) && view.loss == Loss::None {
        if !view.has_data() {
            return Err(OpenError::NoData.into());
        }
        // A single replica has no other to be repaired with.
        if view.actual.values().sum::<usize>() > 1
            && let Some(missing) =
                missing_repairs_since(session, options, view.unchanged_since()).await?
        {
            return Err(ConfirmError::NotRepaired(missing));
        }
    }

    let lacking_centers = survey.lacking_centers(&view);
    incomplete
        .into_iter()
        .find(|center| view.loss != Loss::None || lacking_centers.contains(&&center.name))
        .map_or(Ok(()), |center| Err(ConfirmError::MissingRows(center)))
}

/// Writes to as many data centers as answer: a loss can be accepted while nodes are down.
async fn write_where_possible<W>(write_at: impl Fn(Consistency) -> W) -> Result<Reach, OpenError>
where
    W: Future<Output = Result<(), OpenError>>,
{
    if write_at(Consistency::EachQuorum).await.is_ok() {
        return Ok(Reach::All);
    }

    // The shipped guardrails allow a write to a single replica only for superusers.
    if let Err(error) = write_at(Consistency::LocalQuorum).await {
        write_at(Consistency::One).await.map_err(|_| error)?;
    }
    Ok(Reach::Some)
}

/// The view with a confirmed record. Gives the canary rows to replicas that now count as complete.
async fn confirmed_view(
    session: &Session,
    options: &Options,
    stored_view: &ReplicaView,
    survey: &Survey,
    evidence: RepairEvidence,
) -> ReplicaView {
    let mut view = ReplicaView {
        record: stored_view.confirmed(),
        lacks_record: false,
        ..stored_view.clone()
    };
    for center in survey.centers_behind() {
        view.mark_emptied(center, options.clock.wall());
    }

    if evidence == RepairEvidence::Operator {
        view.record.forced = unproven_centers(stored_view, survey);
    }

    // Nodes that do not answer may be new and empty, so they are not recorded.
    for center in survey.silent_centers() {
        if let Some(hosts) = stored_view.record.hosts.get(center) {
            view.record.hosts.insert(center.clone(), hosts.clone());
        }
    }

    view.record.has_canaries = if !view.is_confirmed() {
        survey.can_restore_canaries()
    } else if stored_view.record.has_canaries && survey.has_all_canaries() {
        true
    } else {
        // While a node is away, this is left to the servers.
        survey.silent_centers().next().is_none() && canaries::write(session, options).await.is_ok()
    };
    view
}

/// The data centers that nodes which are away may yet show to be incomplete. Mail has to flow
/// without those nodes, but their rows count once they are back.
fn unproven_centers(stored_view: &ReplicaView, survey: &Survey) -> BTreeSet<String> {
    if survey.is_inconclusive() {
        return stored_view.actual.keys().cloned().collect();
    }

    survey
        .silent_centers()
        .filter(|center| stored_view.completeness(center) != Completeness::Complete)
        .cloned()
        .collect()
}

async fn write_unless_changed(
    session: &Session,
    options: &Options,
    view: &ReplicaView,
) -> Result<(), OpenError> {
    if stored::read_agreed(session, options).await?.actual != view.actual {
        let reason = "the replication has changed meanwhile";
        return Err(OpenError::other(CONFIRM)(reason));
    }
    stored::write(session, options, &view.record).await
}
