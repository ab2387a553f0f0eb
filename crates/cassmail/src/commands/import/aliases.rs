//! `alias import`: asks the server what each line becomes, and then makes these changes.

use std::path::Path;

use axum::Json;
use cassmail_admin::api::import_checks::{AliasEntry, AliasVerdictInfo, ImportAction, OF_ALIASES};
use cassmail_admin::api::{List, accounts, aliases, domains};
use cassmail_admin::{Client, ClientError};
use cassmail_tables::AliasTable;

use super::report::{Noun, Report};
use crate::commands::api::refused;
use crate::exit::Outcome;

/// Maximum size of the entries that are checked together, in bytes of JSON: a request has at most
/// 8 MiB. That is enough for 80,000 usual aliases.
const MAX_CHECK_SIZE: usize = 7 << 20;

const NOUN: Noun = Noun {
    one: "alias",
    several: "aliases",
};

/// An entry with its place in the file.
struct AliasLine {
    number: usize,
    entry: AliasEntry,
}

/// Creates the aliases of all correct lines, and names the other lines.
pub(super) async fn import(
    client: &Client,
    file: &Path,
    table: AliasTable,
    is_check: bool,
) -> Outcome {
    let mut report = Report::new(file, NOUN);
    let lines = read_lines(table, &mut report);
    let verdicts = check(client, &lines).await.map_err(refused)?;
    for (AliasLine { number, entry }, verdict) in lines.into_iter().zip(verdicts) {
        let applied = if is_check {
            Ok(())
        } else {
            apply(client, entry, &verdict).await
        };
        match applied {
            Ok(()) => record(&mut report, number, verdict),
            // Something was changed since the check.
            Err(ClientError::Refused(problem)) if problem.status != 503 => {
                report.rejected(number, problem.detail);
            }
            Err(error) => return Err(report.interrupted("", refused(error))),
        }
    }
    report.finish(is_check)
}

/// The lines that can be parsed. Aliases of domains come first, since targets may be in them.
fn read_lines(table: AliasTable, report: &mut Report<'_>) -> Vec<AliasLine> {
    report.ignored("columns", &table.ignored_columns);
    let mut lines = Vec::new();
    for line in table.lines {
        let number = line.number;
        let Some(alias) = report.read(line) else {
            continue;
        };
        if alias.had_vacation {
            report.note(number, "ignored: the target for vacation replies");
        }
        let entry = AliasEntry {
            address: alias.address,
            targets: alias.targets,
        };
        lines.push(AliasLine { number, entry });
    }
    lines.sort_by_key(|line| {
        !line
            .entry
            .targets
            .iter()
            .any(|target| target.starts_with('@'))
    });
    lines
}

/// The verdict of the server for each line.
async fn check(client: &Client, lines: &[AliasLine]) -> Result<Vec<AliasVerdictInfo>, ClientError> {
    let mut verdicts = Vec::with_capacity(lines.len());
    let mut entries = lines.iter().map(|line| &line.entry).peekable();
    while entries.peek().is_some() {
        let (mut part, mut size) = (Vec::new(), 0);
        while let Some(entry) = entries.next_if(|_| size < MAX_CHECK_SIZE) {
            size += serde_json::json!(entry).to_string().len() + 1;
            part.push(entry.clone());
        }
        let List(answer) = client.ask(&OF_ALIASES, [], List(part)).await?;
        verdicts.extend(answer);
    }
    Ok(verdicts)
}

/// Makes the change that a verdict names.
async fn apply(
    client: &Client,
    entry: AliasEntry,
    verdict: &AliasVerdictInfo,
) -> Result<(), ClientError> {
    let AliasEntry {
        address,
        mut targets,
    } = entry;
    let domain = |text: &str| text.trim_start_matches('@').to_owned();
    let answer = match verdict.action {
        ImportAction::Reject | ImportAction::Keep => return Ok(()),
        ImportAction::AddAlias => {
            let new = Json(aliases::NewAlias {
                address,
                targets,
                senders: None,
            });
            client.call(&aliases::ADD, [], &new).await
        }
        ImportAction::SetCatchAll => {
            let new = Json(domains::CatchAll {
                target: targets.pop(),
            });
            client
                .call(&domains::SET_CATCH_ALL, [&domain(&address)], &new)
                .await
        }
        ImportAction::AddDomain => {
            let new = Json(domains::NewDomain {
                name: domain(&address),
                postmaster: None,
                alias_of: targets.pop().as_deref().map(domain),
            });
            client.call(&domains::ADD, [], &new).await
        }
        ImportAction::Forward => {
            let new = Json(accounts::ForwardChange {
                targets: Some(verdict.forward_to.clone()),
                keep_copy: Some(true),
            });
            client.call(&accounts::SET_FORWARD, [&address], &new).await
        }
    };
    answer.map(drop)
}

fn record(report: &mut Report<'_>, line: usize, verdict: AliasVerdictInfo) {
    match verdict.action {
        ImportAction::Reject => return report.rejected(line, verdict.problem.unwrap_or_default()),
        ImportAction::Keep => report.existing(),
        _ => report.created(),
    }
    match verdict.action {
        ImportAction::Forward => report.note(line, "the account forwards, and keeps a copy"),
        ImportAction::AddDomain => {
            report.note(
                line,
                "the domain is an alias; see: cassmail domain records DOMAIN",
            );
        }
        _ => {}
    }
    for target in verdict.dead_targets {
        let text = format!("warning: {target} gets no mail, since it is missing or disabled");
        report.note(line, text);
    }
}
