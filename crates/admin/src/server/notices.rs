//! `/v1/notices`: shows who gets notices, sends a test notice, and says what became of it.

use std::time::Duration;

use axum::Json;
use cassmail_mail::{Address, MessageId};
use cassmail_outbound::ResultKind;
use cassmail_service::Letter;
use futures_util::future::join_all;

use super::{Api, ApiResult, Call, Routes};
use crate::api::notices::{NoticeOutcome, NoticeRecipient, NoticeSetting, NoticeTest, SHOW, TEST};

/// The time between two polls for the reply of another server.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Maximum number of polls for the reply of another server: 20 seconds in all.
const MAX_POLLS: usize = 100;

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(SHOW, show).serve(TEST, test)
}

async fn show(api: Api, _: Call<(), ()>) -> ApiResult<Json<NoticeSetting>> {
    let routes = api.notices.routes().await?;
    let usable = routes.usable.iter().map(|route| route.address.to_string());
    let in_words = |(address, reason): &(Address, &str)| (address.to_string(), reason.to_string());
    Ok(Json(NoticeSetting {
        to: usable.collect(),
        unusable: routes.unusable.iter().map(in_words).collect(),
    }))
}

async fn test(api: Api, _: Call<(), ()>) -> ApiResult<Json<NoticeTest>> {
    let hostname = api.store_control.machine().hostname;
    let letter = Letter {
        subject: format!("{hostname}: Test notice"),
        body: format!(
            "An administrator has asked cassmail on {hostname} for this test.\n\
             Notices about its problems will reach you in the same way.\n"
        ),
    };

    let routes = api.notices.routes().await?;
    let mut recipients = Vec::new();
    let mut replies = Vec::new();
    for route in &routes.usable {
        let id = api.notices.send(&routes, route, &letter).await?;
        if !route.destinations.accounts.is_empty() {
            recipients.push(recipient(&route.address, NoticeOutcome::Delivered, None));
        }
        replies.extend(
            route
                .destinations
                .remote
                .iter()
                .map(|to| wait_for_reply(&api, id, to)),
        );
    }

    recipients.extend(join_all(replies).await);
    for (address, reason) in &routes.unusable {
        recipients.push(recipient(address, NoticeOutcome::Failed, Some(reason)));
    }
    Ok(Json(NoticeTest { recipients }))
}

async fn wait_for_reply(api: &Api, id: MessageId, to: &Address) -> NoticeRecipient {
    for _ in 0..MAX_POLLS {
        if let Some(result) = api
            .notices
            .last_result(to)
            .filter(|result| result.message == id)
        {
            let outcome = match result.kind {
                ResultKind::Sent => NoticeOutcome::Sent,
                ResultKind::Deferred => NoticeOutcome::Waiting,
                ResultKind::Failed => NoticeOutcome::Failed,
            };
            return recipient(to, outcome, Some(&result.reply));
        }
        api.clock.sleep(POLL_INTERVAL).await;
    }

    let detail = "no reply yet; to see why: cassmail queue";
    recipient(to, NoticeOutcome::Waiting, Some(detail))
}

fn recipient(address: &Address, outcome: NoticeOutcome, detail: Option<&str>) -> NoticeRecipient {
    NoticeRecipient {
        address: address.to_string(),
        outcome,
        detail: detail.map(str::to_owned),
    }
}
