//! The pages for administrators, API tokens, and one's own password.

use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use maud::{Markup, html};

use super::PageState;
use super::api_client::path;
use super::layout::Tab;
use super::parts::{
    Field, Need, checkbox, confirmation, form, section, table, time, username_field,
};
use super::user::{Form, NextPages, PageUser, SubmittedForm};
use crate::api::administrators::{
    self, AdministratorInfo, NewAdminPassword, NewAdministrator, RequestedRights, RightsChange,
    ScopeInfo,
};
use crate::api::tokens::{self, NewToken};
use crate::api::{List, ListRange};
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/administrators", get(list).post(add))
        .route("/administrators/{name}", get(one).post(change))
        .route("/administrators/{name}/password", post(set_password))
        .route("/administrators/{name}/remove", post(remove))
        .route("/tokens", post(add_token))
        .route("/tokens/{id}/revoke", post(revoke))
        .route("/self/password", post(set_own_password))
}

const HOME: &str = "/administrators";

fn at(name: &str) -> String {
    path(&["administrators", name])
}

async fn list(user: PageUser) -> Response {
    let own = user.get(&administrators::SHOW_SELF, [], &()).await;
    let all_scopes = own.map_or_else(|_| Vec::new(), |Json(own)| own.all_scopes);
    let body = html! {
        (section("Administrators", administrators(&user, &all_scopes).await))
        (section("API tokens", tokens(&user, &all_scopes).await))
        (section("Your password", Ok(own_password(&user))))
    };
    user.show(
        "Administrators and API tokens",
        Tab::Administrators,
        Ok(body),
    )
}

fn domains(domains: Option<&[String]>) -> String {
    domains.map_or_else(|| "all".to_owned(), |names| names.join(", "))
}

async fn administrators(user: &PageUser, all_scopes: &[ScopeInfo]) -> Result<Markup, Problem> {
    let all = Query(ListRange::default());
    let List(administrators) = user.get(&administrators::LIST, [], &all).await?;
    let rows = administrators.iter().map(|one| {
        vec![
            html! { a href=(at(&one.name)) { (one.name) } },
            html! { (domains(one.domains.as_deref())) },
            html! { (one.scopes.join(", ")) },
            time(Some(one.created_at)),
        ]
    });
    let rows: Vec<_> = rows.collect();
    let heads = ["Name", "Domains", "Permissions", "Created"];
    Ok(html! {
        (table("Administrators with at most your permissions", &heads, &rows))
        (form(user, HOME, None, &html! {
            fieldset {
                legend { "Add administrator" }
                (Field {
                    name: "name",
                    label: "Name",
                    kind: "text",
                    value: "",
                    hint: "",
                    need: Need::Required,
                }.shown())
                (password_field("password"))
                (rights(all_scopes, None))
                button { "Add administrator" }
            }
        }))
    })
}

fn password_field(name: &str) -> Markup {
    Field {
        name,
        label: "Password",
        kind: "password",
        value: "",
        hint: "at least 10 characters",
        need: Need::Required,
    }
    .shown()
}

/// Fields for permissions and domains, filled with the present ones; none for a new login.
fn rights(all_scopes: &[ScopeInfo], own: Option<&AdministratorInfo>) -> Markup {
    let has = |scope: &String| own.is_some_and(|own| own.scopes.contains(scope));
    let everywhere = own.is_some_and(|own| own.domains.is_none());
    let domains = own.and_then(|own| own.domains.as_deref());
    html! {
        fieldset {
            legend { "Permissions" }
            @for ScopeInfo { scope, meaning } in all_scopes {
                (checkbox("scopes", scope, has(scope), &format!("{scope}: {meaning}")))
            }
        }
        (checkbox("everywhere", "yes", everywhere,
            "All domains that you administer (if you administer the whole server, including \
             future ones)"))
        (Field {
            name: "domains",
            label: "Only these domains",
            kind: "text",
            value: &domains.unwrap_or_default().join(", "),
            hint: "separated by spaces",
            need: Need::Optional,
        }.shown())
    }
}

