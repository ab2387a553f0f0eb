//! `/v1/accounts/import-file`, `/v1/aliases/import-file`.

use axum::Json;
use axum::http::StatusCode;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cassmail_mail::{Domain, UnixTime};
use cassmail_store::directory::DomainAccess;
use cassmail_tables::{AliasTable, Table, Text};
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::{Api, ApiResult, Call, Routes};
use crate::api::file_imports::{
    ImportFile, ImportKind, ImportReport, MAX_FILE_SIZE, MAX_LINES, MAX_SEPARATORS, MAX_TARGETS,
    MAX_TARGETS_OF_LINE, OF_ACCOUNTS, OF_ALIASES,
};
use crate::api::{Size, optional};
use crate::client::{Client, ClientError};
use crate::import::{Import, ImportError, ImportOptions, is_of_aliases};
use crate::problem::{Problem, without_command};

/// Lets a handler make other calls as its caller, with their checks and their audit records.
pub(crate) struct OwnCalls {
    pub(crate) client: Client,
    /// When the request came.
    pub(crate) now: UnixTime,
}

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(OF_ACCOUNTS, |api, call| {
            import(api, call, ImportKind::Accounts)
        })
        .serve(OF_ALIASES, |api, call| {
            import(api, call, ImportKind::Aliases)
        })
}

async fn import(
    api: Api,
    call: Call<(), Json<ImportFile>>,
    kind: ImportKind,
) -> ApiResult<Json<ImportReport>> {
    let calls = api
        .own_calls
        .ok_or_else(|| internal("imports cannot make calls"))?;
    let options = options_of(&call.input, &call.by.rights.domain_access)?;
    let turn = api.file_import.try_lock_owned().map_err(|_| {
        let text = "another file is being imported, and the server takes one at a time";
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, text)
    })?;
    // Dropped with this future, so that the work ends when the client or the server does.
    let (_waiting, abandoned) = oneshot::channel::<()>();
    // Reading and checking compute for long without a pause, and all requests share one thread.
    let work = tokio::task::spawn_blocking(move || {
        let import = Import {
            client: &calls.client,
            options: &options,
            domain_access: &call.by.rights.domain_access,
            now: calls.now,
        };
        let report = Handle::current().block_on(async {
            tokio::select! {
                biased;
                _ = abandoned => Err(internal("the import was abandoned")),
                report = run(&import, kind, &call.input) => report,
            }
        });
        (report, turn)
    });
    let (report, _turn) = work
        .await
        .map_err(|_| internal("the import may be incomplete"))?;
    report
}

async fn run(
    import: &Import<'_>,
    kind: ImportKind,
    file: &ImportFile,
) -> ApiResult<Json<ImportReport>> {
    let text = text_of(file)?;
    check_limits(kind, &text)?;
    let mut report = ImportReport::default();
    match import.run(kind, &text, &mut report).await {
        Ok(()) => Ok(Json(without_commands(report))),
        Err(ImportError::File(reason)) => {
            Err(Problem::invalid("content", without_command(&reason)))
        }
        Err(ImportError::Check(error)) => Err(problem_of(error)),
        Err(ImportError::Interrupted { state, error }) => {
            let mut problem = problem_of(error);
            problem.detail = format!("{state}: {}", problem.detail);
            Err(problem)
        }
    }
}

/// Who uploads a file may have no shell on the server.
fn without_commands(mut report: ImportReport) -> ImportReport {
    let lists = [
        &mut report.rejected,
        &mut report.left_out,
        &mut report.notes,
    ];
    for remark in lists.into_iter().flatten() {
        remark.text.truncate(without_command(&remark.text).len());
    }
    report
}

fn text_of(file: &ImportFile) -> ApiResult<Text> {
    let invalid = |text: String| Problem::invalid("content", text);
    let bytes = BASE64_STANDARD.decode(&file.content);
    let bytes = bytes.map_err(|_| invalid("expected the file in Base64".to_owned()))?;
    if bytes.len() > MAX_FILE_SIZE {
        let limit = Size(MAX_FILE_SIZE as u64);
        return Err(invalid(format!("expected at most {limit}; split the file")));
    }
    Text::decode(&bytes).map_err(|reason| invalid(reason.to_string()))
}

/// Refuses a file whose entries would take far more memory than the file itself.
fn check_limits(kind: ImportKind, text: &Text) -> ApiResult<()> {
    const SPLIT: &str = "split the file, or import it on the command line";
    let check = |count: usize, limit: usize, what: &str, advice: &str| {
        if count <= limit {
            return Ok(());
        }
        let text = format!("expected at most {limit} {what}, got {count}; {advice}");
        Err(Problem::invalid("content", text))
    };
    check(text.as_str().lines().count(), MAX_LINES, "lines", SPLIT)?;
    check(
        Table::count_separators(text),
        MAX_SEPARATORS,
        "separators",
        SPLIT,
    )?;
    if !is_of_aliases(kind, text) {
        return Ok(());
    }
    let mut total = 0;
    for (line, count) in AliasTable::count_targets(text) {
        let what = format!("targets in line {line}");
        check(
            count,
            MAX_TARGETS_OF_LINE,
            &what,
            "import it on the command line",
        )?;
        total += count;
    }
    check(total, MAX_TARGETS, "targets", SPLIT)
}

fn options_of(file: &ImportFile, access: &DomainAccess) -> ApiResult<ImportOptions> {
    let domain: Option<Domain> = optional("domain", file.domain.as_deref())?;
    if let Some(foreign) = domain.as_ref().filter(|domain| !access.has(domain)) {
        let text = format!("permission denied: you do not administer {foreign}");
        return Err(Problem::forbidden(text).about("domain"));
    }
    let unknown = || Problem::invalid("quota_unit", "expected a unit such as B, KiB, MiB or MB");
    let unit = file.quota_unit.as_deref();
    Ok(ImportOptions {
        domain: domain.map(|domain| domain.to_string()),
        quota_unit: unit
            .map(|unit| Size::of_unit(unit).ok_or_else(unknown))
            .transpose()?,
        is_check: file.check,
        awaits_import: file.awaits_import,
    })
}

pub(super) fn problem_of(error: ClientError) -> Problem {
    match error {
        ClientError::Refused(problem) => problem,
        other => internal(&other.to_string()),
    }
}

pub(super) fn internal(reason: &str) -> Problem {
    Problem::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        format!("internal error: {reason}"),
    )
}
