//! The page of a domain: its figures, what it still needs, and a line for each of its settings.

use axum::Json;
use axum::extract::{Path, Query};
use cassmail_service::administration::domains::is_large;
use maud::{Markup, html};

use super::{at, mta_sts, of_cap, read, records, self_service};
use crate::api::domains::{self, DomainInfo};
use crate::api::overviews::{self, DomainFiguresInfo, FiguresQuery};
use crate::api::{List, ListRange, Maybe, accounts, administrators, caps, quota};
use crate::pages::frame::{Outcome, Page, PageUser, Shown, Tab, query};
use crate::pages::overview::own_attention;
use crate::pages::parts::{
    Rows, button_link, count, figures, joined, link_if, number, quiet, readable_name, size,
};
use crate::pages::{rules, trash_days};

pub(super) async fn show(user: PageUser, Path(name): Path<String>) -> Outcome {
    let (domain, tag) = read(&user, &name).await?;
    let name = domain.name.as_str();
    let page = Page::new(Tab::Domains, readable_name(name)).below("/domains", "Domains");
    let records = records::summary(&user, name).await;
    if let Some(original) = &domain.alias_of {
        let mut rows = Rows::default();
        mta_sts::add_row(&mut rows, &user, &domain);
        return page
            .state(html! {
                "Each address of this domain means the same one in " (user.domain(original)) "."
            })
            .show(html! {
                (records)
                (rows.titled("Settings"))
                (actions(&user, &domain, &tag).titled("Domain"))
            });
    }
    let Maybe(counted) = user
        .get(
            &overviews::OF_DOMAIN,
            [name],
            &Query(FiguresQuery::default()),
        )
        .await?;
    let caps = domain.caps.as_ref();
    let numbers = counted.iter().flat_map(|counted| {
        [
            (
                "Accounts",
                of_cap(counted.accounts, caps.and_then(|caps| caps.accounts)),
            ),
            (
                "Aliases",
                of_cap(counted.aliases, caps.and_then(|caps| caps.aliases)),
            ),
            ("Stored mail", size(counted.used.octets)),
        ]
    });
    let state = if domain.is_disabled {
        html! { span.warn { "Disabled: its mail and the logins of its accounts are refused." } }
    } else {
        html! { "This server accepts its mail." }
    };
    let age = counted
        .as_ref()
        .map(|counted| user.counted(counted.counted_at));
    page.state(html! { (state) (age.unwrap_or_default()) })
        .aside(figures(numbers))
        .show(html! {
            @if user.only_domain().is_some() { (own_attention(&user).await) }
            (records)
            (moving(&user, &domain, counted.as_ref(), &tag).titled("Move from another server"))
            (addresses(&user, &domain, counted.as_ref()).titled("Addresses"))
            (settings(&user, &domain, counted.as_ref()).await?)
            (actions(&user, &domain, &tag).titled("Domain"))
        })
}

fn moving(
    user: &PageUser,
    domain: &DomainInfo,
    counted: Option<&DomainFiguresInfo>,
    tag: &str,
) -> Rows {
    let mut rows = Rows::default();
    let show = |filter| {
        let list = query("/accounts", &[("domain", &domain.name), ("show", filter)]);
        button_link(user.offer(&accounts::LIST, list), "Show")
    };
    if let Some(counted) = counted.filter(|counted| counted.awaiting_import > 0) {
        let text = format!(
            "{} of {}",
            number(counted.awaiting_import),
            count(counted.accounts, "mailbox")
        );
        rows.add("Await their import", text, show("import"));
    }
    if let Some(counted) = counted.filter(|counted| counted.old_hashes > 0) {
        let text = format!(
            "{}, until the next login",
            count(counted.old_hashes, "account")
        );
        rows.add("Old password hashes", text, show("old-hash"));
    }
    if let Some(url) = &domain.old_server {
        let end = user.form(at(&domain.name, "end-move")).tag(tag);
        rows.add(
            "Old server",
            url,
            html! { @if user.may(&domains::SET_OLD_SERVER) { (end.button("End")) } },
        );
    }
    rows
}

fn addresses(user: &PageUser, domain: &DomainInfo, counted: Option<&DomainFiguresInfo>) -> Rows {
    let (name, mut rows) = (domain.name.as_str(), Rows::default());
    let lists = [
        (
            "Accounts",
            "account",
            counted.map(|counted| counted.accounts),
        ),
        ("Aliases", "alias", counted.map(|counted| counted.aliases)),
    ];
    for (title, noun, total) in lists {
        let path = |page: String| query(&page, &[("domain", name)]);
        let text = total.map_or_else(|| "Show".to_owned(), |total| count(total, noun));
        let list = link_if(
            user.may(&accounts::LIST),
            &path(format!("/{}", title.to_lowercase())),
            &text,
        );
        let add = user.offer(&accounts::ADD, path(format!("/new/{noun}")));
        rows.add(title, list, button_link(add, &format!("Add {noun}")));
    }
    let target = |address: &Option<String>, nothing| match address {
        Some(address) => user.target(address, &domain.missing, &domain.disabled),
        None => quiet(nothing),
    };
    let change = |page| user.offer(&domains::SET_POSTMASTER, at(name, page));
    rows.setting(
        "Postmaster",
        target(&domain.postmaster, "Not set"),
        change("postmaster"),
    );
    let catch_all = target(
        &domain.catch_all,
        "Off: mail for unknown addresses is rejected",
    );
    rows.setting("Catch-all", catch_all, change("catch-all"));
    rows
}

