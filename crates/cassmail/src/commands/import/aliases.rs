//! `alias import`: creates the aliases of another server.

use std::path::Path;

use axum::Json;
use cassmail_admin::api::aliases::{ADD, NewAlias};
use cassmail_admin::api::domains::{CatchAll, SET_CATCH_ALL};
use cassmail_admin::{Client, ClientError};
use cassmail_tables::{Alias, AliasTable};

use super::report::{Noun, Report};
use crate::commands::api::refused;
use crate::exit::Outcome;

const NOUN: Noun = Noun {
    one: "alias",
    several: "aliases",
};

/// Creates the aliases of all correct lines, and names the other lines.
pub(super) async fn import(
    client: &Client,
    file: &Path,
    table: AliasTable,
    is_check: bool,
) -> Outcome {
    let mut report = Report::new(file, NOUN);
    report.ignored("columns", &table.ignored_columns);
    for line in table.lines {
        let number = line.number;
        let Some(alias) = report.read(line) else {
            continue;
        };
        if alias.address.starts_with('@') && alias.targets.len() > 1 {
            report.rejected(number, "a catch-all has exactly one target");
            continue;
        }
        let created = if is_check {
            Ok(())
        } else {
            create(client, alias).await
        };
        match created {
            Ok(()) => report.created(),
            Err(ClientError::Refused(problem)) if problem.status != 503 => {
                report.rejected(number, problem.detail);
            }
            Err(error) => return Err(report.interrupted("", refused(error))),
        }
    }
    report.finish(is_check)
}

async fn create(client: &Client, alias: Alias) -> Result<(), ClientError> {
    let (address, mut targets) = (alias.address, alias.targets);
    if let Some(domain) = address.strip_prefix('@') {
        let target = targets.pop();
        let new = Json(CatchAll { target });
        return client.call(&SET_CATCH_ALL, [domain], &new).await.map(drop);
    }
    let new = Json(NewAlias {
        address,
        targets,
        senders: None,
    });
    client.call(&ADD, [], &new).await.map(drop)
}
