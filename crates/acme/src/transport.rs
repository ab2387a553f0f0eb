//! Carries the requests of `instant-acme`, and notes how long the authority asks to wait.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::UnixTime;
use futures_util::future::BoxFuture;
use http::header::{CONTENT_TYPE, DATE, RETRY_AFTER};
use http::{HeaderMap, Method, Request, Response};
use http_body_util::BodyExt as _;
use instant_acme::{BodyWrapper, BytesResponse, HttpClient};
use jiff::fmt::rfc2822::DateTimeParser;
use parking_lot::Mutex;

use crate::Parts;
use crate::error::OrderError;

/// The pauses before a request is repeated, unless the authority asks for longer ones.
const RETRY_DELAYS: [Duration; 3] = [
    Duration::from_secs(1),
    Duration::from_secs(3),
    Duration::from_secs(9),
];

/// An order is given up if the authority asks to wait for longer than this.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(30);

/// The requests of one order. Clones are the same.
#[derive(Clone)]
pub(crate) struct Transport {
    parts: Parts,
    retry_after: Arc<Mutex<Option<Duration>>>,
}

impl Transport {
    pub(crate) fn new(parts: &Parts) -> Self {
        Self {
            parts: parts.clone(),
            retry_after: Arc::default(),
        }
    }

    /// The delay that the last answer has asked for (RFC 8555 6.6).
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        *self.retry_after.lock()
    }

    /// Repeats a request after an error that may pass, so that an order is not lost. A request that
    /// had its effect has used up its nonce; the library then signs it again.
    async fn exchange(&self, request: Request<Bytes>) -> Result<Response<Bytes>, String> {
        let (mut delays, is_signed) = (RETRY_DELAYS.into_iter(), request.method() == Method::POST);
        loop {
            *self.retry_after.lock() = None;
            let answer = self.parts.internet.request(request.clone()).await;
            let asked = answer
                .as_ref()
                .ok()
                .and_then(|answer| retry_after(answer.headers(), self.parts.clock.wall()));
            *self.retry_after.lock() = asked;
            let may_pass = match answer.as_ref().map(|answer| answer.status().as_u16()) {
                Ok(500..) => true,
                Ok(429) => asked.is_some(),
                // A replica of its database may not have a new order yet.
                Ok(404) | Err(_) => is_signed,
                Ok(_) => false,
            };
            match delays
                .next()
                .map(|delay| delay.max(asked.unwrap_or_default()))
            {
                Some(delay) if may_pass && delay <= MAX_RETRY_AFTER => {
                    self.parts.clock.sleep(delay).await;
                }
                _ => return answer,
            }
        }
    }

    async fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, OrderError> {
        let answer = self
            .exchange(request)
            .await
            .map_err(OrderError::Unreachable)?;
        if answer.status().is_success() {
            return Ok(answer);
        }
        // The library repeats a request whose nonce was refused, so it gets the problems with
        // status 400. It would take any other answer for a directory, or for JSON.
        let is_json = answer.headers().get(CONTENT_TYPE);
        let is_json = is_json.is_some_and(|kind| kind.to_str().is_ok_and(|k| k.contains("json")));
        match serde_json::from_slice(answer.body()) {
            Ok(_) if answer.status() == 400 && is_json => Ok(answer),
            Ok(problem) if is_json => Err(OrderError::Refused(problem)),
            _ => Err(OrderError::Invalid(format!("status {}", answer.status()))),
        }
    }
}

impl HttpClient for Transport {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> BoxFuture<'static, Result<BytesResponse, instant_acme::Error>> {
        let transport = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = Request::from_parts(head, body.to_bytes());
            let answer = transport.send(request).await;
            let answer = answer.map_err(|error| instant_acme::Error::Other(Box::new(error)))?;
            let (parts, body) = answer.into_parts();
            let body = Box::new(body);
            Ok(BytesResponse { parts, body })
        })
    }
}

/// `Retry-After` has seconds or a date. A date is compared with that of the answer, so that a wrong
/// clock here does not matter.
fn retry_after(headers: &HeaderMap, now: UnixTime) -> Option<Duration> {
    let text = |name| Some(headers.get(name)?.to_str().ok()?.trim());
    let asked = text(RETRY_AFTER)?;
    if let Ok(seconds) = asked.parse() {
        return Some(Duration::from_secs(seconds));
    }
    Some(date(asked)?.since(text(DATE).and_then(date).unwrap_or(now)))
}

fn date(text: &str) -> Option<UnixTime> {
    let time = DateTimeParser::new().parse_timestamp(text).ok()?;
    Some(UnixTime::from_secs(time.as_second().try_into().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(fields: &[(&'static str, &str)]) -> Option<u64> {
        let field = |(name, value): &(&str, &str)| (name.parse().unwrap(), value.parse().unwrap());
        let headers: HeaderMap = fields.iter().map(field).collect();
        retry_after(&headers, UnixTime::from_secs(60)).map(|delay| delay.as_secs())
    }

    #[test]
    fn a_delay_is_given_in_seconds_or_as_a_date() {
        let later = ("retry-after", "Thu, 01 Jan 1970 00:10:00 GMT");
        assert_eq!(seconds(&[("retry-after", " 120")]), Some(120));
        assert_eq!(seconds(&[later]), Some(540));
        let date = ("date", "Thu, 01 Jan 1970 00:09:00 GMT");
        assert_eq!(seconds(&[later, date]), Some(60));
        assert_eq!(seconds(&[("retry-after", "soon")]), None);
        assert_eq!(seconds(&[]), None);
    }
}
