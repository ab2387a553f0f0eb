//! Declares the calls of the API. One constant for each call says all that access control, the
//! audit log, the API description, the pages and the command line need to know.

use std::marker::PhantomData;

use axum::http::{Method, StatusCode};
use cassmail_mail::Domain;
use cassmail_store::directory::Scope;

use super::PathVariables;

/// A call of the API. `At` is what the variables of its path name, `In` what is sent, `Out` what
/// comes back.
///
/// Without a word about domains, only administrators of the whole server may make it.
pub struct Endpoint<At, In, Out> {
    pub(crate) definition: Definition,
    /// Finds the domains that the input is about.
    pub(crate) domains_in: fn(&In) -> Vec<Domain>,
    types: PhantomData<fn(At) -> Out>,
}

/// The part of an endpoint that does not depend on its types.
#[derive(Debug, Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "independent properties")]
pub(crate) struct Definition {
    pub(crate) method: Verb,
    /// The path, with its variables in braces.
    pub(crate) path: &'static str,
    /// The scope that a login needs; none if every login may make the call.
    pub(crate) scope: Option<Scope>,
    pub(crate) about: About,
    /// The status after success.
    pub(crate) status: StatusCode,
    /// A summary, for the API description and the log.
    pub(crate) summary: &'static str,
    /// What the audit log says of the call; see [`Endpoint::audited`].
    pub(crate) audit_phrase: Option<&'static str>,
    /// The path of the resource that is changed. Its `ETag` is compared with `If-Match`, and its
    /// variables are those of `path`.
    pub(crate) resource: Option<&'static str>,
    /// The fields with the recipients of mail, if the call changes these.
    pub(crate) targets: Option<TargetFields>,
    /// Whether it is a POST that only answers a question. The audit log does not get it.
    pub(crate) changes_nothing: bool,
    /// Whether it shows mail or password hashes: the audit log then has the reader.
    pub(crate) records_reader: bool,
    /// The parameters with which it shows what is private: the audit log then has the reader.
    pub(crate) private_parameters: &'static [&'static str],
    /// Whether its handler works by other calls, as the same login. The audit log gets those, and
    /// the call itself only if it has a phrase.
    pub(crate) makes_calls: bool,
    /// Whether it answers with a result for each address. The audit log gets those that failed.
    pub(crate) records_failures: bool,
    /// What the audit log gets of the body.
    pub(crate) recorded: Recorded,
    /// Whether its handler reads the body piece by piece. Such a call is a part of another one,
    /// which is in the audit log.
    pub(crate) is_streamed: bool,
    /// Whether its body has an entry for each message of a mailbox, and may be larger than others.
    pub(crate) lists_mailbox: bool,
    /// Whether the body names a key by its ID, so that the key itself may be sent by mistake.
    pub(crate) takes_key_id: bool,
}

/// What the audit log gets of the body of a request. Secrets are never in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recorded {
    Whole,
    /// Only this field of each entry, since the whole is too large.
    Field(&'static str),
    Nothing,
}

/// The methods that the API uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Get,
    Put,
    Post,
    Delete,
}

/// The owner of the data that a call is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum About {
    /// That of the whole server: refused to administrators of single domains.
    Server,
    /// That of the domains in its path or its input: refused to administrators of other domains.
    Domains,
    /// That of the caller: the handler shows and changes only what the caller may.
    Caller,
}

/// The field of a request that names who gets mail, and the field that shows who gets it now.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TargetFields {
    pub(crate) sent: &'static str,
    pub(crate) shown: &'static str,
}

impl Verb {
    pub(crate) fn method(self) -> Method {
        match self {
            Self::Get => Method::GET,
            Self::Put => Method::PUT,
            Self::Post => Method::POST,
            Self::Delete => Method::DELETE,
        }
    }

    /// HEAD is answered like GET, without the body.
    pub(crate) fn of(method: &Method) -> Option<Self> {
        match *method {
            Method::GET | Method::HEAD => Some(Self::Get),
            Method::PUT => Some(Self::Put),
            Method::POST => Some(Self::Post),
            Method::DELETE => Some(Self::Delete),
            _ => None,
        }
    }
}

impl<At: PathVariables, In, Out> Endpoint<At, In, Out> {
    /// Shows something.
    pub(super) const fn get(path: &'static str, scope: Scope) -> Self {
        Self::new(Verb::Get, path, Some(scope), StatusCode::OK)
    }

    /// Changes something that has a path.
    pub(super) const fn put(path: &'static str, scope: Scope) -> Self {
        Self::new(Verb::Put, path, Some(scope), StatusCode::NO_CONTENT)
    }

    /// Removes something.
    pub(super) const fn delete(path: &'static str, scope: Scope) -> Self {
        Self::new(Verb::Delete, path, Some(scope), StatusCode::NO_CONTENT)
    }

    /// Creates something.
    pub(super) const fn create(path: &'static str, scope: Scope) -> Self {
        Self::new(Verb::Post, path, Some(scope), StatusCode::CREATED)
    }

    /// Does something and tells the result.
    pub(super) const fn post(path: &'static str, scope: Scope) -> Self {
        Self::new(Verb::Post, path, Some(scope), StatusCode::OK)
    }

