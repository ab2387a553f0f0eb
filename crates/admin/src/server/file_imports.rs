//! `/v1/accounts/import-file`, `/v1/aliases/import-file`.

use axum::Json;
use axum::http::StatusCode;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cassmail_mail::{Domain, UnixTime};
use cassmail_tables::Text;

use super::{Api, ApiResult, Call, Routes};
use crate::api::file_imports::{
    ImportFile, ImportKind, ImportReport, MAX_FILE_SIZE, OF_ACCOUNTS, OF_ALIASES,
};
use crate::api::{Size, optional};
use crate::client::{Client, ClientError};
use crate::import::{Import, ImportError, ImportOptions};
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
    let (text, options) = (text_of(&call.input)?, options_of(&call.input)?);
    let import = Import {
        client: &calls.client,
        options: &options,
        domain_access: &call.by.rights.domain_access,
        now: calls.now,
    };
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

fn options_of(file: &ImportFile) -> ApiResult<ImportOptions> {
    let domain: Option<Domain> = optional("domain", file.domain.as_deref())?;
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

fn problem_of(error: ClientError) -> Problem {
    match error {
        ClientError::Refused(problem) => problem,
        other => internal(&other.to_string()),
    }
}

fn internal(reason: &str) -> Problem {
    Problem::new(
        StatusCode::INTERNAL_SERVER_ERROR,
        format!("internal error: {reason}"),
    )
}
