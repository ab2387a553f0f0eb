//! What the description says of values whose types say less: words from a short list.

use cassmail_service::{Fullness, login_services};
use cassmail_store::directory::{
    AccountState, AliasSenders, ListedService, OwnStsMode, Scope, SelfService,
};
use cassmail_store::traces::RejectReason;
use serde::Serialize;
use serde_json::Value;
use utoipa::openapi::schema::{Array, ArrayBuilder, Object, ObjectBuilder, SchemaType, Type};

fn one_of<T: Into<Value>>(words: impl IntoIterator<Item = T>) -> Object {
    let words = ObjectBuilder::new()
        .schema_type(Type::String)
        .enum_values(Some(words));
    words.build()
}

/// The word that a value is written as.
fn word(value: impl Serialize) -> Value {
    serde_json::to_value(value).unwrap_or_default()
}

pub(crate) fn account_state() -> Object {
    one_of([AccountState::Enabled, AccountState::Disabled].map(word))
}

pub(crate) fn alias_senders() -> Object {
    one_of([AliasSenders::Anyone, AliasSenders::LoggedIn].map(word))
}

pub(crate) fn self_service() -> Object {
    let all = [
        SelfService::Off,
        SelfService::On,
        SelfService::WithForwarding,
    ];
    one_of(all.map(word))
}

pub(crate) fn mta_sts_mode() -> Object {
    one_of([OwnStsMode::Off, OwnStsMode::Testing, OwnStsMode::Enforce].map(word))
}

pub(crate) fn reference_kind() -> Object {
    one_of(["alias", "catch-all", "postmaster", "forward", "copy"])
}

pub(crate) fn source_kind() -> Object {
    one_of([
        "alias",
        "catch-all",
        "postmaster",
        "forward",
        "copy",
        "setting",
    ])
}

pub(crate) fn service() -> Object {
    one_of(login_services().map(word))
}

pub(crate) fn listed_services() -> Array {
    let all = [ListedService::Pop3, ListedService::Submission];
    ArrayBuilder::new().items(one_of(all.map(word))).build()
}

pub(crate) fn scope() -> Object {
    one_of(Scope::ALL.iter().map(|scope| scope.name()))
}

pub(crate) fn scopes() -> Array {
    ArrayBuilder::new().items(scope()).build()
}

/// The scopes of a new login.
pub(crate) fn wanted_scopes() -> Array {
    scopes_or_null("The permissions. Omitted or null: all that you have.")
}

/// The scopes in a change.
pub(crate) fn changed_scopes() -> Array {
    scopes_or_null("The permissions. Null: all that you have. Omitted: they are not changed.")
}

fn scopes_or_null(meaning: &str) -> Array {
    let types = SchemaType::from_iter([Type::Array, Type::Null]);
    let scopes = ArrayBuilder::new().schema_type(types).items(scope());
    scopes.description(Some(meaning)).build()
}

pub(crate) fn fullness() -> Object {
    let all = [Fullness::Ample, Fullness::Nearly, Fullness::Full];
    one_of(all.map(Fullness::as_str))
}

pub(crate) fn store_kind() -> Object {
    one_of(["embedded", "cassandra", "memory"])
}

pub(crate) fn store_health() -> Object {
    one_of(["well", "degraded", "full", "unreachable", "poisoned"])
}

pub(crate) fn throttled_kind() -> Object {
    one_of(["source", "account", "administrator", "friend"])
}

pub(crate) fn tried_at() -> Object {
    one_of(["mail", "administration"])
}

pub(crate) fn trace_event() -> Object {
    one_of(super::messages::EVENTS)
}

pub(crate) fn trace_rule() -> Object {
    one_of(RejectReason::ALL.iter().map(|rule| rule.as_str()))
}

pub(crate) fn remover() -> Object {
    one_of(["owner", "retention", "administrator"])
}

/// A bound of a rule, as it is asked for.
pub(crate) fn bound() -> Object {
    number_or_text("A number; 0 or none: no limit; default: inherit.")
}

/// A bound in bytes, as it is asked for.
pub(crate) fn size_bound() -> Object {
    number_or_text(
        "Bytes, or a text with a unit: 2G and 2GiB are 2^31 bytes, 2GB are 2 * 10^9; 0 or none: no \
         limit; default: inherit.",
    )
}

fn number_or_text(meaning: &str) -> Object {
    let types = SchemaType::from_iter([Type::Integer, Type::String, Type::Null]);
    ObjectBuilder::new()
        .schema_type(types)
        .description(Some(meaning))
        .build()
}
