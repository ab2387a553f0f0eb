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

    let roles = role_choices(own, chosen);
    let reach = reach_choices(own, present, domain);
    let extras = extra_choices(own, present);
    let scopes = scope_choices(own, present);

    let mut form = form
        .one_of("role", "Role", &roles)
        .one_of("reach", "Domains", &reach);
    if !extras.is_empty() {
        form = form.any_of("extras", "Extra permissions", &extras);
    }
    form.any_of("scopes", "Permissions of the role Custom", &scopes)
        .folded("scopes", "Single permissions", chosen == CUSTOM)
}

fn role_choices(own: &CallerInfo, chosen: &str) -> Vec<Choice> {
    own.roles
        .iter()
        .filter(|role| role.may_grant || role.name == CUSTOM)
        .map(|role| {
            Choice::new(&role.name, &role.title, role.name == chosen).hint(sentence(&role.meaning))
        })
        .collect()
}

/// The choice between all domains and a list of domains.
fn reach_choices(
    own: &CallerInfo,
    present: Option<&AdministratorInfo>,
    domain: &str,
) -> [Choice; 2] {
    let domains = match present {
        Some(present) => present.domains.as_ref().map(|names| names.join(", ")),
        None => (!domain.is_empty()).then(|| domain.to_owned()),
    };
    let all = if own.domains.is_none() {
        "All, and the server itself"
    } else {
        "All of yours"
    };

    [
        Choice::new("all", all, domains.is_none()),
        Choice::new("some", "Only these:", domains.is_some()).with_text(
            "domains",
            "Domains, separated by commas",
            domains.as_deref().unwrap_or_default(),
        ),
    ]
}

fn extra_choices(own: &CallerInfo, present: Option<&AdministratorInfo>) -> Vec<Choice> {
    own.all_extras
        .iter()
        .filter(|extra| extra.may_grant)
        .map(|extra| {
            let is_chosen = is_extra_ticked(present, &extra.name);
            Choice::new(&extra.name, sentence(&extra.meaning), is_chosen)
        })
        .collect()
}

/// The role `full` includes all extras, so none of them is ticked.
fn is_extra_ticked(present: Option<&AdministratorInfo>, name: &str) -> bool {
    present
        .is_some_and(|login| login.role != "full" && login.extras.iter().any(|extra| extra == name))
}

/// The single permissions of the role Custom.
fn scope_choices(own: &CallerInfo, present: Option<&AdministratorInfo>) -> Vec<Choice> {
    // The permissions of a ticked extra stay unticked, so that unticking the extra revokes them.
    let scopes_of_extras: Vec<_> = Extra::ALL
        .into_iter()
        .filter(|extra| is_extra_ticked(present, extra.name()))
        .flat_map(Extra::scopes)
        .map(|scope| scope.name())
        .collect();
    let custom_login = present.filter(|login| login.role == CUSTOM);

    own.all_scopes
        .iter()
        .filter(|permission| own.scopes.contains(&permission.scope))
        .map(|permission| {
            let name = &permission.scope;
            let is_chosen = custom_login.is_some_and(|login| login.scopes.contains(name))
                && !scopes_of_extras.contains(&name.as_str());
            Choice::new(name, sentence(&permission.meaning), is_chosen).hint(name)
        })
        .collect()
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