    /// Begins something, and has no result yet.
    pub(super) const fn begin(path: &'static str, scope: Scope) -> Self {
        Self::new(Verb::Post, path, Some(scope), StatusCode::NO_CONTENT)
    }

    /// A call without a scope. It is about the caller alone, or about nothing that is secret.
    pub(super) const fn for_every_login(method: Verb, path: &'static str) -> Self {
        let status = match method {
            Verb::Get => StatusCode::OK,
            Verb::Put | Verb::Post | Verb::Delete => StatusCode::NO_CONTENT,
        };
        Self::new(method, path, None, status).checked_by_handler()
    }

    /// A call without a scope that is about the caller alone, and tells its result.
    pub(super) const fn post_for_every_login(path: &'static str) -> Self {
        Self::new(Verb::Post, path, None, StatusCode::OK).checked_by_handler()
    }

    const fn new(
        method: Verb,
        path: &'static str,
        scope: Option<Scope>,
        status: StatusCode,
    ) -> Self {
        assert!(
            variables(path) == At::COUNT,
            "the first type of an endpoint has to fit the variables of its path"
        );
        Self {
            definition: Definition {
                method,
                path,
                scope,
                about: About::Server,
                status,
                summary: "",
                audit_phrase: None,
                resource: None,
                targets: None,
                changes_nothing: false,
                records_reader: false,
                private_parameters: &[],
                makes_calls: false,
                records_failures: false,
                recorded: Recorded::Whole,
                is_streamed: false,
                lists_mailbox: false,
                takes_key_id: false,
            },
            domains_in: |_| Vec::new(),
            types: PhantomData,
        }
    }

    pub(super) const fn summary(mut self, text: &'static str) -> Self {
        self.definition.summary = text;
        self
    }

    /// Says what the call has done, for the audit log. `{0}` is the name of what the record is
    /// about, such as an account, and `{1}` the last variable of the path.
    pub(super) const fn audited(mut self, phrase: &'static str) -> Self {
        self.definition.audit_phrase = Some(phrase);
        self
    }

    /// Administrators of the domain that the path names may make the call, too.
    pub(super) const fn domain_in_path(mut self) -> Self {
        self.definition.about = About::Domains;
        self
    }

    /// Administrators of all domains that are found in the input may make the call, too. It is
    /// refused to them if none is found. Call this last: only then the compiler knows the input.
    pub(super) const fn domains_in(mut self, find: fn(&In) -> Vec<Domain>) -> Self {
        self.definition.about = About::Domains;
        self.domains_in = find;
        self
    }

    /// All administrators may make the call: its handler shows and changes only what they may.
    pub(super) const fn checked_by_handler(mut self) -> Self {
        self.definition.about = About::Caller;
        self
    }

    /// Names the call that shows what is changed.
    pub(super) const fn changes<Shown>(mut self, shown: &Endpoint<At, (), Shown>) -> Self {
        self.definition.resource = Some(shown.definition.path);
        self
    }

    /// Names the field of the input that says who gets mail, and the field that shows it.
    pub(super) const fn delivers_to(mut self, sent: &'static str, shown: &'static str) -> Self {
        self.definition.targets = Some(TargetFields { sent, shown });
        self
    }

    /// Marks a call that is a POST only because its question needs a body.
    pub(super) const fn changes_nothing(mut self) -> Self {
        self.definition.changes_nothing = true;
        self
    }

    /// Shows what is private, so the audit log gets the reader.
    pub(super) const fn records_reader(mut self) -> Self {
        self.definition.records_reader = true;
        self
    }

    /// Shows what is private if a request has one of these parameters, so the audit log gets the
    /// reader.
    pub(super) const fn records_reader_with(mut self, parameters: &'static [&'static str]) -> Self {
        self.definition.private_parameters = parameters;
        self
    }

    /// The handler works by other calls, which check permissions and write the audit log.
    pub(super) const fn makes_calls(mut self) -> Self {
        self.definition.makes_calls = true;
        self.checked_by_handler()
    }

    /// The output has an `address` and a `problem` for each entry of the input.
    pub(super) const fn records_failures(mut self) -> Self {
        self.definition.records_failures = true;
        self
    }

    /// Of each entry of the input, only this field is written to the audit log.
    pub(super) const fn records_only(mut self, field: &'static str) -> Self {
        self.definition.recorded = Recorded::Field(field);
        self
    }

    /// The input lists a whole mailbox: it may be large, and the audit log gets nothing of it.
    pub(super) const fn lists_mailbox(mut self) -> Self {
        self.definition.lists_mailbox = true;
        self.definition.recorded = Recorded::Nothing;
        self
    }

    /// Refuses a body that has a key, before the audit log or an error can quote it.
    pub(super) const fn takes_key_id(mut self) -> Self {
        self.definition.takes_key_id = true;
        self
    }
}

/// The number of variables in a path.
const fn variables(path: &str) -> usize {
    let (path, mut at, mut count) = (path.as_bytes(), 0, 0);
    while at < path.len() {
        if path[at] == b'{' {
            count += 1;
        }
        at += 1;
    }
    count
}
