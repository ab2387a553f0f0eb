//! `/v1/openapi.json`: the API description, generated from the endpoints and their types.

use axum::http::StatusCode;
use cassmail_store::directory::Scope;
use serde_json::{Value, json};

use super::open_lists::open_lists;
use super::{Api, ApiResult, Call, ROUTES, Routes};
use crate::api::description::{ApiDescription, SHOW};
use crate::api::{About, Definition, Input, Output, Schemas, Verb};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(SHOW, show)
}

async fn show(_: Api, _: Call<(), ()>) -> ApiResult<ApiDescription> {
    Ok(ApiDescription(description()))
}

/// The API description in OpenAPI.
pub fn description() -> Value {
    let mut schemas = Schemas::default();
    schemas.refer_to::<Problem>();
    let mut paths = json!({});
    for operation in ROUTES.all() {
        let Definition { path, method, .. } = operation.definition();
        if path.starts_with("/v1/") {
            paths[*path][name_of(*method)] = operation.describe(&mut schemas);
        }
    }
    let mut whole = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "cassmail",
            "version": "1",
            "description": "Manages the domains, accounts and mailboxes of a cassmail server, and \
                            the server itself.",
            "license": { "name": "Apache-2.0 OR MIT" },
        },
        "security": [{ "password": [] }, { "token": [] }],
        "paths": paths,
        "components": {
            "schemas": schemas.0,
            "securitySchemes": {
                "password": { "type": "http", "scheme": "basic" },
                "token": { "type": "http", "scheme": "bearer" },
            },
        },
    });
    open_lists(&mut whole);
    whole
}

/// Describes one call.
pub(super) fn operation<In: Input, Out: Output>(
    definition: &Definition,
    schemas: &mut Schemas,
) -> Value {
    describe(
        definition,
        In::parameters(),
        In::schema(schemas),
        Out::schema(schemas),
    )
}

/// Describes a call from its query, and from the media type and schema of each body. It is not
/// generic, so that it is compiled once and not for each call.
fn describe(
    definition: &Definition,
    query: Vec<Value>,
    input: Option<(&str, Value)>,
    output: Option<(&str, Value)>,
) -> Value {
    let status = definition.status;
    let mut operation = json!({
        "operationId": id_of(definition),
        "summary": definition.summary,
        "tags": [definition.path.split('/').nth(2)],
        "x-scope": definition.scope.map(Scope::name),
        "x-realm": match definition.about {
            About::Server => "service",
            About::Domains => "domain",
            About::Caller => "caller",
        },
        "responses": {
            status.as_str(): { "description": outcome(status) },
            "default": {
                "description": "An error (RFC 9457).",
                "content": { "application/problem+json": {
                    "schema": { "$ref": "#/components/schemas/Problem" },
                } },
            },
        },
    });
    let mut parameters = variables(definition.path);
    if definition.resource.is_some() {
        parameters.push(json!({
            "name": "If-Match", "in": "header", "schema": { "type": "string" },
            "description": "The ETag that you have read. If the resource has changed since, the \
                            request fails with 412.",
        }));
    }
    parameters.extend(query);
    if !parameters.is_empty() {
        operation["parameters"] = json!(parameters);
    }
    if let Some((kind, schema)) = input {
        let content = json!({ kind: { "schema": schema } });
        operation["requestBody"] = json!({ "content": content, "required": true });
    }
    if let Some((kind, schema)) = output {
        let content = json!({ kind: { "schema": schema } });
        operation["responses"][status.as_str()]["content"] = content;
    }
    operation
}

/// What an answer of this status is; each has to say it (OpenAPI 3.1, 4.8.17).
fn outcome(status: StatusCode) -> &'static str {
    match status {
        StatusCode::CREATED => "Created.",
        StatusCode::NO_CONTENT => "Done.",
        _ => "The requested data.",
    }
}

/// The method, as the description names it.
fn name_of(method: Verb) -> String {
    method.method().as_str().to_ascii_lowercase()
}

/// A name for the operation, from its method and its path.
fn id_of(definition: &Definition) -> String {
    let path = definition.path.trim_start_matches("/v1/");
    let words = path.split(['/', '-', '.']);
    let words = words.map(|word| word.trim_matches(['{', '}']).to_owned());
    let name: Vec<_> = std::iter::once(name_of(definition.method))
        .chain(words)
        .collect();
    name.join("_")
}

/// The variables of a path, as parameters.
fn variables(path: &str) -> Vec<Value> {
    let parts = path.split('/').filter_map(|part| {
        let name = part.strip_prefix('{')?.strip_suffix('}')?;
        Some(json!({
            "name": name, "in": "path", "required": true, "schema": { "type": "string" },
        }))
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// The methods and paths of a description.
    fn operations(whole: &Value) -> BTreeSet<(String, String)> {
        let paths = whole["paths"].as_object().unwrap().iter();
        let operations = paths.flat_map(|(path, methods)| {
            let methods = methods.as_object().unwrap().keys();
            methods.map(move |method| (path.clone(), method.clone()))
        });
        operations.collect()
    }

    #[test]
    fn described_operations_have_unique_names_and_described_answers() {
        let whole = description();
        let mut names = BTreeSet::new();
        for (path, method) in operations(&whole) {
            let operation = &whole["paths"][&path][&method];
            let name = operation["operationId"].as_str().unwrap().to_owned();
            assert!(names.insert(name), "{path}");
            let responses = operation["responses"].as_object().unwrap();
            assert!(responses.contains_key("default"), "{path}");
            for (status, response) in responses {
                assert!(response["description"].is_string(), "{path}: {status}");
            }
        }
    }

    /// Every reference has a target.
    #[test]
    fn every_reference_of_the_description_has_a_target() {
        let whole = description();
        let text = whole.to_string();
        let references = text.split("\"#/").skip(1);
        for reference in references {
            let path = reference.split('"').next().unwrap();
            let mut at = &whole;
            for part in path.split('/') {
                at = &at[part];
            }
            assert!(!at.is_null(), "{path}");
        }
    }
}
