//! The pages of one administrator.

use axum::Json;
use axum::extract::Path;
use cassmail_store::directory::AdminName;
use maud::html;

use super::LIST;
use super::rights::{domain_words, rights_sent, role_words, with_rights};
use crate::api::administrators::{
    self, AdministratorInfo, NewAdminPassword, NewAdministrator, RightsChange, SHOW_SELF,
};
use crate::api::second_factor;
use crate::pages::frame::{Outcome, Page, PageUser, Submission, Tab, Tagged, go_to, path};
use crate::pages::parts::{Field, ListQuery, Rows, button_link, caution, day, quiet};
use crate::problem::Problem;

pub(super) const PASSWORD_HINT: &str = "At least 10 characters";

fn at(name: &str) -> String {
    path(&["administrators", name])
}

fn page_of(name: &str, title: &str) -> Page {
    Page::new(Tab::Administrators, title).below(at(name), name)
}

/// One's own password and second factor have pages that ask for the password.
fn is_own(user: &PageUser, name: &str) -> bool {
    name.parse::<AdminName>()
        .is_ok_and(|name| name.as_str() == user.name())
}

/// The administrator whom a form changes.
async fn to_change(
    user: &PageUser,
    name: &str,
) -> Result<Tagged<Json<AdministratorInfo>>, Problem> {
    user.needs(&administrators::SET_RIGHTS)?;
    user.get_tagged(&administrators::SHOW, [name], &()).await
}

pub(super) async fn add_form(user: PageUser, list: ListQuery) -> Outcome {
    user.needs(&administrators::ADD)?;
    let Json(own) = user.get(&SHOW_SELF, [], &()).await?;
    let form = user
        .own_form()
        .field(Field::text("name", "Name").autocomplete("username"))
        .field(Field::new_password("Password").hint(PASSWORD_HINT));
    Page::new(Tab::Administrators, "Add administrator")
        .below(LIST, "Administrators")
        .show(with_rights(form, &own, None, list.text("domain")).submit("Add administrator", LIST))
}

pub(super) async fn add(sent: Submission) -> Outcome {
    let rights = rights_sent(&sent.form)?;
    let new = Json(NewAdministrator {
        name: sent.form.text("name").trim().to_owned(),
        password: sent.form.text("password").to_owned(),
        scopes: rights.scopes,
        domains: rights.domains,
        role: rights.role,
        extras: rights.extras,
    });
    sent.change(&administrators::ADD, [], &new).await?;
    go_to(LIST, format!("{} can log in now.", new.name))
}

pub(super) async fn show(user: PageUser, Path(name): Path<String>) -> Outcome {
    let Json(one) = user.get(&administrators::SHOW, [&name], &()).await?;
    let Json(own) = user.get(&SHOW_SELF, [], &()).await?;
    let change =
        |page: &str| user.offer(&administrators::SET_RIGHTS, format!("{}/{page}", at(&name)));
    let is_own = is_own(&user, &name);
    let mut rows = Rows::default();
    let role = html! {
        (role_words(&own, &one.role, &one.extras))
        @if one.role == "custom" { span.hint { (one.scopes.join(", ")) } }
    };
    rows.setting("Role", role, change("role"));
    rows.setting(
        "Domains",
        domain_words(&user, one.domains.as_deref()),
        change("role"),
    );
    let password = if is_own {
        Some("/self/password".to_owned())
    } else {
        change("password")
    };
    rows.setting("Password", quiet("A new one ends all sessions"), password);
    let factor = if one.has_second_factor {
        html! { "Set up" }
    } else {
        quiet("None")
    };
    if is_own {
        rows.setting(
            "Second factor",
            factor,
            Some("/self/second-factor".to_owned()),
        );
    } else {
        rows.add(
            "Second factor",
            factor,
            button_link(
                change("second-factor").filter(|_| one.has_second_factor),
                "Remove",
            ),
        );
    }
    rows.action(
        "Remove administrator",
        "Their API tokens are removed, too.",
        change("remove"),
    );
    Page::new(Tab::Administrators, &one.name)
        .below(LIST, "Administrators")
        .state(html! {
            "Created on " (day(one.created_at))
            @if let Some(at) = one.last_login { ", last login " (user.last_day(at)) } "."
        })
        .show(rows)
}

