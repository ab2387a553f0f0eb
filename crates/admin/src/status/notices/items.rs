//! The items of the status that follow from notices. These items never cause a notice.

use cassmail_outbound::ResultKind;

use super::ledger::Ledger;
use super::recovery::{self, Evidence};
use crate::api::status::{AttentionItem, AttentionKind, FlowState};
use crate::server::{Api, ApiResult};
use crate::status::attention::{item, named_item};
use crate::status::mail_flow;
use crate::status::node_reports::{self, NodeReport};

/// `others` has the reports of the other nodes.
pub(crate) async fn items(api: &Api, others: &[NodeReport]) -> ApiResult<Vec<AttentionItem>> {
    if !api.notices.is_on() {
        return Ok(Vec::new());
    }

    let mut items = Vec::from_iter(undeliverable_item(api).await?);
    if mail_flow::of_nodes(api, others).sending.state != FlowState::Failing {
        let ledger = Ledger::read(api).await?;
        items.extend(unproven_sending_item(api, &ledger, others));
    }
    Ok(items)
}

/// A restart makes a node forget that sending has failed, which must not look like a recovery.
fn unproven_sending_item(
    api: &Api,
    ledger: &Ledger,
    others: &[NodeReport],
) -> Option<AttentionItem> {
    let nodes = [others, &[NodeReport::of_this_node(api)]].concat();
    let has_failed = ledger
        .told_within_day(node_reports::now(api))
        .any(|problem| {
            problem.evidence == Evidence::SentMail && !recovery::is_proven(api, problem, &nodes)
        });

    let sentence = "Mail to other servers has failed, and none was sent since.";
    has_failed.then(|| AttentionItem {
        remedy: Some("Let a user send a message to another server.".to_owned()),
        ..item(AttentionKind::NotChecked, sentence.to_owned())
    })
}

/// The item about addresses that get no notices. Nothing else reports them, since a notice causes
/// no bounce.
async fn undeliverable_item(api: &Api) -> ApiResult<Option<AttentionItem>> {
    let routes = api.notices.routes().await?;
    let unusable = routes
        .unusable
        .iter()
        .map(|(to, reason)| (to, (*reason).to_owned()));
    let rejected = routes
        .usable
        .iter()
        .flat_map(|route| &route.destinations.remote)
        .filter_map(|to| {
            let result = api.notices.last_result(to)?;
            (result.kind == ResultKind::Failed).then_some((to, result.reply))
        });
    let (names, reasons): (Vec<_>, Vec<_>) = unusable.chain(rejected).unzip();

    let words = [
        "address of notices.to gets no notices",
        "addresses of notices.to get no notices",
    ];
    let item = named_item(
        AttentionKind::UndeliverableNotices,
        words,
        &names,
        names.len() as u64,
    );
    Ok(item.map(|item| AttentionItem {
        remedy: names
            .first()
            .zip(reasons.first())
            .map(|(to, reason)| format!("{to}: {reason}")),
        ..item
    }))
}
