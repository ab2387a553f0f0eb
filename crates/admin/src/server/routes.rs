//! The calls of the API with their handlers. [`Routes::serve`] is the only way into the router.

use std::collections::BTreeSet;
use std::future::Future;
use std::net::IpAddr;
use std::pin::Pin;

use axum::http::request::Parts;
use axum::response::Response;
use bytes::Bytes;
use cassmail_mail::Domain;
use cassmail_service::administration::administrators::Principal;
use serde_json::Value;

use super::Api;
use super::description;
use crate::access::Origin;
use crate::api::{Definition, Endpoint, Input, Output, PathValues, PathVariables, Schemas, Verb};
use crate::problem::Problem;

/// A call, as its handler gets it.
pub(super) struct Call<At, In> {
    /// The login that makes it.
    pub(super) by: Principal,
    /// What the path names.
    pub(super) at: At,
    /// What was sent.
    pub(super) input: In,
    /// The IP address of the client; none for local commands.
    pub(super) client: Option<IpAddr>,
}

impl<At: PathVariables, In: Input> Call<At, In> {
    /// The domains of a request, and the call or why it cannot be read. The outer error refuses a
    /// request about a domain that its login does not administer.
    fn read(
        request: &ApiRequest,
        definition: &Definition,
        domains_in: fn(&In) -> Vec<Domain>,
    ) -> Result<(Vec<Domain>, Result<Self, Problem>), Problem> {
        let input = In::read(&request.parts, &request.body);
        let mut domains: Vec<Domain> = At::domain(&request.at).into_iter().collect();
        if let Ok(input) = &input {
            domains.extend(domains_in(input));
        }
        // If the domain is in an input that cannot be read, all that is done is to say so.
        if input.is_ok() || !domains.is_empty() {
            definition.check_domains(&request.by, &domains)?;
        }
        let call = match (At::read(&request.at), input) {
            (Ok(at), Ok(input)) => Ok(Self {
                by: request.by.clone(),
                at,
                input,
                client: request.client(),
            }),
            (Err(problem), _) | (_, Err(problem)) => Err(problem),
        };
        Ok((domains, call))
    }
}

/// A request with a login that has the scope for it.
pub(crate) struct ApiRequest {
    pub(crate) by: Principal,
    pub(crate) at: PathValues,
    pub(crate) parts: Parts,
    pub(crate) body: Bytes,
}

impl ApiRequest {
    fn client(&self) -> Option<IpAddr> {
        self.parts.extensions.get::<Origin>()?.0.parse().ok()
    }
}

/// A request that was read, and that its login may make.
pub(crate) struct PermittedCall {
    /// The domains that it is about.
    pub(crate) domains: Vec<Domain>,
    /// Runs the handler. Nothing is done before the first poll.
    pub(crate) work: Work,
}

/// The work of a handler. A problem is its only failure.
pub(crate) type Work = Pin<Box<dyn Future<Output = Result<Response, Problem>> + Send>>;

/// An endpoint with its handler, without its types.
pub(crate) trait Operation: Send + Sync {
    fn definition(&self) -> &Definition;

    /// Reads a request, and refuses it if it is about a domain that its login does not administer.
    fn permit(&self, api: &Api, request: &ApiRequest) -> Result<PermittedCall, Problem>;

    /// The operation in the API description (OpenAPI 3.1 4.8.10).
    fn describe(&self, schemas: &mut Schemas) -> Value;
}

struct Served<At, In, Out, Handler> {
    endpoint: Endpoint<At, In, Out>,
    handler: Handler,
}

/// All calls of the API.
#[derive(Default)]
pub(crate) struct Routes(Vec<Box<dyn Operation>>);

impl Routes {
    /// Adds a call with its handler.
    pub(super) fn serve<At, In, Out, Handler, Answer>(
        mut self,
        endpoint: Endpoint<At, In, Out>,
        handler: Handler,
    ) -> Self
    where
        At: PathVariables,
        In: Input,
        Out: Output,
        Handler: Fn(Api, Call<At, In>) -> Answer + Clone + Send + Sync + 'static,
        Answer: Future<Output = Result<Out, Problem>> + Send + 'static,
    {
        self.0.push(Box::new(Served { endpoint, handler }));
        self
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &dyn Operation> {
        self.0.iter().map(|one| &**one)
    }

    pub(crate) fn find(&self, method: Verb, path: &str) -> Option<&dyn Operation> {
        let is_wanted = |one: &Definition| one.method == method && one.path == path;
        self.all().find(|one| is_wanted(one.definition()))
    }

    pub(crate) fn paths(&self) -> BTreeSet<&'static str> {
        self.all().map(|one| one.definition().path).collect()
    }
}

impl<At, In, Out, Handler, Answer> Operation for Served<At, In, Out, Handler>
where
    At: PathVariables,
    In: Input,
    Out: Output,
    Handler: Fn(Api, Call<At, In>) -> Answer + Clone + Send + Sync + 'static,
    Answer: Future<Output = Result<Out, Problem>> + Send + 'static,
{
    fn definition(&self) -> &Definition {
        &self.endpoint.definition
    }

    fn permit(&self, api: &Api, request: &ApiRequest) -> Result<PermittedCall, Problem> {
        let definition = self.definition();
        let (domains, call) = Call::read(request, definition, self.endpoint.domains_in)?;
        let (mut api, handler, status) = (api.clone(), self.handler.clone(), definition.status);
        api.administration.act_for(&request.by.identity);
        let work = async move { Ok(handler(api, call?).await?.respond(status)) };
        Ok(PermittedCall {
            domains,
            work: Box::pin(work),
        })
    }

    fn describe(&self, schemas: &mut Schemas) -> Value {
        description::operation::<In, Out>(self.definition(), schemas)
    }
}
