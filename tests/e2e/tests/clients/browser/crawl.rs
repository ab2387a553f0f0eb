//! Finds all pages by their links and buttons, and opens one of each kind.

use std::collections::{BTreeSet, VecDeque};

use super::site::Site;

/// More kinds of pages than this mean that [`kind`] does not know some part of a path.
const MAX_PAGES: usize = 400;

/// The targets of all links, and of the buttons that only load a page, with the first row ticked.
/// A message as a file is no page.
const TARGETS: &str = "
    const links = [...document.querySelectorAll('a[href^=\"/\"]')].map(a => a.pathname + a.search);
    const forms = [...document.forms].filter(form => form.method === 'get');
    const buttons = forms.flatMap(form => [...form.querySelectorAll('button[name]')].map(button => {
        const [fields, box] = [new FormData(form, button), form.querySelector('[type=checkbox]')];
        fields.append(box.name, box.value);
        return `${form.getAttribute('action')}?${new URLSearchParams(fields)}`;
    }));
    return [...links, ...buttons].filter(path => !path.includes('/raw'));";

/// A path without what only tells rows apart, such as `/accounts/*/quota`.
pub(super) fn kind(path: &str) -> String {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let mut parts: Vec<_> = path.split('/').collect();
    let has_names = !matches!(parts[1], "new" | "import" | "self" | "inbound" | "nodes");
    for (place, part) in parts.iter_mut().enumerate().skip(2) {
        let is_word = part
            .chars()
            .all(|one| one.is_ascii_lowercase() || one == '-');
        let is_page = is_word && (place > 2 || matches!(*part, "changes" | "suppressed"));
        if has_names && !is_page {
            *part = "*";
        }
    }
    let fields = query.split('&').map(|field| match field.split_once('=') {
        Some(("action" | "show" | "sort", _)) | None => field,
        Some(("for", owner)) if owner.contains("%40") => "for=account",
        Some((name, _)) => name,
    });
    let kind = format!(
        "{}?{}",
        parts.join("/"),
        fields.collect::<Vec<_>>().join("&")
    );
    kind.trim_end_matches('?').to_owned()
}

impl Site {
    /// Opens one page of each kind that can be reached from `first`, and one more if there is one
    /// with `word` in its path. Calls `visit` with the path, and returns the kinds.
    pub(super) fn crawl(
        &self,
        first: &[&str],
        word: &str,
        mut visit: impl FnMut(&str),
    ) -> BTreeSet<String> {
        let mut waiting: VecDeque<_> = first.iter().map(|path| (*path).to_owned()).collect();
        let mut seen = BTreeSet::new();
        while let Some(path) = waiting.pop_front() {
            if seen.insert((kind(&path), path.contains(word))) || first.contains(&&*path) {
                assert!(seen.len() < MAX_PAGES, "{seen:?}");
                self.open(&path);
                let targets = self.browser.ask_list(TARGETS).into_iter();
                waiting.extend(targets.filter(|target| !first.contains(&target.as_str())));
                visit(&path);
            }
        }
        seen.into_iter().map(|(kind, _)| kind).collect()
    }
}
