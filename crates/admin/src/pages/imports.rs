//! Imports a file of accounts or aliases: first what it would do, then the import.

use axum::extract::Path;
use axum::routing::get;
use axum::{Json, Router};
use maud::{Markup, html};

use super::PageState;
use super::frame::{Outcome, Page, PageUser, Submission, Tab, go_to, query};
use super::parts::{
    Choice, Column, Field, ListQuery, Table, caution, count, joined, number, readable_name,
    section, sentence,
};
use crate::api::file_imports::{
    self, ImportFile, ImportKind, ImportReport, LineRemark, MAX_FILE_SIZE,
};
use crate::problem::Problem;

/// The most lines that a table names.
const MAX_LINES: usize = 100;

pub(super) fn routes() -> Router<PageState> {
    Router::new().route("/import/{kind}", get(form).post(import))
}

/// The path of the list, the page, and the noun for what is imported.
fn frame(kind: ImportKind, domain: &str) -> (String, Page, &'static str) {
    let (list, tab, name, noun) = match kind {
        ImportKind::Accounts => ("/accounts", Tab::Accounts, "Accounts", "account"),
        ImportKind::Aliases => ("/aliases", Tab::Aliases, "Aliases", "alias"),
    };
    let list = query(list, &[("domain", domain)]);
    let page = Page::new(tab, format!("Import {}", name.to_lowercase())).below(&list, name);
    (list, page, noun)
}

async fn form(user: PageUser, Path(kind): Path<ImportKind>, list: ListQuery) -> Outcome {
    user.needs(&file_imports::OF_ACCOUNTS)?;
    let domain = list
        .given("domain")
        .or_else(|| user.only_domain())
        .unwrap_or_default();
    let (back, page, _) = frame(kind, &domain);
    let hint = match kind {
        ImportKind::Accounts => {
            "CSV with the columns address and password, a passwd file of Dovecot, or the users of \
             Apache James"
        }
        ImportKind::Aliases => {
            "CSV with the columns address and targets, an alias file of Postfix, or the mappings \
             of Apache James"
        }
    };
    let mut form = user
        .own_form()
        .hidden("check", "yes")
        .field(
            Field::of_kind("file", "file", "File")
                .hint(hint)
                .sent_as("content"),
        )
        .field(
            Field::text("domain", "Domain")
                .value(&domain)
                .hint("For names without one")
                .optional(),
        );
    if kind == ImportKind::Accounts {
        let units = [("", "Bytes"), ("KiB", "KiB"), ("MiB", "MiB")];
        let units = units.map(|(value, label)| Choice::new(value, label, value.is_empty()));
        form = form
            .one_of("quota_unit", "Quotas without a unit are in", &units)
            .tick(
                "awaits_import",
                "Their mail can be fetched only after their old mailboxes are imported",
                false,
            );
    }
    page.state("You will see what the import would do before anything is changed.")
        .show(form.submit("Check file", &back))
}

async fn import(Path(kind): Path<ImportKind>, sent: Submission) -> Outcome {
    let form = &sent.form;
    // The API would refuse a much larger one as a request, without a word of files.
    if form.file.len() > MAX_FILE_SIZE {
        let text = format!(
            "expected at most {} MiB; split the file",
            MAX_FILE_SIZE >> 20
        );
        return Err(Problem::invalid("file", text).into());
    }
    let file = Json(ImportFile {
        content: form
            .given("content")
            .unwrap_or_else(|| ImportFile::of(&form.file).content),
        domain: form.given("domain"),
        quota_unit: form.given("quota_unit"),
        awaits_import: form.optional("awaits_import").is_some(),
        check: form.is_set("check"),
    });
    let Json(report) = match kind {
        ImportKind::Accounts => sent.change(&file_imports::OF_ACCOUNTS, [], &file).await?,
        ImportKind::Aliases => sent.change(&file_imports::OF_ALIASES, [], &file).await?,
    };
    let (back, page, noun) = frame(report.kind, form.text("domain").trim());
    let created = count(report.created.len(), noun);
    let rejected = count(report.rejected.len(), "line");
    if !file.check {
        return match report.rejected.len() {
            0 => go_to(back, format!("Created {created}.")),
            _ => page
                .state(format!("Created {created}, and rejected {rejected}."))
                .show(details(&report, "Created")),
        };
    }
    // The file travels with the page, so the server keeps nothing between the two steps.
    let mut again = sent
        .user
        .own_form()
        .with_file()
        .hidden("content", &file.content);
    for name in ["domain", "quota_unit", "awaits_import"] {
        again = again.hidden(name, form.text(name));
    }
    let existing = number(report.existing);
    page.state(format!(
        "Nothing was changed yet. New: {created}. Already here: {existing}. Rejected: {rejected}."
    ))
    .show(html! {
        @if report.created.is_empty() {
            p { a.button href=(sent.user.here) { "Choose another file" } }
        } @else {
            (again.submit(&format!("Import {created}"), &sent.user.here))
        }
        (details(&report, "To be created"))
    })
}

fn details(report: &ImportReport, title: &str) -> Markup {
    let ignored = [&report.ignored_columns[..], &report.ignored_fields]
        .concat()
        .join(", ");
    let numbers = [
        (
            report.clear_passwords,
            "With a value that is taken as the password in clear",
        ),
        (report.disabled, "Disabled"),
        (report.without_password, "Without a password"),
        (report.short_passwords, "With a short password"),
        (
            report.without_scram_keys,
            "Refusing clients that choose SCRAM, unless login.announce_scram is set to false",
        ),
    ];
    let created = report.created.iter().map(|one| {
        let targets = one
            .targets
            .iter()
            .map(|target| html! { (readable_name(target)) });
        let text = html! {
            (readable_name(&one.address))
            @if !one.targets.is_empty() { ", to " (joined(targets, one.targets.len())) }
        };
        (one.line, text)
    });
    let remarks = |title, all: &[LineRemark]| {
        lines(
            title,
            all.len(),
            all.iter()
                .map(|one| (one.line, html! { (sentence(&one.text)) })),
        )
    };
    html! {
        @if report.is_windows_1252 {
            (caution("The file is not UTF-8. It was read as Windows-1252."))
        }
        @if !ignored.is_empty() {
            (caution(format!("Ignored, since it has no meaning here: {ignored}.")))
        }
        @for (accounts, text) in numbers {
            @if accounts > 0 { (caution(format!("{text}: {}.", count(accounts, "account")))) }
        }
        (remarks("Rejected", &report.rejected))
        (remarks("Left out", &report.left_out))
        (remarks("Remarks", &report.notes))
        (lines(title, report.created.len(), created))
    }
}

fn lines(title: &str, total: usize, all: impl Iterator<Item = (usize, Markup)>) -> Markup {
    let mut table = Table::new(
        "Lines of the file",
        [Column::short("Line"), Column::text("Entry")],
    );
    for (line, text) in all.take(MAX_LINES) {
        table.row([&format!("Line\u{a0}{line}"), &text]);
    }
    let more = total.saturating_sub(MAX_LINES);
    let shown =
        html! { (table) @if more > 0 { p.quiet { "And " (count(more, "further line")) "." } } };
    html! { @if total > 0 { (section(title, Ok(shown))) } }
}
