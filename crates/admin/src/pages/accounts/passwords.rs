//! The password and the app passwords of an account.

use axum::Json;
use axum::extract::Path;
use cassmail_service::{ADVISED_PASSWORD_LENGTH, is_short_password};
use maud::html;

use super::{at, page_of, read};
use crate::api::List;
use crate::api::accounts::{self, PasswordChange};
use crate::api::administrators::SHOW_SELF;
use crate::api::app_passwords::{self, NewAppPassword};
use crate::pages::frame::{Outcome, PageUser, Submission, go_to};
use crate::pages::parts::{
    Choice, Column, Field, Table, account_path, count, day, empty, readable_name, secret, section,
    word,
};
use crate::problem::Problem;

const SERVICES: [(&str, &str); 2] = [("pop3", "Fetch mail"), ("submission", "Send mail")];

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
    go_to(account_path(&address), sentences.join(" "))
}

pub(super) async fn app_form(user: PageUser, Path(address): Path<String>) -> Outcome {
    user.needs(&app_passwords::ADD)?;
    let List(all) = user.get(&app_passwords::LIST, [&address], &()).await?;
    let columns = [
        Column::text("Name"),
        Column::short("May"),
        Column::short("Created").labelled(),
        Column::actions(),
    ];
    let mut table = Table::new("App passwords", columns);
    for one in &all {
        let has = |service: &str| one.services.iter().any(|own| word(own) == service);
        let may = SERVICES.iter().filter(|(service, _)| has(service));
        let may: Vec<_> = may.map(|(_, label)| *label).collect();
        let remove = user
            .form(at(&address, "app-passwords") + "/remove")
            .hidden("name", &one.name);
        let remove = remove.button_for("Remove", &one.name);
        table.row([&one.name, &may.join(", "), &day(one.created_at), &remove]);
    }
    let form = user
        .own_form()
        .field(Field::text("name", "Name").hint("Such as phone"))
        .any_of(
            "services",
            "It may",
            &SERVICES.map(|(value, label)| Choice::new(value, label, true)),
        )
        .submit("Create app password", &account_path(&address));
    page_of(&address, "App passwords")
        .state("A device with a password of its own can be locked out alone.")
        .show(html! {
            (table.or(empty("No app passwords yet.", "")))
            (section("New app password", Ok(form)))
        })
}

pub(super) async fn add_app(Path(address): Path<String>, sent: Submission) -> Outcome {
    let new = Json(NewAppPassword {
        name: sent.form.text("name").trim().to_owned(),
        services: sent.form.values("services")?,
    });
    let Json(created) = sent.change(&app_passwords::ADD, [&address], &new).await?;
    // Groups are easier to type; what is copied has no spaces.
    let letters: Vec<_> = created.password.chars().collect();
    let groups = html! { @for group in letters.chunks(4) { span { (String::from_iter(group)) } } };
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
