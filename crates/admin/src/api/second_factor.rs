//! `.../second-factor`: codes of an authenticator app (RFC 6238) for logins of administrators.

use axum::Json;
use cassmail_store::directory::{AdminName, Scope};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, Verb, administrators};

pub const BEGIN: Endpoint<(), Json<KeyRequest>, Json<KeyInfo>> =
    Endpoint::post_for_every_login("/v1/self/second-factor/key")
        .summary("Returns a key for your authenticator app; nothing is stored yet.")
        .changes_nothing();

pub const CONFIRM: Endpoint<(), Json<Confirmation>, Json<RecoveryCodes>> =
    Endpoint::post_for_every_login("/v1/self/second-factor")
        .summary("Sets up your second factor, ends your sessions, and returns recovery codes.")
        .audited("set up their own second factor");

pub const REMOVE_OWN: Endpoint<(), (), ()> =
    Endpoint::for_every_login(Verb::Delete, "/v1/self/second-factor")
        .summary("Removes your second factor, and ends your sessions.")
        .audited("removed their own second factor");

pub const REMOVE: Endpoint<AdminName, (), ()> = Endpoint::delete(
    "/v1/administrators/{name}/second-factor",
    Scope::AdminsWrite,
)
.summary("Removes the second factor of an administrator, and ends their sessions.")
.audited("removed the second factor of the administrator {0}")
.checked_by_handler()
.changes(&administrators::SHOW);

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SecondFactorKeyRequest)]
pub struct KeyRequest {
    /// A key that was returned before, to show it again after a wrong code. Omitted: a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<String>,
    /// The name of this server, which the app shows next to your name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = SecondFactorKey)]
pub struct KeyInfo {
    /// The key in Base32, as it is typed into an app.
    pub secret: String,
    /// The `otpauth:` URI with the key.
    pub uri: String,
    /// The QR code of the URI: one `svg` element, without styles or scripts.
    pub qr_svg: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SecondFactorConfirmation)]
pub struct Confirmation {
    /// The key in Base32.
    pub secret: String,
    /// The code that the app shows for it now.
    pub code: String,
}

/// They cannot be shown again.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RecoveryCodes)]
pub struct RecoveryCodes {
    /// Each replaces the code of the app once.
    pub recovery_codes: Vec<String>,
}
