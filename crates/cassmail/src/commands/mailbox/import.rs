//! `mailbox import`: imports mailboxes of another server with their unique IDs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::anyhow;
use axum::Json;
use cassmail_admin::Client;
use cassmail_admin::api::imports::FOLDERS;
use cassmail_config::Settings;
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use cassmail_service::{ServerDigests, ServerImport};
use futures_util::{StreamExt as _, stream};
use tokio::sync::{Mutex, Semaphore};

use super::file_source::FileSource;
use super::files::{FileMailbox, changed_ids};
use super::from_server::UploadSink;
use super::import_check;
use super::import_report::{Imported, Report};
use super::old_server::OldServer;
use super::run::{Destination, MailboxImport, MessageResults};
use super::selection::{MovingAccount, moving_accounts};
use super::upload::UploadConnections;
use crate::cli::{ImportArgs, Vanished};
use crate::commands::api::refused;

/// Number of mailboxes that are imported at the same time without `--parallel`. Many providers
/// limit connections. Files are read one after the other in any case, while the server stores what
/// was read before.
const DEFAULT_CONCURRENT_MAILBOXES: usize = 4;

/// Maximum number of wrong passwords in a row. After it no login is tried, since the old server
/// would block all.
const MAX_WRONG_LOGINS: usize = 20;

/// Maximum number of messages of the file mailboxes that are imported at the same time, since their
/// lists are in memory. A larger mailbox is imported alone.
const MAX_LISTED_MESSAGES: u32 = 40_000;

/// Where mailboxes come from.
enum Source<'a> {
    Server(Box<OldServer>),
    Files(FileSource<'a>),
}

/// What the imports of all mailboxes share.
struct Run<'a> {
    source: Source<'a>,
    is_final: bool,
    /// The number of wrong logins in a row.
    wrong_logins: AtomicUsize,
    /// One permit for each message whose entry may be in memory.
    listed_messages: Semaphore,
    /// Held by the only mailbox that is listed and waits for permits.
    listing: Mutex<()>,
}

/// Imports the selected mailboxes. Those that fail are named, all others are imported.
pub(super) async fn import(client: &Client, settings: &Settings, args: &ImportArgs) -> Outcome {
    let accounts = moving_accounts(client, &args.selection).await?;
    let is_one = args.selection.address.is_some();
    let source = match &args.from {
        Some(url) => Source::Server(Box::new(
            OldServer::find(url, &args.login, settings, is_one).await?,
        )),
        None => Source::Files(FileSource::find(args, settings, &accounts).await?),
    };
    match &source {
        Source::Files(files) if args.check => {
            return import_check::check(client, files, &args.selection, &accounts).await;
        }
        Source::Server(_) if settings.imap.enabled => print::remark(
            "POP3 shows only the INBOX, without flags; folders need --maildir with --folders, or \
             imapsync",
        ),
        Source::Files(_) | Source::Server(_) => {}
    }

    let run = &Run {
        source,
        is_final: args.is_final,
        wrong_logins: AtomicUsize::new(0),
        listed_messages: Semaphore::new(MAX_LISTED_MESSAGES as usize),
        listing: Mutex::new(()),
    };
    let parallel = args
        .login
        .parallel
        .map_or(DEFAULT_CONCURRENT_MAILBOXES, usize::from);
    let connections = &UploadConnections::new(client, parallel);
    let imports = accounts.iter().map(|account| async move {
        let address = &account.address;
        let destination = Destination {
            connections,
            address,
            vanished: args.vanished,
            reused_ids: args.reused_ids,
        };
        let imported = match &run.source {
            Source::Server(server) => run.import_from_server(server, account, destination).await,
            Source::Files(files) => run.import_files(files, account, destination).await,
        };
        (address, imported)
    });
    let mut imports = stream::iter(imports).buffer_unordered(parallel);
    let mut report = Report::new(args);
    while let Some((address, imported)) = imports.next().await {
        report.add(address, imported);
    }
    report.end(accounts.len())
}