pub(super) async fn role_form(user: PageUser, Path(name): Path<String>) -> Outcome {
    let one = to_change(&user, &name).await?;
    let Json(own) = user.get(&SHOW_SELF, [], &()).await?;
    let form = with_rights(user.own_form().tag(&one.tag), &own, Some(&one.shown), "");
    page_of(&name, "Role and domains").show(form.submit("Save", &at(&name)))
}

pub(super) async fn set_role(Path(name): Path<String>, sent: Submission) -> Outcome {
    let rights = rights_sent(&sent.form)?;
    let change = Json(RightsChange {
        scopes: rights.scopes.map(Some),
        domains: Some(rights.domains),
        role: rights.role,
        extras: rights.extras,
    });
    sent.change(&administrators::SET_RIGHTS, [&name], &change)
        .await?;
    let next = if is_own(&sent.user, &name) {
        "/".to_owned()
    } else {
        at(&name)
    };
    go_to(
        next,
        format!("The permissions of {name} apply from now on."),
    )
}

pub(super) async fn password_form(user: PageUser, Path(name): Path<String>) -> Outcome {
    if is_own(&user, &name) {
        return go_to("/self/password", "");
    }
    let form = user
        .own_form()
        .tag(&to_change(&user, &name).await?.tag)
        .password_of(&name);
    let form = form.field(Field::new_password("New password").hint(PASSWORD_HINT));
    page_of(&name, "Password").show(form.submit("Change password", &at(&name)))
}

pub(super) async fn set_password(Path(name): Path<String>, sent: Submission) -> Outcome {
    if is_own(&sent.user, &name) {
        return go_to("/self/password", "");
    }
    let new = Json(NewAdminPassword {
        password: sent.form.text("password").to_owned(),
    });
    sent.change(&administrators::SET_PASSWORD, [&name], &new)
        .await?;
    go_to(at(&name), format!("{name} has a new password."))
}

pub(super) async fn factor_form(user: PageUser, Path(name): Path<String>) -> Outcome {
    if is_own(&user, &name) {
        return go_to("/self/second-factor", "");
    }
    let form = user
        .own_form()
        .tag(&to_change(&user, &name).await?.tag)
        .text(caution(format!(
            "The password of {name} will be enough to log in. Make sure who is asking for this."
        )))
        .confirmation("Remove the second factor and its recovery codes");
    page_of(&name, "Remove second factor")
        .show(form.submit_removal("Remove second factor", &at(&name)))
}

pub(super) async fn remove_factor(Path(name): Path<String>, sent: Submission) -> Outcome {
    if is_own(&sent.user, &name) {
        return go_to("/self/second-factor", "");
    }
    sent.check_confirmed()?;
    sent.change(&second_factor::REMOVE, [&name], &()).await?;
    go_to(at(&name), format!("{name} has no second factor now."))
}

pub(super) async fn remove_form(user: PageUser, Path(name): Path<String>) -> Outcome {
    let form = user
        .own_form()
        .tag(&to_change(&user, &name).await?.tag)
        .text(caution(
            "Programs that use the API tokens of this administrator will stop working.",
        ))
        .confirmation(&format!("Remove {name} and their API tokens"));
    page_of(&name, "Remove administrator")
        .show(form.submit_removal("Remove administrator", &at(&name)))
}

pub(super) async fn remove(Path(name): Path<String>, sent: Submission) -> Outcome {
    sent.check_confirmed()?;
    sent.change(&administrators::REMOVE, [&name], &()).await?;
    go_to(LIST, format!("{name} was removed."))
}
