//! Errors of the API, as problem details (RFC 9457).

use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use cassmail_service::AdministrationError;
use cassmail_service::administration::administrators::AdminAccountsError;
use cassmail_store::{ErrorKind, StoreError};
use serde::{Deserialize, Serialize};

/// An error: a text for people, and fields for programs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Problem {
    /// The type of the error (RFC 9457 3.1.1); `about:blank` if the status says everything.
    #[serde(rename = "type", default)]
    pub kind: Kind,
    /// The HTTP status.
    pub status: u16,
    /// The name of the HTTP status.
    pub title: String,
    /// What happened and what to do.
    pub detail: String,
    /// The field of the request that is wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
}

/// Types of errors for programs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[schema(as = ProblemType)]
pub enum Kind {
    /// A field is missing, not known, or not what it should be.
    #[serde(rename = "urn:cassmail:problem:invalid-field")]
    InvalidField,
    /// There is one of that name.
    #[serde(rename = "urn:cassmail:problem:already-exists")]
    AlreadyExists,
    /// Something else still needs it.
    #[serde(rename = "urn:cassmail:problem:in-use")]
    InUse,
    /// There are as many as there may be.
    #[serde(rename = "urn:cassmail:problem:too-many")]
    TooMany,
    /// The caller may not do this, or not there.
    #[serde(rename = "urn:cassmail:problem:no-permission")]
    NoPermission,
    /// The status says all; also what a later version has.
    #[default]
    #[serde(rename = "about:blank", other)]
    Status,
}

impl Problem {
    /// A problem with this status.
    pub fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        let title = status.canonical_reason().unwrap_or("problem").to_owned();
        Self {
            kind: Kind::Status,
            status: status.as_u16(),
            title,
            detail: detail.into(),
            field: None,
        }
    }

    /// A field with a wrong value.
    pub fn invalid(field: &str, error: impl std::fmt::Display) -> Self {
        let text = format!("{field}: {error}");
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, text)
            .of_kind(Kind::InvalidField)
            .about(field)
    }

    /// Something that the caller may not do.
    pub(crate) fn forbidden(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, detail).of_kind(Kind::NoPermission)
    }

    #[must_use]
    pub(crate) fn of_kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    /// Names the field that is wrong.
    #[must_use]
    pub(crate) fn about(self, field: &str) -> Self {
        let field = Some(field.to_owned());
        Self { field, ..self }
    }
}

/// A message without its last clause, if that names a command or an option of one.
pub(crate) fn without_command(text: &str) -> &str {
    let names_command = |clause: &str| clause.contains(": cassmail ") || clause.contains(": --");
    let parts = text
        .rsplit_once("; ")
        .filter(|(_, last)| names_command(last));
    parts.map_or(text, |(before, _)| before)
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let kind = [(header::CONTENT_TYPE, "application/problem+json")];
        (status, kind, Json(self)).into_response()
    }
}