/// Reads these fields. Either all domains or some names have to be chosen.
fn rights_sent(form: &Form) -> Result<RequestedRights, Problem> {
    let scopes = Some(form.all("scopes").into_iter().map(str::to_owned).collect());
    let domains = form.words("domains");
    match (form.is_set("everywhere"), domains.is_empty()) {
        // For null, the API grants all that the granting administrator has.
        (true, true) => Ok(RequestedRights {
            role: None,
            extras: None,
            scopes,
            domains: None,
        }),
        (false, false) => Ok(RequestedRights {
            role: None,
            extras: None,
            scopes,
            domains: Some(domains),
        }),
        (true, false) | (false, true) => {
            let text = "domains: select all domains or enter some names, not both";
            Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, text))
        }
    }
}

async fn tokens(user: &PageUser, all_scopes: &[ScopeInfo]) -> Result<Markup, Problem> {
    let all = Query(ListRange::default());
    let List(tokens) = user.get(&tokens::LIST, [], &all).await?;
    let rows = tokens.iter().map(|one| {
        vec![
            html! { (one.label) },
            html! { (one.owner.as_deref().unwrap_or("owner (command line)")) },
            html! { (domains(one.domains.as_deref())) },
            html! { (one.scopes.join(", ")) },
            time(one.expires_at),
            form(
                user,
                &format!("{}/revoke", path(&["tokens", &one.id])),
                None,
                &html! {
                    button.bad { "Revoke " (one.label) }
                },
            ),
        ]
    });
    let rows: Vec<_> = rows.collect();
    let heads = [
        "Label",
        "Created by",
        "Domains",
        "Permissions",
        "Expires",
        "Revoke",
    ];
    Ok(html! {
        (table("API tokens with at most your permissions", &heads, &rows))
        (form(user, "/tokens", None, &html! {
            fieldset {
                legend { "Create token" }
                (Field {
                    name: "label",
                    label: "Label",
                    kind: "text",
                    value: "",
                    hint: "what the token is used for",
                    need: Need::Required,
                }.shown())
                (Field {
                    name: "days",
                    label: "Days until it expires",
                    kind: "number",
                    value: "90",
                    hint: "",
                    need: Need::Required,
                }.shown())
                (rights(all_scopes, None))
                button { "Create token" }
            }
        }))
    })
}

fn own_password(user: &PageUser) -> Markup {
    form(
        user,
        "/self/password",
        None,
        &html! {
            fieldset {
                legend { "Change your password" }
                (username_field(&user.name()))
                (password_field("password"))
                button { "Change password and log out everywhere" }
            }
        },
    )
}

async fn add(submitted: SubmittedForm) -> Response {
    let name = submitted.form.text("name").trim();
    let RequestedRights {
        scopes, domains, ..
    } = match rights_sent(&submitted.form) {
        Ok(rights) => rights,
        Err(problem) => return submitted.show_failure(&problem, HOME),
    };
    let new = Json(NewAdministrator {
        name: name.to_owned(),
        password: submitted.form.text("password").to_owned(),
        scopes,
        domains,
        role: None,
        extras: None,
    });
    let done = submitted.change(&administrators::ADD, [], &new).await;
    submitted.redirect(done, HOME, format!("Administrator {name} created."))
}

async fn one(user: PageUser, Path(name): Path<String>) -> Response {
    let body = one_shown(&user, &name).await;
    user.show(&format!("Administrator {name}"), Tab::Administrators, body)
}

