//! Every request passes this gate. It checks permissions and `If-Match`, and writes each change to
//! the audit log before and after.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{MatchedPath, RawPathParams, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use axum::routing::any;
use axum::{Extension, Router};
use bytes::Bytes;
use cassmail_mail::{Clock, Domain};
use cassmail_service::AdministrationError;
use cassmail_service::administration::administrators::{AuditedChange, Principal};
use cassmail_store::directory::DomainAccess;
use cassmail_store::{AuditOutcome, AuditRecord, StoreError};
use cassmail_telemetry::{chain, event};
use http_body_util::BodyExt as _;
use serde_json::Value;

use super::body::{self, without_secrets};
use super::caller::{Origin, login_required};
use super::etag::{self, ETag};
use super::resource_locks::ResourceLocks;
use crate::api::account_changes::ChangeResult;
use crate::api::{Definition, PathValues, Recorded, UploadedBody, Verb, is_json};
use crate::client::Client;
use crate::problem::Problem;
use crate::server::{Api, ApiRequest, OwnCalls, PermittedCall, Routes, Work};

/// The state of the gate.
pub(crate) struct Gate {
    routes: &'static Routes,
    api: Api,
    clock: Arc<dyn Clock>,
    locks: ResourceLocks,
}

impl Gate {
    pub(crate) fn new(routes: &'static Routes, api: Api, clock: Arc<dyn Clock>) -> Self {
        Self {
            routes,
            api,
            clock,
            locks: ResourceLocks::new(),
        }
    }

    /// The router in which every path leads through this gate.
    pub(crate) fn into_router(self) -> Router {
        Arc::new(self).router()
    }

    fn router(self: Arc<Self>) -> Router {
        let paths = self.routes.paths().into_iter();
        let router = paths.fold(Router::new(), |router, path| {
            router.route(path, any(answer))
        });
        router.with_state(self)
    }

    /// Lets a handler make calls through this gate, as the login of a request.
    fn own_calls(self: &Arc<Self>, request: &ApiRequest) -> OwnCalls {
        let mut router = Arc::clone(self)
            .router()
            .layer(Extension(request.by.clone()));
        if let Some(origin) = request.parts.extensions.get::<Origin>() {
            router = router.layer(Extension(origin.clone()));
        }
        OwnCalls {
            client: Client::InProcess(router),
            now: self.clock.wall(),
        }
    }
}

fn has_private_parameter(definition: &Definition, request: &Parts) -> bool {
    let query = request.uri.query().unwrap_or_default();
    let mut parameters = form_urlencoded::parse(query.as_bytes());
    parameters.any(|(name, _)| definition.private_parameters.contains(&&*name))
}

/// Answers a request to any path of the API.
async fn answer(
    State(gate): State<Arc<Gate>>,
    path: MatchedPath,
    at: Result<RawPathParams, RawPathParamsRejection>,
    request: Request,
) -> Response {
    let answered = match at {
        Ok(at) => gate.answer(path.as_str(), (&at).into(), request).await,
        Err(why) => Err(Problem::new(why.status(), why.body_text())),
    };
    answered.unwrap_or_else(Problem::into_response)
}

impl Gate {
    async fn answer(
        self: Arc<Self>,
        path: &str,
        at: PathValues,
        request: Request,
    ) -> Result<Response, Problem> {
        let (mut parts, body) = request.into_parts();
        let method = Verb::of(&parts.method);
        let Some(operation) = method.and_then(|method| self.routes.find(method, path)) else {
            return Ok(self.method_not_allowed(path, &parts));
        };
        let by = parts.extensions.get::<Principal>().cloned();
        let by = by.ok_or_else(login_required)?;
        let definition = *operation.definition();
        definition.check_login(&by)?;
        let body = if definition.is_streamed {
            let body = UploadedBody::new(body, Arc::clone(&self.clock));
            parts.extensions.insert(body);
            Bytes::new()
        } else {
            body::read(body, &definition, &*self.clock).await?
        };
        let request = ApiRequest {
            by,
            at,
            parts,
            body,
        };
        let call = if definition.makes_calls {
            let api = Api {
                own_calls: Some(Arc::new(self.own_calls(&request))),
                ..self.api.clone()
            };
            operation.permit(&api, &request)?
        } else {
            operation.permit(&self.api, &request)?
        };
        let only_makes_calls = definition.makes_calls && definition.audit_phrase.is_none();
        if only_makes_calls || definition.is_streamed || definition.changes_nothing {
            return call.work.await;
        }
        if definition.records_reader || has_private_parameter(&definition, &request.parts) {
            return self.show_recorded(&definition, &request, call).await;
        }
        if definition.method == Verb::Get {
            return show(&request.parts.headers, call.work).await;
        }
        // In its own task: if the client disconnects, the change is still completed and its result
        // is written to the audit log.
        let change = async move { self.change(&definition, &request, call).await };
        tokio::spawn(change).await.unwrap_or_else(|_| {
            let text = "internal error, the change may be incomplete; check the result";
            Err(Problem::new(StatusCode::INTERNAL_SERVER_ERROR, text))
        })
    }

