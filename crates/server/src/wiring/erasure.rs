//! Runs the erasure of removed mail on the embedded store, and says what became of it.

use std::time::Duration;

use cassmail_admin::MaintenanceReport;
use cassmail_mail::UnixTime;
use cassmail_net::ProcessClock;
use cassmail_store_embedded::{Embedded, ErasureError, OpenError};
use cassmail_telemetry::{Metrics, chain, event};

use crate::print::count;

/// The name under which `status` reports a failed erasure.
const PART: &str = "Erasing removed mail from the disk within seven days";

const CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// The pause after a file could not be rewritten: each attempt reads it again.
const RETRY_DELAY: Duration = Duration::from_mins(15);

/// Maximum number of backups in an error.
const MAX_NAMED_BACKUPS: usize = 10;

/// Erases what is due, until the store closes.
pub(super) async fn run_schedule(store: &Embedded, clock: &ProcessClock, metrics: &Metrics) {
    loop {
        let now = UnixTime::from_micros(clock.wall_micros());
        let (failure, pause) = match store.erase_due(now).await {
            Ok(_) => (None, CHECK_INTERVAL),
            Err(ErasureError::Other(OpenError::Stopping)) => return,
            Err(error @ ErasureError::NoRoom { .. }) => {
                (Some(describe(store, error).await), CHECK_INTERVAL)
            }
            Err(error) => (Some(describe(store, error).await), RETRY_DELAY),
        };

        if let Some(error) = &failure
            && !metrics.failing_parts.reasons().contains_key(PART)
        {
            let text = "removed mail not erased, will try again";
            tracing::warn!(event = event::SERVICE_ADVICE, error, "{text}");
        }
        metrics.failing_parts.set(PART, failure);
        clock.wait_until(clock.now().after(pause)).await;
    }
}

/// Erases all removed mail, and names the backups that may still have it.
pub(super) async fn erase_now(store: &Embedded) -> Result<MaintenanceReport, String> {
    let report = match store.erase().await {
        Ok(report) => report,
        Err(error) => {
            return Err(format!(
                "removed mail is still on the disk: {}",
                describe(store, error).await
            ));
        }
    };

    let mut lines = vec![format!(
        "erased {} of removed mail, and copied {} of kept mail",
        count(report.erased_bytes, "byte", "bytes"),
        count(report.copied_bytes, "byte", "bytes"),
    )];
    let backups = store
        .known_backups()
        .await
        .map_err(|error| chain(&error).to_string())?;
    for backup in backups {
        lines.push(format!(
            "another copy may still have it: {}",
            backup.folder.display()
        ));
    }
    lines.push("the trash, the queue and all backups are unchanged".to_owned());
    Ok(MaintenanceReport {
        is_well: true,
        lines,
    })
}

async fn describe(store: &Embedded, error: ErasureError) -> String {
    const MIB: u64 = 1024 * 1024;
    let ErasureError::NoRoom { needed, free } = error else {
        return chain(&error).to_string();
    };

    let backups = store.known_backups().await.unwrap_or_default();
    let folders: Vec<_> = backups
        .iter()
        .filter(|backup| backup.shares_disk)
        .take(MAX_NAMED_BACKUPS)
        .map(|backup| backup.folder.to_string_lossy())
        .collect();
    let advice = if folders.is_empty() {
        "free some space".to_owned()
    } else {
        format!(
            "free some space, or remove backups, which keep the old files: {}",
            folders.join(", ")
        )
    };

    format!(
        "new message files and a reserve for mail need {} MiB, but {} MiB are free; {advice}",
        needed.div_ceil(MIB),
        free / MIB
    )
}
