//! `/v1/mailboxes/{address}/import`: imports a mailbox of another server.

use axum::Json;
use cassmail_mail::{Address, Uidl, UnixTime};
use cassmail_service::{
    ImportPlan, ImportReport, ImportState, OldMailbox, OldMessage, Opening, ReusedIds, Vanished,
};
use cassmail_store::sets::ImportDigest;

use super::{Api, ApiResult, Call, Routes};
use crate::api::imports::{
    ADD, BEGIN, END, ImportEnd, ImportPlanInfo, ImportReportInfo, ImportStateInfo,
    ImportedMessageInfo, OldMailboxInfo, OldMessageInfo, ReusedIdsInfo, VanishedInfo,
};
use crate::api::quota::QuotaUsageInfo;
use crate::api::{Upload, field, optional};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(BEGIN, begin).serve(ADD, add).serve(END, end)
}

impl From<ImportState> for ImportStateInfo {
    fn from(state: ImportState) -> Self {
        match state {
            ImportState::Missing => Self::Missing,
            ImportState::Removed => Self::Removed,
            ImportState::Listed(received_at) => Self::Listed(received_at.as_micros()),
        }
    }
}

impl From<ImportPlan> for ImportPlanInfo {
    fn from(plan: ImportPlan) -> Self {
        let renamed = plan.renamed.into_iter();
        Self {
            messages: plan
                .messages
                .into_iter()
                .map(ImportStateInfo::from)
                .collect(),
            removed: plan.removed,
            doubtful: plan.doubtful,
            replaced: Some(plan.replaced).filter(|number| *number > 0),
            renamed: renamed.map(|(place, id)| (place, id.to_string())).collect(),
            unverified: plan.unverified,
            uncertain: plan.uncertain,
        }
    }
}

impl From<ImportReport> for ImportReportInfo {
    fn from(report: ImportReport) -> Self {
        Self {
            imported: report.imported,
            messages: report.usage.messages,
            octets: report.usage.octets,
            quota: QuotaUsageInfo::of(report.quota_usage),
            spared: report.spared,
            is_open: report.is_open,
        }
    }
}

async fn begin(
    api: Api,
    call: Call<Address, Json<OldMailboxInfo>>,
) -> ApiResult<Json<ImportPlanInfo>> {
    let old = old_mailbox(call.input.0)?;
    let plan = api.importer.begin(&call.at, &old).await?;
    Ok(Json(plan.into()))
}

fn old_mailbox(sent: OldMailboxInfo) -> ApiResult<OldMailbox> {
    if ![0, sent.uidls.len()].contains(&sent.details.len()) {
        return Err(Problem::invalid(
            "details",
            "expected an entry for each unique ID, or none",
        ));
    }
    let details = sent.details.into_iter();
    let details = details.chain(std::iter::repeat_with(OldMessageInfo::default));
    let messages = sent.uidls.into_iter().zip(details).map(|(uidl, details)| {
        Ok(OldMessage {
            unique_id: field("uidls", &uidl)?,
            former_id: optional("former_uidl", details.former_uidl.as_deref())?,
            file_name: details.file_name.as_deref().map(ImportDigest::of_name),
            digest: optional("digest", details.digest.as_deref())?,
        })
    });
    Ok(OldMailbox {
        source: sent.source,
        messages: messages.collect::<ApiResult<_>>()?,
        is_whole: sent.is_whole,
        offers_digests: sent.offers_digests,
        trusts_own_counters: false,
        vanished: sent.vanished.map(|vanished| match vanished {
            VanishedInfo::Keep => Vanished::Keep,
            VanishedInfo::Remove => Vanished::Remove,
        }),
        reused_ids: sent.reused_ids.map(|reused| match reused {
            ReusedIdsInfo::Import => ReusedIds::Import,
            ReusedIdsInfo::Skip => ReusedIds::Skip,
        }),
    })
}

/// Stores a message while it arrives. If it breaks off, nothing is stored.
async fn add(api: Api, call: Call<(Address, Uidl), Upload<ImportedMessageInfo>>) -> ApiResult<()> {
    let (address, unique_id) = call.at;
    let mut pieces = call.input.pieces()?;
    let received_at = UnixTime::from_micros(call.input.parameters.received_at);
    let message = api.importer.message(&address, unique_id, received_at);
    let mut message = message.await?;
    while let Some(piece) = pieces.next().await? {
        message.write(piece).await?;
    }
    Ok(api.importer.commit(message).await?)
}

async fn end(api: Api, call: Call<Address, Json<ImportEnd>>) -> ApiResult<Json<ImportReportInfo>> {
    let opening = if call.input.opens {
        Opening::Now
    } else {
        Opening::Later
    };
    let report = api.importer.end(&call.at, opening).await?;
    Ok(Json(report.into()))
}
