//! Answers the calls of the API: the handlers, and the router in which all of them pass the gate.

mod account_changes;
mod accounts;
mod addresses;
mod administrators;
mod aliases;
mod app_passwords;
mod audit;
mod audit_sentence;
mod caps;
mod cluster;
mod copies;
pub(crate) mod days;
mod description;
mod dns;
mod domains;
mod effects;
mod encryption;
mod exports;
mod file_imports;
mod import_checks;
mod imports;
mod inbound;
mod ldap;
mod limits;
mod mailboxes;
mod message_rows;
mod messages;
mod monitoring;
mod mta_sts;
mod nodes;
mod notices;
mod open_lists;
mod overviews;
mod queue;
mod quota;
mod relays;
mod restores;
mod retention;
mod roles;
mod routes;
mod search;
mod second_factor;
mod senders;
mod sending_limits;
mod status;
mod store;
mod tokens;
mod trash;
mod vacation;
mod zone_file;

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::http::{StatusCode, Uri};
use cassmail_mail::Clock;
use cassmail_outbound::DnsCheck;
use cassmail_service::administration::administrators::{AdminAccounts, AdminLogins, AuditLog};
use cassmail_service::administration::mail::{LiveStatus, MailQueue};
use cassmail_service::administration::search::TraceSearch;
use cassmail_service::{
    Administration, Importer, NoticeMailer, RetentionWorker, Services, UserPageService,
};
use cassmail_store::Health;

pub use description::description;

pub(crate) use file_imports::OwnCalls;
use routes::Call;
pub(crate) use routes::{ApiRequest, PermittedCall, Routes, Work};

use crate::access::{Gate, RemoteAccess, as_owner, with_login};
use crate::api::retention::Mode;
use crate::control::{ServerControl, StoreControl};
use crate::monitoring::Monitoring;
use crate::pages::users::{self, UserPageOptions};
use crate::pages::{self, ApiClient, PageState, Pages};
use crate::problem::Problem;
use crate::public::PublicPort;

/// All calls of the API.
pub(crate) static ROUTES: LazyLock<Routes> = LazyLock::new(|| {
    let subjects = [
        domains::serve,
        effects::serve,
        dns::serve,
        mta_sts::serve,
        accounts::serve,
        aliases::serve,
        account_changes::serve,
        search::serve,
        overviews::serve,
        import_checks::serve,
        file_imports::serve,
        app_passwords::serve,
        senders::serve,
        relays::serve,
        inbound::serve,
        vacation::serve,
        copies::serve,
        addresses::serve,
        sending_limits::serve,
        quota::serve,
        caps::serve,
        retention::serve,
        mailboxes::serve,
        trash::serve,
        ldap::serve,
        imports::serve,
        exports::serve,
        messages::serve,
        queue::serve,
        limits::serve,
        administrators::serve,
        tokens::serve,
        second_factor::serve,
        audit::serve,
        store::serve,
        encryption::serve,
        restores::serve,
        nodes::serve,
        status::serve,
        notices::serve,
        cluster::serve,
        monitoring::serve,
        description::serve,
    ];
    let routes = Routes::default();
    subjects
        .into_iter()
        .fold(routes, |routes, serve| serve(routes))
});

/// The state of the handlers.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) administration: Administration,
    pub(crate) importer: Importer,
    /// Only for a handler that works by other calls.
    pub(crate) own_calls: Option<Arc<OwnCalls>>,
    /// Locked while a file is imported or checked.
    pub(crate) file_import: Arc<tokio::sync::Mutex<()>>,
    pub(crate) retention_worker: Arc<RetentionWorker>,
    pub(crate) trace_search: TraceSearch,
    pub(crate) notices: NoticeMailer,
    pub(crate) queue: Option<MailQueue>,
    pub(crate) store_control: Arc<dyn StoreControl>,
    pub(crate) admins: AdminAccounts,
    pub(crate) admin_logins: Arc<AdminLogins>,
    pub(crate) audit: AuditLog,
    pub(crate) live_status: Option<LiveStatus>,
    pub(crate) server: Option<Arc<dyn ServerControl>>,
    pub(crate) dns_check: Option<Arc<DnsCheck>>,
    pub(crate) public_port: Option<PublicPort>,
    pub(crate) monitoring: Monitoring,
    pub(crate) clock: Arc<dyn Clock>,
}

