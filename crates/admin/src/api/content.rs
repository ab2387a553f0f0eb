//! What is sent with a call, and what comes back.

use std::collections::BTreeMap;

use axum::Json;
use axum::body::Body;
use axum::extract::Query;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, ToSchema};

use super::unreadable::unreadable;
use crate::problem::Problem;

/// What is sent with a call: nothing, the parameters of a query, JSON, or a message.
pub trait Input: Sized + Send + Sync + 'static {
    /// Reads it from a request.
    fn read(request: &Parts, body: &[u8]) -> Result<Self, Problem>;

    /// The query with which a client sends it.
    fn query(&self) -> String {
        String::new()
    }

    /// The body with which a client sends it.
    fn body(&self) -> Vec<u8> {
        Vec::new()
    }

    /// The parameters, for the API description.
    fn parameters() -> Vec<Value> {
        Vec::new()
    }

    /// The media type and the schema of the body, for the API description; none without a body.
    fn schema(_: &mut Schemas) -> Option<(&'static str, Value)> {
        None
    }
}

/// What comes back after success: nothing, JSON, or a text as it is.
pub trait Output: Sized + Send + 'static {
    /// Answers a request with it.
    fn respond(self, status: StatusCode) -> Response;

    /// The media type and the schema, for the API description; none without a body.
    fn schema(_: &mut Schemas) -> Option<(&'static str, Value)> {
        None
    }
}

/// An output that clients in this program can read.
pub trait Answer: Output {
    /// Reads the body of an answer.
    fn read(body: &[u8]) -> serde_json::Result<Self>;
}

/// A list, as JSON.
#[derive(Debug)]
pub struct List<T>(pub Vec<T>);

/// Something that may be missing, as JSON.
#[derive(Debug)]
pub struct Maybe<T>(pub Option<T>);

/// A message as it was sent, which is no JSON.
#[derive(Debug)]
pub struct RawMessage(pub Body);

/// The types that the API description names, with their schemas.
#[derive(Debug, Default)]
pub struct Schemas(pub(crate) BTreeMap<String, Value>);

type NamedSchemas = Vec<(String, RefOr<Schema>)>;

impl Schemas {
    /// Adds a type with all that it contains, and returns a reference to it.
    pub(crate) fn refer_to<T: ToSchema>(&mut self) -> Value {
        self.add(&T::name(), T::schema, T::schemas)
    }

    fn add(
        &mut self,
        name: &str,
        own: fn() -> RefOr<Schema>,
        inner: fn(&mut NamedSchemas),
    ) -> Value {
        let mut found = vec![(name.to_owned(), own())];
        inner(&mut found);
        let found = found.into_iter();
        self.0
            .extend(found.map(|(name, schema)| (name, json!(schema))));
        json!({ "$ref": format!("#/components/schemas/{name}") })
    }
}

impl Input for () {
    fn read(_: &Parts, _: &[u8]) -> Result<Self, Problem> {
        Ok(())
    }
}

impl<T> Input for Query<T>
where
    T: Serialize + DeserializeOwned + IntoParams + Send + Sync + 'static,
{
    fn read(request: &Parts, _: &[u8]) -> Result<Self, Problem> {
        let read = Self::try_from_uri(&request.uri);
        read.map_err(|why| unreadable(why.status(), &why.body_text()))
    }

    fn query(&self) -> String {
        query(&self.0)
    }

    fn parameters() -> Vec<Value> {
        described(&T::into_params(|| Some(ParameterIn::Query)))
    }
}

fn described(parameters: &[Parameter]) -> Vec<Value> {
    parameters.iter().map(|one| json!(one)).collect()
}

/// The fields of a value as a query.
pub(super) fn query(value: &impl Serialize) -> String {
    query_of(&serde_json::to_value(value).unwrap_or_default())
}

fn query_of(fields: &Value) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    for (name, value) in fields.as_object().into_iter().flatten() {
        match value {
            Value::Null => {}
            Value::String(text) => drop(query.append_pair(name, text)),
            value => drop(query.append_pair(name, &value.to_string())),
        }
    }
    query.finish()
}

impl<T> Input for Json<T>
where
    T: Serialize + DeserializeOwned + ToSchema + Send + Sync + 'static,
{
    fn read(request: &Parts, body: &[u8]) -> Result<Self, Problem> {
        let input = read_json(&request.headers, body)?;
        // serde also reads a struct from a list of its values. The gate would not find the targets
        // in such a list, nor the audit log the passwords.
        if body.trim_ascii_start().starts_with(b"[") {
            let text = "expected an object, got a list";
            return Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, text));
        }
        Ok(Self(input))
    }

    fn body(&self) -> Vec<u8> {
        serde_json::to_vec(&self.0).unwrap_or_default()
    }

    fn schema(schemas: &mut Schemas) -> Option<(&'static str, Value)> {
        Some(("application/json", schemas.refer_to::<T>()))
    }
}

