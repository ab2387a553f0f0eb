//! `/v1/mailboxes/{address}/import`: imports a mailbox of another server.

use std::collections::HashSet;
use std::num::NonZeroU32;

use axum::Json;
use cassmail_mail::{
    Address, Attributes, Flags, FolderName, InternalDate, Uid, UidValidity, Uidl, UnixTime,
};
use cassmail_service::{
    ImportPlan, ImportReport, ImportState, ImportWriter, OldFolder, OldFolderList, OldMailbox,
    OldMessage, Opening, PlannedFolder, ReusedIds, Vanished,
};
use cassmail_store::sets::{ImportDigest, OldNumbering};

use super::{Api, ApiResult, Call, Routes};
use crate::api::imports::{
    ADD, AllFoldersInfo, BEGIN, CHECK_FOLDERS, END, FOLDERS, FolderListPlanInfo, ImportEnd,
    ImportPlanInfo, ImportReportInfo, ImportStateInfo, ImportedMessageInfo, OldFolderInfo,
    OldFolderListInfo, OldMailboxInfo, OldMessageInfo, PlannedFolderInfo, ReusedIdsInfo,
    VanishedInfo,
};
use crate::api::quota::QuotaUsageInfo;
use crate::api::{List, Upload, field, optional};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(FOLDERS, begin_folders)
        .serve(CHECK_FOLDERS, check_folders)
        .serve(BEGIN, begin)
        .serve(ADD, add)
        .serve(END, end)
}

impl From<VanishedInfo> for Vanished {
    fn from(vanished: VanishedInfo) -> Self {
        match vanished {
            VanishedInfo::Keep => Self::Keep,
            VanishedInfo::Remove => Self::Remove,
        }
    }
}

impl From<PlannedFolder> for PlannedFolderInfo {
    fn from(folder: PlannedFolder) -> Self {
        Self {
            special_use: folder
                .special_use
                .map(|standard| standard.as_str().to_owned()),
            has_own_uids: folder.has_own_uids,
        }
    }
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
        let all_folders = report.quota_usage.used.filter(|&used| used != report.usage);
        Self {
            imported: report.imported,
            messages: report.usage.messages,
            octets: report.usage.octets,
            quota: QuotaUsageInfo::of(report.quota_usage),
            spared: report.spared,
            is_open: report.is_open,
            all_folders: all_folders.map(|used| AllFoldersInfo {
                messages: used.messages,
                octets: used.octets,
            }),
            renumbered: report.renumbered.iter().map(ToString::to_string).collect(),
        }
    }
}

async fn begin_folders(
    api: Api,
    call: Call<Address, Json<OldFolderListInfo>>,
) -> ApiResult<Json<FolderListPlanInfo>> {
    let old = old_folder_list(call.input.0)?;
    let plan = api.importer.begin_folders(&call.at, &old).await?;
    Ok(Json(FolderListPlanInfo {
        removed: plan.removed,
        doubtful: plan.doubtful,
    }))
}

async fn check_folders(
    api: Api,
    call: Call<Address, Json<OldFolderListInfo>>,
) -> ApiResult<List<PlannedFolderInfo>> {
    let old = old_folder_list(call.input.0)?;
    let planned = api.importer.check_folders(&call.at, &old).await?;
    Ok(List(planned.into_iter().map(Into::into).collect()))
}

fn old_folder_list(sent: OldFolderListInfo) -> ApiResult<OldFolderList> {
    let mut names = HashSet::new();
    let mut folders = Vec::new();
    for info in &sent.folders {
        let folder = old_folder(info)?;
        if !names.insert(folder.name.clone()) {
            return Err(Problem::invalid("folders", "expected each name once"));
        }
        folders.push((folder, info.messages));
    }

    let subscriptions = sent.subscriptions.iter();
    let subscriptions = subscriptions.map(|name| field("subscriptions", name));
    Ok(OldFolderList {
        source: sent.source,
        folders,
        subscriptions: subscriptions.collect::<ApiResult<_>>()?,
        vanished: sent.vanished.map(Into::into),
        is_last: sent.is_last,
    })
}

fn old_folder(sent: &OldFolderInfo) -> ApiResult<OldFolder> {
    let validity = sent.uid_validity.map(NonZeroU32::new);
    let numbering = match (validity, sent.uid_next.map(Uid::new)) {
        (None, None) => None,
        (Some(Some(validity)), Some(Some(uid_next))) => Some(OldNumbering {
            validity: UidValidity(validity),
            uid_next,
        }),
        _ => {
            let text = "expected uid_validity above 0 with uid_next from 1 to 2^31 - 1, or neither";
            return Err(Problem::invalid("uid_validity", text));
        }
    };
    Ok(OldFolder {
        name: field("name", &sent.name)?,
        numbering,
    })
}

fn flags(sent: Option<&str>) -> ApiResult<Flags> {
    let names = sent.unwrap_or_default().split_ascii_whitespace();
    Flags::from_names(names).map_err(|error| Problem::invalid("flags", error.to_string()))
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
    let folder = sent.folder.as_ref().map(old_folder).transpose()?;
    let numbering = folder.as_ref().and_then(|folder| folder.numbering);

    let mut uids = HashSet::new();
    let mut checked_uid = |number| {
        let is_below_next = |uid: &Uid| numbering.is_some_and(|old| *uid < old.uid_next);
        let uid = Uid::new(number).filter(is_below_next);
        let text = "expected each UID once, from 1 to below the uid_next of its folder";
        uid.filter(|&uid| uids.insert(uid))
            .ok_or_else(|| Problem::invalid("uid", text))
    };

    let details = sent.details.into_iter();
    let details = details.chain(std::iter::repeat_with(OldMessageInfo::default));
    let messages = sent.uidls.into_iter().zip(details).map(|(uidl, details)| {
        Ok(OldMessage {
            unique_id: field("uidls", &uidl)?,
            former_id: optional("former_uidl", details.former_uidl.as_deref())?,
            file_name: details.file_name.as_deref().map(ImportDigest::of_name),
            digest: optional("digest", details.digest.as_deref())?,
            uid: details.uid.map(&mut checked_uid).transpose()?,
            flags: flags(details.flags.as_deref())?,
        })
    });
    Ok(OldMailbox {
        source: sent.source,
        messages: messages.collect::<ApiResult<_>>()?,
        is_whole: sent.is_whole,
        offers_digests: sent.offers_digests,
        trusts_own_counters: false,
        folder,
        vanished: sent.vanished.map(Into::into),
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
    let mut message = writer(&api, &address, unique_id, &call.input.parameters).await?;
    while let Some(piece) = pieces.next().await? {
        message.write(piece).await?;
    }
    Ok(api.importer.commit(message).await?)
}

async fn writer(
    api: &Api,
    address: &Address,
    unique_id: Uidl,
    sent: &ImportedMessageInfo,
) -> ApiResult<ImportWriter> {
    let importer = &api.importer;
    let received_at = UnixTime::from_micros(sent.received_at);
    let folder: Option<FolderName> = optional("folder", sent.folder.as_deref())?;
    let Some(folder) = folder else {
        if sent.flags.is_some() || sent.date.is_some() {
            return Err(Problem::invalid("folder", "flags and date need a folder"));
        }
        return Ok(importer.message(address, unique_id, received_at).await?);
    };

    let attributes = Attributes {
        flags: flags(sent.flags.as_deref())?,
        date: sent.date.map(|seconds| InternalDate { seconds }),
        origin: None,
    };
    let writer = importer.folder_message(address, &folder, unique_id, received_at, attributes);
    Ok(writer.await?)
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