async fn settings(
    user: &PageUser,
    domain: &DomainInfo,
    counted: Option<&DomainFiguresInfo>,
) -> Shown {
    let (name, mut rows) = (domain.name.as_str(), Rows::default());
    let Json(quota) = user.get(&quota::SHOW_OF_DOMAIN, [name], &()).await?;
    let change = user.offer(&quota::SET_OF_DOMAIN, at(name, "quota"));
    let words = rules::quota_words(Some(&quota.limits)).replace("unlimited", "Unlimited");
    rows.setting("Quota for each account", words, change);
    if domain.caps.is_some() || user.may(&caps::SET) {
        rows.setting(
            "Caps",
            caps_words(user, domain).await?,
            user.offer(&caps::SET, at(name, "caps")),
        );
    }
    rules::add_retention(
        &mut rows,
        user,
        name,
        (domain.retention.as_ref(), domain.retention_mode),
    );
    let trashed = counted.and_then(|counted| counted.trash);
    trash_days::add_row_of_domain(&mut rows, user, name, trashed).await?;
    rules::add_sending_limits(&mut rows, user, name).await?;
    if user.may(&accounts::LIST) {
        rules::add_incoming(&mut rows, name);
    }
    self_service::add_row(&mut rows, user, domain);
    mta_sts::add_row(&mut rows, user, domain);
    if user.may(&administrators::LIST) {
        let List(mut all) = user
            .get(&administrators::LIST, [], &Query(ListRange::default()))
            .await?;
        all.retain(|one| one.domains.iter().flatten().any(|own| own == name));
        let names = joined(
            all.iter().map(|one| user.administrator(&one.name)),
            all.len(),
        );
        let add = user.offer(
            &administrators::ADD,
            query("/new/administrator", &[("domain", name)]),
        );
        let names = if all.is_empty() {
            quiet("None of its own")
        } else {
            names
        };
        rows.add(
            "Administrators",
            names,
            button_link(add, "Add administrator"),
        );
    }
    Ok(rows.titled("Settings"))
}

async fn caps_words(user: &PageUser, domain: &DomainInfo) -> Result<Markup, crate::Problem> {
    let Some(caps) = &domain.caps else {
        return Ok(quiet("None"));
    };
    let mut parts: Vec<_> = [(caps.accounts, "account"), (caps.aliases, "alias")]
        .iter()
        .filter_map(|(cap, noun)| Some(count((*cap)?, noun)))
        .collect();
    if let Some(total) = caps.octets {
        parts.push(format!("{} for the quotas of all accounts", size(total)));

        // The unused part of the cap is known only by reading each account.
        let last = Query(FiguresQuery::default());
        let Maybe(figures) = user
            .get(&overviews::OF_DOMAIN, [&domain.name], &last)
            .await?;
        if figures.is_some_and(|figures| !is_large(figures.accounts)) {
            let Json(shown) = user.get(&caps::SHOW, [&domain.name], &()).await?;
            let left = total.saturating_sub(shown.in_use.octets.unwrap_or(total));
            parts.push(format!("of which {} are left", size(left)));
        }
    }
    Ok(html! { (parts.join(", ")) })
}

fn actions(user: &PageUser, domain: &DomainInfo, tag: &str) -> Rows {
    let (name, mut rows) = (domain.name.as_str(), Rows::default());
    if domain.alias_of.is_none() {
        let rename = user.offer(&domains::RENAME, at(name, "rename"));
        rows.action("Rename domain", "The old name becomes an alias.", rename);
        if !domain.is_disabled {
            let disable = user.offer(&domains::SET_STATE, at(name, "state"));
            rows.action(
                "Disable domain",
                "It refuses mail and logins, and keeps its mail.",
                disable,
            );
        } else if user.may(&domains::SET_STATE) {
            let enable = user
                .form(at(name, "state"))
                .tag(tag)
                .hidden("state", "enabled");
            rows.add(
                "Enable domain",
                "It accepts mail and logins again.",
                enable.button("Enable"),
            );
        }
    }
    let remove = user.offer(&domains::REMOVE, at(name, "remove"));
    rows.action(
        "Remove domain",
        "This server no longer accepts its mail.",
        remove,
    );
    rows
}
