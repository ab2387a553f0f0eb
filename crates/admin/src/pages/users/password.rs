//! Changes the password.

use axum::Json;
use cassmail_service::UserPageError;
use cassmail_service::administration::accounts::ADVISED_PASSWORD_LENGTH;
use maud::html;

use super::user::password_field;
use super::{SentForm, User, page_below_home};
use crate::api::accounts::{self, PasswordChange};
use crate::api::{List, app_passwords};
use crate::pages::frame::{Outcome, go_to};
use crate::pages::parts::{Field, joined};
use crate::problem::Problem;

pub(super) const PATH: &str = "/password";

fn min_length(user: &User) -> usize {
    let configured = user.site.services.administration.min_password_length();
    configured.unwrap_or(ADVISED_PASSWORD_LENGTH)
}

pub(super) async fn show(user: User) -> Outcome {
    if user.session.uses_ldap {
        return Err(UserPageError::LdapPassword.into());
    }
    let List(apps) = user.call(&app_passwords::LIST, &()).await?;
    let names = joined(
        apps.iter().map(|app| html! { bdi { (app.name) } }),
        apps.len(),
    );
    let hint = format!("At least {} characters", min_length(&user));
    let again = Field::of_kind("password", "repeated", "New password again");
    let form = user
        .form(PATH)
        .password_of(&user.address())
        .field(password_field("Current password"))
        .field(Field::new_password("New password").hint(&hint))
        .field(again.autocomplete("new-password"));
    page_below_home("Change password")
        .state(html! {
            "Every mail program that uses this password needs the new one."
            @if !apps.is_empty() { " These app passwords stay valid: " (names) "." }
        })
        .show(form.submit("Change password", "/"))
}

/// A new password ends all sessions, so this one logs in again with it.
pub(super) async fn change(sent: SentForm) -> Outcome {
    let (user, password) = (&sent.user, new_password(&sent)?);
    sent.check_password().await?;
    let change = Json(PasswordChange {
        password: Some(password.to_owned()),
        password_hash: None,
    });
    user.call(&accounts::SET_PASSWORD, &change).await?;
    let Ok(token) = user
        .service()
        .log_in(&user.address(), password, user.client)
        .await
    else {
        return go_to("/login?changed", "");
    };
    user.next_token.get_or_init(|| token);
    go_to(
        "/",
        "Your password is changed. Enter the new one in your mail programs.",
    )
}

fn new_password(sent: &SentForm) -> Result<&str, Problem> {
    let (password, min_length) = (sent.typed.text("password"), min_length(&sent.user));
    if password.chars().count() < min_length {
        let text = format!("expected at least {min_length} characters");
        return Err(Problem::invalid("password", text));
    }
    if password != sent.typed.text("repeated") {
        return Err(Problem::invalid("repeated", "the two new passwords differ"));
    }
    Ok(password)
}
