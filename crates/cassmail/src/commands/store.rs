//! `store`: init, check, defer, recount, backup, erase, salvage, reset-uids.

use std::path::Path;
use std::pin::pin;
use std::time::Duration;

use axum::Json;
use cassmail_admin::api::quota::RECOUNT;
use cassmail_admin::api::store::{self, BackupRequest};
use cassmail_admin::{Client, MaintenanceReport};
use cassmail_config::StoreKind;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::settings::{self, Target};
use cassmail_server::wiring::cluster::{self, KeyspacePurpose};
use cassmail_server::{data_folder, print, store_owner};
use cassmail_store_cassandra::{RepairEvidence, State};
use cassmail_store_embedded::OpenError;
use tokio::runtime::Runtime;
use tokio::time::timeout;

use super::api::call;
use super::cluster::{Consent, ReportFormat};
use super::{cluster as cluster_commands, connect};
use crate::cli::StoreCommand;

/// Runs a `store` command.
pub(crate) fn run(runtime: &Runtime, target: &Target, command: StoreCommand) -> Outcome {
    match command {
        StoreCommand::Init { for_restore } => {
            let purpose = if for_restore {
                KeyspacePurpose::Restore
            } else {
                KeyspacePurpose::Service
            };
            runtime.block_on(create_tables(target, purpose))
        }
        StoreCommand::ConfirmReplicas { force } => {
            let evidence = if force {
                RepairEvidence::Operator
            } else {
                RepairEvidence::History
            };
            runtime.block_on(cluster_commands::confirm(target, evidence))
        }
        StoreCommand::Status { json } => connect::with_client(runtime, target, async |client| {
            super::server::status(client, json).await
        }),
        StoreCommand::Check {
            connect: true,
            json,
        } => {
            let format = if json {
                ReportFormat::Json
            } else {
                ReportFormat::Text
            };
            runtime.block_on(cluster_commands::check(target, format))
        }
        StoreCommand::Defer { what } => runtime.block_on(cluster_commands::defer(target, what)),
        StoreCommand::Migrate {
            finish: true, dead, ..
        } => runtime.block_on(cluster_commands::finish_upgrade(target, &dead)),
        StoreCommand::Migrate { yes, .. } => {
            let consent = if yes { Consent::Given } else { Consent::Asked };
            runtime.block_on(cluster_commands::migrate_schema(target, consent))
        }
        StoreCommand::Check { connect: false, .. } => {
            connect::with_client(runtime, target, async |client| {
                let report = client.ask(&store::CHECK, [], ()).await;
                print_report(&report.map_err(Failure::failed)?.0)
            })
        }
        StoreCommand::Erase => {
            connect::with_client(runtime, target, async |client| erase(client).await)
        }
        StoreCommand::Recount { json } => {
            connect::with_client(runtime, target, async |client| recount(client, json).await)
        }
        StoreCommand::Backup { folder, keep } => {
            // The server may have another working directory.
            let folder = std::path::absolute(&folder).map_err(Failure::failed)?;
            let back_up = |folder: &Path| {
                connect::with_client(runtime, target, async |client| backup(client, folder).await)
            };
            match keep {
                Some(keep) => super::backup_rotation::run(target, &folder, keep, back_up),
                None => back_up(&folder),
            }
        }
        StoreCommand::Salvage { force, into } => {
            let loaded = settings::load(target)?;
            let folder = &loaded.settings.identity.data_dir;
            store_owner::become_owner(folder)?;
            data_folder::check_owner(folder)?;
            let has_imap = loaded.settings.imap.enabled;
            super::salvage::run(folder, force, into.as_deref(), has_imap)
        }
        StoreCommand::ResetUids => super::reset_uids::run(runtime, target),
    }
}

/// Lets the server copy the store, and checks that the copy is visible here: the server may see
/// other folders than this command.
async fn backup(client: &Client, folder: &Path) -> Outcome {
    /// The file that is written last, so a copy with it is complete.
    const COMPLETION_FILE: &str = "FORMAT";
    let completion_file = folder.join(COMPLETION_FILE);
    if completion_file.exists() {
        return Err(Failure::failed(OpenError::NotNew(folder.to_owned())));
    }
    let wanted = Json(BackupRequest {
        folder: folder.to_owned(),
    });
    let made = client.ask(&store::BACK_UP, [], wanted).await;
    let made = made.map_err(Failure::failed)?;
    if let Err(error) = std::fs::metadata(&completion_file) {
        return Err(Failure::failed(anyhow::anyhow!(
            "the server has written the backup to {}, but it is not visible here ({error}): with \
             PrivateTmp= in its unit, or in a container, the server has its own folders, which are \
             removed when it stops; choose a folder next to its data folder",
            folder.display()
        )));
    }
    print_report(&made)
}

/// Erases removed mail, and says why if that takes long.
async fn erase(client: &Client) -> Outcome {
    const REMARK_DELAY: Duration = Duration::from_secs(10);

    let mut erasure = pin!(call(client, &store::ERASE, [], &()));
    let report = if let Ok(report) = timeout(REMARK_DELAY, &mut erasure).await {
        report
    } else {
        print::remark(
            "still erasing: files are rewritten, and large messages that are being received have \
             to end first",
        );
        erasure.await
    };
    print_report(&*report?)
}

/// Recounts all mailboxes that have a quota.
async fn recount(client: &Client, json: bool) -> Outcome {
    let found = call(client, &RECOUNT, [], &()).await?;
    if json {
        print::data(&found.json);
        return Ok(());
    }
    print::data(format!(
        "counted {} with a quota: {} corrected, {} full",
        print::count(found.counted, "account", "accounts"),
        print::count(found.corrected, "usage figure", "usage figures"),
        print::count(found.full, "mailbox", "mailboxes")
    ));
    Ok(())
}

/// Creates the keyspace and the tables.
async fn create_tables(target: &Target, purpose: KeyspacePurpose) -> Outcome {
    let loaded = settings::load(target)?;
    settings::check(&loaded, &target.overrides())?;
    let settings = &loaded.settings;
    if settings.store.kind != StoreKind::Cassandra {
        return Err(Failure::usage(
            "store init needs a Cassandra store, but store.kind is different; the embedded store \
             is created when it is first used",
        ));
    }
    let options = cluster::options(settings, None).await?;
    // These are no failure: scripts may create the tables first, and configure the nodes later.
    let problems = cluster::create_tables(settings, &options, purpose).await?;
    cluster::print_findings(&problems);
    let next = if problems
        .iter()
        .any(|finding| finding.state == State::Failed)
    {
        "; next, fix the lines marked \"fail\""
    } else if purpose == KeyspacePurpose::Restore {
        "; next, load the snapshots: cassmail-cassandra restore FOLDER"
    } else {
        ""
    };
    let keyspace = &settings.cassandra.keyspace;
    print::data(format!(
        "the tables of keyspace {keyspace} are ready on all Cassandra nodes{next}"
    ));
    Ok(())
}

/// Prints the result of maintenance. Exits with 1 if mail cannot be read, for scripts.
fn print_report(report: &MaintenanceReport) -> Outcome {
    for line in &report.lines {
        print::data(line);
    }
    if report.is_well {
        return Ok(());
    }
    Err(Failure::failed(anyhow::anyhow!(
        "the store is damaged, or a key is missing"
    )))
}