    fn method_not_allowed(&self, path: &str, request: &Parts) -> Response {
        let text = format!(
            "{} is not supported for {}",
            request.method,
            request.uri.path()
        );
        let problem = Problem::new(StatusCode::METHOD_NOT_ALLOWED, text);
        let allowed = self.routes.all().map(|one| *one.definition());
        let allowed = allowed.filter(|one| one.path == path);
        let allowed: Vec<_> = allowed.map(|one| one.method.method().to_string()).collect();
        let mut response = problem.into_response();
        if let Ok(allowed) = HeaderValue::from_str(&allowed.join(", ")) {
            response.headers_mut().insert(header::ALLOW, allowed);
        }
        response
    }

    async fn change(
        &self,
        definition: &Definition,
        request: &ApiRequest,
        call: PermittedCall,
    ) -> Result<Response, Problem> {
        let resource = definition.resource.map(|path| request.at.fill(path));
        let _lock = match &resource {
            Some(resource) => Some(self.locks.lock(resource).await),
            // If something new already exists, the store reports the conflict.
            None => None,
        };
        let record = self.begin(definition, request, &call.domains).await?;
        let mut done = call.work.await;
        let mut outcome = outcome_of(&done);
        if definition.records_failures
            && let Ok(response) = &mut done
        {
            outcome.problem = failures_in(response).await;
        }
        log(definition, &record, &outcome);
        self.end(record, outcome).await;
        let mut response = done?;
        crate::lagging::announce(&*self.api.monitoring.store, response.headers_mut());
        if definition.method != Verb::Delete
            && let Some(path) = definition.resource
            && let Some((tag, _)) = self.present_state(path, request).await
        {
            put_tag(&mut response, &tag);
        }
        Ok(response)
    }

    /// Compares `If-Match` and the new recipients of mail with the present state, and writes the
    /// request to the audit log.
    async fn begin(
        &self,
        definition: &Definition,
        request: &ApiRequest,
        domains: &[Domain],
    ) -> Result<AuditRecord, Problem> {
        let there = match definition.resource {
            Some(path) => self.present_state(path, request).await,
            None => None,
        };
        let (tag, old) = there.unzip();
        if etag::is_conditional(&request.parts.headers) {
            let part = self.part_tag(definition, request).await;
            let tags: Vec<_> = tag.into_iter().chain(part).collect();
            etag::check(&request.parts.headers, &tags)?;
        }
        if let Some(targets) = definition.targets {
            let of = |json: &[u8]| -> Value { serde_json::from_slice(json).unwrap_or_default() };
            let (sent, there) = (of(&request.body), of(old.as_deref().unwrap_or_default()));
            for target in targets.added(&sent, &there) {
                let is_served = self.api.administration.serves(target.domain()).await?;
                targets.check(&request.by.rights, &target, is_served)?;
            }
        }
        let change = audited(definition, request, domains, old.as_deref());
        let record = self.api.audit.begin(change).await;
        record.map_err(|error| audit_failed(error, "nothing was changed"))
    }

    /// The tag of what the path of a change shows itself, if that is only a part of the resource: a
    /// client that has read a quota knows the tag of the quota, not that of the account.
    async fn part_tag(&self, definition: &Definition, request: &ApiRequest) -> Option<ETag> {
        let resource = definition.resource?;
        if resource == definition.path {
            return None;
        }
        let shown = self.present_state(definition.path, request).await;
        shown.map(|(tag, _)| tag)
    }

    /// What GET shows at a path with the same variables, and its tag; none if there is nothing.
    async fn present_state(&self, path: &str, request: &ApiRequest) -> Option<(ETag, Bytes)> {
        let (parts, ()) = axum::http::Request::new(()).into_parts();
        let request = ApiRequest {
            by: request.by.clone(),
            at: request.at.clone(),
            parts,
            body: Bytes::new(),
        };
        let operation = self.routes.find(Verb::Get, path)?;
        let shown = operation.permit(&self.api, &request).ok()?.work.await;
        let shown = shown.ok()?.into_body().collect().await.ok()?.to_bytes();
        Some((ETag::of(&shown), shown))
    }

    /// Shows what is private after the audit log has the reader.
    async fn show_recorded(
        &self,
        definition: &Definition,
        request: &ApiRequest,
        call: PermittedCall,
    ) -> Result<Response, Problem> {
        let reader = audited(definition, request, &call.domains, None);
        let record = self.api.audit.begin(reader).await;
        let record = record.map_err(|error| audit_failed(error, "nothing was shown"))?;
        let shown = show(&request.parts.headers, call.work).await;
        self.end(record, outcome_of(&shown)).await;
        shown
    }

    /// Writes the result to the audit log. An error here does not undo the change: its record stays
    /// without a result.
    async fn end(&self, record: AuditRecord, outcome: AuditOutcome) {
        if let Err(error) = self.api.audit.end(record, outcome).await {
            tracing::error!(
                event = event::STORE_OPERATION_FAILED,
                error = %chain(&error)
            );
        }
    }
}