impl Api {
    pub(crate) fn new(
        services: AdminServices,
        store_control: Arc<dyn StoreControl>,
        monitoring: Monitoring,
    ) -> Self {
        Self {
            administration: services.administration,
            importer: services.importer,
            own_calls: None,
            file_import: Arc::default(),
            retention_worker: services.retention_worker,
            trace_search: services.trace_search,
            notices: services.notices,
            queue: services.queue,
            store_control,
            admins: services.admins,
            admin_logins: services.admin_logins,
            audit: services.audit,
            live_status: services.live_status,
            server: services.server,
            dns_check: services.dns_check,
            public_port: services.public_port,
            monitoring,
            clock: services.clock,
        }
    }

    /// The time in seconds since 1970.
    pub(crate) fn now(&self) -> u64 {
        self.clock.wall().as_secs()
    }

    /// Whether each request to the store would only fail, or wait for its timeout.
    pub(crate) fn is_store_away(&self) -> bool {
        matches!(
            self.monitoring.store.health(),
            Health::Unreachable(_) | Health::Poisoned(_)
        )
    }

    /// Whether other nodes may share the store.
    pub(crate) fn is_in_cluster(&self) -> bool {
        self.store_control.cluster().is_some()
    }

    /// What becomes of the rules that are shown.
    fn retention_mode(&self) -> Mode {
        self.retention_worker.mode().into()
    }
}

/// The services that the API controls.
#[derive(Clone)]
pub struct AdminServices {
    /// Changes domains, accounts and aliases.
    pub administration: Administration,
    /// Imports mailboxes of other servers.
    pub importer: Importer,
    /// Knows which messages retention would remove.
    pub retention_worker: Arc<RetentionWorker>,
    /// Changes administrators and API tokens.
    pub admins: AdminAccounts,
    /// Verifies passwords and second factors of administrators.
    pub admin_logins: Arc<AdminLogins>,
    /// Reads and writes the audit log.
    pub audit: AuditLog,
    /// Knows throttled logins and open sessions; none without a running service.
    pub live_status: Option<LiveStatus>,
    /// The state of the process; none without a running service.
    pub server: Option<Arc<dyn ServerControl>>,
    /// Compares the DNS with what mail needs; none if this server sends none.
    pub dns_check: Option<Arc<DnsCheck>>,
    /// The public port of this process; none if it is closed or has no TLS.
    pub public_port: Option<PublicPort>,
    /// The time.
    pub clock: Arc<dyn Clock>,
    /// Searches the message trace.
    pub trace_search: TraceSearch,
    /// Tells the administrators of problems.
    pub notices: NoticeMailer,
    /// The mail that waits for other servers; none if the store has no queue.
    pub queue: Option<MailQueue>,
    /// Has the sessions of the users' page.
    pub user_page: Arc<UserPageService>,
}

impl AdminServices {
    /// The parts of the services that the API controls. Without a running server there are no
    /// sessions and no throttled logins.
    pub fn new(services: &Services, server: Option<Arc<dyn ServerControl>>) -> Self {
        Self {
            administration: services.administration.clone(),
            importer: services.importer.clone(),
            retention_worker: Arc::clone(&services.retention_worker),
            admins: services.admins.clone(),
            admin_logins: Arc::clone(&services.admin_logins),
            audit: services.audit.clone(),
            live_status: server.is_some().then(|| services.live_status.clone()),
            server,
            dns_check: services.dns_check.clone(),
            public_port: None,
            clock: Arc::clone(&services.live_status.clock),
            trace_search: services.trace_search.clone(),
            notices: services.notices.clone(),
            queue: services.outbound.clone().map(MailQueue::new),
            user_page: Arc::clone(&services.user_page),
        }
    }
}

pub(crate) type ApiResult<T> = Result<T, Problem>;

