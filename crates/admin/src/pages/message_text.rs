//! Shows the plain text of a message to an administrator. HTML in a message is never rendered.

use axum::body::Body;
use axum::http::StatusCode;
use cassmail_headers::PlainText;
use futures_util::TryStreamExt as _;
use maud::html;

use super::folders::Folder;
use super::frame::{PageUser, Shown};
use super::parts::{caution, empty};
use crate::api::mailboxes;
use crate::problem::Problem;

const DOWNLOAD: &str = "Download it, and open it in a mail program.";
const OTHER_PARTS: &str = "HTML, attachments and forwarded messages are only in the download.";

/// The text comes from the call for downloads, so it needs the same permission, and leaves the same
/// record in the audit log.
pub(super) async fn show(user: &PageUser, folder: &Folder<'_>, id: &str) -> Shown {
    let download = user
        .get_raw(&mailboxes::SHOW_RAW, [folder.address, id], &folder.query())
        .await?;
    let start = read_start(download.into_body()).await.map_err(|_| {
        let text = "the message cannot be read from the storage; the log says why";
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, text)
    })?;

    // All administrators share one thread, which a stranger's message must not hold up.
    let decoded = tokio::task::spawn_blocking(move || PlainText::of(&start)).await;
    let Ok(Some(plain_text)) = decoded else {
        return Ok(caution(format!(
            "This message cannot be decoded. {DOWNLOAD}"
        )));
    };

    Ok(html! {
        @if plain_text.is_cut {
            @let kib = PlainText::MAX_INPUT_SIZE >> 10;
            (caution(format!("Only text in the first {kib} KiB of this message is shown.")))
        }
        @if plain_text.is_damaged {
            (caution(format!("A part of this message cannot be decoded. {DOWNLOAD}")))
        }
        @if plain_text.text.is_empty() {
            (empty(format!("No plain text. {OTHER_PARTS}"), ""))
        } @else {
            pre.text dir="auto" { (plain_text.text) }
            @if plain_text.has_other_parts { p { (OTHER_PARTS) } }
        }
    })
}

/// Reads a message until it ends, or until it exceeds [`PlainText::MAX_INPUT_SIZE`].
async fn read_start(message: Body) -> Result<Vec<u8>, axum::Error> {
    let mut pieces = message.into_data_stream();
    let mut start = Vec::new();
    while start.len() <= PlainText::MAX_INPUT_SIZE
        && let Some(piece) = pieces.try_next().await?
    {
        start.extend_from_slice(&piece);
    }
    Ok(start)
}
