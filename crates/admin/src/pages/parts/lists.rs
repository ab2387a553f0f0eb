//! The filters and the pages of a list. Both stand in its address, so it can be sent to others.

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use maud::{Markup, html};

use super::{button_link, empty, problem_box};
use crate::pages::PageState;
use crate::pages::frame::{Shown, Typed, query};

/// Entries of a list on one page.
pub(in crate::pages) const PAGE_SIZE: usize = 50;

/// The field with the place behind which a page begins.
const AFTER: &str = "after";

/// The address of a list.
pub(in crate::pages) struct ListQuery {
    path: String,
    pub(in crate::pages) fields: Typed,
    /// All fields but `after`.
    kept: Vec<(String, String)>,
}

impl FromRequestParts<PageState> for ListQuery {
    type Rejection = std::convert::Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &PageState) -> Result<Self, Self::Rejection> {
        Ok(Self::of_page(
            parts.uri.path_and_query().map_or("/", |path| path.as_str()),
        ))
    }
}

impl ListQuery {
    /// The value of a filter; empty if it is not set.
    pub(in crate::pages) fn text(&self, name: &str) -> &str {
        self.fields.text(name).trim()
    }

    pub(in crate::pages) fn given(&self, name: &str) -> Option<String> {
        self.fields.given(name)
    }

    pub(in crate::pages) fn after(&self) -> Option<String> {
        Some(self.fields.text(AFTER).to_owned()).filter(|after| !after.is_empty())
    }

    /// The first page of the same list, with another value of one field.
    pub(in crate::pages) fn with(&self, name: &str, value: &str) -> String {
        let others = self.kept.iter().filter(|(other, _)| other != name);
        let fields = others.map(|(name, value)| (name.as_str(), value.as_str()));
        query(
            &self.path,
            &fields.chain([(name, value)]).collect::<Vec<_>>(),
        )
    }

    /// The button for the whole list as a file, with the same filters.
    pub(in crate::pages) fn download(&self) -> Markup {
        let fields: Vec<_> = self
            .filter_fields()
            .map(|(name, value)| (&**name, &**value))
            .collect();
        let file = query(&format!("{}.csv", self.path), &fields);
        html! { a.button href=(file) download { "Download CSV" } }
    }

    /// The filters that are set.
    pub(in crate::pages) fn filter_fields(&self) -> impl Iterator<Item = &(String, String)> {
        self.kept.iter().filter(|(_, value)| !value.is_empty())
    }

    /// The fields of the page on which a form stands.
    pub(in crate::pages) fn of_page(here: &str) -> Self {
        let (path, text) = here.split_once('?').unwrap_or((here, ""));
        let kept = form_urlencoded::parse(text.as_bytes()).into_owned();
        Self {
            path: path.to_owned(),
            fields: Typed::of_query(text.as_bytes()),
            kept: kept.filter(|(name, _)| name != AFTER).collect(),
        }
    }

    /// The list; or, if a filter is wrong, the problem, so that the filters stay on the page.
    pub(in crate::pages) fn or_problem(&self, list: Shown) -> Shown {
        let is_filtered = self.filter_fields().next().is_some();
        match list {
            Err(problem) if is_filtered && problem.status < 500 => Ok(problem_box(&problem)),
            other => other,
        }
    }

    /// What stands in place of an empty page after which the search goes on.
    pub(in crate::pages) fn search_on(&self, next: &str) -> Markup {
        let button = button_link(Some(self.with(AFTER, next)), "Search on");
        empty(
            "Nothing was found so far, and there is more to search.",
            button,
        )
    }

    /// Links to the first page, and to the one after `next`.
    pub(in crate::pages) fn paging(&self, next: Option<&str>) -> Markup {
        html! {
            @if self.after().is_some() || next.is_some() {
                p.links {
                    @if self.after().is_some() { a href=(self.with(AFTER, "")) { "First page" } }
                    @if let Some(next) = next {
                        a href=(self.with(AFTER, next)) rel="next" { "Next" }
                    }
                }
            }
        }
    }

    /// Links to the first page, and to the next one if this page is full.
    pub(in crate::pages) fn paging_of<T>(&self, entries: &[T], name: fn(&T) -> &str) -> Markup {
        self.paging(
            entries
                .last()
                .filter(|_| entries.len() >= PAGE_SIZE)
                .map(name),
        )
    }

    /// The page of a list that the API shows whole, with the links to the others.
    pub(in crate::pages) fn page_of<'a, T>(&self, all: &'a [T]) -> (&'a [T], Markup) {
        let start = self
            .after()
            .and_then(|after| after.parse().ok())
            .filter(|start| *start < all.len());
        let start = start.unwrap_or(0);
        let end = start.saturating_add(PAGE_SIZE).min(all.len());
        let next = (end < all.len()).then(|| end.to_string());
        (
            all.get(start..end).unwrap_or_default(),
            self.paging(next.as_deref()),
        )
    }

    /// Begins the row of filters.
    pub(in crate::pages) fn filters(&self) -> Filters<'_> {
        Filters {
            list: self,
            shown: Vec::new(),
            more: None,
        }
    }
}

/// One row of fields, which loads the list again.
#[must_use]
pub(in crate::pages) struct Filters<'a> {
    list: &'a ListQuery,
    shown: Vec<Markup>,
    /// The fields behind "More", and whether one of them is set.
    more: Option<(Vec<Markup>, bool)>,
}

impl Filters<'_> {
    pub(in crate::pages) fn search(self, name: &str, label: &str) -> Self {
        let value = self.list.text(name);
        let field = html! {
            input type="search" name=(name) value=(value) aria-label=(label) placeholder=(label)
                autocapitalize="none" spellcheck="false";
        };
        self.add(name, field)
    }

    /// `options` are values with their labels.
    pub(in crate::pages) fn choice(
        self,
        name: &str,
        label: &str,
        options: &[(&str, &str)],
    ) -> Self {
        let chosen = self.list.text(name);
        let is_offered = chosen.is_empty() || options.iter().any(|(value, _)| *value == chosen);
        let field = html! {
            select name=(name) aria-label=(label) {
                @for (value, text) in options {
                    option value=(value) selected[*value == chosen] { (text) }
                }
                @if !is_offered { option selected { (chosen) } }
            }
        };
        self.add(name, field)
    }

    /// Keeps a field of the address that is no filter.
    pub(in crate::pages) fn keep(self, name: &str) -> Self {
        let field = html! { input type="hidden" name=(name) value=(self.list.text(name)); };
        self.add(name, field)
    }

    /// The fields that follow stand behind "More".
    pub(in crate::pages) fn more(mut self) -> Self {
        self.more = Some((Vec::new(), false));
        self
    }

    fn add(mut self, name: &str, field: Markup) -> Self {
        match &mut self.more {
            Some((more, is_set)) => {
                *is_set |= !self.list.text(name).is_empty();
                more.push(field);
            }
            None => self.shown.push(field),
        }
        self
    }

    pub(in crate::pages) fn finish(self) -> Markup {
        html! {
            form.filters role="search" aria-label="This list" action=(self.list.path) {
                @for field in &self.shown { (field) }
                button { "Search" }
                @if let Some((more, is_set)) = &self.more {
                    details open[*is_set] {
                        summary { "More" } div { @for field in more { (field) } }
                    }
                }
            }
        }
    }
}
