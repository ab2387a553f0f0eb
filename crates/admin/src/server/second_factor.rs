//! `.../second-factor`.

use axum::Json;
use axum::http::StatusCode;
use cassmail_mail::Domain;
use cassmail_service::administration::administrators::{
    AdminAccountsError, AdminIdentity, Principal, SecondFactorKey,
};
use cassmail_store::directory::AdminName;
use qrcode::QrCode;
use qrcode::render::svg;

use super::{Api, ApiResult, Call, Routes};
use crate::api::second_factor::{
    BEGIN, CONFIRM, Confirmation, KeyInfo, KeyRequest, REMOVE, REMOVE_OWN, RecoveryCodes,
};
use crate::api::{escaped, optional};
use crate::problem::Problem;

/// The least width of a QR code, in pixels.
const QR_CODE_WIDTH: u32 = 200;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(BEGIN, begin)
        .serve(CONFIRM, confirm)
        .serve(REMOVE_OWN, remove_own)
        .serve(REMOVE, remove)
}

/// The name of the administrator who has logged in. A token does not count as its owner.
pub(super) fn own_name(by: &Principal) -> ApiResult<&AdminName> {
    match &by.identity {
        AdminIdentity::Administrator(name) => Ok(name),
        _ => Err(AdminAccountsError::NoPassword.into()),
    }
}

async fn begin(api: Api, call: Call<(), Json<KeyRequest>>) -> ApiResult<Json<KeyInfo>> {
    let name = own_name(&call.by)?;
    let server: Option<Domain> = optional("server", call.input.server.as_deref())?;
    api.admin_logins.second_factors().check_set_up(name).await?;
    let key = match &call.input.secret {
        Some(text) => SecondFactorKey::from_base32(text)?,
        None => SecondFactorKey::draw()?,
    };
    let issuer = server.map_or_else(|| "cassmail".to_owned(), |server| server.to_string());
    let (issuer, name, secret) = (escaped(&issuer), escaped(name.as_str()), key.to_base32());
    let uri = format!("otpauth://totp/{issuer}:{name}?secret={secret}&issuer={issuer}");
    let qr_svg = qr_svg(&uri)?;
    Ok(Json(KeyInfo {
        secret,
        uri,
        qr_svg,
    }))
}

/// The `svg` element, without the XML declaration, which HTML does not allow.
fn qr_svg(uri: &str) -> ApiResult<String> {
    let code = QrCode::new(uri).map_err(|error| {
        let text = format!("failed to draw the QR code: {error}");
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    })?;
    let mut renderer = code.render::<svg::Color<'_>>();
    let mut file = renderer
        .min_dimensions(QR_CODE_WIDTH, QR_CODE_WIDTH)
        .build();
    Ok(file.split_off(file.find("<svg").unwrap_or_default()))
}

async fn confirm(api: Api, call: Call<(), Json<Confirmation>>) -> ApiResult<Json<RecoveryCodes>> {
    let name = own_name(&call.by)?;
    let key = SecondFactorKey::from_base32(&call.input.secret)?;
    let factors = api.admin_logins.second_factors();
    let codes = factors
        .confirm(&call.by, name, &key, &call.input.code)
        .await?;
    let recovery_codes = codes.iter().map(|code| code.expose().to_owned()).collect();
    Ok(Json(RecoveryCodes { recovery_codes }))
}

async fn remove_own(api: Api, call: Call<(), ()>) -> ApiResult<()> {
    let name = own_name(&call.by)?;
    Ok(api.admins.remove_second_factor(&call.by, name).await?)
}

async fn remove(api: Api, call: Call<AdminName, ()>) -> ApiResult<()> {
    Ok(api.admins.remove_second_factor(&call.by, &call.at).await?)
}