async fn one_shown(user: &PageUser, name: &str) -> Result<Markup, Problem> {
    let one = user.get_tagged(&administrators::SHOW, [name], &()).await?;
    let (tag, Json(one)) = (Some(one.tag.as_str()), one.shown);
    let Json(own) = user.get(&administrators::SHOW_SELF, [], &()).await?;
    Ok(html! {
        p { a href=(HOME) { "All administrators" } }
        (form(user, &at(name), tag, &html! {
            (rights(&own.all_scopes, Some(&one)))
            button { "Save permissions" }
        }))
        (form(user, &format!("{}/password", at(name)), tag, &html! {
            fieldset {
                legend { "Reset password" }
                (username_field(name))
                (password_field("password"))
                button { "Reset password" }
            }
        }))
        section {
            h2 { "Remove administrator" }
            (form(user, &format!("{}/remove", at(name)), tag, &html! {
                (confirmation("Remove this administrator and all of their API tokens"))
                button.bad { "Remove" }
            }))
        }
    })
}

async fn change(Path(name): Path<String>, submitted: SubmittedForm) -> Response {
    let rights = match rights_sent(&submitted.form) {
        Ok(RequestedRights {
            scopes, domains, ..
        }) => Json(RightsChange {
            scopes: Some(scopes),
            role: None,
            extras: None,
            domains: Some(domains),
        }),
        Err(problem) => return submitted.show_failure(&problem, &at(&name)),
    };
    let done = submitted.change(&administrators::SET_RIGHTS, [&name], &rights);
    submitted.redirect(done.await, &at(&name), "Permissions changed.".to_owned())
}

async fn set_password(Path(name): Path<String>, submitted: SubmittedForm) -> Response {
    let new = new_password(&submitted.form);
    let done = submitted.change(&administrators::SET_PASSWORD, [&name], &new);
    submitted.redirect(done.await, &at(&name), "Password changed.".to_owned())
}

fn new_password(form: &Form) -> Json<NewAdminPassword> {
    let password = form.text("password").to_owned();
    Json(NewAdminPassword { password })
}

async fn remove(Path(name): Path<String>, submitted: SubmittedForm) -> Response {
    let next = NextPages {
        own: at(&name),
        list: HOME.to_owned(),
        notice: format!("Administrator {name} removed."),
    };
    let removed = submitted.remove(&administrators::REMOVE, [&name], next);
    removed.await
}

/// The token is only shown in this answer. It is stored nowhere, not even in the session.
async fn add_token(submitted: SubmittedForm) -> Response {
    let RequestedRights {
        scopes, domains, ..
    } = match rights_sent(&submitted.form) {
        Ok(rights) => rights,
        Err(problem) => return submitted.show_failure(&problem, HOME),
    };
    let Ok(days) = submitted.form.text("days").trim().parse::<u32>() else {
        let text = "days: expected a number of days";
        let problem = Problem::new(StatusCode::UNPROCESSABLE_ENTITY, text);
        return submitted.show_failure(&problem, HOME);
    };
    let new = Json(NewToken {
        label: submitted.form.text("label").trim().to_owned(),
        days,
        scopes,
        domains,
        role: None,
        extras: None,
    });
    match submitted.change(&tokens::ADD, [], &new).await {
        Err(problem) => submitted.show_failure(&problem, HOME),
        Ok(Json(created)) => submitted.user.show(
            "API token created",
            Tab::Administrators,
            Ok(html! {
                p role="status" { "Copy it now. It will not be shown again." }
                p { code.secret { (created.token) } }
                p { "It expires at " (time(Some(created.expires_at))) "." }
                p { a href=(HOME) { "Back to administrators and API tokens" } }
            }),
        ),
    }
}

async fn revoke(Path(id): Path<String>, submitted: SubmittedForm) -> Response {
    let done = submitted.change(&tokens::REVOKE, [&id], &()).await;
    submitted.redirect(done, HOME, format!("API token {id} revoked."))
}

/// This also ends the session, so the next page asks for the new password.
async fn set_own_password(submitted: SubmittedForm) -> Response {
    let new = Json(administrators::OwnPasswordChange {
        password: submitted.form.text("password").to_owned(),
        current_password: submitted
            .form
            .optional("current_password")
            .map(str::to_owned),
    });
    let done = submitted.change(&administrators::SET_OWN_PASSWORD, [], &new);
    submitted.redirect(done.await, HOME, "Password changed.".to_owned())
}
