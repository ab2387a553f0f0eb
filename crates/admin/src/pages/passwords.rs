//! The rule for the passwords of accounts that are typed into a page.

use axum::Json;
use cassmail_service::{ADVISED_PASSWORD_LENGTH, is_short_password};

use super::user::SubmittedForm;
use crate::api::administrators::SHOW_SELF;
use crate::problem::Problem;

/// Refuses a short password in a form if no minimum is configured. The API would accept it, for the
/// sake of older programs; a person can choose another one.
pub(super) async fn check_length(submitted: &SubmittedForm) -> Result<(), Problem> {
    if !is_short_password(submitted.form.text("password")) {
        return Ok(());
    }
    let Json(own) = submitted.user.get(&SHOW_SELF, [], &()).await?;
    if own.min_password_length.is_some() {
        return Ok(());
    }
    let text = format!("expected at least {ADVISED_PASSWORD_LENGTH} characters");
    Err(Problem::invalid("password", text))
}