/// What a problem says besides its sentence.
type ProblemParts = (StatusCode, Kind, Option<&'static str>);

const fn missing() -> ProblemParts {
    (StatusCode::NOT_FOUND, Kind::Status, None)
}

const fn conflict(kind: Kind) -> ProblemParts {
    (StatusCode::CONFLICT, kind, None)
}

const fn invalid(field: Option<&'static str>) -> ProblemParts {
    let status = StatusCode::UNPROCESSABLE_ENTITY;
    (status, Kind::InvalidField, field)
}

fn of_store(error: &StoreError) -> ProblemParts {
    // All causes are for the log; the client gets the first sentence.
    tracing::error!(
        event = cassmail_telemetry::event::STORE_OPERATION_FAILED,
        error = %cassmail_telemetry::chain(error)
    );
    (status_of(error), Kind::Status, None)
}

fn problem((status, kind, field): ProblemParts, error: &impl std::fmt::Display) -> Problem {
    let problem = Problem::new(status, error.to_string()).of_kind(kind);
    match field {
        Some(field) => problem.about(field),
        None => problem,
    }
}

impl From<AdministrationError> for Problem {
    fn from(error: AdministrationError) -> Self {
        use AdministrationError as E;
        let parts = match &error {
            E::NoSuchDomain(_)
            | E::NoSuchAccount(_)
            | E::NoSuchAlias(_)
            | E::NoSuchMessage(..)
            | E::NoSuchFolder(..)
            | E::UnlistedFolder(..)
            | E::NotInTrash(..)
            | E::NotInBackup(_)
            | E::NoSuchEntry(_)
            | E::NoHeldSender(_)
            | E::NoSuchRelay(_)
            | E::NoSuchInboundEntry(..)
            | E::NotSuppressed(_)
            | E::NoSuchSender(..)
            | E::NoSuchTarget(..)
            | E::NoSuchDeputy(..)
            | E::NoSuchAppPassword(..) => missing(),
            E::DomainExists(_)
            | E::AddressInUse(_)
            | E::AliasExists(_)
            | E::OtherMessage(..)
            | E::ConcurrentImport(_)
            | E::RenamedSinceBackup(..)
            | E::RemovedSinceBackup(_)
            | E::AppPasswordExists(..) => conflict(Kind::AlreadyExists),
            E::DomainInUse(..)
            | E::DomainHasAlias(..)
            | E::OlderNodes(..)
            | E::MovedDuringExport => conflict(Kind::InUse),
            E::TooManyAppPasswords(_)
            | E::TooManySenders(..)
            | E::TooManyDeputies(..)
            | E::TooManyEntries(_)
            | E::TooManyFolders(..)
            | E::CapReached(..)
            | E::TotalSizeReached(..) => conflict(Kind::TooMany),
            E::DeputyOfItself(_) | E::ForeignDeputy(_) => invalid(Some("to")),
            E::ForeignSpamAccount(_) => invalid(Some("marked")),
            E::NetworkOfUser => invalid(Some("sender")),
            E::EntryOfAdministrator(_) | E::SpamAccountOfUser => {
                (StatusCode::FORBIDDEN, Kind::Status, None)
            }
            E::BadVacationText(_) => invalid(Some("text")),
            E::NoSizeLimit(_) => invalid(Some("octets")),
            E::PastDay | E::EndBeforeStart => invalid(Some("until")),
            E::AboveDomainQuota(_) => (StatusCode::FORBIDDEN, Kind::NoPermission, None),
            E::LiteralDomain(_) | E::BadAppPasswordName => invalid(Some("name")),
            E::UnfitAddress(_) => invalid(Some("address")),
            E::TooManyToSort(_) => invalid(Some("sort")),
            E::RestrictedRole(_) => invalid(Some("senders")),
            E::NoTarget | E::TooManyTargets(_) | E::AliasToItself(_) | E::CannotForward(_) => {
                invalid(Some("targets"))
            }
            E::ForeignTarget(_) | E::LocalSender(..) | E::DomainIsAlias(..) => invalid(None),
            E::NoMxRecords(..) | E::NoValidCertificate(_) => invalid(Some("mode")),
            E::ProxyAsRelay(_) => invalid(Some("network")),
            E::BadPassword(_) => invalid(Some("password")),
            E::BadHash(_) => invalid(Some("password_hash")),
            E::ImapOff
            | E::EarlyImport(_)
            | E::OtherPasswordSource(_)
            | E::NoLdap(_)
            | E::OtherLdap(..)
            | E::NotConvertible(..) => conflict(Kind::Status),
            E::NoService => invalid(Some("services")),
            E::NotEverywhere(_)
            | E::RemovalInCut(..)
            | E::MxLookupFailed(..)
            | E::LdapFailed(_)
            | E::ConcurrentChange(_)
            | E::Password(_)
            | E::Randomness(_) => (StatusCode::SERVICE_UNAVAILABLE, Kind::Status, None),
            E::Store(error) => of_store(error),
        };
        problem(parts, &error)
    }
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        AdministrationError::from(error).into()
    }
}

impl From<AdminAccountsError> for Problem {
    fn from(error: AdminAccountsError) -> Self {
        use AdminAccountsError as E;
        let parts = match &error {
            E::NoSuchAdministrator(_) | E::NoSuchToken(_) => missing(),
            E::OlderNodes => conflict(Kind::InUse),
            E::BadKey => invalid(Some("secret")),
            E::WrongCode => invalid(Some("code")),
            E::AdministratorExists(_) | E::HasSecondFactor => conflict(Kind::AlreadyExists),
            E::TooManyTokens => conflict(Kind::TooMany),
            E::BeyondRights => (StatusCode::FORBIDDEN, Kind::NoPermission, None),
            E::NoScope => invalid(Some("scopes")),
            E::BadPassword(_) => invalid(Some("password")),
            E::BadLabel => invalid(Some("label")),
            E::NoPassword => invalid(None),
            E::Randomness(_) | E::Password(_) | E::Sealing(_) | E::Secret(_) => {
                (StatusCode::SERVICE_UNAVAILABLE, Kind::Status, None)
            }
            E::Store(error) => of_store(error),
        };
        problem(parts, &error)
    }
}

fn status_of(error: &StoreError) -> StatusCode {
    match error.kind() {
        ErrorKind::Conflict => StatusCode::CONFLICT,
        ErrorKind::Missing => StatusCode::NOT_FOUND,
        ErrorKind::Corrupt => StatusCode::INTERNAL_SERVER_ERROR,
        ErrorKind::Unavailable(_) | ErrorKind::Indeterminate => StatusCode::SERVICE_UNAVAILABLE,
    }
}