/// The whole API with health and metrics, without a login. It is for the owner of the service, who
/// can open the socket or the store.
pub fn administration(
    services: AdminServices,
    store_control: Arc<dyn StoreControl>,
    monitoring: Monitoring,
) -> Router {
    as_owner(all_routes(services, store_control, monitoring))
}

/// The whole API with logins and permissions, for people and programs over TCP, and the web pages
/// in front of it.
pub fn remote_administration(
    services: AdminServices,
    store_control: Arc<dyn StoreControl>,
    monitoring: Monitoring,
    access: RemoteAccess,
    pages: Pages,
) -> Router {
    let (clock, source_of) = (Arc::clone(&services.clock), Arc::clone(&access.source_of));
    let inner = all_routes(services, store_control, monitoring);
    let api = with_login(inner.clone(), access);
    pages::with_pages(
        api,
        PageState::new(pages, ApiClient::new(inner), clock, source_of),
    )
}

/// The users' page, for the public port. It calls the API in this process, and serves none of its
/// paths.
pub fn user_page(
    services: AdminServices,
    store_control: Arc<dyn StoreControl>,
    monitoring: Monitoring,
    options: UserPageOptions,
) -> Router {
    let api = all_routes(services.clone(), store_control, monitoring);
    users::routes(options, services, ApiClient::new(api))
}

fn all_routes(
    services: AdminServices,
    store_control: Arc<dyn StoreControl>,
    monitoring: Monitoring,
) -> Router {
    let clock = Arc::clone(&services.clock);
    let api = Api::new(services, store_control, monitoring);
    let gate = Gate::new(&ROUTES, api, clock);
    gate.into_router().fallback(no_such_path)
}

/// The answer of the running process, or why there is none.
pub(crate) fn told<T>(told: Result<T, String>) -> ApiResult<T> {
    told.map_err(|why| Problem::new(StatusCode::SERVICE_UNAVAILABLE, why))
}

async fn no_such_path(uri: Uri) -> Problem {
    let text = format!(
        "{} does not exist; the client may have another version",
        uri.path()
    );
    Problem::new(StatusCode::NOT_FOUND, text)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::api::Verb;

    #[test]
    fn calls_are_unique_and_have_a_summary() {
        let mut seen = BTreeSet::new();
        for operation in ROUTES.all() {
            let one = operation.definition();
            let call = (one.path, one.method.method().to_string());
            assert!(seen.insert(call), "{one:?}");
            assert!(one.summary.ends_with('.'), "{one:?}");
        }
    }

    #[test]
    fn changed_resources_can_be_shown() {
        for operation in ROUTES.all() {
            let one = operation.definition();
            if let Some(resource) = one.resource {
                assert!(one.method != Verb::Get, "{one:?}");
                assert!(one.path.starts_with(resource), "{one:?}");
                assert!(ROUTES.find(Verb::Get, resource).is_some(), "{one:?}");
            }
        }
    }

    /// Without such a field, recipients in domains of other customers would not be found.
    #[test]
    fn fields_with_recipients_of_mail_are_fields_of_their_types() {
        let whole = description();
        let fields = |schema: &serde_json::Value| {
            let name = schema["$ref"].as_str().unwrap_or_default();
            whole.pointer(name.trim_start_matches('#')).unwrap()["properties"].clone()
        };
        let mut count = 0;
        for one in ROUTES.all().map(|operation| *operation.definition()) {
            let Some(targets) = one.targets else { continue };
            let method = one.method.method().as_str().to_ascii_lowercase();
            let sent = &whole["paths"][one.path][method]["requestBody"];
            let sent = fields(&sent["content"]["application/json"]["schema"]);
            assert!(sent.get(targets.sent).is_some(), "{one:?}");
            if let Some(resource) = one.resource {
                let shown = &whole["paths"][resource]["get"]["responses"]["200"];
                let shown = fields(&shown["content"]["application/json"]["schema"]);
                assert!(shown.get(targets.shown).is_some(), "{one:?}");
            }
            count += 1;
        }
        assert!(count >= 4, "{count}");
    }
}
