//! Settings that a domain has for its accounts, and an account for itself.

mod incoming;
mod quota;
mod retention;
mod sending;

use axum::Router;
use axum::routing::{get, post};

pub(super) use incoming::{add_incoming, incoming_path};
pub(super) use quota::{quota_fields, quota_sent, quota_words};
pub(super) use retention::add_retention;
pub(super) use sending::add_sending_limits;

use super::PageState;
use super::frame::{Page, PageUser, Tab};
use super::parts::{Limit, Unit, account_path, domain_of, domain_path, readable_name};
use crate::api::quota::QuotaInfo;
use crate::api::retention::{Mode, RetentionInfo};
use crate::api::{accounts, domains};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    let mut routes = Router::new()
        .route("/inbound/rules", get(incoming::show))
        .route(
            "/inbound/rules/marked",
            get(incoming::marked_form).post(incoming::set_marked),
        )
        .route(
            "/inbound/rules/add",
            get(incoming::add_form).post(incoming::add),
        )
        .route("/inbound/rules/remove", post(incoming::remove));
    for owner in ["/accounts/{address}", "/domains/{name}"] {
        routes = routes
            .route(&format!("{owner}/quota"), get(quota::form).post(quota::set))
            .route(
                &format!("{owner}/retention"),
                get(retention::form).post(retention::set),
            )
            .route(
                &format!("{owner}/sending-limits"),
                get(sending::form).post(sending::set),
            );
    }
    routes
}

/// The account or the domain whose settings are meant.
#[derive(Clone, Copy)]
struct Owner<'a>(&'a str);

/// What is set for an owner itself.
struct OwnRules {
    tag: String,
    quota: Option<QuotaInfo>,
    retention: Option<RetentionInfo>,
    retention_mode: Mode,
}

impl<'a> Owner<'a> {
    fn is_account(self) -> bool {
        self.0.contains('@')
    }

    fn domain(self) -> &'a str {
        domain_of(self.0)
    }

    fn path(self) -> String {
        if self.is_account() {
            account_path(self.0)
        } else {
            domain_path(self.0)
        }
    }

    fn page(self, title: &str) -> Page {
        let tab = if self.is_account() {
            Tab::Accounts
        } else {
            Tab::Domains
        };
        Page::new(tab, title).below(self.path(), readable_name(self.0))
    }

    /// The choice that leaves a setting to the level above.
    fn inherited(self) -> &'static str {
        if self.is_account() {
            "As the domain"
        } else {
            "As the server"
        }
    }

    /// The field for a limit that can be inherited, lifted or set.
    fn limit(self, name: &'a str, label: &'a str, unit: Unit, own: Option<u64>) -> Limit<'a> {
        Limit {
            name,
            label,
            unit,
            own,
            inherited: Some(self.inherited().to_owned()),
            may_be_unlimited: true,
        }
    }

    /// Whom a setting concerns, as the end of "Quota of".
    fn subject(self) -> String {
        let each = if self.is_account() {
            ""
        } else {
            "each account in "
        };
        format!("{each}{}", readable_name(self.0))
    }

    async fn read(self, user: &PageUser) -> Result<OwnRules, Problem> {
        let (tag, quota, retention, retention_mode) = if self.is_account() {
            let account = user.get_tagged(&accounts::SHOW, [self.0], &()).await?;
            let shown = account.shown.0;
            (
                account.tag,
                shown.quota,
                shown.retention,
                shown.retention_mode,
            )
        } else {
            let domain = user.get_tagged(&domains::SHOW, [self.0], &()).await?;
            let shown = domain.shown.0;
            (
                domain.tag,
                shown.quota,
                shown.retention,
                shown.retention_mode,
            )
        };
        Ok(OwnRules {
            tag,
            quota,
            retention,
            retention_mode,
        })
    }
}
