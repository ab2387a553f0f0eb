//! The password and the app passwords of an account.

use axum::Json;
use axum::extract::Path;
use cassmail_service::administration::accounts::{ADVISED_PASSWORD_LENGTH, is_short_password};
use maud::html;

use super::{at, page_of, read};
use crate::api::List;
use crate::api::accounts::{self, PasswordChange};
use crate::api::administrators::SHOW_SELF;
use crate::api::app_passwords;
use crate::pages::frame::{Outcome, PageUser, Submission, go_to};
use crate::pages::parts::{
    Field, account_path, app_password_table, count, grouped_password, readable_name, secret,
    section,
};
use crate::problem::Problem;

/// The password of a form. A short one is refused also if no minimum is configured: the API would
/// accept it, for the sake of older programs, but a person can choose another one.
pub(super) async fn sent_password(sent: &Submission) -> Result<String, Problem> {
    let password = sent.form.text("password");
    if is_short_password(password) {
        let Json(own) = sent.user.get(&SHOW_SELF, [], &()).await?;
        if own.min_password_length.is_none() {
            let text = format!("expected at least {ADVISED_PASSWORD_LENGTH} characters");
            return Err(Problem::invalid("password", text));
        }
    }
    Ok(password.to_owned())
}

pub(super) async fn form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&accounts::SET_PASSWORD)?;
    let (_, tag) = read(&user, &address).await?;
    let form = user
        .own_form()
        .tag(&tag)
        .password_of(&address)
        .field(Field::new_password("New password"));
    page_of(&address, "Password")
        .state("Every device that uses the old password needs the new one.")
        .show(form.submit("Change password", &account_path(&address)))
}

pub(super) async fn set(Path(address): Path<String>, sent: Submission) -> Outcome {
    let new = Json(PasswordChange {
        password: Some(sent_password(&sent).await?),
        password_hash: None,
    });
    sent.change(&accounts::SET_PASSWORD, [&address], &new)
        .await?;
    let mut sentences = vec![format!("{} has a new password.", readable_name(&address))];
    // A thief who has one can still log in.
    if let Ok(List(apps)) = sent.user.get(&app_passwords::LIST, [&address], &()).await
        && !apps.is_empty()
    {
        sentences.push(format!(
            "Still valid: {}.",
            count(apps.len(), "app password")
        ));
    }
    if let Ok(Json(account)) = sent.user.get(&accounts::SHOW, [&address], &()).await
        && !account.forward_to.is_empty()
    {
        let targets = account.forward_to.join(", ");
        sentences.push(format!("It still forwards to {targets}."));
    }
    go_to(account_path(&address), sentences.join(" "))
}

pub(super) async fn app_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&app_passwords::ADD)?;
    let List(all) = user.get(&app_passwords::LIST, [&address], &()).await?;
    let table = app_password_table(&all, || {
        user.form(at(&address, "app-passwords") + "/remove")
    });
    let form = user.own_form().app_password();
    let form = form.submit("Create app password", &account_path(&address));
    page_of(&address, "App passwords")
        .state("A device with a password of its own can be locked out alone.")
        .show(html! {
            (table)
            (section("New app password", Ok(form)))
        })
}

pub(super) async fn add_app(Path(address): Path<String>, sent: Submission) -> Outcome {
    let new = Json(sent.form.app_password()?);
    let Json(created) = sent.change(&app_passwords::ADD, [&address], &new).await?;
    let groups = grouped_password(&created.password);
    page_of(&address, "App password created")
        .state("Copy it now. It will not be shown again.")
        .show(secret(groups, &at(&address, "app-passwords")))
}

pub(super) async fn remove_app(Path(address): Path<String>, sent: Submission) -> Outcome {
    let name = sent.form.text("name");
    sent.change(&app_passwords::REMOVE, [&address, name], &())
        .await?;
    sent.stay(format!("The app password {name} no longer works."))
}