impl<T> Input for List<T>
where
    T: Serialize + DeserializeOwned + ToSchema + Send + Sync + 'static,
{
    fn read(request: &Parts, body: &[u8]) -> Result<Self, Problem> {
        read_json(&request.headers, body).map(Self)
    }

    fn body(&self) -> Vec<u8> {
        serde_json::to_vec(&self.0).unwrap_or_default()
    }

    fn schema(schemas: &mut Schemas) -> Option<(&'static str, Value)> {
        Some(("application/json", list_of(&schemas.refer_to::<T>())))
    }
}

/// Reads a JSON body. It has to say that it is JSON: forms of other websites cannot.
fn read_json<T: DeserializeOwned>(headers: &HeaderMap, body: &[u8]) -> Result<T, Problem> {
    if !is_json(headers) {
        let text = "expected a body with Content-Type: application/json";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
    }
    let read = Json::from_bytes(body).map(|Json(read)| read);
    read.map_err(|why| unreadable(why.status(), &why.body_text()))
}

/// Whether a body has JSON: `application/json`, with or without parameters, or `application/*+json`
/// (RFC 6839 3.1).
pub(crate) fn is_json(headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE);
    let kind = kind.and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    let kind = kind.split(';').next().unwrap_or_default().trim();
    let kind = kind.to_ascii_lowercase();
    let format = kind.strip_prefix("application/").unwrap_or_default();
    format == "json" || format.ends_with("+json")
}

impl Output for () {
    fn respond(self, status: StatusCode) -> Response {
        status.into_response()
    }
}

impl<T> Output for Json<T>
where
    T: Serialize + ToSchema + Send + 'static,
{
    fn respond(self, status: StatusCode) -> Response {
        (status, self).into_response()
    }

    fn schema(schemas: &mut Schemas) -> Option<(&'static str, Value)> {
        Some(("application/json", schemas.refer_to::<T>()))
    }
}

impl<T> Output for List<T>
where
    T: Serialize + ToSchema + Send + 'static,
{
    fn respond(self, status: StatusCode) -> Response {
        (status, Json(self.0)).into_response()
    }

    fn schema(schemas: &mut Schemas) -> Option<(&'static str, Value)> {
        Some(("application/json", list_of(&schemas.refer_to::<T>())))
    }
}

impl<T> Output for Maybe<T>
where
    T: Serialize + ToSchema + Send + 'static,
{
    fn respond(self, status: StatusCode) -> Response {
        (status, Json(self.0)).into_response()
    }

    fn schema(schemas: &mut Schemas) -> Option<(&'static str, Value)> {
        let either = json!({ "oneOf": [schemas.refer_to::<T>(), { "type": "null" }] });
        Some(("application/json", either))
    }
}

impl Answer for () {
    fn read(_: &[u8]) -> serde_json::Result<Self> {
        Ok(())
    }
}

impl<T> Answer for Json<T>
where
    T: Serialize + DeserializeOwned + ToSchema + Send + 'static,
{
    fn read(body: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(body).map(Self)
    }
}

impl<T> Answer for List<T>
where
    T: Serialize + DeserializeOwned + ToSchema + Send + 'static,
{
    fn read(body: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(body).map(Self)
    }
}

impl<T> Answer for Maybe<T>
where
    T: Serialize + DeserializeOwned + ToSchema + Send + 'static,
{
    fn read(body: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(body).map(Self)
    }
}

impl Output for RawMessage {
    fn respond(self, status: StatusCode) -> Response {
        let kind = [
            (header::CONTENT_TYPE, "message/rfc822"),
            (header::CONTENT_DISPOSITION, "attachment"),
            (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        ];
        (status, kind, self.0).into_response()
    }

    fn schema(_: &mut Schemas) -> Option<(&'static str, Value)> {
        let octets = json!({ "type": "string", "format": "binary" });
        Some(("message/rfc822", octets))
    }
}

fn list_of(item: &Value) -> Value {
    json!({ "type": "array", "items": item })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_media_types_of_json_are_json() {
        let says = |kind: &str| {
            let kind = (header::CONTENT_TYPE, kind.parse().unwrap());
            is_json(&HeaderMap::from_iter([kind]))
        };
        assert!(says("application/json"));
        assert!(says("Application/JSON; charset=utf-8"));
        assert!(says("application/merge-patch+json"));
        for other in [
            "",
            "text/plain",
            "application/x-www-form-urlencoded",
            "application/json5",
        ] {
            assert!(!says(other), "{other}");
        }
        assert!(!is_json(&HeaderMap::new()));
    }
}
