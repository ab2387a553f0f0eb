//! The DNS records that a domain needs.

use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use maud::{Markup, html};

use super::{at, page_of};
use crate::api::List;
use crate::api::dns::{self, RecordInfo, RecordState};
use crate::pages::frame::{Outcome, PageUser};
use crate::pages::parts::{Rows, button_link, count, problem_box, section, sentence};

/// How long the page of a domain waits for the DNS. The page of its records waits for all answers.
const DNS_TIMEOUT: Duration = Duration::from_millis(500);

fn is_wrong(record: &RecordInfo) -> bool {
    matches!(record.state, RecordState::Missing | RecordState::Different)
}

fn state_sentence(records: &[RecordInfo]) -> String {
    let wrong = records.iter().filter(|record| is_wrong(record)).count();
    let has = |state| records.iter().any(|record| record.state == state);
    match wrong {
        1.. => format!("To be published: {}.", count(wrong, "record")),
        _ if has(RecordState::Unknown) => "The DNS does not answer.".to_owned(),
        _ if has(RecordState::Recommended) => {
            "All that is needed is there; more is recommended.".to_owned()
        }
        _ => "All records are right.".to_owned(),
    }
}

/// For the page of a domain: the records while some are wrong, else one line.
pub(super) async fn summary(user: &PageUser, name: &str) -> Markup {
    // Both branches are cancel safe: the check only reads.
    let answer = tokio::select! {
        biased;
        answer = user.get(&dns::LIST_OF_DOMAIN, [name], &()) => Some(answer),
        () = user.state.clock.sleep(DNS_TIMEOUT) => None,
    };
    let text = match answer {
        Some(Ok(List(records))) if records.iter().any(is_wrong) => {
            let shown = html! {
                div.head { p { (state_sentence(&records)) } div.buttons { (buttons(name)) } }
                (record_list(&records))
            };
            return section("DNS records", Ok(shown));
        }
        Some(Ok(List(records))) => html! { (state_sentence(&records)) },
        Some(Err(problem)) => html! { (sentence(&problem.detail)) },
        None => html! { "The DNS has not answered yet." },
    };
    let mut rows = Rows::default();
    rows.add(
        "DNS records",
        text,
        button_link(Some(at(name, "records")), "Show records"),
    );
    html! { (rows) }
}

fn buttons(name: &str) -> Markup {
    html! {
        (button_link(Some(at(name, "records")), "Check again"))
        (button_link(Some(at(name, "zone")), "Zone file"))
    }
}

pub(super) async fn show(user: PageUser, Path(name): Path<String>) -> Outcome {
    super::read(&user, &name).await?;
    let page = page_of(&name, "DNS records").aside(buttons(&name));
    match user.get(&dns::LIST_OF_DOMAIN, [&name], &()).await {
        Ok(List(records)) => page
            .state(state_sentence(&records))
            .show(record_list(&records)),
        Err(problem) => page.show(problem_box(&problem)),
    }
}

pub(super) async fn zone(user: PageUser, Path(name): Path<String>) -> Outcome {
    let Json(zone) = user.get(&dns::SHOW_ZONE, [&name], &()).await?;
    page_of(&name, "Zone file")
        .state("Add these lines to the zone of the domain.")
        .show(html! { pre.text data-copy { (zone.text) } })
}

/// Each record with its state first.
pub(in crate::pages) fn record_list(records: &[RecordInfo]) -> Markup {
    html! {
        ul.rows.records {
            @for record in records {
                li {
                    @match record.state {
                        RecordState::Present => span.when { "Present" },
                        RecordState::Missing => span.when.now { "Missing" },
                        RecordState::Different => span.when.now { "Different" },
                        RecordState::Recommended => span.when.soon { "Recommended" },
                        RecordState::Obsolete => span.when.soon { "Obsolete" },
                        RecordState::Unknown => span.when { "Unknown" },
                    }
                    div {
                        strong { (record.kind) } " " (record.name)
                        @if let Some(value) = &record.value { div { code data-copy { (value) } } }
                        @if record.state == RecordState::Different && !record.found.is_empty() {
                            span.hint { "Found: " code { (record.found.join(", ")) } }
                        }
                        @if let Some(note) = &record.note { span.hint { (sentence(note)) } }
                    }
                }
            }
        }
    }
}
