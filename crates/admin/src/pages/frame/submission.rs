//! A form that was sent.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use bytes::Bytes;
use cassmail_mail::Clock;
use http_body_util::{BodyExt as _, Collected, Limited};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Outcome, PageUser, go_to};
use crate::api::file_imports::MAX_FILE_SIZE;
use crate::api::{Answer, Endpoint, Input, PathVariables};
use crate::pages::PageState;
use crate::problem::Problem;

/// The largest form, and the largest one with a file, which may be in Base64, in bytes.
const MAX_FORM_SIZE: usize = 512 * 1024;
const MAX_UPLOAD_SIZE: usize = 2 * MAX_FILE_SIZE;

const FORM_TIMEOUT: Duration = Duration::from_secs(30);

/// The form field that proves that the form is from a page of this session.
pub(in crate::pages) const FORM_TOKEN: &str = "form_token";

/// The form field with the tag of the state that the page showed.
pub(in crate::pages) const TAG: &str = "if_match";

/// The form field of the checkbox that confirms a removal.
pub(in crate::pages) const CONFIRMED: &str = "confirmed";

/// The form field with the path of the page on which the form stands.
pub(in crate::pages) const PAGE: &str = "page";

/// A form from a page of this session.
pub(in crate::pages) struct Submission {
    pub(in crate::pages) user: PageUser,
    pub(in crate::pages) form: Arc<Typed>,
}

/// The fields of a form.
#[derive(Default)]
pub(in crate::pages) struct Typed {
    fields: Vec<(String, String)>,
    /// The content of its file, which may have any encoding.
    pub(in crate::pages) file: Bytes,
}

impl FromRequestParts<PageState> for Submission {
    type Rejection = StatusCode;

    /// The dispatcher has read the form, and checked where it comes from.
    async fn from_request_parts(parts: &mut Parts, state: &PageState) -> Result<Self, StatusCode> {
        let user = PageUser::from_request_parts(parts, state).await?;
        let form = parts.extensions.remove::<Option<Arc<Typed>>>().flatten();
        let form = form.ok_or(StatusCode::BAD_REQUEST)?;
        Ok(Self { user, form })
    }
}

impl Submission {
    /// Changes something if it still is what the page showed.
    pub(in crate::pages) async fn change<At: PathVariables, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> Result<Out, Problem> {
        let request = endpoint.request(at, input);
        let (api, tag) = (&self.user.state.api_client, self.form.optional(TAG));
        Ok(api.call(&self.user.caller, request, tag).await?.shown)
    }

    /// Ends a change on the page on which its form stands.
    pub(in crate::pages) fn stay(&self, sentence: impl Into<String>) -> Outcome {
        go_to(&self.user.here, sentence)
    }

    /// Checks that the box for actions that cannot be undone is ticked.
    pub(in crate::pages) fn check_confirmed(&self) -> Result<(), Problem> {
        if self.form.is_set(CONFIRMED) {
            return Ok(());
        }
        let text = "this cannot be undone: tick the box to confirm; nothing was changed";
        Err(Problem::invalid(CONFIRMED, text))
    }
}

impl Typed {
    /// Reads a form, if it is complete in time.
    pub(in crate::pages) async fn read(
        body: Body,
        headers: &HeaderMap,
        clock: &dyn Clock,
    ) -> Result<Self, Problem> {
        let kind = headers
            .get(header::CONTENT_TYPE)
            .and_then(|kind| kind.to_str().ok());
        let boundary = kind.and_then(|kind| multer::parse_boundary(kind).ok());
        let limit = boundary.as_ref().map_or(MAX_FORM_SIZE, |_| MAX_UPLOAD_SIZE);
        let whole = read_body(body, limit, clock)
            .await?
            .ok_or_else(|| match boundary {
                Some(_) => too_large(&format!("a file of at most {} MiB", MAX_FILE_SIZE >> 20)),
                None => form_too_large(limit),
            })?;
        match boundary {
            None => Ok(Self::of_query(&whole)),
            Some(boundary) => Self::of_parts(whole, boundary).await.map_err(|error| {
                Problem::new(
                    StatusCode::BAD_REQUEST,
                    format!("the form is damaged: {error}"),
                )
            }),
        }
    }

    /// Reads a form without a file, if it is complete in time and has at most `limit` bytes.
    pub(in crate::pages) async fn read_fields(
        body: Body,
        limit: usize,
        clock: &dyn Clock,
    ) -> Result<Self, Problem> {
        let whole = read_body(body, limit, clock).await?;
        Ok(Self::of_query(&whole.ok_or_else(|| form_too_large(limit))?))
    }

