//! Requests of clients: the web pages and the command line.

use axum::http::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Definition, Endpoint, Input, PathVariables};

/// A request for a call, ready to be sent.
#[derive(Debug, Clone)]
pub struct ClientRequest {
    pub(crate) method: Method,
    pub(crate) uri: String,
    pub(crate) body: Vec<u8>,
}

impl<At: PathVariables, In: Input, Out> Endpoint<At, In, Out> {
    /// A request for this call, with texts for the variables of its path.
    pub(crate) fn request(&self, at: At::Texts<'_>, input: &In) -> ClientRequest {
        self.definition
            .request(&mut at.into_iter(), &input.query(), input.body())
    }
}

impl Definition {
    fn request(
        &self,
        texts: &mut dyn Iterator<Item = &str>,
        query: &str,
        body: Vec<u8>,
    ) -> ClientRequest {
        let parts = self.path.split('/').skip(1);
        let mut uri = parts.fold(String::new(), |uri, part| match part.strip_prefix('{') {
            Some(_) => uri + "/" + &escaped(texts.next().unwrap_or_default()),
            None => uri + "/" + part,
        });
        if !query.is_empty() {
            uri = uri + "?" + query;
        }
        ClientRequest {
            method: self.method.method(),
            uri,
            body,
        }
    }
}

/// The characters that need no escape in a part of a path.
const PART: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// A text as a part of a path.
pub(crate) fn escaped(text: &str) -> String {
    utf8_percent_encode(text, PART).to_string()
}

#[cfg(test)]
mod tests {
    use axum::Json;
    use axum::extract::Query;

    use super::*;
    use crate::api::app_passwords;
    use crate::api::{DomainPage, accounts};

    #[test]
    fn requests_have_escaped_variables_and_parameters() {
        let request = app_passwords::REMOVE.request(["a/b?@x.example", "my phone"], &());
        assert_eq!(
            request.uri,
            "/v1/accounts/a%2Fb%3F%40x.example/app-passwords/my%20phone"
        );
        assert_eq!((request.method, request.body.len()), (Method::DELETE, 0));
        let page = DomainPage {
            domain: "x&y".to_owned(),
            after: None,
            limit: Some(7),
        };
        let request = accounts::LIST.request([], &Query(page));
        assert_eq!(request.uri, "/v1/accounts?domain=x%26y&limit=7");
        let state = accounts::NewState {
            state: cassmail_store::directory::AccountState::Disabled,
        };
        let request = accounts::SET_STATE.request(["a@x.example"], &Json(state));
        assert_eq!(request.body, br#"{"state":"disabled"}"#);
    }
}