fn log(definition: &Definition, record: &AuditRecord, outcome: &AuditOutcome) {
    tracing::info!(
        event = event::ADMIN_CHANGED,
        who = record.who,
        from = record.from,
        action = record.action,
        resource = record.resource,
        status = outcome.status,
        "{}",
        definition.summary
    );
}

fn outcome_of(done: &Result<Response, Problem>) -> AuditOutcome {
    let (status, problem) = match done {
        Ok(response) => (response.status().as_u16(), None),
        Err(problem) => (problem.status, Some(problem.detail.clone())),
    };
    AuditOutcome { status, problem }
}

/// Names the addresses for which a call has failed; none if there are none.
async fn failures_in(response: &mut Response) -> Option<String> {
    let body = response.body_mut().collect().await.ok()?.to_bytes();
    *response.body_mut() = body.clone().into();
    let results: Vec<ChangeResult> = serde_json::from_slice(&body).ok()?;
    let failed = results.into_iter().filter(|one| one.problem.is_some());
    let failed: Vec<_> = failed.map(|one| one.address).collect();
    (!failed.is_empty()).then(|| format!("failed for {}", failed.join(", ")))
}

fn audit_failed(error: StoreError, outcome: &str) -> Problem {
    let mut problem = Problem::from(AdministrationError::from(error));
    problem.detail = format!("{}; {outcome}", problem.detail);
    problem
}

/// The record for the audit log, with the path in readable form.
fn audited(
    definition: &Definition,
    request: &ApiRequest,
    domains: &[Domain],
    old: Option<&[u8]>,
) -> AuditedChange {
    let body: Result<Value, _> = match definition.recorded {
        // Parsing a large list would cost more memory than the call itself.
        Recorded::Nothing => Ok(Value::Null),
        Recorded::Whole | Recorded::Field(_) => serde_json::from_slice(&request.body),
    };
    let new = match body {
        Ok(Value::Null) => None,
        Ok(body) => match definition.recorded {
            Recorded::Whole => Some(without_secrets(body).to_string()),
            Recorded::Field(name) => Some(field_of_each(&body, name).to_string()),
            Recorded::Nothing => None,
        },
        Err(_) if request.body.is_empty() => named_folder(&request.parts),
        Err(_) => Some(format!("\"{} bytes\"", request.body.len())),
    };
    let domains = if definition.is_about_logins() {
        domains_of_login(&request.by, [old.unwrap_or_default(), &request.body])
    } else {
        domains.iter().cloned().collect()
    };
    let origin = request.parts.extensions.get::<Origin>();
    AuditedChange {
        who: request.by.identity.to_string(),
        from: origin.map_or_else(String::new, |origin| origin.0.clone()),
        action: request.parts.method.to_string(),
        resource: request.at.fill(definition.path),
        domains: Vec::from_iter(domains),
        old: old.map(|old| String::from_utf8_lossy(old).into_owned()),
        new,
    }
}

/// The mail folder in the query of a request, as JSON. Its path does not tell it from the INBOX.
fn named_folder(request: &Parts) -> Option<String> {
    let mut parameters = form_urlencoded::parse(request.uri.query()?.as_bytes());
    let (_, folder) = parameters.find(|(name, _)| name == "folder")?;
    Some(serde_json::json!({ "folder": folder }).to_string())
}

/// The domains of an administrator or a token before and after a change. If these name none, or one
/// that the caller does not have, the record belongs to those of the caller.
fn domains_of_login(by: &Principal, states: [&[u8]; 2]) -> BTreeSet<Domain> {
    let states = states.map(|json| serde_json::from_slice::<Value>(json).unwrap_or_default());
    let names = states
        .iter()
        .filter_map(|state| state["domains"].as_array())
        .flatten();
    let named: BTreeSet<_> = names
        .filter_map(|name| name.as_str()?.parse().ok())
        .collect();
    match &by.rights.domain_access {
        DomainAccess::Domains(own) if named.is_empty() || !named.is_subset(own) => own.clone(),
        _ => named,
    }
}

/// One field of each entry.
fn field_of_each(body: &Value, name: &str) -> Value {
    let entries = body.as_array().map_or_default(Vec::as_slice);
    entries.iter().map(|entry| entry[name].clone()).collect()
}

/// Answers a GET with the tag of what is shown, or with 304 if the client has this version.
async fn show(request: &HeaderMap, work: Work) -> Result<Response, Problem> {
    let response = work.await?;
    if response.status() != StatusCode::OK || !is_json(response.headers()) {
        return Ok(response);
    }
    let (parts, body) = response.into_parts();
    let shown = body.collect().await.map_err(|_| {
        let text = "internal error, the response could not be read";
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    })?;
    let shown = shown.to_bytes();
    let tag = ETag::of(&shown);
    let mut response = if etag::is_known(request, &tag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        Response::from_parts(parts, shown.into())
    };
    put_tag(&mut response, &tag);
    Ok(response)
}

fn put_tag(response: &mut Response, tag: &ETag) {
    if let Some(value) = tag.header() {
        response.headers_mut().insert(header::ETAG, value);
    }
}
