//! Messages that clients send to the server piece by piece.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Query;
use axum::http::StatusCode;
use axum::http::request::Parts;
use bytes::Bytes;
use cassmail_mail::Clock;
use http_body_util::BodyExt as _;
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use utoipa::IntoParams;

use super::{Endpoint, Input, PathVariables, Schemas};
use crate::problem::Problem;

/// How long the server waits for the next piece.
const PIECE_TIMEOUT: Duration = Duration::from_secs(30);

/// A message as the body of a request, with parameters in the query.
#[derive(Debug)]
pub struct Upload<T> {
    /// What is said about the message.
    pub parameters: T,
    body: Option<UploadedBody>,
}

/// The body of a request, which its handler reads.
#[derive(Clone)]
pub(crate) struct UploadedBody(Arc<Mutex<Option<Pieces>>>);

impl std::fmt::Debug for UploadedBody {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("UploadedBody")
    }
}

/// The pieces of a body.
pub(crate) struct Pieces {
    body: Body,
    clock: Arc<dyn Clock>,
}

impl UploadedBody {
    pub(crate) fn new(body: Body, clock: Arc<dyn Clock>) -> Self {
        Self(Arc::new(Mutex::new(Some(Pieces { body, clock }))))
    }
}

impl<T> Upload<T> {
    /// The parameters of a client, which sends the message itself.
    pub fn of(parameters: T) -> Self {
        Self {
            parameters,
            body: None,
        }
    }

    /// The message. It can be read once.
    pub(crate) fn pieces(&self) -> Result<Pieces, Problem> {
        let body = self.body.as_ref();
        let pieces = body.and_then(|body| body.0.lock().take());
        pieces
            .ok_or_else(|| Problem::new(StatusCode::BAD_REQUEST, "expected a message as the body"))
    }
}

impl Pieces {
    /// The next piece; none at the end. Fails if the client is too slow or has gone.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, Problem> {
        loop {
            // Both branches are cancel safe: a late piece is refused.
            let frame = tokio::select! {
                biased;
                frame = self.body.frame() => frame,
                () = self.clock.sleep(PIECE_TIMEOUT) => {
                    let text = "the message did not arrive in time; nothing was stored";
                    return Err(Problem::new(StatusCode::REQUEST_TIMEOUT, text));
                }
            };
            let Some(frame) = frame else { return Ok(None) };
            let frame = frame.map_err(|_| {
                let text = "the message is incomplete; nothing was stored";
                Problem::new(StatusCode::BAD_REQUEST, text)
            })?;
            if let Ok(piece) = frame.into_data() {
                return Ok(Some(piece));
            }
        }
    }
}

impl<T> Input for Upload<T>
where
    T: Serialize + DeserializeOwned + IntoParams + Send + Sync + 'static,
{
    fn read(request: &Parts, body: &[u8]) -> Result<Self, Problem> {
        let Query(parameters) = Query::<T>::read(request, body)?;
        Ok(Self {
            parameters,
            body: request.extensions.get().cloned(),
        })
    }

    fn query(&self) -> String {
        super::content::query(&self.parameters)
    }

    fn parameters() -> Vec<Value> {
        Query::<T>::parameters()
    }

    fn schema(_: &mut Schemas) -> Option<(&'static str, Value)> {
        let octets = json!({ "type": "string", "format": "binary" });
        Some(("message/rfc822", octets))
    }
}

impl<At: PathVariables, T, Out> Endpoint<At, Upload<T>, Out> {
    /// The handler reads the message piece by piece.
    pub(super) const fn streamed(mut self) -> Self {
        self.definition.is_streamed = true;
        self
    }
}