impl Run<'_> {
    async fn import_files(
        &self,
        source: &FileSource<'_>,
        account: &MovingAccount,
        destination: Destination<'_>,
    ) -> Imported {
        let mut results = MessageResults::default();
        let mut remarks = Vec::new();
        if let Some(tree) = source.folder_tree(account)? {
            let client = destination.connections.client;
            let folders = Json(tree.info(destination.vanished, self.is_final));
            let plan = client.ask(&FOLDERS, [destination.address], folders).await;
            let Json(plan) = plan.map_err(refused)?;
            results.removed = plan.removed;
            results.doubtful = plan.doubtful;
            remarks.extend_from_slice(&tree.losses);

            for folder in &tree.folders {
                let list = || source.folder(&tree, folder);
                let (of_folder, notes) = self.import_list(list, destination).await?;
                results.add(of_folder);
                remarks.extend(notes.iter().map(|note| format!("{}: {note}", folder.name)));
            }
        } else {
            let list = || source.mailbox(account);
            (results, remarks) = self.import_list(list, destination).await?;
        }
        Ok((destination.end(results, self.is_final).await?, remarks))
    }

    /// Lists the files of one folder when there is room for that in memory, and imports them.
    async fn import_list(
        &self,
        list_files: impl FnOnce() -> Outcome<FileMailbox>,
        mut destination: Destination<'_>,
    ) -> Outcome<(MessageResults, Vec<String>)> {
        let listing = self.listing.lock().await;
        // Waits for a free permit first: without one, the list would only occupy memory.
        drop(self.listed_messages.acquire().await);
        let FileMailbox {
            mut list,
            files,
            left_out,
            mut remarks,
            losses,
        } = list_files()?;
        remarks.extend(losses);
        let size = u32::try_from(list.messages.len()).unwrap_or(u32::MAX);
        let permits = self
            .listed_messages
            .acquire_many(size.min(MAX_LISTED_MESSAGES));
        let _permits = permits.await;
        drop(listing);
        let mut plan = destination.plan(&list, true).await?;
        let mut unreadable = BTreeMap::new();
        // For each message of the list, its index among the files.
        let mut places: Vec<_> = (0..list.messages.len()).collect();
        if !plan.unverified.is_empty() {
            for place in plan.unverified {
                let message = &mut list.messages[place];
                match files.open(place) {
                    Ok(file) => message.digest = Some(file.header_digest()),
                    Err(error) => {
                        unreadable.insert(place, (message.unique_id.clone(), error.to_string()));
                        // The list is no longer complete.
                        destination.vanished = Some(Vanished::Keep);
                    }
                }
            }
            let readable = places.into_iter().zip(list.messages);
            let readable = readable.filter(|(place, _)| !unreadable.contains_key(place));
            (places, list.messages) = readable.unzip();
            plan = destination.plan(&list, false).await?;
        }
        let mut import = MailboxImport::begin(destination, list, plan)?;
        for place in import.missing() {
            match files.open(places[place]) {
                Ok(message) => {
                    let received_at = message.receipt_time();
                    import.add(place, received_at, message.into_body()).await?;
                }
                Err(error) => import.leave_out(place, error.to_string()),
            }
        }
        let mut results = import.finish().await?;
        results.totals.read += left_out + unreadable.len();
        results.totals.left_out += left_out + unreadable.len();
        results.failed.extend(unreadable.into_values());
        Ok((results, remarks))
    }

    async fn import_from_server(
        &self,
        server: &OldServer,
        account: &MovingAccount,
        destination: Destination<'_>,
    ) -> Imported {
        let (mut sink, remarks) = self.session(server, account, destination, None).await?;
        let Some(digests) = sink.take_digests()? else {
            return Ok((sink.end(self.is_final).await?, remarks));
        };
        let (sink, remarks) = self
            .session(server, account, destination, Some(&digests))
            .await?;
        Ok((sink.end(self.is_final).await?, remarks))
    }

    /// Runs a session with the old server; returns its sink, and remarks about its list.
    async fn session<'c>(
        &self,
        server: &OldServer,
        account: &MovingAccount,
        destination: Destination<'c>,
        digests: Option<&'c ServerDigests>,
    ) -> Outcome<(UploadSink<'c>, Vec<String>)> {
        if self.wrong_logins.load(Ordering::Relaxed) >= MAX_WRONG_LOGINS {
            let text = "not tried, since the old server has refused too many logins before";
            return Err(Failure::failed(anyhow!(text)));
        }
        let handler = || {
            ServerImport::new(UploadSink::new(
                destination,
                server.source(account),
                digests,
            ))
        };
        let import = server.open(account, handler).await.map_err(|failure| {
            let wrong = usize::from(failure.is_wrong_login);
            self.wrong_logins.fetch_add(wrong, Ordering::Relaxed);
            Failure::failed(anyhow!(failure.text))
        })?;
        self.wrong_logins.store(0, Ordering::Relaxed);
        let remarks = changed_ids(import.changed()).into_iter().collect();
        let (sink, result) = import.into_sink();
        result.map(|()| (sink, remarks))
    }
}
