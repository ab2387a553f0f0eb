//! The role, the domains and the extra permissions of an administrator or a token.

use cassmail_store::directory::Extra;
use maud::{Markup, html};

use crate::api::administrators::{AdministratorInfo, CallerInfo, RequestedRights};
use crate::pages::frame::{PageUser, Typed};
use crate::pages::parts::{Choice, Form, joined, sentence};
use crate::problem::Problem;

const CUSTOM: &str = "custom";

/// The title of a role, with the extras that it does not include.
pub(super) fn role_words(own: &CallerInfo, role: &str, extras: &[String]) -> Markup {
    let title = own
        .roles
        .iter()
        .find(|one| one.name == role)
        .map_or(role, |one| &one.title);
    html! {
        (title)
        @if role != "full" && !extras.is_empty() { span.quiet { " with " (extras.join(", ")) } }
    }
}

pub(super) fn domain_words(user: &PageUser, domains: Option<&[String]>) -> Markup {
    match domains {
        None => html! { "all" },
        Some([]) => html! { "none" },
        // One may have been removed or renamed.
        Some(names) => joined(names.iter().map(|name| user.address(name)), names.len()),
    }
}

/// Adds the fields, which offer only what `own` may grant. A new login begins with `domain`.
pub(super) fn with_rights<'a>(
    form: Form<'a>,
    own: &CallerInfo,
    present: Option<&AdministratorInfo>,
    domain: &str,
) -> Form<'a> {
    let chosen = match (present, domain) {
        (Some(present), _) => &present.role,
        (None, "") => "read-only",
        (None, _) => "domain-admin",
    };
    let roles = own
        .roles
        .iter()
        .filter(|role| role.may_grant || role.name == CUSTOM);
    let roles = roles.map(|role| {
        Choice::new(&role.name, &role.title, role.name == chosen).hint(sentence(&role.meaning))
    });
    let domains = match present {
        Some(present) => present.domains.as_ref().map(|names| names.join(", ")),
        None => (!domain.is_empty()).then(|| domain.to_owned()),
    };
    let all = if own.domains.is_none() {
        "All, and the server itself"
    } else {
        "All of yours"
    };
    let reach = [
        Choice::new("all", all, domains.is_none()),
        Choice::new("some", "Only these:", domains.is_some()).with_text(
            "domains",
            "Domains, separated by commas",
            domains.as_deref().unwrap_or_default(),
        ),
    ];
    let has = |list: fn(&AdministratorInfo) -> &Vec<String>, name: &String| {
        present.is_some_and(|present| present.role != "full" && list(present).contains(name))
    };
    let extras = own.all_extras.iter().filter(|extra| extra.may_grant);
    let extras: Vec<_> = extras
        .map(|extra| {
            Choice::new(
                &extra.name,
                sentence(&extra.meaning),
                has(|one| &one.extras, &extra.name),
            )
        })
        .collect();
    let scopes = own
        .all_scopes
        .iter()
        .filter(|one| own.scopes.contains(&one.scope));
    // What an extra includes is ticked there alone, so that one tick less revokes it.
    let ticked = Extra::ALL
        .into_iter()
        .filter(|extra| has(|one| &one.extras, &extra.name().to_owned()));
    let included: Vec<_> = ticked
        .flat_map(Extra::scopes)
        .map(|scope| scope.name())
        .collect();
    let scopes = scopes.map(|one| {
        let is_chosen = chosen == CUSTOM
            && has(|one| &one.scopes, &one.scope)
            && !included.contains(&one.scope.as_str());
        Choice::new(&one.scope, sentence(&one.meaning), is_chosen).hint(&one.scope)
    });
    let mut form = form
        .one_of("role", "Role", &roles.collect::<Vec<_>>())
        .one_of("reach", "Domains", &reach);
    if !extras.is_empty() {
        form = form.any_of("extras", "Extra permissions", &extras);
    }
    form.any_of(
        "scopes",
        "Permissions of the role Custom",
        &scopes.collect::<Vec<_>>(),
    )
    .folded("scopes", "Single permissions", chosen == CUSTOM)
}

pub(super) fn rights_sent(form: &Typed) -> Result<RequestedRights, Problem> {
    let texts = |name| {
        form.all(name)
            .into_iter()
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    let role = form
        .given("role")
        .ok_or_else(|| Problem::invalid("role", "choose a role"))?;
    let (scopes, domains) = (texts("scopes"), form.words("domains"));
    let is_everywhere = form.text("reach") == "all";
    // An ambiguous form must not grant more than was meant.
    match (
        is_everywhere,
        domains.is_empty(),
        role == CUSTOM,
        scopes.is_empty(),
    ) {
        (true, false, ..) => Err(Problem::invalid(
            "domains",
            "choose \"Only these\", or empty this field",
        )),
        (false, true, ..) => Err(Problem::invalid("domains", "name at least one domain")),
        (.., true, true) if !form.is_set("extras") => {
            Err(Problem::invalid("scopes", "tick at least one permission"))
        }
        (.., false, false) => Err(Problem::invalid(
            "scopes",
            "choose the role Custom, or tick none of these",
        )),
        _ => Ok(RequestedRights {
            scopes: (role == CUSTOM).then_some(scopes),
            role: Some(role),
            extras: Some(texts("extras")),
            domains: (!is_everywhere).then_some(domains),
        }),
    }
}