    /// The fields of a form that is sent in the address.
    pub(in crate::pages) fn of_query(query: &[u8]) -> Self {
        Self {
            fields: form_urlencoded::parse(query).into_owned().collect(),
            file: Bytes::new(),
        }
    }

    async fn of_parts(body: Bytes, boundary: String) -> multer::Result<Self> {
        let body = futures_util::stream::iter([Ok::<_, multer::Error>(body)]);
        let (mut parts, mut typed) = (multer::Multipart::new(body, boundary), Self::default());
        while let Some(part) = parts.next_field().await? {
            let name = part.name().unwrap_or_default().to_owned();
            match part.file_name() {
                Some(_) => typed.file = part.bytes().await?,
                None => typed.fields.push((name, part.text().await?)),
            }
        }
        Ok(typed)
    }

    /// A field without surrounding spaces, to be sent on; none if it is empty.
    pub(in crate::pages) fn given(&self, name: &str) -> Option<String> {
        self.optional(name).map(str::to_owned)
    }

    /// The address of the field for a new one. A whole address may have been typed as its name.
    pub(in crate::pages) fn new_address(&self) -> String {
        let name = self.text("name").trim();
        if name.contains('@') && !name.ends_with('"') {
            return name.to_owned();
        }
        format!("{name}@{}", self.text("domain").trim())
    }

    /// A field as it was sent; empty if it is missing.
    pub(in crate::pages) fn text(&self, name: &str) -> &str {
        let mut named = self.fields.iter().filter(|(own, _)| own == name);
        named.next().map_or("", |(_, value)| value)
    }

    /// A field without surrounding spaces; none if it is empty.
    pub(in crate::pages) fn optional(&self, name: &str) -> Option<&str> {
        let text = self.text(name).trim();
        (!text.is_empty()).then_some(text)
    }

    /// All values of a field.
    pub(in crate::pages) fn all(&self, name: &str) -> Vec<&str> {
        let named = self.fields.iter().filter(|(own, _)| own == name);
        named.map(|(_, value)| value.as_str()).collect()
    }

    /// A field with a word of the API, such as `enabled`.
    pub(in crate::pages) fn value<T: DeserializeOwned>(&self, name: &str) -> Result<T, Problem> {
        read_word(name, self.text(name))
    }

    /// All values of a field with words of the API.
    pub(in crate::pages) fn values<T: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<Vec<T>, Problem> {
        let texts = self.all(name).into_iter();
        texts.map(|text| read_word(name, text)).collect()
    }

    /// The words of a field, separated by spaces, commas or line ends.
    pub(in crate::pages) fn words(&self, name: &str) -> Vec<String> {
        let words = self.text(name).split([' ', ',', ';', '\t', '\r', '\n']);
        let words = words.filter(|word| !word.is_empty());
        words.map(str::to_owned).collect()
    }

    /// All fields with their values.
    pub(in crate::pages) fn pairs(&self) -> &[(String, String)] {
        &self.fields
    }

    pub(in crate::pages) fn is_set(&self, name: &str) -> bool {
        self.fields.iter().any(|(own, _)| own == name)
    }
}

/// Reads a body, if it is complete in time; none if it has more than `limit` bytes.
async fn read_body(body: Body, limit: usize, clock: &dyn Clock) -> Result<Option<Bytes>, Problem> {
    // Both branches are cancel safe: a late form is refused.
    tokio::select! {
        biased;
        read = Limited::new(body, limit).collect() => Ok(read.ok().map(Collected::to_bytes)),
        () = clock.sleep(FORM_TIMEOUT) => {
            let text = "the form was not received within 30 seconds; nothing was changed";
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, text))
        }
    }
}

fn form_too_large(limit: usize) -> Problem {
    too_large(&format!("a form of at most {} KiB", limit >> 10))
}

fn too_large(expected: &str) -> Problem {
    Problem::new(
        StatusCode::PAYLOAD_TOO_LARGE,
        format!("expected {expected}"),
    )
}

/// The problem of a form without the token of its session.
pub(in crate::pages) fn foreign_form() -> Problem {
    let text = "this form is not from your current session; nothing was changed: reload the page \
                and send the form again";
    Problem::new(StatusCode::FORBIDDEN, text)
}

/// Reads a word of the API.
pub(in crate::pages) fn read_word<T: DeserializeOwned>(
    field: &str,
    text: &str,
) -> Result<T, Problem> {
    let read = serde_json::from_value(Value::from(text));
    read.map_err(|error| Problem::invalid(field, error))
}
